//! Why an upstream node does not feed this one.

use std::fmt;

use gslb_state::feed::FeedFault;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FollowError {
    /// It was not reached, or the stream ended.
    Lost(String),
    /// It answered that it will not.
    Refused { status: u16, why: String },
    /// It is of another cluster, feeds on what came from here, or is too far from a member.
    Unfit(String),
    /// It is cut off itself, longer than others may be.
    CutOff,
    /// The state that it sends cannot be put together.
    Fault(FeedFault),
    /// The stream is read without its large objects, which are now to be fetched.
    Partial,
}

impl fmt::Display for FollowError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lost(why) => f.write_str(why),
            Self::Refused { status, why } => write!(f, "refused ({status}): {why}"),
            Self::Unfit(why) => f.write_str(why),
            Self::CutOff => f.write_str("it is cut off from the quorum too"),
            Self::Fault(fault) => fault.fmt(f),
            Self::Partial => f.write_str("the complete state is needed"),
        }
    }
}

impl std::error::Error for FollowError {}
