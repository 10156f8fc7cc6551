//! Tests failover in a signed zone before all new answers are signed.

use crate::ask::{Engine, ask};
use crate::signed_world::{Signed, keys};
use crate::world::as_served;
use geo::PlaceTable;
use gslb_data_path::compile::{Compiler, Sign, SigningBacklog, SigningLimit, Steered, ZoneKeys};
use gslb_model::{DnsName, document};
use gslb_state::{Health, State};
use gslb_test_traffic::TrafficFile;
use hickory_proto::rr::RData;
use std::collections::{BTreeSet, HashMap};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

const NAMES: usize = 20;

/// A fake signer that appends all signed data to a list. Each signature encodes the index of its data in that list.
#[derive(Debug, Default)]
struct Recorder {
    signed: Mutex<Vec<Vec<u8>>>,
    is_failing: AtomicBool,
}

impl Sign for Recorder {
    fn sign(&self, data: &[u8]) -> Option<Arc<[u8]>> {
        if self.is_failing.load(Ordering::Relaxed) {
            return None;
        }
        let mut signed = self.signed.lock().unwrap();
        signed.push(data.to_vec());
        Some((signed.len() - 1).to_be_bytes().repeat(8).into())
    }
}

/// A signed zone whose names fail over from region `fra` (10.0.1.x) to region `iad` (10.0.2.x).
struct Zone {
    state: State,
    compiler: Compiler,
    geoip: Arc<PlaceTable>,
    recorder: Arc<Recorder>,
    engine: Engine,
}

impl Zone {
    fn new(endpoints_per_region: u8) -> Self {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.monitor("m", "tcp").value("port", 80);
        file.policy("p");
        file.filter("failover").strings("order", ["fra", "iad"]);
        file.zone("z.example")
            .records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53\nalias 60 CNAME n0");
        file.pool("web").monitor("m");
        for (region, net) in [("fra", 1), ("iad", 2)] {
            for n in 1..=endpoints_per_region {
                file.endpoint(format!("{region}{n}"), region).address(format!("10.0.{net}.{n}"));
            }
        }
        for n in 0..NAMES {
            file.name(format!("n{n}.z.example"), "web").policy("p");
        }
        let file = file.finish();
        let config = document::read(&file, None, &|_| Err(String::new()));
        let config = Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")));
        let recorder = Arc::new(Recorder::default());
        let mut keys = ZoneKeys::clone(&keys("z.example", Signed::Plainly));
        keys.values_mut().flatten().for_each(|key| key.signer = recorder.clone());
        let mut compiler = Compiler::new(1);
        compiler.set_keys(Arc::new(keys));
        let (state, places) = (State { config, ..State::default() }, Arc::new(PlaceTable::empty()));
        let published = compiler.compile(&as_served(&state), &places).unwrap();
        Self {
            state,
            compiler,
            geoip: places,
            recorder,
            engine: Engine { published, ..Engine::new() },
        }
    }

    fn set_health(&mut self, region: &str, endpoints: RangeInclusive<u8>, up: bool) {
        let health = |n| (format!("{region}{n}").parse().unwrap(), Health::new(up, 1));
        Arc::make_mut(&mut self.state.health).agreed.extend(endpoints.map(health));
        self.engine.published = self.compiler.update(&as_served(&self.state), &self.geoip).unwrap();
    }

    /// Signs as many answers as `limit` allows, and returns the number of new signatures.
    fn sign(&mut self, limit: SigningLimit) -> usize {
        let before = self.signatures();
        self.compiler.sign(&mut self.engine.published, limit).unwrap();
        self.signatures() - before
    }

    fn signatures(&self) -> usize {
        self.recorder.signed.lock().unwrap().len()
    }

    /// Sends many signed queries, verifies each signature, and returns the last two octets of all addresses received.
    fn answered(&mut self, label: &str) -> BTreeSet<(u8, u8)> {
        let mut all = BTreeSet::new();
        for client in 0..=255 {
            self.engine.meta.source = [198, 18, client, 1].into();
            let reply = self.engine.ask(&ask(&format!("{label}.z.example"), 1).opt(1232, 0, 0x80));
            let mut addresses = BTreeSet::new();
            for record in &reply.message.answers {
                if let RData::A(address) = &record.data {
                    addresses.insert(address.octets());
                }
            }
            // The signature of the addresses is the last record before the OPT record.
            let index = reply.bytes[..reply.bytes.len() - 11].last_chunk().unwrap();
            let data = &self.recorder.signed.lock().unwrap()[usize::from_be_bytes(*index)];
            let rdatas = data.windows(6).filter(|window| window.starts_with(&[0, 4, 10, 0]));
            let covered: BTreeSet<[u8; 4]> =
                rdatas.map(|rdata| rdata[2..].try_into().unwrap()).collect();
            assert!(!addresses.is_empty());
            assert_eq!(addresses, covered, "the signature is for other records");
            all.extend(addresses.into_iter().map(|[_, _, net, host]| (net, host)));
        }
        all
    }
}

fn hosts(net: u8, hosts: RangeInclusive<u8>) -> BTreeSet<(u8, u8)> {
    hosts.map(|host| (net, host)).collect()
}

#[test]
fn failed_endpoint_leaves_without_a_new_signature() {
    let mut zone = Zone::new(40);
    let before = zone.signatures();
    zone.set_health("fra", 1..=1, false);
    assert_eq!(zone.signatures(), before);
    assert_eq!(zone.compiler.signing_backlog(), SigningBacklog { outdated: 0, interim: NAMES });
    for label in ["n0", "n7", "alias"] {
        let answered = zone.answered(label);
        assert!(answered.is_subset(&hosts(1, 2..=40)) && answered.len() == 32, "{answered:?}");
    }
    while zone.compiler.signing_backlog().interim > 0 {
        assert!(zone.sign(SigningLimit::Signatures(25)) <= 25);
        assert!(zone.answered("n0").is_subset(&hosts(1, 2..=40)));
    }
    assert_eq!(zone.answered("n7"), hosts(1, 2..=40));
}

#[test]
fn second_failure_needs_no_new_signature() {
    let mut zone = Zone::new(40);
    zone.set_health("fra", 1..=1, false);
    zone.sign(SigningLimit::Signatures(100));
    zone.set_health("fra", 2..=2, false);
    assert_eq!(zone.compiler.signing_backlog().outdated, 0);
    for label in ["n0", "n9"] {
        assert!(zone.answered(label).is_subset(&hosts(1, 3..=40)));
    }
}

#[test]
fn spares_serve_when_previous_answers_run_out() {
    let mut zone = Zone::new(120);
    // Each pre-signed answer contains every 15th endpoint. When endpoints 1 to 14 fail, only one of these answers has
    // no failed endpoint.
    zone.set_health("fra", 1..=14, false);
    assert_eq!(zone.sign(SigningLimit::SomeOutdated(100)), 0);
    assert_eq!(zone.sign(SigningLimit::Signatures(NAMES)), NAMES);
    zone.set_health("fra", 15..=15, false);
    let outdated = zone.compiler.signing_backlog().outdated;
    assert!(outdated < NAMES / 2, "{outdated}");
    assert_eq!(zone.sign(SigningLimit::SomeOutdated(100)), outdated);
    for n in 0..NAMES {
        assert!(zone.answered(&format!("n{n}")).is_subset(&hosts(1, 16..=120)));
    }
}

#[test]
fn failed_region_needs_one_signature_per_name() {
    let mut zone = Zone::new(40);
    zone.set_health("fra", 1..=40, false);
    assert_eq!(zone.sign(SigningLimit::Outdated), NAMES);
    let answered: BTreeSet<_> = (0..NAMES).flat_map(|n| zone.answered(&format!("n{n}"))).collect();
    assert!(answered.is_subset(&hosts(2, 1..=40)) && answered.len() > 8, "{answered:?}");
    assert_eq!(zone.sign(SigningLimit::All), 4 * NAMES);
    assert_eq!(zone.answered("n0"), hosts(2, 1..=40));
}

#[test]
fn further_failures_resign_only_affected_names() {
    let mut zone = Zone::new(40);
    // Fail endpoints 1 to 9, so that every pre-signed answer contains a failed endpoint.
    zone.set_health("fra", 1..=9, false);
    assert_eq!(zone.sign(SigningLimit::Outdated), NAMES);
    let (net, host) = zone.answered("n0").pop_first().unwrap();
    let returns_it = |n: &usize| zone.answered(&format!("n{n}")).contains(&(net, host));
    let affected = (0..NAMES).filter(returns_it).count();
    assert!(affected < NAMES);
    zone.set_health("fra", host..=host, false);
    assert_eq!(zone.sign(SigningLimit::Outdated), affected);
    let healthy = &hosts(1, 10..=40) - &hosts(1, host..=host);
    for n in 0..NAMES {
        assert!(zone.answered(&format!("n{n}")).is_subset(&healthy));
    }
    zone.sign(SigningLimit::All);
    assert_eq!(zone.answered("n0"), healthy);
}

#[test]
fn busiest_name_is_signed_first() {
    let mut zone = Zone::new(3);
    zone.set_health("fra", 1..=1, false);
    let key = Steered::key_of("n7.z.example".parse::<DnsName>().unwrap().wire());
    zone.compiler.sign_busiest_first(&HashMap::from([(key, 5)]));
    assert_eq!(zone.sign(SigningLimit::Signatures(1)), 1);
    assert_eq!(zone.answered("n7"), hosts(1, 2..=3));
    assert_eq!(zone.answered("n0"), hosts(1, 1..=3));
    assert_eq!(zone.sign(SigningLimit::All), NAMES - 1);
    assert_eq!(zone.answered("n0"), hosts(1, 2..=3));
}

#[test]
fn failed_signing_keeps_answers_and_retries() {
    let mut zone = Zone::new(3);
    zone.recorder.is_failing.store(true, Ordering::Relaxed);
    zone.set_health("fra", 1..=1, false);
    assert!(zone.compiler.sign(&mut zone.engine.published, SigningLimit::All).is_err());
    assert_eq!(zone.compiler.signing_backlog().outdated, NAMES);
    assert_eq!(zone.answered("n0"), hosts(1, 1..=3));
    zone.recorder.is_failing.store(false, Ordering::Relaxed);
    assert_eq!(zone.sign(SigningLimit::All), NAMES);
    assert_eq!(zone.compiler.signing_backlog(), SigningBacklog::default());
}
