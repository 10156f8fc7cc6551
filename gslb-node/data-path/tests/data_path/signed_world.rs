//! A signed test zone with fake signatures. Real signatures are validated by resolvers in the end-to-end tests.

use super::world::as_served;
use geo::PlaceTable;
use gslb_data_path::compile::signing::{Cds, KeptKey, OtherKey, SecondKey};
use gslb_data_path::compile::{Compiler, Published, Sign, ZoneKey, ZoneKeys};
use gslb_data_path::wire::name::hash;
use gslb_model::{SigningAlgorithm, document};
use gslb_state::State;
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("z.example").records(
        "@ 300 SOA ns host 1 7200 900 86400 60\n\
         @ 300 NS ns\n\
         ns 300 A 192.0.2.53\n\
         b 300 A 192.0.2.1\n\
         d.ent 300 A 192.0.2.2\n\
         *.wild 300 A 192.0.2.3\n\
         m.wild 300 TXT \"m\"\n\
         sub 300 NS ns.sub\n\
         ns.sub 300 A 192.0.2.54\n\
         al 300 CNAME www\n\
         below 300 DNAME wild\n\
         again 300 DNAME below\n\
         top 300 DNAME z.example.\n\
         deeper 300 DNAME x.deeper\n\
         out 300 DNAME y.example.\n\
         ping 300 DNAME Pong\n\
         pong 300 DNAME ping\n\
         mail 300 MX 10 ns\n\
         mail 300 MX 20 b.mail\n\
         far 300 CNAME mail\n\
         $GENERATE 1-1200 *.many 300 AAAA 2001:db8::$\n",
    );
    file.zone("y.example").records(
        "@ 300 SOA ns host 1 7200 900 86400 60\n\
         @ 300 NS ns.z.example.\n\
         @ 300 A 192.0.2.9\n",
    );
    file.region("fra");
    file.pool("web");
    file.endpoint("f1", "fra").address("198.51.100.1");
    file.name("www.z.example", "web");
    file.name("www.y.example", "web");
    file.finish()
}

#[derive(Debug)]
struct FakeSigner;

impl Sign for FakeSigner {
    fn sign(&self, data: &[u8]) -> Option<Arc<[u8]>> {
        let signature: Vec<u8> = (0..8).flat_map(|seed| hash(data, seed).to_le_bytes()).collect();
        Some(signature.into())
    }
}

/// The signing mode of the test zone.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Signed {
    /// Signed with NSEC records.
    Plainly,
    /// Signed with NSEC3 records.
    ByHash,
    /// Signed with NSEC records, by keys of two algorithms.
    Twice,
    /// Signed with NSEC3 records, by keys of two algorithms.
    TwiceByHash,
    /// Signed with NSEC records, with a KSK and a ZSK that are kept after a takeover.
    WithKeptKeys,
    /// The zone's key is unavailable, so the zone cannot be served.
    WithoutKey,
}

/// Returns the serving set of the signed test zone.
pub(crate) fn signed(how: Signed) -> Published {
    signed_after(how, |state| state)
}

/// Like `signed`, but compiles again after applying `change` to the state.
pub(crate) fn signed_after(how: Signed, change: impl FnOnce(State) -> State) -> Published {
    let config = document::read(&traffic_file(), None, &|_| Err(String::new()));
    let config = Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")));
    let mut compiler = Compiler::new(1);
    compiler.set_keys(keys("z.example", how));
    let state = State { config, ..State::default() };
    let geoip = Arc::new(PlaceTable::empty());
    compiler.compile(&as_served(&state), &geoip).unwrap();
    compiler.compile(&as_served(&change(state)), &geoip).unwrap()
}

fn kept_keys() -> Vec<KeptKey> {
    let dnskey = |byte| SigningAlgorithm::dnskey(&[byte; 32]).into();
    let ksk = KeptKey { dnskey: dnskey(5), signer: Some(Arc::new(FakeSigner)) };
    vec![ksk, KeptKey { dnskey: dnskey(6), signer: None }]
}

/// Returns the signing keys for one zone.
pub(crate) fn keys(zone: &str, how: Signed) -> Arc<ZoneKeys> {
    let key = (how != Signed::WithoutKey).then(|| ZoneKey {
        uses_nsec3: matches!(how, Signed::ByHash | Signed::TwiceByHash),
        dnskey: SigningAlgorithm::dnskey(&[7; 32]).into(),
        inception: 1,
        expiration: 2,
        cds: Cds::Delete,
        signer: Arc::new(FakeSigner),
        second: matches!(how, Signed::Twice | Signed::TwiceByHash).then(|| SecondKey {
            key: OtherKey {
                dnskey: SigningAlgorithm::dnskey(&[8; 64]).into(),
                signer: Arc::new(FakeSigner),
            },
            signs_all: true,
            is_published: false,
        }),
        zsk: None,
        published_zsk: None,
        kept: if how == Signed::WithKeptKeys { kept_keys() } else { Vec::new() },
    });
    Arc::new(ZoneKeys::from([(zone.parse().unwrap(), key)]))
}
