//! Simulates a majority of voters that is restored from old disk snapshots, and a cloned node.
//!
//! ```text
//! copy two voters --> more changes --> restore both while the third is cut off --> changes on their side --> repair
//!   --> every node reports the split --> choose a side --> one cluster, with the revocation and the discarded changes
//! ```

use crate::clock::sleep;
use crate::network::NetworkConditions;
use crate::node::Node;
use crate::options::Options;
use crate::three_nodes::{self, ThreeNodes, token};
use crate::two_sites::admin;
use gslb_consensus::raft::{Cluster, Timers, simulation};
use gslb_state::Command;
use gslb_state::command::RemoveToken;
use gslb_state::takeover::ConflictReason;
use gslb_tests::load::random::Random;

/// Number of seeds that are run by default.
pub(crate) const SEEDS: u64 = 12;

pub(crate) fn run(seed: u64, options: &Options) -> Result<String, String> {
    let conditions = NetworkConditions { delay_ms: (5, 40), lost: 0, duplicated: 0 };
    three_nodes::run(seed, options, conditions, 2_000, async |lab| lab.restore_majority(seed).await)
}

impl ThreeNodes {
    async fn restore_majority(&self, seed: u64) -> String {
        let (mut random, restored) = (Random::new(seed), &self.nodes[..2]);
        self.form().await;
        self.commit(1, token("leaked")).await;
        self.until_united().await;
        self.crash(restored).await;
        let copies = Vec::from_iter(restored.iter().map(Node::copy));
        self.start_without_third_node().await;
        self.network.repair_all();
        let (name, reason) = ("leaked".to_owned(), String::new());
        self.commit(3, Command::RemoveToken(RemoveToken { name, reason })).await;
        self.commit(3, token("newer")).await;
        self.fill_log(3, random.below(12)).await;
        self.until_united().await;

        self.crash(restored).await;
        restored.iter().zip(copies).for_each(|(node, copy)| node.restore(copy));
        self.start_without_third_node().await;
        // Without a change, the log of the restored nodes is often just the start of the third node's log.
        let has_changes = seed % 4 != 3;
        if has_changes {
            self.commit(1, token("restored")).await;
            self.fill_log(1, random.below(24)).await;
        }
        self.network.repair_all();
        let is_split = |cluster: &Cluster| {
            let conflicts = cluster.takeover_status().conflicts;
            // Raft restarts on a node that receives the commit index of an entry that the node has lost.
            cluster.status().halted.is_none()
                && conflicts.iter().any(|side| side.reason == ConflictReason::DivergedLogs)
        };
        let has_healed = || !has_changes && self.tokens(1) == ["newer"];
        self.until("every node reports the split", |it| is_split(it) || has_healed()).await;
        if has_healed() {
            self.until_united().await;
            self.crash(&self.nodes).await;
            return "the restored nodes caught up".to_owned();
        }
        if seed.is_multiple_of(3) {
            self.crash(&self.nodes).await;
            self.start(&self.nodes).await;
            self.until("every node reports the split again", is_split).await;
        }
        assert_eq!(self.tokens(3), ["newer"], "the third node keeps its state");

        let (chosen, kept, lost) = if seed.is_multiple_of(2) {
            ("n3", "newer", "restored")
        } else {
            ("n1", "restored", "newer")
        };
        let via = self.cluster(1 + random.below(3));
        via.choose_side(chosen.to_owned(), admin("lab"), "restored".to_owned()).await.unwrap();
        self.until_united().await;
        let kept = Vec::from_iter(has_changes.then_some(kept));
        assert_eq!(self.tokens(1), kept, "the revocation lasts on either side");
        let state = self.cluster(1).state();
        let mut discarded = state.takeovers.discarded.iter().flat_map(|list| &list.changes);
        assert!(discarded.any(|record| record.change.contains(lost)), "{:?}", state.takeovers);

        self.run_clone().await;
        self.crash(&self.nodes).await;
        format!("{chosen} was chosen after {} s", self.journal.ms() / 1_000)
    }

    /// Lets a copy of node 3 send messages beside the original, which alone receives.
    async fn run_clone(&self) {
        assert!(self.cluster(1).status().clones.is_empty(), "a restart is no clone");
        let clone = self.nodes[2].start_clone().await;
        let is_reported = |cluster: &Cluster| {
            let status = cluster.status();
            status.node_id == 3 || status.clones.contains(&3)
        };
        self.until("the other nodes report the clone", is_reported).await;
        simulation::crash(&clone).await;
    }

    /// Cuts node 3 off and starts the others. Node 1 gets a head start, so it usually wins the election.
    async fn start_without_third_node(&self) {
        for (from, to) in [(1, 3), (2, 3), (3, 1), (3, 2)] {
            self.network.cut(from, to, false);
        }
        self.nodes[0].start().await;
        sleep(Timers::Continent.quorum_timeout()).await;
        self.nodes[1].start().await;
        let has_quorum = |cluster: &Cluster| cluster.status().quorum_age_ms.is_some();
        self.until("the two nodes have a leader", has_quorum).await;
    }
}
