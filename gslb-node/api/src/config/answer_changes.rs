//! The differences between the answers before and after a change.

use super::removal::format_rate;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::IpAddr;

/// Maximum number of changes that `Display` lists.
const LINES_MAX: usize = 8;

string_enum! {
    /// What a change does to the answers of a name. The values up to `private` are losses.
    pub enum AnswerEffect {
        Servfail = "servfail",
        Loop = "loop",
        TargetMissing = "target_missing",
        Removed = "removed",
        Hidden = "hidden",
        Empty = "empty",
        Private = "private",
        Dangling = "dangling",
        Replaced = "replaced",
        Changed = "changed",
        Standby = "standby",
        Added = "added",
        Ttl = "ttl",
    }
}

impl AnswerEffect {
    /// Returns whether clients lose an answer that they could use.
    pub fn is_loss(&self) -> bool {
        matches!(
            self,
            Self::Servfail
                | Self::Loop
                | Self::TargetMissing
                | Self::Removed
                | Self::Hidden
                | Self::Empty
                | Self::Private
        )
    }
}

/// One effect of a change on the answers of one name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AnswerChange {
    /// The query name. A wildcard stands for the names that it matches.
    pub name: String,
    /// The affected record types, such as `AAAA`. Empty if all types of the name are affected.
    pub types: Vec<String>,
    /// What happens to the answers.
    pub effect: AnswerEffect,
    /// The name, address or TTL that explains the effect, such as the missing target.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// The prefix in `sources`, if the change affects only resolvers within it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sources: Option<String>,
    /// Whether the name itself is removed. `confirmed` covers such a loss.
    pub is_removal: bool,
    /// The queries per second for these types of the name, averaged over the last ten minutes.
    pub queries: f64,
    /// The estimated share of these queries that get other records, from 0 to 1. Present only if some answers stay.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share: Option<f64>,
}

impl AnswerChange {
    /// Returns whether clients lose an answer that they have recently queried.
    pub fn is_loss_in_use(&self) -> bool {
        self.effect.is_loss() && self.queries > 0.0
    }

    /// Returns whether no network can route to a host at an address, because it is a multicast, broadcast or reserved
    /// address. The effect `private` covers these addresses too.
    pub fn is_reserved_address(address: IpAddr) -> bool {
        match address.to_canonical() {
            IpAddr::V4(v4) => matches!(v4.octets(), [224..=255, ..]),
            IpAddr::V6(v6) => {
                // Global unicast addresses (RFC 4291), and the prefixes for NAT64 (RFC 6052, RFC 8215).
                let is_global = matches!(v6.segments(), [0x2000..=0x3fff, ..] | [0x64, 0xff9b, ..]);
                let is_local = v6.is_unique_local() || v6.is_unicast_link_local();
                !(is_global || is_local || v6.is_loopback() || v6.is_unspecified())
            }
        }
    }

    /// Returns the predicate of the sentence that describes the change, for a singular and for a plural subject.
    fn predicate(&self) -> (&'static str, &'static str, String) {
        let detail = self.detail.as_deref().map(without_final_dot);
        let with = |words: &str| detail.map(|text| format!("{words}{text}")).unwrap_or_default();
        let is_address = |name: &String| name == "A" || name == "AAAA";
        let data = if self.types.iter().all(is_address) { "addresses" } else { "records" };
        match &self.effect {
            AnswerEffect::Servfail => ("fails", "fail", format!(" with SERVFAIL{}", with(" at "))),
            AnswerEffect::Loop => ("ends", "end", format!(" in a CNAME loop{}", with(" at "))),
            AnswerEffect::TargetMissing | AnswerEffect::Dangling => {
                ("points", "point", format!(" to a missing target{}", with(": ")))
            }
            AnswerEffect::Removed => ("is", "are", " removed".to_owned()),
            AnswerEffect::Hidden => ("is", "are", format!(" hidden{}", with(" by "))),
            AnswerEffect::Empty => ("becomes", "become", format!(" empty{}", with(" at "))),
            AnswerEffect::Private => {
                let address = detail.and_then(|text| text.parse::<IpAddr>().ok());
                let is_reserved = address.is_some_and(Self::is_reserved_address);
                let kind = if is_reserved { "multicast or reserved" } else { "private" };
                ("gets", "get", format!(" a {kind} address{}", with(": ")))
            }
            AnswerEffect::Replaced | AnswerEffect::Changed => {
                ("gets", "get", format!(" other {data}{}", with(" from ")))
            }
            AnswerEffect::Standby => ("gets", "get", format!(" other standby {data}")),
            AnswerEffect::Added => ("gets", "get", format!(" new {data}{}", with(" from "))),
            AnswerEffect::Ttl => ("gets", "get", format!(" another TTL{}", with(": "))),
            AnswerEffect::Other(effect) => ("changes", "change", format!(" ({effect})")),
        }
    }
}

impl fmt::Display for AnswerChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, types) = (without_final_dot(&self.name), self.types.join(", "));
        let (singular, plural, rest) = self.predicate();
        let typed = if types.is_empty() { types.clone() } else { format!("{types} ") };
        match (&self.effect, self.share) {
            (AnswerEffect::Changed, Some(share)) if (0.005..0.995).contains(&share) => {
                let percent = share * 100.0;
                write!(f, "about {percent:.0} % of the {typed}answers of {name} {plural}{rest}")?;
            }
            (AnswerEffect::Changed, Some(share)) if share <= 0.0 => {
                write!(
                    f,
                    "{typed}answers of {name} {plural}{rest} in regions without recent clients"
                )?;
            }
            (AnswerEffect::Changed, _) => {
                write!(f, "some {typed}answers of {name} {plural}{rest}")?
            }
            (AnswerEffect::Replaced, _) => {
                write!(f, "all {typed}answers of {name} {plural}{rest}")?
            }
            (AnswerEffect::Added, _) if types.is_empty() => write!(f, "{name} is added")?,
            _ if types.is_empty() => write!(f, "{name} {singular}{rest}")?,
            _ if self.types.len() == 1 => write!(f, "{types} of {name} {singular}{rest}")?,
            _ => write!(f, "{types} of {name} {plural}{rest}")?,
        }
        if let Some(prefix) = &self.sources {
            write!(f, " for resolvers in {prefix}")?;
        }
        if self.queries > 0.0 {
            write!(f, " ({} queries/s)", format_rate(self.queries))?;
        } else if self.effect.is_loss() {
            f.write_str(" (no recent queries)")?;
        }
        Ok(())
    }
}

fn without_final_dot(name: &str) -> &str {
    name.strip_suffix('.').filter(|rest| !rest.is_empty()).unwrap_or(name)
}

/// The differences between the answers before and after a change.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AnswerChanges {
    /// The worst changes, worst first. Losses of answers in use come before all other changes.
    pub worst: Vec<AnswerChange>,
    /// The number of changes, including those that are not listed.
    pub total: usize,
    /// The number of losses of answers in use, at names that are not removed.
    pub lost_in_use: usize,
    /// The number of losses of answers in use, at names that are removed.
    pub removed_in_use: usize,
    /// The queries per second for all lost answers, including those of removed names.
    pub lost_queries: f64,
}

impl AnswerChanges {
    /// Maximum length of `worst`.
    pub const LISTED_MAX: usize = 100;

    /// Returns whether all answers stay the same.
    pub fn is_empty(&self) -> bool {
        self.total == 0
    }

    /// Returns the losses of answers in use that a confirmed removal of names does not cover. The result is empty if
    /// there are no such losses.
    pub fn losses_in_use(&self) -> Self {
        let is_kept = |change: &&AnswerChange| change.is_loss_in_use() && !change.is_removal;
        let worst: Vec<AnswerChange> = self.worst.iter().filter(is_kept).cloned().collect();
        let lost_queries = match self.removed_in_use {
            0 => self.lost_queries,
            _ => worst.iter().fold(0.0, |sum, change| sum + change.queries),
        };
        let total = self.lost_in_use;
        Self { worst, total, lost_in_use: total, removed_in_use: 0, lost_queries }
    }

    /// Describes the result of [`Self::losses_in_use`] in a heading and one indented line per loss.
    pub fn describe_losses(&self) -> String {
        format!("this breaks answers in use:\n{self}").replace('\n', "\n  ")
    }

    /// Describes the result of [`Self::losses_in_use`] in one line.
    pub fn summarize_losses(&self) -> String {
        let first = self.worst.first().map(ToString::to_string).unwrap_or_default();
        match self.total {
            0 | 1 => format!("this breaks answers in use: {first}"),
            total => format!("this breaks answers in use: {first}, and {} more", total - 1),
        }
    }

    /// Returns the changes to show to a person, and a line that counts the other changes, if there are any.
    pub fn shown(&self) -> (&[AnswerChange], Option<String>) {
        let shown = self.worst.get(..LINES_MAX).unwrap_or(&self.worst);
        let rest = self.total.saturating_sub(shown.len());
        let losses = (self.lost_in_use + self.removed_in_use).saturating_sub(shown.len());
        let more = (rest > 0).then(|| match losses {
            0 => format!("and {rest} more"),
            _ => format!("and {rest} more, {losses} of them losses of answers in use"),
        });
        (shown, more)
    }
}

/// Writes one line for each of the worst changes, without a final line break.
impl fmt::Display for AnswerChanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (shown, more) = self.shown();
        let lines: Vec<String> = shown.iter().map(ToString::to_string).chain(more).collect();
        f.write_str(&lines.join("\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(effect: AnswerEffect, types: &[&str], queries: f64) -> AnswerChange {
        let types = types.iter().map(|name| (*name).to_owned()).collect();
        let name = "www.shop.example.".to_owned();
        AnswerChange { name, types, effect, queries, ..AnswerChange::default() }
    }

    #[test]
    fn change_reads_as_one_sentence() {
        let partly = AnswerChange { share: Some(0.25), ..change(AnswerEffect::Changed, &[], 0.0) };
        let detail = Some("mx.shop.example.".to_owned());
        let missing = AnswerChange { detail, ..change(AnswerEffect::TargetMissing, &["MX"], 0.0) };
        for (change, text) in [
            (
                change(AnswerEffect::Empty, &["AAAA"], 12.0),
                "AAAA of www.shop.example becomes empty (12 queries/s)",
            ),
            (
                change(AnswerEffect::Replaced, &[], 0.0),
                "all answers of www.shop.example get other addresses",
            ),
            (partly, "about 25 % of the answers of www.shop.example get other addresses"),
            (
                missing,
                "MX of www.shop.example points to a missing target: mx.shop.example (no recent queries)",
            ),
            (change("newer".into(), &["A", "MX"], 0.0), "A, MX of www.shop.example change (newer)"),
        ] {
            assert_eq!(change.to_string(), text);
        }
    }

    #[test]
    fn losses_come_first_among_the_effects() {
        let losses = AnswerEffect::KNOWN.iter().take_while(|effect| effect.is_loss());
        let names: Vec<&str> = losses.map(AnswerEffect::as_str).collect();
        assert_eq!(names.join(" "), "servfail loop target_missing removed hidden empty private");
    }

    #[test]
    fn display_lists_changes_up_to_limit() {
        let with = |total: usize| {
            let worst = vec![change(AnswerEffect::Empty, &["A"], 1.0); total];
            AnswerChanges { worst, total, lost_in_use: total, ..AnswerChanges::default() }
        };
        assert_eq!(with(LINES_MAX).to_string().lines().count(), LINES_MAX);
        let text = with(LINES_MAX + 1).to_string();
        assert!(text.ends_with("\nand 1 more, 1 of them losses of answers in use"), "{text}");
    }

    #[test]
    fn losses_in_use_exclude_removed_names_and_unused_answers() {
        let lost = change(AnswerEffect::Empty, &["A"], 2.0);
        let removed = AnswerChange { is_removal: true, ..change(AnswerEffect::Removed, &[], 5.0) };
        let changes = AnswerChanges {
            worst: vec![removed, lost.clone(), change(AnswerEffect::Empty, &["TXT"], 0.0)],
            total: 3,
            lost_in_use: 1,
            removed_in_use: 1,
            lost_queries: 7.0,
        };
        let losses = changes.losses_in_use();
        assert_eq!((losses.worst, losses.total, losses.lost_queries), (vec![lost], 1, 2.0));
    }
}
