//! Checks that apply to a new traffic file only, not to a stored configuration.

use super::read_location::unassigned_codes;
use crate::check;
use crate::config::Config;
use crate::error::Fault;
use std::collections::BTreeSet;

/// The errors that an existing configuration has under the rules for new files. They are tolerated, so that they do not
/// block unrelated changes.
#[derive(Debug)]
pub struct ToleratedErrors {
    /// Messages about unassigned country codes. They match regardless of the path.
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
