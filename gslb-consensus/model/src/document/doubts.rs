//! Checks that apply to a new traffic file only, not to a stored configuration.

use super::read_place::unassigned_codes;
use crate::check;
use crate::config::Config;
use crate::error::Fault;
use std::collections::BTreeSet;

/// The doubts that a configuration leaves: it must not keep anybody from changing something else.
#[derive(Debug)]
pub struct Doubts {
    /// Of country codes, wherever they stand.
    codes: BTreeSet<String>,
    /// The others: path and message.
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
