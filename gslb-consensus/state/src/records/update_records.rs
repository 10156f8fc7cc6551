//! Changes the dynamic records of a zone atomically (RFC 2136 3).

use super::clash::{check_removal, clash, steered_wildcard};
use super::edited_name::EditedName;
use super::{Condition, UpdateRcode};
use crate::command::change::{Change, Scope, Sender, both, or_none};
use crate::config::ChangedObject;
use crate::{Command, Generation, Reply, State};
use gslb_model::limits::{
    BELOW_WILDCARD_MAX, RECORD_EDITS_MAX, RECORD_SET_BYTES_MAX, RECORD_TTL_MAX, SINGLE_BYTES_MAX,
    SINGLE_NAMES_MAX,
};
use gslb_model::record::rtype;
use gslb_model::zone::{Records, fault_of_digest, type_word, write};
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
    pub is_dynamic: bool,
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
const TOLD: usize = 3;

impl Change for UpdateRecords {
    fn summary(&self, _: Generation) -> String {
        if self.edits.is_empty() {
            return format!("check the prerequisites of an update of {}", self.zone);
        }
        let adds = self.edits.iter().any(|edit| matches!(edit, Edit::Add { .. }));
        let told = |edit: &Edit| match edit.rtype() {
            Some(rtype) => format!("{} {}", edit.name(), type_word(rtype)),
            None => edit.name().to_string(),
        };
        let sets: BTreeSet<String> = self.edits.iter().map(told).collect();
        let first: Vec<&str> = sets.iter().take(TOLD).map(String::as_str).collect();
        let more = if sets.len() > TOLD { ", ..." } else { "" };
        format!("{} {}{more}", if adds { "set" } else { "remove" }, first.join(", "))
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        both(before, after, |state| {
            let mut text = String::new();
            for name in self.names() {
                let records = state.single_records.get(&(self.zone.clone(), name.clone()));
                records.iter().flat_map(|of| of.iter()).for_each(|of| write::line(of, &mut text));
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
            condition.check(state, &zone, !self.is_dynamic)?;
        }
        let before = self.records_in(state);
        let known = |name| state.single_records.get(&(self.zone.clone(), name));
        let known = self.names().into_iter().cloned().filter_map(known);
        let kept_s = known.flat_map(|of| of.iter().map(|record| record.ttl)).max().unwrap_or(0);
        self.apply_edits(state, &zone)?;
        if state.single_records.len() > SINGLE_NAMES_MAX {
            refuse!(Limit, "records can be set one by one for at most {SINGLE_NAMES_MAX} names");
        }
        if state.single_records.bytes() > SINGLE_BYTES_MAX {
            refuse!(Limit, "records that are set one by one take at most {SINGLE_BYTES_MAX} bytes");
        }
        if self.records_in(state) != before {
            state.note_cached(&self.zone, kept_s);
            let previous = state.serials.get(&self.zone).copied().unwrap_or_default();
            // The serial must never be zero (RFC 2136 7.11).
            let serial = previous.wrapping_add(1).max(1);
            Arc::make_mut(&mut state.serials).insert(self.zone.clone(), serial);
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
        for edit in &self.edits {
            let name = edit.name();
            let own = edited.entry(name).or_insert_with(|| {
                let known = state.single_records.get(&(zone.name.clone(), name.clone()));
                known.map(|records| EditedName::unpack(records)).unwrap_or_default()
            });
            let was_empty = own.is_empty();
            match edit {
                Edit::Add { rtype, ttl, data, .. } => {
                    let (owner, rtype, ttl) = (name.wire(), *rtype, *ttl);
                    let record = RecordRef { owner, rtype, ttl, rdata: data };
                    state.add_record(zone, name, record, self.is_dynamic, own)?;
                }
                Edit::Remove { rtype, data, .. } => {
                    let is_removed = own.remove(*rtype, data.as_deref());
                    // Operators may remove dynamic records that the traffic file hides. A DNS update is refused
                    // instead, because its client would assume that the RRset is gone.
                    if self.is_dynamic || !is_removed {
                        check_removal(&state.config, zone, name, *rtype, data.as_deref())?;
                    }
                }
            }
            // Store the name now, because the limit below a wildcard counts the names that exist at each edit.
            if own.is_empty() != was_empty {
                state.put_single_records(zone, name, own)?;
            }
        }
        edited.iter().try_for_each(|(name, own)| state.put_single_records(zone, name, own))
    }

    /// Returns the distinct names that the update edits.
    fn names(&self) -> BTreeSet<&DnsName> {
        self.edits.iter().map(Edit::name).collect()
    }

    /// Returns the dynamic records of each edited name.
    fn records_in(&self, state: &State) -> Vec<Option<Arc<Records>>> {
        let of = |name: &DnsName| state.single_records.get(&(self.zone.clone(), name.clone()));
        self.names().into_iter().map(|name| of(name).cloned()).collect()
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
            let was = before.single_records.get(&(self.zone.clone(), name.clone()));
            let is_changed =
                |of: &RecordRef<'_>| own.contains(&None) || own.contains(&Some(of.rtype));
            let was: Vec<_> = was.iter().flat_map(|of| of.iter()).filter(is_changed).collect();
            let types = own.iter().flatten().copied().chain(was.iter().map(|of| of.rtype));
            let is_declared = |rtype: &u16| {
                declared.is_some_and(|zone| zone.rrset(name, *rtype).next().is_some())
            };
            let types: BTreeSet<u16> = types.filter(|rtype| !is_declared(rtype)).collect();
            let remove =
                |rtype| Edit::Remove { name: name.clone(), rtype: Some(rtype), data: None };
            edits.extend(types.into_iter().map(remove));
            edits.extend(was.iter().map(|of| Edit::Add {
                name: name.clone(),
                rtype: of.rtype,
                ttl: of.ttl,
                data: of.rdata.to_vec(),
            }));
        }
        let (zone, conditions) = (self.zone.clone(), Vec::new());
        let reason = String::new();
        let inverse = Self { zone, conditions, edits, is_dynamic: false, reason };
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
        is_dynamic: bool,
        own: &mut EditedName,
    ) -> Result<(), Reply> {
        if self.config.zone_of(name).is_none_or(|of| of.name != zone.name) {
            let reason = format!("{name} is not in the zone {}", zone.name);
            return Err(UpdateRcode::NotZone.refusal(reason));
        }
        let rtype = record.rtype;
        if zone.rrset(name, rtype).any(|known| known == record) {
            return Ok(());
        }
        // Ignore a SOA record whose serial is not newer than the zone's (RFC 2136 3.4.2.2, RFC 1982 3.2).
        if is_dynamic
            && rtype == rtype::SOA
            && let Some([s0, s1, s2, s3, ..]) = record.rdata.last_chunk::<20>()
            && let Some(now) = self.serials.get(&zone.name)
            && u32::from_be_bytes([*s0, *s1, *s2, *s3]).wrapping_sub(*now).cast_signed() <= 0
        {
            return Ok(());
        }
        if let Some(why) = fault_of_digest(&record) {
            refuse!(Invalid, "{name}: {why}");
        }
        if let Some(why) = clash(&self.config, zone, name, rtype) {
            refuse!(Conflict, why);
        }
        // Limit the dynamic names below a steered wildcard, because each may need wildcard copies for its intermediate
        // names.
        if let Some(encloser) =
            steered_wildcard(&self.config, zone, name).map(|of| of.name.parent())
            && let Some(encloser) = encloser
        {
            let below = self.single_records.count_at_and_below(&zone.name, &encloser);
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
            if is_dynamic {
                return Ok(());
            }
            refuse!(
                Conflict,
                "{name} has other records, and a CNAME stands alone (RFC 1034 3.6.2)"
            );
        }
        if own.add(record) > RECORD_SET_BYTES_MAX {
            let word = type_word(rtype);
            refuse!(Limit, "{name} has more than {RECORD_SET_BYTES_MAX} bytes of {word} records");
        }
        Ok(())
    }

    /// Stores the records of a name, unless they are unchanged.
    fn put_single_records(
        &mut self,
        zone: &Zone,
        name: &DnsName,
        own: &EditedName,
    ) -> Result<(), Reply> {
        let records = own.pack(name).or_else(too_large)?;
        let key = (zone.name.clone(), name.clone());
        let known = self.single_records.get(&key);
        if known.map_or(records.is_empty(), |known| **known == records) {
            return Ok(());
        }
        let all = Arc::make_mut(&mut self.single_records);
        if records.is_empty() {
            all.remove(&key);
        } else {
            all.insert(key, Arc::new(records));
        }
        Ok(())
    }
}

fn too_large(why: &'static str) -> Result<Records, Reply> {
    refuse!(Limit, why)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::bench::{Bench, user};
    use crate::history::{Past, Revert};
    use crate::{Generation, Grant, Proof, RefusalCode, Role};
    use gslb_model::limits::{INVERSES_MAX, UPDATE_INVERSES_MAX};
    use gslb_model::zone::{data_of, type_number};

    pub(in crate::records) const FILE: &str = "[[regions]]\nid = \"fra\"\n\
        [[pools]]\nid = \"web\"\n\
        endpoints = [{ id = \"f1\", region = \"fra\", address = \"192.0.2.1\" }]\n\
        [[pools]]\nid = \"cdn\"\n\
        endpoints = [{ id = \"c1\", region = \"fra\", alias = \"cdn.example.net\" }]\n\
        [[names]]\nname = \"cdn.a.example\"\npool = \"cdn\"\n\
        [[names]]\nname = \"www.a.example\"\npool = \"web\"\n\
        [[names]]\nname = \"*.w.a.example\"\npool = \"web\"\n\
        [[zones]]\nname = \"a.example\"\nrecords = \"\"\"\n@ 60 SOA ns1 host 7 2 3 4 5\n@ 60 NS ns1\n\
        ns1 60 A 192.0.2.53\nhost1 60 A 192.0.2.54\nalias 60 CNAME host1\nd 60 DNAME b.example.\n\
        host.up 60 A 192.0.2.55\ncut 60 NS ns.example.net.\n*.w 60 MX 10 host1\n\"\"\"\n";

    pub(in crate::records) fn add(name: &str, word: &str, data: &str) -> Edit {
        let rtype = type_number(word).unwrap();
        let data = data_of(rtype, data).unwrap();
        Edit::Add { name: name.parse().unwrap(), rtype, ttl: 60, data }
    }

    pub(in crate::records) fn update(edits: Vec<Edit>) -> Command {
        let (zone, reason) = ("a.example.".parse().unwrap(), String::new());
        let conditions = Vec::new();
        Command::UpdateRecords(UpdateRecords { zone, conditions, edits, is_dynamic: false, reason })
    }

    pub(in crate::records) fn remove(name: &str, word: Option<&str>) -> Command {
        let rtype = word.map(|word| type_number(word).unwrap());
        update(vec![Edit::Remove { name: name.parse().unwrap(), rtype, data: None }])
    }

    #[test]
    fn records_come_and_go_all_or_none_and_the_serial_rises() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        let serial = |bench: &Bench| *bench.state.serials.values().next().unwrap();
        assert_eq!(serial(&bench), 7);
        let x = || add("x.a.example.", "TXT", "one");
        bench.done(update(vec![x(), add("x.a.example.", "TXT", "two")]));
        assert_eq!(bench.audited().change, "set x.a.example. TXT");
        assert_eq!(
            bench.audited().after,
            "x.a.example. 60 IN TXT \"one\"; x.a.example. 60 IN TXT \"two\""
        );
        assert_eq!(serial(&bench), 8);
        bench.done(update(vec![x()]));
        assert_eq!(serial(&bench), 8, "nothing changed");
        bench.refused(update(vec![
            add("y.a.example.", "TXT", "y"),
            add("x.b.example.", "TXT", "y"),
        ]));
        assert_eq!(bench.state.single_records.len(), 1);
        bench.done(remove("x.a.example.", Some("TXT")));
        assert_eq!((serial(&bench), bench.state.single_records.len()), (9, 0));
        bench.done(crate::bench::put(&FILE.replace("host 7 2", "host 3 2")));
        assert_eq!(serial(&bench), 10, "a lower serial in the file does not lower the served serial");
    }

    #[test]
    fn what_the_traffic_file_has_is_its_own() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        for (name, word, data, why) in [
            ("host1.a.example.", "A", "192.0.2.9", "are in the traffic file"),
            ("alias.a.example.", "TXT", "x", "a CNAME stands alone"),
            ("host1.a.example.", "CNAME", "x.", "a CNAME stands alone"),
            ("www.a.example.", "A", "192.0.2.9", "is a steered name"),
            ("www.a.example.", "CNAME", "x.", "is a steered name"),
            ("shop.w.a.example.", "A", "192.0.2.9", "only names that begin with an underscore"),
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
            let (_, told) = bench.refused(update(vec![add(name, word, data)]));
            assert!(told.contains(why), "{name} {word}: {told}");
        }
        let why = "are in the traffic file";
        bench.refused_because(remove("host1.a.example.", None), RefusalCode::Conflict, why);
        // Repeating a record of the file, or adding another type at a steered name, is allowed.
        bench.done(update(vec![add("host1.a.example.", "A", "192.0.2.54")]));
        assert!(bench.state.single_records.is_empty());
        for (name, word) in [("www.a.example.", "TXT"), ("_x.w.a.example.", "TXT")] {
            bench.done(update(vec![add(name, word, "x")]));
        }
    }

    #[test]
    fn an_alias_stands_alone_and_an_update_by_rfc_2136_leaves_out_what_clashes() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        bench.done(update(vec![add("c.a.example.", "CNAME", "x.")]));
        bench.done(update(vec![add("c.a.example.", "CNAME", "y.")]));
        let text = add("c.a.example.", "TXT", "x");
        bench.refused_because(update(vec![text.clone()]), RefusalCode::Conflict, "stands alone");
        let Command::UpdateRecords(dynamic) = update(vec![text, add("t.a.example.", "TXT", "t")])
        else {
            panic!()
        };
        bench.done(Command::UpdateRecords(UpdateRecords { is_dynamic: true, ..dynamic }));
        let all: Vec<String> = bench
            .state
            .single_records()
            .map(|of| format!("{} {}", of.record.owner_name(), type_word(of.record.rtype)))
            .collect();
        assert_eq!(all, ["c.a.example. CNAME", "t.a.example. TXT"]);
    }

    #[test]
    fn conditions_are_those_of_rfc_2136() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        let data =
            |texts: &[&str]| Some(texts.iter().map(|text| data_of(16, text).unwrap()).collect());
        bench.done(update(vec![
            add("x.a.example.", "TXT", "one"),
            add("x.a.example.", "TXT", "two"),
        ]));
        for (name, rtype, data, exist, why) in [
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
            let Command::UpdateRecords(mut asked) = update(Vec::new()) else { panic!() };
            let name = format!("{name}.a.example.").parse().unwrap();
            asked.conditions.push(Condition { name, rtype, data, exist });
            let told = format!("{asked:?}");
            match bench.send(Command::UpdateRecords(asked)) {
                Reply::Done { .. } => assert_eq!(why, "", "{told}"),
                Reply::Refused { message, .. } => {
                    assert!(!why.is_empty() && message.starts_with(why), "{told}: {message}");
                }
            }
        }
    }

    fn dynamic(edits: Vec<Edit>) -> Command {
        let Command::UpdateRecords(update) = update(edits) else { panic!() };
        Command::UpdateRecords(UpdateRecords { is_dynamic: true, ..update })
    }

    #[test]
    fn an_update_goes_by_what_is_served_and_an_operator_can_remove_what_is_hidden() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        let name = "new.a.example.";
        bench.done(update(vec![add(name, "A", "192.0.2.7"), add(name, "TXT", "x")]));
        bench.put(&FILE.replace("host1 60 A", "new 60 A 192.0.2.9\nhost1 60 A"));
        let Command::UpdateRecords(mut asked) = dynamic(Vec::new()) else { panic!() };
        let data = Some([vec![192, 0, 2, 9]].into());
        let name: DnsName = name.parse().unwrap();
        asked.conditions.push(Condition { name: name.clone(), rtype: Some(1), data, exist: true });
        bench.done(Command::UpdateRecords(asked));
        let all = || vec![Edit::Remove { name: name.clone(), rtype: None, data: None }];
        bench.refused_because(dynamic(all()), RefusalCode::Conflict, "in the traffic file");
        assert_eq!(bench.state.single_records().count(), 2);
        bench.done(update(all()));
        assert_eq!(bench.state.single_records().count(), 0);
    }

    #[test]
    fn a_set_of_short_records_stays_within_an_answer() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        let address = |n: usize| add("x.a.example.", "A", &format!("10.0.{}.{}", n >> 8, n & 255));
        bench.done(update((0..1_024).map(address).collect()));
        bench.refused_because(update(vec![address(1_024)]), RefusalCode::Limit, "16384 bytes");
    }

    #[test]
    fn edits_of_one_name_have_the_same_result_in_one_update_as_one_by_one() {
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
        let mut one_by_one = Bench::new(Generation::NEWEST, 1, FILE);
        let mut edits = Vec::new();
        for (edit, expected) in steps {
            edits.push(edit.clone());
            one_by_one.done(dynamic(vec![edit]));
            let mut together = Bench::new(Generation::NEWEST, 1, FILE);
            together.done(dynamic(edits.clone()));
            let found: Vec<_> = together
                .state
                .single_records()
                .map(|of| (of.record.rtype, of.record.ttl))
                .collect();
            assert_eq!(found, expected, "after {} edits", edits.len());
            assert_eq!(together.state.single_records, one_by_one.state.single_records);
        }
    }

    #[test]
    fn a_removed_record_makes_room_in_its_rrset_within_the_same_update() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        let address = |n: usize| add("x.a.example.", "A", &format!("10.0.{}.{}", n >> 8, n & 255));
        let (name, data) = ("x.a.example.".parse().unwrap(), Some(vec![10, 0, 0, 0]));
        let removal = Edit::Remove { name, rtype: Some(1), data };
        let full = || (0..1_024).chain(0..1_024).map(address);
        let too_early = full().chain([address(1_024), removal.clone()]).collect();
        bench.refused_because(update(too_early), RefusalCode::Limit, "16384 bytes");
        bench.done(update(full().chain([removal, address(1_024)]).collect()));
        assert_eq!(bench.state.single_records.record_count(), 1_024);
    }

    #[test]
    fn a_serial_does_not_go_back_with_a_zone_that_was_gone_and_is_never_zero() {
        let file = FILE.replace("host 7 2", "host 4294967295 2");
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
    fn updates_can_be_undone_and_do_not_drive_out_the_changes_of_operators() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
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
            let (to, reason) = (Past::Undo(revision), String::new());
            bench.done(Command::Revert(Revert { to, expect: None, reason, overrules: false }));
        }
        assert_eq!(bench.state.single_records.len(), INVERSES_MAX);
    }

    #[test]
    fn an_operator_of_the_zone_may_set_records_and_undo_puts_back_what_was_there() {
        let mut bench = Bench::new(Generation::NEWEST, 1, FILE);
        let zones = |zone: &str| [zone.parse().unwrap()].into();
        for (name, zone) in [("bo", "a.example."), ("cy", "b.example.")] {
            bench.done(user(name, Grant { zones: zones(zone), ..Grant::of(Role::Operator) }));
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
        assert_ne!(bench.state.single_records, before.single_records);
        bench.done(inverse);
        assert_eq!(bench.state.single_records, before.single_records);
    }
}
