//! Carries out the steps of a plan. Requests run in the background, so that later faults can interrupt them.

use super::lab::SiteLab;
use super::operator;
use super::plan::Step;
use crate::clock::sleep_ms;
use gslb_consensus::raft::Role;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// How long a planned crash waits for its node to pause Raft.
const PAUSE_TIMEOUT: Duration = Duration::from_secs(12);

pub(super) async fn run(lab: &Arc<SiteLab>) {
    let (mut requests, mut crashes) = (JoinSet::new(), JoinSet::new());
    for step in lab.plan.steps.clone() {
        if !matches!(step, Step::Pause { .. } | Step::Send(_) | Step::Start(_) | Step::Crash(_)) {
            lab.journal.log(format_args!("step: {step:?}"));
        }
        let lab = Arc::clone(lab);
        match step {
            Step::Pause { ms } => sleep_ms(ms).await,
            Step::Count(event) => lab.count(event),
            Step::Cut { links, refuses } => {
                links.into_iter().for_each(|(from, to)| lab.network.cut(from, to, refuses));
            }
            Step::Repair(links) => {
                links.into_iter().for_each(|(from, to)| lab.network.repair(from, to));
            }
            Step::Crash(nodes) => {
                futures::future::join_all(nodes.iter().map(|id| lab.nodes[id].crash())).await;
            }
            Step::Start(node) => lab.nodes[&node].start().await,
            Step::CrashWhenPaused { node, after_ms, down_ms } => {
                crashes
                    .spawn(async move { crash_when_paused(&lab, node, after_ms, down_ms).await });
            }
            Step::SetClock { node, ahead_ms } => lab.nodes[&node].set_clock_offset(ahead_ms),
            Step::Send(order) => {
                requests.spawn(async move { operator::send(&lab, order).await });
            }
            Step::TakeOver { node, author } => {
                requests.spawn(async move { operator::take_over(&lab, node, author).await });
            }
            Step::Choose => {
                operator::choose(&lab).await;
            }
            Step::AwaitReplies => while requests.join_next().await.is_some() {},
            Step::Inject(plant) => plant.inject(&lab).await,
        }
    }
    requests.join_all().await;
    crashes.join_all().await;
}

async fn crash_when_paused(lab: &SiteLab, id: u64, after_ms: u64, down_ms: u64) {
    let node = &lab.nodes[&id];
    let pauses = async {
        let running = node.watch().wait_for(Option::is_some).await.ok()?.clone();
        let mut statuses = running?.1.status_changes();
        statuses.wait_for(|status| status.role != Role::Stopped).await.ok()?;
        statuses.wait_for(|status| status.role == Role::Stopped).await.ok()?;
        // Raft also stops if another step crashes the node.
        node.running().map(drop)
    };
    if !matches!(timeout(PAUSE_TIMEOUT, pauses).await, Ok(Some(()))) {
        return;
    }
    sleep_ms(after_ms).await;
    lab.count("crash in a takeover or rejoin");
    node.crash().await;
    sleep_ms(down_ms).await;
    node.start().await;
}
