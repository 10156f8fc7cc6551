//! Injects the faults of a plan, and reverts them.

use crate::clock::pass_ms;
use crate::converge::agree;
use crate::lab::{Lab, seat};
use crate::plan::{Event, Fault};
use gslb_state::Command;
use gslb_state::command::{PutNode, RemoveNode};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// Timeout for the nodes to converge between two rounds of faults.
const SETTLED: Duration = Duration::from_secs(60);

/// Runs all faults of the plan. Every fault has been reverted when this function returns.
pub(crate) async fn run(lab: &Arc<Lab>) -> Result<(), String> {
    if let Some(liar) = lab.plan.liar {
        lab.nodes[&liar].disk.set_lies();
    }
    if let Some(plant) = lab.plan.plant {
        plant.act(lab).await;
    }
    for (number, round) in lab.plan.rounds.iter().enumerate() {
        if number > 0 {
            lab.until("the nodes converge between two rounds", SETTLED, || agree(lab)).await?;
        }
        run_round(lab, round).await;
    }
    Ok(())
}

async fn run_round(lab: &Arc<Lab>, events: &[Event]) {
    let mut running = JoinSet::new();
    for event in events.iter().cloned() {
        let lab = Arc::clone(lab);
        running.spawn(async move {
            let Event { at_ms, for_ms, fault } = event;
            pass_ms(at_ms).await;
            lab.tally.note(counted(&lab, &fault));
            lab.journal.tell(format_args!("fault begins, for {for_ms} ms: {fault:?}"));
            begin(&lab, &fault, for_ms).await;
            pass_ms(for_ms).await;
            end(&lab, &fault).await;
            lab.journal.tell(format_args!("fault ends: {fault:?}"));
        });
    }
    // A round with a single fault ends with that fault. Other rounds last for the whole phase, so that clients and
    // probes keep running.
    if events.len() != 1 {
        pass_ms(lab.plan.phase_ms).await;
    }
    while running.join_next().await.is_some() {}
}

fn counted(lab: &Lab, fault: &Fault) -> &'static str {
    match fault {
        Fault::Crash(id) if lab.plan.liar == Some(*id) => "liar crash",
        other => other.name(lab.plan.observer()),
    }
}

fn ways(lab: &Lab, fault: &Fault) -> Vec<(u64, u64)> {
    let inside = |id: &u64| match fault {
        Fault::Isolate(node) => id == node,
        Fault::Split(side) => side.contains(id),
        _ => false,
    };
    let mut ways = Vec::new();
    for from in lab.all().map(|node| node.id) {
        for to in lab.all().map(|node| node.id).filter(|to| inside(to) != inside(&from)) {
            ways.push((from, to));
        }
    }
    ways
}

async fn begin(lab: &Lab, fault: &Fault, for_ms: u64) {
    let node = |id: &u64| lab.node(*id);
    match fault {
        Fault::Cut(from, to, refuses) => lab.network.cut(*from, *to, *refuses),
        Fault::Isolate(_) | Fault::Split(_) => {
            ways(lab, fault).into_iter().for_each(|(from, to)| lab.network.cut(from, to, false));
        }
        Fault::Lossy(lost) => lab.network.set_lossier(*lost),
        Fault::Slow(ms) => lab.network.set_slower(*ms),
        Fault::Crash(id) => node(id).crash().await,
        Fault::Blackout => {
            for node in lab.all() {
                node.crash().await;
            }
        }
        Fault::Stop(id) => node(id).stop().await,
        Fault::SlowDisk(id, ms) => node(id).disk.set_slower(*ms),
        Fault::DeadDisk(id) => node(id).disk.set_fails(true),
        Fault::Skew(id, ms) => node(id).set_ahead(*ms),
        Fault::Lead(id) => {
            if let Some((_, cluster)) = lab.leader() {
                let _ = cluster.transfer_leader(*id).await;
            }
        }
        Fault::Demote(id) => drop(lab.ask(seat(*id, Some(true), None, None)).await),
        Fault::Replace(id, by) => {
            lab.ask(seat(*id, Some(true), None, Some(*by))).await;
        }
        Fault::Drain(id) => drop(lab.ask(seat(*id, None, Some(true), None)).await),
        Fault::Freeze(id) => {
            lab.network.freeze(*id);
            node(id).disk.stand_still(Duration::from_millis(for_ms));
        }
        Fault::Remove(id) => {
            if lab.ask(Command::RemoveNode(RemoveNode { id: *id })).await {
                lab.tally.note("node removed");
            }
        }
        Fault::Add(id) => {
            node(id).set_belongs(true);
            node(id).start().await;
            let put = PutNode { id: *id, record: node(id).record() };
            if lab.ask(Command::PutNode(put)).await {
                lab.tally.note("node added");
            }
        }
    }
}

async fn end(lab: &Lab, fault: &Fault) {
    let node = |id: &u64| lab.node(*id);
    match fault {
        Fault::Cut(from, to, _) => lab.network.mend(*from, *to),
        Fault::Isolate(_) | Fault::Split(_) => {
            ways(lab, fault).into_iter().for_each(|(from, to)| lab.network.mend(from, to));
        }
        Fault::Lossy(_) => lab.network.set_lossier(0),
        Fault::Slow(_) => lab.network.set_slower(0),
        Fault::Crash(id) | Fault::Stop(id) => node(id).start().await,
        Fault::Blackout => {
            for node in lab.all() {
                node.start().await;
            }
        }
        Fault::SlowDisk(id, _) => node(id).disk.set_slower(0),
        Fault::DeadDisk(id) => node(id).disk.set_fails(false),
        Fault::Skew(id, _) => node(id).set_ahead(0),
        Fault::Lead(_) | Fault::Add(_) => {}
        // A voter that was replaced, and so became a learner, also gets its vote back.
        Fault::Demote(id) | Fault::Replace(id, _) => {
            lab.ask(seat(*id, Some(false), None, None)).await;
        }
        Fault::Drain(id) => drop(lab.ask(seat(*id, None, Some(false), None)).await),
        Fault::Freeze(id) => lab.network.thaw(*id),
        Fault::Remove(id) => lab.part_with(*id).await,
    }
}
