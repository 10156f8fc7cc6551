//! Tests when the feed broadcast computes checksums, and which messages followers receive.

use super::broadcast::{FeedBroadcast, Probes, Standing};
use super::stream::stream;
use bytes::Bytes;
use futures::{Stream, StreamExt};
use gslb_state::feed::{Assembly, Frame, Frames, Got, PROBES, Places, Station};
use gslb_state::{NodeRecord, ObserverRecord, State};
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::watch;

fn state(index: u64) -> Arc<State> {
    let record = NodeRecord { name: format!("n{index}"), raft: "r".into(), api: "a".into() };
    let observer = ObserverRecord { name: "o".into(), feed: "f".into(), api: "a".into() };
    let (nodes, observers) = (Arc::new([(1, record)].into()), Arc::new([(2, observer)].into()));
    Arc::new(State { index, nodes, observers, ..State::default() })
}

/// Reads the feed until the follower's state reaches `index`. Returns each frame with the result of applying it.
async fn read_until(
    line: &mut (impl Stream<Item = Result<Bytes, Infallible>> + Unpin),
    assembly: &mut Assembly,
    index: u64,
) -> Vec<(Frame, Got)> {
    let (mut frames, mut read) = (Frames::default(), Vec::new());
    while assembly.mark().is_none_or(|mark| mark.revision.index < index) {
        frames.feed(&line.next().await.unwrap().unwrap());
        while let Some(frame) = frames.cut().unwrap() {
            read.push((frame.clone(), assembly.take(frame).unwrap()));
        }
    }
    read
}

/// Starts a feed broadcast, and returns it with the sender of its states.
fn start() -> (Arc<FeedBroadcast>, watch::Sender<Arc<State>>) {
    let (hub, states, _) = start_with_probes();
    (hub, states)
}

/// Like `start`, but also returns the sender of the node's probe results.
fn start_with_probes() -> (Arc<FeedBroadcast>, watch::Sender<Arc<State>>, watch::Sender<Probes>) {
    let (_, places) = watch::channel(Places::default());
    let probes = watch::Sender::default();
    let hub = FeedBroadcast::new("c", places, probes.subscribe());
    let path = vec![Station { id: 1, name: "n1".to_owned() }];
    hub.stand(Arc::new(move || Some(Standing { quorum_age_ms: Some(0), path: path.clone() })));
    let states = watch::Sender::new(state(1));
    tokio::spawn(Arc::clone(&hub).run(states.subscribe()));
    (hub, states, probes)
}

async fn stands_at(hub: &FeedBroadcast, index: u64) {
    while hub.state().index != index {
        tokio::task::yield_now().await;
    }
}

#[tokio::test]
async fn objects_are_added_up_only_while_somebody_follows() {
    let (hub, states) = start();
    stands_at(&hub, 1).await;
    states.send_replace(state(2));
    stands_at(&hub, 2).await;
    assert!(!hub.has_sum(), "no follower has requested the checksum");
    let (one, other) = tokio::join!(hub.join(None), hub.join(None));
    assert!(hub.has_sum());
    assert_eq!(one.first, other.first, "both followers get the same initial messages");
    drop(other);
    states.send_replace(state(3));
    stands_at(&hub, 3).await;
    assert!(hub.has_sum(), "one follower is left");
    drop(one);
    states.send_replace(state(4));
    stands_at(&hub, 4).await;
    assert!(!hub.has_sum(), "no follower is left");
}

#[tokio::test]
async fn a_change_while_objects_are_added_up_is_not_missed() {
    let (hub, states) = start();
    for index in 2..50 {
        let change = async { states.send_replace(state(index)) };
        let (mut joined, _) = tokio::join!(hub.join(None), change);
        stands_at(&hub, index).await;
        // The new checksum must be either in the initial full state or in the message that follows.
        let all = FeedBroadcast::sum_for_test(&state(index));
        let told = |bytes: &[u8]| bytes.windows(all.len()).any(|at| at == all.as_slice());
        let begins = joined.first.iter().any(|bytes| told(bytes));
        let mut follows = || joined.messages.try_recv().is_ok_and(|of| told(&of.bytes));
        assert!(begins || follows(), "{index}");
    }
}

#[tokio::test]
async fn who_missed_messages_is_told_in_one_what_changed_since() {
    let (hub, states) = start();
    let joined = hub.join(None).await;
    let mut line = Box::pin(stream(Arc::clone(&hub), 2, 2, joined));
    let (mut assembly, mut begun) = (Assembly::default(), Vec::new());
    for newest in [1, 500] {
        // Send far more changes than the queue of a slow follower can hold.
        for index in hub.state().index + 1..=newest {
            states.send_replace(state(index));
            stands_at(&hub, index).await;
        }
        for (frame, _) in read_until(&mut line, &mut assembly, newest).await {
            if let Frame::Begin { from } = frame {
                begun.push(from.is_none());
            }
        }
    }
    assert_eq!(begun, [true, false], "the full state, then one delta");
    assert_eq!(*assembly.serving().unwrap().state().nodes, *state(500).nodes);
}

#[tokio::test]
async fn what_probes_say_is_told_only_to_those_who_read_it() {
    let (hub, states, probes) = start_with_probes();
    let said = |up| Probes::from([("e".parse().unwrap(), up)]);
    for (version, up) in [(PROBES - 1, true), (PROBES, false)] {
        let joined = hub.join(None).await;
        let before = joined.probes.clone();
        let mut line = Box::pin(stream(Arc::clone(&hub), 2, version, joined));
        probes.send_replace(said(up));
        while hub.join(None).await.probes == before {
            tokio::task::yield_now().await;
        }
        // Send a state change last, so that receiving it proves that all earlier messages were read.
        let newest = hub.state().index + 1;
        states.send_replace(state(newest));
        let read = read_until(&mut line, &mut Assembly::default(), newest).await;
        let probes = |(_, got)| if let Got::Probes(now) = got { Some(now) } else { None };
        let told: Vec<Probes> = read.into_iter().filter_map(probes).collect();
        let all = vec![said(true), said(false)];
        assert_eq!(told, if version < PROBES { Vec::new() } else { all }, "version {version}");
    }
}
