//! The `gslbctl console` command: a web UI with the identity and rights of the user who runs it.
//!
//! ```text
//! browser --> guard (host, origin, key) --> a page: calls the API, renders template ---> HTML
//!    ^                                                                                    |
//!    '---- live: reports each change; the script then fetches the differences (delta) <---'
//! ```
//!
//! With `--listen`, `team` replaces `guard`: each user signs in and has a separate session. Each page has one file in
//! `pages/` and one in `templates/`, and uses only the public API. Templates escape every value; only the icons of
//! [`widgets::mark`] are marked `safe`. All pages, links and forms work without JavaScript.

mod cache;
mod delta;
mod filter;
mod frame;
mod guard;
mod live;
mod open;
mod pages;
mod serve;
mod sessions;
mod sign_in;
mod team;
mod widgets;

pub(crate) use open::OpenConsole;
pub use serve::ConsoleSite;
