//! Checks that apply to a new traffic file only, not to a stored configuration.

use super::read_place::unassigned_codes;
use crate::check;
use crate::config::Config;
use crate::error::Fault;
use std::collections::BTreeSet;

/// The errors that an existing configuration has under the rules for new files. They are tolerated, so that they do not
/// block unrelated changes.
#[derive(Debug)]
pub struct Doubts {
    /// Messages about unassigned country codes. They match regardless of the path.
    codes: BTreeSet<String>,
    /// All other errors, as path and message.
    faults: BTreeSet<(String, String)>,
}

impl Doubts {
    pub fn of(config: &Config) -> Self {
        let faults = check::check_new(config).0.into_iter();
        let faults = faults.map(|fault| (fault.path, fault.message)).collect();
        Self { codes: unassigned_codes(config), faults }
    }

    pub fn has(&self, doubt: &Fault) -> bool {
        self.codes.contains(&doubt.message)
            || self.faults.contains(&(doubt.path.clone(), doubt.message.clone()))
    }
}
