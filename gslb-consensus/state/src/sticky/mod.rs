//! The replicated inputs of the hash with which the `sticky` filter assigns clients to regions.
//!
//! ```text
//! restore from a backup            --> the history number that keys the hash stays that of the backup
//! names, CNAMEs --> chains of names --> a salt for each name that must not repeat the choice of another name
//! ```
//!
//! Most names have no salt, so that a client gets the same region from all names with the same weights.

mod chains;
mod salts;

use crate::schedule::Scheduled;
use crate::{Command, OldFeature, State};
use gslb_model::{Config, DnsName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The inputs of the `sticky` hash that differ from their defaults. Empty below format generation 15.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StickySeeds {
    /// The history number that keys the hash, or `None` if the current history number does.
    pub history: Option<u32>,
    /// The nonzero salts, by steered name.
    pub salts: BTreeMap<DnsName, u8>,
}

impl StickySeeds {
    pub fn is_empty(&self) -> bool {
        self.history.is_none() && self.salts.is_empty()
    }
}

fn has_sticky_policy(config: &Config) -> bool {
    config.policies.values().any(|policy| policy.is_sticky())
}

impl State {
    /// Returns the history number that keys weighted draws and sticky assignments.
    pub fn draw_history(&self) -> u32 {
        self.sticky.history.unwrap_or(self.history)
    }

    /// Keeps the assignments of sticky clients through a restore. Call this before raising the history number.
    pub(crate) fn keep_sticky_clients(&mut self) {
        let history = has_sticky_policy(&self.config).then(|| self.draw_history());
        Arc::make_mut(&mut self.sticky).history = history;
    }

    /// Updates the salts if `command` may have linked sticky names. `before` is the configuration before the command.
    pub(crate) fn follow_sticky_chains(
        &mut self,
        _: Scheduled,
        before: &Arc<Config>,
        command: &Command,
    ) {
        let changes_records = matches!(
            command,
            Command::UpdateRecords(_) | Command::PutTransfer(_) | Command::AcceptTransfer(_)
        );
        if changes_records || !Arc::ptr_eq(before, &self.config) {
            self.update_sticky_salts(before);
        }
    }

    /// Assigns salts so that the sticky names of each chain choose their regions independently.
    pub(crate) fn update_sticky_salts(&mut self, before: &Config) {
        if !self.has(OldFeature::StickySeeds) {
            return;
        }
        let salts = match has_sticky_policy(&self.config) {
            true => salts::assign(self, before),
            false => BTreeMap::new(),
        };
        if salts != self.sticky.salts {
            Arc::make_mut(&mut self.sticky).salts = salts;
        }
    }
}

#[cfg(test)]
mod tests;
