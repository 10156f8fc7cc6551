//! Tests restoring a backup, both into a new cluster and into a cluster that has lost its quorum.

use crate::raft::test_cluster::{TestCluster, shutdown, until, write};
use crate::raft::*;
use gslb_backup::{About, Backup};
use gslb_state::{AuditEntry, Generation, Reply, State};
use std::assert_matches;

/// Returns a backup of a node's current state.
fn backup(cluster: &Cluster) -> Backup {
    backup_of(State::clone(&cluster.state()))
}

fn backup_of(state: State) -> Backup {
    let about = About {
        cluster: "lab".to_owned(),
        cluster_uuid: String::new(),
        node: "n".to_owned(),
        version: String::new(),
        made_ms: 0,
        history: state.history,
        index: state.index,
        key_id: None,
    };
    Backup::new(about, state)
}

fn restored(
    lab: &TestCluster,
    id: u64,
    backup: &Backup,
    confirmed: bool,
) -> Result<Restored, RestoreError> {
    let [by, from, reason] = ["ann", "host-1", "CHG-7"].map(str::to_owned);
    restore(Restore {
        data_dir: &lab.data(id),
        identity: &lab.identity(id),
        record: lab.record(id),
        backup: backup.clone(),
        above: 0,
        confirmed,
        by,
        from,
        reason,
        at_ms: 7,
    })
}

#[tokio::test(start_paused = true)]
async fn new_cluster_starts_from_backup_with_higher_history() {
    let old = TestCluster::new();
    let [one, two, three] = old.start_three().await;
    let index = write(&one).await;
    until(&one, "it has applied the write", |_, state| state.index >= index).await;
    let saved = backup(&one);
    shutdown([one, two, three]).await;
    let lab = TestCluster::new();
    let done = restored(&lab, 1, &saved, false).unwrap();
    assert_eq!((done.revision.history, done.before, done.kept_from), (1, None, None));
    assert!(!verify_data(&lab.data(1)).unwrap().has(Verdict::Damaged));
    let one = lab.start(1).await;
    assert!(one.state().revision() > saved.about.revision(), "{:?}", one.state().revision());
    assert_eq!(one.state().sessions, saved.state.sessions);
    let restored = restore_audit_entry(&one, &saved);
    assert_eq!((restored.history, restored.before.as_str()), (1, "none"));
    assert_eq!(restored.after, format!("history 1, revision {}", done.revision));
    until(&one, "it leads alone", |s, state| s.role == Role::Leader && state.nodes.len() == 1)
        .await;
    assert!(write(&one).await > index);
    // Node IDs from the backup are not reused, and a new node receives the whole state.
    let two = lab.start(4).await;
    one.add_node(Some(4), lab.record(4), Origin::new("test")).await.unwrap();
    until(&two, "it has the new history", |_, state| state.history == 1).await;
    shutdown([one, two]).await;
    // The restored state survives a restart.
    let one = lab.start(1).await;
    assert_eq!(one.state().history, 1);
    one.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn confirmed_restore_on_survivor_keeps_old_data() {
    let lab = TestCluster::new();
    let [one, two, three] = lab.start_three().await;
    write(&one).await;
    one.close().await;
    two.close().await;
    // A node's local state can be backed up without a quorum.
    let mut saved = backup(&three);
    saved.about.cluster_uuid = lab.identity(3).cluster_uuid.clone();
    let running = restored(&lab, 3, &saved, true).unwrap_err();
    assert!(matches!(running, RestoreError::Open(OpenError::Locked { .. })), "{running}");
    three.close().await;
    let refused = restored(&lab, 3, &saved, false).unwrap_err();
    assert!(matches!(refused, RestoreError::NeedsConfirmation), "{refused}");
    for history in [1, 2] {
        let done = restored(&lab, 3, &saved, true).unwrap();
        assert_eq!(done.revision.history, history, "each restore raises the history number");
        assert!(history == 1 || done.kept_from.is_some_and(|newer| newer.history == 1));
        assert!(done.before.unwrap().join("log.redb").exists());
        let three = lab.start(3).await;
        let restored = restore_audit_entry(&three, &saved);
        let expected = format!("history {}, a log up to {}.", history - 1, history - 1);
        assert!(restored.before.starts_with(&expected), "{restored:?}");
        until(&three, "it leads alone", |s, _| s.role == Role::Leader && s.members.len() == 1)
            .await;
        write(&three).await;
        let added = three.add_node(None, lab.record(4), Origin::new("test")).await.unwrap();
        // The new ID is above any ID that may have been assigned since the backup.
        let fresh = u64::from(history) * 1_000 + 1;
        assert_matches!(added, Reply::Done { id: Some(id), .. } if id == fresh);
        three.shutdown().await;
    }
    // A node from before the restore is started by mistake. That node and the restored node do not accept each other as
    // members.
    let two = lab.start(2).await;
    let three = lab.start(3).await;
    until(&three, "it leads", |s, _| s.role == Role::Leader).await;
    write(&three).await;
    assert_eq!(two.state().history, 0);
    assert_ne!(two.status().leader, Some(3));
    two.close().await;
    three.shutdown().await;
}

/// Returns the audit record of the restore, which is the first record after those in the backup.
fn restore_audit_entry(cluster: &Cluster, backup: &Backup) -> AuditEntry {
    let state = cluster.state();
    let entry = state.audit.after(backup.state.audit.count).next().unwrap();
    assert_eq!(
        entry.previous, backup.state.audit.head,
        "the record is chained to the backup's last record"
    );
    let (by, from) = (entry.actor.as_str(), entry.caller.from.as_str());
    assert_eq!((by, from, entry.reason.as_str()), ("ann", "host-1", "CHG-7"));
    let expected =
        format!("snapshot restore of revision {} of cluster lab", backup.about.revision());
    assert!(entry.change.starts_with(&expected), "{}", entry.change);
    assert_eq!(state.audit.verify(), Ok(()));
    AuditEntry::clone(entry)
}

/// Returns a backup of a state in format generation 1.
fn generation_1_backup() -> Backup {
    let state = State { index: 7, ..State::default() };
    assert_eq!((state.generation, state.encode()[0]), (Generation::FIRST, 3));
    backup_of(state)
}

#[tokio::test(start_paused = true)]
async fn restore_raises_an_old_generation_offline() {
    let lab = TestCluster::new();
    restored(&lab, 1, &generation_1_backup(), true).unwrap();
    let one = lab.start(1).await;
    assert_eq!(one.state().stored().generation, Generation::FLOOR);

    write(&one).await;
    let state = one.state();
    assert!(!state.audit.entries.iter().any(|entry| entry.change.starts_with("generation")));
    one.shutdown().await;
}

#[test]
fn restore_on_non_founder_needs_confirmation() {
    let lab = TestCluster::new();
    let saved = generation_1_backup();
    let refused = restored(&lab, 2, &saved, false).unwrap_err();
    assert!(matches!(refused, RestoreError::NeedsConfirmation), "{refused}");
    assert_eq!(restored(&lab, 2, &saved, true).unwrap().revision.to_string(), "1.7");
}
