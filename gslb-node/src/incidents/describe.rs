//! Describes an incident for people and for the API.

use super::grouping::{Failure, Incident};
use crate::context::text::{first_and_more, format_list, without_dot};
use aws_lc_rs::digest::{SHA256, digest};
use gslb_api::{AnswerState, IncidentCause, IncidentLine};
use gslb_model::digest::hex;
use gslb_state::LeaderProblem;
use gslb_state::webhooks::Cause;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of names that an incident lists.
const NAMES_MAX: usize = 20;

/// Returns the words for what clients get.
pub(super) fn describe_answer(answer: &AnswerState) -> &'static str {
    match answer {
        AnswerState::Servfail => "SERVFAIL",
        AnswerState::Nodata => "no address",
        AnswerState::Failing => "failing endpoints",
        AnswerState::Fallback => "the fallback",
        _ => "working endpoints",
    }
}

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
        let degraded = self
            .continents()
            .map_or_else(|| "is degraded".to_owned(), |it| format!("is unreachable from {it}"));
        let (is_down, fails) =
            if self.is_only_degraded { (&*degraded, &*degraded) } else { ("is down", "fails") };
        match (&self.cause, self.extent) {
            (Cause::Site(site), (_, 1)) => format!("{site} {is_down}"),
            (Cause::Site(site), (failed, all)) if failed == all => {
                format!("{site} {is_down} for all {all} applications")
            }
            (Cause::Site(site), (failed, all)) => {
                format!("{site} {fails} for {failed} of {all} applications")
            }
            (application, _) => {
                let sites = sorted(self.failures.iter().filter_map(Failure::failed_site));
                let mut problems = Vec::new();
                if !sites.is_empty() {
                    problems.push(format!("{fails} in {}", format_list(&sites, "and", "sites")));
                }
                problems.extend(self.describe_elections(LeaderProblem::NoLeader));
                problems.extend(self.describe_elections(LeaderProblem::SeveralLeaders));
                format!("{application} {}", problems.join(", and "))
            }
        }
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
        // A name can have several failures, and counts once with its worst answer.
        let mut ranks = BTreeMap::new();
        for (name, answer) in self.answers() {
            let rank = ranks.entry(name).or_insert(AnswerState::Degraded.rank());
            *rank = answer.rank().min(*rank);
        }
        let names = BTreeSet::from_iter(ranks.into_iter().map(|(name, rank)| (rank, name)));
        let worst = names.iter().filter(|(rank, _)| *rank == effect.rank());
        let clients = match first_and_more(worst.map(|(_, name)| without_dot(name))) {
            _ if names.is_empty() => String::new(),

            names if let Some(from) = self.continents() => {
                format!("; clients of {names} in {from} get {}", describe_answer(&effect))
            }
            names => format!("; clients of {names} get {}", describe_answer(&effect)),
        };
        // The oldest error of each kind is inserted last, and so replaces the others.
        let errors = self.failures.iter().rev().filter(|it| !it.error.is_empty());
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
            effect,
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
