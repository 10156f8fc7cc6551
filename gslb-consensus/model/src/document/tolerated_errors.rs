//! Checks that apply to a new traffic file only, not to a stored configuration.

use super::read_location::unassigned_codes;
use crate::check;
use crate::config::Config;
use crate::error::Fault;
use std::collections::BTreeSet;

/// The violations of the rules for new traffic files that the existing configuration already has. A new file may repeat
/// these errors, so that they do not block unrelated changes.
#[derive(Debug)]
pub struct ToleratedErrors {
    /// Error messages about unassigned country codes. An error with one of these messages is tolerated at any path in
    /// the document.
    codes: BTreeSet<String>,
    /// All other errors, as path and message.
    errors: BTreeSet<(String, String)>,
}

impl ToleratedErrors {
    pub fn from_config(config: &Config) -> Self {
        let errors = check::check_new(config).0.into_iter();
        let errors = errors.map(|error| (error.path, error.message)).collect();
        Self { codes: unassigned_codes(config), errors }
    }

    pub fn contains(&self, error: &Fault) -> bool {
        self.codes.contains(&error.message)
            || self.errors.contains(&(error.path.clone(), error.message.clone()))
    }
}
