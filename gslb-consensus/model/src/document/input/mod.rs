//! Reads user input, from the bytes of a file to the value of a field.
//!
//! ```text
//!  bytes --encoding--> text --reading: TOML, or JSON--> tables with positions --fields--> values
//! ```
//!
//! Spellings that can mean one thing only are taken as that: another letter case of a word, spaces around an
//! address, a number in quotes. What could mean two things is a fault that names both.

mod encoding;
mod fields;
mod json;
mod lines;
mod parse_memory;
mod reading;
mod suggest;
mod values;

pub use encoding::text_of;
pub use fields::Fields;
pub use lines::Lines;
pub use reading::Reading;
pub use suggest::closest;
pub use values::{Address, choice, flag, whole};
