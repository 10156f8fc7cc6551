//! Connects the AF_XDP queues of `gslb-xdp` to the UDP workers.
//!
//! ```text
//! Xdp: switch, reports <-> supervisor thread, once per second -> interface: attach, check, detach
//!                                                                   `-- Order --> a UDP worker and its lane
//! ```
//!
//! The supervisor makes all slow system calls, so that no query waits for them. The UDP sockets stay open throughout.

mod interface;
mod lane;
mod supervisor;

pub(crate) use lane::{Order, XdpLane};
pub(crate) use supervisor::Supervisor;

use gslb_xdp::{Mode, Totals};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::mpsc::{self, Sender};

/// The AF_XDP settings of a node, with its run-time switch and the state of its interfaces.
#[derive(Debug)]
pub struct Xdp {
    preferred: Mode,
    /// The memory for the frames of each interface, in bytes.
    memory_bytes: u64,
    switch: Mutex<Switch>,
    reports: Mutex<Vec<InterfaceReport>>,
}

#[derive(Debug, Default)]
struct Switch {
    is_off: bool,
    /// The channel to the running supervisor.
    supervisor: Option<Sender<Request>>,
}

/// A change of the switch. The supervisor drops the request once it has acted on it.
#[derive(Debug)]
struct Request {
    is_on: bool,
    _done: Sender<()>,
}

#[derive(Clone, Debug)]
pub struct InterfaceReport {
    pub name: String,
    pub state: InterfaceState,
    /// The packet counts since the node started.
    pub totals: Totals,
}

/// The path that the queries of an interface take. The sockets answer in every state except `Active`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum InterfaceState {
    Starting,
    Active { mode: Mode, queues: usize },
    SwitchedOff,
    Failed { reason: String },
}

impl Xdp {
    /// Returns the settings for the named interfaces, which share `memory_bytes`. Returns `None` if there are none.
    pub fn new(interfaces: &[String], preferred: Mode, memory_bytes: u64) -> Option<Arc<Self>> {
        let report = |name: &String| InterfaceReport {
            name: name.clone(),
            state: InterfaceState::Starting,
            totals: Totals::default(),
        };
        let reports = Mutex::new(interfaces.iter().map(report).collect());
        let memory_bytes = memory_bytes.checked_div(interfaces.len() as u64)?;
        Some(Arc::new(Self { preferred, memory_bytes, switch: Mutex::default(), reports }))
    }

    /// Returns the state of each interface, which is at most a second old.
    pub fn reports(&self) -> Vec<InterfaceReport> {
        self.reports.lock().clone()
    }

    /// Switches AF_XDP on or off, and blocks until the change has taken effect. Switching on retries failed interfaces.
    pub fn switch(&self, is_on: bool) {
        let (done, finished) = mpsc::channel();
        let request = Request { is_on, _done: done };
        let mut switch = self.switch.lock();
        switch.is_off = !is_on;
        let is_sent = switch.supervisor.as_ref().is_some_and(|to| to.send(request).is_ok());
        drop(switch);
        if is_sent {
            let _ = finished.recv();
        }
    }
}
