//! Detects that a node which a takeover had left behind has served another single site than the survivors.
//!
//! Such a node may have had a quorum throughout, so it compares the sites when it rejoins.

use super::served_alone::{ALONE_MS_MIN, REMEMBERED_MS, working_sites};
use crate::raft::takeover::Branch;
use gslb_state::State;
use gslb_state::traffic::LocalFailover;
use std::sync::Arc;

#[derive(Default)]
pub(super) struct ServedApart {
    /// The time since which this node has been running without an interruption.
    running_since_ms: u64,
    updated_ms: u64,
    /// The last state that this node served without the failovers of other nodes, with the time at which it did.
    own: Option<(Arc<State>, u64)>,
    /// The splits that were found at the last rejoin.
    splits: Vec<LocalFailover>,
    rejoined_ms: u64,
}

impl ServedApart {
    /// Records the state that `node` serves. `has_adopted` is whether it includes failovers of other nodes.
    pub(super) fn update(
        &mut self,
        node: u64,
        served: &Arc<State>,
        has_adopted: bool,
        now_ms: u64,
    ) {
        if now_ms > self.updated_ms + ALONE_MS_MIN {
            self.running_since_ms = now_ms;
        }
        self.updated_ms = now_ms;

        let left = self.own.take_if(|(own, _)| Branch::of(own) != Branch::of(served));
        let last_takeover = served.takeovers.records.last();
        if let Some((own, until_ms)) = left
            && last_takeover.is_some_and(|takeover| !takeover.survivors.contains(&node))
        {
            self.splits = splits_between(&own, until_ms, served);
            self.rejoined_ms = now_ms;
        }

        // A node that has only just started or resumed rejoins before it has served its old sites for long.
        if !has_adopted && now_ms >= self.running_since_ms + ALONE_MS_MIN {
            self.own = Some((Arc::clone(served), now_ms));
        }
        if now_ms >= self.rejoined_ms + REMEMBERED_MS {
            self.splits.clear();
        }
    }

    /// Returns the splits that the `committed` state has yet to record, each as a failover or return that was overruled.
    pub(super) fn unrecorded(&self, committed: &State) -> Vec<LocalFailover> {
        let is_unrecorded = |split: &&LocalFailover| {
            if split.is_return {
                committed.is_unrecorded_split(split)
            } else {
                committed.is_unsettled(split)
            }
        };
        self.splits.iter().filter(is_unrecorded).cloned().collect()
    }
}

/// Compares the single sites that a node has served from `own` until `until_ms` with those of the side that it `joined`.
fn splits_between(own: &State, until_ms: u64, joined: &State) -> Vec<LocalFailover> {
    let mut splits = Vec::new();
    for (id, region) in working_sites(own) {
        let Some(pool) = joined.config.pools.get(&id) else { continue };
        let Some(active) = joined.single_site(pool) else { continue };
        if *active == region || !pool.reaches(&region) {
            continue;
        }
        if joined.awaits_failback(&id, &region) {
            splits.push(LocalFailover::new_return((id, region), until_ms));
            continue;
        }

        // The split began just after the later of the two switches, which has settled all failovers up to its time.
        let sites = [own, joined].into_iter().filter_map(|state| state.active_sites.get(&id));
        let since_ms = sites.map(|site| site.since_ms).max().unwrap_or(0) + 1;
        if since_ms < until_ms {
            splits.push(LocalFailover::new((id, active.clone()), since_ms));
        }
    }
    splits
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::command::PutConfig;
    use gslb_state::takeover::{Author, TakeoverId, TakeoverRequest};
    use gslb_state::traffic::RecordFailovers;
    use gslb_state::{Caller, Command, Generation, NodeRecord, Proof};

    const TRAFFIC: &str = r#"
zones = [{ name = "shop.example", records = "@ 60 SOA ns h 1 7200 900 86400 60\n@ 60 NS ns\nns 60 A 192.0.2.1" }]
regions = [{ id = "fra" }, { id = "iad" }]
monitors = [{ id = "m", kind = "http" }]
policies = [{ id = "order", filters = [{ kind = "failover", order = ["fra", "iad"], resume = "manual" }] }]
names = [{ name = "db.shop.example", pool = "db", policy = "order", single_site = true }]
[[pools]]
id = "db"
monitor = "m"
endpoints = [{ id = "f", region = "fra", address = "192.0.2.80" }, { id = "i", region = "iad", address = "192.0.2.81" }]
"#;

    fn two_nodes(traffic: &str) -> State {
        let mut state = State { generation: Generation::NEWEST, ..State::default() };
        for name in ["n1", "n2"] {
            let record = NodeRecord { name: name.into(), raft: "a:1".into(), api: "a:2".into() };
            state = state.dry_run(Command::AddNode(record)).unwrap();
        }
        let config = gslb_model::document::read(traffic, None, &|_| Err(String::new())).unwrap();
        state.dry_run(Command::PutConfig(PutConfig::new(Arc::new(config)))).unwrap()
    }

    fn taken_over_by_node_2(state: State) -> Arc<State> {
        let caller = Caller { proof: Proof::AdminCertificate, ..Caller::default() };
        let by = Author { actor: "ann".to_owned(), caller, at_ms: 0, reason: "INC-1".to_owned() };
        let request =
            TakeoverRequest { id: TakeoverId(7), by, survivors: [2].into(), committed_index: 0 };
        Arc::new(state.taken_over(request).unwrap())
    }

    fn record(state: &State, kept: Vec<LocalFailover>, overruled: Vec<LocalFailover>) -> State {
        state
            .dry_run(Command::RecordFailovers(RecordFailovers { node: 1, kept, overruled }))
            .unwrap()
    }

    /// Lets a node serve `fra` for some seconds, and then move to the side `joined`.
    fn rejoin(node: u64, seconds: u64, has_adopted: bool, joined: &Arc<State>) -> ServedApart {
        let own = Arc::new(two_nodes(TRAFFIC));
        let mut apart = ServedApart::default();
        for second in 0..=seconds {
            apart.update(node, &own, has_adopted, 60_000 + second * 1_000);
        }
        apart.update(node, joined, false, 61_000 + seconds * 1_000);
        apart
    }

    #[test]
    fn lost_node_that_has_served_another_site_reports_the_split_once() {
        let left = LocalFailover::new(("db".parse().unwrap(), "fra".parse().unwrap()), 0);
        let failed_over = record(&two_nodes(TRAFFIC), vec![left], Vec::new());
        let switched = two_nodes(&TRAFFIC.replace(r#"["fra", "iad"]"#, r#"["iad", "fra"]"#));

        for joined in [failed_over, switched].map(taken_over_by_node_2) {
            let apart = rejoin(1, 15, false, &joined);
            let recorded = record(&joined, Vec::new(), apart.unrecorded(&joined));
            assert!(recorded.settled_failovers.values().any(|site| site.overruled == Some(1)));
            assert_eq!(recorded.describe_active_sites(), ["iad: db.shop.example"]);
            assert_eq!(apart.unrecorded(&recorded), []);

            assert_eq!(rejoin(1, 14, false, &joined).unrecorded(&joined), [], "a short time");
            assert_eq!(rejoin(1, 15, true, &joined).unrecorded(&joined), [], "an adopted site");
            assert_eq!(rejoin(2, 15, false, &joined).unrecorded(&joined), [], "a survivor");
        }
    }

    #[test]
    fn same_site_is_no_split() {
        let joined = taken_over_by_node_2(two_nodes(TRAFFIC));
        assert_eq!(rejoin(1, 60, false, &joined).unrecorded(&joined), []);
    }
}
