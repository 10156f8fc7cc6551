//! Charts, symbols and number formats that pages embed.
//!
//! A page passes in data from the API, and its template renders the returned shapes and text.

pub(super) mod addresses;
pub(super) mod bar;
pub(super) mod condition;
pub(super) mod figures;
pub(super) mod last_hour;
pub(super) mod link;
pub(super) mod load;
pub(super) mod map;
pub(super) mod mark;
pub(super) mod paged;
pub(super) mod query_chart;
