//! Tests that stored types can gain fields, and that no reader drops a field silently.

use super::released::codec::write;
use super::{Encoding, extensible, oldest, optional};
use crate::bench::{Bench, weigh};
use crate::command::{FinishUpgrade, SetGeneration};
use crate::dnssec::SignedZone;
use crate::feed::{Frame, FrameDecoder, Object, Serving};
use crate::{Command, Envelope, Generation, State};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
struct Released {
    id: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Grown {
    id: u64,
    #[serde(with = "optional")]
    children: Vec<Self>,
    #[serde(with = "optional")]
    label: Option<String>,
}

type Plain = (
    u8,
    u16,
    u128,
    (i8, i32, i64),
    bool,
    char,
    Option<String>,
    BTreeMap<u64, Vec<u32>>,
    Result<u8, ()>,
);

fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::new();
    extensible::append(value, &mut bytes);
    bytes
}

fn grown() -> impl Strategy<Value = Grown> {
    Just(Grown::default()).prop_recursive(3, 12, 3, |child| {
        let fields = (0..4_u64, prop::collection::vec(child, 0..3), any::<Option<String>>());
        fields.prop_map(|(id, children, label)| Grown { id, children, label })
    })
}

fn weighted(generation: Generation) -> Bench {
    let mut bench = Bench::new(generation, 2, "[[regions]]\nid = 'fra'\n");
    bench.done(weigh("fra", 7));
    bench
}

#[test]
fn unset_optional_fields_change_no_bytes() {
    let (old, new) = (Released { id: 300 }, Grown { id: 300, ..Grown::default() });
    assert_eq!([encode(&old), encode(&new)], [[0xac, 2, 0]; 2]);
    assert_eq!([oldest(&old, write), oldest(&new, write)], [[0xac, 2]; 2]);
    assert_eq!(postcard::from_bytes(&[0xac, 2]), Ok(new));
}

#[test]
fn older_readers_refuse_a_set_optional_field() {
    let new = Grown { id: 1, label: Some("x".to_owned()), ..Grown::default() };
    assert_eq!(encode(&new), [1, 3, 1, 1, b'x', 0]);
    let error = extensible::take::<Released>(&mut encode(&new).as_slice()).unwrap_err();
    assert_eq!(error.message, "Released has the unknown field 3");
    assert!(postcard::from_bytes::<Released>(&oldest(&new, write)).is_err());
}

#[test]
fn feed_object_carries_an_optional_field() {
    let zone = Box::new(SignedZone { hides_names: true, ..SignedZone::default() });
    let put = vec![Object::SignedZone("a.example".parse().unwrap(), zone), Object::Observer(1)];
    let (frames, mut decoder) =
        ([Frame::Objects { gone: Vec::new(), put }], FrameDecoder::default());
    decoder.feed(&Frame::encode_all(&frames));
    assert_eq!(decoder.next_frame().unwrap().as_slice(), frames);
}

#[test]
fn snapshot_and_log_entry_of_generation_16_are_golden() {
    let load_shedding = Arc::new([("fra".parse().unwrap(), 5)].into());
    let state =
        State { generation: Generation::SIXTEENTH, index: 9, load_shedding, ..State::default() };
    assert_eq!(state.encode(), b"\x0e\x10\x11\x01\x03fra\x05\x18\x09\x00");
    let unknown = State::decode(b"\x0e\x10\xe7\x07\x01\x00").unwrap_err();
    assert!(unknown.message.ends_with("unknown section 999"), "{unknown}");

    let (actor, proposal) = ("a".to_owned(), weigh("fra", 7).into());
    let envelope = Envelope { client: 1, seq: 2, actor, caller: None, stamp_ms: 3, proposal };
    let bytes = envelope.encode();
    assert!(
        bytes.starts_with(b"\x03\x01\x02\x01a\x00\x03\x02\x03fra\x00\x01\x07\x00\x00"),
        "{bytes:?}"
    );
    assert!((0..bytes.len()).all(|end| Envelope::decode(&bytes[..end]).is_err()));
}

#[test]
fn finishing_switches_the_snapshot_and_the_feed() {
    let mut bench = weighted(Generation::FIFTEENTH);
    assert_eq!(bench.state.encode()[0], 13);
    let raise = SetGeneration { to: Generation::SIXTEENTH };
    bench.done(Command::FinishUpgrade(FinishUpgrade { raise, reason: "CHG-7".to_owned() }));
    assert_eq!(bench.state.encode()[0], 14);
    let observer = Serving::from_state(&bench.state);
    assert_eq!(observer.state().generation, Generation::SIXTEENTH);
    assert_eq!(
        Serving::from_state(observer.state()),
        observer,
        "a relay passes on the same objects"
    );
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 128, ..ProptestConfig::default() })]

    #[test]
    fn values_without_structs_are_encoded_as_by_postcard(value: Plain) {
        let bytes = encode(&value);
        prop_assert_eq!(&bytes, &postcard::to_vec(&value).unwrap());
        prop_assert_eq!(extensible::take(&mut bytes.as_slice()), Ok(value));
    }

    #[test]
    fn nested_optional_fields_round_trip(value in grown()) {
        let bytes = oldest(&value, write);
        let (encoding, mut body) = Encoding::detect(&bytes);
        prop_assert_eq!((encoding.take(&mut body), body.len()), (Ok(value), 0));
    }

    #[test]
    fn damaged_snapshot_is_refused_or_stays_readable(at: prop::sample::Index, byte: u8) {
        let mut bytes = weighted(Generation::NEWEST).state.encode();
        prop_assert!(State::decode(&bytes[..at.index(bytes.len())]).is_err());
        *at.get_mut(&mut bytes) = byte;
        if let Ok(state) = State::decode(&bytes) {
            prop_assert!(State::decode(&state.encode()).is_ok());
        }
    }
}
