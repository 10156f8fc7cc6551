//! Describes an incident for people and for the API.

use super::grouping::{Failure, FailureKind, Incident};
use crate::context::text::{first_and_more, format_list, without_dot};
use crate::outcomes::effect::Effect;
use aws_lc_rs::digest::{SHA256, digest};
use gslb_api::{IncidentCause, IncidentLine};
use gslb_model::DnsName;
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
        let hash = digest(&SHA256, format!("{since_ms} {pool} {site}").as_bytes());
        hex(hash.as_ref().get(..6).unwrap_or_default())
    }

    /// Returns the time of the oldest failure, if the state has one.
    pub(super) fn since_ms(&self) -> Option<u64> {
        Some(self.started_ms).filter(|ms| *ms > 0)
    }

    /// Returns the continents of an incident that consists only of broken paths.
    pub(super) fn continents(&self) -> Option<String> {
        let is_local = self.is_only_degraded
            && self.failures.iter().all(|failure| !failure.continents.is_empty());
        if !is_local {
            return None;
        }

        let all = sorted(self.failures.iter().flat_map(|failure| &failure.continents));
        let names: Vec<_> = all.iter().map(|continent| continent.name()).collect();
        Some(names.join(" and "))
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

    /// Returns the oldest error of each kind, or `None` if no failure has one.
    fn error(&self) -> Option<String> {
        let is_resting = self.is_resting();
        let mut by_kind = BTreeMap::new();
        for failure in &self.failures {
            let is_relevant = is_resting || !failure.is_resting();
            if is_relevant && !failure.error.is_empty() && !self.has_present_rate(failure) {
                by_kind.entry(failure.error_kind()).or_insert(failure.error.as_str());
            }
        }

        let errors: Vec<&str> = by_kind.into_values().collect();
        (!errors.is_empty()).then(|| errors.join("; also "))
    }

    /// Returns whether `failure` is the shedding of requests whose present error rate another failure reports.
    fn has_present_rate(&self, failure: &Failure) -> bool {
        let is_shedding = failure.kind == FailureKind::Degraded
            && failure.degradation.is_none()
            && failure.continents.is_empty();
        is_shedding
            && self.failures.iter().any(|other| {
                other.kind == FailureKind::Requests
                    && other.pool == failure.pool
                    && other.region == failure.region
            })
    }

    /// Returns the title, followed by the error in parentheses.
    pub(crate) fn title_with_error(&self) -> String {
        match self.error() {
            Some(error) => format!("{} ({error})", self.title()),
            None => self.title(),
        }
    }

    /// Returns the affected names, worst effect first. A name with several failures counts once, with its worst effect.
    fn affected_names(&self) -> BTreeSet<(Effect, &DnsName)> {
        let mut by_name = BTreeMap::new();
        for (name, effect) in self.effects() {
            let worst = by_name.entry(name).or_insert(Effect::Served);
            *worst = (*effect).min(*worst);
        }
        by_name.into_iter().map(|(name, effect)| (effect, name)).collect()
    }

    /// Describes the worst effect on the clients of `names`, or returns `None` if there are no names.
    fn describe_clients(&self, names: &BTreeSet<(Effect, &DnsName)>) -> Option<String> {
        let &(worst, _) = names.first()?;
        let with_worst = names.iter().filter(|(effect, _)| *effect == worst);
        let listed = first_and_more(with_worst.map(|(_, name)| without_dot(name)));
        let place = self.continents().map(|from| format!(" in {from}")).unwrap_or_default();

        if worst.is_harm() {
            Some(format!("clients of {listed}{place} get {}", worst.describe()))
        } else {
            Some(format!("clients of {listed}{place} are still served"))
        }
    }

    pub(crate) fn line(&self) -> IncidentLine {
        let effect = self.effect();
        let names = self.affected_names();
        let error = self.error();
        let clients = self.describe_clients(&names);
        let details: Vec<&str> = error.iter().chain(&clients).map(String::as_str).collect();
        let detail = details.join("; ");
        let text = match &clients {
            Some(clients) => format!("{}; {clients}", self.title_with_error()),
            None => self.title_with_error(),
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
            title: self.title(),
            error,
            clients,
            detail,
            text,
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
pub(super) fn sorted<'i, T: Ord + Clone + 'i>(items: impl Iterator<Item = &'i T>) -> Vec<T> {
    let distinct: BTreeSet<&T> = items.collect();
    distinct.into_iter().cloned().collect()
}
