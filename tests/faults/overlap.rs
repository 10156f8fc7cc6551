//! Simulates clients that share one client ID, like several tabs of a console. Their requests overlap, and their
//! sequence numbers arrive out of order.
//!
//! Each change creates a separate API token, so a change that was confirmed but never applied shows up as a missing
//! token at the end.

use crate::api::Api;
use gslb_tests::cluster::Cluster;
use parking_lot::Mutex;
use reqwest::{Method, StatusCode};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// Number of connections that use the same client ID.
pub(crate) const LANES: usize = 3;
/// Maximum number of tokens to create, because a cluster is limited to 1,000. In longer runs the clients go idle
/// afterwards.
const TOKENS: u64 = 900;
/// Interval between two changes on one connection.
const CHANGE_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) struct Overlap {
    _runtime: Runtime,
    apis: Vec<Api>,
    next: AtomicU64,
    confirmed: Mutex<BTreeSet<String>>,
}

impl Overlap {
    pub(crate) fn new(cluster: &Cluster) -> Self {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .expect("a runtime");
        let directory =
            cluster.operator.context().parent().expect("the context file has a parent directory");
        let api = |node| Api::new(runtime.handle(), directory, node);
        let apis = cluster.nodes.iter().map(api).collect();
        Self { _runtime: runtime, apis, next: AtomicU64::new(1), confirmed: Mutex::default() }
    }

    /// Sends changes on one connection until the test ends.
    pub(crate) fn run(&self, lane: usize, has_ended: impl Fn() -> bool) {
        while !has_ended() {
            let next = Instant::now() + CHANGE_INTERVAL;
            // All connections share one sequence counter, but each delays its request differently, so higher numbers
            // overtake lower ones.
            let seq = self.next.fetch_add(1, Ordering::Relaxed);
            if seq > TOKENS {
                return;
            }
            std::thread::park_timeout(CHANGE_INTERVAL / 10 * lane as u32);
            self.change(lane, seq, &has_ended);
            std::thread::park_timeout(next.saturating_duration_since(Instant::now()));
        }
    }

    /// Sends one change, and retries on the next node after each failure until the outcome is known.
    fn change(&self, lane: usize, seq: u64, has_ended: &impl Fn() -> bool) {
        let name = format!("overlap-{seq}");
        let body =
            json!({ "name": name, "sha256": format!("{seq:064x}"), "grant": { "role": "viewer" } });
        let headers = [("gslb-client", "77".to_owned()), ("gslb-seq", seq.to_string())];
        for api in self.apis.iter().cycle().skip(lane) {
            match api.request(Method::POST, "/v1/tokens", &headers, Some(&body)) {
                Ok((StatusCode::OK, _)) => {
                    self.confirmed.lock().insert(name);
                    return;
                }
                Ok((status, reply)) if status.is_client_error() && status != 429 => {
                    panic!("{name} was refused: {status} {reply}")
                }
                _ if has_ended() => return,
                _ => std::thread::park_timeout(CHANGE_INTERVAL / 5),
            }
        }
    }

    /// Checks that every confirmed change was applied, and returns the number of confirmed changes.
    pub(crate) fn check(&self) -> Result<usize, String> {
        let reply = self.apis[0].get("/v1/tokens?consistency=linearizable")?;
        let listed = reply["tokens"].as_array().into_iter().flatten();
        let listed: BTreeSet<&str> = listed.filter_map(|token| token["name"].as_str()).collect();
        let confirmed = self.confirmed.lock();
        let missing: Vec<&String> =
            confirmed.iter().filter(|name| !listed.contains(name.as_str())).collect();
        if missing.is_empty() && !confirmed.is_empty() {
            return Ok(confirmed.len());
        }
        Err(format!("of {} confirmed changes these were never made: {missing:?}", confirmed.len()))
    }
}
