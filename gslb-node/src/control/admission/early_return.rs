//! Refuses an override that would end its author's earlier override too soon.
//!
//! A `force down` replaces its author's drain of the same target, and the reverse. The replaced override does not
//! return, so a short drill would send clients to a region that is still under maintenance.

use super::Case;
use crate::context::finding::Finding;
use gslb_state::safety::{Risk, Rule};
use gslb_state::{Override, OverrideKind, OverrideTarget, State};

pub(super) fn check(case: &mut Case) {
    // An undo is meant to end the override.
    if case.is_revert() {
        return;
    }
    let Some(after) = &case.after else { return };
    let targets = case.command.override_targets(&case.before);
    let found = targets.iter().find_map(|target| early_return(&case.before, after, target));
    let Some(problem) = found else { return };

    if case.is_emergency || case.is_urgent {
        case.add_note(Finding::reply(problem));
    } else {
        case.flag_by_rule(&Rule::ProtectAnswers, Risk::EndsDrain, problem, "");
    }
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
    use crate::control::live::test_node::{declared, traffic_file};
    use OverrideKind::{Drain, ForceDown, ForceUp};
    use gslb_state::command::SetOverride;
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
}
