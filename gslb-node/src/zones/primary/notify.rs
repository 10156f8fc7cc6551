//! Notifies secondary servers of new serials (RFC 1996).
//!
//! Every member sends a NOTIFY once it serves the serial itself, because a secondary accepts a NOTIFY only from its
//! configured primaries and then queries them immediately.

use super::remote::{CONCURRENT_REQUESTS, PAUSE, Remote};
use crate::zones::Zones;
use crate::zones::schedule::Schedule;
use futures::future::join_all;
use gslb_model::DnsName;
use gslb_state::secondaries::Secondary;
use gslb_state::{SharedMap, State};
use std::collections::BTreeMap;
use std::future::pending;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// Maximum number of attempts per NOTIFY. The pauses double from one second, for about eight minutes in total.
const ATTEMPTS_MAX: u32 = 10;
/// Number of completely unanswered rounds of NOTIFY messages after which `status` warns about the secondary.
const ROUNDS_UNTIL_WARNING: u32 = 3;

/// Notifies all secondaries of new serials until the node stops. `own` lists the unicast addresses at which this node
/// answers DNS.
pub(crate) async fn notify_secondaries(zones: Arc<Zones>, own: Vec<IpAddr>) {
    let mut states = zones.context.cluster.watch();
    loop {
        let secondaries = Arc::clone(&states.borrow_and_update().secondaries);
        zones.silent().clear();
        let mut targets = Vec::new();
        for (name, secondary) in secondaries.iter() {
            for address in secondary.notify.iter().copied() {
                let source = source_for(address.ip(), &own);
                targets.push(Target { zones: &zones, name, secondary, address, source }.follow());
            }
        }
        let follow = async {
            join_all(targets).await;
            pending::<()>().await;
        };
        let changed =
            async { states.wait_for(|state| state.secondaries != secondaries).await.is_ok() };
        tokio::select! {
            () = follow => {}
            is_running = changed => if !is_running { return },
        }
    }
}

/// Returns the source address for a request to `target`. Other servers recognize this node by the address at which it
/// answers DNS.
pub(in crate::zones) fn source_for(target: IpAddr, own: &[IpAddr]) -> IpAddr {
    let reaches = |own: &&IpAddr| {
        own.is_ipv4() == target.is_ipv4() && (target.is_loopback() || !own.is_loopback())
    };
    let any =
        if target.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    own.iter().find(reaches).copied().unwrap_or(any)
}

struct Target<'a> {
    zones: &'a Zones,
    name: &'a str,
    secondary: &'a Secondary,
    address: SocketAddr,
    source: IpAddr,
}

/// The zones whose NOTIFY has not been answered.
#[derive(Default)]
struct PendingNotifies {
    schedule: Schedule,
    /// Number of unanswered attempts for each zone.
    tries: BTreeMap<DnsName, u32>,
}

impl Target<'_> {
    async fn follow(self) {
        let (mut states, mut served) =
            (self.zones.context.cluster.watch(), self.zones.context.served.clone());
        let mut known = Arc::<SharedMap<DnsName, u32>>::default();
        let (mut pending_zones, mut silent_rounds) = (PendingNotifies::default(), 0);
        loop {
            let state = Arc::clone(&states.borrow_and_update());
            if served.wait_for(|served| *served >= state.revision()).await.is_err() {
                return;
            }
            for serial in known.differing(&state.serials) {
                if serial.new.is_some() && self.secondary.has(serial.key) {
                    pending_zones.schedule.set(serial.key, Instant::now());
                    pending_zones.tries.remove(serial.key);
                }
            }
            known = Arc::clone(&state.serials);
            self.send_due(&state, &mut pending_zones, &mut silent_rounds).await;
            let next = pending_zones.schedule.next_due();
            tokio::select! {
                changed = states.changed() => if changed.is_err() { return },
                () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
            }
        }
    }

    async fn send_due(
        &self,
        state: &State,
        pending_zones: &mut PendingNotifies,
        silent_rounds: &mut u32,
    ) {
        let mut due = Vec::new();
        while due.len() < CONCURRENT_REQUESTS
            && let Some(apex) = pending_zones.schedule.pop_due(Instant::now())
        {
            if state.zone(&apex).is_some() {
                due.push(apex);
            } else {
                pending_zones.tries.remove(&apex);
            }
        }
        if due.is_empty() {
            return;
        }
        let remote = Remote::new(&self.zones.context, self.secondary, self.source, self.address);
        // Any response ends the retries, even a refusal (RFC 1996 3.6). `watch` reports the refusals that matter.
        let sent = join_all(due.iter().map(|apex| remote.notify(apex))).await;
        let target = (self.name.to_owned(), self.address);
        match sent.first() {
            Some(Err(error)) if sent.iter().all(Result::is_err) => {
                *silent_rounds = silent_rounds.saturating_add(1);
                if *silent_rounds >= ROUNDS_UNTIL_WARNING && self.zones.silent().insert(target) {
                    tracing::warn!(secondary = self.name, address = %self.address, %error, "NOTIFY is not answered");
                }
            }
            _ => {
                *silent_rounds = 0;
                self.zones.silent().remove(&target);
            }
        }
        for (apex, sent) in due.into_iter().zip(sent) {
            let tries = pending_zones.tries.remove(&apex).unwrap_or(0) + 1;
            if sent.is_err() && tries < ATTEMPTS_MAX {
                let due = Instant::now() + Duration::from_secs(1 << (tries - 1));
                pending_zones.schedule.set(&apex, due);
                pending_zones.tries.insert(apex, tries);
            }
        }
        sleep(PAUSE).await;
    }
}
