//! A warning or note of `status`, or of the reply to a change. A feature builds it from its parts, and only
//! [`Finding::render`] joins them.

use gslb_api::{FindingSeverity, StatusFinding, WarningCode};
use gslb_model::{PoolId, RegionId};
use std::fmt::Display;

/// Returns whether a finding may advise the drain of a pool's region. `outcomes::advice` decides that.
pub(crate) type MayDrain<'a> = &'a dyn Fn(&PoolId, &RegionId) -> bool;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) code: WarningCode,
    /// A word such as `unreachable` that distinguishes findings with the same code. It is part of the ID.
    pub(crate) topic: &'static str,
    pub(crate) severity: FindingSeverity,
    pub(crate) subject: Subject,
    /// What is wrong and how it affects clients. It starts in lower case, and has no final full stop.
    pub(crate) problem: String,
    pub(crate) advice: Option<Advice>,
}

/// What a finding is about. No two findings have the same code, topic and subject.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Subject {
    /// The names of the nodes that have the problem.
    pub(crate) nodes: Vec<String>,
    /// The pool and the region whose failure can cause the finding. One `None` matches every pool or region.
    pub(crate) pool: Option<PoolId>,
    pub(crate) region: Option<RegionId>,
    /// Any other object, such as a zone, an endpoint or a webhook.
    pub(crate) object: Option<String>,
    /// What the members of a group have in common. It replaces the other parts in the ID, because those describe one
    /// member, which can leave the group.
    pub(crate) group: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Advice {
    /// What to do. It starts with a capital letter, has no final punctuation, and leads up to the command.
    pub(crate) words: Option<String>,
    /// A whole command line.
    pub(crate) command: Option<String>,
    pub(crate) needs_quorum: bool,
}

/// Whether the node that renders a finding can commit changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quorum {
    Present,
    Lost,
}

impl Finding {
    /// Returns a warning with the usual severity of its code.
    pub(crate) fn warning(code: WarningCode, topic: &'static str, problem: impl Display) -> Self {
        Self {
            severity: code.severity(),
            code,
            topic,
            subject: Subject::default(),
            problem: problem.to_string(),
            advice: None,
        }
    }

    /// Returns a finding that needs no urgent action, and changes no exit code.
    pub(crate) fn note(code: WarningCode, topic: &'static str, problem: impl Display) -> Self {
        Self { severity: FindingSeverity::Note, ..Self::warning(code, topic, problem) }
    }

    /// Returns a note for the reply to a change or a preview. A reply has only the texts of its notes, so the note
    /// needs no code, topic or subject.
    pub(crate) fn reply(problem: impl Display) -> Self {
        Self::note(WarningCode::default(), "", problem)
    }

    pub(crate) fn critical_if(mut self, is_critical: bool) -> Self {
        if is_critical {
            self.severity = FindingSeverity::Critical;
        }
        self
    }

    /// Adds a node to the subject.
    pub(crate) fn node(mut self, name: impl Display) -> Self {
        self.subject.nodes.push(name.to_string());
        self
    }

    pub(crate) fn nodes(self, names: impl IntoIterator<Item = impl Display>) -> Self {
        names.into_iter().fold(self, Self::node)
    }

    pub(crate) fn pool(mut self, pool: &PoolId) -> Self {
        self.subject.pool = Some(pool.clone());
        self
    }

    pub(crate) fn region(mut self, region: &RegionId) -> Self {
        self.subject.region = Some(region.clone());
        self
    }

    pub(crate) fn object(mut self, object: impl Display) -> Self {
        self.subject.object = Some(object.to_string());
        self
    }

    /// Sets the key that identifies a finding about several endpoints or pools.
    pub(crate) fn group(mut self, key: impl Display) -> Self {
        self.subject.group = Some(key.to_string());
        self
    }

    /// Sets advice that has no command.
    pub(crate) fn advice(mut self, words: impl Display) -> Self {
        self.advice =
            Some(Advice { words: Some(words.to_string()), command: None, needs_quorum: false });
        self
    }

    /// Sets advice with a whole command line that also works without a quorum.
    pub(crate) fn command(mut self, words: impl Display, command: impl Display) -> Self {
        let command = Some(command.to_string());
        self.advice = Some(Advice { words: Some(words.to_string()), command, needs_quorum: false });
        self
    }

    /// Sets advice with a whole command line that needs a quorum.
    pub(crate) fn change(mut self, words: impl Display, command: impl Display) -> Self {
        let command = Some(command.to_string());
        self.advice = Some(Advice { words: Some(words.to_string()), command, needs_quorum: true });
        self
    }

    /// Sets a whole command line that needs no words, because the problem leads up to it.
    pub(crate) fn bare_command(mut self, command: impl Display) -> Self {
        let command = Some(command.to_string());
        self.advice = Some(Advice { words: None, command, needs_quorum: false });
        self
    }

    pub(crate) fn is_note(&self) -> bool {
        self.severity == FindingSeverity::Note
    }

    /// Returns the finding as the API has it, without an incident.
    pub(crate) fn render(&self, quorum: Quorum) -> StatusFinding {
        let advice = self.advice.as_ref().and_then(|advice| advice.words_for(quorum));
        let command = self.advice.as_ref().and_then(|advice| advice.command.clone());
        let problem = &self.problem;
        let text = match (&advice, &command) {
            (Some(advice), Some(command)) => format!("{problem}. {advice}: {command}"),
            (Some(advice), None) => format!("{problem}. {advice}"),
            (None, Some(command)) => format!("{problem}: {command}"),
            (None, None) => problem.clone(),
        };

        let kind = format!("{}/{}", self.code, self.topic);
        StatusFinding {
            id: format!("{kind}{}", self.subject.path()),
            kind,
            code: self.code.clone(),
            severity: self.severity.clone(),
            text,
            problem: problem.clone(),
            advice,
            nodes: self.subject.nodes.clone(),
            pool: self.subject.pool.clone(),
            region: self.subject.region.clone(),
            command,
            incident: None,
        }
    }

    /// Returns the whole finding in one line, for a reply or the log of a node with a quorum.
    pub(crate) fn text(&self) -> String {
        self.render(Quorum::Present).text
    }
}

impl Subject {
    /// Returns the last part of a finding's ID.
    fn path(&self) -> String {
        if let Some(group) = &self.group {
            return format!("/group={group}");
        }

        let nodes = (!self.nodes.is_empty()).then(|| self.nodes.join(","));
        let parts = [
            ("node", nodes),
            ("pool", self.pool.as_ref().map(PoolId::to_string)),
            ("region", self.region.as_ref().map(RegionId::to_string)),
            ("object", self.object.clone()),
        ];

        let mut path = String::new();
        for (key, value) in parts {
            if let Some(value) = value {
                path += &format!("/{key}={value}");
            }
        }
        path
    }
}

impl Advice {
    fn words_for(&self, quorum: Quorum) -> Option<String> {
        let words = self.words.as_ref()?;
        if self.needs_quorum && quorum == Quorum::Lost {
            Some(format!("{words}, once there is a quorum"))
        } else {
            Some(words.clone())
        }
    }
}

/// Sorts findings by their texts, and keeps one finding for each text.
pub(crate) fn distinct(mut findings: Vec<Finding>) -> Vec<Finding> {
    findings.sort_by_cached_key(Finding::text);
    findings.dedup_by_key(|finding| finding.text());
    findings
}

/// Returns the texts of some findings, as a reply lists them.
pub(crate) fn texts(findings: &[Finding]) -> Vec<String> {
    findings.iter().map(Finding::text).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_change_waits_for_a_quorum() {
        let finding = Finding::warning(WarningCode::SuspectChange, "worse", "answers got worse");
        let undo = finding.clone().change("To go back", "gslbctl undo 0.4");
        assert_eq!(undo.text(), "answers got worse. To go back: gslbctl undo 0.4");
        let text = "answers got worse. To go back, once there is a quorum: gslbctl undo 0.4";
        assert_eq!(undo.render(Quorum::Lost).text, text);

        let look = finding.command("To see why", "gslbctl health");
        assert_eq!(look.render(Quorum::Lost), look.render(Quorum::Present));
    }

    #[test]
    fn command_without_words_follows_the_problem() {
        let note = Finding::reply("the drain remains").bare_command("gslbctl clear fra");
        assert_eq!(note.text(), "the drain remains: gslbctl clear fra");
    }

    #[test]
    fn id_of_a_group_does_not_follow_its_first_member() {
        let render = |pool: &str| {
            let finding = Finding::warning(WarningCode::Degraded, "shedding", "requests fail");
            finding.pool(&pool.parse().unwrap()).group("fra").render(Quorum::Present)
        };
        assert_eq!(render("api").id, "degraded/shedding/group=fra");
        assert_eq!(render("api").id, render("web").id);
        assert_ne!(render("api").pool, render("web").pool);
    }

    #[test]
    fn id_follows_the_subject_and_not_the_text() {
        let id = |node: &str, problem: &str| {
            let finding = Finding::warning(WarningCode::Node, "unreachable", problem).node(node);
            finding.render(Quorum::Present).id
        };
        assert_eq!(id("fra-1", "for 5 s"), "node/unreachable/node=fra-1");
        assert_eq!(id("fra-1", "for 5 s"), id("fra-1", "for 2 minutes"));
        assert_ne!(id("fra-1", "for 5 s"), id("fra-2", "for 5 s"));
    }
}
