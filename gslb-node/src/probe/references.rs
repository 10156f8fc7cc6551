//! Whether this node's own network works: otherwise its failed probes mean nothing.

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};
use gslb_sync::IgnorePoison;
use std::future::ready;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::net::{TcpStream, lookup_host};
use tokio::time::{sleep, timeout};

/// A reference that has answered nothing within this time has failed: one lost packet is not enough for that.
const WITHIN: Duration = Duration::from_secs(3);

/// Pause between looks at a reference that was never reached, at first.
const AGAIN: Duration = Duration::from_secs(5);

/// The same at most.
const SELDOM: Duration = Duration::from_secs(300);

/// Tells whether one of a node's references is reached; none: they say nothing.
pub type References = Arc<dyn Fn() -> BoxFuture<'static, Option<bool>> + Send + Sync>;

/// A host that a node reaches if its own network is well.
struct Reference {
    /// `host:port`.
    name: String,
    seen: Mutex<Seen>,
}

#[derive(Default)]
struct Seen {
    /// Where it was last found, for a resolver that fails with the network.
    addresses: Vec<SocketAddr>,
    was_reached: bool,
}

#[derive(Clone)]
pub struct Hosts(Arc<Vec<Reference>>);

impl Hosts {
    /// These hosts, `host:port`.
    pub fn new(names: Vec<String>) -> Self {
        let reference = |name| Reference { name, seen: Mutex::default() };
        Self(Arc::new(names.into_iter().map(reference).collect()))
    }

    /// Looks until each was reached once; one that never was is a wrong entry, and says nothing.
    pub async fn learn(self) {
        let mut pause = AGAIN;
        loop {
            let mut missing = Vec::new();
            for host in self.0.iter().filter(|host| !host.was_reached()) {
                if !host.is_reached().await {
                    missing.push(host.name.as_str());
                }
            }
            if missing.is_empty() {
                return;
            }
            if pause == AGAIN {
                let hosts = missing.join(", ");
                tracing::warn!(
                    hosts,
                    "some references are unreachable; they count only once they have been reached"
                );
            }
            sleep(pause).await;
            pause = (pause * 2).min(SELDOM);
        }
    }

    pub fn references(&self) -> References {
        let hosts = self.clone();
        Arc::new(move || {
            let hosts = hosts.clone();
            Box::pin(async move { hosts.reach().await })
        })
    }

    /// Whether one is reached; none: none ever was, so that they say nothing.
    pub(super) async fn reach(&self) -> Option<bool> {
        let known = self.0.iter().filter(|host| host.was_reached());
        let looks: FuturesUnordered<_> = known.map(Reference::is_reached).collect();
        if looks.is_empty() { None } else { Some(looks.any(ready).await) }
    }
}

impl Reference {
    fn with<T>(&self, act: impl FnOnce(&mut Seen) -> T) -> T {
        act(&mut self.seen.lock().ignore_poison())
    }

    fn was_reached(&self) -> bool {
        self.with(|seen| seen.was_reached)
    }

    /// Whether it answers, at the address of before or at that of now.
    async fn is_reached(&self) -> bool {
        let before = self.with(|seen| seen.addresses.clone());
        let anew = async {
            let found = lookup_host(&self.name).await.map(Iterator::collect::<Vec<_>>);
            let found = found.unwrap_or_default();
            if !found.is_empty() {
                self.with(|seen| seen.addresses.clone_from(&found));
            }
            answers(found).await
        };
        let either = async {
            let (before, anew) = (answers(before), anew);
            tokio::pin!(before, anew);
            tokio::select! {
                is_there = &mut before => is_there || anew.await,
                is_there = &mut anew => is_there || before.await,
            }
        };
        let is_reached = timeout(WITHIN, either).await.unwrap_or(false);
        if is_reached {
            self.with(|seen| seen.was_reached = true);
        }
        is_reached
    }
}

/// Whether something answers at one of these addresses, if only to say that nobody listens there.
async fn answers(addresses: Vec<SocketAddr>) -> bool {
    let tries = addresses.into_iter().map(|address| async move {
        match TcpStream::connect(address).await {
            Ok(_) => true,
            Err(error) => error.kind() == ErrorKind::ConnectionRefused,
        }
    });
    tries.collect::<FuturesUnordered<_>>().any(ready).await
}

#[cfg(test)]
mod tests {
    use super::*;

    /// No host has such a name.
    const NOWHERE: &str = "no such host:1";

    impl Hosts {
        /// One that was reached before and is not any more.
        pub(crate) fn lost() -> Self {
            Self(Arc::new(vec![host(NOWHERE, true)]))
        }
    }

    fn host(name: &str, was_reached: bool) -> Reference {
        let seen = Mutex::new(Seen { addresses: Vec::new(), was_reached });
        Reference { name: name.to_owned(), seen }
    }

    #[tokio::test]
    async fn one_that_answers_is_enough_and_refusing_is_an_answer() {
        // Nobody listens at port 1 of loopback.
        let here = "127.0.0.1:1";
        for (hosts, reached) in [
            (vec![], None),
            (vec![host(NOWHERE, true), host(here, true)], Some(true)),
            (vec![host(NOWHERE, true)], Some(false)),
            // One that was never reached says nothing, neither good nor bad.
            (vec![host(NOWHERE, false)], None),
            (vec![host(NOWHERE, true), host(here, false)], Some(false)),
        ] {
            let names: Vec<_> =
                hosts.iter().map(|of| (of.name.clone(), of.was_reached())).collect();
            assert_eq!(Hosts(Arc::new(hosts)).references()().await, reached, "{names:?}");
        }
    }

    #[tokio::test]
    async fn what_is_there_is_learnt_at_the_start() {
        let hosts = Hosts::new(vec!["127.0.0.1:1".to_owned()]);
        hosts.clone().learn().await;
        assert!(hosts.0[0].was_reached());
    }
}
