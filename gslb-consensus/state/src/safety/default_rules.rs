//! The safety rules that every new cluster has, and the command that sets several rules at once.

use super::{Rule, SetRule};
use crate::command::change::{Change, Sender};
use crate::{Command, Generation, Reply, State};
use serde::{Deserialize, Serialize};

/// The safety rules that every new cluster has.
pub const DEFAULT_RULES: [Rule; 3] = [Rule::MaxRemoval, Rule::ProtectAnswers, Rule::ProbeFirst];

/// Creates, replaces or removes several safety rules, all or nothing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetRules {
    pub rules: Vec<SetRule>,
    pub reason: String,
}

impl SetRules {
    /// Builds the command that adds the default rules that `state` lacks. Each rule is named after its kind. If another
    /// rule has that name, a number is appended.
    pub fn missing_defaults(state: &State, reason: &str) -> Self {
        let add = |rule: Rule| {
            let mut name = rule.to_string();
            let mut number = 1;
            while state.rules.contains_key(&name) {
                number += 1;
                name = format!("{rule}-{number}");
            }
            SetRule { name, rule: Some(rule), reason: reason.to_owned() }
        };
        let missing = DEFAULT_RULES.into_iter().filter(|rule| state.rule(rule).is_none());
        Self { rules: missing.map(add).collect(), reason: reason.to_owned() }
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
    use crate::command::SetGeneration;
    use gslb_model::limits::RULES_MAX;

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
        assert_eq!(command.summary(), "rule add protect-answers, probe-first-2");
        assert_eq!(command.kind(), 204);
        bench.done(command);
        assert_eq!(
            names(&bench.state),
            ["probe-first", "probe-first-2", "protect-answers", "wipes"]
        );
        assert_eq!(defaults(&bench).summary(), "rule add-defaults: no changes");
        bench.undo_last();
        assert_eq!(names(&bench.state), ["probe-first", "wipes"]);
    }

    #[test]
    fn defaults_beyond_the_limit_add_no_rule() {
        let mut bench = Bench::empty(Generation::NEWEST);
        for number in 0..RULES_MAX - 2 {
            bench.done(rule(&format!("r{number}"), Some("max-weight-step 5")));
        }
        assert_eq!(bench.refused(defaults(&bench)).0, RefusalCode::Limit);
        bench.done(rule("r0", None));
        bench.done(defaults(&bench));
        assert_eq!(bench.state.rules.len(), RULES_MAX);
    }

    #[test]
    fn upgrade_adds_no_rule() {
        for from in [Generation::FIRST, Generation::FOURTEENTH] {
            let mut bench = Bench::empty(from);
            bench.done(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
            assert!(bench.state.rules.is_empty());
        }
    }
}
