//! Errors from following the feed of an upstream node.

use gslb_state::feed::FeedError;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FollowError {
    /// The upstream node is unreachable, or the stream ended.
    #[error("{0}")]
    Lost(String),
    /// The upstream node refused the request with an HTTP error.
    #[error("refused ({status}): {reason}")]
    Refused { status: u16, reason: String },
    /// The upstream node has no traffic feed for the observer's configuration. This is normal during a change.
    #[error("it has another configuration")]
    OtherConfiguration,
    /// The upstream node belongs to another cluster, is fed by this node, or is too many hops from a member.
    #[error("{0}")]
    Unsuitable(String),
    /// The upstream node has itself been cut off from the quorum for too long.
    #[error("it is cut off from the quorum too")]
    CutOff,
    /// The received frames cannot be assembled into a state.
    #[error(transparent)]
    Assembly(FeedError),
    /// The stream was read without its large objects, such as large zones, and the full state must now be fetched.
    #[error("the complete state is needed")]
    Partial,
}
