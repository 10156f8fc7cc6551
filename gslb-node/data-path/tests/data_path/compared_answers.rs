//! Tests that the comparison of two random states agrees with the responses of the answer engine.

use crate::ask::Engine;
use crate::world::{as_served, name};
use geo::PlaceTable;
use gslb_api::{AnswerChange, AnswerEffect};
use gslb_data_path::compare::{compare_all_answers, compare_answers};
use gslb_data_path::compile::Compiler;
use gslb_data_path::demand::QueryRates;
use gslb_data_path::wire::code::rtype;
use gslb_model::zone::type_mnemonic;
use gslb_model::{DnsName, document};
use gslb_state::records::{Edit, UpdateRecords};
use gslb_state::{Command, Generation, State};
use gslb_test_traffic::TrafficFile;
use hickory_proto::op::ResponseCode;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The names that may have records. The list is short, so that changes often interact.
const OWNERS: [&str; 10] =
    ["a.z.", "b.z.", "*.z.", "c.a.z.", "*.a.z.", "f.e.z.", "*.e.z.", "d.z.", "a.y.", "*.y."];

/// The names that are queried and pointed to, but never have declared records.
const OTHERS: [&str; 8] =
    ["e.z.", "q.z.", "q.a.z.", "*.b.z.", "*.c.a.z.", "*.d.z.", "c.d.z.", "q.y."];

const TYPES: [u16; 3] = [rtype::A, rtype::AAAA, rtype::TXT];

/// What the traffic file or a DNS update puts at one name.
#[derive(Clone, Debug)]
enum Content {
    Nothing,
    Records(&'static [&'static str]),
    Cname(&'static str),
    /// A DNAME record or a delegation. Only `d.z` gets one, because no owner is below that name.
    Subtree(&'static str),
    Pool(&'static str),
    AliasPool(&'static str),
    /// A dynamic TXT record one label below the name.
    DynamicBelow,
}

fn content() -> impl Strategy<Value = Content> {
    let target = || select([&OWNERS[..], &OTHERS, &["example.net."]].concat());
    let records: Vec<&'static [&'static str]> = vec![
        &["A 192.0.2.1"],
        &["A 192.0.2.1", "A 192.0.2.2", "AAAA 2001:db8::1"],
        &["AAAA 2001:db8::2", "TXT x"],
        &["TXT y"],
    ];
    let subtrees = vec!["DNAME a.z.", "DNAME y.", "NS ns.example.net."];
    prop_oneof![
        4 => Just(Content::Nothing),
        4 => select(records).prop_map(Content::Records),
        3 => target().prop_map(Content::Cname),
        2 => select(subtrees).prop_map(Content::Subtree),
        2 => select(vec!["v4", "both"]).prop_map(Content::Pool),
        1 => target().prop_map(Content::AliasPool),
        1 => Just(Content::DynamicBelow),
    ]
}

/// Returns the traffic file for one content per owner.
fn file(contents: &[Content]) -> String {
    let apex = "@ 60 SOA ns.example.net. host 1 7200 900 86400 60\n@ 60 NS ns.example.net.\n";
    let mut zones = [apex; 2].map(String::from);
    let mut file = TrafficFile::default();
    file.region("fra");
    file.pool("v4");
    file.endpoint("v", "fra").address("192.0.2.1");
    file.pool("both");
    file.endpoint("b4", "fra").address("192.0.2.7");
    file.endpoint("b0", "fra").address("192.0.2.8").value("weight", 0);
    file.endpoint("b6", "fra").address("2001:db8::7");
    for (number, (owner, content)) in OWNERS.iter().zip(contents).enumerate() {
        let zone = &mut zones[usize::from(owner.ends_with("y."))];
        let mut add = |data: &str| zone.push_str(&format!("{owner} 60 {data}\n"));
        match content {
            Content::Records(records) => records.iter().for_each(|data| add(data)),
            Content::Cname(target) => add(&format!("CNAME {target}")),
            Content::Subtree(data) if *owner == "d.z." => add(data),
            Content::Pool(pool) => _ = file.name(owner, pool),
            Content::AliasPool(target) if !target.contains('*') => {
                file.pool(format!("p{number}"));
                file.endpoint(format!("e{number}"), "fra").string("alias", target);
                file.name(owner, format!("p{number}"));
            }
            _ => {}
        }
    }
    let [z, y] = zones;
    file.zone("z").records(z);
    file.zone("y").records(y);
    file.finish()
}

/// Returns the state with these contents, or `None` if validation rejects the file.
fn state(contents: &[Content]) -> Option<State> {
    let config = Arc::new(document::read(&file(contents), None, &|_| Err(String::new())).ok()?);
    let mut state = State { config, generation: Generation::NEWEST, ..State::default() };
    for (owner, content) in OWNERS.iter().zip(contents) {
        if matches!(content, Content::DynamicBelow) {
            let zone = state.config.zone_of(&name(owner))?.name.clone();
            let (name, data) = (name(&format!("_x.{owner}")), vec![1, b'x']);
            let edits = vec![Edit::Add { name, rtype: rtype::TXT, ttl: 60, data }];
            let (conditions, reason) = (Vec::new(), String::new());
            let update = UpdateRecords { zone, conditions, edits, is_dns_update: true, reason };
            state = state.dry_run(Command::UpdateRecords(update)).unwrap_or(state);
        }
    }
    Some(state)
}

fn engine(state: &State) -> Engine {
    let published =
        Compiler::new(1).compile(&as_served(state), &Arc::new(PlaceTable::empty())).unwrap();
    Engine { published, ..Engine::new() }
}

#[derive(Debug, PartialEq)]
enum Resolved {
    Records(BTreeSet<String>),
    /// Other servers answer, because of a referral or an alias to another zone.
    Elsewhere,
    Nothing,
}

/// Queries the engine as a resolver does, following one alias at a time.
fn resolve(engine: &mut Engine, owner: &str, qtype: u16) -> Resolved {
    let mut owner = owner.to_owned();
    for _ in 0..20 {
        let reply = engine.plain(&owner, qtype);
        if reply.code() == ResponseCode::Refused
            || (reply.code() == ResponseCode::NoError && !reply.authoritative())
        {
            return Resolved::Elsewhere;
        }
        let own = reply.message.answers.iter().filter(|record| record.name.to_string() == owner);
        let data = |wanted: u16| -> BTreeSet<String> {
            let records = own.clone().filter(|record| u16::from(record.record_type()) == wanted);
            records.map(|record| record.data.to_string()).collect()
        };
        let (records, aliases) = (data(qtype), data(rtype::CNAME));
        match aliases.into_iter().next() {
            Some(target) => owner = target,
            None if records.is_empty() => break,
            None => return Resolved::Records(records),
        }
    }
    Resolved::Nothing
}

/// Returns whether a state declares records or steering at or below a name.
fn exists(state: &State, owner: &DnsName) -> bool {
    let mut records = state.config.zones.values().flat_map(|zone| zone.records.iter());
    records.any(|record| record.is_in(owner)) || state.config.names.keys().any(|n| n.is_in(owner))
}

fn check(old: &State, new: &State) -> Result<(), String> {
    let queries = OWNERS.iter().chain(&OTHERS).flat_map(|owner| TYPES.map(|qtype| (*owner, qtype)));
    let rates: QueryRates =
        queries.clone().map(|(owner, qtype)| (name(owner), qtype, 1.0)).collect();
    let changes = compare_all_answers(&as_served(old), &as_served(new)).with_rates(&rates).worst;
    let losses = |all: &[AnswerChange]| all.iter().filter(|one| one.is_loss_in_use()).count();
    if losses(&compare_answers(&as_served(old), &as_served(new)).with_rates(&rates).worst)
        != losses(&changes)
    {
        return Err("the two comparisons find different losses".to_owned());
    }
    let (mut first, mut second) = (engine(old), engine(new));
    for (owner, qtype) in queries {
        let (before, after) =
            (resolve(&mut first, owner, qtype), resolve(&mut second, owner, qtype));
        let has_type =
            |one: &&AnswerChange| one.types.is_empty() || one.types.contains(&type_mnemonic(qtype));
        let own: Vec<&AnswerChange> =
            changes.iter().filter(|one| one.name == owner).filter(has_type).collect();
        // A wildcard stands for the names that exist in neither state.
        let is_implicit = !exists(old, &name(owner)) && !exists(new, &name(owner));
        let matches = |one: &&AnswerChange| {
            is_implicit && one.name.strip_prefix('*').is_some_and(|parent| owner.ends_with(parent))
        };
        let all: Vec<&AnswerChange> =
            changes.iter().filter(matches).filter(has_type).chain(own.clone()).collect();
        let is_loss = |one: &&AnswerChange| one.effect.is_loss();
        let is_replaced = |one: &&AnswerChange| {
            one.effect == AnswerEffect::Replaced && (qtype != rtype::TXT || !one.types.is_empty())
        };
        let is_right = match (&before, &after) {
            (Resolved::Records(_), Resolved::Nothing) => all.iter().any(is_loss),
            (Resolved::Records(_), Resolved::Elsewhere) => !all.is_empty(),
            (Resolved::Records(_), Resolved::Records(_)) if before == after => {
                !own.iter().any(|one| is_replaced(one) || (is_loss(one) && !one.types.is_empty()))
            }
            (Resolved::Records(_), Resolved::Records(_)) => !all.is_empty(),
            _ => true,
        };
        // "All answers" of a name mean its addresses, so such a loss need not apply to TXT.
        let is_invented =
            matches!(after, Resolved::Records(_)) && qtype != rtype::TXT && own.iter().any(is_loss);
        if !is_right || is_invented {
            return Err(format!("{owner} {qtype}: {before:?} becomes {after:?}, but {changes:#?}"));
        }
    }
    Ok(())
}

mod long {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 600,
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn comparison_agrees_with_answer_engine(
            before in prop::collection::vec(content(), OWNERS.len()),
            edits in prop::collection::vec((0..OWNERS.len(), content()), 1..4),
        ) {
            let mut after = before.clone();
            for (at, content) in edits {
                after[at] = content;
            }
            let states = state(&before).zip(state(&after));
            prop_assume!(states.is_some());
            let (old, new) = states.unwrap();
            if let Err(error) = check(&old, &new) {
                prop_assert!(false, "{}\n{}\n{}", file(&before), file(&after), error);
            }
        }
    }
}
