//! The leader task for DNSSEC. It takes the key steps that must wait until older answers have expired from resolver
//! caches. Examples are allowing the DS record at the parent zone and advancing a rollover.

use super::Dnssec;
use super::clock_jumps::WaitClock;
use super::disable::disable_steps;
use super::kept_keys::releases;
use super::key_generation::{new_key, seal_for_one};
use super::steps::steps;
use crate::context::Context;
use crate::context::reports::{Reports, known_nodes};
use crate::tsig;
use gslb_api::{NodeStatus, ParentLine};
use gslb_data_path::compile::signing::key_tag;
use gslb_model::DnsName;
use gslb_state::dnssec::{ConfirmDs, SetZoneSigning, SignedZone, Stage, StartRollover, Zsk};
use gslb_state::{Command, Revision, State};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Interval between checks for due steps.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Interval between checks for scheduled key rollovers.
const SCHEDULE_CHECK_INTERVAL: Duration = Duration::from_secs(60);

/// Returns the zones whose scheduled key rollover is due.
fn planned_rollovers(state: &State, now_ms: u64) -> impl Iterator<Item = &DnsName> {
    let due = state.dnssec.iter().filter(move |(zone, signed)| {
        signed.key_plan.is_some_and(|plan| plan.due_ms() <= now_ms)
            && signed.ds_allowed
            && state.config.zones.contains_key(*zone)
            && signed.rollover.is_none()
            && signed.disabling.is_none()
    });
    due.map(|(zone, _)| zone)
}

/// Returns a `ConfirmDs` command for each rollover in which the parent zone has replaced the old key's DS record with
/// the new key's DS record.
fn ds_confirmations(state: &State, parents: &BTreeMap<DnsName, ParentLine>) -> Vec<Command> {
    let confirm = |(zone, signed): (&DnsName, &SignedZone)| {
        let old = signed.rollover.as_ref().filter(|rollover| rollover.stage == Stage::Previous)?;
        let at_parent = parents.get(zone)?;
        let new = key_tag(&signed.dnskey());
        let old = key_tag(&old.dnskey());
        // Keep waiting if the parent has no DS record, because the operator may be about to add one, possibly for the
        // old key. In that case only `gslbctl dnssec roll` ends the wait.
        let is_done = at_parent.failed.is_none()
            && at_parent.valid_keys.contains(&new)
            && !at_parent.keys.contains(&old);
        let ds_ttl_ms = u64::from(at_parent.ttl_s) * 1_000;
        let reason = "the parent has the new DS record".to_owned();
        is_done.then(|| Command::ConfirmDs(ConfirmDs { zone: zone.clone(), ds_ttl_ms, reason }))
    };
    state.dnssec.iter().filter_map(confirm).collect()
}

/// Returns the due steps that depend on the DS records of the parent zones. `steady_ms` is the time for which
/// cluster time has not jumped.
fn steps_after_parents(
    state: &State,
    parents: &BTreeMap<DnsName, ParentLine>,
    now_ms: u64,
    steady_ms: u64,
) -> Vec<Command> {
    let mut commands = ds_confirmations(state, parents);
    commands.extend(disable_steps(state, parents, now_ms, steady_ms));
    commands.extend(releases(state, parents, now_ms, steady_ms));
    commands.retain(|command| !state.is_paused_step(command));
    commands
}

/// Takes each key step of the signed zones once it is due.
///
/// `passes_trial` runs a trial build of a scheduled key change, and returns whether the change fits into the memory and
/// CPU budget.
pub(crate) async fn run<F: Future<Output = bool>>(
    dnssec: &Dnssec,
    reports: &Reports,
    passes_trial: impl Fn(Command) -> F,
) {
    let context = &dnssec.context;
    // For each pending key step, the revision of the state in which this leader first saw the step. All nodes must
    // serve that state before the step is taken.
    let mut first_seen: BTreeMap<(DnsName, u64), Revision> = BTreeMap::new();
    let mut last_schedule_check: Option<Instant> = None;
    loop {
        sleep(POLL_INTERVAL).await;
        let (state, raft) = (context.cluster.state(), context.cluster.status());
        let parents = dnssec.parents();
        let (WaitClock { now_ms, steady_ms }, since_jump) = dnssec.wait_clock();
        for command in steps_after_parents(&state, &parents, now_ms, steady_ms) {
            context.propose_automatic(command).await;
        }
        let checks_schedule = [last_schedule_check.map(|at| at.elapsed()), since_jump]
            .into_iter()
            .flatten()
            .all(|age| age >= SCHEDULE_CHECK_INTERVAL);
        if checks_schedule && !state.rollovers_paused() {
            last_schedule_check = Some(Instant::now());
            for command in planned_keys(context, &state) {
                if passes_trial(command.clone()).await {
                    context.propose_automatic(command).await;
                }
            }
        }
        let (steps, sealed_for_one) = (steps(&state), finish_cluster_key_rotation(context, &state));
        if steps.is_empty() && sealed_for_one.is_none() {
            first_seen.clear();
            continue;
        }
        let (mut nodes, observers) = known_nodes(reports, &state, &raft).await;
        let mut all_serve = |step_key: (DnsName, u64), nodes: &[NodeStatus]| {
            let revision = *first_seen.entry(step_key).or_insert(state.revision());
            nodes
                .iter()
                .all(|node| node.report.as_ref().is_some_and(|report| report.served >= revision))
        };
        if let Some((issuer, commands)) = sealed_for_one
            && all_serve((DnsName::root(), issuer), &nodes)
            && nodes.iter().all(can_decrypt_keys)
        {
            for command in commands {
                context.propose_automatic(command).await;
            }
        }
        nodes.retain(|status| status.node.serves());
        nodes.extend(observers);
        let Some(own) = dnssec.keys.report() else { continue };
        for step in steps {
            let is_due = step.at_ms <= now_ms
                && step.wait_ms() <= steady_ms
                && nodes.iter().all(|node| step.blocking_reason(&own, node).is_none());
            if all_serve((step.zone.clone(), step.since_ms), &nodes) && is_due {
                context.propose_automatic(step.command).await;
            }
        }
    }
}

/// Returns the commands that finish a rotation of the cluster key, or `None` if no rotation is in progress. During a
/// rotation, secrets are encrypted for both the old and the new cluster key.
///
/// Also returns the ID of the certificate issuing key, which identifies the rotation.
fn finish_cluster_key_rotation(context: &Context, state: &State) -> Option<(u64, Vec<Command>)> {
    let (issuer, identity) = (state.joining.issuer.as_ref()?, &context.identity);
    let zone_keys = seal_for_one(state, identity).map(Command::SealZoneKeys);
    let tsig_keys = tsig::keys::seal_for_one(state, identity).map(Command::SealTsigKeys);
    let commands: Vec<Command> = zone_keys.into_iter().chain(tsig_keys).collect();
    (!commands.is_empty()).then_some((issuer.id(), commands))
}

fn planned_keys(context: &Context, state: &State) -> Vec<Command> {
    let (now_ms, mut commands) = (context.cluster.voters_ms(), Vec::new());
    let mut add =
        |zone: &DnsName, command: &dyn Fn(Zsk) -> Command| match new_key(context, zone, None) {
            Ok(key) => commands.push(command(key)),
            Err(error) => {
                let error = error.body.message;
                tracing::warn!(%zone, error, "cannot generate the next key of a signed zone");
            }
        };
    let reason = || "planned".to_owned();
    // Do not change the ZSK during a KSK rollover, because every key change restarts the wait for caches to expire.
    let settled = state.dnssec.iter().filter(|(_, signed)| signed.rollover.is_none());
    let signings = settled.filter_map(|(zone, signed)| Some((zone, signed.zone_signing.as_ref()?)));
    for (zone, signing) in signings.filter(|(_, signing)| signing.is_due(now_ms)) {
        add(zone, &|key| {
            let (zone, every_ms) = (zone.clone(), signing.every_ms);
            let (key, reason) = (Some(key), reason());
            Command::SetZoneSigning(SetZoneSigning { zone, key, every_ms, reason })
        });
    }
    for zone in planned_rollovers(state, now_ms) {
        add(zone, &|Zsk { public, sealed }| {
            let (zone, reason) = (zone.clone(), reason());
            Command::StartRollover(StartRollover { zone, public, sealed, reason })
        });
    }
    commands
}

fn can_decrypt_keys(node: &NodeStatus) -> bool {
    node.heard && node.report.as_ref().is_some_and(|report| report.sealed.is_none())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dnssec::parent_watch::tests::{line, mistyped_ds, right_ds};
    use crate::dnssec::warnings::tests::signed;
    use crate::members::alarms::tests::node;
    use gslb_dns_client::keys::Ds;
    use gslb_state::dnssec::{KeyPlan, Rollover};
    use std::assert_matches;
    use std::sync::Arc;

    #[test]
    fn decrypting_requires_reachable_node_with_cluster_key() {
        let mut node = node(1, BTreeMap::new());
        assert!(can_decrypt_keys(&node));
        node.report.as_mut().unwrap().sealed = Some("it has no cluster.key".to_owned());
        assert!(!can_decrypt_keys(&node));
        node.report.as_mut().unwrap().sealed = None;
        node.heard = false;
        assert!(!can_decrypt_keys(&node));
    }

    /// Returns a signed zone whose scheduled rollover is due when `now_ms` is 101,000.
    fn planned(ds_allowed: bool) -> (DnsName, State) {
        let (zone, mut state) = signed(ds_allowed);
        let plan = KeyPlan { every_ms: 1_000, from_ms: 100_000 };
        signed_zone_mut(&mut state, &zone).key_plan = Some(plan);
        (zone, state)
    }

    fn signed_zone_mut<'s>(state: &'s mut State, zone: &DnsName) -> &'s mut SignedZone {
        Arc::make_mut(&mut state.dnssec).get_mut(zone).unwrap()
    }

    fn previous() -> Rollover {
        let (public, sealed, stage) = (vec![8; 32], Vec::new(), Stage::Previous);
        Rollover { public, sealed, stage, since_ms: 0, until_ms: 0 }
    }

    #[test]
    fn scheduled_rollover_waits_for_previous_rollover() {
        let due = |state: &State, now_ms| planned_rollovers(state, now_ms).count();
        let (zone, mut state) = planned(true);
        assert_eq!((due(&state, 100_999), due(&state, 101_000)), (0, 1));
        assert_eq!(due(&planned(false).1, 101_000), 0, "the parent cannot have a DS record yet");
        let gone = State { config: Arc::default(), ..state.clone() };
        assert_eq!(due(&gone, 101_000), 0, "the zone is not in the traffic file");
        signed_zone_mut(&mut state, &zone).rollover = Some(previous());
        assert_eq!(due(&state, 101_000), 0);
    }

    #[test]
    fn ds_is_not_confirmed_while_a_node_is_lost() {
        let (zone, mut state) = planned(true);
        let records = [right_ds(&zone, &state.dnssec[&zone].dnskey())];
        signed_zone_mut(&mut state, &zone).rollover = Some(previous());
        let parents = [(zone.clone(), line(&state, &zone, &records))].into();
        assert_matches!(
            steps_after_parents(&state, &parents, 0, u64::MAX)[..],
            [Command::ConfirmDs(_)]
        );
        Arc::make_mut(&mut state.takeovers).lost.insert(2);
        assert!(steps_after_parents(&state, &parents, 0, u64::MAX).is_empty());
    }

    #[test]
    fn ds_confirmed_when_parent_has_only_new_key() {
        let (zone, mut state) = planned(true);
        let dnskey = state.dnssec[&zone].dnskey();
        let new = || right_ds(&zone, &dnskey);
        let old = || right_ds(&zone, &previous().dnskey());
        signed_zone_mut(&mut state, &zone).rollover = Some(previous());
        let ttl_ms = |records: &[Ds], failed: Option<&str>| {
            let failed = failed.map(str::to_owned);
            let seen = ParentLine { failed, ..line(&state, &zone, records) };
            let confirmed = ds_confirmations(&state, &[(zone.clone(), seen)].into()).pop();
            confirmed.map(|command| match command {
                Command::ConfirmDs(confirm) => confirm.ds_ttl_ms,
                other => panic!("{other:?}"),
            })
        };
        assert_eq!(ttl_ms(&[new()], None), Some(60_000));
        assert_eq!(ttl_ms(&[], None), None, "the old DS record may be added again");
        assert_eq!(ttl_ms(&[new()], Some("timed out")), None);
        assert_eq!((ttl_ms(&[old()], None), ttl_ms(&[new(), old()], None)), (None, None));
        assert_eq!(ttl_ms(&[mistyped_ds(&zone, &dnskey)], None), None);
    }
}
