//! The feed, which carries the replicated state from a node to observers. This module both sends and receives it.
//!
//! ```text
//! state --> FeedBroadcast (encodes once) --> routes: stream per follower ----HTTP/2, mutual TLS--+
//!            ^      ^ beat each second          |  ObserverReports: followers' reports            |
//!            |                                  |  PlaceFileStore: GeoIP files by their hash      |
//!   Follower's states (a relay feeds on) <---- Follower: tries each node in turn   <--------------+
//!                                               |
//!                                              StateSaver, delayed --> Store: for a cold start
//! ```
//!
//! A follower that cannot keep up receives one catch-up delta instead of a longer queue. Followers are identified by
//! their certificate and must be recorded in the state. A removed observer is disconnected within a second.
//!
//! A relay is an observer that feeds other observers. The feed passes through at most two nodes before it reaches an
//! observer, and never forms a loop. If an observer has crashed twice while handling the same state, it skips large
//! objects such as zones; see `deaths`. A second, small feed overtakes large changes; see `traffic`.

mod blocks;
mod broadcast;
#[cfg(test)]
mod broadcast_tests;
mod deaths;
mod dialer;
mod error;
mod follower;
mod geoip_downloads;
mod geoip_files;
mod observer_reports;
mod preferred;
mod round;
mod routes;
mod signature_store;
mod state_saver;
mod store;
mod stream;
mod traffic;

pub use error::FollowError;
pub use follower::FeedStatus;
pub use geoip_downloads::{PLACE_FILE_BYTES_MAX, PlaceStore, stored_places};
pub use geoip_files::PlaceFileStore;
pub use observer_reports::{ObserverReport, RefusedObserver};
pub use signature_store::{SIGNATURE_BYTES, SignatureStore, SignedDataHash};
pub use traffic::CombineStates;

pub(crate) use blocks::BlockDecoder;
pub(crate) use broadcast::{FeedBroadcast, FeederStatus, FeederStatusSource, Probes};
pub(crate) use deaths::Deaths;
pub(crate) use dialer::{Dialer, SimulatedUpstream};
pub(crate) use follower::{FeedProgress, Follower};
pub(crate) use routes::{FeedServer, router};
pub(crate) use state_saver::StateSaver;
pub(crate) use store::Store;
pub(crate) use traffic::{Feed, TrafficFeeds, config_revision, publish_ahead, traffic_part};
