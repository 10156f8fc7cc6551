//! Resolves the TLS server name of each node to the node's known address. The server name itself is never looked up in
//! DNS.

use parking_lot::RwLock;
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use tokio::time::Instant;

use gslb_identity::node_of_host;

/// How long the source of a node's connection is a candidate for its address. It outlasts the caches of a cluster's
/// DNS.
const SOURCE_LIFETIME: Duration = Duration::from_secs(60);

/// The `host:port` of the Raft listener of each known node.
#[derive(Debug, Default)]
pub(crate) struct AddressBook(RwLock<BTreeMap<u64, NodeAddress>>);

#[derive(Debug)]
struct NodeAddress {
    recorded: String,
    /// The address at which the node was found instead of its recorded address. Cleared when a new address is recorded.
    found: Option<String>,
    /// The source address and the time of the node's last connection to this node.
    source: Option<(IpAddr, Instant)>,
}

impl NodeAddress {
    fn new(recorded: &str) -> Self {
        Self { recorded: recorded.to_owned(), found: None, source: None }
    }
}

impl AddressBook {
    pub(crate) fn set(&self, id: u64, address: &str) {
        let mut book = self.0.write();
        if book.get(&id).is_none_or(|known| known.recorded != address) {
            book.insert(id, NodeAddress::new(address));
        }
    }

    /// Records that the node with the address `recorded` was found at `address`. Returns whether this is a newly
    /// discovered move.
    pub(crate) fn set_found(&self, id: u64, recorded: &str, address: &str) -> bool {
        let found = (address != recorded).then(|| address.to_owned());
        let entry = NodeAddress { found: found.clone(), ..NodeAddress::new(recorded) };
        let mut book = self.0.write();
        let before = book.insert(id, entry).and_then(|before| before.found);
        found.is_some() && found != before
    }

    pub(super) fn set_source(&self, id: u64, source: IpAddr) {
        if let Some(known) = self.0.write().get_mut(&id) {
            known.source = Some((source.to_canonical(), Instant::now()));
        }
    }

    /// Returns the source of a node's recent connection with its recorded port, if the node is recorded by host name.
    pub(super) fn source(&self, id: u64) -> Option<String> {
        let book = self.0.read();
        let known = book.get(&id).filter(|it| it.recorded.parse::<SocketAddr>().is_err())?;
        let (source, _) = known.source.filter(|(_, at)| at.elapsed() < SOURCE_LIFETIME)?;
        Some(SocketAddr::new(source, known.recorded.rsplit_once(':')?.1.parse().ok()?).to_string())
    }

    pub(crate) fn set_if_unknown(&self, id: u64, address: &str) {
        let mut book = self.0.write();
        book.entry(id).or_insert_with(|| NodeAddress::new(address));
    }

    /// Returns a node's possible addresses, most likely first.
    fn get(&self, id: u64) -> Vec<String> {
        let book = self.0.read();
        let Some(NodeAddress { recorded, found, .. }) = book.get(&id) else { return Vec::new() };
        // Include the recorded address too, because the node may have moved back.
        found.iter().chain([recorded]).cloned().collect()
    }
}

impl Resolve for AddressBook {
    fn resolve(&self, name: Name) -> Resolving {
        let host = name.as_str().to_owned();
        let candidates = node_of_host(&host).map_or_else(Vec::new, |id| self.get(id));
        Box::pin(async move {
            let (mut found, mut failed) = (Vec::new(), format!("unknown address: {host}").into());
            for candidate in candidates {
                match tokio::net::lookup_host(candidate).await {
                    Ok(addresses) => found.extend(addresses),
                    Err(error) => failed = error.into(),
                }
            }
            if found.is_empty() { Err(failed) } else { Ok(Box::new(found.into_iter()) as Addrs) }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn source_is_a_candidate_for_a_minute_and_only_for_a_host_name() {
        let book = AddressBook::default();
        for (id, recorded) in [(2, "pod.example:8054"), (3, "192.0.2.3:8054")] {
            book.set(id, recorded);
            book.set_source(id, "::ffff:10.0.0.9".parse().unwrap());
        }
        assert_eq!([2, 3].map(|id| book.source(id)), [Some("10.0.0.9:8054".to_owned()), None]);
        tokio::time::advance(SOURCE_LIFETIME).await;
        assert_eq!(book.source(2), None);
    }

    #[test]
    fn found_address_is_used_until_new_one_is_recorded() {
        let book = AddressBook::default();
        book.set(2, "a:1");
        assert!(book.set_found(2, "a:1", "a:9") && !book.set_found(2, "a:1", "a:9"));
        book.set(2, "a:1");
        assert_eq!(book.get(2), ["a:9", "a:1"]);
        assert!(!book.set_found(2, "a:1", "a:1"));
        assert_eq!(book.get(2), ["a:1"]);
        book.set_found(2, "a:1", "a:9");
        book.set(2, "a:9");
        assert_eq!(book.get(2), ["a:9"]);
    }
}
