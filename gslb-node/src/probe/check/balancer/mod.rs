//! Load balancer checks. They read from a statistics page whether the balancer accepts clients, which share of its
//! servers is up, and how high its load is.

pub(in crate::probe) mod counted;
mod envoy;
mod haproxy;
#[cfg(test)]
mod live;
mod nginx;
pub(in crate::probe) mod readings;
mod stats;
mod unanswered;
mod upstreams;

use futures::future::join_all;
use gslb_clock as clock;
use gslb_model::monitor::{BalancerCheck, BalancerKind};
use parking_lot::Mutex;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

use super::http::{Fetched, HttpProbe};
use crate::probe::failure::Failure;
use crate::probe::observation::Passed;
use crate::probe::target::{LegacyFigures, Target};
use crate::probe::tls::TlsSettings;
use counted::CounterHistory;
use haproxy::FailedServers;
use readings::Age;
use stats::Stats;
pub(super) use stats::out_of_service;

const REPLICAS: &str = "the counters jump, as if replicas shared this address: give each one an endpoint with its own \
                        `probe` address";
const NO_ERROR_COUNTERS: &str =
    "this page counts no errors, so \"auto\" cannot see failed requests";

pub(super) struct BalancerProbe {
    http: HttpProbe,
    program: BalancerKind,
    backend: Option<String>,
    frontends: Vec<String>,
    legacy: LegacyFigures,
    declares_auto: bool,
    /// Whether the only supplement is Envoy's `/stats`, which has the servers and the load.
    adds_stats: bool,
    /// The failure that the last readable `/stats` showed.
    stats_failure: Mutex<Option<Failure>>,
    history: Mutex<CounterHistory>,
    failed_servers: FailedServers,
    path: String,
    /// The paths of further pages with data that the first page lacks.
    supplements: Vec<String>,
    /// The time after the start of a probe at which it stops waiting for further pages.
    supplement_timeout: Duration,
}

impl BalancerProbe {
    pub(super) fn new(
        check: &BalancerCheck,
        target: &Target,
        tls: &TlsSettings,
    ) -> Result<Self, String> {
        let (http, legacy) = (HttpProbe::new(&check.http, target.address, tls)?, target.legacy);
        let (program, backend) = (check.program, check.backend.clone());
        let frontends = check.frontends.clone();
        let (history, failed_servers) = (Mutex::default(), FailedServers::default());
        let (path, supplements) = match program {
            BalancerKind::Envoy if check.adds_stats => {
                (http.path().to_owned(), vec![envoy::paths(envoy::STATS, None).0])
            }
            BalancerKind::Envoy => envoy::paths(http.path(), backend.as_deref()),
            BalancerKind::Nginx => {
                (http.path().to_owned(), nginx::supplements(http.path(), legacy))
            }
            BalancerKind::Haproxy => (http.path().to_owned(), Vec::new()),
        };
        let supplement_timeout = target.timeout() / 2;
        Ok(Self {
            http,
            program,
            backend,
            frontends,
            legacy,
            declares_auto: target.monitor.degrade.declares_auto(),
            adds_stats: check.adds_stats,
            stats_failure: Mutex::default(),
            history,
            failed_servers,
            path,
            supplements,
            supplement_timeout,
        })
    }

    pub(super) async fn check(&self) -> Result<Passed, Failure> {
        let deadline = Instant::now() + self.supplement_timeout;
        let supplements =
            join_all(self.supplements.iter().map(|path| self.fetch_supplement(path, deadline)));
        let first_page = async { (self.fetch(&self.path).await, Instant::now()) };
        let ((fetched, fetched_at), supplements) = tokio::join!(first_page, supplements);
        let Fetched { status, page, warning, .. } = fetched?;
        let page = String::from_utf8_lossy(&page);
        let mut supplements = supplements.iter().flatten().map(String::as_str);
        let backend = self.backend.as_deref();
        let mut stats = match self.program {
            BalancerKind::Haproxy => {
                haproxy::parse(&page, backend, &self.frontends, self.legacy, &self.failed_servers)
            }
            BalancerKind::Nginx => nginx::parse(&page, supplements, backend, self.legacy),
            BalancerKind::Envoy if status == envoy::NOT_READY => Err(envoy::not_ready(&page)),
            BalancerKind::Envoy if self.adds_stats => self.parse_envoy(&page, supplements.next()),
            BalancerKind::Envoy => envoy::parse(&page, supplements, backend, self.legacy),
        }?;

        let now = clock::now();
        let needs_age = self.history.lock().needs_age(stats.counters);
        if needs_age && let Some(age) = self.fetch_age(deadline).await {
            stats.age = Some(age);
        }

        let mut history = self.history.lock();
        // A page without connections, such as Envoy's `/ready`, has no counters either.
        if stats.load.connections.is_some() {
            history.update_rates(now, stats.counters, stats.age, &mut stats.load);
        }
        let is_blind = self.declares_auto && !stats.counts_errors;
        let notes = [
            history.shows_replicas(now).then_some(REPLICAS),
            is_blind.then_some(NO_ERROR_COUNTERS),
        ];
        let notes = stats.note.as_deref().into_iter().chain(notes.into_iter().flatten());
        stats.note = Some(Vec::from_iter(notes).join(", ")).filter(|it| !it.is_empty());
        let passed = stats.evaluate()?;
        let warning = passed.warning.clone().or(warning);
        Ok(Passed { warning, optional_wait: fetched_at.elapsed(), ..passed })
    }

    /// Evaluates `/ready` and `/stats`. The loss of `/stats` does not end a failure that only this page can show.
    fn parse_envoy(&self, ready: &str, stats: Option<&str>) -> Result<Stats, Failure> {
        let result = envoy::parse_with_stats(ready, stats, self.legacy);
        let mut known_failure = self.stats_failure.lock();
        if stats.is_some() {
            let verdict = result.clone().and_then(Stats::evaluate);
            *known_failure = verdict.err();
        } else if let Some(Failure { reason, evidence }) = known_failure.clone() {
            return Err(Failure {
                reason: format!("{reason}, and /stats is now unavailable"),
                evidence,
            });
        }
        result
    }

    async fn fetch(&self, path: &str) -> Result<Fetched, Failure> {
        let is_envoy = self.program == BalancerKind::Envoy;
        let fetched = self.http.page(path, is_envoy.then_some(envoy::NOT_READY).as_slice()).await?;
        match fetched.cut {
            Some(cut) => Err(cut.to_string().into()),
            None => Ok(fetched),
        }
    }

    /// Fetches the age of the process, if a further page has it.
    async fn fetch_age(&self, deadline: Instant) -> Option<Age> {
        match self.program {
            BalancerKind::Haproxy => None,
            BalancerKind::Nginx => {
                let path = nginx::age_path(&self.path)?;
                nginx::parse_age(&self.fetch_supplement(&path, deadline).await?)
            }
            BalancerKind::Envoy => {
                let path =
                    envoy::age_path(if self.adds_stats { envoy::STATS } else { &self.path })?;
                envoy::parse_age(&self.fetch_supplement(&path, deadline).await?)
            }
        }
    }

    /// Fetches a further page. A failure is ignored, because a proxy may expose only the page in `path`.
    async fn fetch_supplement(&self, path: &str, deadline: Instant) -> Option<String> {
        let fetched = timeout_at(deadline, self.fetch(path)).await;
        String::from_utf8(fetched.ok()?.ok()?.page).ok()
    }
}
