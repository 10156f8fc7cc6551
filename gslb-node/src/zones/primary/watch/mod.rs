//! Checks that the secondary servers follow. Every member runs the checks, so `status` is complete on each of them.
//!
//! ```text
//! new serial, new key or timer -> check: SOA query, else the members' transfers; NOTIFY again if behind
//!                                   |-> progress: up to date, waiting or a problem -> findings: warning, metric
//!                                   `-> leader: a serial from another source -> AdvanceSerials
//! refused request -> requests: the cause in a warning
//! ```

mod check;
mod findings;
mod progress;
mod requests;

pub(in crate::zones) use findings::Findings;
pub(in crate::zones) use requests::SecondaryRequests;

use crate::zones::Zones;
use check::Checker;
use futures::future::join_all;
use gslb_state::State;
use gslb_state::secondaries::{Secondaries, Secondary};
use gslb_state::tsig::TsigKeys;
use progress::{Progress, Trigger};
use std::collections::BTreeMap;
use std::future::pending;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

/// One server of a secondary.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Server {
    name: String,
    /// The NOTIFY address. `None` if the secondary has no such address.
    address: Option<SocketAddr>,
}

/// Checks all secondaries until the node stops. `own` lists the unicast addresses at which this node answers DNS.
pub(crate) async fn watch_secondaries(zones: Arc<Zones>, own: Vec<IpAddr>) {
    let mut states = zones.context.cluster.watch();
    let mut all = BTreeMap::<Server, Progress>::new();
    let mut previous = Arc::clone(&states.borrow().secondaries);
    loop {
        let (secondaries, keys, serials) = {
            let state = states.borrow_and_update();
            (state.secondaries.clone(), state.tsig_keys.clone(), state.serials.clone())
        };
        let mut kept = std::mem::take(&mut all);
        for (name, secondary) in secondaries.iter() {
            for server in servers(name, secondary) {
                let progress = kept.remove(&server).unwrap_or_default();
                all.entry(server).or_insert(progress);
            }
        }
        zones.findings.lock().retain(|server| all.contains_key(server));
        zones.secondary_requests.lock().forget_removed(&secondaries);
        let mut checkers = Vec::new();
        for (server, progress) in &mut all {
            let Some(secondary) = secondaries.get(&server.name) else { continue };
            let is_added = !previous.contains_key(&server.name);
            let trigger = if is_added { Trigger::Added } else { Trigger::Routine };
            let checker = Checker { zones: &zones, server, secondary, own: &own, progress };
            checkers.push(checker.run(Arc::clone(&serials), trigger));
        }
        previous = Arc::clone(&secondaries);
        let check = async {
            join_all(checkers).await;
            pending::<()>().await;
        };
        let changed = async {
            states.wait_for(|now| settings_differ(&secondaries, &keys, now)).await.is_ok()
        };
        tokio::select! {
            () = check => {}
            is_running = changed => if !is_running { return },
        }
    }
}

fn servers(name: &str, secondary: &Secondary) -> Vec<Server> {
    let addresses = secondary.notify.iter().copied().map(Some);
    let addresses = addresses.chain(secondary.notify.is_empty().then_some(None));
    addresses.map(|address| Server { name: name.to_owned(), address }).collect()
}

/// Returns whether the secondaries or their keys have changed in `new`.
fn settings_differ(secondaries: &Arc<Secondaries>, keys: &TsigKeys, new: &State) -> bool {
    let mut used = secondaries.values().filter_map(|secondary| secondary.key.as_ref());
    *secondaries != new.secondaries || used.any(|key| keys.get(key) != new.tsig_keys.get(key))
}
