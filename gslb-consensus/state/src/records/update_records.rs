//! Changes the dynamic records of a zone atomically (RFC 2136 3).

use super::clash::{check_removal, clash, steered_wildcard};
use super::edited_name::EditedName;
use super::{Condition, UpdateRcode};
use crate::command::change::{Change, Scope, Sender, describe_both, or_none};
use crate::config::ChangedObject;
use crate::{Command, Generation, Reply, State};
use gslb_model::limits::{
    BELOW_WILDCARD_MAX, DYNAMIC_BYTES_MAX, DYNAMIC_NAMES_MAX, RECORD_EDITS_MAX,
    RECORD_SET_BYTES_MAX, RECORD_TTL_MAX,
};
use gslb_model::record::rtype;
use gslb_model::zone::{Records, digest_error, type_mnemonic, write};
use gslb_model::{DnsName, RecordRef, Zone};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateRecords {
    pub zone: DnsName,
    /// Prerequisites that must all be met for any edit to apply.
    pub conditions: Vec<Condition>,
    pub edits: Vec<Edit>,
    /// Whether this is an RFC 2136 DNS update. If so, only served records count, and additions that conflict with a
    /// CNAME are ignored (3.4.2.2).
    pub is_dns_update: bool,
    pub reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Edit {
    Add {
        name: DnsName,
        rtype: u16,
        ttl: u32,
        data: Vec<u8>,
    },
    /// Removes the records of a name with this type and RDATA. `None` matches any value.
    Remove {
        name: DnsName,
        rtype: Option<u16>,
        data: Option<Vec<u8>>,
    },
}

impl Edit {
    pub fn name(&self) -> &DnsName {
        match self {
            Self::Add { name, .. } | Self::Remove { name, .. } => name,
        }
    }

    pub fn rtype(&self) -> Option<u16> {
        match self {
            Self::Add { rtype, .. } => Some(*rtype),
            Self::Remove { rtype, .. } => *rtype,
        }
    }
}

/// Maximum number of RRsets listed in a summary.
const SUMMARY_RRSETS_MAX: usize = 3;

impl Change for UpdateRecords {
    fn summary(&self, _: Generation) -> String {
        if self.edits.is_empty() {
            return format!("check the prerequisites of an update of {}", self.zone);
        }
        let adds = self.edits.iter().any(|edit| matches!(edit, Edit::Add { .. }));
        let describe = |edit: &Edit| match edit.rtype() {
            Some(rtype) => format!("{} {}", edit.name(), type_mnemonic(rtype)),
            None => edit.name().to_string(),
        };
        let sets: BTreeSet<String> = self.edits.iter().map(describe).collect();
        let first: Vec<&str> = sets.iter().take(SUMMARY_RRSETS_MAX).map(String::as_str).collect();
        let more = if sets.len() > SUMMARY_RRSETS_MAX { ", ..." } else { "" };
        format!("{} {}{more}", if adds { "set" } else { "remove" }, first.join(", "))
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let mut text = String::new();
            for name in self.names() {
                let records = state.dynamic_records.get(&(self.zone.clone(), name.clone()));
                records
                    .iter()
                    .flat_map(|packed| packed.iter())
                    .for_each(|record| write::line(record, &mut text));
            }
            or_none((!text.is_empty()).then(|| text.trim_end().replace('\n', "; ")))
        })
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Some(zone) = state.config.zones.get(&self.zone).cloned() else {
            refuse!(NotFound, "there is no zone {}", self.zone);
        };
        if self.edits.len() > RECORD_EDITS_MAX {
            refuse!(Limit, "one request changes at most {RECORD_EDITS_MAX} records");
        }
        let mut checked = BTreeSet::new();
        for condition in self.conditions.iter().filter(|condition| checked.insert(*condition)) {
            condition.check(state, &zone, !self.is_dns_update)?;
        }
        let before = self.records_in(state);
        let known = |name| state.dynamic_records.get(&(self.zone.clone(), name));
        let known = self.names().into_iter().cloned().filter_map(known);
        let old_ttl_s =
            known.flat_map(|packed| packed.iter().map(|record| record.ttl)).max().unwrap_or(0);
        self.apply_edits(state, &zone)?;
        if state.dynamic_records.len() > DYNAMIC_NAMES_MAX {
            refuse!(Limit, "records can be set one by one for at most {DYNAMIC_NAMES_MAX} names");
        }
        if state.dynamic_records.bytes() > DYNAMIC_BYTES_MAX {
            refuse!(
                Limit,
                "records that are set one by one take at most {DYNAMIC_BYTES_MAX} bytes"
            );
        }
        if self.records_in(state) != before {
            state.note_cached(&self.zone, old_ttl_s);
            state.raise_serial_after_update(&self.zone);
        }
        Ok(None)
    }
}

impl UpdateRecords {
    pub(crate) fn scope(&self, _: &State) -> Scope {
        Scope::Objects(vec![ChangedObject::Zone(self.zone.clone())])
    }

    /// Applies the edits in order. The records of each name are unpacked only once, regardless of the number of edits.
    fn apply_edits(&self, state: &mut State, zone: &Zone) -> Result<(), Reply> {
        let mut edited: BTreeMap<&DnsName, EditedName> = BTreeMap::new();
        let rules = state.record_rules();
        for edit in &self.edits {
            let name = edit.name();
            let own = edited.entry(name).or_insert_with(|| {
                let known = state.dynamic_records.get(&(zone.name.clone(), name.clone()));
                EditedName::unpack(known.map(Arc::as_ref), rules)
            });
            let was_empty = own.is_empty();
            match edit {
                Edit::Add { rtype, ttl, data, .. } => {
                    let (owner, rtype, ttl) = (name.wire(), *rtype, *ttl);
                    let record = RecordRef { owner, rtype, ttl, rdata: data };
                    state.add_record(zone, name, record, self.is_dns_update, own)?;
                }
                Edit::Remove { rtype, data, .. } => {
                    let is_removed = own.remove(*rtype, data.as_deref());
                    // Refuse to remove records that the traffic file defines. As an exception, an operator may remove a
                    // dynamic record that the file overrides. A DNS update may not, because its client would assume
                    // that the RRset is gone, while the file's records are still served.
                    if self.is_dns_update || !is_removed {
                        check_removal(&state.config, rules, zone, name, *rtype, data.as_deref())?;
                    }
                }
            }
            // Store the name immediately if this edit created or emptied it. Each later edit is checked against the
            // limit on names below a wildcard, and that check counts only stored names.
            if own.is_empty() != was_empty {
                state.put_dynamic_records(zone, name, own)?;
            }
        }
        edited.iter().try_for_each(|(name, own)| state.put_dynamic_records(zone, name, own))
    }

    /// Returns the distinct names that the update edits.
    fn names(&self) -> BTreeSet<&DnsName> {
        self.edits.iter().map(Edit::name).collect()
    }

    /// Returns the dynamic records of each edited name.
    fn records_in(&self, state: &State) -> Vec<Option<Arc<Records>>> {
        let lookup = |name: &DnsName| state.dynamic_records.get(&(self.zone.clone(), name.clone()));
        self.names().into_iter().map(|name| lookup(name).cloned()).collect()
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        // The edited types of each name. `None` stands for all types.
        let mut changed: BTreeMap<&DnsName, BTreeSet<Option<u16>>> = BTreeMap::new();
        for edit in &self.edits {
            changed.entry(edit.name()).or_default().insert(edit.rtype());
        }
        let declared = before.config.zones.get(&self.zone);
        let mut edits = Vec::new();
        for (name, own) in changed {
            let previous = before.dynamic_records.get(&(self.zone.clone(), name.clone()));
            let is_changed =
                |record: &RecordRef<'_>| own.contains(&None) || own.contains(&Some(record.rtype));
            let previous: Vec<_> =
                previous.iter().flat_map(|packed| packed.iter()).filter(is_changed).collect();
            let types =
                own.iter().flatten().copied().chain(previous.iter().map(|record| record.rtype));
            let is_declared = |rtype: &u16| {
                declared.is_some_and(|zone| zone.rrset(name, *rtype).next().is_some())
            };
            let types: BTreeSet<u16> = types.filter(|rtype| !is_declared(rtype)).collect();
            let remove =
                |rtype| Edit::Remove { name: name.clone(), rtype: Some(rtype), data: None };
            edits.extend(types.into_iter().map(remove));
            edits.extend(previous.iter().map(|record| Edit::Add {
                name: name.clone(),
                rtype: record.rtype,
                ttl: record.ttl,
                data: record.rdata.to_vec(),
            }));
        }
        let (zone, conditions) = (self.zone.clone(), Vec::new());
        let reason = String::new();
        let inverse = Self { zone, conditions, edits, is_dns_update: false, reason };
        (!inverse.edits.is_empty()).then_some(Command::UpdateRecords(inverse))
    }
}

impl State {
    /// Checks a record and adds it to `own`, the records of its name.
    fn add_record(
        &self,
        zone: &Zone,
        name: &DnsName,
        record: RecordRef<'_>,
        is_dns_update: bool,
        own: &mut EditedName,
    ) -> Result<(), Reply> {
        if self.config.zone_of(name).is_none_or(|parent| parent.name != zone.name) {
            let reason = format!("{name} is not in the zone {}", zone.name);
            return Err(UpdateRcode::NotZone.refusal(reason));
        }
        let (rtype, rules) = (record.rtype, self.record_rules());
        let is_repeated = |known: RecordRef<'_>| {
            known.ttl == record.ttl && rules.is_same(rtype, known.rdata, record.rdata)
        };
        if zone.rrset(name, rtype).any(is_repeated) {
            return Ok(());
        }
        // Ignore a SOA record whose serial is not newer than the zone's (RFC 2136 3.4.2.2, RFC 1982 3.2).
        if is_dns_update
            && rtype == rtype::SOA
            && let Some([s0, s1, s2, s3, ..]) = record.rdata.last_chunk::<20>()
            && let Some(now) = self.serials.get(&zone.name)
            && u32::from_be_bytes([*s0, *s1, *s2, *s3]).wrapping_sub(*now).cast_signed() <= 0
        {
            return Ok(());
        }
        if let Some(reason) = digest_error(&record) {
            refuse!(Invalid, "{name}: {reason}");
        }
        if let Some(reason) = clash(&self.config, rules, zone, name, rtype) {
            refuse!(Conflict, reason);
        }
        // Limit the dynamic names below a steered wildcard, because each may need wildcard copies for its intermediate
        // names.
        if let Some(encloser) =
            steered_wildcard(&self.config, zone, name).map(|wildcard| wildcard.name.parent())
            && let Some(encloser) = encloser
        {
            let below = self.dynamic_records.count_at_and_below(&zone.name, &encloser);
            if below >= BELOW_WILDCARD_MAX {
                refuse!(
                    Limit,
                    "*.{encloser} has {BELOW_WILDCARD_MAX} single records below it already"
                );
            }
        }
        if record.ttl > RECORD_TTL_MAX {
            refuse!(Invalid, "a TTL is at most {RECORD_TTL_MAX} (RFC 2181 8)");
        }
        if own.conflicts_with(rtype) {
            if is_dns_update {
                return Ok(());
            }
            refuse!(
                Conflict,
                "{name} has other records, and a CNAME stands alone (RFC 1034 3.6.2)"
            );
        }
        if own.add(record) > RECORD_SET_BYTES_MAX {
            let type_name = type_mnemonic(rtype);
            refuse!(
                Limit,
                "{name} has more than {RECORD_SET_BYTES_MAX} bytes of {type_name} records"
            );
        }
        Ok(())
    }

    /// Stores the records of a name, unless they are unchanged.
    fn put_dynamic_records(
        &mut self,
        zone: &Zone,
        name: &DnsName,
        own: &EditedName,
    ) -> Result<(), Reply> {
        let records = own.pack(name).or_else(too_large)?;
        let key = (zone.name.clone(), name.clone());
        let known = self.dynamic_records.get(&key);
        if known.map_or(records.is_empty(), |known| **known == records) {
            return Ok(());
        }
        let all = Arc::make_mut(&mut self.dynamic_records);
        if records.is_empty() {
            all.remove(&key);
        } else {
            all.insert(key, Arc::new(records));
        }
        Ok(())
    }
}

fn too_large(reason: &'static str) -> Result<Records, Reply> {
    refuse!(Limit, reason)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::bench::{Bench, user};
    use crate::history::{Revert, RevertTarget};
    use crate::{Generation, Grant, Proof, RefusalCode, Role};
    use gslb_model::limits::{INVERSES_MAX, UPDATE_INVERSES_MAX};
    use gslb_model::zone::{parse_rdata, type_number};
    use gslb_test_traffic::TrafficFile;

    pub(crate) fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.zone("a.example").records(
            "@ 60 SOA ns1 host 7 2 3 4 5\n\
             @ 60 NS ns1\n\
             ns1 60 A 192.0.2.53\n\
             host1 60 A 192.0.2.54\n\
             alias 60 CNAME host1\n\
             d 60 DNAME b.example.\n\
             host.up 60 A 192.0.2.55\n\
             cut 60 NS ns.example.net.\n\
             *.w 60 MX 10 host1\n",
        );
        file.region("fra");
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.pool("cdn");
        file.endpoint("c1", "fra").alias("cdn.example.net");
        file.name("cdn.a.example", "cdn");
        file.name("www.a.example", "web");
        file.name("*.w.a.example", "web");
        file.finish()
    }

    pub(crate) fn add(name: &str, type_name: &str, data: &str) -> Edit {
        let rtype = type_number(type_name).unwrap();
        let data = parse_rdata(rtype, data).unwrap();
        Edit::Add { name: name.parse().unwrap(), rtype, ttl: 60, data }
    }

    pub(crate) fn update(edits: Vec<Edit>) -> Command {
        let (zone, reason) = ("a.example.".parse().unwrap(), String::new());
        let conditions = Vec::new();
        Command::UpdateRecords(UpdateRecords {
            zone,
            conditions,
            edits,
            is_dns_update: false,
            reason,
        })
    }

    pub(in crate::records) fn remove(name: &str, type_name: Option<&str>) -> Command {
        let rtype = type_name.map(|type_name| type_number(type_name).unwrap());
        update(vec![Edit::Remove { name: name.parse().unwrap(), rtype, data: None }])
    }

    #[test]
    fn updates_are_atomic_and_raise_the_serial() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let serial = |bench: &Bench| *bench.state.serials.values().next().unwrap();
        assert_eq!(serial(&bench), 7);
        let x = || add("x.a.example.", "TXT", "one");
        bench.done(update(vec![x(), add("x.a.example.", "TXT", "two")]));
        assert_eq!(bench.last_audit_entry().change, "set x.a.example. TXT");
        assert_eq!(
            bench.last_audit_entry().after,
            "x.a.example. 60 IN TXT \"one\"; x.a.example. 60 IN TXT \"two\""
        );
        assert_eq!(serial(&bench), 8);
        bench.done(update(vec![x()]));
        assert_eq!(serial(&bench), 8, "nothing changed");
        bench.refused(update(vec![
            add("y.a.example.", "TXT", "y"),
            add("x.b.example.", "TXT", "y"),
        ]));
        assert_eq!(bench.state.dynamic_records.len(), 1);
        bench.done(remove("x.a.example.", Some("TXT")));
        assert_eq!((serial(&bench), bench.state.dynamic_records.len()), (9, 0));
        bench.done(crate::bench::put(&traffic_file().replace("host 7 2", "host 3 2")));
        assert_eq!(
            serial(&bench),
            10,
            "a lower serial in the file does not lower the served serial"
        );
    }

    #[test]
    fn conflicts_with_traffic_file_are_refused() {
        let mut bench = Bench::new(Generation::FIFTEENTH, 1, &traffic_file());
        for (name, type_name, data, reason) in [
            ("host1.a.example.", "A", "192.0.2.9", "are in the traffic file"),
            ("alias.a.example.", "TXT", "x", "a CNAME stands alone"),
            ("host1.a.example.", "CNAME", "x.", "a CNAME stands alone"),
            ("www.a.example.", "A", "192.0.2.9", "is a steered name"),
            ("www.a.example.", "CNAME", "x.", "is a steered name"),
            ("shop.w.a.example.", "A", "192.0.2.9", "only names with an underscore label"),
            ("w.a.example.", "NS", "ns.example.net.", "would hide *.w.a.example."),
            ("x.d.a.example.", "TXT", "x", "has a DNAME record"),
            ("a.example.", "NS", "x.", "are in the traffic file"),
            ("up.a.example.", "NS", "x.", "would hide host.up.a.example."),
            ("_x.cut.a.example.", "TXT", "x", "cut.a.example. is delegated"),
            ("cdn.a.example.", "TXT", "x", "is answered with a CNAME"),
            ("_x.5.4.3.2.1.w.a.example.", "TXT", "x", "too far below"),
            ("y.a.example.", "DNAME", "x.", "belong into the traffic file"),
            ("y.a.example.", "CDS", "0 0 0 00", "cannot be set"),
            ("*.y.a.example.", "NS", "x.", "a wildcard cannot be delegated"),
            ("y.a.example.", "SSHFP", "1 2 00", "32"),
            ("y.b.example.", "TXT", "x", "NOTZONE"),
        ] {
            let (_, message) = bench.refused(update(vec![add(name, type_name, data)]));
            assert!(message.contains(reason), "{name} {type_name}: {message}");
        }
        let reason = "are in the traffic file";
        bench.refused_because(remove("host1.a.example.", None), RefusalCode::Conflict, reason);
        // Repeating a record of the file, or adding another type at a steered name, is allowed.
        bench.done(update(vec![add("host1.a.example.", "A", "192.0.2.54")]));
        assert!(bench.state.dynamic_records.is_empty());
        for (name, type_name) in [("www.a.example.", "TXT"), ("_x.w.a.example.", "TXT")] {
            bench.done(update(vec![add(name, type_name, "x")]));
        }
    }

    #[test]
    fn cname_conflict_is_refused_or_ignored_in_dns_update() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        bench.done(update(vec![add("c.a.example.", "CNAME", "x.")]));
        bench.done(update(vec![add("c.a.example.", "CNAME", "y.")]));
        let text = add("c.a.example.", "TXT", "x");
        bench.refused_because(update(vec![text.clone()]), RefusalCode::Conflict, "stands alone");
        let Command::UpdateRecords(dynamic) = update(vec![text, add("t.a.example.", "TXT", "t")])
        else {
            panic!()
        };
        bench.done(Command::UpdateRecords(UpdateRecords { is_dns_update: true, ..dynamic }));
        let all: Vec<String> = bench
            .state
            .dynamic_records()
            .map(|entry| {
                format!("{} {}", entry.record.owner_name(), type_mnemonic(entry.record.rtype))
            })
            .collect();
        assert_eq!(all, ["c.a.example. CNAME", "t.a.example. TXT"]);
    }

    #[test]
    fn prerequisites_follow_rfc_2136() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let data = |texts: &[&str]| {
            Some(texts.iter().map(|text| parse_rdata(16, text).unwrap()).collect())
        };
        bench.done(update(vec![
            add("x.a.example.", "TXT", "one"),
            add("x.a.example.", "TXT", "two"),
        ]));
        for (name, rtype, data, exist, reason) in [
            ("x", Some(16), None, true, ""),
            ("x", Some(1), None, true, "NXRRSET"),
            ("x", Some(16), data(&["two", "one"]), true, ""),
            ("x", Some(16), data(&["one"]), true, "NXRRSET"),
            ("x", None, None, false, "YXDOMAIN"),
            ("y", None, None, false, ""),
            ("y", None, None, true, "NXDOMAIN"),
            ("x", Some(16), None, false, "YXRRSET"),
            ("host1", Some(1), None, true, ""),
            ("www", Some(1), None, false, "YXRRSET"),
            ("www", Some(16), None, false, ""),
            ("www", Some(28), None, false, ""),
            ("cdn", Some(5), None, true, ""),
            ("cdn", Some(1), None, true, "NXRRSET"),
        ] {
            let Command::UpdateRecords(mut request) = update(Vec::new()) else { panic!() };
            let name = format!("{name}.a.example.").parse().unwrap();
            request.conditions.push(Condition { name, rtype, data, exist });
            let label = format!("{request:?}");
            match bench.send(Command::UpdateRecords(request)) {
                Reply::Done { .. } => assert_eq!(reason, "", "{label}"),
                Reply::Refused { message, .. } => {
                    assert!(
                        !reason.is_empty() && message.starts_with(reason),
                        "{label}: {message}"
                    );
                }
            }
        }
    }

    fn dynamic(edits: Vec<Edit>) -> Command {
        let Command::UpdateRecords(update) = update(edits) else { panic!() };
        Command::UpdateRecords(UpdateRecords { is_dns_update: true, ..update })
    }

    #[test]
    fn only_operators_can_remove_hidden_records() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let name = "new.a.example.";
        bench.done(update(vec![add(name, "A", "192.0.2.7"), add(name, "TXT", "x")]));
        bench.put(&traffic_file().replace("host1 60 A", "new 60 A 192.0.2.9\nhost1 60 A"));
        let Command::UpdateRecords(mut request) = dynamic(Vec::new()) else { panic!() };
        let data = Some([vec![192, 0, 2, 9]].into());
        let name: DnsName = name.parse().unwrap();
        request.conditions.push(Condition {
            name: name.clone(),
            rtype: Some(1),
            data,
            exist: true,
        });
        bench.done(Command::UpdateRecords(request));
        let all = || vec![Edit::Remove { name: name.clone(), rtype: None, data: None }];
        bench.refused_because(dynamic(all()), RefusalCode::Conflict, "in the traffic file");
        assert_eq!(bench.state.dynamic_records().count(), 2);
        bench.done(update(all()));
        assert_eq!(bench.state.dynamic_records().count(), 0);
    }

    #[test]
    fn rrset_size_is_limited_to_one_answer() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let address = |n: usize| add("x.a.example.", "A", &format!("10.0.{}.{}", n >> 8, n & 255));
        bench.done(update((0..1_024).map(address).collect()));
        bench.refused_because(update(vec![address(1_024)]), RefusalCode::Limit, "16384 bytes");
    }

    #[test]
    fn batched_edits_equal_sequential_edits() {
        let name: DnsName = "x.a.example.".parse().unwrap();
        let put = |rtype, ttl, data: &[u8]| Edit::Add {
            name: name.clone(),
            rtype,
            ttl,
            data: data.to_vec(),
        };
        let take = |rtype, data: Option<&[u8]>| Edit::Remove {
            name: name.clone(),
            rtype,
            data: data.map(<[u8]>::to_vec),
        };
        let (one, two) = ([192, 0, 2, 1].as_slice(), [192, 0, 2, 2].as_slice());
        // Each step has an edit and the expected type and TTL of every record after it.
        let steps = [
            (put(1, 60, two), vec![(1, 60)]),
            (put(1, 90, one), vec![(1, 90), (1, 90)]),
            (put(1, 70, one), vec![(1, 70), (1, 70)]),
            (put(65_280, 30, one), vec![(1, 70), (1, 70), (65_280, 30)]),
            (put(5, 60, b"\x01a\0"), vec![(1, 70), (1, 70), (65_280, 30)]),
            (take(None, Some(one)), vec![(1, 70)]),
            (take(Some(1), Some(two)), vec![]),
            (put(5, 60, b"\x01a\0"), vec![(5, 60)]),
            (put(5, 50, b"\x01b\0"), vec![(5, 50)]),
            (put(1, 60, one), vec![(5, 50)]),
            (take(Some(5), None), vec![]),
            (put(1, 60, one), vec![(1, 60)]),
            (take(None, None), vec![]),
        ];
        let mut one_by_one = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let mut edits = Vec::new();
        for (edit, expected) in steps {
            edits.push(edit.clone());
            one_by_one.done(dynamic(vec![edit]));
            let mut together = Bench::new(Generation::NEWEST, 1, &traffic_file());
            together.done(dynamic(edits.clone()));
            let found: Vec<_> = together
                .state
                .dynamic_records()
                .map(|entry| (entry.record.rtype, entry.record.ttl))
                .collect();
            assert_eq!(found, expected, "after {} edits", edits.len());
            assert_eq!(together.state.dynamic_records, one_by_one.state.dynamic_records);
        }
    }

    #[test]
    fn removal_frees_rrset_space_within_one_update() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let address = |n: usize| add("x.a.example.", "A", &format!("10.0.{}.{}", n >> 8, n & 255));
        let (name, data) = ("x.a.example.".parse().unwrap(), Some(vec![10, 0, 0, 0]));
        let removal = Edit::Remove { name, rtype: Some(1), data };
        let full = || (0..1_024).chain(0..1_024).map(address);
        let too_early = full().chain([address(1_024), removal.clone()]).collect();
        bench.refused_because(update(too_early), RefusalCode::Limit, "16384 bytes");
        bench.done(update(full().chain([removal, address(1_024)]).collect()));
        assert_eq!(bench.state.dynamic_records.record_count(), 1_024);
    }

    #[test]
    fn serial_skips_zero_and_survives_zone_removal() {
        let file = traffic_file().replace("host 7 2", "host 4294967295 2");
        let mut bench = Bench::new(Generation::NEWEST, 1, &file);
        let serial = |bench: &Bench| {
            *bench.state.serials.get(&"a.example.".parse::<DnsName>().unwrap()).unwrap()
        };
        bench.done(update(vec![add("x.a.example.", "TXT", "x")]));
        assert_eq!(serial(&bench), 1);
        bench.put(&file.replace("a.example", "b.example"));
        bench.put(&file);
        assert_eq!(serial(&bench), 2);
    }

    #[test]
    fn dns_updates_do_not_evict_operator_undo_entries() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        bench.done(update(vec![add("x.a.example.", "TXT", "x")]));
        let own = bench.state.revision();
        bench.actor = "key acme.";
        for number in 0..=INVERSES_MAX {
            bench.done(dynamic(vec![add(&format!("n{number}.a.example."), "TXT", "x")]));
        }
        assert_eq!(bench.state.inverses.iter().count(), 1 + UPDATE_INVERSES_MAX);
        let newest = bench.state.revision();
        bench.actor = "ann";
        for revision in [own, newest] {
            let (to, reason) = (RevertTarget::Undo(revision), String::new());
            bench.done(Command::Revert(Revert { to, expect: None, reason, overrules: false }));
        }
        assert_eq!(bench.state.dynamic_records.len(), INVERSES_MAX);
    }

    #[test]
    fn zone_operator_can_set_and_undo_records() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let zones = |zone: &str| [zone.parse().unwrap()].into();
        for (name, zone) in [("bo", "a.example."), ("cy", "b.example.")] {
            bench.done(user(name, Grant { zones: zones(zone), ..Grant::new(Role::Operator) }));
        }
        let set = |text: &str| update(vec![add("x.a.example.", "TXT", text)]);
        bench.refused_as(Proof::UserCertificate, "cy", set("cy"));
        bench.done_as(Proof::UserCertificate, "bo", set("bo"));
        let before = bench.state.clone();
        let Command::UpdateRecords(second) = update(vec![
            Edit::Remove { name: "x.a.example.".parse().unwrap(), rtype: None, data: None },
            add("x.a.example.", "A", "192.0.2.1"),
        ]) else {
            panic!()
        };
        let inverse = second.inverse(&before).unwrap();
        bench.done(Command::UpdateRecords(second));
        assert_ne!(bench.state.dynamic_records, before.dynamic_records);
        bench.done(inverse);
        assert_eq!(bench.state.dynamic_records, before.dynamic_records);
    }
}
