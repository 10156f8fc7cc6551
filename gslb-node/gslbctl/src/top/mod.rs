//! The `gslbctl top` command: a live terminal view of the cluster, with keys for common changes.
//!
//! The module `facts` holds the data that is polled from the cluster, and `board` handles key presses. `screen` draws
//! the data and the input state.
//!
//! ```text
//! cluster, every 2 s --> facts --> screen
//!                                    ^
//! keys --> board (selection and text input) --> a preview, a change, an explanation
//! ```

mod board;
mod facts;
mod run;
mod screen;

pub(crate) use run::Top;
