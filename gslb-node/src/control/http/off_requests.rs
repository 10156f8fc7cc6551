//! Runs long work off the threads that answer requests.

use super::error::{ApiError, Result};
use tokio::task::spawn_blocking;

/// Does it there; `failed` is what the caller is told if it panics.
pub(crate) async fn off_requests<T: Send + 'static>(
    failed: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T> {
    spawn_blocking(work).await.map_err(|_| ApiError::internal(failed))
}
