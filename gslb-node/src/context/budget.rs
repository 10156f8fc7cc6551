//! Runs long work off the threads that answer requests.

use super::error::{ApiError, Result};
use gslb_consensus::background::{Priority, on_thread};

/// Runs `work` with low priority, so that it does not delay failover. `failed` is the error message if it panics.
pub(crate) async fn off_requests<T: Send + 'static>(
    failed: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T> {
    on_thread(Priority::Low, work).await.map_err(|_| ApiError::internal(failed))
}
