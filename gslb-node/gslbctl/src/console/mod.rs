//! The `gslbctl console` command: a web UI with the identity and rights of the user who runs it.
//!
//! ```text
//! browser --> guard (host, origin, key) --> a page: calls the API, renders template ---> HTML
//!    ^                                                                              delta |
//!    '---- the script requests its own page each second, and gets only the differences <--'
//! ```
//!
//! With `--listen`, `team` replaces `guard`: each user signs in and has a separate session. Each page has one file in
//! `pages/` and one in `templates/`, and uses only the public API. Templates escape every value; only the icons of
//! [`widgets::mark`] and the embedded runbooks are marked `safe`. All pages, links and forms work without JavaScript.

mod cache;
mod delta;
mod failure;
mod filter;
mod forms;
mod frame;
mod guard;
mod open;
mod pages;
mod polled;
mod serve;
mod sessions;
mod sign_in;
mod team;
mod widgets;

pub(crate) use open::OpenConsole;
pub use serve::ConsoleSite;
