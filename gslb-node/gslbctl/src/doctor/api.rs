//! Checks the API of each server in the context file: name lookup, TCP port, TLS, authentication and clock.

use super::ports::{connect, is_private, report_unreachable, resolve};
use crate::client::Client;
use crate::context::Context;
use crate::delegation::{Check, Findings, is_local};
use crate::print::{now_ms, span};
use crate::{ConnectError, CtlError, Result};
use futures::future::join_all;
use gslb_identity::TlsTrouble;
use std::io;
use std::net::{IpAddr, SocketAddr};

/// Maximum tolerated clock offset, in seconds. The nodes use the same limit among themselves.
const CLOCK_OFFSET_MAX_S: i64 = 2;

/// A server that accepted the operator's credentials.
struct Reached<'c> {
    address: &'c str,
    client: Client,
    resolved: Vec<SocketAddr>,
    /// A lower bound on how far the server's clock is ahead of the local clock, in seconds. `None` if the server did
    /// not report its time.
    ahead_s: Option<i64>,
}

/// The reason why a server was not reached.
enum Failure {
    /// The lookup or the connection failed, or another node answered. The value holds the resolved addresses.
    NoPath(Vec<SocketAddr>),
    /// TLS or the authentication failed.
    Rejected,
}

/// Checks all servers, and returns a client for a server that responds, if there is any.
pub(super) async fn check(context: &Context, findings: &mut Findings) -> Result<Option<Client>> {
    let each = context.servers().iter().map(async |server| {
        let (client, mut own) =
            (Client::new(&context.with_only_server(server))?, Findings::default());
        let reached = check_server(address_of(server), client, own.check("api")).await;
        Ok::<_, CtlError>((address_of(server), reached, own))
    });
    let (mut all, mut unreached) = (Vec::new(), Vec::new());
    for tried in join_all(each).await {
        let (address, reached, mut own) = tried?;
        match reached {
            Ok(reached) => all.push(reached),
            Err(Failure::NoPath(resolved)) => {
                unreached.push((address, resolved, std::mem::take(&mut own)))
            }
            Err(Failure::Rejected) => {}
        }
        findings.0.extend(own.0);
    }
    let status = match all.first().filter(|_| !unreached.is_empty()) {
        Some(reached) => reached.client.status().await.ok(),
        None => None,
    };
    for (address, resolved, own) in unreached {
        let is_same = |api: &str| {
            api == address || api.parse().is_ok_and(|at: SocketAddr| resolved.contains(&at))
        };
        let is_up =
            status.iter().flat_map(|it| &it.nodes).any(|it| it.heard && is_same(&it.node.api));
        if is_up && !is_local(address) && !shares_network(&resolved, &all) {
            findings.check("api").unknown(
                format!("{address} cannot be reached from this machine, but the cluster reports that node as up"),
                "run gslbctl doctor in the nodes' network, or remove the server from `servers` in the context file",
            );
        } else {
            findings.0.extend(own.0);
        }
    }
    let offsets: Vec<_> = all.iter().map(|server| (server.address, server.ahead_s)).collect();
    check_clocks(&offsets, findings.check("clock"));
    // If every server responded, return a client that can use all of them. That client skips nodes that were removed
    // from the cluster, which still respond but have stale state.
    if all.len() == context.servers().len() {
        return Client::new(context).map(Some);
    }
    Ok(all.into_iter().next().map(|reached| reached.client))
}

/// Returns whether any server was reached on the same kind of network, private or public, and not by a port-forward.
fn shares_network(resolved: &[SocketAddr], reached: &[Reached<'_>]) -> bool {
    let kind = |ip: IpAddr| (!ip.is_loopback()).then(|| is_private(ip));
    let mut working = reached.iter().flat_map(|it| &it.resolved).filter_map(|at| kind(at.ip()));
    working.any(|works| resolved.iter().any(|at| kind(at.ip()) == Some(works)))
}

/// Returns the `HOST:PORT` part of a server URL from the context file.
pub(super) fn address_of(server: &str) -> &str {
    server.trim_start_matches("https://").trim_end_matches('/')
}

async fn check_server<'c>(
    address: &'c str,
    client: Client,
    mut check: Check<'_>,
) -> Result<Reached<'c>, Failure> {
    let found = resolve(address).await.inspect_err(|reason| {
        let advice = "correct `servers` in the context file, or the resolver of this machine";
        check.fault(format!("{address}: the name cannot be looked up: {reason}"), advice);
    });
    let found = found.map_err(|_| Failure::NoPath(Vec::new()))?;
    let tried: Vec<io::Result<()>> = join_all(found.iter().copied().map(connect)).await;
    if tried.iter().all(Result::is_err) {
        for (at, error) in found.iter().zip(tried.into_iter().filter_map(Result::err)) {
            report_unreachable(&error, address, &format!("TCP {}", at.port()), &mut check);
        }
        return Err(Failure::NoPath(found));
    }
    let seconds = || i64::try_from(now_ms() / 1_000).unwrap_or(i64::MAX);
    let (sent_s, answer, received_s) = (seconds(), client.clock_s().await, seconds());
    match answer {
        Ok(clock_s) => {
            check.ok(format!("{address} answers, and accepts your credentials"));
            // The server read its clock at some point between `sent_s` and `received_s`.
            let ahead_s = clock_s.map(|at| at - at.clamp(sent_s.min(received_s), received_s));
            return Ok(Reached { address, client, resolved: found, ahead_s });
        }
        Err(CtlError::Unreachable(tried)) => {
            let error = tried.first().map(|(_, error)| error);
            let reason = error.map(ToString::to_string).unwrap_or_default();
            check.fault(format!("{address}: the port is open, but {reason}"), tls_advice(error));
            if matches!(error, Some(ConnectError::Tls(TlsTrouble::WrongAddress))) {
                return Err(Failure::NoPath(found));
            }
        }
        Err(error) => check.fault(
            format!("{address} refuses the request: {}", error.summary()),
            "use a context file with a valid certificate or token of a viewer, operator or admin",
        ),
    }
    Err(Failure::Rejected)
}

fn tls_advice(error: Option<&ConnectError>) -> &'static str {
    match error {
        Some(ConnectError::Tls(
            TlsTrouble::PeerNotValidYet | TlsTrouble::PeerExpired | TlsTrouble::OwnExpired,
        )) => {
            "compare `date -u` here and on the node; if both clocks are right: gslbctl node renew, or gslbctl user renew \
             (docs/certificates.md has the steps)"
        }
        Some(ConnectError::Tls(TlsTrouble::WrongAddress)) => {
            "use the address that the node had when its certificate was signed, or renew the certificate: gslbctl node renew"
        }
        Some(ConnectError::TimedOut) => {
            "the node hangs, or large packets get lost on the way (MTU): check its log, and try ping -M do -s 1400"
        }
        _ => {
            "check that this is the API port of a node of this cluster, and that no proxy terminates TLS"
        }
    }
}

fn check_clocks(offsets: &[(&str, Option<i64>)], mut check: Check<'_>) {
    let advice = "turn on time synchronisation on that machine (timedatectl, chronyc tracking): certificates, DNSSEC \
                  signatures and TSIG depend on it";
    let describe = |ahead_s: i64| {
        let direction = if ahead_s > 0 { "ahead of" } else { "behind" };
        format!("{} {direction}", span(ahead_s.unsigned_abs().saturating_mul(1_000)))
    };
    let known = offsets.iter().filter_map(|(address, ahead_s)| Some((*address, (*ahead_s)?)));
    let known: Vec<(&str, i64)> = known.collect();
    let Some(&(_, first)) = known.first() else {
        return check
            .unknown("no node reported its time", "compare `date -u` here and on each node");
    };
    let skewed: Vec<_> =
        known.iter().filter(|(_, offset)| offset.abs() > CLOCK_OFFSET_MAX_S).collect();
    let agree = known.iter().all(|(_, offset)| (offset - first).abs() <= CLOCK_OFFSET_MAX_S);
    if skewed.is_empty() {
        let nodes = known.iter().map(|(address, _)| *address).collect::<Vec<_>>().join(", ");
        check
            .ok(format!("these clocks are within {CLOCK_OFFSET_MAX_S} s of this machine: {nodes}"));
    } else if agree && known.len() > 1 && skewed.len() == known.len() {
        check.warn(format!("the clock of this machine is {} the nodes", describe(-first)), advice);
    } else {
        for (address, offset) in skewed {
            check.warn(
                format!("the clock of {address} is {} this machine", describe(*offset)),
                advice,
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outlier_clock_is_reported() {
        let found = |offsets: &[(&str, Option<i64>)]| {
            let mut findings = Findings::default();
            check_clocks(offsets, findings.check("clock"));
            findings.0.into_iter().map(|finding| finding.found).collect::<Vec<_>>()
        };
        assert_eq!(
            found(&[("a", Some(2)), ("b", None)]),
            ["these clocks are within 2 s of this machine: a"]
        );
        let one = "the clock of b is 1m 30s behind this machine";
        assert_eq!(found(&[("a", Some(0)), ("b", Some(-90))]), [one]);
        let own = "the clock of this machine is 1h behind the nodes";
        assert_eq!(found(&[("a", Some(3_600)), ("b", Some(3_601))]), [own]);
        assert_eq!(found(&[]), ["no node reported its time"]);
    }
}
