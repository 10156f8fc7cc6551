//! Tests that incremental compilation gives the same answers as a full compilation, after any sequence of record
//! changes.

use crate::ask::{Engine, ask};
use crate::signed_world::{Signed, keys};
use crate::world::{as_served, name};
use geo::PlaceTable;
use gslb_data_path::answer::Disposition;
use gslb_data_path::compile::{Compiler, Published, ZoneKeys};
use gslb_data_path::wire::code::rtype;
use gslb_model::zone::RecordsBuilder;
use gslb_model::{DnsName, Record, document};
use gslb_state::records::{Edit, UpdateRecords};
use gslb_state::{Command, Generation, Health, State};
use gslb_test_traffic::TrafficFile;
use hickory_proto::op::Message;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;
use std::fmt::Write as _;
use std::sync::Arc;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("z").records(
        "@ 300 SOA ns host 1 7200 900 86400 60\n\
         @ 300 NS ns\n\
         ns 300 A 192.0.2.53\n\
         *.w 300 MX 10 ns\n\
         to-a 300 CNAME a\n\
         to-b 300 CNAME a.b.a\n\
         to-w 300 CNAME a.w\n\
         to-down 300 CNAME down\n\
         to-apex 300 CNAME @\n\
         *.to 300 CNAME b.b\n\
         moved 300 DNAME a\n\
         sub 300 NS a.sub\n\
         sub 300 NS b\n\
         child.e 300 NS ns\n",
    );
    file.zone("child.e.z")
        .records("@ 60 SOA ns.z. host 1 7200 900 86400 60\n@ 60 NS ns.z.\nto-a 60 CNAME a");
    file.region("fra");
    file.monitor("m", "tcp").port(80);
    file.pool("web");
    file.endpoint("f1", "fra").address("198.51.100.1");
    file.pool("down").monitor("m");
    file.endpoint("d1", "fra").address("198.51.100.2");
    file.policy("nothing").string("all_down", "nodata");
    file.name("www.z", "web");
    file.name("down.z", "down").policy("nothing");
    file.name("*.w.z", "web").value("records", r#"{ HTTPS = "1 . alpn=h2" }"#);
    file.finish()
}

/// The owner names that the test changes. The list is short, so that changes often interact.
const NAMES: &str = "z a.z b.z *.z a.a.z b.a.z *.a.z a.b.a.z *.b.a.z a.*.a.z b.b.z *.b.z zz.z \
    www.z _x.www.z down.z a.down.z w.z *.w.z a.w.z _x.w.z _x.a.w.z _y._x.a.w.z _x.b.a.w.z \
    sub.z a.sub.z e.z a.e.z child.e.z a.child.e.z *.child.e.z moved.z *.moved.z";

/// Further names that are queried but never changed.
const OTHERS: &str =
    "ns.z to-a.z to-b.z to-w.z to-down.z to-apex.z to.z to-a.child.e.z b.a.w.z a.moved.z b.moved.z";

const TYPES: [u16; 7] =
    [rtype::A, rtype::A, rtype::TXT, rtype::CNAME, rtype::CNAME, rtype::NS, rtype::DS];

const QUERY_TYPES: [u16; 9] = [
    rtype::A,
    rtype::TXT,
    rtype::AAAA,
    rtype::SOA,
    rtype::DS,
    rtype::NSEC,
    rtype::RRSIG,
    rtype::HTTPS,
    rtype::ANY,
];

#[derive(Clone, Debug)]
enum Step {
    Add(Record),
    /// Removes an RRset from one of the names that have dynamic records.
    Remove(usize),
    /// Adds a declared record, as a zone file or a transfer would, but with almost no validation.
    Declare(Record),
    Undeclare(usize),
    Serial(&'static str),
    Compile,
    /// Starts a full compilation on a clone of the compiler, or adopts the result of one.
    AllNames,
}

fn record(types: Vec<u16>) -> impl Strategy<Value = Record> {
    let any = || select(NAMES.split_whitespace().map(name).collect::<Vec<_>>());
    (any(), select(types), any(), 1..3_u8).prop_map(|(owner, rtype, target, number)| {
        let rdata = match rtype {
            rtype::A => vec![192, 0, 2, number],
            rtype::TXT => vec![1, number],
            rtype::DS => [0, number, 13, 2].into_iter().chain([7; 32]).collect(),
            _ => target.wire().to_vec(),
        };
        Record { owner, rtype, ttl: 60 * u32::from(number), rdata }
    })
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        12 => record(TYPES.into()).prop_map(Step::Add),
        5 => (0..64_usize).prop_map(Step::Remove),
        2 => record([&TYPES[..], &[rtype::DNAME]].concat()).prop_map(Step::Declare),
        2 => (0..64_usize).prop_map(Step::Undeclare),
        1 => select(vec!["z", "child.e.z"]).prop_map(Step::Serial),
        12 => Just(Step::Compile),
        1 => Just(Step::AllNames),
    ]
}

/// Generates a signing mode, where `None` means unsigned.
pub(crate) fn signing() -> impl Strategy<Value = Option<Signed>> {
    let often = [Some(Signed::Plainly), Some(Signed::ByHash)];
    select([&often[..], &often, &[None, None, Some(Signed::Twice)]].concat())
}

pub(crate) struct Fixture {
    pub(crate) state: State,
    keys: Arc<ZoneKeys>,
    geoip: Arc<PlaceTable>,
    pub(crate) compiler: Compiler,
    background: Option<Compiler>,
}

impl Fixture {
    pub(crate) fn new(file: &str, signing: &[(&str, Option<Signed>)]) -> Self {
        let config = document::read(file, None, &|_| Err(String::new()));
        let config = Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")));
        let mut state = State { config, generation: Generation::NEWEST, ..State::default() };
        let down = Health::new(false, 1);
        Arc::make_mut(&mut state.health).agreed.insert("d1".parse().unwrap(), down);
        let signed = signing.iter().filter_map(|(zone, how)| Some(keys(zone, (*how)?)));
        let keys = Arc::new(signed.flat_map(Arc::unwrap_or_clone).collect());
        let (places, compiler) = (Arc::new(PlaceTable::empty()), Compiler::new(1));
        let mut fixture = Self { state, keys, geoip: places, compiler, background: None };
        fixture.compiler.set_keys(Arc::clone(&fixture.keys));
        fixture.compile();
        fixture
    }

    pub(crate) fn compile(&mut self) -> Published {
        self.compiler.compile(&as_served(&self.state), &self.geoip).unwrap()
    }

    /// Compiles the state, and returns whether a query for `name` is answered with NOERROR.
    pub(crate) fn has_name(&mut self, name: &str) -> bool {
        let mut engine = Engine { published: self.compile(), ..Engine::new() };
        answer(&mut engine, &ask(name, rtype::TXT).bytes())[3] & 0xf == 0
    }

    /// Applies a dynamic update. An update that the state rejects is ignored.
    fn update(&mut self, edit: Edit) {
        let zone = self.state.config.zone_of(edit.name()).unwrap().name.clone();
        let (conditions, edits, reason) = (Vec::new(), vec![edit], String::new());
        let update = UpdateRecords { zone, conditions, edits, is_dns_update: true, reason };
        if let Ok(next) = self.state.dry_run(Command::UpdateRecords(update)) {
            self.state = next;
        }
    }

    /// Changes the declared records of the zone that contains `owner`.
    fn declare(&mut self, owner: &DnsName, change: impl FnOnce(&mut Vec<Record>)) {
        let apex = self.state.config.zone_of(owner).unwrap().name.clone();
        let zone =
            Arc::make_mut(Arc::make_mut(&mut self.state.config).zones.get_mut(&apex).unwrap());
        let own = zone.records.iter().map(|record| Record {
            owner: record.owner_name(),
            rtype: record.rtype,
            ttl: record.ttl,
            rdata: record.rdata.into(),
        });
        let (mut records, mut builder) = (own.collect(), RecordsBuilder::default());
        change(&mut records);
        records.iter().for_each(|record| builder.push(record.as_ref()).unwrap());
        zone.records = builder.finish();
    }

    fn apply_step(&mut self, step: Step) {
        match step {
            Step::Add(Record { owner, rtype, ttl, rdata }) => {
                self.update(Edit::Add { name: owner, rtype, ttl, data: rdata });
            }
            Step::Remove(at) => {
                let dynamic = Arc::clone(&self.state.dynamic_records);
                if let Some(((_, name), records)) = dynamic.iter().nth(at % dynamic.len().max(1)) {
                    let rtype = records.iter().next().map(|record| record.rtype);
                    self.update(Edit::Remove { name: name.clone(), rtype, data: None });
                }
            }
            // Skip this step, because a steered name cannot have a CNAME record.
            Step::Declare(Record { owner, rtype: rtype::CNAME, .. })
                if self.state.config.names.contains_key(&owner) => {}
            Step::Declare(record) => self.declare(&record.owner.clone(), |all| all.push(record)),
            Step::Undeclare(at) => self.declare(&name("z"), |all| {
                let at = at % all.len();
                if all[at].owner != name("z") {
                    all.remove(at);
                }
            }),
            Step::Serial(zone) => {
                let serial = self.state.serials.get(&name(zone)).copied().unwrap_or_default();
                Arc::make_mut(&mut self.state.serials).insert(name(zone), serial + 7);
            }
            Step::Compile => drop(self.compile()),
            Step::AllNames => match self.background.take() {
                None => self.background.insert(self.compiler.clone()).compile_all_names().unwrap(),
                Some(mut copy) => {
                    copy.catch_up(&self.compiler);
                    self.compiler.adopt_names(copy);
                }
            },
        }
    }

    /// Asserts that incremental and full compilation answer identically for these names and some names below each.
    /// Returns the incrementally compiled serving set.
    pub(crate) fn compare<'n>(&mut self, names: impl Iterator<Item = &'n str>) -> Published {
        let mut fresh = Compiler::new(2);
        fresh.set_keys(Arc::clone(&self.keys));
        let (stepwise, whole) =
            (self.compile(), fresh.compile(&as_served(&self.state), &self.geoip).unwrap());
        let mut engines =
            [stepwise.clone(), whole].map(|published| Engine { published, ..Engine::new() });
        for name in names {
            let own = QUERY_TYPES.map(|rtype| (name.to_owned(), rtype));
            let below =
                [("q", rtype::A), ("Q", rtype::AAAA), ("*", rtype::HTTPS), ("q.0", rtype::TXT)];
            let below = below.map(|(label, rtype)| (format!("{label}.{name}"), rtype));
            for (name, rtype) in own.into_iter().chain(below) {
                for flags in [0, 0x80] {
                    let query = ask(&name, rtype).opt(1232, 0, flags).bytes();
                    let [got, wanted] = engines.each_mut().map(|engine| answer(engine, &query));
                    let text =
                        |bytes: &[u8]| Message::from_vec(bytes).map(|message| message.to_string());
                    assert!(
                        got == wanted,
                        "{name} {rtype}: {:?}, not {:?}",
                        text(&got),
                        text(&wanted)
                    );
                }
            }
        }
        stepwise
    }
}

fn answer(engine: &mut Engine, query: &[u8]) -> Vec<u8> {
    let (verdict, mut buffer) = engine.run(query);
    let Disposition::Send(length) = verdict else { panic!("{verdict:?}") };
    buffer.truncate(length);
    buffer
}

/// Returns a traffic file whose zone has `names` more A records, and a CNAME for each.
fn large(names: usize) -> String {
    let mut records = String::new();
    for number in 0..names {
        writeln!(records, "h{number} 60 A 192.0.2.1\nc{number} 60 CNAME h{number}").unwrap();
    }
    traffic_file().replace("to-a 300", &format!("{records}to-a 300"))
}

fn text(owner: &str) -> Record {
    Record { owner: name(owner), rtype: rtype::TXT, ttl: 60, rdata: b"\x01x".into() }
}

#[test]
fn change_recompiles_only_affected_names() {
    // `new_name` is the number of entries that may be recompiled when a name is added. In an unsigned zone these are
    // the name and the zone's serial. A signed zone also recompiles the name's NSEC or NSEC3 predecessor and the names
    // that depend on that predecessor.
    for (how, new_name) in [(None, 2), (Some(Signed::Plainly), 3), (Some(Signed::ByHash), 4)] {
        let mut fixture = Fixture::new(&large(200), &[("z", how)]);
        let mut size = 0;
        for (step, added_max) in [
            (Step::Serial("z"), 1),
            (Step::Add(text("c7x.z")), new_name),
            (Step::Add(text("h7.z")), 3),
            (Step::Add(text("_x.b.w.z")), 16),
            (Step::Remove(0), new_name),
            (Step::AllNames, 0),
        ] {
            fixture.apply_step(step.clone());
            let now = fixture.compare(["c7.z", "c7x.z", "b.w.z"].into_iter()).names.overlay_size();
            // Allow some slack, because every 4 KiB of encoded answers also counts as a name.
            assert!(
                (size + added_max.min(1)..=size + added_max + 2).contains(&now),
                "{step:?}: {size}, {now}"
            );
            size = now;
        }
        fixture.apply_step(Step::AllNames);
        assert!(!fixture.compile().names.has_overlay());
        fixture.apply_step(Step::Declare(text("h9.z")));
        assert!((2..=3).contains(&fixture.compare(["c9.z"].into_iter()).names.overlay_size()));
    }
}

#[test]
fn overlay_growth_stops_at_twice_its_limit() {
    let mut fixture = Fixture::new(&traffic_file(), &[("z", Some(Signed::Plainly))]);
    let (limit, mut largest) = (fixture.compile().names.overlay_limit(), 0);
    for round in 0.. {
        (0..50).for_each(|number| {
            fixture.apply_step(Step::Add(text(&format!("n{number}-{round}.z"))))
        });
        let size = fixture.compile().names.overlay_size();
        if round == 10 {
            fixture.compare(["n0-0.z", "n49-5.z", "n7-10.z", "n7-11.z", "to-a.z"].into_iter());
        }
        if size == 0 {
            break;
        }
        largest = size;
    }
    assert!((2 * limit..2 * limit + limit / 4).contains(&largest), "{largest}");
}

mod long {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 64,
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn incremental_compilation_matches_full_compilation(
            above in signing(),
            below in prop_oneof![7 => signing(), 1 => Just(Some(Signed::WithoutKey))],
            rounds in prop::collection::vec(prop::collection::vec(step(), 1..30), 1..4),
        ) {
            let mut fixture = Fixture::new(&traffic_file(), &[("z", above), ("child.e.z", below)]);
            for steps in rounds {
                steps.into_iter().for_each(|step| fixture.apply_step(step));
                fixture.compare(NAMES.split_whitespace().chain(OTHERS.split_whitespace()));
            }
        }
    }
}
