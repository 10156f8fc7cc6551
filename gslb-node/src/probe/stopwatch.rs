//! Measures the time that an endpoint takes, without the time in which this node did not run.
//!
//! A probe is polled at least once per tick. If the next poll comes much later, the node was stalled, and only about one
//! tick counts. A starved node thus still detects silence, but a quick endpoint finishes within a few ticks.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::Poll;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

const TICKS: u32 = 16;
/// The delay of a timer on an idle node.
const TIMER_SLACK: Duration = Duration::from_millis(3);

fn counted(elapsed: Duration, tick: Duration) -> Duration {
    elapsed.min(tick * 5 / 4 + TIMER_SLACK)
}

/// Observes the node for `span`, and returns the share by which its stalls lengthen a timeout of `limit`.
pub(super) async fn stretch(limit: Duration, span: Duration) -> f64 {
    let (start, mut took) = (Instant::now(), Duration::ZERO);
    while start.elapsed() < span {
        let last = Instant::now();
        sleep_until(last + limit / TICKS).await;
        took += counted(last.elapsed(), limit / TICKS);
    }
    start.elapsed().div_duration_f64(took.max(TIMER_SLACK)) - 1.0
}

/// Runs `work` for at most `limit`. Returns its result, if any, and the time that counts. The ticks are shorter until
/// the time exceeds `slow`.
pub(super) async fn within<T>(
    limit: Duration,
    slow: Option<Duration>,
    mut work: Pin<&mut impl Future<Output = T>>,
) -> (Option<T>, Duration) {
    let tick = |took| slow.filter(|slow| took <= *slow).unwrap_or(limit).min(limit) / TICKS;
    let (mut last, mut took) = (Instant::now(), Duration::ZERO);
    let mut timer = pin!(sleep_until(last + tick(took)));
    poll_fn(|context| {
        let (result, now) = (work.as_mut().poll(context), Instant::now());
        took += counted(now - std::mem::replace(&mut last, now), tick(took));
        if let Poll::Ready(result) = result {
            return Poll::Ready((Some(result), took));
        } else if took >= limit {
            return Poll::Ready((None, took));
        }
        timer.as_mut().reset(now + tick(took).min(limit - took));
        if timer.as_mut().poll(context).is_ready() {
            context.waker().wake_by_ref();
        }
        Poll::Pending
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::poll;
    use std::assert_matches;
    use tokio::time::{advance, sleep};

    /// Runs an exchange of some round trips on a node that runs only once per `stall_ms`.
    async fn run(round_trips: u32, rtt_ms: u64, stall_ms: u64) -> (bool, u128) {
        let exchange = pin!(async {
            for _ in 0..round_trips {
                sleep(Duration::from_millis(rtt_ms)).await;
            }
        });
        let mut probe =
            pin!(within(Duration::from_secs(3), Some(Duration::from_millis(800)), exchange));
        loop {
            if let Poll::Ready((result, took)) = poll!(&mut probe) {
                return (result.is_some(), took.as_millis());
            }
            advance(Duration::from_millis(stall_ms)).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_time_of_the_endpoint_counts() {
        assert_eq!(run(3, 900, 10).await, (true, 2_700));
        assert_eq!(run(3, 1_100, 10).await, (false, 3_000));
        for stall_ms in [300, 1_100, 10_000] {
            assert_matches!(run(4, 10, stall_ms).await, (true, ..800));
            assert!(!run(1, 3_600_000, stall_ms).await.0);
        }
    }
}
