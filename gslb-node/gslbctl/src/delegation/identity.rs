//! Finds the name servers that are nodes of this cluster.
//!
//! An address cannot identify a node, because the node may be behind NAT or have an anycast address. Its name is not
//! enough either, because another cluster may have the same names.

use super::evidence::Evidence;
use futures::future::join_all;
use gslb_api::{NodeStatus, StatusReply};
use gslb_dns_client::identity::{self, Instance};
use hickory_proto::rr::Name;
use std::collections::BTreeMap;
use std::net::SocketAddr;

/// Returns the name of the node behind each name server that is one.
pub(super) async fn identify_nodes(
    zone: &Name,
    status: &StatusReply,
    evidence: &Evidence,
) -> BTreeMap<SocketAddr, String> {
    let answering = evidence.servers.iter().filter(|(_, view)| view.serial.is_some());
    let queries = answering.map(async |(server, _)| {
        let identity = identity::fetch(*server, zone).await?;
        let node =
            status.serving_nodes().find(|node| node.node.name.as_bytes() == identity.nsid)?;
        may_be_same(current_instance(node), &identity.instance)
            .then(|| (*server, node.node.name.clone()))
    });
    join_all(queries).await.into_iter().flatten().collect()
}

/// Returns the ID of a node's process. Returns `None` for an unreachable node, which may have restarted since its last
/// report, and if the node or the queried node has version 0.9.
fn current_instance(node: &NodeStatus) -> Option<&str> {
    if !node.heard {
        return None;
    }
    node.report.as_ref()?.instance.as_deref()
}

/// Returns `false` if the IDs prove that a server is not the node with the same name.
fn may_be_same(reported: Option<&str>, answered: &Instance) -> bool {
    let Some(reported) = reported else { return true };
    match answered {
        Instance::Id(id) => id == reported.as_bytes(),
        Instance::Absent => false,
        Instance::Unknown => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_with_the_name_of_a_node_needs_its_instance_id() {
        assert!(may_be_same(Some("aa"), &Instance::Id(b"aa".to_vec())));
        assert!(!may_be_same(Some("aa"), &Instance::Id(b"bb".to_vec())));
        assert!(!may_be_same(Some("aa"), &Instance::Absent));
    }

    #[test]
    fn name_is_enough_if_the_ids_cannot_be_compared() {
        assert!(may_be_same(None, &Instance::Absent));
        assert!(may_be_same(None, &Instance::Id(b"aa".to_vec())));
        assert!(may_be_same(Some("aa"), &Instance::Unknown));
    }
}
