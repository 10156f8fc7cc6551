//! Clients that keep querying the working names, and record each answer that does not lead to a live address.

use gslb_tests::client::Query;
use gslb_tests::wait;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

const QUESTIONS: [(&str, &str); 16] = [
    ("shop.example.", "A"),
    ("shop.example.", "MX"),
    ("shop.example.", "NS"),
    ("shop.example.", "TXT"),
    ("www.shop.example.", "A"),
    ("www.shop.example.", "AAAA"),
    ("api.shop.example.", "A"),
    ("img.shop.example.", "A"),
    ("files.shop.example.", "A"),
    ("store.shop.example.", "A"),
    ("help.shop.example.", "A"),
    ("support.shop.example.", "AAAA"),
    ("ann.users.shop.example.", "A"),
    ("_sip._tcp.shop.example.", "SRV"),
    ("blog.example.", "A"),
    ("blog.example.", "NS"),
];

/// The pause between two rounds of all questions.
const PAUSE: Duration = Duration::from_millis(20);
/// Maximum number of names that a client follows for one question.
const CHAIN_MAX: usize = 4;

/// The servers that the clients query, and the addresses that work.
pub(super) struct Internet {
    pub(super) node: SocketAddr,
    /// The name server of `cloud.example`.
    pub(super) provider: SocketAddr,
    pub(super) live: BTreeSet<String>,
}

impl Internet {
    /// Resolves a name, and the hosts that its records refer to. Fails unless all addresses are live.
    fn resolve(&self, name: &str, rtype: &str, depth: usize) -> Result<(), String> {
        let server = if name.ends_with(".cloud.example.") { self.provider } else { self.node };
        let response = Query::new(name, rtype).ask(server);
        if response.answers.is_empty() || response.rcode != "NOERROR" || depth > CHAIN_MAX {
            return Err(format!("{name} {rtype} returns {} {:?}", response.rcode, response.data()));
        }
        // A change between two queries can remove a host together with the record that referred to it. A failed host
        // counts only if the record is still served.
        let follow = |host: &str, host_type: &str| {
            self.resolve(host, host_type, depth + 1).or_else(|failure| {
                let now = Query::new(name, rtype).ask(server).answers;
                let refers = now.iter().any(|record| record.split(' ').next_back() == Some(host));
                if refers { Err(failure) } else { Ok(()) }
            })
        };
        for record in &response.answers {
            let fields: Vec<&str> = record.split(' ').collect();
            match (fields[2], fields[fields.len() - 1]) {
                ("A" | "AAAA", address) if !self.live.contains(address) => {
                    return Err(format!("{name} {rtype} returns the dead address {address}"));
                }
                ("CNAME", target) => follow(target, rtype)?,
                ("MX" | "NS" | "SRV", host) => follow(host, "A")?,
                _ => {}
            }
        }
        Ok(())
    }
}

#[derive(Default)]
struct Shared {
    failures: Mutex<BTreeSet<String>>,
    rounds: AtomicU64,
    is_stopped: AtomicBool,
}

pub(super) struct Clients {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Clients {
    pub(super) fn start(internet: Internet) -> Self {
        let shared = Arc::new(Shared::default());
        let own = Arc::clone(&shared);
        let thread = std::thread::spawn(move || {
            while !own.is_stopped.load(Ordering::Relaxed) {
                for (name, rtype) in QUESTIONS {
                    let failure = internet.resolve(name, rtype, 0).err();
                    own.failures.lock().extend(failure);
                }
                own.rounds.fetch_add(1, Ordering::Relaxed);
                wait::let_time_pass(PAUSE);
            }
        });
        Self { shared, thread: Some(thread) }
    }

    /// Waits for a few more rounds, so that weighted answers show all regions. Returns the failures since the last call.
    pub(super) fn take_failures(&self) -> BTreeSet<String> {
        let rounds = || self.shared.rounds.load(Ordering::Relaxed);
        let enough = rounds() + 4;
        wait::until_true("the clients to query all names", || rounds() >= enough);
        std::mem::take(&mut *self.shared.failures.lock())
    }
}

impl Drop for Clients {
    fn drop(&mut self) {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
        drop(self.thread.take().map(JoinHandle::join));
    }
}
