//! How the feed gets from a node to the observers: the side that feeds and the side that follows.
//!
//! ```text
//! state --> FeedBroadcast (encodes once) --> routes: one stream a follower --HTTP/2, mutual TLS--+
//!            ^      ^ beat each second          |  ObserverReports: what followers say            |
//!            |                                  |  PlaceFileStore: place files by their hash      |
//!   Follower's states (a relay feeds on) <---- Follower: dials one after the other <--------------+
//!                                               |
//!                                              Keeper, later --> Store: for a cold start
//! ```
//!
//! A stream that cannot keep up gets all objects anew instead of a longer queue. Whoever follows is known
//! by its certificate and must be recorded in the state; one that was removed is cut off within a second.
//! A relay is an observer that feeds others: two hops behind a member at most, and never in a ring.
//! An observer that a state has killed twice follows without the large objects: see `deaths`.

mod broadcast;
#[cfg(test)]
mod broadcast_tests;
mod deaths;
mod dialer;
mod error;
mod follower;
mod keeper;
mod observer_reports;
mod place_file_store;
mod places;
mod round;
mod routes;
mod signature_store;
mod store;
mod stream;

pub use error::FollowError;
pub use follower::FeedStatus;
pub use observer_reports::ObserverReport;
pub use place_file_store::PlaceFileStore;
pub use places::{PLACE_FILE_BYTES_MAX, PlaceStore, stored_places};
pub use signature_store::{SIGNATURE_BYTES, SignatureStore, Signed};

pub(crate) use broadcast::{FeedBroadcast, Probes, Standing};
pub(crate) use dialer::{Caller, Dialer};
pub(crate) use follower::{Follower, Following};
pub(crate) use keeper::Keeper;
pub(crate) use routes::{FeedServer, router};
pub(crate) use store::Store;
