//! Runs staggered attempts and selects the first that succeeds, like the connection attempts of RFC 8305.

use futures::StreamExt;
use futures::stream::FuturesUnordered;
use std::collections::BTreeMap;
use std::future::ready;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// Time for which an attempt runs before the next one starts. A nearby server responds well within it, so that
/// consecutive commands read from the same node.
const HEAD_START: Duration = Duration::from_millis(300);

/// Servers whose RTTs differ by less than this count as equally near.
const RTT_TOLERANCE: Duration = Duration::from_millis(20);

/// Returns the index of the first server that is about as near as the nearest one, or 0 if none responds soon.
///
/// Each future makes a TCP connection. The kernel completes it, so the choice does not vary with a server's load.
pub(crate) async fn nearest<F: Future<Output = bool>>(connections: Vec<F>) -> usize {
    let numbered = connections.into_iter().enumerate();
    let running: FuturesUnordered<_> =
        numbered.map(async |(index, connected)| connected.await.then_some(index)).collect();
    let mut connected = running.filter_map(ready);
    let Ok(Some(mut best)) = timeout(HEAD_START, connected.next()).await else { return 0 };
    let deadline = Instant::now() + RTT_TOLERANCE;
    while best > 0
        && let Ok(Some(index)) = timeout_at(deadline, connected.next()).await
    {
        best = best.min(index);
    }
    best
}

/// Returns the index of the first attempt that succeeds, or the errors of all attempts in their order.
///
/// The next attempt starts after a head start, or as soon as an attempt fails. Slow attempts keep running.
pub(crate) async fn first_success<E, F>(attempts: Vec<F>) -> Result<usize, Vec<E>>
where
    F: Future<Output = Result<(), E>>,
{
    let mut waiting = attempts.into_iter().enumerate();
    let (mut running, mut errors) = (FuturesUnordered::new(), BTreeMap::new());
    loop {
        if let Some((index, attempt)) = waiting.next() {
            running.push(async move { (index, attempt.await) });
        }
        match timeout(HEAD_START, running.next()).await {
            Ok(Some((index, Ok(())))) => return Ok(index),
            Ok(Some((index, Err(error)))) => drop(errors.insert(index, error)),
            Ok(None) => return Err(errors.into_values().collect()),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    /// Runs attempts that take the given time in ms and then succeed or fail. Returns the outcome and the elapsed ms.
    async fn race(attempts: &[(u64, bool)]) -> (Result<usize, Vec<u64>>, u128) {
        let attempt = |&(ms, succeeds): &(u64, bool)| async move {
            sleep(Duration::from_millis(ms)).await;
            if succeeds { Ok(()) } else { Err(ms) }
        };
        let start = Instant::now();
        let outcome = first_success(attempts.iter().map(attempt).collect()).await;
        (outcome, start.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn a_dead_server_costs_only_its_head_start() {
        assert_eq!(race(&[(2_000, false), (10, true)]).await, (Ok(1), 310));
        assert_eq!(race(&[(1, false), (10, true)]).await, (Ok(1), 11));
    }

    #[tokio::test(start_paused = true)]
    async fn the_first_server_wins_unless_it_is_much_slower() {
        assert_eq!(race(&[(290, true), (1, true)]).await, (Ok(0), 290));
        assert_eq!(race(&[(900, true), (2_000, false)]).await, (Ok(0), 900));
    }

    #[tokio::test(start_paused = true)]
    async fn the_nearest_server_goes_first() {
        for (rtts_ms, expected) in
            [([280, 90, 1], 2), ([20, 5, 1], 0), ([22, 5, 1], 1), ([900, 800, 301], 0)]
        {
            let connect = async |ms| {
                sleep(Duration::from_millis(ms)).await;
                true
            };
            assert_eq!(nearest(rtts_ms.map(connect).into()).await, expected, "{rtts_ms:?}");
        }
        assert_eq!(nearest([false, true].map(ready).into()).await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn errors_keep_the_order_of_the_servers() {
        assert_eq!(race(&[(2_000, false), (5, false)]).await, (Err(vec![2_000, 5]), 2_000));
    }
}
