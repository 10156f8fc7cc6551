//! Finds the secondaries whose copies contain failed endpoints, for `status`.

use super::failover::by_owner;
use crate::context::finding::Finding;
use crate::context::text::{first_and_more, without_dot};
use crate::zones::Zones;
use gslb_api::WarningCode;
use gslb_data_path::wire::code::rtype;
use gslb_model::{Endpoint, Pool, RecordRef, Target};
use gslb_state::secondaries::Secondary;
use gslb_state::{CheckResult, Checks, State};
use std::collections::BTreeMap;
use std::net::IpAddr;

#[derive(Default)]
pub(crate) struct FailedCopies {
    pub(in crate::zones) findings: Vec<Finding>,
}

impl FailedCopies {
    /// Checks the names of `served`. Without a quorum, that state and `checks` are newer than the copies. Blocks while
    /// it compiles.
    pub(crate) fn find(zones: &Zones, served: &State, checks: &Checks) -> Self {
        let (committed, mut found) = (zones.context.cluster.state(), Self::default());
        let pools = served.config.pools.values().take_while(|_| !committed.secondaries.is_empty());
        let failed = pools.map(|pool| (&pool.id, failed_targets(served, checks, pool)));
        let failed = BTreeMap::from_iter(failed.filter(|(_, targets)| !targets.is_empty()));
        let Some(Ok(prepared)) = (!failed.is_empty()).then(|| zones.prepared(&committed)) else {
            return found;
        };
        for (id, secondary) in committed.secondaries.iter() {
            let (mut names, mut first_pool) = (Vec::new(), None);
            for zone in committed.apexes().filter(|zone| secondary.has(zone)) {
                for (name, records) in
                    by_owner(&prepared.steered_records(&committed, zone, secondary))
                {
                    let Some(steered) = served.config.names.get(&name) else { continue };
                    let policy =
                        steered.policy.as_ref().and_then(|id| served.config.policies.get(id));
                    let is_copied = |target| records.iter().any(|record| points_to(record, target));
                    let mut pools =
                        steered.pool_ids().chain(policy.and_then(|it| it.all_down.pool()));
                    if let Some(pool) =
                        pools.find(|id| failed.get(id).is_some_and(|all| all.iter().any(is_copied)))
                    {
                        first_pool.get_or_insert(pool);
                        names.push(without_dot(&name));
                    }
                }
            }
            let Some(pool) = first_pool else { continue };
            let finding = copy_finding(id, secondary, &first_and_more(names));
            found.findings.push(finding.pool(pool));
        }
        found
    }
}

/// Returns a warning, or a note if the secondary does not follow health.
fn copy_finding(id: &str, secondary: &Secondary, names: &str) -> Finding {
    let problem = format!("secondary {id} gives its clients failed endpoints for {names}");
    if secondary.follows_health {
        return Finding::warning(WarningCode::SecondaryAnswers, "failed-endpoints", problem)
            .object(id);
    }
    let advice = if secondary.can_follow_health() {
        "To let it fail over, repeat its `secondary add` command with --follow-health"
    } else {
        "To let it fail over, repeat its `secondary add` command with --notify"
    };
    Finding::note(WarningCode::SecondaryAnswers, "ignores-health", problem)
        .object(id)
        .advice(advice)
}

/// Returns the failed addresses and host names of a pool and of the steered names behind it.
fn failed_targets(state: &State, checks: &Checks, pool: &Pool) -> Vec<Target> {
    let of_endpoint = |(pool, it): (&Pool, &Endpoint)| {
        let has_failed = checks.result(pool, it) == CheckResult::Failing || state.is_offline(it);
        let addresses =
            has_failed.then(|| state.answer_addresses(it)).flatten().into_iter().flatten();
        let excluded =
            state.excluded_addresses.get(&it.id).into_iter().flat_map(|all| all.keys().copied());
        Vec::from_iter(
            addresses
                .chain(excluded)
                .map(Target::Address)
                .chain(has_failed.then(|| it.target.clone())),
        )
    };
    let all = pool.regions().into_iter().flat_map(|region| state.endpoints_behind(pool, region));
    all.filter(|(_, it)| state.steered_target(it).is_none()).flat_map(of_endpoint).collect()
}

fn points_to(record: &RecordRef<'_>, target: &Target) -> bool {
    match target {
        Target::Address(IpAddr::V4(it)) => record.rtype == rtype::A && record.rdata == it.octets(),
        Target::Address(IpAddr::V6(it)) => {
            record.rtype == rtype::AAAA && record.rdata == it.octets()
        }
        Target::Alias(host) => record.rtype == rtype::CNAME && record.rdata == host.wire(),
    }
}
