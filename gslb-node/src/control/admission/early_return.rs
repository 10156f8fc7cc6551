//! Refuses a change that returns clients to a target as a side effect, while an operator still keeps them away.
//!
//! - A `force down` replaces its author's drain of the same target, and the reverse. The replaced override does not
//!   return, so a short drill would send clients to a region that is still under maintenance.
//! - `clear` and `force up` end the overrides of all authors.
//! - A new declared weight ends the runtime weights of its region.
//! - A new endpoint in a drained address range is not drained.

use super::Case;
use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_state::safety::{Risk, Rule};
use gslb_state::{LastChange, Override, OverrideKind, OverrideTarget, State};

pub(super) fn check(case: &mut Case) {
    // An undo is meant to end the setting.
    if case.is_revert() {
        return;
    }
    let Some(after) = &case.after else { return };
    let before = &case.before;
    let targets = case.command.override_targets(before);
    let replaced = targets.iter().find_map(|target| early_return(before, after, target));

    if case.is_emergency || case.is_urgent {
        // The reply already lists the ended overrides of other authors.
        case.add_notes(replaced.map(Finding::reply));
        return;
    }

    let author = &case.operator.principal.name;
    let expect = case.proposal.expect;
    let foreign = targets
        .iter()
        .find_map(|target| ended_override_of_other_author(before, after, target, author, expect));
    let weights = raised_weights(before, after);
    let added = if case.put().is_some() { added_to_drained_range(before, after) } else { None };
    for problem in [replaced, foreign, weights, added].into_iter().flatten() {
        case.flag_by_rule(&Rule::ProtectAnswers, Risk::EndsDrain, problem, "");
    }
}

/// Describes the problem if a change by `author` also ends the drain or `force down` of somebody else.
///
/// An author without an override on the target can only mean those of others with `clear`, as after a change of shifts.
fn ended_override_of_other_author(
    before: &State,
    after: &State,
    target: &OverrideTarget,
    author: &str,
    expect: Option<LastChange>,
) -> Option<String> {
    let existing = before.overrides_on(target);
    let remaining = after.overrides_on(target);
    let ended = existing.iter().find(|set| {
        set.owner != author
            && set.kind != OverrideKind::ForceUp
            && !remaining.contains(set)
            && expect != Some(LastChange::At(set.changed))
    })?;

    let Override { kind, owner, reason, .. } = ended;
    let problem = format!("this also ends the {kind} of {target} by {owner} ({reason})");
    if remaining.iter().any(|set| set.kind == OverrideKind::ForceUp) {
        return Some(problem);
    }
    let own = existing.iter().find(|set| set.owner == author)?;
    Some(format!("{problem}. To end only your own {}, add --expect {}", own.kind, own.changed))
}

/// Describes the lowered runtime weights that a configuration replaces with higher declared weights.
fn raised_weights(before: &State, after: &State) -> Option<String> {
    let mut raised = Vec::new();
    for ((pool, region), runtime) in before.weights.iter() {
        let Some(declared) = after.config.regions.get(&region).map(|new| new.weight) else {
            continue;
        };
        let is_lowered = runtime.weight < runtime.declared;
        if !is_lowered || declared == runtime.declared || declared <= runtime.weight {
            continue;
        }

        let scope = match pool {
            Some(pool) if after.config.pool_reaches(&pool, &region) => format!(" in pool {pool}"),
            Some(_) => continue,
            None => String::new(),
        };
        raised.push(format!(
            "{region}{scope} goes from {} (by {}) to {declared}",
            runtime.weight, runtime.actor
        ));
    }

    if raised.is_empty() {
        return None;
    }
    Some(format!(
        "this returns clients, because a new declared weight ends a runtime weight: {}",
        first_and_more(&raised)
    ))
}

/// Describes the endpoints that a configuration adds to an address range that is drained or forced down.
fn added_to_drained_range(before: &State, after: &State) -> Option<String> {
    let (set, endpoints) = before.missed_by_address_override(after)?;
    let range = set.for_addresses.as_ref()?.range;
    let Override { kind, owner, reason, .. } = set;
    Some(format!(
        "this sends clients to {}, despite the {kind} of {range} by {owner} ({reason}). Apply the file once the \
         {kind} has ended",
        first_and_more(&endpoints)
    ))
}

/// Describes the problem if a new override of another kind returns clients to `target` sooner.
fn early_return(before: &State, after: &State, target: &OverrideTarget) -> Option<String> {
    // The override in force is the one that lasts longest.
    let old = before.overrides.get(target)?;
    if ends_ms(after.overrides.get(target)?) >= ends_ms(old) {
        return None;
    }

    let existing = before.overrides_on(target);
    let new = after.overrides_on(target).into_iter().find(|set| !existing.contains(set))?;
    // A shorter override of the same kind and a `force up` state the wish for an earlier return.
    if old.kind == new.kind || [old.kind, new.kind].contains(&OverrideKind::ForceUp) {
        return None;
    }

    Some(format!(
        "this {} replaces the longer {} of {target}, so clients return too early. To keep them away, let it last as \
         long",
        new.kind, old.kind
    ))
}

fn ends_ms(set: &Override) -> u64 {
    set.expires_ms.unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, set_weight, traffic_file};
    use OverrideKind::{Drain, ForceDown, ForceUp};
    use gslb_state::command::{AddressAction, OverrideAddresses, PutConfig, SetOverride};
    use gslb_state::{Command, Generation};

    fn fra() -> OverrideTarget {
        OverrideTarget::Region("fra".parse().unwrap())
    }

    fn with_override(state: &State, author: &str, kind: OverrideKind, minutes: u64) -> State {
        let for_ms = Some(minutes * 60_000);
        let set = SetOverride { target: fra(), kind, reason: "CHG-1".into(), for_ms };
        state.dry_run_as(author, Command::SetOverride(set)).unwrap()
    }

    #[test]
    fn only_a_shorter_override_of_another_kind_returns_clients_early() {
        let state = State { generation: Generation::NEWEST, ..declared(&traffic_file()) };
        let drained = with_override(&state, "ann", Drain, 120);
        let stacked = with_override(&drained, "bob", ForceDown, 60);

        for before in [drained, stacked] {
            for (author, kind, minutes, is_early) in [
                ("ann", ForceDown, 119, true),
                ("ann", ForceDown, 10, true),
                ("ann", ForceDown, 120, false),
                ("bob", ForceDown, 10, false),
                ("ann", Drain, 10, false),
                ("ann", ForceUp, 10, false),
            ] {
                let after = with_override(&before, author, kind, minutes);
                let problem = early_return(&before, &after, &fra());
                assert_eq!(problem.is_some(), is_early, "{author}: {kind} for {minutes} min");
            }
        }
    }

    #[test]
    fn new_endpoint_in_a_drained_prefix_gets_clients() {
        let state = State { generation: Generation::NEWEST, ..declared(&traffic_file()) };
        let drain = OverrideAddresses {
            range: "192.0.2.8/29".parse().unwrap(),
            pool: None,
            action: AddressAction::Set { kind: Drain, for_ms: None },
            reason: "CHG-1".into(),
            app: None,
        };
        let before = state.dry_run_as("ann", Command::OverrideAddresses(drain)).unwrap();

        for (address, is_missed) in [("192.0.2.15", true), ("192.0.2.16", false)] {
            let config = declared(&traffic_file().replace("192.0.2.21", address)).config;
            let after = before.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap();
            let problem = added_to_drained_range(&before, &after).unwrap_or_default();
            let expected = "web-iad-1, despite the drain of prefix 192.0.2.8/29 by ann (CHG-1)";
            assert_eq!(problem.contains(expected), is_missed, "{address}: {problem}");
        }
    }

    #[test]
    fn only_a_declared_weight_above_a_lowered_runtime_weight_returns_clients() {
        let state = State { generation: Generation::NEWEST, ..declared(&traffic_file()) };
        for (runtime, new, returns_clients) in [
            (0, 1, true),
            (0, 120, true),
            (20, 21, true),
            (0, 0, false),
            (20, 20, false),
            (20, 10, false),
            (20, 100, false),
            (150, 200, false),
        ] {
            let before = state.dry_run(set_weight("fra", runtime)).unwrap();
            let region = format!("id = \"fra\"\nweight = {new}");
            let config = declared(&traffic_file().replace("id = \"fra\"", &region)).config;
            let after = before.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap();
            let problem = raised_weights(&before, &after);
            assert_eq!(problem.is_some(), returns_clients, "{runtime} to {new}");
        }
    }
}

#[cfg(test)]
mod live {
    use crate::control::live::test_node::{TestNode, text};
    use gslb_identity::Peer;
    use serde_json::json;

    fn override_of_fra(kind: &str) -> String {
        json!({ "target": "fra", "kind": kind, "for": "1h", "reason": "CHG-1" }).to_string()
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn drain_of_another_author_ends_only_on_purpose() {
        let node = TestNode::with_traffic().await;
        let refused = (409, "safety_rule");
        let drain = override_of_fra("drain");
        let bob = Some(Peer::Admin("bob".into()));
        assert_eq!(node.request_as(bob, &[], "POST", "/v1/overrides", &drain).await.0, 200);

        let force_up = override_of_fra("force_up");
        let message = node.request_refused("POST", "/v1/overrides", &force_up, refused).await;
        assert!(message.contains("ends the drain of region fra by bob (CHG-1)"), "{message}");
        assert!(message.contains("ends-drain"), "{message}");

        let own = node.request_ok("POST", "/v1/overrides", &drain).await;
        let revision = text(&own["revision"]);
        let message = node.request_refused("DELETE", "/v1/overrides/fra", "", refused).await;
        assert!(message.contains(&format!("add --expect {revision}")), "{message}");
        node.request_ok("DELETE", &format!("/v1/overrides/fra?expect={revision}"), "").await;
        assert_eq!(node.cluster.state().overrides.len(), 1);

        node.request_ok("DELETE", "/v1/overrides/fra", "").await;
        assert!(node.cluster.state().overrides.is_empty());
    }
}
