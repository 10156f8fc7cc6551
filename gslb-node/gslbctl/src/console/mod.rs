//! `gslbctl console`: pages for the browser, with the identity and rights of whoever runs it.
//!
//! ```text
//! browser --> guard (host, origin, key) --> a page: asks the API, fills its template --> HTML
//!    ^                                                                                    |
//!    '---- live: says that something has changed, and the script fetches the page again <-'
//! ```
//!
//! With `--listen`, `team` takes the place of `guard`: each person signs in and has pages of their own.
//! A page is one file in `pages/` and one in `templates/`. It uses the public API alone. Templates escape every value;
//! what is marked `safe` is a shape of [`widgets::mark`]. Without the script all pages, links and forms work.

mod frame;
mod guard;
mod live;
mod open;
mod pages;
mod serve;
mod sessions;
mod team;
mod widgets;

pub(crate) use open::OpenConsole;
pub use serve::ConsoleSite;
