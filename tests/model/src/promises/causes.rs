//! Checks that moves are explained only by causes that the plan has injected.

use super::holds::Row;
use super::judge::Promise;
use super::plan::Mode;
use super::run::{Run, Violation, require};
use super::servers::{Client, Server, Truth};
use gslb_data_path::compile::{Cause, Reason};
use gslb_data_path::outlook::moved;
use gslb_model::DnsName;
use gslb_state::State;

impl Run {
    pub(super) fn check_causes(&mut self) -> Result<(), Violation> {
        let state = &self.world.served();
        for entry in moved(state) {
            let servers =
                Vec::from_iter(entry.names.iter().flat_map(|name| self.servers(state, name)));
            // A pause or a broken network keeps a failure that has ended, and so does a standby that is held.
            let is_outdated = |server: &Server<'_>| {
                server.is_paused || server.held == Some(Row::RecoveredStandby)
            };
            if self.world.own_network().is_some() || servers.iter().any(is_outdated) {
                continue;
            }
            let is_true = |cause| servers.iter().any(|it| is_injected(state, cause, it));
            let is_explained = !entry.causes.is_empty() && entry.causes.iter().all(is_true);
            require(is_explained, Promise::TrueCause, || format!("{entry:?}"))?;
            self.reasons.extend(entry.causes.iter().map(|it| it.reason));
        }
        Ok(())
    }

    /// Returns the servers that any client of a name may get.
    pub fn servers<'w>(&'w self, settings: &'w State, name: &DnsName) -> Vec<Server<'w>> {
        let of = |client| {
            Truth { world: &self.world, settings, client }
                .servers(&self.world.config.names[name], false)
        };
        [Client::American, Client::Office].map(of).concat()
    }
}

fn is_injected(state: &State, cause: &Cause<'_>, server: &Server<'_>) -> bool {
    let key = (cause.pool.clone(), cause.region.clone());
    server.any(|step| step.endpoint.id == *cause.endpoint)
        && match cause.reason {
            Reason::TakenOut => server.is_drained || server.has_expired_drain,
            // A host name without addresses cannot pass its checks again.
            Reason::Failed => server.mode >= Mode::Missing || server.is_deleted,
            Reason::Uplink => server.is_offline,
            Reason::NoAddress => server.is_deleted,
            Reason::Drill => server.is_drilled,
            Reason::ZeroWeight => server.is_turned_off,
            Reason::Degraded => (Mode::Slow..=Mode::Rejecting).contains(&server.mode),
            Reason::FailedRequests => state.error_shares.contains_key(&key),
            Reason::DrillRamp => state.drills.running.values().any(|it| it.region == key.1),
            Reason::Capacity => state.load_shedding.contains_key(&key.1),
            Reason::SlowStart => state.slow_starts.contains_key(&key),
            Reason::AwaitsFailback | Reason::HeldBack => server.any(|step| step.is_manual()),
            Reason::NoVerdictYet
            | Reason::AliasLoop
            | Reason::Unreachable(_)
            | Reason::PathCooldown(_) => false,
        }
}
