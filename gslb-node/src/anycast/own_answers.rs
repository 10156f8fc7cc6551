//! The self-check: queries the node at its anycast addresses, as a client would.

use crate::probe::ask_soa;
use futures::future::join_all;
use gslb_clock as clock;
use gslb_model::DnsName;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum length of a failure reason, in characters. The reason is replicated to all nodes.
const WHY_MAX: usize = 80;

/// The result of checking the anycast addresses of one address family.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Finding {
    /// Every address answers, over UDP and TCP.
    Answers,
    Fails {
        why: String,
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
    within: Duration,
) -> Option<Finding> {
    if addresses.is_empty() {
        return Some(Finding::Absent);
    }
    let Some(zone) = zone else {
        let why = "no zone is declared".to_owned();
        return Some(Finding::Fails { why, answers: false });
    };
    let started = clock::now();
    let ask = |(address, over_tcp): (SocketAddr, bool)| async move {
        let word = if over_tcp { "TCP" } else { "UDP" };
        let answer = timeout(within, ask_soa(address, zone, over_tcp)).await;
        let answer = answer.unwrap_or_else(|_| Err(format!("no answer within {within:?}")));
        answer.map_err(|why| {
            let why: String = why.chars().take(WHY_MAX).collect();
            format!("{address} over {word}: {why}")
        })
    };
    let all = addresses.iter().flat_map(|address| [(*address, false), (*address, true)]);
    let results = join_all(all.map(ask)).await;
    let answers = results.iter().any(Result::is_ok);
    let Some(why) = results.into_iter().find_map(Result::err) else {
        return Some(Finding::Answers);
    };
    let stood_still = clock::now().duration_since(started) > 2 * within;
    (!stood_still).then_some(Finding::Fails { why, answers })
}
