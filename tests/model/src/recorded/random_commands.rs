//! Draws failures and operators' commands for any configuration.

use gslb_model::{AppId, Endpoint, Pool, RegionId, Target};
use gslb_state::addresses::AddressReport;
use gslb_state::command::{
    AcceptBrake, ClearOverride, ExpireProbingNode, PutNode, ReportProbes, Resume, SetOverride,
    SetWeight, Switchover,
};
use gslb_state::drill::StartDrill;
use gslb_state::health::{PauseProbes, PutServerShares, Relearn};
use gslb_state::history::RevertTarget;
use gslb_state::hosts::PutHosts;
use gslb_state::nodes::{Budget, ReadmitNode, ReportBudget};
use gslb_state::secondaries::RaiseSerials;
use gslb_state::sites::{MarkSilent, ReportUplink, SetContinent};
use gslb_state::{
    Command, Continent, Credential, Degradation, NodeRecord, NoteClockLead, NoteCredentials,
    OverrideKind, OverrideTarget, ProbingNode, Report, Revert, State,
};
use gslb_tools::random::{Random, one_in, pick};

pub(super) fn choose<T>(random: &mut Random, from: impl IntoIterator<Item = T>) -> Option<T> {
    let mut all = Vec::from_iter(from);
    (!all.is_empty()).then(|| all.swap_remove(random.below(all.len())))
}

/// Returns the commands of one event, or `None` if the state has no target for the drawn event.
pub(super) fn event(random: &mut Random, state: &State) -> Option<Vec<Command>> {
    let (pool, endpoint) = choose(random, state.config.endpoints())?;
    let (region, reason) = (endpoint.region.clone(), "test".to_owned());
    let in_pool = one_in(random, 2).then(|| pool.id.clone());
    let app = state
        .apps
        .owner_of_pool(&pool.id)
        .filter(|_| in_pool.is_none() && one_in(random, 2))
        .cloned();
    Some(vec![match random.below(34) {
        0..=2 => {
            let kind = pick(
                random,
                &[OverrideKind::Drain, OverrideKind::ForceDown, OverrideKind::ForceUp],
            );
            let target = target(random, pool, endpoint);
            Command::SetOverride(SetOverride { target, kind, reason, for_ms: Some(60_000) })
        }
        3 => {
            let target = choose(random, state.overrides.keys())?.clone();
            Command::ClearOverride(ClearOverride { target, reason })
        }
        4 | 16 => {
            let weight = pick(random, &[None, Some(0), Some(40)]);
            let dial = weight.is_some() && one_in(random, 2);
            Command::SetWeight(SetWeight {
                pool: in_pool,
                dial,
                app,
                ..SetWeight::new(region, weight)
            })
        }
        5 | 6 => {
            let (pool, region) = choose(random, state.awaiting_failback.keys())?.clone();
            let (pool, as_standby) = (in_pool.and(Some(pool)), one_in(random, 4));
            Command::Resume(Resume { region, pool, reason, app, as_standby })
        }
        7 => {
            let names =
                state.config.names.values().filter(|it| state.has_manual_failback(&it.pool));
            Command::Switchover(Switchover {
                name: choose(random, names)?.name.clone(),
                region,
                reason,
            })
        }
        8 => {
            let pool = choose(random, state.brakes.pools.keys())?.clone();
            Command::AcceptBrake(AcceptBrake { pool, reason })
        }
        9 => {
            let (ramp_ms, (abort_if, due)) = (pick(random, &[0, 10_000]), Default::default());
            Command::StartDrill(StartDrill {
                region,
                pool: in_pool,
                for_ms: 60_000,
                ramp_ms,
                abort_if,
                reason,
                due,
                app,
            })
        }
        10 if one_in(random, 3) => relearn(random, region, app),
        10 => Command::PauseProbes(PauseProbes { region, for_ms: Some(60_000), reason, app }),
        11 | 12 => undo(random, state)?,
        13 => housekeeping(random, state, endpoint)?,
        14 | 15 | 17 => network(random, state)?,
        _ => return Some(reports(random, state, pool, endpoint)),
    }])
}

fn relearn(random: &mut Random, region: RegionId, app: Option<AppId>) -> Command {
    let clear = one_in(random, 3);
    Command::Relearn(Relearn { region, pool: None, app, reason: "test".to_owned(), clear })
}

fn target(random: &mut Random, pool: &Pool, endpoint: &Endpoint) -> OverrideTarget {
    match random.below(3) {
        0 => OverrideTarget::Endpoint(endpoint.id.clone()),
        1 => OverrideTarget::Pool(pool.id.clone(), endpoint.region.clone()),
        _ => OverrideTarget::Region(endpoint.region.clone()),
    }
}

/// Returns new addresses of host names, or a change of a node's connectivity.
fn network(random: &mut Random, state: &State) -> Option<Command> {
    let node = *choose(random, state.nodes.keys())?;
    let mut hosts = std::collections::BTreeMap::new();
    for (number, (_, endpoint)) in (1..).zip(state.config.endpoints()) {
        if let Target::Alias(host) = &endpoint.target
            && host.to_string().contains(".cloud.")
        {
            let all = ["198.18.1.", "198.18.2.", "2001:db8:1::"]
                .into_iter()
                .filter(|_| !one_in(random, 3));
            hosts.insert(
                host.clone(),
                Some(all.map(|it| format!("{it}{number}").parse().unwrap()).collect()),
            );
        }
    }
    Some(match random.below(6) {
        4 | 5 => {
            let &ProbingNode { incarnation, seq, .. } = state.health.probing_nodes.get(&node)?;
            Command::ExpireProbingNode(ExpireProbingNode { node, incarnation, seq })
        }
        0..=2 if !hosts.is_empty() => Command::PutHosts(PutHosts { hosts }),
        0 => Command::MarkSilent(MarkSilent { node }),
        1 => Command::SetContinent(SetContinent {
            node,
            continent: Some(pick(random, &[Continent::Europe, Continent::Asia])),
        }),
        _ => Command::ReportUplink(ReportUplink { node, is_up: Some(one_in(random, 2)) }),
    })
}

/// Returns an undo, or the command to which it resolves.
fn undo(random: &mut Random, state: &State) -> Option<Command> {
    let applied = state.applied.iter().skip(1).map(|it| it.revision);
    let revision = choose(random, state.inverses.iter().map(|it| it.revision).chain(applied))?;
    let (to, reason) = (RevertTarget::Undo(revision), "test".to_owned());
    let undo = Command::Revert(Revert { to, expect: None, reason, overrules: false });
    match state.resolved(&undo.clone().into()) {
        Ok(Some(resolved)) if resolved.command.changes_overrides() && one_in(random, 2) => {
            Some(resolved.command)
        }
        _ => Some(undo),
    }
}

/// Returns one of the commands that no unit test of the state sends.
fn housekeeping(random: &mut Random, state: &State, endpoint: &Endpoint) -> Option<Command> {
    let (node, number) = (random.below(4) as u64, pick(random, &[None, Some(0), Some(40)]));
    Some(match random.below(7) {
        0 => Command::PutServerShares(PutServerShares {
            shares: [(endpoint.id.clone(), number)].into(),
        }),
        1 => {
            let zone = choose(random, state.config.zones.keys())?.clone();
            Command::RaiseSerials(RaiseSerials {
                digests: [(zone, number.map(|it| [it; 32]))].into(),
                answers: Vec::new(),
            })
        }
        2 => {
            let budget = Budget { memory_bytes: 1 << 30, cpu_ms: 60_000, fixed_bytes: 0 };
            Command::ReportBudget(ReportBudget { node, budget })
        }
        3 => Command::ReadmitNode(ReadmitNode {
            id: node,
            directory: "lost".to_owned(),
            reason: "test".to_owned(),
        }),
        5 => Command::PutNode(PutNode {
            id: node,
            record: NodeRecord { api: "moved:1".to_owned(), ..state.nodes.get(&node)?.clone() },
        }),
        4 => Command::NoteClockLead(NoteClockLead { lead_ms: node * 60_000 }),
        _ => {
            let users = state.access.users.keys().map(String::as_str).chain(["admin"]);
            let users = users.map(|name| (Credential::Certificate(name.to_owned()), node));
            let tokens = state.access.tokens.iter().map(|(name, it)| {
                (Credential::Token(name.clone()), it.expires_ms.unwrap_or(0) / 1_000)
            });
            Command::NoteCredentials(NoteCredentials { used: users.chain(tokens).collect() })
        }
    })
}

/// Returns the reports of most nodes on an endpoint, its region or its pool.
fn reports(random: &mut Random, state: &State, pool: &Pool, endpoint: &Endpoint) -> Vec<Command> {
    let (extent, is_one_family) = (random.below(6), one_in(random, 3));
    let is_ipv6 =
        |it: &Endpoint| matches!(it.target, Target::Address(address) if address.is_ipv6());
    let affected = state.config.endpoints().filter(|(of, other)| match extent {
        _ if is_one_family && is_ipv6(other) != is_ipv6(endpoint) => false,
        0 => other.id == endpoint.id,
        1..=3 => other.region == endpoint.region,
        _ => of.id == pool.id,
    });
    let ids = Vec::from_iter(affected.map(|(_, it)| it.id.clone()));
    let works = state.health.agreed.get(&endpoint.id).is_some_and(|it| it.up)
        && !state.held.contains_key(&endpoint.id);
    let up = if works { one_in(random, 4) } else { !one_in(random, 8) };
    let causes = [
        Degradation::Cooldown,
        Degradation::RequestErrors,
        Degradation::SlowProbes,
        Degradation::FailedProbes,
    ];
    let degraded = (up && one_in(random, 2)).then(|| pick(random, &causes).into());
    let is_confirmed = !up && one_in(random, 2);
    let mut addresses = Vec::new();
    for (endpoint, all) in state.probed_addresses().into_iter().filter(|(id, _)| ids.contains(id)) {
        for address in all.into_iter().filter(|_| !one_in(random, 3)) {
            let (endpoint, reason) = (endpoint.clone(), String::new());
            addresses.push(AddressReport { endpoint, address, up, reason, degraded });
        }
    }
    let report = |&node: &u64| {
        let last = state.health.probing_nodes.get(&node);
        let (incarnation, seq) = last.map_or((1, 1), |it| (it.incarnation, it.seq + 1));
        let changes = ids.iter().map(|id| (id.clone(), up, String::new())).collect();
        let confirmed = ids.iter().filter(|_| is_confirmed).cloned().collect();
        let report = Report { node, incarnation, seq, changes };
        Command::ReportProbes(ReportProbes {
            degraded: ids.iter().filter_map(|id| Some((id.clone(), degraded?))).collect(),
            ..ReportProbes::new(state, report, confirmed, addresses.clone())
        })
    };
    state.nodes.keys().filter(|_| !one_in(random, 8)).map(report).collect()
}
