//! Adds, readmits or removes a node.

use crate::changes::{RequestContext, RequestError, Result};
use gslb_state::command::{AddWitness, RemoveNode};
use gslb_state::nodes::ReadmitNode;
use gslb_state::{Command, NodeRecord, ObserverRecord, State};
use serde::{Deserialize, Serialize};

/// A request to add a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NewNode {
    /// The unique name of the node.
    pub name: String,
    /// The Raft address at which the other nodes will reach the new node, as `host:port`.
    pub raft: String,
    /// The API address of the new node, as `host:port`.
    pub api: String,
    /// Whether the node is an observer, which receives the state through the feed and does not take part in Raft.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub observer: bool,
    /// Whether the node is a witness, a member that only votes. It answers no queries and runs no probes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub witness: bool,
}

impl NewNode {
    pub(in crate::changes) fn command(self, _: &RequestContext<'_>) -> Result<Command> {
        check_addresses(&self.raft, &self.api)?;
        let Self { name, raft, api, observer, witness } = self;
        match (observer, witness) {
            (false, false) => Ok(Command::AddNode(NodeRecord { name, raft, api })),
            (true, false) => Ok(Command::AddObserver(ObserverRecord { name, feed: raft, api })),
            (false, true) => {
                Ok(Command::AddWitness(AddWitness { record: NodeRecord { name, raft, api } }))
            }
            (true, true) => Err(RequestError::bad_request(
                "a node cannot be both an observer and a witness: set only one of them",
            )),
        }
    }
}

/// A request to remove a node permanently.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RemoveNodeRequest {
    /// The name or ID of the node.
    pub node: String,
}

impl RemoveNodeRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        Ok(Command::RemoveNode(RemoveNode { id: find_node(context.state, &self.node)? }))
    }
}

/// A request to readmit a member that runs with a new, empty data directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ReadmitNodeRequest {
    /// The name or ID of the member.
    pub node: String,
    /// The reason for the change, recorded in the audit trail.
    #[serde(default)]
    pub reason: String,
}

impl ReadmitNodeRequest {
    pub(in crate::changes) fn command(self, context: &RequestContext<'_>) -> Result<Command> {
        let id = find_node(context.state, &self.node)?;
        if context.state.observers.contains_key(&id) {
            return Err(RequestError::bad_request(
                "an observer needs no readmission: it downloads the state by itself",
            ));
        }
        Ok(Command::ReadmitNode(ReadmitNode { id, directory: String::new(), reason: self.reason }))
    }
}

pub(super) fn find_node(state: &State, node: &str) -> Result<u64> {
    state.node_named(node).ok_or_else(|| {
        RequestError::not_found(format!("there is no node {node}: see gslbctl node list"))
    })
}

/// Checks that both addresses have the form `host:port`.
pub(super) fn check_addresses(raft: &str, api: &str) -> Result<()> {
    for (field, address) in [("raft", raft), ("api", api)] {
        let port = address.rsplit_once(':').filter(|(host, _)| !host.is_empty());
        if port.and_then(|(_, port)| port.parse::<u16>().ok()).is_none() {
            let message = format!(
                "`{field}` is {address:?}; expected HOST:PORT that the other nodes can reach"
            );
            return Err(RequestError::bad_request(message));
        }
    }
    Ok(())
}
