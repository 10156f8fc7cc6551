//! JSON types for incidents: the `current` ones, their `history`, and the `webhooks` that announce them.

mod current;
mod history;
mod webhooks;

pub use current::*;
pub use history::*;
pub use webhooks::*;
