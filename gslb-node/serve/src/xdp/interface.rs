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
        workers: Vec<Sender<Order>>,
    ) -> Self {
        Self { report, preferred, workers, tried: None, active: None }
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

    /// Attaches the program if that is due, updates its addresses, and falls back to the sockets after any error.
    pub(super) fn update(&mut self, addresses: &BTreeSet<SocketAddr>) {
        let device = match Device::find(&self.report.name) {
            Ok(_) if addresses.is_empty() && self.active.is_none() => Err(NO_ADDRESS.to_owned()),
            // A temporary error, such as a lack of file descriptors, is no reason to reset a working link.
            Err(XdpError::Inspect(_)) if self.active.is_some() => return self.maintain(addresses),
            found => found.map_err(|error| error.to_string()),
        };
        match device {
            Err(reason) => self.stop(InterfaceState::Failed { reason }),
            Ok(device) if self.tried.as_ref() == Some(&device) => self.maintain(addresses),
            Ok(_) => {
                self.detach();
                match self.attach() {
                    Ok(()) => self.maintain(addresses),
                    Err(error) => self.fail(&error),
                }
            }
        }
    }

    /// Returns the interface to the sockets.
    pub(super) fn stop(&mut self, state: InterfaceState) {
        self.detach();
        self.tried = None;
        self.set_state(state);
    }

    fn fail(&mut self, error: &XdpError) {
        self.stop(InterfaceState::Failed { reason: error.to_string() });
        self.tried = Device::find(&self.report.name).ok();
    }

    fn maintain(&mut self, addresses: &BTreeSet<SocketAddr>) {
        if let Some(Active { attachment, .. }) = &mut self.active
            && let Err(error) = attachment.serve(addresses).and_then(|()| attachment.check())
        {
            self.fail(&error);
        }
    }

    fn attach(&mut self) -> Result<(), XdpError> {
        let device = Device::find(&self.report.name)?;
        let (attachment, queues) = Attachment::open(&device, self.preferred)?;
        // Some drivers report more queues while a program is attached, which must not count as a change.
        let attached = Device::find(&self.report.name)?;
        let state = InterfaceState::Active { mode: attachment.mode(), queues: queues.len() };
        self.hand_over(device.index, queues);
        self.active = Some(Active { device_index: device.index, attachment });
        self.tried = Some(Device { queues: attached.queues, ..device });
        self.set_state(state);
        Ok(())
    }

    /// Spreads the queues over the workers, and waits until the workers read them.
    fn hand_over(&self, device_index: u32, queues: Vec<Queue>) {
        let (started, confirmations) = mpsc::channel();
        let used_workers = queues.len().min(self.workers.len());
        for (queue, worker) in queues.into_iter().zip(self.workers.iter().cycle()) {
            let lane = Box::new(XdpLane::new(device_index, queue, used_workers));
            // If the worker has ended, its queue stalls, which the next checks detect.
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
                tracing::warn!(interface, reason, "cannot use AF_XDP; the sockets answer");
            }
            InterfaceState::Starting | InterfaceState::SwitchedOff => {}
        }
        self.report.state = state;
    }
}
