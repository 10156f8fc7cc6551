//! Runs a single probe within its timeout.

use futures::FutureExt;
use futures::future::BoxFuture;
use gslb_model::Check;
use gslb_model::document::units::format_ms;
use gslb_model::monitor::Allowed;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

use super::agent::AgentProbe;
use super::balancer::BalancerProbe;
use super::dns::DnsProbe;
use super::grpc::GrpcProbe;
use super::http::HttpProbe;
use super::icmp::IcmpProbe;
use super::line::{Alpn, Connector};
use super::tcp::TcpProbe;
use crate::probe::failure::{Evidence, Failure};
use crate::probe::observation::{Observation, Passed};
use crate::probe::stopwatch::within;
use crate::probe::target::Target;
use crate::probe::tls::TlsSettings;
use std::net::SocketAddr;
use std::pin::pin;

/// Maximum number of bytes that are read from a target before the connection is closed.
pub(super) const READ_MAX: usize = 64 << 10;

/// A replacement for the network in simulations. Returns the result of checking a target.
pub type Checker =
    Arc<dyn Fn(&Target) -> BoxFuture<'static, Result<Passed, Failure>> + Send + Sync>;

/// Probes one target. No connection is reused between probes.
pub struct Prober {
    kind: Kind,
    address: SocketAddr,
    timeout: Duration,
    max_response_time: Option<Duration>,
    invert: bool,
}

enum Kind {
    Http(Box<HttpProbe>),
    Tcp(TcpProbe),
    Tls(Connector),
    Dns(Box<DnsProbe>),
    Grpc(Box<GrpcProbe>),
    Icmp(IcmpProbe),
    Balancer(Box<BalancerProbe>),
    Agent(AgentProbe),
    Simulated(Checker, Box<Target>),
    /// A check that cannot be run. Every probe fails with this reason.
    Broken(String),
}

impl Prober {
    pub fn new(target: &Target, tls: &TlsSettings) -> Self {
        // Validation of the configuration also rejects forbidden addresses. Check again in case one got past it.
        Self::with_permission(target, tls, target.monitor.may_probe(target.address.ip()))
    }

    /// Like `new`, but the caller passes in whether probes may use the target's address.
    pub(super) fn with_permission(
        target: &Target,
        tls: &TlsSettings,
        permitted: Result<(), Allowed>,
    ) -> Self {
        let ip = target.address.ip();
        let kind = match permitted {
            Ok(()) => Kind::from_target(target, tls).unwrap_or_else(Kind::Broken),
            Err(kind) => {
                Kind::Broken(format!("{ip} is a {kind} address, which probes may not use"))
            }
        };
        Self::of_kind(kind, target)
    }

    /// Creates a prober that always fails with the given reason.
    pub(in crate::probe) fn broken(target: &Target, reason: String) -> Self {
        Self::of_kind(Kind::Broken(reason), target)
    }

    /// Creates a prober that calls `checker` instead of using the network.
    pub fn simulated(target: &Target, checker: &Checker) -> Self {
        let kind = Kind::Simulated(Arc::clone(checker), Box::new(target.clone()));
        Self::of_kind(kind, target)
    }

    fn of_kind(kind: Kind, target: &Target) -> Self {
        // The limit only sets the resolution of the stopwatch, so a typical value is enough.
        let learned_ms = target.monitor.learns_response_time().then_some(1_000);
        let max_response_time = target
            .monitor
            .degrade
            .response_time_ms
            .or(learned_ms)
            .map(|ms| Duration::from_millis(ms.into()));
        Self {
            kind,
            address: target.address,
            max_response_time,
            timeout: target.timeout(),
            invert: target.monitor.invert,
        }
    }

    /// Runs the check. Repeats it if a stall of this node may have caused a failure, such as the server's own timeout.
    async fn timed_check(&self) -> (Option<Result<Passed, Failure>>, Duration) {
        loop {
            let start = Instant::now();
            let check = pin!(self.kind.check(start + self.timeout));
            let (done, took) = within(self.timeout, self.max_response_time, check).await;
            if !matches!(done, Some(Err(_))) || start.elapsed() <= took + self.timeout / 4 {
                return (done, took);
            }
        }
    }

    pub async fn probe(&self) -> Observation {
        let (done, took) = self.timed_check().await;
        let observation = match done {
            Some(Ok(passed)) => Observation::passed(passed, took),
            Some(Err(failure)) => Observation::failed(failure.towards(self.address), took),
            None => {
                let limit = format_ms(u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX));
                let reason = format!("no answer within {limit}");
                Observation::failed(Failure { reason, evidence: Evidence::Silence }, took)
            }
        };
        if self.invert && !matches!(self.kind, Kind::Broken(_)) {
            observation.inverted()
        } else {
            observation
        }
    }
}

impl Kind {
    fn from_target(target: &Target, tls: &TlsSettings) -> Result<Self, String> {
        let address = target.address;
        Ok(match &target.monitor.check {
            Check::Http(http) => Self::Http(Box::new(HttpProbe::new(http, address, tls)?)),
            Check::Tcp(tcp) => Self::Tcp(TcpProbe::new(tcp, address, target.timeout())?),
            Check::Tls(check) => {
                let line =
                    Connector::new(address, Some((&check.tls, None)), Alpn::Unspecified, tls)?;
                Self::Tls(line.with_starttls(check.starttls))
            }
            Check::Dns(dns) => Self::Dns(Box::new(DnsProbe::new(dns, address)?)),
            Check::Grpc(grpc) => Self::Grpc(Box::new(GrpcProbe::new(grpc, address, tls)?)),
            Check::Icmp => Self::Icmp(IcmpProbe::new(address.ip())),
            Check::Balancer(check) => {
                Self::Balancer(Box::new(BalancerProbe::new(check, target, tls)?))
            }
            Check::Agent(check) => Self::Agent(AgentProbe::new(check, address)),
            Check::Push | Check::Calculated(_) => {
                return Err(format!(
                    "a {} monitor sends no probes",
                    target.monitor.check.keyword()
                ));
            }
        })
    }

    /// Runs the check. The boxes keep each probe from having the size of the largest kind.
    async fn check(&self, deadline: Instant) -> Result<Passed, Failure> {
        match self {
            Self::Http(http) => http.check(deadline).boxed().await,
            Self::Tcp(tcp) => tcp.check().boxed().await,
            Self::Tls(line) => {
                let opened = line.open().boxed().await?;
                Ok(Passed { warning: opened.warning, ..Passed::with_reason("TLS handshake") })
            }
            Self::Dns(dns) => dns.check().boxed().await,
            Self::Grpc(grpc) => grpc.check().boxed().await,
            Self::Icmp(icmp) => icmp.check().boxed().await,
            Self::Balancer(balancer) => balancer.check().boxed().await,
            Self::Agent(agent) => agent.check().boxed().await,
            Self::Simulated(checker, target) => checker(target).await,
            Self::Broken(reason) => Err(reason.clone().into()),
        }
    }
}
