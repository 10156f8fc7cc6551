//! The text between the summary and the tables: the next step, incidents, warnings, overrides and notes.

use super::blocks::{Block, Similar, group};
use crate::print::{Output, Tone, ago, count, plural};
use crate::runbook;
use crate::traffic::{describe_override, target};
use gslb_api::{
    CriticalSite, DownEndpoint, FindingSeverity, IncidentLine, NextStep, OverrideScope,
    StatusFinding, StatusReply,
};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum length of a list in the short form, such as the incidents or the blocks below one incident.
const LISTED_MAX: usize = 3;
/// Maximum number of blocks of the warnings that belong to no incident.
const WARNINGS_MAX: usize = 6;
/// Maximum number of findings about a stopped node. The first ones have the cause, and the others follow from it.
const ABOUT_STOPPED_NODE_MAX: usize = 2;

const INDENT: &str = "  ";

/// Prints everything that needs attention. The first line is the next step, if there is one.
pub(super) fn print(reply: &StatusReply, o: Output) {
    let mut printer = Printer { reply, o, advised: None, omitted: 0 };
    printer.first_step();
    printer.incidents();
    printer.warnings(None, "", WARNINGS_MAX);
    printer.endpoints_without_incident();
    printer.overrides();
    printer.notes();

    if printer.omitted > 0 {
        o.paragraph(Tone::Faint, &format!("... {} more: --wide shows all", count(printer.omitted)));
    }
}

struct Printer<'r> {
    reply: &'r StatusReply,
    o: Output,
    /// The ID of the finding whose advice follows the summary.
    advised: Option<&'r str>,
    /// The number of entries that the short form has left out so far.
    omitted: usize,
}

impl Printer<'_> {
    /// Returns the entries to print, and counts the others as omitted.
    fn limit<'l, T>(&mut self, entries: &'l [T], max: usize) -> &'l [T] {
        if self.o.wide() {
            return entries;
        }
        self.omitted += entries.len().saturating_sub(max);
        entries.get(..max).unwrap_or(entries)
    }

    /// Prints the advice for the problem that the summary describes.
    fn first_step(&mut self) {
        let reply = self.reply;
        if let Some(id) = &reply.leading_finding
            && let Some(finding) = reply.findings.iter().find(|finding| finding.id == *id)
            && let Some(advice) = &finding.advice
        {
            self.sentence(Tone::Plain, "", &format!("Next: {advice}"), finding.command.as_deref());
            self.advised = Some(&finding.id);
        } else if let Some(incident) = reply.incidents.first()
            && let Some(step) = &incident.next_step
        {
            self.next_step("", step);
        }
    }

    fn next_step(&self, indent: &str, step: &NextStep) {
        let advice = format!("Next: {}", step.advice);
        self.sentence(Tone::Plain, indent, &advice, step.command.as_deref());
        self.command(indent, &runbook::command(&step.runbook));
    }

    /// Prints a sentence, and below it the command to which it leads up.
    fn sentence(&self, tone: Tone, indent: &str, words: &str, command: Option<&str>) {
        let end = match command {
            Some(_) => ":",
            None if words.ends_with(['.', '?']) => "",
            None => ".",
        };
        self.o.indented(tone, indent, &format!("{words}{end}"));
        if let Some(command) = command {
            self.command(indent, command);
        }
    }

    /// Prints a command alone on its line and never wrapped, so that it can be copied.
    fn command(&self, indent: &str, command: &str) {
        self.o.line(&format!("{indent}{INDENT}{INDENT}{command}"));
    }

    fn incidents(&mut self) {
        let reply = self.reply;
        // The summary has the effect of a single incident.
        let shows_effects = self.o.wide() || reply.incidents.len() > 1;

        for (position, incident) in self.limit(&reply.incidents, LISTED_MAX).iter().enumerate() {
            let tone = if incident.harms_clients() { Tone::Bad } else { Tone::Warn };
            self.o.line("");
            self.o.paragraph(tone, &describe_incident(incident, reply.now_ms));
            if shows_effects && let Some(clients) = &incident.clients {
                self.sentence(Tone::Plain, INDENT, &format!("Effect: {clients}"), None);
            }

            self.warnings(Some(&incident.id), INDENT, LISTED_MAX);
            let follows_summary = position == 0 && self.advised.is_none();
            if !follows_summary && let Some(step) = &incident.next_step {
                self.next_step(INDENT, step);
            }
        }
    }

    /// Prints the warnings that follow from an incident, or for `None` those of no incident.
    fn warnings(&mut self, incident: Option<&str>, indent: &str, blocks_max: usize) {
        let warnings = self.reply.warnings_under(incident);
        let blocks = group(&warnings, self.o.wide());
        for block in self.limit(&blocks, blocks_max) {
            self.warning_block(block, indent);
        }
    }

    fn warning_block(&mut self, block: &Block<'_>, indent: &str) {
        let is_stopped = block.iter().all(|similar| self.is_about_stopped_nodes(similar.first));
        let kinds_max = if is_stopped { ABOUT_STOPPED_NODE_MAX } else { LISTED_MAX };
        // While there is a quorum, a stopped node can wait until the incident's next step is done.
        let can_wait = is_stopped && !self.reply.incidents.is_empty() && self.reply.has_quorum();

        for (position, similar) in self.limit(block.as_slice(), kinds_max).iter().enumerate() {
            let is_advised = self.advised == Some(similar.first.id.as_str());
            let has_advice = self.o.wide() || !(can_wait || is_advised);
            if position == 0 {
                self.finding(Tone::Warn, indent, "!", similar, has_advice);
            } else {
                let indent = format!("{indent}{INDENT}");
                self.finding(Tone::Warn, &indent, "Also:", similar, has_advice);
            }
        }
    }

    fn is_about_stopped_nodes(&self, finding: &StatusFinding) -> bool {
        let is_stopped = |name: &String| {
            self.reply.nodes.iter().any(|status| !status.heard && status.node.name == *name)
        };
        !finding.nodes.is_empty() && finding.nodes.iter().all(is_stopped)
    }

    fn finding(
        &self,
        tone: Tone,
        indent: &str,
        label: &str,
        similar: &Similar<'_>,
        has_advice: bool,
    ) {
        let finding = similar.first;
        let problem = format!("{label} {}", similar.problem());
        match &finding.advice {
            Some(advice) if has_advice => {
                let words = format!("{problem}. {advice}");
                self.sentence(tone, indent, &words, finding.command.as_deref());
            }
            _ => self.sentence(tone, indent, &problem, None),
        }
    }

    /// Prints one line for each region with failed endpoints that no incident explains. `--wide` has a table instead.
    fn endpoints_without_incident(&mut self) {
        if self.o.wide() {
            return;
        }
        let reply = self.reply;

        let mut explained: BTreeSet<(&str, &str)> = BTreeSet::new();
        for incident in &reply.incidents {
            for region in &incident.regions {
                let pools = incident.pools.iter();
                explained.extend(pools.map(|pool| (pool.as_str(), region.as_str())));
            }
        }

        let mut by_region: BTreeMap<&str, Vec<&DownEndpoint>> = BTreeMap::new();
        for endpoint in &reply.down {
            if !explained.contains(&(endpoint.pool.as_str(), endpoint.region.as_str())) {
                by_region.entry(&endpoint.region).or_default().push(endpoint);
            }
        }

        let regions: Vec<Vec<&DownEndpoint>> = by_region.into_values().collect();
        for endpoints in self.limit(&regions, LISTED_MAX) {
            if let Some(text) = describe_failed(endpoints, reply.now_ms) {
                self.o.paragraph(Tone::Warn, &text);
            }
        }
    }

    /// Prints the overrides of pools and endpoints. The table of regions has the others.
    fn overrides(&mut self) {
        let reply = self.reply;
        let narrow: Vec<_> =
            reply.overrides.iter().filter(|entry| entry.scope != OverrideScope::Region).collect();
        for entry in self.limit(&narrow, LISTED_MAX) {
            let text = format!("{} {}", target(entry), describe_override(entry, reply.now_ms));
            self.o.paragraph(Tone::Plain, &text);
        }
    }

    /// Prints the notes. The short form has only advice with a command, and only counts the notes during an incident.
    fn notes(&mut self) {
        let reply = self.reply;
        let is_wide = self.o.wide();
        let notes_max = if reply.incidents.is_empty() { LISTED_MAX } else { 0 };

        let mut notes = reply.findings.clone();
        notes.retain(|finding| finding.severity == FindingSeverity::Note);
        let notes: Vec<Similar<'_>> = group(&notes, is_wide).into_iter().flatten().collect();
        for note in self.limit(&notes, notes_max) {
            self.finding(Tone::Plain, "", "Note:", note, is_wide || note.first.command.is_some());
        }

        let lasting = lasting_notes(reply, is_wide);
        for note in self.limit(&lasting, notes_max.saturating_sub(notes.len())) {
            self.o.paragraph(Tone::Plain, &format!("Note: {note}"));
        }
    }
}

/// Returns the notes about the cluster's setup, which are not findings.
fn lasting_notes(reply: &StatusReply, is_wide: bool) -> Vec<String> {
    let listed_max = if is_wide { usize::MAX } else { LISTED_MAX };
    let mut notes: Vec<String> =
        reply.old_meaning.iter().flat_map(|old| old.describe(listed_max)).collect();

    if reply.app.is_none() {
        let sites = &reply.critical_sites;
        if is_wide {
            notes.extend(CriticalSite::note(sites));
        } else {
            notes.extend(CriticalSite::describe(sites).map(|risk| format!("{risk}.")));
        }
    }
    notes
}

/// Returns the first line of an incident, with its cause, extent and age.
fn describe_incident(incident: &IncidentLine, now_ms: u64) -> String {
    let cause = match &incident.error {
        Some(error) => format!("{}: {error}", incident.title),
        None => incident.title.clone(),
    };

    let mut facts = Vec::new();
    if incident.pools.len() > 1 {
        facts.push(plural(incident.pools.len(), "pool"));
    }
    if incident.since_ms > 0 {
        facts.push(format!("began {}", ago(incident.since_ms, now_ms)));
    }
    if facts.is_empty() { cause } else { format!("{cause} ({})", facts.join(", ")) }
}

/// Describes the failed endpoints of one region by the latest failure. Returns `None` if there are none.
fn describe_failed(endpoints: &[&DownEndpoint], now_ms: u64) -> Option<String> {
    let latest = endpoints.iter().max_by_key(|endpoint| endpoint.since_ms)?;
    let DownEndpoint { id, region, reason, since_ms, .. } = latest;
    let when = since_ms.map(|ms| format!(" {}", ago(ms, now_ms))).unwrap_or_default();
    let others = match endpoints.len() - 1 {
        0 => String::new(),
        others => format!(" (and {} there)", plural(others, "more endpoint")),
    };
    Some(format!("{id} in {region} failed{when}: {reason}{others}"))
}
