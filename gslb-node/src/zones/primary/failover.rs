//! Finds the answers by which the copy of a secondary that follows health differs from the usual copy.

use crate::zones::{Prepared, Zones};
use gslb_data_path::outlook::newly_denied_ipv6;
use gslb_data_path::wire::code::rtype;
use gslb_model::zone::{Records, RecordsBuilder};
use gslb_model::{DnsName, RecordRef};
use gslb_state::State;
use gslb_state::secondaries::{AnswerKey, Client, FailoverAnswers};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns the answers that `state` should have in its `failover_answers`. Blocks while it compiles.
pub(super) fn wanted_answers(
    zones: &Zones,
    usual: &Prepared,
    state: &State,
) -> Result<FailoverAnswers, String> {
    let mut wanted = FailoverAnswers::default();
    let followers = Vec::from_iter(state.secondaries.values().filter(|it| it.follows_health));
    if followers.is_empty() {
        return Ok(wanted);
    }
    let settled = state.without_gradual_moves();
    let current = usual.answers_in(zones, &settled)?;
    let denied: BTreeSet<&DnsName> =
        newly_denied_ipv6(&usual.state, &settled).into_values().flatten().collect();
    let at_active_sites =
        State { awaiting_failback: Arc::clone(&state.awaiting_failback), ..usual.state.clone() };
    let open = match state.awaiting_failback.is_empty() {
        true => &usual.steered,
        false => &usual.answers_in(zones, &at_active_sites)?,
    };
    for (&client, by_zone) in &usual.steered {
        let is_followed =
            |zone| followers.iter().any(|it| it.steered == Some(client) && it.has(zone));
        for (zone, records) in by_zone.iter().filter(|(zone, _)| is_followed(zone)) {
            let [mut current, mut open] = [&current, open].map(|all| {
                all.get(&client).and_then(|it| it.get(zone)).map(by_owner).unwrap_or_default()
            });
            for (name, usual) in by_owner(records) {
                if keeps_last_leader(state, &name) {
                    continue;
                }
                let [current, mut open] =
                    [&mut current, &mut open].map(|all| all.remove(&name).unwrap_or_default());
                // The usual IPv6 addresses would keep dual-stack clients from the working A records.
                if denied.contains(&name) {
                    open.retain(|record| record.rtype != rtype::AAAA);
                }
                let answer = failing_open(current, open);
                if answer != usual && !answer.is_empty() {
                    wanted.insert(AnswerKey { zone: zone.clone(), client, name }, packed(answer));
                }
            }
        }
    }
    Ok(wanted)
}

/// Returns whether a name waits for an election. Its copy then keeps the usual answer, which is the last leader.
fn keeps_last_leader(state: &State, name: &DnsName) -> bool {
    let Some(steered) = state.config.names.get(name) else { return false };
    state.config.pools.get(&steered.pool).is_some_and(|pool| state.awaits_next_leader(pool))
}

/// Fills the types that health has removed from a name with the `open` records, because a secondary's denial would be
/// cached for long.
fn failing_open<'r>(
    mut current: Vec<RecordRef<'r>>,
    mut open: Vec<RecordRef<'r>>,
) -> Vec<RecordRef<'r>> {
    // A CNAME record excludes all other types.
    let conflict = |a: u16, b: u16| a == b || a == rtype::CNAME || b == rtype::CNAME;
    open.retain(|record| !current.iter().any(|it| conflict(it.rtype, record.rtype)));
    current.append(&mut open);
    current.sort_unstable_by_key(|record| (record.rtype, record.rdata));
    current
}

/// Replaces the `usual` records of each name that has a committed failover.
pub(super) fn with_failovers(
    usual: &Records,
    failovers: &FailoverAnswers,
    zone: &DnsName,
    client: Client,
) -> Records {
    packed(by_owner(usual).into_iter().flat_map(|(name, usual)| {
        failovers
            .get(&AnswerKey { zone: zone.clone(), client, name })
            .map_or(usual, |it| it.iter().collect())
    }))
}

pub(super) fn by_owner(records: &Records) -> BTreeMap<DnsName, Vec<RecordRef<'_>>> {
    let mut all = BTreeMap::<_, Vec<_>>::new();
    records.iter().for_each(|record| all.entry(record.owner_name()).or_default().push(record));
    all
}

fn packed<'r>(records: impl IntoIterator<Item = RecordRef<'r>>) -> Records {
    let mut builder = RecordsBuilder::default();
    // Adding a record cannot fail, because it was packed before.
    records.into_iter().for_each(|record| _ = builder.push(record));
    builder.finish()
}
