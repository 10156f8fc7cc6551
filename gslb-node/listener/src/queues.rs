//! One queue per client, so that a busy client does not delay other clients.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::hash::Hash;
use std::sync::{Arc, Weak};
use tokio::sync::OwnedMutexGuard;

pub struct Queues<K>(Mutex<HashMap<K, Weak<tokio::sync::Mutex<()>>>>);

impl<K> Default for Queues<K> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Eq + Hash> Queues<K> {
    /// Waits until all earlier callers with the same key are done. The caller holds its turn until the returned guard
    /// is dropped.
    pub async fn turn(&self, key: K) -> OwnedMutexGuard<()> {
        self.queue(key).lock_owned().await
    }

    fn queue(&self, key: K) -> Arc<tokio::sync::Mutex<()>> {
        let mut queues = self.0.lock();
        if let Some(queue) = queues.get(&key).and_then(Weak::upgrade) {
            return queue;
        }
        queues.retain(|_, queue| queue.strong_count() > 0);
        let queue = Arc::default();
        queues.insert(key, Arc::downgrade(&queue));
        queue
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[test]
    fn only_same_key_waits() {
        let queues = Queues::default();
        let first = queues.turn("a").now_or_never().unwrap();
        assert!(queues.turn("a").now_or_never().is_none());
        let other = queues.turn("b").now_or_never().unwrap();
        drop(first);
        assert!(queues.turn("a").now_or_never().is_some());
        drop(other);
        drop(queues.turn("c").now_or_never().unwrap());
        assert_eq!(queues.0.lock().len(), 1, "unused queues are removed");
    }
}
