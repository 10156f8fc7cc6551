//! Probes endpoints once, outside the schedule, for a configuration that is not committed yet.

use futures::future::join_all;
use gslb_model::{Monitor, MonitorId};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep_until, timeout};

use super::addresses::Addresses;
use super::board::{OwnVerdict, Rule};
use super::check::Prober;
use super::failure::Evidence;
use super::observation::Observation;
use super::pace::Pace;
use super::references::ReferenceHosts;

use super::target::Target;

use super::tls::TlsSettings;

/// Maximum time from the start of a failed probe to its retry. A shorter `recheck` of the monitor takes precedence.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// Time limit of a brief job.
const BRIEF_LIMIT: Duration = Duration::from_secs(1);

/// The probes that decide the verdict on one endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Job {
    /// The monitor of the endpoint's pool, which combines the results of the targets.
    pub monitor: Arc<Monitor>,
    pub targets: Vec<Target>,
    /// Whether the job ends without a result after a short time, instead of waiting for the monitor's timeout.
    pub is_brief: bool,
    /// Whether the probes omit secret headers, so that the endpoint may reject them although it is healthy.
    pub lacks_secrets: bool,
}

impl Job {
    /// Returns the longest time that the probes take: one probe and one retry.
    pub fn duration_max(&self) -> Duration {
        let slowest = self.targets.iter().map(Target::timeout).max().unwrap_or_default();
        let whole = slowest.max(RETRY_AFTER) + slowest;
        if self.is_brief { whole.min(BRIEF_LIMIT) } else { whole }
    }
}

/// The result of a job on one node, with its reason.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Passed(String),
    Failed(String),
    /// The node has no route to the endpoint. Either the address is wrong, or the node cannot reach that network.
    NoRoute(String),
    /// The probes show nothing about the endpoint, for example because the endpoint limits their rate.
    Inconclusive(String),
}

/// Runs jobs with this node's TLS settings and reference hosts.
pub struct OneOffProber {
    references: ReferenceHosts,
    tls: Arc<TlsSettings>,
}

impl OneOffProber {
    pub fn new(references: ReferenceHosts, tls: Arc<TlsSettings>) -> Self {
        Self { references, tls }
    }

    /// Runs the jobs concurrently, and returns their outcomes in order. Failures are inconclusive if this node has
    /// references and reaches none of them.
    pub async fn run(&self, jobs: &[Job]) -> Vec<Outcome> {
        let addresses = jobs.iter().flat_map(|job| &job.targets).map(|target| target.address.ip());
        let paces: BTreeMap<IpAddr, Mutex<Pace>> =
            addresses.map(|address| (address, Mutex::new(Pace::for_address()))).collect();
        // Check the references during the probes, so that a failure needs no further wait.
        let references = self.references.clone();
        let reached = tokio::spawn(async move { references.any_reachable().await });
        let mut outcomes = join_all(jobs.iter().map(|job| self.run_job(job, &paces))).await;
        let has_failures =
            outcomes.iter().any(|it| matches!(it, Outcome::Failed(_) | Outcome::NoRoute(_)));
        if has_failures && matches!(reached.await, Ok(Some(false))) {
            for outcome in &mut outcomes {
                if let Outcome::Failed(reason) | Outcome::NoRoute(reason) = outcome {
                    *outcome =
                        Outcome::Inconclusive(format!("{reason}; no reference is reachable"));
                }
            }
        }
        outcomes
    }

    async fn run_job(&self, job: &Job, paces: &BTreeMap<IpAddr, Mutex<Pace>>) -> Outcome {
        let probes = join_all(job.targets.iter().map(|target| self.observe(target, paces)));
        let observations = if job.is_brief {
            let Ok(observations) = timeout(BRIEF_LIMIT, probes).await else {
                return Outcome::Inconclusive("no result within 1s".to_owned());
            };
            observations
        } else {
            probes.await
        };
        combine(job, observations)
    }

    /// Probes a target, and retries once after a failure.
    async fn observe(&self, target: &Target, paces: &BTreeMap<IpAddr, Mutex<Pace>>) -> Observation {
        let addresses = Addresses::new(target, |target| Prober::new(target, &self.tls));
        let wait_for_slot = || async move {
            if let Some(pace) = paces.get(&target.address.ip()) {
                let slot = pace.lock().reserve(Instant::now());
                sleep_until(slot).await;
            }
        };
        wait_for_slot().await;
        let started = Instant::now();
        let first = addresses.probe().await;
        // For a host name with several addresses, the probe has already tried the other addresses.
        let has_retried = target.host.as_ref().is_some_and(|(_, addresses)| addresses.len() > 1);
        if first.ok || has_retried || first.evidence <= Evidence::Unable {
            return first;
        }
        let pause = RETRY_AFTER.min(Duration::from_millis(target.monitor.recheck_ms));
        sleep_until(started + pause).await;
        wait_for_slot().await;
        addresses.probe().await
    }
}

/// Combines the observations of a job's targets by the rule of its monitor.
fn combine(job: &Job, observations: Vec<Observation>) -> Outcome {
    if let Some(first) = observations.first()
        && !job.monitor.invert
        && observations.iter().all(|it| !it.ok && it.evidence == Evidence::NoRoute)
    {
        return Outcome::NoRoute(first.reason.clone());
    }
    // HTTP 429 is inconclusive too, because all nodes probe and retry at the same time.
    let weakest = if job.lacks_secrets { Evidence::Silence } else { Evidence::HostUnreachable };
    let mut verdicts: BTreeMap<MonitorId, OwnVerdict> = BTreeMap::new();
    let mut inconclusive = String::new();
    for (target, observation) in job.targets.iter().zip(observations) {
        let Observation { ok, reason, evidence, .. } = observation;
        if ok || evidence >= weakest {
            verdicts.insert(
                target.monitor.id.clone(),
                OwnVerdict { up: ok, reason, evidence, degraded: None },
            );
        } else if job.lacks_secrets {
            inconclusive = format!("{reason}; probed without the secret headers");
        } else {
            inconclusive = reason;
        }
    }
    match Rule::from_monitor(&job.monitor).verdict(&verdicts) {
        Some(OwnVerdict { up: true, reason, .. }) => Outcome::Passed(reason),
        Some(OwnVerdict { reason, .. }) => Outcome::Failed(reason),
        None => Outcome::Inconclusive(inconclusive),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::{Failure, parse_config, targets};
    use gslb_state::State;
    use gslb_test_traffic::TrafficFile;
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    /// Returns a job that expects the greeting `ok` from a port on loopback.
    fn job(port: u16) -> Job {
        let mut file = TrafficFile::default();
        file.region("eu");
        file.monitor("m", "tcp").value("port", port).string("expect", "ok");
        file.pool("web").monitor("m");
        file.endpoint("e", "eu").address("127.0.0.1");
        let config = parse_config(&file.finish());
        let monitor = Arc::clone(&config.monitors["m"]);
        let targets = targets(&State { config, ..State::default() }, &|_, _| true);
        let targets = targets.into_values().collect();
        Job { monitor, targets, is_brief: false, lacks_secrets: false }
    }

    /// Starts a server that sends one greeting to each connection and then stops. Returns its port.
    async fn server(greetings: &'static [&'static str]) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        tokio::spawn(async move {
            for greeting in greetings {
                let (mut stream, _) = listener.accept().await.unwrap();
                stream.write_all(greeting.as_bytes()).await.unwrap();
            }
        });
        port
    }

    #[test]
    fn only_observed_failures_count() {
        for (evidence, lacks_secrets, counts) in [
            (Evidence::NotTried, false, false),
            (Evidence::NoRoute, false, false),
            (Evidence::Unable, false, false),
            (Evidence::TooSoon, false, false),
            (Evidence::Doubtful, false, true),
            (Evidence::Doubtful, true, false),
            (Evidence::Refusal, true, true),
            (Evidence::Silence, false, true),
        ] {
            let failure = Failure { reason: "x".to_owned(), evidence };
            let observation = Observation::failed(failure, Duration::ZERO);
            let outcome = combine(&Job { lacks_secrets, ..job(80) }, vec![observation]);
            assert_eq!(matches!(outcome, Outcome::Failed(_)), counts, "{evidence:?}");
            assert_eq!(matches!(outcome, Outcome::NoRoute(_)), evidence == Evidence::NoRoute);
        }
    }

    #[test]
    fn duration_is_one_probe_and_one_retry() {
        assert_eq!(job(80).duration_max(), Duration::from_secs(6));
        assert_eq!(Job { is_brief: true, ..job(80) }.duration_max(), BRIEF_LIMIT);
    }

    mod live {
        use super::*;

        #[tokio::test]
        async fn failure_is_retried_exactly_once() {
            let prober = OneOffProber::new(ReferenceHosts::new(Vec::new()), Arc::default());
            let jobs = [job(server(&["no", "ok"]).await), job(server(&["no", "no", "ok"]).await)];
            let outcomes = prober.run(&jobs).await;
            assert!(
                matches!(outcomes[..], [Outcome::Passed(_), Outcome::Failed(_)]),
                "{outcomes:?}"
            );
        }

        #[tokio::test]
        async fn failures_need_a_reachable_reference() {
            let prober = OneOffProber::new(ReferenceHosts::lost(), Arc::default());
            let jobs = [job(server(&["ok"]).await), job(server(&["no", "no"]).await)];
            let outcomes = prober.run(&jobs).await;
            assert!(
                matches!(outcomes[..], [Outcome::Passed(_), Outcome::Inconclusive(_)]),
                "{outcomes:?}"
            );
        }
    }
}
