//! Tests the feed between in-process members and observers.

use std::assert_matches;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;

use super::test_cluster::{
    TestCluster, commit, eventually, finish, id_of, until, wait_until_founded,
};
use super::*;
use crate::follow::{Feed, FollowError};
use gslb_state::command::{PutConfig, RemoveNode};
use gslb_state::{Command, State};

async fn start_member(lab: &TestCluster) -> Cluster {
    let one = lab.start(1).await;
    wait_until_founded(&one).await;
    one
}

/// Enrolls an observer through `member`, and starts it as a follower of the observer `relay`.
async fn start_behind(lab: &TestCluster, member: &Cluster, relay: &Cluster, name: &str) -> Cluster {
    let id = lab.enroll_observer(member, name).await;
    lab.start_observer(id, lab.feed_from(id_of(relay))).await
}

/// Commits a configuration with one region, and returns the resulting state.
async fn put(member: &Cluster, region: &str) -> State {
    let text = format!("[[regions]]\nid = {region:?}\n");
    let config = gslb_model::document::read(&text, None, &|_| Err(String::new())).unwrap();
    commit(member, Command::PutConfig(PutConfig::new(Arc::new(config)))).await;
    State::clone(&member.state())
}

/// Waits until an observer has received the given state of a member.
async fn wait_for_state(observer: &Cluster, state: &State) {
    until(observer, "the state arrives", |_, fed| fed.revision() >= state.revision()).await;
    let current = observer.state();
    assert_eq!(current.config, state.config);
    assert_eq!(current.serials, state.serials);
}

async fn until_feed(observer: &Cluster, fits: impl Fn(&FeedStatus) -> bool) -> FeedStatus {
    eventually(observer, "the feed status changes", async || observer.feed_status().filter(&fits))
        .await
}

/// Waits until an observer receives its feed directly from the node `name`.
async fn until_following(observer: &Cluster, name: &str) -> FeedStatus {
    until_feed(observer, |status| status.path.last().is_some_and(|hop| hop.name == name)).await
}

/// Waits until an observer's feed fails with an error that contains `reason`.
async fn until_refused(observer: &Cluster, reason: &str) -> FeedStatus {
    until_feed(observer, |status| status.failed.as_ref().is_some_and(|why| why.contains(reason)))
        .await
}

#[tokio::test(start_paused = true)]
async fn observer_returns_to_its_restarted_relay() {
    let lab = TestCluster::new();
    let one = start_member(&lab).await;
    let near = lab.add_observer(&one, "near").await;
    let far = start_behind(&lab, &one, &near, "far").await;
    until_following(&far, "near").await;

    near.shutdown().await;
    until_following(&far, "node-1").await;

    let _near = lab.start_observer(id_of(&near), lab.feed_from(1)).await;
    assert_eq!(until_following(&far, "near").await.resyncs, 0);
    wait_for_state(&far, &put(&one, "eu").await).await;
}

fn path(observer: &Cluster) -> Vec<String> {
    observer.feed_status().unwrap().path.into_iter().map(|hop| hop.name).collect()
}

#[tokio::test(start_paused = true)]
async fn feed_reaches_two_hops_but_not_three() {
    let lab = TestCluster::new();
    let one = start_member(&lab).await;
    let near = lab.add_observer(&one, "near").await;
    let far = start_behind(&lab, &one, &near, "far").await;
    until_following(&far, "near").await;
    wait_for_state(&near, &put(&one, "eu").await).await;
    wait_for_state(&far, &put(&one, "us").await).await;
    assert_eq!(path(&near), ["node-1"]);
    assert_eq!(path(&far), ["node-1", "near"]);
    assert!(far.status().quorum_age_ms.unwrap() < 5_000);
    assert_eq!(far.status().role, Role::Observer);

    // An observer receives neither sessions nor audit records, and refuses writes and linearizable reads.
    assert!(near.state().sessions.cached_reply(1, 1).is_none() && near.state().audit.count == 0);
    let refused = near.propose(Command::RemoveNode(RemoveNode { id: 1 }), Origin::new("x")).await;
    assert_matches!(refused, Err(ProposeError::Observer { .. }));
    near.linearizable().await.unwrap_err();

    // The third observer in a chain of observers is refused, because it is too far from a member. It never receives a
    // state, so it cannot learn the member's address either.
    let third = start_behind(&lab, &one, &far, "third").await;
    until_refused(&third, "follow a member").await;

    // The reports of a downstream observer reach the member through the relay.
    far.report(Arc::from(b"far says".as_slice())).await.unwrap();
    near.report(Arc::from(b"near says".as_slice())).await.unwrap();
    let payloads: Vec<Vec<u8>> =
        one.observer_reports().iter().map(|observer| observer.payload.to_vec()).collect();
    assert_eq!(payloads, [b"near says".to_vec(), b"far says".to_vec()]);
    assert_eq!(one.observer_demands(), []);
    far.report_demand(Arc::from(b"far is asked".as_slice())).await.unwrap();
    near.report_demand(Arc::from(b"near is asked".as_slice())).await.unwrap();
    let payloads: Vec<Vec<u8>> =
        one.observer_demands().iter().map(|observer| observer.payload.to_vec()).collect();
    assert_eq!(payloads, [b"near is asked".to_vec(), b"far is asked".to_vec()]);
}

#[tokio::test(start_paused = true)]
async fn traffic_feed_of_another_configuration_has_its_own_error() {
    let lab = TestCluster::new();
    let one = start_member(&lab).await;
    let edge = lab.add_observer(&one, "edge").await;
    let dialer = &edge.core.observer.as_ref().unwrap().dialer;
    let member = lab.address(1);

    let unknown = Feed::Traffic("9.9".parse().unwrap());
    let other = dialer.follow(unknown, &member, "versions=10-11", Bytes::new()).await;
    assert_eq!(other.unwrap_err(), FollowError::OtherConfiguration);
    let too_old = dialer.follow(Feed::Main, &member, "versions=1-9", Bytes::new()).await;
    assert_matches!(too_old, Err(FollowError::Refused { status: 409, .. }));
}

#[tokio::test(start_paused = true)]
async fn removed_observer_is_disconnected() {
    let lab = TestCluster::new();
    let one = start_member(&lab).await;
    let gone = lab.add_observer(&one, "gone").await;
    let before = put(&one, "eu").await;
    wait_for_state(&gone, &before).await;

    commit(&one, Command::RemoveNode(RemoveNode { id: id_of(&gone) })).await;
    put(&one, "us").await;
    assert_eq!(until_refused(&gone, "was removed").await.upstream, None);
    assert_eq!(gone.state().config, before.config, "the observer keeps its last state");

    // A new observer gets a higher ID than the removed observer. A node that starts with a member's identity does not
    // follow the feed.
    assert!(lab.enroll_observer(&one, "next").await > id_of(&gone));
    assert!(lab.start(5).await.feed_status().is_none());
}

#[tokio::test(start_paused = true)]
async fn cold_start_without_upstream_serves_stored_state() {
    let lab = TestCluster::new();
    let one = start_member(&lab).await;
    let first = lab.add_observer(&one, "cold").await;
    let id = id_of(&first);
    let state = put(&one, "eu").await;
    wait_for_state(&first, &state).await;
    first.shutdown().await;
    one.shutdown().await;

    let again = lab.start_observer(id, lab.feed_from(1)).await;
    wait_for_state(&again, &state).await;
    assert_eq!(again.status().quorum_age_ms, None, "no upstream node was reached");
    again.shutdown().await;

    // A corrupt state file is set aside, and the observer starts without a state.
    let file = lab.data(id).join("serving.gslb");
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[40] ^= 1;
    std::fs::write(&file, bytes).unwrap();
    let again = lab.start_observer(id, FeedConfig::default()).await;
    assert_eq!(again.state().index, 0);
    assert!(lab.data(id).join("serving.damaged").exists());
}

#[tokio::test(start_paused = true)]
async fn geoip_download_through_relay_resumes() {
    let lab = TestCluster::new();
    let one = start_member(&lab).await;
    let content: Vec<u8> = (0..700_000_u32).map(|n| (n % 251) as u8).collect();
    let file = lab.dir.path().join("city.mmdb");
    std::fs::write(&file, &content).unwrap();
    let feed = lab.feed_from(1);
    feed.geoip_files.offer("edition", "label", &[file]).unwrap();
    let near = lab.start_observer(lab.enroll_observer(&one, "near").await, feed).await;
    let far = start_behind(&lab, &one, &near, "far").await;

    let mut places = far.fed_places().unwrap();
    let announced = places.wait_for(|places| !places.files.is_empty());
    let files = finish(&far, "the files are announced", announced).await.unwrap().files.clone();
    finish(&far, "the observer is fed", far.wait_until_fed()).await;

    // A partial file already exists, so the download resumes at its end.
    let data = lab.data(id_of(&far));
    let part = data.join(format!("places/{}.part", gslb_model::digest::hex(&files[0].sha256)));
    std::fs::create_dir_all(data.join("places")).unwrap();
    std::fs::write(&part, &content[..300_000]).unwrap();
    let paths: Vec<PathBuf> = far.fetch_places(files.clone()).await.unwrap();
    assert_eq!(std::fs::read(&paths[0]).unwrap(), content);
    assert_eq!(crate::follow::stored_places(&data), paths);

    // The hash check detects a wrong partial file, and the next download starts from scratch.
    std::fs::remove_file(&paths[0]).unwrap();
    std::fs::write(&part, vec![7; 300_000]).unwrap();
    let reason = far.fetch_places(files.clone()).await.unwrap_err();
    assert!(reason.contains("checksum"), "{reason}");
    far.fetch_places(files).await.unwrap();
}

mod live {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn observer_accepts_the_certificates_of_a_relay_and_of_a_member() {
        let lab = TestCluster::live();
        let one = start_member(&lab).await;
        let near = lab.add_observer(&one, "near").await;
        let far = start_behind(&lab, &one, &near, "far").await;
        until_following(&far, "near").await;
        wait_for_state(&far, &put(&one, "eu").await).await;

        // No member is configured as an upstream node, so the observer uses the member's internal host name.
        near.shutdown().await;
        let internal = format!("n1.lab.gslb.internal:{}", lab.ports[1]);
        until_feed(&far, |status| status.upstream.as_ref() == Some(&internal)).await;
        wait_for_state(&far, &put(&one, "us").await).await;
    }
}
