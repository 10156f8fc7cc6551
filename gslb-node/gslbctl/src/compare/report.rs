//! The findings of `compare`, as text and as JSON.

use super::clients::{Network, Networks};
use super::questions::Question;
use super::shares::{Shares, SideStats};
use crate::print::{Output, Tone, count, plural};
use geo::Prefix;
use gslb_model::DnsName;
use gslb_model::text::abbreviated_list;
use gslb_model::zone::type_mnemonic;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of items in a printed list: the locations of a finding, or the names that share a note. `--wide`
/// removes the limit.
const LISTED_MAX: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    /// The records or the RCODE differ.
    Answer,
    /// The old servers and the cluster return the same records, but a record goes to a different share of the clients.
    Shares,
    Ttl,
    NotCompared,
    /// A difference that is normal in a migration and does not change where clients are sent.
    Expected,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Finding {
    pub(super) name: DnsName,
    /// The affected record types. Empty if the finding applies to the whole zone.
    pub(super) types: Vec<String>,
    pub(super) kind: Kind,
    /// The client networks that see the difference. Empty if all networks see it.
    pub(super) from: Vec<Client>,
    /// For each record, the share of clients that use it, from 0 to 1.
    pub(super) old: BTreeMap<String, f64>,
    pub(super) new: BTreeMap<String, f64>,
    /// Number of clients from which the shares were measured. 0 if the answers never varied.
    pub(super) clients: usize,
    pub(super) old_ttl: Option<u32>,
    pub(super) new_ttl: Option<u32>,
    pub(super) note: String,
}

#[derive(Clone, Debug, PartialEq, Serialize)]
pub(super) struct Client {
    place: String,
    network: Option<Prefix>,
}

impl Finding {
    pub(super) fn for_name(name: &DnsName, kind: Kind, note: &str) -> Self {
        let (types, from, old, new, clients, old_ttl, new_ttl) = Default::default();
        let (name, note) = (name.clone(), note.to_owned());
        Self { name, types, kind, from, old, new, clients, old_ttl, new_ttl, note }
    }

    pub(super) fn new(question: &Question, kind: Kind, note: &str) -> Self {
        Self {
            types: vec![type_mnemonic(question.rtype)],
            ..Self::for_name(&question.name, kind, note)
        }
    }

    pub(super) fn with_shares(self, shares: &Shares) -> Self {
        let share = |taken: f64| (1_000.0 * taken / shares.clients as f64).round() / 1_000.0;
        let side_shares = |seen: &SideStats| {
            seen.taken.iter().map(|(record, n)| (record.clone(), share(*n))).collect()
        };
        let clients = if shares.old.varies || shares.new.varies { shares.clients } else { 0 };
        Self { old: side_shares(&shares.old), new: side_shares(&shares.new), clients, ..self }
    }

    pub(super) fn with_networks(self, networks: &[&Network]) -> Self {
        let client = |network: &&Network| Client {
            place: network.location.clone(),
            network: (!network.is_here).then_some(network.prefix),
        };
        Self { from: networks.iter().map(client).collect(), ..self }
    }

    fn equals_ignoring_types(&self, other: &Self) -> bool {
        *self == Self { types: self.types.clone(), ..other.clone() }
    }

    fn print(&self, o: Output) {
        let (tone, label) = match self.kind {
            Kind::Answer => (Tone::Bad, "other answer"),
            Kind::Shares => (Tone::Bad, "other shares"),
            Kind::Ttl => (Tone::Bad, "other TTL"),
            Kind::NotCompared => (Tone::Warn, "not compared"),
            Kind::Expected => (Tone::Faint, "differs as expected"),
        };
        let head = format!("{} {}: {label}", self.name, self.types.join(", "));
        if let (Some(old), Some(new)) = (self.old_ttl, self.new_ttl) {
            return o.styled_line(tone, &format!("{head}: {old} old, {new} new"));
        }
        let sample_size = format!(", of {}", plural(self.clients, "client"));
        o.styled_line(tone, &(head + if self.clients > 0 { &sample_size } else { "" }));
        if let Some(first) = self.from.first() {
            let mut locations: Vec<String> =
                self.from.iter().map(|client| client.place.clone()).collect();
            locations.dedup();
            let example = first.network.filter(|network| network.to_string() != first.place);
            let example =
                example.map(|network| format!(" (such as {network})")).unwrap_or_default();
            o.line(&format!("  from {}{example}", list(&locations, o)));
        }
        for (side, shares) in [("old", &self.old), ("new", &self.new)] {
            let item = |(item, share): (&String, &f64)| match self.clients {
                0 => item.clone(),
                _ => format!("{item} ({:.0} %)", 100.0 * share),
            };
            let items: Vec<String> = shares.iter().map(item).collect();
            o.line(&format!("  {side}  {}", items.join(", ")));
        }
        if !self.note.is_empty() {
            o.line(&format!("  {}", self.note));
        }
    }
}

fn list(all: &[String], o: Output) -> String {
    abbreviated_list(all, if o.wide() { usize::MAX } else { LISTED_MAX })
}

#[derive(Debug, Serialize)]
pub(super) struct Report {
    /// Whether everything was compared and only expected differences were found.
    pub(super) same: bool,
    names: usize,
    questions: usize,
    networks: usize,
    /// Number of queries sent to the old servers.
    queries: usize,
    /// Locations that policies refer to but the GeoIP database lacks.
    places_not_asked: Vec<String>,
    findings: Vec<Finding>,
}

impl Report {
    pub(super) fn new(
        mut findings: Vec<Finding>,
        questions: &[Question],
        networks: &Networks,
        queries: usize,
    ) -> Self {
        findings.sort_by(|a, b| (a.kind, &a.name, &a.types).cmp(&(b.kind, &b.name, &b.types)));
        let mut merged: Vec<Finding> = Vec::new();
        for finding in findings {
            let mut same_name =
                merged.iter_mut().rev().take_while(|other| other.name == finding.name);
            match same_name.find(|other| other.equals_ignoring_types(&finding)) {
                Some(existing) => existing.types.extend(finding.types),
                None => merged.push(finding),
            }
        }
        merged.iter_mut().for_each(|finding| finding.types.dedup());
        Self {
            same: merged.iter().all(|finding| finding.kind == Kind::Expected),
            names: questions.chunk_by(|a, b| a.name == b.name).count(),
            questions: questions.len(),
            networks: networks.found.len(),
            queries,
            places_not_asked: networks.missing.clone(),
            findings: merged,
        }
    }

    pub(super) fn print(&self, o: Output) {
        // Group names by note, because one cause may apply to thousands of names.
        let mut notes: BTreeMap<(Kind, &str), Vec<String>> = BTreeMap::new();
        for finding in &self.findings {
            if finding.old.is_empty() && finding.old_ttl.is_none() {
                let question = format!("{} {}", finding.name, finding.types.join("/"));
                notes
                    .entry((finding.kind, &finding.note))
                    .or_default()
                    .push(question.trim().into());
            } else {
                finding.print(o);
            }
        }
        for ((kind, note), names) in notes {
            match kind {
                Kind::Expected => o.paragraph(Tone::Faint, &format!("note: {note}")),
                _ => o.paragraph(Tone::Warn, &format!("not compared: {note}")),
            }
            o.line(&format!("  {}", list(&names, o)));
        }
        if !self.places_not_asked.is_empty() {
            let places = list(&self.places_not_asked, o);
            let warning =
                format!("! not queried from {places}: the GeoIP database has no address there");
            o.paragraph(Tone::Warn, &warning);
        }
        let names = |kinds: &[Kind]| {
            let found = self.findings.iter().filter(|finding| kinds.contains(&finding.kind));
            found.map(|finding| &finding.name).collect::<BTreeSet<_>>().len()
        };
        let (differing, skipped) =
            (names(&[Kind::Answer, Kind::Shares, Kind::Ttl]), names(&[Kind::NotCompared]));
        let verdict = match (differing, skipped) {
            (0, 0) => "no differences".to_owned(),
            (_, 0) => format!("differences in {}", plural(differing, "name")),
            (0, _) => {
                format!("{} not compared, no differences in the others", plural(skipped, "name"))
            }
            _ => {
                format!(
                    "differences in {}, {} not compared",
                    plural(differing, "name"),
                    count(skipped)
                )
            }
        };
        let totals = format!(
            "queried {} from {}, in {} queries to the old servers",
            plural(self.names, "name"),
            plural(self.networks, "network"),
            count(self.queries)
        );
        o.paragraph(
            if self.same { Tone::Good } else { Tone::Bad },
            &format!("{verdict}; {totals}"),
        );
    }
}
