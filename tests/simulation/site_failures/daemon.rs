//! Runs the tasks of a node that determine its answers, and records those answers.

use super::lab::{Fault, Lab};
use super::table::{Answers, Site};
use crate::clock::sleep_ms;
use crate::probing_node::probe;
use clap::ValueEnum as _;
use geo::PlaceTable;
use gslb_consensus::raft::Cluster;
use gslb_data_path::compile::{Compiler, Published, Steered};
use gslb_node::config::WhenStale;
use gslb_node::node::{OwnProbes, catch_up, mark_stale, watch_uplink};
use gslb_node::probe::{
    Board, Checker, Evidence, Failure, Network, Passed, ReferenceCheck, TlsSettings,
};
use gslb_serve::Publication;
use gslb_state::{ServedState, State};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The time for which a replica stays unreachable after the repair of a link. A returning node thus commits its failure
/// of the replica, and is outvoted while it still answers from its own results.
const REPLICA_DELAY_MS: u64 = 10_000;

pub(super) async fn run(lab: Arc<Lab>, id: u64, site: Site) {
    lab.nodes[&id].while_running(|cluster| tasks(&lab, id, site, cluster)).await;
}

async fn tasks(lab: &Arc<Lab>, id: u64, site: Site, cluster: Cluster) {
    let (board, when) = (Arc::new(Board::default()), WhenStale::Failover);
    let lost = watch::Sender::new(false);
    let network = Network::new(references(lab, site), Arc::new(TlsSettings::new(None)));
    let own_probes = OwnProbes::new(
        cluster.clone(),
        Arc::clone(&board),
        Arc::default(),
        lost.subscribe(),
        network,
    );
    let publication = Publication::new(Arc::new(compile(&State::default())));
    tokio::join!(
        probe(&lab.nodes[&id], cluster.clone(), board, checker(lab, site), references(lab, site)),
        own_probes.run(when, watch::Sender::default()),
        mark_stale(cluster.clone(), publication, Duration::from_secs(60), when, lost),
        watch_uplink(cluster.clone(), Some(references(lab, site)), watch::Sender::default()),
        record_answers(lab, id, &cluster),
    );
}

fn references(lab: &Arc<Lab>, site: Site) -> ReferenceCheck {
    let lab = Arc::clone(lab);
    Arc::new(move || {
        let is_up = !lab.has(Fault::Uplink(site));
        Box::pin(async move {
            sleep_ms(if is_up { 10 } else { 2_000 }).await;
            Some(is_up)
        })
    })
}

fn checker(lab: &Arc<Lab>, from: Site) -> Checker {
    let lab = Arc::clone(lab);
    let repaired_ms = Mutex::new(BTreeMap::new());
    Arc::new(move |target| {
        let (role, site) = target.endpoint.as_str().split_once('-').unwrap();
        let to = Site::from_str(site, false).unwrap();
        let is_replica = role == "replica";
        let hangs = lab.has(Fault::Hangs(to));
        let is_down = lab.has(Fault::Server(to));

        let mut is_cut = lab.has(Fault::Link(from, to)) || lab.has(Fault::Link(to, from));
        if is_replica {
            let now_ms = lab.journal.ms();
            let mut repaired_ms = repaired_ms.lock();
            if is_cut {
                repaired_ms.insert(to, now_ms + REPLICA_DELAY_MS);
            }
            is_cut = repaired_ms.get(&to).is_some_and(|at_ms| now_ms < *at_ms);
        }

        Box::pin(async move {
            if is_cut || hangs {
                pending::<()>().await;
            }
            let refused = Failure { reason: "refused".to_owned(), evidence: Evidence::Refusal };
            if is_down {
                Err(refused)
            } else if is_replica {
                Err(Failure { reason: "HTTP 503".to_owned(), evidence: Evidence::ServerError })
            } else {
                Ok(Passed::with_reason("answers"))
            }
        })
    })
}

async fn record_answers(lab: &Lab, id: u64, cluster: &Cluster) {
    catch_up(cluster).await;
    let (mut states, mut held) = (cluster.watch(), cluster.watch_emergencies());
    states.wait_for(|state| !state.config.pools.is_empty()).await.unwrap();
    let mut last = None;
    loop {
        let state = cluster.served_state();
        assert!(
            matches!(state.awaiting_failback.len(), 0 | 2),
            "the pools of app use different sites"
        );
        let published = compile(&state);
        check_leader(id, &state, &published);
        let answers =
            Answers { db: site_of(&published, "\x02db"), www: site_of(&published, "\x03www") };
        if last.replace(answers) != Some(answers) {
            let own = Vec::from_iter(
                cluster
                    .emergency_view()
                    .local
                    .verdicts(&cluster.state())
                    .keys()
                    .map(ToString::to_string),
            );
            lab.journal.log(format_args!(
                "node {id}: {answers:?} at {}, own verdicts on {own:?}",
                state.revision()
            ));
            lab.timelines().entry(id).or_default().push((lab.journal.ms(), answers));
        }
        tokio::select! {
            Ok(()) = states.changed() => {}
            Ok(()) = held.changed() => {}
        }
    }
}

/// Checks that a node answers with no replica, and does not count one as a candidate for the writers either.
fn check_leader(id: u64, state: &State, published: &Published) {
    for endpoint in state.passing_as_leader(&state.config.pools["elected"]) {
        assert_eq!(endpoint.id.as_str(), "leader-fra", "a replica passes on node {id}");
    }

    // The answer has no region until the first leader is elected.
    for (region, _) in shares_of(published, "\x07elected") {
        if let Some(region) = published.regions.get(usize::from(region)) {
            assert_eq!(&**region, "fra", "node {id} answers with a replica");
        }
    }
}

fn compile(state: &State) -> Published {
    let state = ServedState::without_additions(state.clone());
    Compiler::new(1).compile(&state, &Arc::new(PlaceTable::empty())).unwrap()
}

fn shares_of(published: &Published, label: &str) -> Vec<(u16, f64)> {
    let key = Steered::key_of(format!("{label}\x04shop\x07example\0").as_bytes());
    published.steered.iter().find(|name| name.key == key).unwrap().table.shares(0)
}

fn site_of(published: &Published, label: &str) -> Site {
    let shares = shares_of(published, label);
    assert_eq!(shares.len(), 1, "{label} has several regions");
    Site::from_str(&published.regions[usize::from(shares[0].0)], false).unwrap()
}
