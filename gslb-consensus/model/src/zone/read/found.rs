//! Warnings and other results of reading a zone, besides its records.

use crate::error::{Fault, Faults};
use crate::limits::FAULTS_MAX;

#[derive(Debug, Default)]
pub(super) struct Found {
    pub(super) faults: Faults,
    pub(super) warnings: Vec<Fault>,
}

impl Found {
    /// Adds a fault; false once there are as many as are told.
    pub(super) fn fault(&mut self, fault: Fault) -> bool {
        if self.faults.0.len() < FAULTS_MAX {
            self.faults.0.push(fault);
        }
        self.faults.0.len() < FAULTS_MAX
    }

    pub(super) fn warn(&mut self, warning: Fault) {
        if self.warnings.len() < FAULTS_MAX {
            self.warnings.push(warning);
        }
    }
}
