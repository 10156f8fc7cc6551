//! Queries all primaries of a zone for their serials, without waiting long for a slow or dead primary.

use gslb_model::zone::is_newer;
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// How long the sender of a NOTIFY may take to answer before the other primaries are queried too.
const SENDER_HEAD_START: Duration = Duration::from_millis(200);
/// How long to wait for the other primaries once one has a usable serial.
const OTHER_PRIMARIES_TIMEOUT: Duration = Duration::from_secs(1);

/// The information about a zone's primaries that has arrived since the zone's last refresh.
#[derive(Default)]
pub(super) struct Hints {
    /// The primaries that have sent a NOTIFY.
    pub(super) senders: BTreeSet<IpAddr>,
    /// A primary that answered too late for the last refresh, with its serial.
    pub(super) late: Option<(SocketAddr, u32)>,
}

#[derive(Default)]
pub(super) struct Survey {
    queries: JoinSet<(SocketAddr, Result<u32, String>)>,
    /// The primaries that have not answered yet, except for those that are known to be unresponsive.
    awaited: BTreeSet<SocketAddr>,
    senders: BTreeSet<IpAddr>,
    /// The answers. The senders of a NOTIFY come first, and then the fastest primaries.
    pub(super) serials: Vec<(SocketAddr, u32)>,
    pub(super) failures: Vec<(SocketAddr, String)>,
}

impl Survey {
    /// Starts a query for each primary, beginning with the senders of a NOTIFY (RFC 1996 3.11).
    pub(super) async fn start<F: Future<Output = Result<u32, String>> + Send + 'static>(
        primaries: &[SocketAddr],
        Hints { senders, late }: Hints,
        is_unresponsive: impl Fn(SocketAddr) -> bool,
        query: impl Fn(SocketAddr) -> F,
    ) -> Self {
        // A NOTIFY may announce a serial that is newer than the late answer.
        let late = late.filter(|(at, _)| primaries.contains(at) && !senders.contains(&at.ip()));
        let (first, others): (Vec<SocketAddr>, Vec<SocketAddr>) = primaries
            .iter()
            .copied()
            .filter(|at| late.is_none_or(|(answered, _)| answered != *at))
            .partition(|at| senders.contains(&at.ip()));
        let mut survey = Self { senders, serials: Vec::from_iter(late), ..Self::default() };
        for at in first {
            survey.spawn(at, query(at), true);
        }
        let _ = timeout(SENDER_HEAD_START, survey.receive()).await;
        for at in others {
            survey.spawn(at, query(at), !is_unresponsive(at));
        }
        survey
    }

    /// Runs a query as a task, so that it continues during a transfer from another primary.
    fn spawn(
        &mut self,
        at: SocketAddr,
        query: impl Future<Output = Result<u32, String>> + Send + 'static,
        is_awaited: bool,
    ) {
        self.awaited.extend(is_awaited.then_some(at));
        self.queries.spawn(async move { (at, query.await) });
    }

    /// Waits for the next result. Returns `false` if no query is running.
    async fn receive(&mut self) -> bool {
        let Some(joined) = self.queries.join_next().await else { return false };
        if let Ok((at, result)) = joined {
            self.awaited.remove(&at);
            match result {
                Ok(serial) if self.senders.contains(&at.ip()) => {
                    self.serials.insert(0, (at, serial))
                }
                Ok(serial) => self.serials.push((at, serial)),
                Err(reason) => self.failures.push((at, reason)),
            }
        }
        true
    }

    /// Waits until a primary has a usable serial, and then briefly for the other primaries. Without a usable serial,
    /// waits for all primaries.
    pub(super) async fn wait_for(&mut self, is_usable: impl Fn(u32) -> bool) {
        while self.highest(&is_usable).is_none() && self.receive().await {}
        let others = async { while self.awaits_answers() && self.receive().await {} };
        let _ = timeout(OTHER_PRIMARIES_TIMEOUT, others).await;
    }

    /// Returns the first primary with the highest serial (RFC 1982) among the serials that `matches` accepts.
    pub(super) fn highest(&self, matches: impl Fn(u32) -> bool) -> Option<(SocketAddr, u32)> {
        let answers = self.serials.iter().copied().filter(|(_, serial)| matches(*serial));
        answers.reduce(|best, other| if is_newer(other.1, best.1) { other } else { best })
    }

    /// Replaces the answer of a primary with the error of its transfer.
    pub(super) fn reject(&mut self, at: SocketAddr, reason: String) {
        self.serials.retain(|(other, _)| *other != at);
        self.failures.push((at, reason));
    }

    pub(super) fn is_finished(&self) -> bool {
        self.queries.is_empty()
    }

    /// Returns whether a primary that is not known to be unresponsive has yet to answer.
    pub(super) fn awaits_answers(&self) -> bool {
        !self.awaited.is_empty()
    }

    /// Waits for the remaining primaries, and returns a primary whose serial is newer than `serial`.
    pub(super) async fn find_newer(mut self, serial: u32) -> Option<(SocketAddr, u32)> {
        self.serials.clear();
        self.wait_for(|other| is_newer(other, serial)).await;
        self.highest(|other| is_newer(other, serial))
    }
}
