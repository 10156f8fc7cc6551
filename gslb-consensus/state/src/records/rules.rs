//! The rules for dynamic records that changed with format generations 15 and 16.

use crate::{OldFeature, State};
use gslb_model::DnsName;
use gslb_model::zone::{is_same_rdata, lowercase_names};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The version of the rules for dynamic records. Only old log entries use another one than `OwnNames`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordRules {
    /// RDATA is compared byte by byte. A name that matches a steered wildcard must begin with an underscore.
    Strict,
    /// Names in RDATA are compared without regard to case. A name that matches a steered wildcard may have its
    /// underscore label anywhere below the wildcard's parent (RFC 8552).
    Relaxed,
    /// Like `Relaxed`, but any name with dynamic records stops matching a steered wildcard (RFC 4592 2.2.1).
    OwnNames,
}

impl RecordRules {
    /// Returns the form in which RDATA is compared.
    pub(super) fn comparable(self, rtype: u16, rdata: &[u8]) -> Cow<'_, [u8]> {
        match self {
            Self::Strict => Cow::Borrowed(rdata),
            Self::Relaxed | Self::OwnNames => lowercase_names(rtype, rdata),
        }
    }

    pub(super) fn is_same(self, rtype: u16, one: &[u8], other: &[u8]) -> bool {
        match self {
            Self::Strict => one == other,
            Self::Relaxed | Self::OwnNames => is_same_rdata(rtype, one, other),
        }
    }

    /// Returns the rule that forbids dynamic records at `name`, which the steered `wildcard` matches. Returns `None` if
    /// they are allowed.
    pub(super) fn underscore_error(
        self,
        name: &DnsName,
        wildcard: &DnsName,
    ) -> Option<&'static str> {
        let (labels, rule) = match self {
            Self::OwnNames => return None,
            Self::Strict => (1, "only names that begin with an underscore can be added there"),
            // An underscore in the wildcard's own name does not count, because every matching name has it.
            Self::Relaxed => (
                (name.depth() + 1).saturating_sub(wildcard.depth()),
                "only names with an underscore label, such as s1._domainkey, can be added there",
            ),
        };
        (!name.labels().take(labels).any(is_underscore_label)).then_some(rule)
    }
}

pub(super) fn is_underscore_label(label: &[u8]) -> bool {
    label.starts_with(b"_")
}

impl State {
    pub(crate) fn record_rules(&self) -> RecordRules {
        if self.has(OldFeature::NamesBesideWildcards) {
            RecordRules::OwnNames
        } else if self.has(OldFeature::RelaxedRecordRules) {
            RecordRules::Relaxed
        } else {
            RecordRules::Strict
        }
    }

    /// Raises the serial of each zone that serves other dynamic records than it did under the rules of `before`.
    pub(crate) fn raise_serials_for_record_rules(&mut self, before: &Self) {
        if before.record_rules() == self.record_rules() {
            return;
        }
        let records = before.dynamic_records().zip(self.dynamic_records());
        let changed = records.filter(|(old, new)| old.hidden.is_some() != new.hidden.is_some());
        let zones: BTreeSet<DnsName> = changed.map(|(_, new)| new.zone.clone()).collect();
        for zone in &zones {
            self.raise_serial_after_update(zone);
        }
    }

    pub(super) fn raise_serial_after_update(&mut self, zone: &DnsName) {
        let previous = self.serials.get(zone).copied().unwrap_or_default();
        // The serial must never be zero (RFC 2136 7.11).
        let serial = previous.wrapping_add(1).max(1);
        Arc::make_mut(&mut self.serials).insert(zone.clone(), serial);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Generation;
    use crate::bench::Bench;
    use crate::generation::SetGeneration;
    use crate::records::update_records::tests::{add, traffic_file, update};
    use crate::records::{Condition, Edit, UpdateRecords};
    use crate::{Command, RefusalCode};
    use gslb_model::zone::{parse_rdata, write};

    const MX: u16 = 15;
    const KEY: &str = "s1._domainkey.w.a.example.";

    fn mail_servers(state: &State) -> Vec<String> {
        state.dynamic_records().map(|entry| write::presentation(entry.record).1).collect()
    }

    fn dns_update(conditions: Vec<Condition>, edits: Vec<Edit>) -> Command {
        let (zone, reason) = ("a.example.".parse().unwrap(), String::new());
        let update = UpdateRecords { zone, conditions, edits, is_dns_update: true, reason };
        Command::UpdateRecords(update)
    }

    fn served(state: &State) -> (String, Vec<String>) {
        let config = state.served_config();
        let zone = config.zones.values().next().unwrap();
        (write::write(zone), config.names.keys().map(ToString::to_string).collect())
    }

    #[test]
    fn rdata_keeps_its_case_and_is_compared_without_case() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let name: DnsName = "m.a.example.".parse().unwrap();
        let data = |text: &str| parse_rdata(MX, text).unwrap();
        for spelling in ["1 mx.example.", "1 MX.Example."] {
            bench.done(update(vec![add("m.a.example.", "MX", spelling)]));
            assert_eq!(mail_servers(&bench.state), [spelling], "the latest spelling stays");
        }
        let rrset = Some([data("1 mx.EXAMPLE."), data("1 mx.example.")].into());
        let exists = Condition { name: name.clone(), rtype: Some(MX), data: rrset, exist: true };
        let removal = Edit::Remove { name, rtype: Some(MX), data: Some(data("1 Mx.example.")) };
        bench.done(dns_update(vec![exists], vec![removal]));
        assert!(bench.state.dynamic_records.is_empty());

        // The traffic file has this record in lower case.
        bench.done(update(vec![add("alias.a.example.", "CNAME", "HOST1.a.example.")]));
        assert!(bench.state.dynamic_records.is_empty());
        let (name, data) =
            ("alias.a.example.".parse().unwrap(), parse_rdata(5, "HOST1.a.example."));
        let removal =
            dns_update(vec![], vec![Edit::Remove { name, rtype: Some(5), data: data.ok() }]);
        bench.refused_because(removal, RefusalCode::Conflict, "in the traffic file");
    }

    #[test]
    fn underscore_label_counts_anywhere_below_the_wildcard() {
        let wildcard = "*._tcp.a.example.".parse().unwrap();
        for (labels, allowed) in
            [("_a.b", [true, true]), ("a._b", [false, true]), ("a.b_", [false, false])]
        {
            let name = format!("{labels}._tcp.a.example.").parse().unwrap();
            let found = [RecordRules::Strict, RecordRules::Relaxed]
                .map(|rules| rules.underscore_error(&name, &wildcard).is_none());
            assert_eq!(found, allowed, "{labels}");
        }
    }

    #[test]
    fn dynamic_wildcard_is_not_replaced_by_a_copy_of_the_steered_wildcard() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let copy = "*._domainkey.w.a.example.".to_owned();
        bench.done(update(vec![add(KEY, "TXT", "key")]));
        assert!(served(&bench.state).1.contains(&copy));
        bench.done(update(vec![add(&copy, "TXT", "revoked")]));
        let (zone, names) = served(&bench.state);
        assert!(zone.contains("\n*._domainkey.w.a.example. 60 IN TXT \"revoked\""), "{zone}");
        assert!(!names.contains(&copy), "{names:?}");
        assert!(names.contains(&"_domainkey.w.a.example.".to_owned()), "{names:?}");
    }

    #[test]
    fn key_from_before_the_wildcard_is_served_from_generation_15() {
        let mut bench = Bench::new(Generation::FOURTEENTH, 1, &traffic_file().replace("*.w", "v"));
        bench.done(update(vec![add(KEY, "TXT", "key")]));
        bench.put(&traffic_file());
        let other = update(vec![add("s2._domainkey.w.a.example.", "TXT", "key")]);
        bench.refused_because(other, RefusalCode::Conflict, "begin with an underscore");
        let observe = |state: &State| {
            let (zone, _) = served(state);
            (zone.contains(KEY), *state.serials.values().next().unwrap())
        };
        let (is_served, serial) = observe(&bench.state);
        assert!(!is_served);
        bench.done(Command::SetGeneration(SetGeneration { to: Generation::FIFTEENTH }));
        assert_eq!(observe(&bench.state), (true, serial + 1));
    }
}
