//! Raises the serial of a zone when secondary servers would get other steered answers or signatures than before.

use crate::zones::{Prepared, Zones, has_other_transfers};
use gslb_state::secondaries::RaiseSerials;
use gslb_state::{Command, State};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

/// Signatures are made anew, and place data is loaded, without a change of the state.
const LOOK_ANYWAY: Duration = Duration::from_secs(60);
/// Between two looks: each compiles the steered names.
const PAUSE: Duration = Duration::from_millis(200);

pub(crate) async fn follow(zones: &Arc<Zones>) {
    let mut states = zones.context.cluster.watch();
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        let began = Instant::now();
        let is_done = (state.secondaries.is_empty() && state.transfer_digests.is_empty())
            || raise(zones, &state).await;
        sleep(PAUSE.max(began.elapsed())).await;
        let changed = states.wait_for(|now| !is_done || has_other_transfers(&state, now));
        if matches!(timeout(LOOK_ANYWAY, changed).await, Ok(Err(_))) {
            return;
        }
    }
}

/// False: it is to be tried again.
async fn raise(zones: &Arc<Zones>, state: &Arc<State>) -> bool {
    let (own, state) = (zones.clone(), Arc::clone(state));
    let changed = move || {
        let prepared = Prepared::new(&own, &state)?;
        let apexes = state.apexes().chain(state.transfer_digests.keys());
        let digests = apexes
            .map(|apex| (apex.clone(), prepared.digest(apex).filter(|_| state.has_zone(apex))));
        let changed =
            digests.filter(|(apex, digest)| state.transfer_digests.get(apex) != digest.as_ref());
        Ok::<BTreeMap<_, _>, String>(changed.collect())
    };
    // What cannot be compiled is told where it is to be served.
    let Ok(Ok(digests)) = spawn_blocking(changed).await else { return true };
    digests.is_empty()
        || zones.context.propose_as_leader(Command::RaiseSerials(RaiseSerials { digests })).await
}
