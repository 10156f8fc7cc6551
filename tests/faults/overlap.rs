//! Clients that share one id, as the tabs of a console did: their requests overlap, and their numbers come out of order.
//!
//! Each change is a token of its own, so that one that was confirmed and never made is missing at the end.

use crate::api::Api;
use gslb_sync::IgnorePoison;
use gslb_tests::cluster::Cluster;
use reqwest::{Method, StatusCode};
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// Connections with the same id.
pub(crate) const LANES: usize = 3;
/// A cluster takes 1,000 tokens. Longer runs end with these clients idle.
const TOKENS: u64 = 900;
/// Between two changes of one connection.
const STEP: Duration = Duration::from_millis(500);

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
        let folder = cluster.operator.context().parent().expect("a context lies in a folder");
        let api = |node| Api::new(runtime.handle(), folder, node);
        let apis = cluster.nodes.iter().map(api).collect();
        Self { _runtime: runtime, apis, next: AtomicU64::new(1), confirmed: Mutex::default() }
    }

    /// One connection's changes, until the end.
    pub(crate) fn run(&self, lane: usize, has_ended: impl Fn() -> bool) {
        while !has_ended() {
            let next = Instant::now() + STEP;
            // Taken in turn by all, and sent later by some: a larger number overtakes a smaller one.
            let seq = self.next.fetch_add(1, Ordering::Relaxed);
            if seq > TOKENS {
                return;
            }
            std::thread::park_timeout(STEP / 10 * lane as u32);
            self.change(lane, seq, &has_ended);
            std::thread::park_timeout(next.saturating_duration_since(Instant::now()));
        }
    }

    /// Sends one change, to another node after each failure, until it is known what became of it.
    fn change(&self, lane: usize, seq: u64, has_ended: &impl Fn() -> bool) {
        let name = format!("overlap-{seq}");
        let body =
            json!({ "name": name, "sha256": format!("{seq:064x}"), "grant": { "role": "viewer" } });
        let headers = [("gslb-client", "77".to_owned()), ("gslb-seq", seq.to_string())];
        for api in self.apis.iter().cycle().skip(lane) {
            match api.ask(Method::POST, "/v1/tokens", &headers, Some(&body)) {
                Ok((StatusCode::OK, _)) => {
                    self.confirmed.lock().ignore_poison().insert(name);
                    return;
                }
                Ok((status, reply)) if status.is_client_error() && status != 429 => {
                    panic!("{name} was refused: {status} {reply}")
                }
                _ if has_ended() => return,
                _ => std::thread::park_timeout(STEP / 5),
            }
        }
    }

    /// Whether all that was confirmed is there; gives how much that is.
    pub(crate) fn check(&self) -> Result<usize, String> {
        let known = self.apis[0].get("/v1/tokens?consistency=linearizable")?;
        let listed = known["tokens"].as_array().into_iter().flatten();
        let listed: BTreeSet<&str> = listed.filter_map(|token| token["name"].as_str()).collect();
        let confirmed = self.confirmed.lock().ignore_poison();
        let missing: Vec<&String> =
            confirmed.iter().filter(|name| !listed.contains(name.as_str())).collect();
        if missing.is_empty() && !confirmed.is_empty() {
            return Ok(confirmed.len());
        }
        Err(format!("of {} confirmed changes these were never made: {missing:?}", confirmed.len()))
    }
}
