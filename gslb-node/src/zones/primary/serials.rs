//! Raises the serial of a zone when the steered answers or signatures that secondary servers receive have changed.

use crate::zones::{Prepared, Zones, transfers_may_differ};
use gslb_state::secondaries::RaiseSerials;
use gslb_state::{Command, State};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, timeout};

/// Interval between checks while the state does not change. Signatures are renewed, and GeoIP data is loaded, without a
/// state change.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// Minimum pause between checks, because each check compiles the steered names.
const PAUSE: Duration = Duration::from_millis(200);

pub(crate) async fn run(zones: &Arc<Zones>) {
    let mut states = zones.context.cluster.watch();
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        let began = Instant::now();
        let is_done = (state.secondaries.is_empty() && state.transfer_digests.is_empty())
            || raise(zones, &state).await;
        sleep(PAUSE.max(began.elapsed())).await;
        let changed = states.wait_for(|now| !is_done || transfers_may_differ(&state, now));
        if matches!(timeout(POLL_INTERVAL, changed).await, Ok(Err(_))) {
            return;
        }
    }
}

/// Raises the serials of the zones whose transfer digest has changed. Returns false if this must be retried.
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
    // Ignore compile errors here. They are reported when the state is compiled for serving.
    let Ok(Ok(digests)) = spawn_blocking(changed).await else { return true };
    digests.is_empty()
        || zones.context.propose_automatic(Command::RaiseSerials(RaiseSerials { digests })).await
}
