//! Describes an incident for people and for the API.

use super::grouping::{Failure, FailureKind, Incident};
use crate::context::text::{first_and_more, format_list, without_dot};
use crate::outcomes::effect::Effect;
use aws_lc_rs::digest::{SHA256, digest};
use gslb_api::{IncidentCause, IncidentLine};
use gslb_model::digest::hex;
use gslb_state::LeaderProblem;
use gslb_state::webhooks::Cause;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of names that an incident lists.
const NAMES_MAX: usize = 20;

impl Incident {
    /// Returns the ID. All nodes derive the same ID for a new incident, from its oldest failure.
    pub(crate) fn id(&self) -> String {
        if let Some(id) = &self.known_id {
            return id.clone();
        }
        let Failure { since_ms, pool, site, .. } = &self.origin;
        hex(digest(&SHA256, format!("{since_ms} {pool} {site}").as_bytes())
            .as_ref()
            .get(..6)
            .unwrap_or_default())
    }

    /// Returns the time of the oldest failure, if the state has one.
    pub(super) fn since_ms(&self) -> Option<u64> {
        Some(self.origin.since_ms).filter(|ms| *ms > 0)
    }

    /// Returns the continents of an incident that consists only of broken paths.
    pub(super) fn continents(&self) -> Option<String> {
        let all = sorted(self.failures.iter().flat_map(|it| &it.continents));
        let is_local =
            self.is_only_degraded && self.failures.iter().all(|it| !it.continents.is_empty());
        is_local.then(|| Vec::from_iter(all.iter().map(|it| it.name())).join(" and "))
    }

    pub(crate) fn title(&self) -> String {
        let present = self.describe_present();
        if self.is_flapping() && !self.is_resting() {
            return format!("{present}, and keeps failing");
        }
        present
    }

    fn describe_present(&self) -> String {
        let Cause::Site(site) = &self.cause else {
            return format!("{} {}", self.cause, self.problems_of_application().join(", and "));
        };

        // A drained site has been down since before its drain.
        let is_down = self
            .failures
            .iter()
            .any(|failure| matches!(failure.kind, FailureKind::Down | FailureKind::Drained));
        let (whole, partial) = if is_down {
            ("is down".to_owned(), "fails".to_owned())
        } else if self.is_resting() {
            ("keeps failing".to_owned(), "keeps failing".to_owned())
        } else if self.is_only_degraded {
            (self.describe_degradation(), self.describe_degradation())
        } else {
            ("fails requests".to_owned(), "fails requests".to_owned())
        };
        match self.extent {
            (_, 1) => format!("{site} {whole}"),
            (failed, all) if failed == all => format!("{site} {whole} for all {all} applications"),
            (failed, all) => format!("{site} {partial} for {failed} of {all} applications"),
        }
    }

    fn describe_degradation(&self) -> String {
        match self.continents() {
            Some(continents) => format!("is unreachable from {continents}"),
            None => "is degraded".to_owned(),
        }
    }

    /// Returns the parts of the title of an application's incident.
    fn problems_of_application(&self) -> Vec<String> {
        let (resting, present): (Vec<&Failure>, Vec<&Failure>) =
            self.failures.iter().partition(|failure| failure.is_resting());
        let (requests, others): (Vec<&Failure>, Vec<&Failure>) =
            present.into_iter().partition(|failure| failure.kind == FailureKind::Requests);
        let failing_requests = sorted(requests.iter().map(|failure| &failure.site));
        let mut failed = sorted(others.iter().filter_map(|failure| failure.failed_site()));
        failed.retain(|site| !failing_requests.contains(site));

        let mut problems = Vec::new();
        if !failed.is_empty() {
            let verb = if self.is_only_degraded {
                self.describe_degradation()
            } else {
                "fails".to_owned()
            };
            problems.push(format!("{verb} in {}", format_list(&failed, "and", "sites")));
        }
        if !failing_requests.is_empty() {
            let sites = format_list(&failing_requests, "and", "sites");
            problems.push(format!("fails requests in {sites}"));
        }
        if !resting.is_empty() {
            let sites = sorted(resting.iter().map(|failure| &failure.site));
            problems.push(format!("keeps failing in {}", format_list(&sites, "and", "sites")));
        }
        problems.extend(self.describe_elections(LeaderProblem::NoLeader));
        problems.extend(self.describe_elections(LeaderProblem::SeveralLeaders));
        if others.iter().any(|failure| failure.kind == FailureKind::Answers) {
            problems.push("cannot serve all clients".to_owned());
        }
        problems
    }

    /// Returns the words of the title for the pools that have `problem`, or `None` if there are no such pools.
    fn describe_elections(&self, problem: LeaderProblem) -> Option<String> {
        let failures =
            self.failures.iter().filter(|failure| failure.leader_problem() == Some(problem));
        let pools = sorted(failures.map(|failure| &failure.pool));
        let words = match problem {
            LeaderProblem::NoLeader => "has no leader",
            LeaderProblem::SeveralLeaders => "has several leaders",
        };
        match (&self.cause, pools.as_slice()) {
            (_, []) => None,
            (Cause::Pool(cause), [pool]) if cause == pool => Some(words.to_owned()),
            (_, [pool]) => Some(format!("{words} in pool {pool}")),
            (_, pools) => Some(format!("{words} in pools {}", format_list(pools, "and", "pools"))),
        }
    }

    pub(crate) fn line(&self) -> IncidentLine {
        self.line_above(&[])
    }

    /// Like [`Self::line`], but leaves out the errors that the warnings below the incident describe.
    pub(crate) fn line_above(&self, warnings: &[&str]) -> IncidentLine {
        let (title, effect) = (self.title(), self.effect());
        // A name can have several failures, and counts once with its worst effect.
        let mut effects = BTreeMap::new();
        for (name, own) in self.effects() {
            let worst = effects.entry(name).or_insert(Effect::Served);
            *worst = (*own).min(*worst);
        }
        let names = BTreeSet::from_iter(effects.into_iter().map(|(name, own)| (own, name)));
        let worst = names.iter().filter(|(own, _)| *own == effect);
        let clients = match first_and_more(worst.map(|(_, name)| without_dot(name))) {
            _ if names.is_empty() => String::new(),
            names if let Some(from) = self.continents() => {
                format!("; clients of {names} in {from} get {}", effect.describe())
            }
            names => format!("; clients of {names} get {}", effect.describe()),
        };
        // The oldest error of each kind is inserted last, and so replaces the others.
        let errors = self.failures.iter().rev().filter(|it| !it.error.is_empty());
        let errors = errors.filter(|failure| !failure.is_resting() || self.is_resting());
        let mut errors = Vec::from_iter(
            BTreeMap::from_iter(errors.map(|it| (it.error_kind(), &*it.error))).into_values(),
        );
        errors.retain(|error| !warnings.iter().any(|it| it.contains(error)));
        let error = if errors.is_empty() {
            String::new()
        } else {
            format!(" ({})", errors.join("; also "))
        };
        let (cause, subject) = match &self.cause {
            Cause::Site(site) => (IncidentCause::Site, site.to_string()),
            Cause::App(app) => (IncidentCause::App, app.to_string()),
            Cause::Pool(pool) => (IncidentCause::Pool, pool.to_string()),
        };
        let apps = self.failures.iter().filter_map(|failure| match &failure.application {
            Cause::App(app) => Some(app),
            _ => None,
        });
        IncidentLine {
            id: self.id(),
            cause,
            subject,
            text: format!("{title}{error}{clients}"),
            detail: format!("{}{error}", clients.trim_start_matches("; ")).trim_start().to_owned(),
            title,
            effect: effect.answer(),
            harm: effect.harm(),
            since_ms: self.since_ms().unwrap_or(0),
            regions: sorted(self.failures.iter().filter_map(Failure::failed_site)),
            apps: sorted(apps),
            pools: sorted(self.failures.iter().map(|failure| &failure.pool)),
            names: names.iter().take(NAMES_MAX).map(|(_, name)| (*name).clone()).collect(),
            name_count: names.len(),
            next_step: None,
        }
    }
}

/// Returns the distinct items in order.
fn sorted<'i, T: Ord + Clone + 'i>(items: impl Iterator<Item = &'i T>) -> Vec<T> {
    BTreeSet::from_iter(items).into_iter().cloned().collect()
}
