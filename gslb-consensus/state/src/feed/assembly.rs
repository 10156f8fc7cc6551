//! Assembles received frames into a serving state on the follower.

use super::frame::{FeedHeartbeat, Frame, GeoIpEdition, Hello, Mark};
use super::serving::Serving;
use super::sum::Sum;
use crate::served::LocalChanges;
use crate::{Revision, State};
use std::sync::Arc;

/// An error in the feed. The follower recovers by requesting all objects again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FeedError {
    /// The checksum of the received objects differs from the sender's checksum.
    #[error("the checksum of revision {revision} is {ours} here and {theirs} there")]
    Differs { revision: Revision, theirs: Sum, ours: Sum },
    /// Some intermediate changes are missing.
    #[error(
        "received changes since {from}{}",
        .ours.map_or(" before the whole state".into(), |at| format!(", but this node is at {at}"))
    )]
    Gap {
        /// The revision that the received changes are based on.
        from: Revision,
        ours: Option<Revision>,
    },
    /// The sender's revision is older than the follower's. Committed changes are never rolled back.
    #[error("it is behind: it is at {theirs}, this node at {ours}")]
    Older { theirs: Revision, ours: Revision },
    #[error("{0}")]
    Order(&'static str),
}

#[derive(Clone, Debug)]
pub enum FeedEvent {
    Nothing,
    Hello(Hello),
    State(Arc<State>),
    /// A heartbeat from the sender.
    Beat(FeedHeartbeat),
    /// The GeoIP database that the sender uses.
    Places(GeoIpEdition),
    /// The effect of the sender's own probes on its answers.
    Local(Arc<LocalChanges>),
}

/// Assembles frames into serving states.
///
/// A new state becomes visible only when it is complete and its checksum matches the sender's. Until then, and after
/// any error, the previous complete state stays in place.
#[derive(Clone, Debug, Default)]
pub struct Assembly {
    complete: Option<Serving>,
    pending: Option<Serving>,
    skips_large: bool,
}

impl Assembly {
    /// Resumes from a stored serving state.
    pub fn from(serving: Serving) -> Self {
        Self { complete: Some(serving), pending: None, skips_large: false }
    }

    pub fn mark(&self) -> Option<Mark> {
        self.complete.as_ref().map(Serving::mark)
    }

    pub fn serving(&self) -> Option<&Serving> {
        self.complete.as_ref()
    }

    /// Discards the incomplete state, as needed when a new stream begins.
    pub fn restart(&mut self) {
        self.pending = None;
    }

    /// Sets whether large objects such as zones are skipped, starting with the next full transfer. Skipping them
    /// produces a [partial](State::is_partial) state.
    pub fn skip_large(&mut self, skips_large: bool) {
        self.skips_large = skips_large;
    }

    pub fn take(&mut self, frame: Frame) -> Result<FeedEvent, FeedError> {
        match frame {
            Frame::Hello(hello) => Ok(FeedEvent::Hello(hello)),
            Frame::Places(places) => Ok(FeedEvent::Places(places)),
            Frame::Local(changes) => Ok(FeedEvent::Local(changes)),
            Frame::Begin { from } => self.begin(from).map(|()| FeedEvent::Nothing),
            Frame::Objects { gone, put } => {
                let pending = self.pending.as_mut();
                let pending =
                    pending.ok_or(FeedError::Order("received objects before their header"))?;
                // A dial marker follows its weight, and must be removed before it.
                gone.iter().rev().for_each(|key| pending.remove(key));
                put.into_iter().for_each(|object| pending.put(object));
                Ok(FeedEvent::Nothing)
            }
            Frame::Commit(mark) => self.commit(mark).map(FeedEvent::State),
            Frame::Beat(beat) => self.check(&beat.mark).map(|()| FeedEvent::Beat(beat)),
        }
    }

    fn begin(&mut self, from: Option<Revision>) -> Result<(), FeedError> {
        let ours = self.mark().map(|mark| mark.revision);
        self.pending = Some(match from {
            None => Serving::empty(self.skips_large),
            Some(from) if ours == Some(from) => self.complete.clone().unwrap_or_default(),
            Some(from) => return Err(FeedError::Gap { from, ours }),
        });
        Ok(())
    }

    fn commit(&mut self, theirs: Mark) -> Result<Arc<State>, FeedError> {
        let pending = self.pending.take();
        let mut serving =
            pending.ok_or(FeedError::Order("received an end marker before its header"))?;
        let before = self.mark().map_or_else(Revision::default, |mark| mark.revision);
        if theirs.revision < before {
            return Err(FeedError::Older { theirs: theirs.revision, ours: before });
        }
        serving.set_mark(&theirs);
        let ours = serving.mark();
        if ours != theirs {
            return Err(differs(&theirs, &ours));
        }
        let state = Arc::new(serving.state().clone());
        self.complete = Some(serving);
        Ok(state)
    }

    /// Checks that a heartbeat reports the same revision and checksum as the local state.
    fn check(&self, theirs: &Mark) -> Result<(), FeedError> {
        match self.mark() {
            _ if self.pending.is_some() => Ok(()),
            Some(ours) if ours.revision != theirs.revision => {
                Err(FeedError::Gap { from: theirs.revision, ours: Some(ours.revision) })
            }
            Some(ours) if ours != *theirs => Err(differs(theirs, &ours)),
            Some(_) => Ok(()),
            // Neither this follower nor the sender has a state yet, so there is nothing to compare.
            None if theirs.revision == Revision::default() => Ok(()),
            None => Err(FeedError::Gap { from: theirs.revision, ours: None }),
        }
    }
}

/// Builds the error for two states that have the same revision but different checksums.
fn differs(theirs: &Mark, ours: &Mark) -> FeedError {
    FeedError::Differs { revision: theirs.revision, theirs: theirs.sum, ours: ours.sum }
}
