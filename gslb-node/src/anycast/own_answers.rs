//! The self-check: queries the node at its anycast addresses, as a client would.

use crate::probe::query_soa;
use futures::future::join_all;
use gslb_clock as clock;
use gslb_model::DnsName;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum length of a failure reason, in characters. The reason is replicated to all nodes.
const MAX_REASON_CHARS: usize = 80;

/// The result of checking the anycast addresses of one address family.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum SelfCheckResult {
    /// Every address answers, over UDP and TCP.
    Answers,
    Fails {
        reason: String,
        /// Whether at least one query was still answered, over UDP or TCP, at any of the addresses.
        answers: bool,
    },
    /// The machine has none of the addresses.
    Absent,
}

/// Queries the SOA record of `zone` over UDP and TCP at each of the given local addresses.
///
/// Returns `None` if the process was suspended during the check, because a timeout then proves nothing about the
/// answers.
pub(super) async fn check(
    addresses: &[SocketAddr],
    zone: Option<&DnsName>,
    query_timeout: Duration,
) -> Option<SelfCheckResult> {
    if addresses.is_empty() {
        return Some(SelfCheckResult::Absent);
    }
    let Some(zone) = zone else {
        let reason = "no zone is declared".to_owned();
        return Some(SelfCheckResult::Fails { reason, answers: false });
    };
    let started = clock::now();
    let query = |(address, over_tcp): (SocketAddr, bool)| async move {
        let transport = if over_tcp { "TCP" } else { "UDP" };
        let answer = timeout(query_timeout, query_soa(address, zone, over_tcp)).await;
        let answer = answer.unwrap_or_else(|_| Err(format!("no answer within {query_timeout:?}")));
        answer.map_err(|reason| {
            let reason: String = reason.chars().take(MAX_REASON_CHARS).collect();
            format!("{address} over {transport}: {reason}")
        })
    };
    let all = addresses.iter().flat_map(|address| [(*address, false), (*address, true)]);
    let results = join_all(all.map(query)).await;
    let answers = results.iter().any(Result::is_ok);
    let Some(reason) = results.into_iter().find_map(Result::err) else {
        return Some(SelfCheckResult::Answers);
    };
    let was_suspended = clock::now().duration_since(started) > 2 * query_timeout;
    (!was_suspended).then_some(SelfCheckResult::Fails { reason, answers })
}
