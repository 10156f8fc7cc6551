//! Selects the server that gets a request first. The servers are checked by staggered attempts, like the connection
//! attempts of RFC 8305.

use super::{Client, connect_error, is_from_removed_node, json, url, url_of};
use crate::{ConnectError, CtlError, Result};
use futures::StreamExt;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use gslb_api::operations::{GetLiveness, GetNode};
use gslb_api::{ChangeRequest, ErrorBody, ErrorCode, NodeReport, NodeRole, QUORUM_HEADER};
use reqwest::RequestBuilder;
use std::collections::BTreeMap;
use std::future::ready;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};

/// Time for which an attempt runs before the next one starts. A nearby server responds well within it, so that
/// consecutive commands read from the same node.
const HEAD_START: Duration = Duration::from_millis(300);

/// Servers whose RTTs differ by less than this count as equally near.
const RTT_TOLERANCE: Duration = Duration::from_millis(20);

/// Time for the nearest server to respond, after which the client tries the servers in order.
const NEAR_TIMEOUT: Duration = Duration::from_secs(1);

/// How long an emergency change waits for the reports from which it selects a node.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(1);

impl Client {
    /// Selects a nearby server for the first request, without waiting for the connect timeout of a dead server. Only a
    /// liveness check goes to several servers at once; the request then reuses its connection.
    pub(super) async fn select_server(&self, timeout: Duration) -> Result<()> {
        if self.servers.len() < 2 || self.has_selected.load(Ordering::Relaxed) {
            return Ok(());
        }
        let near =
            nearest(self.servers.iter().map(|server| accepts_connections(server)).collect()).await;
        let liveness = |server| Ok(self.http.get(url_of(server, GetLiveness)?).timeout(timeout));
        // An observer or a node without a quorum would respond differently, so it keeps its place in the order.
        let index = match self.servers.get(near).filter(|_| near > 0) {
            Some(server) if has_quorum(liveness(server)?).await => near,
            _ => {
                let check =
                    |server| liveness(server).map(|it| check_liveness(server.to_owned(), it));
                let checks =
                    self.servers.iter().map(|server| check(server)).collect::<Result<_>>()?;
                first_success(checks).await.map_err(CtlError::Unreachable)?
            }
        };
        self.preferred.store(index, Ordering::Relaxed);
        self.has_selected.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Selects the member with the most recent contact to a quorum, if `change` is an emergency change. A node that is
    /// cut off would accept the change, although the majority could commit it.
    pub(super) async fn prefer_quorum(&self, change: &ChangeRequest) {
        if !change.is_emergency() || self.servers.len() < 2 {
            return;
        }
        let reports = join_all(self.servers.iter().map(|server| self.report_of(server))).await;
        let members = reports.into_iter().enumerate().filter_map(|(index, report)| {
            let report = report.filter(|report| report.role != NodeRole::Observer)?;
            Some((report.leader.and(report.quorum_age_ms).unwrap_or(u64::MAX), index))
        });
        if let Some((_, index)) = members.min() {
            self.preferred.store(index, Ordering::Relaxed);
            self.has_selected.store(true, Ordering::Relaxed);
        }
    }

    /// Returns the report of one server. Returns `None` if the server does not respond in time or was removed.
    async fn report_of(&self, server: &str) -> Option<NodeReport> {
        let request = self.http.get(url_of(server, GetNode).ok()?).timeout(SURVEY_TIMEOUT);
        let response = self.add_headers_and_body(request, None, &None).send().await.ok()?;
        if is_from_removed_node(&response) {
            return None;
        }
        json(response).await.ok()
    }

    /// Reports a node as busy instead of unreachable, if it timed out but responds to a liveness check.
    pub(super) async fn explain_timeouts(&self, error: CtlError, waited: Duration) -> CtlError {
        let CtlError::Unreachable(tried) = &error else { return error };
        let slow = tried.iter().filter(|(_, reason)| matches!(reason, ConnectError::TimedOut));
        let checks = slow.map(async |(server, _)| {
            let request = self.http.get(url_of(server, GetLiveness).ok()?).timeout(NEAR_TIMEOUT);
            check_liveness(server.clone(), request).await.ok().map(|()| server)
        });
        let Some(server) = join_all(checks).await.into_iter().flatten().next() else {
            return error;
        };

        let seconds = waited.as_secs_f64();
        let message = format!("{server} is running, but was too busy to answer within {seconds} s");
        CtlError::Refused { status: 503, body: ErrorBody::new(ErrorCode::Busy, message) }
    }

    /// Returns the servers in the order to try, starting with the server that responded last.
    pub(super) fn servers_in_order(&self) -> Vec<&String> {
        let (before, from) = self.servers.split_at(self.preferred.load(Ordering::Relaxed));
        from.iter().chain(before).collect()
    }
}

async fn accepts_connections(server: &str) -> bool {
    let Ok(url) = url(server, &[], &[]) else { return false };
    let (host, port) = (url.host_str().unwrap_or_default(), url.port_or_known_default());
    TcpStream::connect(format!("{host}:{}", port.unwrap_or_default())).await.is_ok()
}

/// Returns whether the server soon responds to a liveness check as a member with a quorum.
async fn has_quorum(request: RequestBuilder) -> bool {
    let Ok(response) = request.timeout(NEAR_TIMEOUT).send().await else { return false };
    response.headers().contains_key(QUORUM_HEADER) && response.bytes().await.is_ok()
}

/// Succeeds if the server sends any HTTP response. Reads the body, so that the connection can be reused.
async fn check_liveness(
    server: String,
    request: RequestBuilder,
) -> Result<(), (String, ConnectError)> {
    let body = async { request.send().await?.bytes().await };
    body.await.map(drop).map_err(|error| (server, connect_error(&error)))
}

/// Returns the index of the first server that is about as near as the nearest one, or 0 if none responds soon.
///
/// Each future makes a TCP connection. The kernel completes it, so the choice does not vary with a server's load.
async fn nearest<F: Future<Output = bool>>(connections: Vec<F>) -> usize {
    let numbered = connections.into_iter().enumerate();
    let running: FuturesUnordered<_> =
        numbered.map(async |(index, connected)| connected.await.then_some(index)).collect();
    let mut connected = running.filter_map(ready);
    let Ok(Some(mut best)) = timeout(HEAD_START, connected.next()).await else { return 0 };
    let deadline = Instant::now() + RTT_TOLERANCE;
    while best > 0
        && let Ok(Some(index)) = timeout_at(deadline, connected.next()).await
    {
        best = best.min(index);
    }
    best
}

/// Returns the index of the first attempt that succeeds, or the errors of all attempts in their order.
///
/// The next attempt starts after a head start, or as soon as an attempt fails. Slow attempts keep running.
async fn first_success<E, F>(attempts: Vec<F>) -> Result<usize, Vec<E>>
where
    F: Future<Output = Result<(), E>>,
{
    let mut waiting = attempts.into_iter().enumerate();
    let (mut running, mut errors) = (FuturesUnordered::new(), BTreeMap::new());
    loop {
        if let Some((index, attempt)) = waiting.next() {
            running.push(async move { (index, attempt.await) });
        }
        match timeout(HEAD_START, running.next()).await {
            Ok(Some((index, Ok(())))) => return Ok(index),
            Ok(Some((index, Err(error)))) => drop(errors.insert(index, error)),
            Ok(None) => return Err(errors.into_values().collect()),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    /// Runs attempts that take the given time in ms and then succeed or fail. Returns the outcome and the elapsed ms.
    async fn race(attempts: &[(u64, bool)]) -> (Result<usize, Vec<u64>>, u128) {
        let attempt = |&(ms, succeeds): &(u64, bool)| async move {
            sleep(Duration::from_millis(ms)).await;
            if succeeds { Ok(()) } else { Err(ms) }
        };
        let start = Instant::now();
        let outcome = first_success(attempts.iter().map(attempt).collect()).await;
        (outcome, start.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn a_dead_server_costs_only_its_head_start() {
        assert_eq!(race(&[(2_000, false), (10, true)]).await, (Ok(1), 310));
        assert_eq!(race(&[(1, false), (10, true)]).await, (Ok(1), 11));
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_server_wins_unless_it_is_much_slower() {
        assert_eq!(race(&[(290, true), (1, true)]).await, (Ok(0), 290));
        assert_eq!(race(&[(900, true), (2_000, false)]).await, (Ok(0), 900));
    }

    #[tokio::test(start_paused = true)]
    async fn the_nearest_server_goes_first() {
        for (rtts_ms, expected) in
            [([280, 90, 1], 2), ([20, 5, 1], 0), ([22, 5, 1], 1), ([900, 800, 301], 0)]
        {
            let connect = async |ms| {
                sleep(Duration::from_millis(ms)).await;
                true
            };
            assert_eq!(nearest(rtts_ms.map(connect).into()).await, expected, "{rtts_ms:?}");
        }
        assert_eq!(nearest([false, true].map(ready).into()).await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn errors_keep_the_order_of_the_servers() {
        assert_eq!(race(&[(2_000, false), (5, false)]).await, (Err(vec![2_000, 5]), 2_000));
    }
}
