//! Moves one interface between AF_XDP and the sockets.

use super::{InterfaceReport, InterfaceState, Order, XdpLane};
use gslb_xdp::{Attachment, Device, Mode, Queue, XdpError};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::mpsc::{self, Sender};

const NO_ADDRESS: &str = "no listen address can be reached through a network interface";

pub(super) struct Interface {
    /// The totals in the report exclude the current attachment.
    report: InterfaceReport,
    preferred: Mode,
    memory_bytes: u64,
    workers: Vec<Sender<Order>>,
    /// The settings of the device after the last attempt to attach. Attaching can reset the link, so a failed attempt
    /// is repeated only if the settings change or an operator requests it.
    tried: Option<Device>,
    active: Option<Active>,
}

struct Active {
    device_index: u32,
    attachment: Attachment,
}

impl Interface {
    pub(super) fn new(
        report: InterfaceReport,
        preferred: Mode,
        memory_bytes: u64,
        workers: Vec<Sender<Order>>,
    ) -> Self {
        Self { report, preferred, memory_bytes, workers, tried: None, active: None }
    }

    pub(super) fn report(&self) -> InterfaceReport {
        let mut report = self.report.clone();
        if let Some(active) = &self.active {
            report.totals += active.attachment.totals();
        }
        report
    }

    /// Makes the next update try again if the last attempt failed.
    pub(super) fn allow_retry(&mut self) {
        self.tried.take_if(|_| self.active.is_none());
    }

    /// Attaches the program if the device is new or has changed, and updates the served addresses. Falls back to the
    /// sockets after any error.
    pub(super) fn update(&mut self, addresses: &BTreeSet<SocketAddr>) {
        let device = match Device::find(&self.report.name) {
            Ok(_) if addresses.is_empty() && self.active.is_none() => {
                return self.stop(InterfaceState::Failed { reason: NO_ADDRESS.to_owned() });
            }
            Ok(device) => device,
            // A temporary error, such as a lack of file descriptors, is no reason to reset a working link.
            Err(XdpError::Inspect(_)) if self.active.is_some() => return,
            Err(error) => return self.stop(InterfaceState::Failed { reason: error.to_string() }),
        };
        if let Err(error) = self.serve(device, addresses) {
            self.stop(InterfaceState::Failed { reason: error.to_string() });
            self.tried = Some(self.recount_queues(device));
        }
    }

    /// Returns the interface to the sockets.
    pub(super) fn stop(&mut self, state: InterfaceState) {
        self.detach();
        self.tried = None;
        self.set_state(state);
    }

    fn serve(&mut self, device: Device, addresses: &BTreeSet<SocketAddr>) -> Result<(), XdpError> {
        if !self.tried.is_some_and(|tried| tried.has_settings_of(&device)) {
            self.detach();
            self.attach(self.recount_queues(device))?;
        }
        let Some(Active { attachment, .. }) = &mut self.active else { return Ok(()) };
        attachment.serve(addresses)?;
        attachment.check(&device)
    }

    fn attach(&mut self, device: Device) -> Result<(), XdpError> {
        let (attachment, queues) = Attachment::open(&device, self.preferred, self.memory_bytes)?;
        self.tried = Some(self.recount_queues(device));
        let state = InterfaceState::Active { mode: attachment.mode(), queues: queues.len() };
        self.hand_over(device.index, queues);
        self.active = Some(Active { device_index: device.index, attachment });
        self.set_state(state);
        Ok(())
    }

    /// Reads the number of queues again. Some drivers report more queues while a program is attached, which must not
    /// count as a change of the device.
    fn recount_queues(&self, device: Device) -> Device {
        Device { queues: Device::find(&self.report.name).unwrap_or(device).queues, ..device }
    }

    /// Spreads the queues over the workers, and waits until the workers read them.
    fn hand_over(&self, device_index: u32, queues: Vec<Queue>) {
        let (started, confirmations) = mpsc::channel();
        for (queue, worker) in queues.into_iter().zip(self.workers.iter().cycle()) {
            let lane = Box::new(XdpLane::new(device_index, queue));
            // If the worker has ended, its queue stalls, which the next check detects.
            let _ = worker.send(Order::Serve { lane, started: started.clone() });
        }
        drop(started);
        confirmations.iter().for_each(drop);
    }

    /// Sends new queries to the sockets, lets the workers answer the queued ones, and then detaches the program.
    fn detach(&mut self) {
        let Some(Active { device_index, mut attachment }) = self.active.take() else { return };
        // If this fails, detaching the program has the same effect a moment later.
        let _ = attachment.serve(&BTreeSet::new());
        let (released, lanes) = mpsc::channel();
        for worker in &self.workers {
            let _ = worker.send(Order::Release { device_index, released: released.clone() });
        }
        drop(released);
        lanes.iter().for_each(drop);
        self.report.totals += attachment.totals();
    }

    fn set_state(&mut self, state: InterfaceState) {
        let interface = &self.report.name;
        match &state {
            _ if state == self.report.state => {}
            InterfaceState::Active { mode, queues } => {
                tracing::info!(interface, ?mode, queues, "answering with AF_XDP");
            }
            InterfaceState::Failed { reason } => {
                tracing::warn!(interface, reason, "cannot use AF_XDP; falling back to UDP sockets");
            }
            InterfaceState::Starting | InterfaceState::SwitchedOff => {}
        }
        self.report.state = state;
    }
}
