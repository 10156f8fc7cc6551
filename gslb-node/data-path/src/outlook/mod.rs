//! Predicts what a client gets. Guards, previews, summaries, forecasts and `status` all read this prediction.
//!
//! ```text
//! state --[the steering code that answers queries]--> Outlook of pools and a policy
//! measured or sample client --> ranks -----------------'--> Answer per address family: endpoints, shares, health
//! ```
//!
//! The other files derive reports from these answers: clients that have `moved` or are `stuck`, a `shortage` of regions,
//! and the `lost_settings` of a new configuration.

mod answer;
mod groups;
mod lost_aaaa;
mod lost_settings;
mod moved;
mod prediction;
mod sample_clients;
pub mod shortage;
mod stuck;

pub use answer::{Answer, AnswerQuality};
pub use groups::Outlook;
pub(crate) use groups::{Outlooks, join_ranks};
pub use lost_aaaa::names_losing_aaaa;
pub use lost_settings::{LostSettings, lost_settings};
pub(crate) use moved::baseline_state;
pub use moved::{Moved, moved};
pub use prediction::Shares;
pub(crate) use prediction::share_of;
pub use sample_clients::SampleClient;
pub use stuck::stuck_names;
