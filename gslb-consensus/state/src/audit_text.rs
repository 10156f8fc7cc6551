//! Parses the text of audit records to find removed nodes and expired tokens and invites. The records describe changes
//! only as text.

use crate::AuditEntry;
use crate::OverrideTarget;

/// A removal that an audit record describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal<'a> {
    /// A node or observer was removed.
    Node { id: u64, name: &'a str },
    /// The token with this name expired.
    ExpiredToken(&'a str),
    /// The invite for the node with this name expired.
    ExpiredInvite(&'a str),
}

/// The kind of runtime setting that an audit record changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Setting {
    Override,
    Weight,
}

impl Setting {
    /// Returns the setting of exactly this region or pool that the text of a change names, directly or as part of an undo.
    pub fn of(change: &str, target: &OverrideTarget) -> Option<Self> {
        let change = change.rsplit(": ").next()?;
        // Flags such as `--for 1h` or `(emergency)` may follow.
        let ends_with = |end: &str| {
            change.split_once(end).is_some_and(|(_, rest)| {
                rest.is_empty()
                    || rest.starts_with(" -")
                    || rest.starts_with(" (")
                    || rest.starts_with(" until")
            })
        };
        let (region, pool) = match target {
            OverrideTarget::Region(region) => (region, None),
            OverrideTarget::Pool(pool, region) => (region, Some(pool)),
            OverrideTarget::Endpoint(_) => return None,
        };
        if change.starts_with(&format!("set-weight {region} ")) {
            let is_for_all = !change.contains(" for pool ") && !change.contains(" for app ");
            return pool
                .map_or(is_for_all, |it| ends_with(&format!(" for pool {it}")))
                .then_some(Self::Weight);
        }
        (ends_with(&format!(" {target}")) && pool.is_some() == change.contains(" in region "))
            .then_some(Self::Override)
    }
}

impl AuditEntry {
    /// Returns the removal that this record describes, if any. Recognizes the wording of every format generation.
    pub fn removal(&self) -> Option<Removal<'_>> {
        let change = &self.change;
        if let Some(id) = change.strip_prefix("node remove ") {
            let name = self.before.split([' ', ',']).nth(2)?;
            return Some(Removal::Node { id: id.parse().ok()?, name });
        }
        let expired = change.strip_suffix(" has expired");
        let expired = expired.or_else(|| change.strip_suffix(" has ended by time"))?;
        let token = expired.strip_prefix("token ").map(Removal::ExpiredToken);
        token.or_else(|| expired.strip_prefix("invite of node ").map(Removal::ExpiredInvite))
    }

    /// Returns whether this record starts a drill, or switches or readmits a site. These changes have no inverse.
    pub fn is_drill_or_switch(&self) -> bool {
        let commands = ["drill start ", "anycast drill ", "switchover ", "resume "];
        commands.iter().any(|command| self.change.starts_with(command))
    }

    /// Returns whether this record describes the command with the given summary, directly or as part of an undo.
    pub fn describes(&self, summary: &str) -> bool {
        let prefix = self.change.strip_suffix(summary);
        prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with(": "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(change: &str, before: &str) -> AuditEntry {
        AuditEntry { change: change.to_owned(), before: before.to_owned(), ..AuditEntry::default() }
    }

    #[test]
    fn reads_removals_in_released_wording() {
        let node = Some(Removal::Node { id: 4, name: "n4" });
        for (change, before, removal) in [
            ("node remove 4", "node 4 n4, raft a:1, api a:2", node),
            ("node remove 4", "observer 4 n4, feed a:1, api a:2", node),
            ("token ci has expired", "", Some(Removal::ExpiredToken("ci"))),
            ("token ci has ended by time", "", Some(Removal::ExpiredToken("ci"))),
            ("invite of node n2 has expired", "", Some(Removal::ExpiredInvite("n2"))),
            ("drain of site b has expired", "", None),
        ] {
            assert_eq!(entry(change, before).removal(), removal, "{change}");
        }
    }

    #[test]
    fn matches_a_summary_directly_or_in_an_undo() {
        assert!(entry("key remove k", "").describes("key remove k"));
        assert!(entry("undo 1.42: key remove k", "").describes("key remove k"));
        assert!(!entry("key remove k", "").describes("remove k"));
    }

    #[test]
    fn reads_the_setting_of_exactly_one_target() {
        let region = OverrideTarget::Region("fra".parse().unwrap());
        let pool = OverrideTarget::Pool("web".parse().unwrap(), "fra".parse().unwrap());
        let (overridden, weighted) = (Some(Setting::Override), Some(Setting::Weight));
        for (change, expected) in [
            ("drain region fra", [overridden, None]),
            ("undo 1.5: clear region fra", [overridden, None]),
            ("drain region fra-2", [None, None]),
            ("drain pool web in region fra", [None, overridden]),
            ("set-weight fra 0 --for 1h", [weighted, None]),
            ("set-weight fra --clear for pool web", [None, weighted]),
            ("set-weight fra 5 for pool web-2", [None, None]),
        ] {
            assert_eq!([&region, &pool].map(|it| Setting::of(change, it)), expected, "{change}");
        }
    }
}
