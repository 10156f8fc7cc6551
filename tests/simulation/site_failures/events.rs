//! Causes and repairs the failure of a cell.

use super::lab::{Fault, Lab};
use super::table::Event;
use super::table::Site::{self, Fra, Iad, Lon};
use crate::clock::sleep_ms;
use crate::two_sites::admin;
use gslb_state::command::SetOverride;
use gslb_state::{Command, OverrideKind, OverrideTarget};

const LINK: [Fault; 2] = [Fault::Link(Fra, Iad), Fault::Link(Iad, Fra)];
/// The failure of the standby takes longer to detect.
const BROKEN: [Fault; 2] = [Fault::Server(Fra), Fault::Hangs(Iad)];
const DRAIN_MS: u64 = 40_000;

/// Causes the failure. Returns the time from which the nodes can detect the site that they must answer with.
pub(super) async fn fail(lab: &Lab) -> u64 {
    let start_ms = lab.journal.ms();
    match lab.cell.event {
        Event::PowerAndRestart => {
            power_off(lab, Fra).await;
            sleep_ms(40_000).await;
            crash(lab, Iad).await;
            start(lab, Iad).await;
        }
        Event::Power | Event::PowerAndTakeover => power_off(lab, Fra).await,
        Event::StandbyPower => power_off(lab, Iad).await,
        Event::PowerWhileStandbyRestarts => {
            lab.set_faults([Fault::Server(Iad)]);
            sleep_ms(20_000).await;
            power_off(lab, Fra).await;
        }
        Event::PowerWhileStandbyDrained => {
            drain(lab, Iad).await;
            power_off(lab, Fra).await;
            return start_ms + DRAIN_MS;
        }
        Event::PowerWhileDrained => {
            drain(lab, Fra).await;
            power_off(lab, Fra).await;
        }
        Event::ColdStart => {
            power_off(lab, Iad).await;
            power_off(lab, Fra).await;
            sleep_ms(30_000).await;
            start(lab, Iad).await;
        }
        Event::Link => lab.set_faults(LINK),
        Event::OneWayLoss if lab.cell.leader == Fra => lab.set_faults([Fault::Link(Iad, Fra)]),
        Event::OneWayLoss => lab.set_faults([Fault::Link(Fra, Iad)]),
        Event::FlappingLink => {
            for (down_s, up_s) in [(3, 2), (8, 5), (22, 3), (6, 12), (12, 1)] {
                lab.set_faults(LINK);
                sleep_ms(down_s * 1_000).await;
                lab.set_faults([]);
                sleep_ms(up_s * 1_000).await;
            }
            lab.set_faults(LINK);
        }
        Event::LinkThenServer => {
            lab.set_faults(LINK);
            sleep_ms(40_000).await;
            lab.set_faults(LINK.into_iter().chain([Fault::Server(Fra)]));
        }
        Event::BrokenCheck => lab.set_faults(BROKEN),
        Event::BrokenMonitor => {
            lab.set_faults(BROKEN);
            lab.apply("/typo").await;
        }
        Event::Promotion => promote(lab).await,
        Event::Uplink => lab.set_faults([Fault::Uplink(Fra)]),
        Event::ActiveIsolated => isolate(lab, Fra),
        Event::StandbyIsolated => isolate(lab, Iad),
    }
    lab.journal.ms()
}

pub(super) async fn repair(lab: &Lab) {
    match lab.cell.event {
        Event::PowerAndTakeover => {
            lab.cluster_at(Iad).take_over(admin("ann"), "outage".to_owned()).await.unwrap();
            sleep_ms(20_000).await;
        }
        Event::PowerAndRestart => power_off(lab, Iad).await,
        _ => {}
    }
    lab.set_faults([]);
    start(lab, Iad).await;
    start(lab, Fra).await;
}

async fn promote(lab: &Lab) {
    let (start_ms, cluster) = (lab.journal.ms(), lab.cluster_at(Iad));
    lab.set_faults([Fault::Server(Fra)]);
    lab.until("the failover", || !cluster.state().awaiting_failback.is_empty()).await;
    // The probes of the standby must not delay the failover by more than one `recheck`.
    assert!(
        lab.journal.ms() - start_ms <= (lab.cell.monitor_s().0 + 3) * 1_000,
        "the failover is late"
    );
    lab.set_faults([Fault::Server(Fra), Fault::Server(Iad)]);
    lab.until("the brake", || !cluster.state().held.is_empty()).await;
    lab.set_faults([Fault::Server(Fra)]);
}

fn isolate(lab: &Lab, site: Site) {
    let others = [Fra, Iad, Lon].into_iter().filter(|other| *other != site);
    lab.set_faults(others.flat_map(|other| [Fault::Link(site, other), Fault::Link(other, site)]));
}

async fn power_off(lab: &Lab, site: Site) {
    isolate(lab, site);
    crash(lab, site).await;
}

async fn crash(lab: &Lab, site: Site) {
    for id in lab.cell.layout.nodes_at(site) {
        lab.nodes[&id].crash().await;
    }
}

async fn start(lab: &Lab, site: Site) {
    for id in lab.cell.layout.nodes_at(site) {
        lab.nodes[&id].start().await;
    }
}

async fn drain(lab: &Lab, site: Site) {
    let (target, reason) =
        (OverrideTarget::Region(site.name().parse().unwrap()), "work".to_owned());
    lab.commit(Command::SetOverride(SetOverride {
        target,
        kind: OverrideKind::Drain,
        reason,
        for_ms: Some(DRAIN_MS),
    }))
    .await;
    sleep_ms(2_000).await;
}
