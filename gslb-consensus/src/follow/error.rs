//! Errors from following the feed of an upstream node.

use std::fmt;

use gslb_state::feed::FeedError;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FollowError {
    /// The upstream node is unreachable, or the stream ended.
    Lost(String),
    /// The upstream node refused the request with an HTTP error.
    Refused { status: u16, reason: String },
    /// The upstream node belongs to another cluster, is fed by this node, or is too many hops from a member.
    Unsuitable(String),
    /// The upstream node has itself been cut off from the quorum for too long.
    CutOff,
    /// The received frames cannot be assembled into a state.
    Assembly(FeedError),
    /// The stream was read without its large objects, such as large zones, and the full state must now be fetched.
    Partial,
}

impl fmt::Display for FollowError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost(reason) => f.write_str(reason),
            Self::Refused { status, reason } => write!(f, "refused ({status}): {reason}"),
            Self::Unsuitable(reason) => f.write_str(reason),
            Self::CutOff => f.write_str("it is cut off from the quorum too"),
            Self::Assembly(error) => error.fmt(f),
            Self::Partial => f.write_str("the complete state is needed"),
        }
    }
}

impl std::error::Error for FollowError {}
