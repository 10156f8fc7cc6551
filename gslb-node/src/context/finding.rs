//! A warning or note of `status`, with its subject and the command that it suggests.

use gslb_model::{PoolId, RegionId};
use std::fmt::Display;

/// Returns whether a finding may advise the drain of a pool's region. `outcomes::advice` decides that.
pub(crate) type MayDrain<'a> = &'a dyn Fn(&PoolId, &RegionId) -> bool;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Finding {
    /// The description. It ends with `command`, if there is one.
    pub(crate) text: String,
    pub(crate) command: Option<String>,
    pub(crate) needs_quorum: bool,
    /// The names of the nodes that have the problem.
    pub(crate) nodes: Vec<String>,
    /// The pool and the region whose failure can cause the finding. One `None` matches every pool or region. If both
    /// are `None`, the finding belongs to no incident.
    pub(crate) pool: Option<PoolId>,
    pub(crate) region: Option<RegionId>,
    /// Whether the finding is critical regardless of its code.
    pub(crate) is_critical: bool,
}

impl Finding {
    /// Returns a finding that ends with a `gslbctl` command which needs a quorum.
    pub(crate) fn with_change(text: impl Display, arguments: impl Display) -> Self {
        Self { needs_quorum: true, ..Self::with_command(text, arguments) }
    }

    /// Returns a finding that ends with a `gslbctl` command which also works without a quorum.
    pub(crate) fn with_command(text: impl Display, arguments: impl Display) -> Self {
        let command = format!("gslbctl {arguments}");
        Self { text: format!("{text} {command}"), command: Some(command), ..Self::default() }
    }

    pub(crate) fn of_node(node: impl Display, finding: impl Into<Self>) -> Self {
        Self { nodes: vec![node.to_string()], ..finding.into() }
    }

    pub(crate) fn about(
        pool: &PoolId,
        region: Option<&RegionId>,
        finding: impl Into<Self>,
    ) -> Self {
        Self { pool: Some(pool.clone()), region: region.cloned(), ..finding.into() }
    }

    /// Puts `start` in front of the text.
    pub(crate) fn after(self, start: impl Display) -> Self {
        Self { text: format!("{start} {}", self.text), ..self }
    }

    pub(crate) fn critical_if(self, is_critical: bool) -> Self {
        Self { is_critical, ..self }
    }

    /// Adds that the command has to wait for a quorum, if it needs one.
    pub(crate) fn without_quorum(self) -> Self {
        let Some(command) = self.command.as_ref().filter(|_| self.needs_quorum) else {
            return self;
        };
        let problem =
            self.text.strip_suffix(command).unwrap_or_default().trim_end_matches([' ', ':']);
        let problem = problem.strip_suffix(" with").unwrap_or(problem);
        Self { text: format!("{problem}, once there is a quorum: {command}"), ..self }
    }
}

impl From<String> for Finding {
    fn from(text: String) -> Self {
        Self { text, ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl std::ops::Deref for Finding {
        type Target = str;

        fn deref(&self) -> &str {
            &self.text
        }
    }

    impl std::borrow::Borrow<str> for Finding {
        fn borrow(&self) -> &str {
            &self.text
        }
    }

    impl Display for Finding {
        fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
            f.write_str(&self.text)
        }
    }

    impl PartialEq<&str> for Finding {
        fn eq(&self, text: &&str) -> bool {
            self.text == *text
        }
    }

    impl PartialEq<String> for Finding {
        fn eq(&self, text: &String) -> bool {
            self.text == *text
        }
    }

    #[test]
    fn only_a_change_waits_for_a_quorum() {
        let undo = Finding::with_change("To go back:", "undo 0.4").without_quorum();
        assert_eq!(undo, "To go back, once there is a quorum: gslbctl undo 0.4");
        assert_eq!(undo.command.unwrap(), "gslbctl undo 0.4");
        let takeover = Finding::with_command("To continue alone:", "cluster take-over --plan");
        assert_eq!(takeover.clone().without_quorum(), takeover);
    }
}
