//! The problem list: the incidents with their consequences, and then the other warnings and regions that need attention.

use super::warnings::{self, Warning};
use crate::console::filter::Filter;
use crate::console::widgets::condition::Condition;
use crate::console::widgets::mark::Mark;
use crate::print::{minute, utc};
use crate::traffic::describe_override;
use gslb_api::{IncidentCause, IncidentLine, MemberKind, OverrideScope, RegionPool, StatusReply};
use gslb_api::{RegionLevel, StatusFinding, percent};
use gslb_model::text::abbreviated_list;
use gslb_model::{AppId, PoolId, RegionId};
use std::collections::BTreeSet;

/// Numbers of regions, errors and warnings that are visible in the list.
const REGIONS_SHOWN: usize = 6;
const ERRORS_SHOWN: usize = 4;
const WARNINGS_SHOWN: usize = 3;
const DAY_MS: u64 = 86_400_000;

pub(super) struct Problems<'s> {
    pub(super) incidents: Folded<IncidentProblem<'s>>,
    pub(super) nodes: Option<NodeProblem>,
    pub(super) critical: Vec<Warning>,
    pub(super) regions: Folded<RegionProblem<'s>>,
    pub(super) warnings: Folded<Warning>,
    /// Number of problems that the filter excludes.
    pub(super) filtered_out: usize,
}

/// A list whose end is collapsed.
pub(super) struct Folded<T> {
    pub(super) shown: Vec<T>,
    pub(super) more: Vec<T>,
}

impl<T> Folded<T> {
    fn new(mut shown: Vec<T>, limit: usize) -> Self {
        let more = shown.split_off(limit.min(shown.len()));
        Self { shown, more }
    }
}

pub(super) struct IncidentProblem<'s> {
    pub(super) line: &'s IncidentLine,
    pub(super) mark: Mark,
    /// The page with the details.
    pub(super) link: String,
    /// The regions that have no other problem than this incident.
    pub(super) regions: Vec<RegionProblem<'s>>,
    pub(super) warnings: Vec<Warning>,
    pub(super) since: Option<String>,
}

impl<'s> IncidentProblem<'s> {
    fn new(line: &'s IncidentLine, status: &StatusReply, regions: &mut Vec<Condition<'s>>) -> Self {
        let is_explained = |it: &mut Condition<'_>| {
            let region = it.region;
            matches!(
                it.level,
                RegionLevel::Failing
                    | RegionLevel::Down
                    | RegionLevel::Partial
                    | RegionLevel::Degraded
            ) && line.regions.iter().any(|id| id.as_str() == region.id)
                && region.overridden.is_none()
        };
        let regions = regions.extract_if(.., is_explained).map(|it| describe(it, status)).collect();
        let findings = status.warnings_under(Some(&line.id));
        let warnings = warnings::merged(status, &findings);
        let link = match line.pools.first().filter(|_| line.cause != IncidentCause::Site) {
            Some(pool) => format!("/pools/{pool}"),
            None => format!("/regions/{}", line.subject),
        };
        let mark = if line.harms_clients() { Mark::Failing } else { Mark::Down };
        Self {
            line,
            mark,
            link,
            regions,
            warnings,
            since: (line.since_ms > 0).then(|| format_since(line.since_ms, status.now_ms)),
        }
    }

    fn matches(&self, filter: &Filter) -> bool {
        let IncidentLine { text, apps, pools, names, regions, .. } = self.line;
        let ids = apps.iter().map(AppId::as_str).chain(pools.iter().map(PoolId::as_str));
        filter.matches(ids.chain(regions.iter().map(RegionId::as_str)).chain([text.as_str()]))
            || filter.matches(names.iter().map(ToString::to_string))
    }
}

/// The unreachable nodes, with all warnings about them.
pub(super) struct NodeProblem {
    pub(super) title: String,
    pub(super) mark: Mark,
    pub(super) warnings: Folded<Warning>,
}

impl NodeProblem {
    /// Takes the warnings about unreachable nodes out of `findings`. Returns `None` if there are none.
    fn extract(status: &StatusReply, findings: &mut Vec<StatusFinding>) -> Option<Self> {
        let silent = status.nodes.iter().filter(|it| !it.heard).map(|it| &it.node);
        // These nodes are not expected to report, and their warnings give the reason.
        let silent = silent
            .filter(|it| !it.too_old && !matches!(it.member, MemberKind::Added | MemberKind::Lost));
        let names = Vec::from_iter(silent.map(|node| node.name.as_str()));
        let own = findings.extract_if(.., |it| warnings::is_about_nodes(status, it, &names));
        let warnings = warnings::merged(status, &Vec::from_iter(own));
        let first = warnings.first()?;
        let title = match names.as_slice() {
            [name] => format!("node {name} is unreachable"),
            _ => format!("nodes {} are unreachable", names.join(", ")),
        };
        let mark = first.mark();
        let shown = usize::from(first.is_critical);
        Some(Self { title, mark, warnings: Folded::new(warnings, shown) })
    }

    fn matches(&self, filter: &Filter) -> bool {
        let warnings = self.warnings.shown.iter().chain(&self.warnings.more);
        filter.matches(warnings.map(|it| &it.text).chain([&self.title]))
    }
}

pub(super) struct RegionProblem<'s> {
    pub(super) condition: Condition<'s>,
    pub(super) details: Vec<String>,
    /// The time at which the problem began, or the date if that is more than a day ago.
    pub(super) since: Option<String>,
}

impl<'s> Problems<'s> {
    pub(super) fn new(status: &'s StatusReply, filter: &Filter) -> Self {
        let conditions = status.regions.iter().map(Condition::of);
        let mut regions: Vec<_> = conditions.filter(Condition::is_problem).collect();
        let mut findings = status.warnings_under(None);
        let mut nodes = NodeProblem::extract(status, &mut findings);
        let mut warnings = warnings::merged(status, &findings);
        let mut incidents = Vec::from_iter(
            status.incidents.iter().map(|it| IncidentProblem::new(it, status, &mut regions)),
        );
        let total = incidents.len() + regions.len() + warnings.len();
        let failed =
            Vec::from_iter(status.down.iter().filter(|endpoint| filter.matches([&endpoint.id])));
        incidents.retain(|incident| {
            let has_pool =
                |pool: &PoolId| failed.iter().any(|endpoint| endpoint.pool == pool.as_str());
            incident.matches(filter) || incident.line.pools.iter().any(has_pool)
        });
        regions.retain(|condition| condition.matches_with_endpoints(filter, status));
        warnings.retain(|warning| filter.matches(warning.variants.iter().chain([&warning.text])));
        // The load is no part of the key, so that entries do not swap places while the user reads them.
        regions.sort_by_key(|condition| condition.level.rank());
        let hidden_nodes = nodes.take_if(|nodes| !nodes.matches(filter)).iter().count();
        let filtered_out = total + hidden_nodes - incidents.len() - regions.len() - warnings.len();
        let regions = regions.into_iter().map(|condition| describe(condition, status)).collect();
        let critical =
            warnings.extract_if(.., |warning| warning.is_critical).take(WARNINGS_SHOWN).collect();
        Self {
            incidents: Folded::new(incidents, REGIONS_SHOWN),
            nodes,
            critical,
            regions: Folded::new(regions, REGIONS_SHOWN),
            warnings: Folded::new(warnings, WARNINGS_SHOWN),
            filtered_out,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.incidents.shown.is_empty()
            && self.nodes.is_none()
            && self.critical.is_empty()
            && self.regions.shown.is_empty()
            && self.warnings.shown.is_empty()
            && self.filtered_out == 0
    }
}

fn describe<'s>(condition: Condition<'s>, status: &StatusReply) -> RegionProblem<'s> {
    let region = condition.region;
    let sum = |count: fn(&RegionPool) -> usize| region.pools.iter().map(count).sum::<usize>();
    let (all, sound, unknown) = (sum(|p| p.of), sum(|p| p.sound), sum(|p| p.unknown));
    let failed = || status.down.iter().filter(|endpoint| endpoint.region == region.id);
    let failed_ms = failed().filter_map(|endpoint| endpoint.since_ms).min();
    let (mut starts, mut details) = (Vec::new(), Vec::new());
    if sound < all {
        let mut errors = BTreeSet::from_iter(failed().map(|endpoint| endpoint.reason.as_str()));
        errors.remove("");
        let reason = match errors.len() {
            0 => String::new(),
            1 => format!(": {}", String::from_iter(errors)),
            _ => format!(" with different errors: {}", abbreviated_list(errors, ERRORS_SHOWN)),
        };
        details.push(format!("{} of {all} endpoints fail{reason}", all - sound));
    }
    if let Some(failed) = region.failing_requests {
        let pool = region.worst_pool.as_ref().map(|pool| format!(" in pool {pool}"));
        details.push(format!(
            "{} of the requests fail{}",
            percent(failed),
            pool.unwrap_or_default()
        ));
    }
    if unknown > 0 {
        details.push(format!("{unknown} of {all} endpoints have no health check result"));
    }
    if let Some(used) = region.used_percent
        && matches!(condition.level, RegionLevel::Overloaded | RegionLevel::NearlyFull)
    {
        details.push(format!("{used:.0} % of its capacity is used"));
    }
    let mut overrides = status.overrides.iter();
    let in_pool = overrides.find(|set| set.scope == OverrideScope::Pool && set.target == region.id);
    if let Some(entry) = region.overridden.as_ref().or(in_pool) {
        let pool = entry.pool.as_ref().map(|pool| format!("in pool {pool}: ")).unwrap_or_default();
        details.push(pool + &describe_override(entry, status.now_ms));
        starts.push(entry.since_ms);
    }
    if let Some(set) = region.runtime.as_ref().filter(|_| region.weight != region.declared) {
        details.push(format!("weight set by {}; the file declares {}", set.actor, region.declared));
        starts.push(set.at_ms);
    }
    if let Some(drill) = status.drills.iter().find(|drill| drill.region == region.id) {
        details.push(format!("drill {} by {}: {}", drill.id, drill.owner, drill.reason));
        starts.push(drill.started_ms);
    }
    let since = failed_ms.or(starts.into_iter().min()).map(|ms| format_since(ms, status.now_ms));
    RegionProblem { condition, details, since }
}

fn format_since(ms: u64, now_ms: u64) -> String {
    match now_ms.saturating_sub(ms) {
        ..DAY_MS => minute(ms),
        _ => utc(ms).chars().take(10).collect(),
    }
}
