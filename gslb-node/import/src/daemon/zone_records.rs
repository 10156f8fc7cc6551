//! Collects the static records of a zone in BIND's syntax, and parses them as `apply` parses zone files. A record that
//! `apply` would reject is left out.

use super::{Dialect, Position};
use crate::Draft;
use gslb_model::limits::DIAGNOSTICS_MAX;
use gslb_model::zone::read::{ReadZone, ZoneText, read_all};
use gslb_model::zone::type_number;
use gslb_model::{DnsName, Fault, Record};
use std::collections::{BTreeMap, HashMap};

#[derive(Default)]
pub(super) struct StaticRecords {
    /// Position and text of each entry. Each text has exactly two lines: `$ORIGIN` and the entry. When the texts are
    /// parsed together, the line number of an error therefore identifies the entry.
    entries: Vec<(Position, String)>,
    /// The TTL of each RRset, by owner and type.
    ttls: HashMap<(DnsName, u16), u32>,
    /// The TTL of each RRset whose records have different TTLs in the file.
    mixed_ttls: BTreeMap<(DnsName, u16), u32>,
}

impl StaticRecords {
    /// Adds a record or a directive. `line` must not contain a line break.
    pub(super) fn push(&mut self, at: &Position, origin: &DnsName, line: &str) {
        self.entries.push((at.clone(), format!("$ORIGIN {origin}\n{line}\n")));
    }

    /// Records the TTL of a record, so that its RRset gets the TTL that the server would choose.
    pub(super) fn add_ttl(&mut self, dialect: &Dialect, owner: &DnsName, rtype: &str, ttl: u32) {
        let Some(rtype) = type_number(rtype) else { return };
        let current = self.ttls.entry((owner.clone(), rtype)).or_insert(ttl);
        if let Some(chosen) = dialect.rrset_ttl(*current, ttl).filter(|_| *current != ttl) {
            *current = chosen;
            self.mixed_ttls.insert((owner.clone(), rtype), chosen);
        }
    }

    /// Adds the records to the draft, as the zone `apex` from the file `path`.
    pub(super) fn add_to(
        mut self,
        draft: &mut Draft,
        apex: &DnsName,
        path: &str,
    ) -> Result<(), Fault> {
        self.ttls = HashMap::new();
        let mut read = self.parse(draft, apex, path)?;
        for warning in std::mem::take(&mut read.warnings) {
            let Some((at, _)) = self.entries.get(entry_of(&warning)) else { continue };
            draft.left_out(&at.origin(format!("zone {apex}")), warning.message);
        }
        draft.add_zone(read, Some(path));
        for ((owner, rtype), ttl) in self.mixed_ttls {
            for record in draft.take_from(apex, &owner, rtype) {
                draft.add_record(apex, Record { ttl, ..record });
            }
        }
        Ok(())
    }

    /// Parses the entries. Removes invalid entries with a note, and then parses the remaining entries again.
    fn parse(&mut self, draft: &mut Draft, apex: &DnsName, path: &str) -> Result<ReadZone, Fault> {
        loop {
            let text: String = self.entries.iter().map(|(_, text)| text.as_str()).collect();
            let sources = &|_: &str| Err(String::new());
            // Parse with a copy of the `$GENERATE` budget, because only the successful attempt must count against it.
            let mut budget = draft.generate_budget.clone();
            let text = ZoneText { bytes: text.as_bytes(), file: None, sources };
            let errors = match read_all(apex, &text, &mut budget) {
                Ok(read) => {
                    draft.generate_budget = budget;
                    return Ok(read);
                }
                Err(errors) => errors.0,
            };
            let mut has_changed = false;
            for error in &errors {
                let Some((at, text)) = self.entries.get_mut(entry_of(error)) else { continue };
                has_changed |= std::mem::replace(text, "\n\n".to_owned()).len() > 2;
                draft.left_out(&at.origin(format!("a record of {apex}")), &error.message);
            }
            if !has_changed || errors.len() >= DIAGNOSTICS_MAX {
                let start = Position::start_of(path);
                let Some(first) = errors.first() else {
                    return Err(start.error("cannot read this zone"));
                };
                let at = self.entries.get(entry_of(first)).map_or(&start, |(at, _)| at);
                return Err(at.error(format!(
                    "{}. There are too many invalid records to leave them out: correct the file",
                    first.message
                )));
            }
        }
    }
}

/// Returns the index of the entry that a diagnostic refers to.
fn entry_of(diagnostic: &Fault) -> usize {
    (diagnostic.line.unwrap_or(1).saturating_sub(1) / 2) as usize
}
