//! Records panics in the product's code, which would go unnoticed because tokio catches panics in tasks.

use std::cell::RefCell;

thread_local! {
    static SEEN: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

/// Installs a panic hook that records each panic in a thread-local list instead of printing it.
pub(crate) fn install_hook() {
    std::panic::set_hook(Box::new(|info| {
        SEEN.with_borrow_mut(|seen| seen.push(info.to_string()));
    }));
}

/// Returns the panics on this thread since the previous call. Each seed runs on a single thread.
pub(crate) fn take() -> Vec<String> {
    SEEN.take()
}
