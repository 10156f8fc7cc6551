//! Tests for retried and forwarded commands.

use std::assert_matches;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::raft::test_cluster::{
    TestCluster, commit, until, wait_for_index, wait_until_founded, write,
};
use crate::raft::*;
use gslb_state::command::{PassTime, PutConfig};
use gslb_state::{Command, Proposal, RefusalCode, Reply};

#[tokio::test(start_paused = true)]
async fn retry_of_applied_command_returns_original_reply() {
    let lab = TestCluster::new();
    // The leader's check (the gate) refuses the command once the flag is set. This mimics a configuration whose
    // precondition fails after that configuration has been applied.
    let gate_refuses = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&gate_refuses);
    let gate: Gate = Arc::new(move |_, proposal| match &proposal.command {
        Command::PassTime(_) if flag.load(Ordering::Relaxed) => {
            Err(Reply::refused(RefusalCode::Conflict, "it changed since"))
        }
        _ => Ok(()),
    });
    let one = lab.start_with(1, Some(gate)).await.unwrap();
    write(&one).await;
    let (command, origin) = (Command::PassTime(PassTime {}), Origin::new("ann"));
    let first = one.propose(command.clone(), origin.clone()).await.unwrap();
    assert_matches!(first, Reply::Done { .. });
    gate_refuses.store(true, Ordering::Relaxed);
    assert_eq!(one.propose(command.clone(), origin).await.unwrap(), first);
    let other = one.propose(command, Origin::new("bob")).await.unwrap();
    assert_matches!(other, Reply::Refused { code: RefusalCode::Conflict, .. });
    one.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn leader_applies_the_app_configuration_that_its_gate_compiled() {
    let lab = TestCluster::new();
    let (seen, checked) = std::sync::mpsc::channel();
    let gate: Gate = Arc::new(move |state, proposal| {
        if proposal.details.app.is_some() {
            seen.send(state.dry_run(proposal)?.config).unwrap();
        }
        Ok(())
    });
    let one = lab.start_with(1, Some(gate)).await.unwrap();
    wait_until_founded(&one).await;
    let text = r#"monitors = [{ id = "ping", kind = "tcp", port = 80 }]"#;
    let own = gslb_model::document::read_new(text, None, &|_| Err(String::new())).unwrap().config;
    let mut proposal = Proposal::from(Command::PutConfig(PutConfig::new(Arc::new(own))));
    proposal.details.app = Some("shop".parse().unwrap());
    let reply = one.propose(proposal, Origin::new("ann")).await.unwrap();
    assert_matches!(reply, Reply::Done { .. });
    wait_for_index(&one, write(&one).await).await;
    assert!(Arc::ptr_eq(&checked.try_recv().unwrap(), &one.state().config));
    assert!(one.core.view.set_prepared(None).is_none(), "the preparation was not freed");
    one.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn node_with_full_disk_forwards_changes() {
    let mut lab = TestCluster::new();
    let [one, two, three] = lab.start_three().await;
    two.close().await;
    lab.full = vec![2];
    let two = lab.start(2).await;
    until(&two, "Raft is halted", |status, _| status.halted.is_some()).await;
    write(&two).await;
    for node in [one, two, three] {
        node.close().await;
    }
}

mod live {
    use super::*;

    /// The gate blocks its thread, and a simulation has only one.
    #[tokio::test(flavor = "multi_thread")]
    async fn commands_commit_during_config_trial() {
        let lab = TestCluster::live();
        let (started, mut has_started) = tokio::sync::mpsc::unbounded_channel();
        let gate: Gate = Arc::new(move |_, proposal| {
            if matches!(proposal.command, Command::PutConfig(_)) {
                let (finish, finished) = std::sync::mpsc::channel::<()>();
                drop(started.send(finish));
                let _ = finished.recv();
            }
            Ok(())
        });
        let one = lab.start_with(1, Some(gate)).await.unwrap();
        write(&one).await;

        let put = Command::PutConfig(PutConfig::new(Arc::default()));
        let meanwhile = async {
            let _finish = has_started.recv().await.unwrap();
            // Only the first trial waits, in case the configuration must be proposed again.
            drop(has_started);
            write(&one).await
        };
        let (written, committed) = tokio::join!(meanwhile, commit(&one, put));
        assert!(written < committed.index);
        one.shutdown().await;
    }
}
