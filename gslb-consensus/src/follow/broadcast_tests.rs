//! Tests when the feed broadcast computes checksums, and which messages followers receive.

use super::broadcast::{FeedBroadcast, FeederStatus, Probes};
use super::stream::stream;
use bytes::Bytes;
use futures::{Stream, StreamExt};
use gslb_model::EndpointId;
use gslb_state::feed::{Assembly, FeedEvent, FeedHop, Frame, FrameDecoder, GeoIpEdition, VERSIONS};
use gslb_state::served::LocalChanges;
use gslb_state::{NodeRecord, ObserverRecord, State, Subject};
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
    feed: &mut (impl Stream<Item = Bytes> + Unpin),
    assembly: &mut Assembly,
    index: u64,
) -> Vec<(Frame, FeedEvent)> {
    let (mut frames, mut read) = (FrameDecoder::default(), Vec::new());
    while assembly.mark().is_none_or(|mark| mark.revision.index < index) {
        frames.feed(&feed.next().await.unwrap());
        while let Some(frame) = frames.next_frame().unwrap() {
            read.push((frame.clone(), assembly.take(frame).unwrap()));
        }
    }
    read
}

/// Starts a feed broadcast. Also returns the channel sender through which the test publishes new states.
fn start() -> (Arc<FeedBroadcast>, watch::Sender<Arc<State>>) {
    let (broadcast, states, _) = start_with_probes();
    (broadcast, states)
}

/// Like `start`, but also returns the channel sender through which the test publishes the node's probe results.
fn start_with_probes() -> (Arc<FeedBroadcast>, watch::Sender<Arc<State>>, watch::Sender<Probes>) {
    let (_, places) = watch::channel(GeoIpEdition::default());
    let probes = watch::Sender::default();
    let broadcast = FeedBroadcast::new("c", places, probes.subscribe());
    let path = vec![FeedHop { id: 1, name: "n1".to_owned() }];
    broadcast.set_status_source(Arc::new(move || {
        Some(FeederStatus { quorum_age_ms: Some(0), path: path.clone() })
    }));
    let states = watch::Sender::new(state(1));
    tokio::spawn(Arc::clone(&broadcast).run(states.subscribe()));
    (broadcast, states, probes)
}

async fn wait_for_index(broadcast: &FeedBroadcast, index: u64) {
    while broadcast.state().index != index {
        tokio::task::yield_now().await;
    }
}

#[tokio::test(start_paused = true)]
async fn checksum_is_kept_only_with_followers() {
    let (broadcast, states) = start();
    wait_for_index(&broadcast, 1).await;
    states.send_replace(state(2));
    wait_for_index(&broadcast, 2).await;
    assert!(!broadcast.has_sum(), "no follower has requested the checksum");
    let (one, other) = tokio::join!(broadcast.join(None), broadcast.join(None));
    assert!(broadcast.has_sum());
    assert_eq!(one.first, other.first, "both followers get the same initial messages");
    drop(other);
    states.send_replace(state(3));
    wait_for_index(&broadcast, 3).await;
    assert!(broadcast.has_sum(), "one follower is left");
    drop(one);
    states.send_replace(state(4));
    wait_for_index(&broadcast, 4).await;
    assert!(!broadcast.has_sum(), "no follower is left");
}

#[tokio::test(start_paused = true)]
async fn change_during_checksum_is_not_missed() {
    let (broadcast, states) = start();
    for index in 2..50 {
        let change = async { states.send_replace(state(index)) };
        let (mut joined, _) = tokio::join!(broadcast.join(None), change);
        wait_for_index(&broadcast, index).await;
        // A follower that joins during a change must receive the checksum of the changed state, either with its initial
        // full state or in the next message.
        let all = FeedBroadcast::sum_for_test(&state(index));
        let has_new_sum =
            |bytes: &[u8]| bytes.windows(all.len()).any(|window| window == all.as_slice());
        let begins = joined.first.iter().any(|bytes| has_new_sum(bytes));
        let mut follows =
            || joined.messages.try_recv().is_ok_and(|message| has_new_sum(&message.bytes));
        assert!(begins || follows(), "{index}");
    }
}

#[tokio::test(start_paused = true)]
async fn lagging_follower_gets_single_delta() {
    let (broadcast, states) = start();
    let joined = broadcast.join(None).await;
    let mut feed = Box::pin(stream(Arc::clone(&broadcast), 2, VERSIONS.max, joined));
    let (mut assembly, mut begun) = (Assembly::default(), Vec::new());
    for newest in [1, 500] {
        // Send far more changes than the queue of a slow follower can hold.
        for index in broadcast.state().index + 1..=newest {
            states.send_replace(state(index));
            wait_for_index(&broadcast, index).await;
        }
        for (frame, _) in read_until(&mut feed, &mut assembly, newest).await {
            if let Frame::Begin { from } = frame {
                begun.push(from.is_none());
            }
        }
    }
    assert_eq!(begun, [true, false], "the full state, then one delta");
    assert_eq!(*assembly.serving().unwrap().state().nodes, *state(500).nodes);
}

#[tokio::test(start_paused = true)]
async fn local_changes_reach_early_and_late_followers() {
    let (broadcast, states, probes) = start_with_probes();
    let failed = Subject::from(&"e1".parse::<EndpointId>().unwrap());
    let changes = Arc::new(LocalChanges::from_verdicts(&state(1), [(failed, false)]));
    let early = broadcast.join(None).await;
    probes.send_replace(Arc::clone(&changes));
    while broadcast.join(None).await.first == early.first {
        tokio::task::yield_now().await;
    }
    let late = broadcast.join(None).await;

    for joined in [early, late] {
        let mut feed = Box::pin(stream(Arc::clone(&broadcast), 2, VERSIONS.min, joined));
        // Send a state change last, so that receiving it proves that all earlier messages were read.
        let newest = broadcast.state().index + 1;
        states.send_replace(state(newest));
        let read = read_until(&mut feed, &mut Assembly::default(), newest).await;
        let received = read
            .iter()
            .filter(|(_, event)| matches!(event, FeedEvent::Local(all) if *all == changes));
        assert_eq!(received.count(), 1);
    }
}
