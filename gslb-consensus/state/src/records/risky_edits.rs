//! Selects the edits that can break an answer. Only these wait for a comparison of the answers, so that the frequent
//! records of ACME challenges stay fast and are never refused.

use super::RecordRules;
use super::clash::steered_wildcard;
use super::rules::is_underscore_label;
use super::update_records::{Edit, UpdateRecords};
use crate::State;
use gslb_model::record::rtype;
use gslb_model::{DnsName, RecordRef, Zone};
use std::collections::BTreeSet;
use std::iter::successors;

impl State {
    /// Returns the host names that an update takes from a steered wildcard, by adding their first records.
    pub fn names_taken_from_wildcards(&self, update: &UpdateRecords) -> BTreeSet<DnsName> {
        let mut taken = BTreeSet::new();
        let Some(zone) = self.config.zones.get(&update.zone) else { return taken };
        for edit in &update.edits {
            if let Edit::Add { name, .. } = edit
                && let Some(wildcard) = steered_wildcard(&self.config, zone, name)
                && RecordRules::Relaxed.underscore_error(name, &wildcard.name).is_some()
                && !self.dynamic_records.contains_key(&(zone.name.clone(), name.clone()))
            {
                taken.insert(name.clone());
            }
        }
        taken
    }

    /// Returns whether `record set` or `record remove` can break an answer with this update.
    pub fn may_break_answers(&self, update: &UpdateRecords) -> bool {
        let Some(zone) = self.config.zones.get(&update.zone) else { return false };
        let is_risky = |edit: &Edit| match edit {
            Edit::Add { name, .. } if name.labels().any(is_underscore_label) => false,
            Edit::Add { name, rtype: rtype::TXT, .. } => self.has_wildcard_above(zone, name),
            Edit::Add { .. } => true,
            Edit::Remove { name, rtype, .. } => self.removes_more_than_tokens(zone, name, *rtype),
        };
        update.edits.iter().any(is_risky) || !self.names_taken_from_wildcards(update).is_empty()
    }

    /// Returns whether a wildcard with static or dynamic records may match `name`.
    fn has_wildcard_above(&self, zone: &Zone, name: &DnsName) -> bool {
        successors(name.parent(), DnsName::parent)
            .take_while(|ancestor| ancestor.is_in(&zone.name))
            .filter_map(|ancestor| ancestor.wildcard_below())
            .any(|wildcard| {
                zone.records_of(&wildcard).next().is_some()
                    || self.dynamic_records.contains_key(&(zone.name.clone(), wildcard.clone()))
            })
    }

    fn removes_more_than_tokens(&self, zone: &Zone, name: &DnsName, rtype: Option<u16>) -> bool {
        let Some(records) = self.dynamic_records.get(&(zone.name.clone(), name.clone())) else {
            return false;
        };
        records
            .iter()
            .filter(|record| rtype.is_none_or(|rtype| rtype == record.rtype))
            .any(|record| !is_token(name, record))
    }
}

/// Returns whether a record only proves control of a name. Such a record is queried just before its regular removal.
///
/// Mail servers depend on other TXT records. SPF, DMARC and MTA-STS start with a version tag, which DKIM may omit.
fn is_token(name: &DnsName, record: RecordRef<'_>) -> bool {
    let has_version_tag = record.rdata.get(1..3).is_some_and(|tag| tag.eq_ignore_ascii_case(b"v="));
    let is_dkim_key = name.labels().any(|label| label == b"_domainkey");
    record.rtype == rtype::TXT && !has_version_tag && !is_dkim_key
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::Bench;
    use crate::records::update_records::tests::{add, traffic_file, update};
    use crate::{Command, Generation};

    fn update_of(edit: Edit) -> UpdateRecords {
        let Command::UpdateRecords(update) = update(vec![edit]) else { panic!() };
        update
    }

    #[test]
    fn only_the_first_record_of_a_host_takes_it_from_a_wildcard() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        bench.done(update(vec![add("old.w.a.example.", "TXT", "x")]));
        for (name, is_taken) in [
            ("new.w.a.example.", true),
            ("old.w.a.example.", false),
            ("_acme-challenge.new.w.a.example.", false),
            ("new.a.example.", false),
        ] {
            let update = update_of(add(name, "TXT", "y"));
            let taken = bench.state.names_taken_from_wildcards(&update);
            assert_eq!(taken.len(), usize::from(is_taken), "{name}");
            assert!(!is_taken || bench.state.may_break_answers(&update), "{name}");
        }
    }

    #[test]
    fn removal_of_a_token_needs_no_comparison() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        for (name, rtype, data, is_risky) in [
            ("_acme-challenge.a.example.", "TXT", "proof", false),
            ("verify.a.example.", "TXT", "site-verification=1", false),
            ("post.a.example.", "TXT", "\"v=spf1 -all\"", true),
            ("s1._domainkey.a.example.", "TXT", "p=MIGf", true),
            ("host.a.example.", "A", "192.0.2.1", true),
        ] {
            bench.done(update(vec![add(name, rtype, data)]));
            let removal = Edit::Remove { name: name.parse().unwrap(), rtype: None, data: None };
            assert_eq!(bench.state.may_break_answers(&update_of(removal)), is_risky, "{name}");
        }
    }
}
