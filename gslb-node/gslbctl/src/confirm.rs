//! The confirmation prompt before a change that may affect clients immediately.

use crate::{CtlError, Result};
use gslb_model::text::sanitize;
use std::fmt::Display;
use std::io::{BufRead, IsTerminal, Write};

pub(super) fn is_interactive() -> bool {
    std::io::stdin().is_terminal() && std::io::stderr().is_terminal()
}

pub(super) fn confirm(warning: &impl Display) -> Result<()> {
    let answer = read_answer(&format!("{warning}\nContinue? [y/N] "))?;
    match answer.trim().to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(CtlError::Declined),
    }
}

/// Prints `prompt`, and returns the next line of standard input.
pub(super) fn read_answer(prompt: &str) -> Result<String> {
    let _ = write!(std::io::stderr(), "{}", sanitize(prompt, &['\n']));
    let mut answer = String::new();
    let read = std::io::stdin().lock().read_line(&mut answer);
    read.map_err(|error| CtlError::File(format!("standard input: {error}")))?;
    Ok(answer)
}
