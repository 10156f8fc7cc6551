//! Output formatting: tables and text for users, and JSON for programs.

mod age;
mod fit;
mod output;
mod private_file;
mod table;
mod text;

pub(crate) use age::{ago, date, format_timestamps, minute, now_ms, span, utc};
pub(crate) use gslb_model::text::count;
pub use output::{Output, Page, Tone, paint};
pub(crate) use table::{Cell, Screen, Table};
pub(crate) use text::{plural, width, wrap};
