//! Reads user input, from the text of a file to the value of a field.
//!
//! ```text
//!  text --reading: TOML, or JSON--> tables with positions --fields--> values
//! ```
//!
//! Unambiguous variations are accepted: a keyword in another letter case, spaces around an address, a number in quotes.
//! Ambiguous input is an error whose message names both meanings.

mod fields;
mod json;
mod lines;
mod parse_memory;
mod reading;
mod suggest;
mod values;

pub use fields::Fields;
pub use lines::Lines;
pub use reading::DocumentParser;
pub use suggest::closest;
pub use values::{Address, choice, flag, parse_integer};
