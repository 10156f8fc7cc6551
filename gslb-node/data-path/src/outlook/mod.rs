//! Predicts what a client gets. Guards, previews, summaries, forecasts and `status` all read this prediction.
//!
//! ```text
//! state --[the steering code that answers queries]--> Outlook of pools and a policy
//! measured or sample client --> ranks -----------------'--> Answer per address family: endpoints, shares, health
//! ```
//!
//! The files here derive reports from these answers: clients that have `moved`, are `stuck` or `diverted`, a `shortage`
//! of regions, the `detours` of continents, and the `lost_settings` and `opened_fences` of a new configuration. The
//! `receivers` of a move show whether it can help, and `move_watch` undoes it if they become worse. `new_rules` finds the
//! answers that an upgrade changes, `denied_ipv6` the names that stop answering AAAA queries, and `split_reach` the
//! clients that follow a split. The prediction itself is in `compile::prediction`.

mod denied_ipv6;
mod detours;
mod diverted;
mod lost_settings;
mod move_watch;
mod moved;
mod new_rules;
mod opened_fences;
mod receivers;
pub mod shortage;
mod split_reach;
mod stuck;

pub use crate::compile::prediction::{
    Answer, AnswerQuality, ClientClass, Outlook, SampleClient, Shares, remember_lineups,
    with_own_lineups,
};
pub(crate) use crate::compile::prediction::{
    Lineups, Outlooks, RESOLVER_CNAMES_MAX, baseline_state, join_ranks, nested_groups, share_of,
};
pub(crate) use denied_ipv6::ipv6_denial;
pub use denied_ipv6::newly_denied_ipv6;
pub use detours::{Detour, DetourEffect, detours};
pub use diverted::{Diversion, diverted};
pub use lost_settings::{LostSettings, lost_settings};
pub use move_watch::MoveWatch;
pub use moved::{Moved, moved};
pub use new_rules::names_moving;
pub use opened_fences::{OpenedFence, opened_fences};
pub use receivers::{receivers, receivers_while_slow};
pub use split_reach::{SplitException, SplitReach, split_reach};
pub use stuck::stuck_names;
