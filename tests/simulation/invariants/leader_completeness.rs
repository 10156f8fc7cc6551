//! Checks leader completeness: a new leader has every entry that was committed earlier.
//!
//! See section 3.6.3 of the Raft paper. This module also checks state machine safety from the same section: the entry
//! committed at an index never changes.

use super::Invariant;
use crate::checker::{Moment, Seen};
use gslb_consensus::raft::simulation::Line;
use std::collections::{BTreeMap, BTreeSet};

/// Tracks the committed log as observed so far, and the leaders at the last sample.
#[derive(Default)]
pub(super) struct LeaderCompleteness {
    committed: BTreeMap<u64, Line>,
    /// The highest committed index that was known before the current sample.
    known: Option<u64>,
    /// The start number and vote of each node that was leader at the last sample.
    led: BTreeMap<u64, (u64, (u64, u64))>,
    /// The nodes that were running Raft but were not leader at the last sample.
    idle: BTreeSet<u64>,
}

impl LeaderCompleteness {
    /// Checks that a new leader's log has every entry that was committed at the last sample.
    fn check_leader(&self, id: u64, seen: &Seen) -> Result<(), String> {
        let (Some(sight), Some(known)) = (&seen.sight, self.known) else { return Ok(()) };
        if sight.last.or(sight.purged.map(|line| line.index)) < Some(known) {
            return Err(format!(
                "node {id} is leader under {:?} with a log up to {:?}, but {known} was committed",
                sight.vote, sight.last
            ));
        }
        self.check_lines(id, &sight.log, known)
    }

    /// Checks that a node's log entries up to index `upto` equal the committed entries.
    fn check_lines(&self, id: u64, log: &[Line], upto: u64) -> Result<(), String> {
        for line in log.iter().take_while(|line| line.index <= upto) {
            if let Some(wanted) = self.committed.get(&line.index)
                && wanted != line
            {
                return Err(format!("node {id} has {line:?}, but {wanted:?} was committed"));
            }
        }
        Ok(())
    }
}

impl Invariant for LeaderCompleteness {
    fn name(&self) -> &'static str {
        "leader completeness"
    }

    fn look(&mut self, moment: &Moment) -> Result<(), String> {
        let mut led = BTreeMap::new();
        for (id, seen) in moment.nodes {
            let Some(sight) = &seen.sight else { continue };
            if sight.leads {
                led.insert(*id, (seen.start, sight.vote));
                if self.idle.contains(id) {
                    self.check_leader(*id, seen)?;
                }
            }
            let Some(committed) = sight.committed else { continue };
            self.check_lines(*id, &sight.log, committed.index)?;
            for line in sight.log.iter().take_while(|line| line.index <= committed.index) {
                self.committed.entry(line.index).or_insert(*line);
            }
        }
        self.idle = moment
            .nodes
            .iter()
            .filter(|(id, seen)| seen.sight.is_some() && !led.contains_key(id))
            .map(|(id, _)| *id)
            .collect();
        self.led = led;
        self.known = self.committed.last_key_value().map(|(index, _)| *index);
        Ok(())
    }
}
