//! Simulates a member that loses its volume twice, and is readmitted while nodes crash.
//!
//! ```text
//! lose the volume --> start before the others --> refused --> readmit, with a crash --> restart all --> it votes
//!   --> the old volume returns, and is refused --> lose the new volume --> readmit again
//! ```

use crate::clock::sleep_ms;
use crate::network::NetworkConditions;
use crate::options::Options;
use crate::three_nodes::{self, ThreeNodes, token};
use crate::two_sites::admin;
use gslb_consensus::raft::{Acceptance, Cluster, Role};
use gslb_model::document;
use gslb_state::command::PutConfig;
use gslb_state::nodes::ReadmitNode;
use gslb_state::{Command, KnownNode, NodeRecord, Reply};
use gslb_tests::load::random::Random;
use std::sync::Arc;

/// Number of seeds that are run by default.
pub(crate) const SEEDS: u64 = 12;

pub(crate) fn run(seed: u64, options: &Options) -> Result<String, String> {
    let conditions =
        NetworkConditions { delay_ms: (5, 40), lost: seed / 3 % 2 * 10, duplicated: 0 };
    // With a long log, the leader still has the entries from before the removal.
    let log_entries = if (seed / 6).is_multiple_of(2) { 2_000 } else { 25 };
    three_nodes::run(seed, options, conditions, log_entries, async |lab| {
        lab.lose_volumes(seed).await
    })
}

fn readmit(id: usize) -> Command {
    Command::ReadmitNode(ReadmitNode {
        id: id as u64,
        directory: String::new(),
        reason: String::new(),
    })
}

impl ThreeNodes {
    async fn lose_volumes(&self, seed: u64) -> String {
        let mut random = Random::new(seed);
        let [victim, second, third] = [0, 1, 2].map(|by| 1 + (seed as usize + by) % 3);
        let node = &self.nodes[victim - 1];
        self.form_from_founders().await;
        self.commit(victim, token("first")).await;
        self.fill_log(second, random.below(60)).await;
        self.until_united().await;
        self.expect_refusal(second, readmit(victim), "needs no readmission").await;

        self.crash(&self.nodes).await;
        let old_volume = node.copy();
        node.lose_volume();
        node.start().await;
        sleep_ms(random.below(8_000) as u64).await;
        self.start(&self.nodes).await;
        // The other nodes still remember the first node as their leader.
        self.commit(second, token("second")).await;
        self.until_refused(victim, Acceptance::Stranger).await;
        assert!(self.cluster(victim).propose(token("lost"), admin("lab")).await.is_err());
        self.expect_refusal(second, readmit(third), "needs no readmission").await;
        self.readmit_with_crash(victim, second, &mut random).await;

        // After a further restart, the readmitted node is needed for the quorum.
        self.crash(&self.nodes).await;
        node.start().await;
        self.nodes[second - 1].start().await;
        self.commit(victim, token("third")).await;
        self.start(&self.nodes).await;
        self.until_united().await;

        node.crash().await;
        self.expect_refusal(second, readmit(victim), "does not respond").await;
        node.restore(old_volume);
        node.start().await;
        self.until_refused(victim, Acceptance::Retired).await;
        self.commit(second, token("fourth")).await;
        self.expect_refusal(second, readmit(victim), "is not empty").await;
        assert_eq!(self.tokens(victim), ["first"], "the old volume gets no updates");

        node.crash().await;
        node.lose_volume();
        node.start().await;
        self.readmit_with_crash(victim, second, &mut random).await;
        assert_eq!(self.tokens(victim), ["first", "fourth", "second", "third"]);
        self.crash(&self.nodes).await;
        format!("node {victim} was readmitted twice in {} s", self.journal.ms() / 1_000)
    }

    /// Forms the cluster as after `cluster init`, and applies a configuration.
    async fn form_from_founders(&self) {
        let known = self.nodes.each_ref().map(|node| {
            let NodeRecord { name, raft, api } = node.record();
            KnownNode { id: node.id, name, raft, api }
        });
        self.nodes.iter().for_each(|node| node.set_initial_members(&known));
        self.start(&self.nodes).await;
        self.until_united().await;
        let config =
            document::read("regions = [{ id = \"fra\" }]", None, &|path| Err(path.to_owned()));
        let config = Arc::new(config.unwrap_or_else(|error| panic!("{error}")));
        self.commit(1, Command::PutConfig(PutConfig::new(config))).await;
    }

    async fn expect_refusal(&self, via: usize, command: Command, reason: &str) {
        for _ in 0..20 {
            match self.cluster(via).propose(command.clone(), admin("lab")).await {
                Ok(Reply::Refused { message, .. }) if message.contains(reason) => return,
                Ok(Reply::Done { .. }) => break,
                _ => sleep_ms(500).await,
            }
        }
        panic!("{} was not refused with {reason:?}", command.summary());
    }

    async fn until_refused(&self, victim: usize, acceptance: Acceptance) {
        let is_settled = |cluster: &Cluster| {
            let status = cluster.status();
            let is_victim = status.node_id == victim as u64;
            cluster.acceptance() == if is_victim { acceptance } else { Acceptance::Accepted }
                && status.quorum_age_ms.is_none() == is_victim
                && cluster.takeover_status().conflicts.is_empty()
        };
        self.until("the node is refused, and the others have a quorum", is_settled).await;
    }

    /// Readmits a node, and restarts a random node meanwhile. Checks that the node votes only with the full state.
    async fn readmit_with_crash(&self, victim: usize, via: usize, random: &mut Random) {
        let retired = || self.cluster(via).state().retired_directories.values().flatten().count();
        let before = retired();
        for attempt in 0.. {
            if retired() > before {
                break;
            }
            let reply = self.cluster(via).propose(readmit(victim), admin("lab")).await;
            assert!(attempt < 40, "{reply:?}");
            sleep_ms(if matches!(reply, Ok(Reply::Done { .. })) { 50 } else { 500 }).await;
        }
        let (crash_at, crashing) = (random.below(150), &self.nodes[random.below(3)]);
        for step in 0..1_000 {
            if step == crash_at {
                crashing.crash().await;
                crashing.start().await;
            }
            let (status, state) = (self.cluster(victim).status(), self.cluster(victim).state());
            let is_current = state.retired_directories.values().flatten().count() > before;
            let takes_part = matches!(status.role, Role::Follower | Role::Candidate | Role::Leader);
            assert!(!takes_part || is_current || state.config_index == 0, "{status:?}");
            sleep_ms(10).await;
        }
        self.until_united().await;
    }
}
