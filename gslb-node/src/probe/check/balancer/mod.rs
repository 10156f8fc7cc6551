//! Load balancer checks. They read from a statistics page whether the balancer accepts clients, which share of its
//! servers is up, and how high its load is.

mod counted;
mod envoy;
mod haproxy;
mod nginx;
mod stats;
mod upstreams;

use futures::future::join_all;
use gslb_clock as clock;
use gslb_model::monitor::{BalancerCheck, BalancerKind};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;

use super::http::{Fetched, HttpProbe};
use crate::probe::failure::Failure;
use crate::probe::observation::Passed;
use crate::probe::target::LegacyFigures;
use crate::probe::tls::TlsSettings;
use counted::CounterHistory;
use haproxy::FailedServers;
pub(super) use stats::out_of_service;

pub(super) struct BalancerProbe {
    http: HttpProbe,
    program: BalancerKind,
    backend: Option<String>,
    frontends: Vec<String>,
    legacy: LegacyFigures,
    history: CounterHistory,
    failed_servers: FailedServers,
    path: String,
    /// The paths of further pages with data that the first page lacks.
    supplements: Vec<String>,
    supplement_timeout: Duration,
}

impl BalancerProbe {
    pub(super) fn new(
        check: &BalancerCheck,
        address: SocketAddr,
        tls: &TlsSettings,
        legacy: LegacyFigures,
        probe_timeout: Duration,
    ) -> Result<Self, String> {
        let http = HttpProbe::new(&check.http, address, tls)?;
        let (program, backend) = (check.program, check.backend.clone());
        let frontends = check.frontends.clone();
        let (history, failed_servers) = (CounterHistory::default(), FailedServers::default());
        let (path, supplements) = match program {
            BalancerKind::Envoy => envoy::paths(http.path(), backend.as_deref(), legacy),
            BalancerKind::Nginx if !legacy.backend_connections => {
                (http.path().to_owned(), Vec::from_iter(nginx::connections_path(http.path())))
            }
            BalancerKind::Nginx | BalancerKind::Haproxy => (http.path().to_owned(), Vec::new()),
        };
        let supplement_timeout = probe_timeout / 2;
        Ok(Self {
            http,
            program,
            backend,
            frontends,
            legacy,
            history,
            failed_servers,
            path,
            supplements,
            supplement_timeout,
        })
    }

    pub(super) async fn check(&self) -> Result<Passed, Failure> {
        let supplements = join_all(self.supplements.iter().map(|path| self.fetch_supplement(path)));
        let (fetched, supplements) = tokio::join!(self.fetch(&self.path), supplements);
        let Fetched { status, page, warning, .. } = fetched?;
        let page = String::from_utf8_lossy(&page);
        let mut supplements = supplements.iter().flatten().map(String::as_str);
        let backend = self.backend.as_deref();
        let mut stats = match self.program {
            BalancerKind::Haproxy => {
                haproxy::parse(&page, backend, &self.frontends, self.legacy, &self.failed_servers)
            }
            BalancerKind::Nginx => nginx::parse(&page, supplements.next(), backend, self.legacy),
            BalancerKind::Envoy if status == envoy::NOT_READY => Err(envoy::not_ready(&page)),
            BalancerKind::Envoy => envoy::parse(&page, supplements, backend, self.legacy),
        }?;
        // A page without connections, such as Envoy's `/ready`, has no counters either.
        if stats.load.connections.is_some() {
            self.history.update_rates(clock::now(), stats.counters, &mut stats.load);
        }
        let passed = stats.evaluate()?;
        Ok(Passed { warning: passed.warning.clone().or(warning), ..passed })
    }

    async fn fetch(&self, path: &str) -> Result<Fetched, Failure> {
        let is_envoy = self.program == BalancerKind::Envoy;
        let fetched = self.http.page(path, is_envoy.then_some(envoy::NOT_READY).as_slice()).await?;
        match fetched.cut.filter(|_| !self.legacy.partial_pages) {
            Some(cut) => Err(cut.to_string().into()),
            None => Ok(fetched),
        }
    }

    /// Fetches a further page. A failure is ignored, because a proxy may expose only the page in `path`.
    async fn fetch_supplement(&self, path: &str) -> Option<String> {
        let fetched = timeout(self.supplement_timeout, self.fetch(path)).await;
        String::from_utf8(fetched.ok()?.ok()?.page).ok()
    }
}
