//! Access to locks that a panic has poisoned.
//!
//! A panic ends one query or one task, never the process. Other threads must therefore be able to use a lock that was
//! held during the panic.

use std::sync::{LockResult, Mutex, MutexGuard, PoisonError};

/// Extends the result of locking a `Mutex` or `RwLock`.
pub trait IgnorePoison<T> {
    /// Returns the guard or value, even if a thread panicked while it held the lock.
    fn ignore_poison(self) -> T;
}

impl<T> IgnorePoison<T> for LockResult<T> {
    #[inline]
    fn ignore_poison(self) -> T {
        self.unwrap_or_else(PoisonError::into_inner)
    }
}

/// Locks a mutex, even if a thread panicked while it held the lock.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().ignore_poison()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::panic::catch_unwind;
    use std::sync::Mutex;

    #[test]
    fn poisoned_mutex_returns_its_last_value() {
        let mutex = Mutex::new(1);
        let result = catch_unwind(|| {
            let mut guard = mutex.lock().ignore_poison();
            *guard = 2;
            panic!("poisons the mutex");
        });
        assert!(result.is_err() && mutex.is_poisoned());
        assert_eq!(*mutex.lock().ignore_poison(), 2);
    }
}
