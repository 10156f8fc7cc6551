//! Shares an expensive view of the cluster between its readers, so that their number does not multiply the work.
//!
//! A view describes one served state, together with measurements such as query rates. It is computed again after any
//! change of the state, and when its measurements are too old. Only one computation of each view runs at a time.

use crate::context::{ApiError, Result};
use gslb_api::ReadLabel;
use gslb_listener::Queues;
use gslb_state::{ServedState, State};
use parking_lot::Mutex;
use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long measurements are reused for each steered name. The cost of a view grows with the names in the same way.
const REUSE_PER_NAME: Duration = Duration::from_millis(2);
const REUSE_MAX: Duration = Duration::from_secs(10);
/// The age from which a reply states the age of its measurements, in ms.
const STATED_AGE_MS_MIN: u64 = 1_000;

/// The recent views of one kind. `K` has the other inputs on which a view depends, such as its app.
pub(super) struct SharedViews<K, V> {
    recent: Recent<K, V>,
    turns: Queues<K>,
    /// Whether a view also serves the readers that arrive after its computation has started.
    is_reused: bool,
}

type Recent<K, V> = Arc<Mutex<Vec<(K, View<V>)>>>;

pub(super) struct View<V> {
    pub(super) value: Arc<V>,
    state: ServedState,
    started: Instant,
    expires: Instant,
}

impl<K, V> Default for SharedViews<K, V> {
    fn default() -> Self {
        Self { recent: Arc::default(), turns: Queues::default(), is_reused: true }
    }
}

impl<V> Clone for View<V> {
    fn clone(&self) -> Self {
        Self { value: Arc::clone(&self.value), state: self.state.clone(), ..*self }
    }
}

impl<V> View<V> {
    /// Adds the age of the measurements to the label of a reply.
    pub(super) fn label(&self, read: ReadLabel) -> ReadLabel {
        let age_ms = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        ReadLabel { measured_ms_ago: (age_ms >= STATED_AGE_MS_MIN).then_some(age_ms), ..read }
    }

    /// Returns whether the view may answer a request that has `arrived` and found `state`.
    fn serves(&self, state: &ServedState, arrived: Instant) -> bool {
        self.started > arrived || (Arc::ptr_eq(&self.state, state) && arrived < self.expires)
    }
}

impl<K: Clone + Eq + Hash + Send + 'static, V: Send + Sync + 'static> SharedViews<K, V> {
    /// Creates views that are never older than the request. The readers that wait for their turn still share one.
    pub(super) fn without_reuse() -> Self {
        Self { is_reused: false, ..Self::default() }
    }

    /// Like [`Self::get`], but replaces a view from before the request if `is_outdated` returns true for it.
    pub(super) async fn get_checked<F, C>(
        &self,
        key: K,
        served: impl Fn() -> ServedState,
        compute: impl Fn(ServedState) -> F,
        is_outdated: impl Fn(Arc<V>) -> C,
    ) -> Result<View<V>>
    where
        F: Future<Output = Result<V>> + Send + 'static,
        C: Future<Output = Result<bool>>,
    {
        let arrived = Instant::now();
        loop {
            let view = self.get(key.clone(), &served, &compute).await?;
            if view.started >= arrived || !is_outdated(Arc::clone(&view.value)).await? {
                return Ok(view);
            }
            self.recent.lock().retain(|(_, known)| !Arc::ptr_eq(&known.value, &view.value));
        }
    }

    /// Returns a view that is at least as new as the `served` state, and computes it only if there is none.
    pub(super) async fn get<F>(
        &self,
        key: K,
        served: impl Fn() -> ServedState,
        compute: impl FnOnce(ServedState) -> F,
    ) -> Result<View<V>>
    where
        F: Future<Output = Result<V>> + Send + 'static,
    {
        let arrived = Instant::now();
        let state = served();
        if let Some(view) = self.find(&key, &state, arrived) {
            return Ok(view);
        }

        let turn = self.turns.turn(key.clone()).await;
        if let Some(view) = self.find(&key, &state, arrived) {
            return Ok(view);
        }

        let started = Instant::now();
        let state = served();
        let work = compute(state.clone());
        let recent = Arc::clone(&self.recent);
        let is_reused = self.is_reused;
        // The task outlives a reader that gives up, so that the next reader need not start again.
        let task = tokio::spawn(async move {
            let value = Arc::new(work.await?);
            let expires = if is_reused { Instant::now() + reuse_time(&state) } else { started };
            let view = View { value, state, started, expires };
            store(&recent, key, view.clone());
            drop(turn);
            Ok(view)
        });
        task.await.map_err(ApiError::internal)?
    }

    fn find(&self, key: &K, state: &ServedState, arrived: Instant) -> Option<View<V>> {
        let recent = self.recent.lock();
        let (_, view) = recent.iter().find(|(known, _)| known == key)?;
        view.serves(state, arrived).then(|| view.clone())
    }
}

pub(super) fn reuse_time(state: &State) -> Duration {
    let names = u32::try_from(state.config.names.len()).unwrap_or(u32::MAX);
    (REUSE_PER_NAME * names).min(REUSE_MAX)
}

/// Replaces the view of a key, and frees its memory once nobody can use it.
fn store<K, V>(recent: &Recent<K, V>, key: K, view: View<V>)
where
    K: PartialEq + Send + 'static,
    V: Send + Sync + 'static,
{
    let started = view.started;
    let mut views = recent.lock();
    views.retain(|(known, _)| *known != key);
    views.push((key, view));
    drop(views);

    let recent = Arc::clone(recent);
    tokio::spawn(async move {
        sleep(REUSE_MAX).await;
        recent.lock().retain(|(_, view)| view.started > started);
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::as_served;
    use crate::incidents::scene::Scene;
    use futures::future::join_all;
    use std::sync::atomic::{AtomicU64, Ordering};
    use tokio::time::timeout;

    const WORK: Duration = Duration::from_millis(700);

    /// A node with 200 names. Its views are the numbers of their computations.
    struct Node {
        views: SharedViews<&'static str, u64>,
        state: Mutex<ServedState>,
        computations: AtomicU64,
    }

    impl Node {
        fn new() -> Self {
            let state = Mutex::new(as_served(&Scene::new(200).0));
            Self { views: SharedViews::default(), state, computations: AtomicU64::new(0) }
        }

        fn change_state(&self) {
            let mut state = self.state.lock();
            *state = as_served(&state);
        }

        async fn read(&self, key: &'static str) -> u64 {
            self.read_at_least(key, 0).await
        }

        /// Reads a view. The views with a number below `oldest` are outdated.
        async fn read_at_least(&self, key: &'static str, oldest: u64) -> u64 {
            let compute = |_| {
                let number = self.computations.fetch_add(1, Ordering::Relaxed) + 1;
                async move {
                    sleep(WORK).await;
                    Ok(number)
                }
            };
            let is_outdated = |number: Arc<u64>| async move { Ok(*number < oldest) };
            let served = || self.state.lock().clone();
            let view = self.views.get_checked(key, served, compute, is_outdated);
            *view.await.unwrap().value
        }
    }

    #[tokio::test(start_paused = true)]
    async fn readers_share_a_view_until_the_state_changes_or_it_is_old() {
        let node = Node::new();
        assert_eq!(join_all((0..20).map(|_| node.read("all"))).await, [1; 20]);
        assert_eq!(node.read("all").await, 1);

        node.change_state();
        assert_eq!(node.read("all").await, 2);
        sleep(REUSE_PER_NAME * 200).await;
        assert_eq!(node.read("all").await, 3);
        assert_eq!(node.read("app").await, 4);

        sleep(REUSE_MAX * 2).await;
        assert!(node.views.recent.lock().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn readers_after_a_change_share_the_next_computation() {
        let node = Node::new();
        let later = async {
            sleep(WORK / 2).await;
            node.change_state();
            join_all((0..20).map(|_| node.read("all"))).await
        };
        assert_eq!(tokio::join!(node.read("all"), later), (1, vec![2; 20]));
    }

    #[tokio::test(start_paused = true)]
    async fn reply_states_the_age_of_old_measurements() {
        let node = Node::new();
        let view = node.views.get("all", || node.state.lock().clone(), |_| async { Ok(1) });
        let view = view.await.unwrap();
        let read = ReadLabel::new(gslb_api::Consistency::Local, Some(0));

        sleep(Duration::from_millis(STATED_AGE_MS_MIN - 1)).await;
        assert_eq!(view.label(read).measured_ms_ago, None);
        sleep(Duration::from_millis(1)).await;
        assert_eq!(view.label(read).measured_ms_ago, Some(STATED_AGE_MS_MIN));
    }

    #[tokio::test(start_paused = true)]
    async fn work_is_kept_if_its_reader_gives_up() {
        let node = Node::new();
        assert!(timeout(WORK / 2, node.read("all")).await.is_err());
        assert_eq!(node.read("all").await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn readers_share_the_replacement_of_an_outdated_view() {
        let node = Node::new();
        let later = async {
            sleep(WORK / 2).await;
            join_all((0..20).map(|_| node.read_at_least("all", 2))).await
        };
        assert_eq!(tokio::join!(node.read("all"), later), (1, vec![2; 20]));
        assert_eq!(node.read_at_least("all", 2).await, 2);

        // A view that is newer than the request is not checked.
        assert_eq!(node.read_at_least("all", u64::MAX).await, 3);
    }

    #[tokio::test(start_paused = true)]
    async fn view_without_reuse_serves_only_earlier_requests() {
        let node = Node { views: SharedViews::without_reuse(), ..Node::new() };
        let later = async {
            sleep(WORK / 2).await;
            join_all((0..20).map(|_| node.read("all"))).await
        };
        assert_eq!(tokio::join!(node.read("all"), later), (1, vec![2; 20]));
    }
}
