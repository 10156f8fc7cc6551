//! The safety rules that every new cluster has, and the command that sets several rules at once.

use super::{Rule, SetRule};
use crate::command::change::{Change, Sender};
use crate::{Command, Generation, Reply, State};
use gslb_model::limits::RULES_MAX;
use serde::{Deserialize, Serialize};

/// The safety rules that every new cluster has.
pub const DEFAULT_RULES: [Rule; 4] =
    [Rule::MaxRemoval, Rule::ProtectAnswers, Rule::ProbeFirst, Rule::ProtectRegions];

/// Creates, replaces or removes several safety rules, all or nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetRules {
    pub rules: Vec<SetRule>,
    pub reason: String,
}

/// Builds the command that adds a rule, which is named after its kind. If another rule has that name, a number is
/// appended.
fn addition(state: &State, rule: Rule, reason: &str) -> SetRule {
    let mut name = rule.to_string();
    let mut number = 1;
    while state.rules.contains_key(&name) {
        number += 1;
        name = format!("{rule}-{number}");
    }
    SetRule { name, rule: Some(rule), reason: reason.to_owned() }
}

impl State {
    /// Adds a rule that an upgrade makes a default rule, unless the cluster has it or has no room for it.
    pub(crate) fn add_new_default_rule(&mut self, rule: Rule, by: Sender<'_>) -> Result<(), Reply> {
        if self.rule(&rule).is_none() && self.rules.len() < RULES_MAX {
            addition(self, rule, "default rule, added by the upgrade").apply(self, by)?;
        }
        Ok(())
    }
}

impl SetRules {
    /// Builds the command that adds the default rules that `state` lacks.
    pub fn missing_defaults(state: &State, reason: &str) -> Self {
        let missing = DEFAULT_RULES.into_iter().filter(|rule| state.rule(rule).is_none());
        let rules = missing.map(|rule| addition(state, rule, reason)).collect();
        Self { rules, reason: reason.to_owned() }
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let rules: Vec<SetRule> = self.rules.iter().map(|set| set.reversed(before)).collect();
        (!rules.is_empty()).then(|| Command::SetRules(Self { rules, reason: "undo".to_owned() }))
    }
}

impl Change for SetRules {
    fn summary(&self, _: Generation) -> String {
        let list = |verb: &str, is_added: bool| {
            let rules = self.rules.iter().filter(|set| set.rule.is_some() == is_added);
            let names: Vec<&str> = rules.map(|set| set.name.as_str()).collect();
            (!names.is_empty()).then(|| format!("rule {verb} {}", names.join(", ")))
        };
        let lists: Vec<String> =
            list("add", true).into_iter().chain(list("remove", false)).collect();
        if lists.is_empty() { "rule add-defaults: no changes".to_owned() } else { lists.join("; ") }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let (old, new): (Vec<String>, Vec<String>) =
            self.rules.iter().map(|set| set.before_and_after(before, after)).unzip();
        (old.join("; "), new.join("; "))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        for set in &self.rules {
            set.apply(state, by)?;
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RefusalCode;
    use crate::bench::{Bench, rule};
    use crate::command::{FinishUpgrade, SetGeneration};

    fn defaults(bench: &Bench) -> Command {
        Command::SetRules(SetRules::missing_defaults(&bench.state, "CHG-1"))
    }

    fn names(state: &State) -> Vec<&str> {
        state.rules.keys().map(String::as_str).collect()
    }

    #[test]
    fn defaults_leave_existing_rules_unchanged_and_can_be_undone() {
        let mut bench = Bench::empty(Generation::NEWEST);
        bench.done(rule("wipes", Some("max-removal")));
        bench.done(rule("probe-first", Some("max-weight-step 5")));
        let command = defaults(&bench);
        assert_eq!(command.summary(), "rule add protect-answers, probe-first-2, protect-regions");
        assert_eq!(command.kind(), 204);
        bench.done(command);
        assert_eq!(
            names(&bench.state),
            ["probe-first", "probe-first-2", "protect-answers", "protect-regions", "wipes"]
        );
        assert_eq!(defaults(&bench).summary(), "rule add-defaults: no changes");
        bench.undo_last();
        assert_eq!(names(&bench.state), ["probe-first", "wipes"]);
    }

    #[test]
    fn defaults_beyond_the_limit_add_no_rule() {
        let mut bench = Bench::empty(Generation::NEWEST);
        for number in 0..RULES_MAX - 3 {
            bench.done(rule(&format!("r{number}"), Some("max-weight-step 5")));
        }
        assert_eq!(bench.refused(defaults(&bench)).0, RefusalCode::Limit);
        bench.done(rule("r0", None));
        bench.done(defaults(&bench));
        assert_eq!(bench.state.rules.len(), RULES_MAX);
    }

    #[test]
    fn finished_upgrade_adds_protect_regions_unless_it_exists_or_has_no_room() {
        let steps = |count| vec!["max-weight-step 5"; count];
        for (existing, is_added) in [
            (Vec::new(), true),
            (vec!["protect-regions"], false),
            (steps(RULES_MAX - 1), true),
            (steps(RULES_MAX), false),
        ] {
            let mut bench = Bench::empty(Generation::FLOOR);
            for (number, text) in existing.iter().enumerate() {
                bench.done(rule(&format!("r{number}"), Some(text)));
            }
            let raise = SetGeneration { to: Generation::NEWEST };
            bench.done(Command::FinishUpgrade(FinishUpgrade { raise, reason: String::new() }));
            assert_eq!(bench.state.rules.contains_key("protect-regions"), is_added);
            assert_eq!(bench.state.rules.len(), existing.len() + usize::from(is_added));
        }
    }

    #[test]
    fn automatic_raise_adds_no_rule() {
        for from in [Generation::FIRST, Generation::FOURTEENTH] {
            let mut bench = Bench::empty(from);
            bench.done(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
            assert!(bench.state.rules.is_empty());
        }
    }
}
