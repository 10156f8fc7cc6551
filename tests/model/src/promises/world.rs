//! The servers of a plan and a cluster that probes them. Turns each event into verdicts and commands.

use super::plan::{Event, Mode, Plan, SITES, Scope};
use crate::states::{Fixture, fillers};
use gslb_data_path::compile::subtract::{OwnVerdicts, subtracted, without};
use gslb_model::{Config, DnsName, Endpoint, EndpointId, Pool, Target, document};
use gslb_state::addresses::AddressReport;
use gslb_state::command::{
    AcceptBrake, ClearOverride, PassTime, PutConfig, ReportProbes, Resume, SetLoadShedding,
    SetOverride, SetSite, SetWeight, ShiftPool, ShiftTo,
};
use gslb_state::drill::{StartDrill, StopDrill};
use gslb_state::emergency::{CommitEmergency, EmergencyChange, EmergencyView, Submission};
use gslb_state::history::RevertTarget;
use gslb_state::records::{Edit, UpdateRecords};
use gslb_state::sites::ReportUplink;
use gslb_state::{
    Command, Degradation, Envelope, OverrideTarget, Proposal, Reply, Report, Revert, State, Subject,
};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

const HOUR_MS: u64 = 3_600_000;
/// The time between an event and its check, which is enough for a brake to end.
const SETTLING_MS: u64 = 45_000;

pub struct World {
    pub config: Arc<Config>,
    modes: BTreeMap<IpAddr, Mode>,
    pub offline: BTreeSet<String>,
    /// The endpoints whose dynamic records were deleted.
    pub deleted: BTreeSet<EndpointId>,
    /// The emergency changes of a node without a quorum. `None` while there is a quorum.
    pub emergency: Option<Vec<Arc<EmergencyChange>>>,
    /// The commands that succeeded.
    pub commands: Vec<Command>,
    pub fixture: Fixture,
}

/// Returns the addresses of the servers behind an endpoint. The host name `hN.z.example` has two, and the list is empty
/// for an alias to a steered name.
pub fn servers(endpoint: &Endpoint) -> Vec<IpAddr> {
    let number = |host: &DnsName| {
        let label = &host.wire()[1..=host.wire()[0].into()];
        str::from_utf8(label.strip_prefix(b"h")?).ok()?.parse::<u8>().ok()
    };
    match &endpoint.target {
        Target::Address(address) => vec![*address],
        Target::Alias(host) => number(host)
            .into_iter()
            .flat_map(|at| [1, 2].map(|last| [198, 18, at, last].into()))
            .collect(),
    }
}

impl Scope {
    pub fn covers(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let ids = [pool.id.as_str(), endpoint.physical_region().as_str(), endpoint.id.as_str()];
        let mut pairs = [&self.pool, &self.site, &self.endpoint].into_iter().zip(ids);
        pairs.all(|(wanted, id)| wanted.as_ref().is_none_or(|it| it == id))
    }

    fn target(&self) -> Option<OverrideTarget> {
        Some(match (id(&self.endpoint), id(&self.pool)) {
            (Some(endpoint), _) => OverrideTarget::Endpoint(endpoint),
            (None, Some(pool)) => OverrideTarget::Pool(pool, id(&self.site)?),
            (None, None) => OverrideTarget::Region(id(&self.site)?),
        })
    }
}

fn id<T: std::str::FromStr>(text: &Option<String>) -> Option<T> {
    text.as_ref()?.parse().ok()
}

fn reason() -> String {
    "test".to_owned()
}

impl World {
    /// Fails if the traffic file is invalid.
    pub fn new(plan: &Plan) -> Result<Self, String> {
        let text = plan.text() + &if plan.is_ranked { fillers() } else { String::new() };
        let read = document::read_new(&text, None, &|path| Err(path.to_owned()))
            .map_err(|errors| errors.to_string())?;
        if let Some(error) = read.strict_errors.first() {
            return Err(error.to_string());
        }
        let config = Arc::new(read.config);
        let (modes, offline, deleted, emergency, commands) = Default::default();
        let mut world =
            Self { config, modes, offline, deleted, emergency, commands, fixture: Fixture::new(3) };
        world.fixture.state.generation = plan.generation;
        for (node, site) in (1..=3).zip(SITES) {
            world.send(Command::SetSite(SetSite { node, site: site.to_owned() }));
        }
        world.send(Command::PutConfig(PutConfig::new(Arc::clone(&world.config))));
        world.repair();
        // A node refuses to flatten a fence that is several aliases away, and an alias must have a target.
        let (state, flattened) =
            (&world.fixture.state, world.config.pools_answered_with_addresses());
        let is_valid = |(pool, it): (&Arc<Pool>, &Endpoint)| match &it.target {
            Target::Alias(host) if servers(it).is_empty() => {
                state.config.names.contains_key(host)
                    && !(flattened.contains(&pool.id) && state.is_fenced(host))
            }
            Target::Alias(_) => pool.flatten,
            Target::Address(_) => true,
        };
        let is_valid = state.config.endpoints().all(is_valid);
        is_valid.then_some(world).ok_or_else(|| {
"an alias must be a steered name, or hN.z.example in a pool with `flatten`; a fence cannot be flattened".to_owned()})
    }

    pub fn committed(&self) -> &State {
        &self.fixture.state
    }

    /// Returns the state that the node serves, if `committed` is its copy of the committed state.
    pub fn served(&self, committed: State) -> Arc<State> {
        let Some(changes) = &self.emergency else { return Arc::new(committed) };
        let state = EmergencyView::new(&Arc::new(committed), changes, self.fixture.now_ms).state;
        without(&state, &subtracted(&state, &self.own_verdicts(), self.fixture.now_ms))
    }

    pub fn mode(&self, address: IpAddr) -> Mode {
        self.modes.get(&address).copied().unwrap_or(Mode::Healthy)
    }

    pub fn play(&mut self, event: &Event) {
        self.start(event);
        self.settle();
    }

    pub fn start(&mut self, event: &Event) {
        if let Some(command) = self.command_for(event) {
            self.send(command);
        }
        self.report();
    }

    pub fn settle(&mut self) {
        self.pass(SETTLING_MS);
    }

    /// Changes the servers, or returns the command that makes the change.
    pub fn command_for(&mut self, event: &Event) -> Option<Command> {
        let (config, reason) = (Arc::clone(&self.config), reason());
        match event {
            Event::Set(scope, mode) => {
                let covered = config
                    .endpoints()
                    .filter(|(pool, it)| scope.covers(pool, it) && pool.is_monitored(it));
                let all = covered.flat_map(|(_, it)| servers(it));
                let all = all.filter(|it| scope.is_ipv4.is_none_or(|v4| v4 == it.is_ipv4()));
                let count = if scope.endpoint.is_some() { 1 } else { usize::MAX };
                self.modes.extend(all.take(count).map(|it| (it, *mode)));
            }
            Event::Override(scope, kind) => {
                let (target, for_ms) = (scope.target()?, Some(HOUR_MS));
                return Some(match *kind {
                    Some(kind) => {
                        Command::SetOverride(SetOverride { target, kind, reason, for_ms })
                    }
                    None => Command::ClearOverride(ClearOverride { target, reason }),
                });
            }
            Event::Wait | Event::Briefly(_) | Event::Expect(_) => {}
            _ if self.emergency.is_some() => {}
            Event::LoseQuorum => self.emergency = Some(Vec::new()),
            Event::DeleteAddresses(scope) => self.publish(scope, false),
            Event::Uplink(scope, is_up) => {
                // One site at a time loses its uplink. The last site has no node that could notice.
                self.offline =
                    scope.site.iter().filter(|it| !is_up && *it != SITES[3]).cloned().collect();
                for (node, site) in (1..=3).zip(SITES) {
                    self.send(Command::ReportUplink(ReportUplink {
                        node,
                        is_up: Some(!self.offline.contains(site)),
                    }));
                }
            }
            Event::StopDrills => {
                for id in self.committed().drills.running.clone().into_keys() {
                    self.send(Command::StopDrill(StopDrill {
                        id,
                        ramp: false,
                        reason: reason.clone(),
                    }));
                }
            }
            Event::Failback => {
                for (pool, region) in
                    BTreeMap::clone(&self.committed().awaiting_failback).into_keys()
                {
                    self.send(Command::Resume(Resume {
                        app: None,
                        region,
                        pool: Some(pool),
                        reason: reason.clone(),
                    }));
                }
            }
            other => return self.setting(other),
        }
        None
    }

    fn setting(&self, event: &Event) -> Option<Command> {
        let reason = reason();
        Some(match *event {
            Event::Weight(Scope { ref site, ref pool, .. }, weight) => {
                Command::SetWeight(SetWeight {
                    region: id(site)?,
                    pool: id(pool),
                    weight,
                    reason,
                    dial: true,
                    limit: None,
                    app: None,
                    earlier: Vec::new(),
                })
            }
            Event::Drill(Scope { ref site, ref pool, .. }, is_slow) => {
                let (region, pool, ramp_ms) =
                    (id(site)?, id(pool), if is_slow { 2 * SETTLING_MS } else { 0 });
                Command::StartDrill(StartDrill {
                    region,
                    pool,
                    for_ms: HOUR_MS,
                    ramp_ms,
                    abort_if: None,
                    reason,
                    due: None,
                    app: None,
                })
            }
            Event::Shed(Scope { ref site, .. }, kept) => {
                let kept = id(site).into_iter().map(|region| (region, kept)).collect();
                Command::SetLoadShedding(SetLoadShedding {
                    kept,
                    reason,
                    manual_shares: BTreeMap::new(),
                })
            }
            Event::Shift(ref scope, per_mille) => {
                let (pool, to) =
                    (id(&scope.pool)?, ShiftTo::Share { per_mille, for_ms: Some(HOUR_MS) });
                let name = self.config.names.values().find(|it| it.uses_pool(&pool))?.name.clone();
                Command::ShiftPool(ShiftPool { name, pool, to, reason })
            }
            Event::Unfreeze => {
                let pool = self
                    .config
                    .pools
                    .keys()
                    .find(|id| self.committed().brakes.since(id).is_some())?
                    .clone();
                Command::AcceptBrake(AcceptBrake { pool, reason })
            }
            _ => {
                let mut revisions = self.committed().inverses.iter().map(|it| it.revision);
                let to = RevertTarget::Undo(
                    revisions.rfind(|it| self.committed().is_traffic_change(*it))?,
                );
                Command::Revert(Revert { to, expect: None, reason, overrules: false })
            }
        })
    }

    /// Restores the quorum, repairs all servers, ends all settings and fails back.
    pub fn repair(&mut self) {
        for change in self.emergency.take().unwrap_or_default() {
            self.send(Command::CommitEmergency(CommitEmergency {
                change: Box::new(EmergencyChange::clone(&change)),
            }));
        }
        self.modes.clear();
        self.publish(&Scope::default(), true);
        self.command_for(&Event::Uplink(Scope::default(), true));
        self.play(&Event::Shed(Scope::default(), 0));
        self.pass(2 * HOUR_MS);
        for ((pool, region), _) in Arc::clone(&self.committed().weights).iter() {
            self.send(Command::SetWeight(SetWeight {
                region,
                pool,
                weight: None,
                reason: reason(),
                dial: true,
                limit: None,
                app: None,
                earlier: Vec::new(),
            }));
        }
        self.command_for(&Event::Failback);
        self.pass(HOUR_MS);
    }

    /// Adds or deletes the dynamic records behind the host names in a scope.
    fn publish(&mut self, scope: &Scope, exists: bool) {
        let mut edits = Vec::new();
        for (_, endpoint) in self.config.endpoints().filter(|(pool, it)| scope.covers(pool, it)) {
            let Target::Alias(host) = &endpoint.target else { continue };
            for address in servers(endpoint) {
                let (IpAddr::V4(v4), name) = (address, DnsName::clone(host)) else { continue };
                edits.push(match exists {
                    true => Edit::Add { name, rtype: 1, ttl: 60, data: v4.octets().into() },
                    false => Edit::Remove { name, rtype: None, data: None },
                });
                self.deleted.insert(endpoint.id.clone());
            }
        }
        self.deleted.retain(|_| !exists);
        let (zone, conditions) = ("z.example".parse().unwrap(), Vec::new());
        self.send(Command::UpdateRecords(UpdateRecords {
            zone,
            conditions,
            edits,
            is_dns_update: false,
            reason: reason(),
        }));
    }

    /// Returns the result of probing each endpoint, and each address behind a flattened host name.
    fn probes(&self) -> Vec<(Subject, Mode)> {
        let state = self.committed();
        let monitored = self.config.endpoints().filter(|(pool, it)| pool.is_monitored(it));
        let whole = monitored.map(|(_, it)| {
            let best =
                state.answer_addresses(it).into_iter().flatten().map(|at| self.mode(at)).min();
            let fenced = state
                .alias_of(it)
                .filter(|host| state.is_fenced(host))
                .and_then(|it| state.addresses_of(it));
            let best = best.or_else(|| fenced?.into_iter().map(|at| self.mode(at)).min());
            (Subject::from(&it.id), best.unwrap_or(Mode::Missing))
        });
        let each = state.probed_addresses().into_iter();
        whole
            .chain(each.flat_map(|(id, all)| {
                all.into_iter().map(move |it| (Subject::at(&id, it), self.mode(it)))
            }))
            .collect()
    }

    fn own_verdicts(&self) -> OwnVerdicts {
        self.probes().into_iter().map(|(subject, mode)| (subject, mode < Mode::Missing)).collect()
    }

    pub fn report(&mut self) {
        for node in 1..=if self.emergency.is_some() { 0 } else { 3 } {
            let (mut changes, mut addresses) = (Vec::new(), Vec::new());
            let (mut confirmed, mut degraded) = (BTreeSet::new(), BTreeMap::new());
            for (Subject { endpoint, address }, mode) in self.probes() {
                let up = mode < Mode::Missing;
                if let Some(address) = address {
                    addresses.push(AddressReport { endpoint, address, up, reason: reason() });
                    continue;
                }
                changes.push((endpoint.clone(), up, reason()));
                match mode {
                    Mode::Errors => _ = degraded.insert(endpoint, Degradation::RequestErrors),
                    Mode::Flaky => _ = degraded.insert(endpoint, Degradation::FailedProbes),
                    Mode::Refusing => _ = confirmed.insert(endpoint),
                    Mode::Healthy | Mode::Missing => {}
                }
            }
            let report = Report { node, incarnation: 1, seq: self.committed().index, changes };
            let report = ReportProbes {
                degraded,
                ..ReportProbes::new(self.committed(), report, confirmed, addresses)
            };
            assert!(self.send(Command::ReportProbes(report)));
        }
    }

    fn pass(&mut self, ms: u64) {
        self.fixture.now_ms += ms;
        self.send(Command::PassTime(PassTime {}));
    }

    /// Applies a command as an admin who accepts every finding. Returns whether it succeeded.
    fn send(&mut self, command: Command) -> bool {
        let has_own_flag = matches!(command, Command::PutConfig(_) | Command::Revert(_));
        let override_safety = (command.moves_traffic() && !has_own_flag).then(reason);
        let proposal = Proposal { override_safety, ..command.into() };
        let Some(changes) = &self.emergency else {
            let is_done = matches!(self.fixture.apply(&proposal), Reply::Done { .. });
            self.commands.extend(is_done.then_some(proposal.command));
            return is_done;
        };
        let (stamp_ms, own_verdicts) = (self.fixture.now_ms, &self.own_verdicts());
        let envelope = &Envelope {
            client: 0,
            seq: stamp_ms,
            actor: "ann".to_owned(),
            caller: None,
            stamp_ms,
            proposal,
        };
        let view = EmergencyView::new(&Arc::new(self.committed().clone()), changes, stamp_ms);
        let accepted = view.accept(Submission {
            envelope,
            node: 1,
            node_name: "n1",
            own_verdicts,
            recent_requests: &[],
        });
        accepted.map(|change| self.emergency.get_or_insert_default().push(Arc::new(change))).is_ok()
    }
}
