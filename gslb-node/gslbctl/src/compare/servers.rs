//! Sends queries to the old servers and to the cluster, with load spreading, rate limiting and retries.

use super::questions::Question;
use super::report::{Finding, Kind};
use crate::message::{Answer, query, rcode_name};
use crate::{CtlError, Result};
use futures::future::{join_all, ready};
use futures::{StreamExt, stream};
use geo::Prefix;
use gslb_data_path::wire::code::{rcode, rtype};
use gslb_data_path::wire::header;
use gslb_dns_client::exchange::{is_truncated, over_tcp, over_udp, random_id};
use gslb_model::DnsName;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, sleep_until};

/// Number of attempts per query. The last attempt uses TCP, to which servers do not apply response rate limiting.
const ATTEMPTS: usize = 4;
/// Maximum number of outstanding queries to each side (the old servers or the cluster). Each query uses a socket, and
/// some systems allow only 256 open files.
const IN_FLIGHT_MAX: usize = 64;
/// Number of consecutive unanswered queries after which a side (the old servers or the cluster) is no longer queried.
const UNANSWERED_MAX: usize = 32;

pub(super) struct Servers {
    pub(super) old: Side,
    pub(super) new: Side,
    pub(super) resolver: Option<SocketAddr>,
}

pub(super) struct Side {
    addresses: Vec<SocketAddr>,
    /// Whether to send ECS. `false` if the servers fail queries that carry the option.
    supports_ecs: bool,
    interval: Duration,
    next_at: Cell<Instant>,
    in_flight: Semaphore,
    sent: Cell<usize>,
    unanswered: Cell<usize>,
}

impl Servers {
    pub(super) fn new(old: Vec<SocketAddr>, new: Vec<SocketAddr>, rate: u32) -> Result<Self> {
        if let Some(both) = old.iter().find(|address| new.contains(address)) {
            let message = format!("--with {both} is a node of the cluster: name an old server");
            return Err(CtlError::Usage(message));
        }
        Ok(Self { old: Side::new(old, rate), new: Side::new(new, rate), resolver: None })
    }

    pub(super) fn sent_to_old(&self) -> usize {
        self.old.sent.get()
    }

    /// Removes the questions for zones that an old server does not serve, and returns a finding for each such zone.
    ///
    /// # Errors
    /// Fails if any old server does not respond, or if no node responds.
    pub(super) async fn keep_served(&mut self, all: &mut Vec<Question>) -> Result<Vec<Finding>> {
        let zones: BTreeSet<DnsName> = all.iter().map(|question| question.zone.clone()).collect();
        let Some(first) = zones.first() else { return Ok(Vec::new()) };
        if let Some(reason) = self.old.remove_unresponsive(first).await.first() {
            return Err(CtlError::Response(format!(
                "nothing was compared: the old server {reason}"
            )));
        }
        let silent = self.new.remove_unresponsive(first).await.join("; ");
        if self.new.addresses.is_empty() {
            let hint =
                "use --nodes to give DNS addresses of the cluster that are reachable from here";
            return Err(CtlError::Response(format!("nothing was compared: {silent}; {hint}")));
        }
        let lacking = stream::iter(&zones).map(async |zone| {
            let reason = self.old.check_zone(zone).await?;
            Some((zone, Finding::for_name(zone, Kind::NotCompared, &reason)))
        });
        let lacking = lacking.buffered(IN_FLIGHT_MAX).filter_map(ready);
        let (lacking, findings): (BTreeSet<&DnsName>, Vec<Finding>) = lacking.unzip().await;
        all.retain(|question| !lacking.contains(&question.zone));
        if let Some(Question { zone, .. }) = all.first() {
            let subnet = Prefix::containing(IpAddr::from([192, 0, 2, 0]), 24);
            let answer = self.old.query(zone, rtype::SOA, subnet).await;
            self.old.supports_ecs = answer.is_ok_and(|answer| answer.code == rcode::NOERROR);
        }
        Ok(findings)
    }
}

impl Side {
    fn new(addresses: Vec<SocketAddr>, rate: u32) -> Self {
        Self {
            addresses,
            supports_ecs: true,
            interval: Duration::from_secs(1) / rate,
            next_at: Cell::new(Instant::now()),
            in_flight: Semaphore::new(IN_FLIGHT_MAX),
            sent: Cell::new(0),
            unanswered: Cell::new(0),
        }
    }

    /// Removes the servers that do not respond, and returns the error for each of them.
    async fn remove_unresponsive(&mut self, zone: &DnsName) -> Vec<String> {
        let answers = join_all(self.addresses.iter().map(|server| self.soa(*server, zone))).await;
        let mut answering = answers.iter().map(Result::is_ok);
        self.addresses.retain(|_| answering.next().unwrap_or(false));
        answers.into_iter().filter_map(Result::err).collect()
    }

    /// Returns the reason why `zone` cannot be compared, or `None` if every server is authoritative for it.
    async fn check_zone(&self, zone: &DnsName) -> Option<String> {
        for server in &self.addresses {
            let answer = match self.soa(*server, zone).await {
                Ok(answer) => answer,
                Err(reason) => return Some(reason),
            };
            if answer.code != rcode::NOERROR {
                let code = rcode_name(answer.code);
                return Some(format!("{server} answers {code} for this zone"));
            }
            // Check the AA bit instead of looking for an SOA record, because on the old server the zone may be part of
            // a larger zone.
            if !answer.is_authoritative {
                return Some(format!("{server} is not authoritative for this zone"));
            }
        }
        None
    }

    async fn soa(&self, server: SocketAddr, zone: &DnsName) -> Result<Answer, String> {
        self.send(server, &query(random_id()?, zone, rtype::SOA, None)).await
    }

    pub(super) async fn query(
        &self,
        name: &DnsName,
        qtype: u16,
        subnet: Option<Prefix>,
    ) -> Result<Answer, String> {
        let id = random_id()?;
        let server =
            self.addresses.iter().cycle().nth(usize::from(id) % self.addresses.len().max(1));
        let query = query(id, name, qtype, subnet.filter(|_| self.supports_ecs));
        self.send(*server.ok_or("there is no server")?, &query).await
    }

    /// Sends a recursive query to a resolver, within this side's rate limit.
    pub(super) async fn resolve(
        &self,
        resolver: SocketAddr,
        name: &DnsName,
        qtype: u16,
        subnet: Option<Prefix>,
    ) -> Result<Answer, String> {
        let mut query = query(random_id()?, name, qtype, subnet);
        query.get_mut(2).into_iter().for_each(|flags| *flags |= header::RD);
        self.send(resolver, &query).await
    }

    async fn send(&self, server: SocketAddr, query: &[u8]) -> Result<Answer, String> {
        let _permit = self.in_flight.acquire().await;
        if self.unanswered.get() >= UNANSWERED_MAX {
            return Err(format!("{server} stopped answering; a lower --rate may help"));
        }
        let (mut was_truncated, mut failure) = (false, None);
        for attempt in 1..=ATTEMPTS {
            self.wait_for_turn().await;
            let is_tcp = was_truncated || attempt == ATTEMPTS;
            let answer =
                if is_tcp { over_tcp(server, query).await } else { over_udp(server, query).await };
            match answer.map_err(|error| error.to_string()) {
                Ok(answer) if !is_tcp && is_truncated(&answer) => was_truncated = true,
                Ok(answer) => {
                    self.unanswered.set(0);
                    return Answer::read(&answer)
                        .ok_or_else(|| format!("{server} sent a malformed answer"));
                }
                Err(reason) => drop(failure.get_or_insert(reason)),
            }
        }
        self.unanswered.set(self.unanswered.get() + usize::from(!was_truncated));
        let over = if was_truncated { " over TCP, which a long answer needs" } else { "" };
        Err(format!("{server} does not answer{over} ({})", failure.unwrap_or_default()))
    }

    async fn wait_for_turn(&self) {
        let at = self.next_at.get().max(Instant::now());
        self.next_at.set(at + self.interval);
        self.sent.set(self.sent.get() + 1);
        sleep_until(at).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn idle_time_does_not_allow_a_burst() {
        let side = Side::new(Vec::new(), 50);
        tokio::time::advance(Duration::from_secs(60)).await;
        let began = Instant::now();
        join_all((0..=100).map(|_| side.wait_for_turn())).await;
        assert_eq!(began.elapsed().as_millis() / 10, 200);
    }
}
