//! Tests for configurations that are staged in chunks.

use crate::bench::{Bench, read, record};
use crate::command::{PutConfig, PutStaged, StageChunk};
use crate::history::{Revert, RevertTarget};
use crate::{
    Caller, ChunkBytes, ChunkedConfig, Command, Envelope, Generation, Grant, PreparedConfig, Proof,
    RefusalCode, Reply, RestoreDetails, Role, State,
};
use gslb_model::limits::{CHUNK_BYTES_MAX, STAGED_BYTES_MAX, STAGED_CHUNKS_MAX, STAGED_MS};
use gslb_model::{Config, document};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

fn cluster() -> Bench {
    at(Generation::FIRST)
}

fn at(generation: Generation) -> Bench {
    let mut bench = Bench::empty(generation);
    assert_eq!(bench.node(Command::AddNode(record("n1"))), None);
    bench
}

impl Bench {
    /// Applies a command and returns its refusal code, or `None` if it succeeded.
    fn send_with_seq(&mut self, proof: Proof, seq: u64, command: Command) -> Option<RefusalCode> {
        let caller = Caller { proof, from: "192.0.2.9".to_owned(), ..Caller::default() };
        let envelope = Envelope {
            client: if proof == Proof::Node { 8 } else { 7 },
            seq,
            actor: "bo".to_owned(),
            caller: Some(caller),
            stamp_ms: self.now_ms,
            proposal: command.into(),
        };
        match self.state.apply_next(&envelope) {
            Reply::Done { .. } => None,
            Reply::Refused { code, .. } => Some(code),
        }
    }

    fn node(&mut self, command: Command) -> Option<RefusalCode> {
        self.send_with_seq(Proof::Node, self.state.index + 1, command)
    }

    fn stage(&mut self, bytes: impl Into<ChunkBytes>) -> Option<RefusalCode> {
        self.node(Command::StageChunk(StageChunk { bytes: bytes.into() }))
    }

    fn stage_all(&mut self, cut: &ChunkedConfig) {
        for chunk in &cut.chunks {
            assert_eq!(self.stage(chunk.as_slice()), None);
        }
    }

    fn admin(&mut self, command: Command) -> Option<RefusalCode> {
        self.send_with_seq(Proof::AdminCertificate, self.state.index + 1, command)
    }

    fn cut(&self, config: &Arc<Config>) -> ChunkedConfig {
        self.state.chunk_config(&put(config))
    }
}

fn put(config: &Arc<Config>) -> PutConfig {
    PutConfig::new(Arc::clone(config))
}

/// Builds a configuration of two zones, with about 20 bytes per record.
fn config(records: u32, first: u8) -> Arc<Config> {
    let mut lines = "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.1\n".to_owned();
    for n in 0..records {
        lines.push_str(&format!("r{n} 60 A {first}.{}.{}.1\n", n / 256, n % 256));
    }
    let mut file = TrafficFile::default();
    file.region("fra");
    for zone in ["a.example", "b.example"] {
        file.zone(zone).records(&lines);
    }
    read(&file.finish())
}

fn assert_staged_equals_direct(generation: Generation) {
    let (mut once, mut cut) = (at(generation), at(generation));
    for (records, first) in [(20_000, 1), (20_001, 1), (0, 1), (9_000, 2)] {
        let config = config(records, first);
        let pieces = cut.cut(&config);
        assert!(records < 20_000 || first == 2 || !pieces.chunks.is_empty());
        cut.stage_all(&pieces);
        assert_eq!(cut.state.staged.len(), pieces.chunks.len());
        assert_eq!(cut.admin(Command::PutStaged(pieces.put)), None);
        // Give the state that receives the configuration in one command the same log index, so that the two states can
        // be compared.
        once.state.index = cut.state.index - 1;
        assert_eq!(once.admin(Command::PutConfig(put(&config))), None);
        assert_eq!(cut.state, once.state, "{records}");
        assert_eq!(document::write(&cut.state.config), document::write(&config));
    }
}

#[test]
fn missing_chunks_change_nothing_and_allow_retry() {
    let mut bench = cluster();
    let cut = bench.cut(&config(20_000, 1));
    let (last, rest) = cut.chunks.split_last().unwrap();
    rest.iter().for_each(|chunk| assert_eq!(bench.stage(chunk.as_slice()), None));
    let before = bench.state.clone();
    let put = Command::PutStaged(cut.put.clone());
    let send = |bench: &mut Bench| bench.send_with_seq(Proof::AdminCertificate, 900, put.clone());
    assert_eq!(send(&mut bench), Some(RefusalCode::NotStaged));
    let now = State { index: before.index, ..bench.state.clone() };
    assert_eq!(now, before);
    assert_eq!(bench.stage(last.as_slice()), None);
    assert_eq!(send(&mut bench), None);
    assert_eq!(bench.state.config.zones.len(), 2);
    assert!(bench.state.staged.is_empty());
    let revision = bench.state.config_index;
    assert_eq!(send(&mut bench), None, "a retry is answered with the first reply");
    assert_eq!(bench.state.config_index, revision);
    // The delta is now refused, because the configuration that it was computed from has been replaced.
    let old = PutStaged { expect: None, ..cut.put };
    bench.stage_all(&ChunkedConfig { put: old.clone(), ..cut });
    let late = bench.send_with_seq(Proof::AdminCertificate, 901, Command::PutStaged(old));
    assert_eq!(late, Some(RefusalCode::NotStaged));
    assert_eq!(bench.state.config_index, revision);
}

#[test]
fn staged_chunks_expire_unless_restaged() {
    let mut bench = cluster();
    bench.stage(b"one".as_slice());
    bench.now_ms += 60_000;
    bench.stage(b"two".as_slice());
    assert_eq!(bench.state.next_expiry(), Some(1_000 + STAGED_MS));
    bench.stage(b"one".as_slice());
    assert_eq!((bench.state.staged.len(), bench.state.staged.bytes()), (2, 6));
    let name = ChunkBytes::from(b"one".as_slice()).name();
    assert!(bench.state.staged.is_fresh(&name, bench.now_ms + STAGED_MS / 2 - 1));
    assert!(!bench.state.staged.is_fresh(&name, bench.now_ms + STAGED_MS / 2));
    bench.now_ms += STAGED_MS - 1;
    bench.stage(b"three".as_slice());
    assert_eq!(bench.state.staged.len(), 3);
    bench.now_ms += 1;
    bench.stage(b"four".as_slice());
    assert_eq!(bench.state.staged.len(), 2);
    assert!(!bench.state.staged.is_fresh(&name, bench.now_ms));
}

#[test]
fn staged_config_is_authorized_by_content() {
    let mut bench = cluster();
    let zones = ["a.example.".parse().unwrap()].into();
    let grant = Grant { zones, ..Grant::new(Role::Operator) };
    assert_eq!(bench.admin(Command::PutConfig(put(&config(1, 1)))), None);
    assert_eq!(bench.node(crate::bench::user("bo", grant)), None);
    let user = |bench: &mut Bench, command| {
        bench.send_with_seq(Proof::UserCertificate, bench.state.index + 100, command)
    };
    let chunk = StageChunk { bytes: b"x".as_slice().into() };
    let refused = user(&mut bench, Command::StageChunk(chunk));
    assert_eq!(refused, Some(RefusalCode::Forbidden), "only nodes stage");
    let mut theirs = (*config(9_000, 1)).clone();
    let cut = bench.cut(&Arc::new(theirs.clone()));
    bench.stage_all(&cut);
    assert_eq!(user(&mut bench, Command::PutStaged(cut.put)), Some(RefusalCode::Forbidden));
    let b = "b.example.".parse().unwrap();
    theirs.zones.insert(b, Arc::clone(bench.state.config.zones.values().next_back().unwrap()));
    let cut = bench.cut(&Arc::new(theirs));
    bench.stage_all(&cut);
    assert_eq!(user(&mut bench, Command::PutStaged(cut.put)), None);
    let entry = bench.last_audit_entry();
    assert_eq!((entry.actor.as_str(), &entry.change[..14]), ("bo", "apply: 2 zones"));
    assert_eq!(entry.before, "zones[a.example.]: 4 records");
}

#[test]
fn snapshot_stores_staged_chunks_with_golden_bytes() {
    let mut bench = cluster();
    bench.state.generation = Generation::SECOND;
    let chunk = ChunkBytes::from(b"abc".as_slice());
    bench.stage(chunk.as_slice());
    let bytes = bench.state.encode();
    // The snapshot ends with the staged chunk and 14 zero bytes, because all later fields are empty.
    let golden = [&[2, 0, 1][..], &chunk.name(), &[0xe8, 0x07, 3], b"abc", &[0; 14]].concat();
    assert_eq!(bytes[bytes.len() - golden.len()..], golden);
    assert_eq!(State::decode(&bytes), Ok(bench.state.clone()));
    assert!(bench.state.restored(2, 1, record("n1"), RestoreDetails::default()).staged.is_empty());
}

#[test]
fn malformed_delta_is_refused_permanently() {
    let mut bench = cluster();
    let chunk = ChunkBytes::from(b"\x09".as_slice());
    bench.stage(chunk.as_slice());
    let (base, chunks) = (bench.state.config_index, vec![chunk.name()]);
    let put = PutStaged { base, chunks, expect: None, reason: String::new(), overrules: false };
    assert_eq!(bench.admin(Command::PutStaged(put)), Some(RefusalCode::Invalid));
    assert!(bench.state.staged.is_empty());
}

/// Applies `command` with and without `prepared`. Returns the refusal code, and whether `prepared` was used.
fn apply_both_ways(
    bench: &mut Bench,
    command: Command,
    prepared: &PreparedConfig,
) -> (Option<RefusalCode>, bool) {
    let index = bench.state.index + 1;
    let caller = Some(Caller { proof: Proof::AdminCertificate, ..Caller::default() });
    let (actor, proposal) = ("bo".to_owned(), command.into());
    let envelope =
        Envelope { client: 7, seq: index, actor, caller, stamp_ms: bench.now_ms, proposal };
    let mut plain = bench.state.clone();
    let ready = prepared.resolved(&plain, &envelope.proposal).map(|ready| ready.command);
    let reply = bench.state.apply_prepared(index, &envelope, Some(prepared));
    assert_eq!(reply, plain.apply(index, &envelope));
    assert_eq!(bench.state, plain);
    let is_used = matches!(ready, Some(Command::PutConfig(put)) if Arc::ptr_eq(&put.config, &bench.state.config));
    (if let Reply::Refused { code, .. } = reply { Some(code) } else { None }, is_used)
}

fn staged_and_prepared(bench: &mut Bench, config: &Arc<Config>) -> (Command, PreparedConfig) {
    let cut = bench.cut(config);
    bench.stage_all(&cut);
    let command = Command::PutStaged(cut.put);
    let prepared = bench.state.prepare(&command.clone().into()).unwrap();
    (command, prepared)
}

#[test]
fn prepared_apply_and_undo_give_the_same_state() {
    let mut bench = at(Generation::NEWEST);
    for first in [1, 2] {
        let (command, prepared) = staged_and_prepared(&mut bench, &config(50, first));
        assert_eq!(bench.node(Command::AddNode(record(&format!("m{first}")))), None);
        assert_eq!(apply_both_ways(&mut bench, command, &prepared), (None, true));
    }
    let to = RevertTarget::Undo(bench.state.revision());
    let undo =
        Command::Revert(Revert { to, expect: None, reason: String::new(), overrules: false });
    let prepared = bench.state.prepare(&undo.clone().into()).unwrap();
    assert_eq!(apply_both_ways(&mut bench, undo.clone(), &prepared), (None, true));
    assert_eq!(bench.state.config, config(50, 1));
    assert_eq!(apply_both_ways(&mut bench, undo, &prepared), (Some(RefusalCode::Conflict), false));
}

#[test]
fn outdated_preparation_is_ignored() {
    let refused = (Some(RefusalCode::NotStaged), false);
    let mut bench = at(Generation::NEWEST);
    let (command, prepared) = staged_and_prepared(&mut bench, &config(50, 1));
    bench.now_ms += STAGED_MS + 1;
    assert_eq!(apply_both_ways(&mut bench, command, &prepared), refused);

    let (command, prepared) = staged_and_prepared(&mut bench, &config(50, 1));
    let (other, _) = staged_and_prepared(&mut bench, &config(50, 2));
    assert_eq!(apply_both_ways(&mut bench, other, &prepared), (None, false));
    assert_eq!(apply_both_ways(&mut bench, command, &prepared), refused);
}

mod long {
    use super::*;

    #[test]
    fn staged_config_equals_direct_config() {
        for generation in [Generation::FIRST, Generation::NEWEST] {
            assert_staged_equals_direct(generation);
        }
    }

    #[test]
    fn changed_large_config_is_sent_as_delta() {
        let mut bench = cluster();
        let first = bench.cut(&config(20_000, 1));
        let bytes =
            |cut: &ChunkedConfig| cut.chunks.iter().map(|c| c.as_slice().len()).sum::<usize>();
        assert!(first.chunks.len() > 4 && bytes(&first) > 2 * 400_000, "{}", bytes(&first));
        assert!(first.chunks.iter().all(|c| c.as_slice().len() <= CHUNK_BYTES_MAX));
        bench.stage_all(&first);
        bench.admin(Command::PutStaged(first.put));
        let second = bench.cut(&config(20_001, 1));
        assert!(second.chunks.len() == 1 && bytes(&second) < 80_000, "{}", bytes(&second));
        assert_eq!(bench.cut(&config(20_000, 1)).chunks.len(), 0);
    }

    #[test]
    fn staging_limits_are_enforced() {
        let mut bench = cluster();
        assert_eq!(
            bench.stage(vec![0; CHUNK_BYTES_MAX + 1].as_slice()),
            Some(RefusalCode::Invalid)
        );
        assert_eq!(bench.stage([].as_slice()), Some(RefusalCode::Invalid));
        let mut large = vec![1; CHUNK_BYTES_MAX];
        for number in 0..STAGED_BYTES_MAX / CHUNK_BYTES_MAX {
            large[..8].copy_from_slice(&number.to_le_bytes());
            assert_eq!(bench.stage(large.as_slice()), None);
        }
        assert_eq!(bench.state.staged.bytes(), STAGED_BYTES_MAX);
        assert_eq!(bench.stage(large.as_slice()), None, "the chunk is already staged");
        assert_eq!(bench.stage(b"x".as_slice()), Some(RefusalCode::Limit));
        let mut bench = cluster();
        for number in 0..STAGED_CHUNKS_MAX {
            assert_eq!(bench.stage(number.to_le_bytes().as_slice()), None);
        }
        assert_eq!(bench.stage(b"x".as_slice()), Some(RefusalCode::Limit));
    }
}
