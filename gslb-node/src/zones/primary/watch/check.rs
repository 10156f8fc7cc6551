//! Observes which serials one secondary server has, and advances the cluster's serials if the server is ahead.

use super::Server;
use super::progress::{Observation, Progress, Trigger};
use crate::zones::Zones;
use crate::zones::primary::notify::source_for;
use crate::zones::primary::remote::{CONCURRENT_REQUESTS, PAUSE, Remote, Response, SoaAnswer};
use futures::future::join_all;
use gslb_consensus::raft::Role;
use gslb_model::DnsName;
use gslb_model::zone::is_newer;
use gslb_state::secondaries::{AdvanceSerials, Secondary};
use gslb_state::{Command, SharedMap, State};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// Time that a notified secondary gets to transfer a new serial.
const GRACE: Duration = Duration::from_secs(20);
/// Maximum number of zones in one round. A round reads the members' transfers at most once, and proposes at most one
/// command.
const ROUND_ZONES_MAX: usize = 256;
/// Maximum age of the list of transfers that shows whether a secondary has caught up.
const TRANSFERS_AGE_MAX: Duration = Duration::from_secs(2);

type Round = [(DnsName, Observation)];

pub(super) struct Checker<'a> {
    pub(super) zones: &'a Zones,
    pub(super) server: &'a Server,
    pub(super) secondary: &'a Secondary,
    /// The unicast addresses at which this node answers DNS.
    pub(super) own: &'a [IpAddr],
    pub(super) progress: &'a mut Progress,
}

impl Checker<'_> {
    /// Checks every zone with a `known` serial, and then each zone when its serial changes or its next check is due.
    pub(super) async fn run(mut self, mut known: Arc<SharedMap<DnsName, u32>>, trigger: Trigger) {
        let (mut states, secondary) = (self.zones.context.cluster.watch(), self.secondary);
        self.progress.retain(|apex| secondary.has(apex) && known.contains_key(apex));
        for (apex, serial) in known.iter().filter(|(apex, _)| secondary.has(apex)) {
            self.progress.expect(apex, *serial, trigger, Instant::now());
        }
        self.publish();
        loop {
            let serials = Arc::clone(&states.borrow_and_update().serials);
            self.expect_changes(&known, &serials);
            known = serials;
            self.check_due().await;
            let next = self.progress.schedule.next_due();
            tokio::select! {
                changed = states.changed() => if changed.is_err() { return },
                () = sleep_until(next.unwrap_or_else(Instant::now)), if next.is_some() => {}
            }
        }
    }

    fn expect_changes(&mut self, old: &SharedMap<DnsName, u32>, new: &SharedMap<DnsName, u32>) {
        for changed in old.differing(new) {
            if let Some(serial) = changed.new.filter(|_| self.secondary.has(changed.key)) {
                let trigger = changed.old.map_or(Trigger::Added, |_| Trigger::NewSerial);
                self.progress.expect(changed.key, *serial, trigger, Instant::now());
            }
        }
    }

    fn publish(&self) {
        let (worst, lags) = (self.progress.worst(), self.progress.lags());
        self.zones.findings.lock().set(self.server, worst, lags);
    }

    async fn check_due(&mut self) {
        let (zones, mut round, mut has_due) = (self.zones, Vec::new(), false);
        let (context, now) = (&*zones.context, Instant::now());
        while round.len() < ROUND_ZONES_MAX
            && let Some(apex) = self.progress.schedule.pop_due(now)
        {
            has_due = true;
            if self.secondary.has(&apex) && context.cluster.state().zone(&apex).is_some() {
                round.push((apex, Observation::default()));
            } else {
                self.progress.forget(&apex);
            }
        }
        if !has_due {
            return;
        }
        let remote = self.server.address.map(|address| {
            Remote::new(context, self.secondary, source_for(address.ip(), self.own), address)
        });
        if let Some(remote) = &remote {
            query_serials(remote, &mut round).await;
        }
        // Read the state after the responses, because the secondary may have transferred a change in the meantime.
        let state = context.cluster.state();
        self.add_transfers(&state, &mut round).await;
        self.advance_serials(&state, &round).await;
        let state = context.cluster.state();
        if let Some(remote) = &remote {
            self.notify_again(remote, &state, &mut round).await;
        }
        for (apex, seen) in round {
            let (own, grace) = (serial_of(&state, &apex), self.grace(&state, &apex));
            self.progress.observe(&apex, own, seen, grace, Instant::now());
        }
        self.publish();
    }

    /// Returns the time that the secondary gets for a new serial. Without NOTIFY, it includes a refresh and one retry.
    fn grace(&self, state: &State, apex: &DnsName) -> Duration {
        let soa = state.zone(apex).and_then(|zone| zone.soa());
        let soa = soa.filter(|_| self.server.address.is_none());
        GRACE
            + Duration::from_secs(
                soa.map_or(0, |soa| u64::from(soa.refresh) + u64::from(soa.retry)),
            )
    }

    fn may_advance(&self) -> bool {
        self.zones.context.cluster.status().role == Role::Leader
    }

    /// Returns whether a newer serial at the secondary may come from members that have taken over. Passing that serial
    /// would pull the secondary back to the answers of this side.
    fn may_have_rival(&self, state: &State) -> bool {
        let context = &self.zones.context;
        let is_absent = |id: u64| {
            id != context.node_id()
                && (context.heartbeats.last(id).is_none() || context.heartbeats.is_silent(id))
        };
        state.serving_members().any(|(id, _)| is_absent(id))
            || !context.cluster.takeover_status().conflicts.is_empty()
    }

    /// Returns whether the secondary has the current serial in its first answer. Unless a member has sent that serial,
    /// the secondary has it from a previous primary, possibly with other records.
    fn starts_equal(&self, state: &State, apex: &DnsName, seen: &Observation) -> bool {
        self.progress.is_first_contact(apex)
            && seen.answered_serial() == Some(serial_of(state, apex))
            && !state.is_mirror(apex)
    }

    /// Adds the serials of the last transfers, if the SOA queries leave a question open.
    async fn add_transfers(&self, state: &State, round: &mut Round) {
        let needs_latest = self.may_advance()
            && round.iter().any(|(apex, seen)| self.starts_equal(state, apex, seen));
        if !needs_latest && round.iter().all(|(_, seen)| seen.answered_serial().is_some()) {
            return;
        }
        let age_max = if needs_latest { Duration::ZERO } else { TRANSFERS_AGE_MAX };
        let serials = self.zones.transferred_serials(age_max).await;
        for (apex, seen) in round {
            seen.transferred = serials.get(&(self.server.name.clone(), apex.to_string())).copied();
        }
    }

    /// Advances the serials of the zones that the secondary has from another source. Only the leader proposes this
    /// change, because other members may be behind the secondary themselves.
    async fn advance_serials(&self, state: &State, round: &Round) {
        if !self.may_advance() {
            return;
        }
        let (mut past, may_have_rival) = (BTreeMap::new(), self.may_have_rival(state));
        for (apex, seen) in round {
            if may_have_rival && !self.progress.is_first_contact(apex) {
                continue;
            }
            let Some(theirs) = seen.answered_serial() else { continue };
            let is_foreign = is_newer(theirs, serial_of(state, apex))
                || (self.starts_equal(state, apex, seen) && seen.transferred.is_none());
            if is_foreign && state.serial_past(apex, theirs).is_some() {
                past.insert(apex.clone(), theirs);
            }
        }
        let Some((zone, theirs)) = past.first_key_value() else { return };
        tracing::warn!(
            secondary = self.server.name,
            %zone,
            theirs = *theirs,
            own = serial_of(state, zone),
            zones = past.len(),
            "the secondary has a serial that this cluster did not send: advancing the serial"
        );
        self.zones
            .context
            .propose_automatic(Command::AdvanceSerials(AdvanceSerials { past }))
            .await;
    }

    /// Repeats the NOTIFY for the zones that need it. The response shows why the secondary is behind, and a repaired
    /// secondary catches up without waiting for its refresh timer.
    async fn notify_again(&self, remote: &Remote<'_>, state: &State, round: &mut Round) {
        let Some(address) = self.server.address else { return };
        let target = (self.server.name.clone(), address);
        let was_silent = self.zones.silent().contains(&target);
        let mut needed = Vec::new();
        for (apex, seen) in round {
            let own = serial_of(state, apex);
            let is_behind = seen.serial().is_none_or(|at| at != own && !is_newer(at, own));
            if is_behind || was_silent || seen.soa.is_some_and(|soa| soa.response.rejects_key()) {
                seen.notify = Some(Response::Silent);
                needed.push((&*apex, seen));
            }
        }
        for batch in needed.chunks_mut(CONCURRENT_REQUESTS) {
            let mut requests = Vec::new();
            for (apex, _) in batch.iter() {
                requests.push(remote.notify(apex));
            }
            let responses = join_all(requests).await;
            if responses.iter().all(Result::is_err) {
                return;
            }
            self.zones.silent().remove(&target);
            for ((_, seen), response) in batch.iter_mut().zip(responses) {
                seen.notify = Some(response.unwrap_or(Response::Silent));
            }
            sleep(PAUSE).await;
        }
    }
}

/// Queries the SOA record of each zone. Skips the remaining zones once a whole batch is unanswered.
async fn query_serials(remote: &Remote<'_>, round: &mut Round) {
    for (_, seen) in round.iter_mut() {
        seen.soa = Some(SoaAnswer { response: Response::Silent, serial: None });
    }
    for batch in round.chunks_mut(CONCURRENT_REQUESTS) {
        let mut queries = Vec::new();
        for (apex, _) in batch.iter() {
            queries.push(remote.query_soa(apex));
        }
        let answers = join_all(queries).await;
        if answers.iter().all(|answer| answer.response == Response::Silent) {
            return;
        }
        for ((_, seen), answer) in batch.iter_mut().zip(answers) {
            seen.soa = Some(answer);
        }
        sleep(PAUSE).await;
    }
}

fn serial_of(state: &State, apex: &DnsName) -> u32 {
    state.serials.get(apex).copied().unwrap_or_default()
}
