//! Tracks which members reach each other directly, independently of Raft and its elections.
//!
//! Each member pings every other member, and the response lists the responder's own results. The results select a relay
//! around a broken link, and distinguish such a link from a dead node.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use reqwest::{Method, StatusCode};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::client::Lane;
use crate::raft::core::Core;
use crate::raft::{Cluster, Timers};

pub(super) const PATH: &str = "/cluster/v1/links";

/// Failed pings in a row after which a link is down. One failure may be due to a stall of the sender.
const FAILURES_MIN: u8 = 2;
/// Successful pings in a row after which a link carries requests again, so that a flapping link stays bypassed.
const SUCCESSES_MIN: u8 = 3;

/// One member's contact with another member.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct Contact {
    /// The time since the last successful ping or, without any, since the first ping.
    age: Duration,
    failures: u8,
}

impl Contact {
    const fn silence(self) -> Duration {
        if self.failures < FAILURES_MIN { Duration::ZERO } else { self.age }
    }
}

type Contacts = BTreeMap<u64, Contact>;

struct Link {
    reached_at: Instant,
    failures: u8,
    successes: u8,
    /// The start of the first failed ping, until the link is stable again.
    unstable_since: Option<Instant>,
    /// The peer's contacts at `reached_at`. `None` if the peer refused the ping, which excludes it from relaying.
    theirs: Option<Contacts>,
}

#[derive(Default)]
pub(crate) struct Links {
    by_node: Mutex<BTreeMap<u64, Link>>,
    /// Notified after each ping.
    pinged: Notify,
}

impl Link {
    fn contact(&self) -> Contact {
        Contact { age: self.reached_at.elapsed(), failures: self.failures }
    }

    fn contact_with(&self, node: u64) -> Option<Contact> {
        self.theirs.as_ref()?.get(&node).copied()
    }
}

impl Links {
    /// Returns the member that should carry requests to `node`, or `None` for the direct link. That member must have
    /// reached the node after the direct link failed, so requests to a dead node are not relayed.
    pub(super) fn relay_to(&self, node: u64) -> Option<u64> {
        let links = self.by_node.lock();
        let since = links.get(&node)?.unstable_since?;
        let relays = links.iter().filter(|(_, link)| {
            let is_recent =
                |theirs: Contact| theirs.failures == 0 && link.reached_at > since + theirs.age;
            link.failures == 0 && link.contact_with(node).is_some_and(is_recent)
        });
        relays.min_by_key(|(_, link)| link.unstable_since.is_some()).map(|(id, _)| *id)
    }

    /// Waits until a relay should carry the requests to `node`.
    pub(super) async fn wait_for_relay(&self, node: u64) {
        loop {
            let pinged = self.pinged.notified();
            if self.relay_to(node).is_some() {
                return;
            }
            pinged.await;
        }
    }

    /// Returns whether the last ping has reached `node`, or a relay reaches it.
    pub(in crate::raft) fn reaches(&self, node: u64) -> bool {
        self.relay_to(node).is_some()
            || self.by_node.lock().get(&node).is_some_and(|link| link.failures == 0)
    }

    /// Returns whether `node` has stopped responding to pings, and no relay reaches it.
    pub(in crate::raft) fn is_down(&self, node: u64) -> bool {
        self.has_failed(node) && self.relay_to(node).is_none()
    }

    pub(super) fn has_failed(&self, node: u64) -> bool {
        self.by_node.lock().get(&node).is_some_and(|link| link.failures >= FAILURES_MIN)
    }

    /// Returns for how long `node` has had no contact with this member (`own_id`), or with any member that it reaches.
    /// Both directions count, because a node that only receives requests cannot update its votes.
    pub(in crate::raft) fn silence(&self, own_id: u64, node: u64) -> Duration {
        let links = self.by_node.lock();
        let Some(direct) = links.get(&node) else { return Duration::ZERO };
        let reached = || links.iter().filter(|(_, link)| link.failures < FAILURES_MIN);
        let inbound =
            reached().filter_map(|(_, link)| link.contact_with(node)).chain([direct.contact()]);
        let relays = reached()
            .filter(|(_, link)| link.contact_with(own_id).is_some_and(|it| it.silence().is_zero()));
        let outbound =
            relays.map(|(id, _)| *id).chain([own_id]).filter_map(|id| direct.contact_with(id));
        // Just after a repair, the node has not yet repeated its own pings.
        let outbound =
            outbound.map(Contact::silence).min().filter(|_| direct.unstable_since.is_none());
        inbound.map(Contact::silence).min().max(outbound).unwrap_or_default()
    }

    /// Encodes the response to a ping.
    pub(super) fn encode(&self) -> Vec<u8> {
        let links = self.by_node.lock();
        let listed = links.iter().filter(|(_, link)| link.theirs.is_some());
        postcard::to_vec(&Contacts::from_iter(listed.map(|(id, link)| (*id, link.contact()))))
            .unwrap_or_default()
    }

    fn record(&self, node: u64, sent: Instant, response: Option<(StatusCode, &[u8])>) {
        let mut links = self.by_node.lock();
        let new = Link {
            reached_at: sent,
            failures: 0,
            successes: 0,
            unstable_since: None,
            theirs: Some(Contacts::new()),
        };
        let link = links.entry(node).or_insert(new);
        let Some((status, body)) = response else {
            (link.failures, link.successes) = (link.failures.saturating_add(1), 0);
            link.unstable_since.get_or_insert(sent);
            return;
        };
        (link.reached_at, link.failures, link.successes) =
            (sent, 0, link.successes.saturating_add(1));
        link.unstable_since.take_if(|_| link.successes >= SUCCESSES_MIN);
        link.theirs = postcard::from_bytes(body).ok().filter(|_| status == StatusCode::OK);
    }
}

impl Cluster {
    /// Returns the member that relays this node's requests to `node`, if the direct link is down.
    pub fn relay_to(&self, node: u64) -> Option<u64> {
        let links = &self.core.messenger.links;
        links.relay_to(node).filter(|_| links.has_failed(node))
    }

    /// Returns whether a member responds to pings. They fit into one small packet, so they can pass where nothing else
    /// does.
    pub fn is_alive(&self, node: u64) -> bool {
        self.core.messenger.links.reaches(node)
    }
}

impl Timers {
    pub(in crate::raft) fn ping_interval(self) -> Duration {
        (self.election() / 3).clamp(Duration::from_millis(500), Duration::from_secs(1))
    }

    /// Returns a timeout that allows for a new connection.
    pub(in crate::raft) fn ping_timeout(self) -> Duration {
        (self.election() / 3).max(Duration::from_secs(1))
    }
}

/// Pings the other members until the node shuts down.
pub(in crate::raft) async fn run(core: Arc<Core>) {
    let (messenger, timers) = (&core.messenger, core.timers);
    loop {
        let members = Arc::clone(&core.view.state().nodes);
        core.learn_addresses(&core.view.state());
        messenger.links.by_node.lock().retain(|id, _| members.contains_key(id));
        let ping = async |id: u64| {
            let sent = Instant::now();
            let response = messenger
                .call_directly(
                    Lane::Urgent,
                    Method::GET,
                    PATH,
                    id.into(),
                    "".into(),
                    timers.ping_timeout(),
                )
                .await;
            messenger.links.record(
                id,
                sent,
                response.as_ref().ok().map(|(status, body)| (*status, &**body)),
            );
            messenger.links.pinged.notify_waiters();
        };
        let pings =
            join_all(members.keys().copied().filter(|id| *id != core.identity.node_id).map(ping));
        tokio::select! {
            _ = futures::future::join(pings, tokio::time::sleep(timers.ping_interval())) => {}
            () = core.closed() => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Lets members 0 to 2 ping each other for ten seconds. Returns whether member 0 finds member 2 silent, and its
    /// relay to that member.
    async fn view_with(blocked: &[(u64, u64)]) -> (bool, Option<u64>) {
        let members: [Links; 3] = Default::default();
        for _ in 0..10 {
            for (from, sender) in (0..).zip(&members) {
                for (to, receiver) in (0..).zip(&members).filter(|(to, _)| *to != from) {
                    let body = receiver.encode();
                    sender.record(
                        to,
                        Instant::now(),
                        (!blocked.contains(&(from, to))).then_some((StatusCode::OK, &body)),
                    );
                }
            }
            tokio::time::advance(Duration::from_secs(1)).await;
        }
        (members[0].silence(0, 2) > Duration::from_secs(5), members[0].relay_to(2))
    }

    #[tokio::test(start_paused = true)]
    async fn node_is_silent_only_if_one_direction_has_no_path() {
        assert_eq!(view_with(&[]).await, (false, None));
        assert_eq!(view_with(&[(0, 2), (2, 0)]).await, (false, Some(1)));
        assert_eq!(view_with(&[(2, 0)]).await, (false, None));
        assert_eq!(view_with(&[(0, 2), (1, 2)]).await, (true, None));
        assert_eq!(view_with(&[(2, 0), (2, 1)]).await, (true, None));
    }
}
