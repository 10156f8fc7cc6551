//! Compares [`UpdateRecords`] with a reference implementation that repacks the records of a name for each edit.
//!
//! Released nodes use the reference algorithm, so any difference would make their state diverge from that of newer
//! nodes. Audit texts need no comparison, because they are derived from the command and the states.

use super::clash::{check_removal, clash, steered_wildcard};
use super::update_records::tests::traffic_file;
use super::{Condition, Edit, UpdateRecords};
use crate::bench::Bench;
use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::limits::{BELOW_WILDCARD_MAX, RECORD_SET_BYTES_MAX, RECORD_TTL_MAX};
use gslb_model::record::rtype::CNAME;
use gslb_model::zone::{Records, RecordsBuilder, type_mnemonic};
use gslb_model::{DnsName, RecordRef, Zone};
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{RngSeed, TestRunner};
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

const A: u16 = 1;
const TXT: u16 = 16;
const PRIVATE: u16 = 65_280;

/// The bytes of a record in an answer, without its RDATA.
const RECORD_HEAD: usize = 12;

fn name(text: &str) -> DnsName {
    text.parse().unwrap()
}

fn stored(state: &State, zone: &Zone, name: &DnsName) -> Arc<Records> {
    state.dynamic_records.get(&(zone.name.clone(), name.clone())).cloned().unwrap_or_default()
}

fn store<'r>(
    state: &mut State,
    zone: &Zone,
    name: &DnsName,
    records: impl IntoIterator<Item = RecordRef<'r>>,
) {
    let mut builder = RecordsBuilder::default();
    records.into_iter().for_each(|record| builder.push(record).unwrap());
    let (key, records) = ((zone.name.clone(), name.clone()), builder.finish());
    let all = Arc::make_mut(&mut state.dynamic_records);
    if records.is_empty() {
        all.remove(&key);
    } else {
        all.insert(key, Arc::new(records));
    }
}

/// Adds a record. It omits the checks of SOA and digest records, which the tests do not generate.
fn reference_add(
    state: &mut State,
    zone: &Zone,
    record: RecordRef<'_>,
    is_dynamic: bool,
) -> Result<(), Reply> {
    let (name, rtype) = (record.owner_name(), record.rtype);
    if !name.is_in(&zone.name) {
        refuse!(Invalid, "NOTZONE: {name} is not in the zone {}", zone.name);
    }
    if zone.rrset(&name, rtype).any(|declared| declared == record) {
        return Ok(());
    }
    if let Some(reason) = clash(&state.config, state.record_rules(), zone, &name, rtype) {
        refuse!(Conflict, reason);
    }
    let wildcard = steered_wildcard(&state.config, zone, &name);
    if let Some(encloser) = wildcard.and_then(|wildcard| wildcard.name.parent())
        && state.dynamic_records.at_and_below(&zone.name, &encloser).count() >= BELOW_WILDCARD_MAX
    {
        refuse!(Limit, "*.{encloser} has {BELOW_WILDCARD_MAX} single records below it already");
    }
    if record.ttl > RECORD_TTL_MAX {
        refuse!(Invalid, "a TTL is at most {RECORD_TTL_MAX} (RFC 2181 8)");
    }
    let known = stored(state, zone, &name);
    if known.iter().any(|other| (other.rtype == CNAME) != (rtype == CNAME)) {
        if is_dynamic {
            return Ok(());
        }
        refuse!(Conflict, "{name} has other records, and a CNAME stands alone (RFC 1034 3.6.2)");
    }
    let (mut rrset, others): (Vec<_>, Vec<_>) =
        known.iter().partition(|other| other.rtype == rtype);
    rrset.retain(|other| rtype != CNAME && other.rdata != record.rdata);
    rrset.push(record);
    let bytes: usize = rrset.iter().map(|member| RECORD_HEAD + member.rdata.len()).sum();
    if bytes > RECORD_SET_BYTES_MAX {
        let word = type_mnemonic(rtype);
        refuse!(Limit, "{name} has more than {RECORD_SET_BYTES_MAX} bytes of {word} records");
    }
    let rrset = rrset.into_iter().map(|member| RecordRef { ttl: record.ttl, ..member });
    store(state, zone, &name, rrset.chain(others));
    Ok(())
}

fn reference_edit(
    state: &mut State,
    zone: &Zone,
    edit: &Edit,
    is_dynamic: bool,
) -> Result<(), Reply> {
    match edit {
        Edit::Add { name, rtype, ttl, data } => {
            let record = RecordRef { owner: name.wire(), rtype: *rtype, ttl: *ttl, rdata: data };
            reference_add(state, zone, record, is_dynamic)
        }
        Edit::Remove { name, rtype, data } => {
            let known = stored(state, zone, name);
            let (removed, kept): (Vec<_>, Vec<_>) = known.iter().partition(|record| {
                rtype.is_none_or(|rtype| rtype == record.rtype)
                    && data.as_deref().is_none_or(|data| data == record.rdata)
            });
            store(state, zone, name, kept);
            if is_dynamic || removed.is_empty() {
                check_removal(
                    &state.config,
                    state.record_rules(),
                    zone,
                    name,
                    *rtype,
                    data.as_deref(),
                )?;
            }
            Ok(())
        }
    }
}

fn reference_update(before: &State, update: &UpdateRecords) -> Result<State, Reply> {
    let (mut state, zone) = (before.clone(), &before.config.zones[&update.zone]);
    for condition in &update.conditions {
        condition.check(before, zone, !update.is_dns_update)?;
    }
    let (mut cached_s, mut is_changed) = (0, false);
    for edit in &update.edits {
        reference_edit(&mut state, zone, edit, update.is_dns_update)?;
    }
    for name in update.edits.iter().map(Edit::name) {
        let previous = stored(before, zone, name);
        cached_s = previous.iter().map(|record| record.ttl).fold(cached_s, u32::max);
        is_changed |= previous != stored(&state, zone, name);
    }
    if is_changed {
        state.note_cached(&update.zone, cached_s);
        let serial = before.serials.get(&update.zone).unwrap().wrapping_add(1).max(1);
        Arc::make_mut(&mut state.serials).insert(update.zone.clone(), serial);
    }
    Ok(state)
}

/// Applies seeded sequences of updates to `start` with both the real and the reference implementation, and compares the
/// results. Returns the distinct refusal messages.
fn compare_with_reference(
    start: &State,
    cases: u32,
    updates: impl Strategy<Value = UpdateRecords>,
) -> BTreeSet<String> {
    let (rng_seed, failure_persistence) = (RngSeed::Fixed(2_136), None);
    let config = ProptestConfig { cases, rng_seed, failure_persistence, ..Default::default() };
    let refusals = RefCell::new(BTreeSet::new());
    let result = TestRunner::new(config).run(&vec(updates, 1..8), |updates| {
        let mut state = start.clone();
        for update in updates {
            let (expected, mut next) = (reference_update(&state, &update), state.clone());
            let reply = Change::apply(&update, &mut next, Sender { name: "ann", caller: None });
            assert_eq!(reply.as_ref().err(), expected.as_ref().err());
            if let Ok(expected) = expected {
                assert!(next == expected, "the states differ");
                state = next;
            }
            if let Err(Reply::Refused { message, .. }) = reply {
                refusals.borrow_mut().insert(message);
            }
        }
        Ok(())
    });
    result.unwrap();
    refusals.into_inner()
}

fn update_of(conditions: Vec<Condition>, edits: Vec<Edit>, is_dynamic: bool) -> UpdateRecords {
    UpdateRecords {
        zone: name("a.example."),
        conditions,
        edits,
        is_dns_update: is_dynamic,
        reason: String::new(),
    }
}

/// Generates mostly names that are absent from the traffic file. An edit of a name in the file may be refused, which
/// discards the whole update.
fn any_name() -> impl Strategy<Value = DnsName> {
    let free = ["x.a.example.", "y.x.a.example.", "_x.w.a.example."];
    let taken = ["host1.a.example.", "www.a.example.", "x.b.example."];
    prop_oneof![20 => select(free.map(name).to_vec()), 1 => select(taken.map(name).to_vec())]
}

/// Generates RDATA that often repeats, and that can fill an RRset exactly or exceed it by one byte.
fn any_rdata() -> impl Strategy<Value = Vec<u8>> {
    let half = RECORD_SET_BYTES_MAX / 2 - RECORD_HEAD;
    let whole = RECORD_SET_BYTES_MAX - RECORD_HEAD;
    prop_oneof![
        12 => select(vec![vec![], vec![1], vec![1, 0], vec![2], vec![192, 0, 2, 54]]),
        6 => (0..2_u8, half..half + 2).prop_map(|(byte, length)| vec![byte; length]),
        1 => select(vec![whole, whole + 1, 65_536]).prop_map(|length| vec![0_u8; length]),
    ]
}

fn any_update() -> impl Strategy<Value = UpdateRecords> {
    let any_type = || select(vec![A, A, TXT, TXT, PRIVATE, CNAME]);
    let ttl = prop_oneof![50 => select(vec![0_u32, 60, 90]), 1 => Just(RECORD_TTL_MAX + 1)];
    let add = (any_name(), any_type(), ttl, any_rdata())
        .prop_map(|(name, rtype, ttl, data)| Edit::Add { name, rtype, ttl, data });
    let remove = (any_name(), option::of(any_type()), option::of(any_rdata()))
        .prop_map(|(name, rtype, data)| Edit::Remove { name, rtype, data });
    let condition = (any_name(), option::of(any_type()), any::<bool>())
        .prop_map(|(name, rtype, exist)| Condition { name, rtype, data: None, exist });
    let conditions = option::weighted(0.2, vec(condition, 1..4));
    let edits = vec(prop_oneof![2 => add, 1 => remove], 0..8);
    (conditions, edits, any::<bool>()).prop_map(|(conditions, edits, is_dynamic)| {
        let conditions: Vec<Condition> = conditions.unwrap_or_default();
        let repeated = conditions.iter().chain(conditions.iter().rev()).cloned().collect();
        update_of(repeated, edits, is_dynamic)
    })
}

#[test]
fn updates_give_the_same_state_or_refusal_as_the_reference() {
    let start = Bench::new(Generation::NEWEST, 1, &traffic_file()).state;
    let refusals = compare_with_reference(&start, 400, any_update());
    for part in ["NOTZONE", "NXRRSET", "stands alone", "16384 bytes", "a TTL is", "traffic file"] {
        assert!(refusals.iter().any(|message| message.contains(part)), "no refusal with {part}");
    }
}

#[test]
fn the_limit_below_a_wildcard_refuses_the_same_edit_as_the_reference() {
    let mut start = Bench::new(Generation::NEWEST, 1, &traffic_file()).state;
    let zone = Arc::clone(&start.config.zones[&name("a.example.")]);
    let below = (1..BELOW_WILDCARD_MAX).map(|number| name(&format!("_{number:05}.w.a.example.")));
    // Also add two names outside the wildcard that sort right before and right after the names below it. They must not
    // count towards the limit on names below a wildcard.
    for owner in below.chain(["v.a.example.", "w0.a.example."].map(name)) {
        let record = RecordRef { owner: owner.wire(), rtype: TXT, ttl: 60, rdata: b"\x01x" };
        store(&mut start, &zone, &owner, [record]);
    }
    let names = ["_00001.w.a.example.", "_x.w.a.example.", "_y.w.a.example.", "v.a.example."];
    let edit = (select(names.map(name).to_vec()), option::weighted(0.7, 0..2_u8)).prop_map(
        |(name, byte)| match byte {
            Some(byte) => Edit::Add { name, rtype: TXT, ttl: 60, data: vec![1, byte] },
            None => Edit::Remove { name, rtype: None, data: None },
        },
    );
    let updates = vec(edit, 1..6).prop_map(|edits| update_of(Vec::new(), edits, true));
    let refusals = compare_with_reference(&start, 12, updates);
    assert!(refusals.iter().any(|message| message.contains("below it already")), "{refusals:?}");
}
