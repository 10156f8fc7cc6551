//! Reference hosts, which show whether this node's own network works. If it does not, the node's failed probes are
//! meaningless.

use futures::future::{BoxFuture, Either};
use futures::stream::{FuturesUnordered, StreamExt};
use gslb_api::Shortage;
use gslb_dns_client::{shortage, shortage_towards};
use parking_lot::Mutex;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{sleep, timeout};

/// Time after which a reference that has not responded counts as unreachable. It is long enough to survive one lost
/// packet.
const REACH_TIMEOUT: Duration = Duration::from_secs(3);

/// Initial delay between attempts to reach a reference that has never been reached.
const RETRY_MIN: Duration = Duration::from_secs(5);

/// Maximum delay between attempts to reach a reference that has never been reached.
const RETRY_MAX: Duration = Duration::from_secs(300);

/// A callback that returns whether any of the node's references is reachable, or `None` if the node has no usable
/// reference, or cannot open a socket.
pub type ReferenceCheck = Arc<dyn Fn() -> BoxFuture<'static, Option<bool>> + Send + Sync>;

/// The result of trying a reference, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    Unreachable,
    NotTried,
    Reached,
}

/// A host that the node can reach whenever its own network works.
struct Reference {
    /// The reference's address, as `host:port`.
    name: String,
    state: Mutex<ReferenceState>,
}

#[derive(Default)]
struct ReferenceState {
    /// The addresses from the last successful lookup. They are kept because the resolver may fail together with the
    /// network.
    addresses: Vec<SocketAddr>,
    was_reached: bool,
}

#[derive(Clone)]
pub struct ReferenceHosts(Arc<Vec<Reference>>);

impl ReferenceHosts {
    /// Creates the set of references from `host:port` strings.
    pub fn new(names: Vec<String>) -> Self {
        let reference = |name| Reference { name, state: Mutex::default() };
        Self(Arc::new(names.into_iter().map(reference).collect()))
    }

    /// Retries until every reference host has been reached once. Network checks ignore a reference host until then,
    /// because it may be misconfigured.
    pub async fn learn(self) {
        let mut pause = RETRY_MIN;
        loop {
            let mut missing = Vec::new();
            for host in self.0.iter().filter(|host| !host.was_reached()) {
                if host.reach().await != Reach::Reached {
                    missing.push(host.name.as_str());
                }
            }
            if missing.is_empty() {
                return;
            }
            if pause == RETRY_MIN {
                let hosts = missing.join(", ");
                tracing::warn!(
                    hosts,
                    "some references are unreachable; they count only once they have been reached"
                );
            }
            sleep(pause).await;
            pause = (pause * 2).min(RETRY_MAX);
        }
    }

    pub fn as_check(&self) -> ReferenceCheck {
        let hosts = self.clone();
        Arc::new(move || {
            let hosts = hosts.clone();
            Box::pin(async move { hosts.any_reachable().await })
        })
    }

    /// Returns whether any reference is reachable now. Returns `None` if no reference has ever been reached, or if this
    /// node could not try them all.
    pub(super) async fn any_reachable(&self) -> Option<bool> {
        let known = Vec::from_iter(self.0.iter().filter(|host| host.was_reached()));
        let reach = best(known.iter().map(|host| host.reach()).collect()).await;
        (!known.is_empty() && reach != Reach::NotTried).then_some(reach == Reach::Reached)
    }
}

impl Reference {
    fn with<T>(&self, act: impl FnOnce(&mut ReferenceState) -> T) -> T {
        act(&mut self.state.lock())
    }

    fn was_reached(&self) -> bool {
        self.with(|state| state.was_reached)
    }

    /// Tries the reference at its cached addresses, and at freshly resolved ones.
    async fn reach(&self) -> Reach {
        let before = self.with(|state| state.addresses.clone());
        let fresh = async {
            let found = lookup_host(&self.name).await.map(Iterator::collect::<Vec<_>>);
            let found = found.unwrap_or_default();
            if !found.is_empty() {
                self.with(|state| state.addresses.clone_from(&found));
            }
            connect(found).await
        };
        let either =
            best([Either::Left(connect(before)), Either::Right(fresh)].into_iter().collect());
        let reach = timeout(REACH_TIMEOUT, either).await.unwrap_or(Reach::Unreachable);
        if reach == Reach::Reached {
            self.with(|state| state.was_reached = true);
        }
        reach
    }
}

/// Tries a host at all its `addresses`. A refused connection counts as a response.
async fn connect(addresses: Vec<SocketAddr>) -> Reach {
    let tries = addresses.into_iter().map(|address| async move {
        let Err(error) = TcpStream::connect(address).await else { return Reach::Reached };
        match shortage(&error).map(|shortage| shortage_towards(shortage, address)) {
            _ if error.kind() == ErrorKind::ConnectionRefused => Reach::Reached,
            // A family that this node never had must not hide the failure of the other family.
            Some(Shortage::AddressFamily) | None => Reach::Unreachable,
            Some(_) => Reach::NotTried,
        }
    });
    best(tries.collect()).await
}

/// Returns the best result, as soon as it is known.
async fn best(mut tries: FuturesUnordered<impl Future<Output = Reach>>) -> Reach {
    let mut best = Reach::Unreachable;
    while best != Reach::Reached
        && let Some(reach) = tries.next().await
    {
        best = best.max(reach);
    }
    best
}

#[cfg(test)]
mod live {
    use super::*;

    /// A host name that cannot be resolved.
    const NOWHERE: &str = "no such host:1";

    impl ReferenceHosts {
        /// Returns a set with one reference that was reached before and is now unreachable.
        pub(crate) fn lost() -> Self {
            Self(Arc::new(vec![host(NOWHERE, true)]))
        }
    }

    fn host(name: &str, was_reached: bool) -> Reference {
        let state = Mutex::new(ReferenceState { addresses: Vec::new(), was_reached });
        Reference { name: name.to_owned(), state }
    }

    #[tokio::test]
    async fn any_responding_reference_is_enough() {
        // Port 1 on loopback is closed, so connections to it are refused.
        let here = "127.0.0.1:1";
        for (hosts, reached) in [
            (vec![], None),
            (vec![host(NOWHERE, true), host(here, true)], Some(true)),
            (vec![host(NOWHERE, true)], Some(false)),
            // A reference that has never been reached is ignored, whether or not it responds now.
            (vec![host(NOWHERE, false)], None),
            (vec![host(NOWHERE, true), host(here, false)], Some(false)),
        ] {
            let names: Vec<_> = hosts
                .iter()
                .map(|reference| (reference.name.clone(), reference.was_reached()))
                .collect();
            assert_eq!(ReferenceHosts(Arc::new(hosts)).as_check()().await, reached, "{names:?}");
        }
    }

    #[tokio::test]
    async fn reachable_references_are_learned_at_startup() {
        let hosts = ReferenceHosts::new(vec!["127.0.0.1:1".to_owned()]);
        hosts.clone().learn().await;
        assert!(hosts.0[0].was_reached());
    }
}
