//! The traffic feed, which keeps an observer's health, drains and weights current while a large change delays the main
//! feed.
//!
//! It has the protocol of the main feed and its own connection. It omits the large objects, such as zones and names. It
//! includes the regions and pools, because the traffic state has a meaning only together with them.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;

use gslb_model::Config;
use gslb_state::State;

/// How long the main feed may lag before the traffic feed is used. A small change arrives on both within this time, and
/// is then compiled only once.
const LAG_MAX: Duration = Duration::from_millis(200);

/// One of the two streams between an observer and its upstream node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Feed {
    Main,
    Traffic,
}

impl Feed {
    pub(super) fn path(self) -> &'static str {
        match self {
            Self::Main => "/feed/v1/follow",
            Self::Traffic => "/feed/v1/traffic",
        }
    }
}

/// Reduces successive states to the content of the traffic feed.
#[derive(Default)]
pub(super) struct Reducer {
    /// The last configuration and its reduced form. Reusing the latter lets a comparison skip it.
    configs: (Arc<Config>, Arc<Config>),
}

impl Reducer {
    pub(super) fn reduce(&mut self, state: &State) -> State {
        if !Arc::ptr_eq(&self.configs.0, &state.config) {
            let (regions, pools) = (state.config.regions.clone(), state.config.pools.clone());
            let reduced = Config { regions, pools, ..Config::default() };
            self.configs = (Arc::clone(&state.config), Arc::new(reduced));
        }
        State {
            config: Arc::clone(&self.configs.1),
            hosts: Arc::clone(&state.hosts),
            previous_targets: Arc::clone(&state.previous_targets),
            legacy: Arc::clone(&state.legacy),
            ..state.clone().with_structure(State::default().structure())
        }
    }
}

/// Publishes each state of the traffic feed that the main feed does not deliver in time.
pub(crate) async fn publish_ahead(
    mut traffic: watch::Receiver<Arc<State>>,
    mut main: watch::Receiver<Arc<State>>,
    ahead: &watch::Sender<Arc<State>>,
) {
    while traffic.changed().await.is_ok() {
        let revision = traffic.borrow().revision();
        let is_lagging = ahead.borrow().revision() > main.borrow().revision();
        let caught_up = main.wait_for(|state| state.revision() >= revision);
        if is_lagging || timeout(LAG_MAX, caught_up).await.is_err() {
            let newest = Arc::clone(&traffic.borrow_and_update());
            ahead.send_replace(newest);
        }
    }
}
