//! Attaches the program to a device, opens its queues, and maintains the served addresses.

use crate::device::Device;
use crate::error::XdpError;
use crate::program::{self, KEY_LENGTH, Maps, address_key};
use crate::queue::Queue;
use crate::sys::bpf::{Link, Map, Program};
use crate::sys::socket::{Progress, XdpSocket};
use crate::watchdog::Watchdog;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::ops::AddAssign;
use std::os::fd::{AsFd, AsRawFd};
use std::time::Duration;
use std::{io, thread};

/// Maximum number of served addresses.
pub const ADDRESSES_MAX: usize = 1_024;
/// Maximum number of queues of one device. The sockets serve any further queues.
const QUEUES_MAX: u32 = 256;

/// The kernel releases the queue of a closed socket in the background, so a queue can be busy just after a restart.
const BUSY_RETRIES: u32 = 100;
const BUSY_RETRY_DELAY: Duration = Duration::from_millis(20);

/// How frames move between the driver and the node's memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Copy,
    ZeroCopy,
}

/// Packet counts since the program was attached.
#[derive(Clone, Copy, Debug, Default)]
pub struct Totals {
    /// Packets that the queues delivered to the node.
    pub received: u64,
    /// Packets that the program dropped because they are not queries.
    pub rejected: u64,
    /// Packets that the kernel dropped because a queue was full.
    pub overflowed: u64,
}

impl AddAssign for Totals {
    fn add_assign(&mut self, other: Self) {
        self.received += other.received;
        self.rejected += other.rejected;
        self.overflowed += other.overflowed;
    }
}

/// The program on one device. Dropping this value detaches the program.
#[derive(Debug)]
pub struct Attachment {
    link: Link,
    maps: Maps,
    watchdogs: Vec<Watchdog>,
    addresses: BTreeSet<SocketAddr>,
    mode: Mode,
}

impl Attachment {
    /// Attaches the program in native mode, and opens all receive queues. [`Mode::ZeroCopy`] falls back to copying if
    /// the driver lacks support. The program passes all frames to the kernel until [`Self::serve`] is called.
    /// The queues share `memory_bytes` for their frames, but each gets 1 to 8 MiB.
    pub fn open(
        device: &Device,
        preferred: Mode,
        memory_bytes: u64,
    ) -> Result<(Self, Vec<Queue>), XdpError> {
        let count = device.queues.min(QUEUES_MAX);
        let maps = Maps {
            addresses: Map::set(KEY_LENGTH, ADDRESSES_MAX as u32).map_err(XdpError::Load)?,
            sockets: Map::sockets(count).map_err(XdpError::Load)?,
            dropped: Map::counters(count).map_err(XdpError::Load)?,
        };
        let program = Program::load(&program::assemble(device.mac, &maps));
        let link =
            program.map_err(XdpError::Load)?.attach(device.index).map_err(XdpError::Attach)?;
        let mut attachment =
            Self { link, maps, watchdogs: Vec::new(), addresses: BTreeSet::new(), mode: preferred };
        let open = |queue| {
            attachment
                .open_queue(device, queue, memory_bytes / u64::from(count))
                .map_err(|error| XdpError::Open { queue, error })
        };
        let queues = (0..count).map(open).collect::<Result<_, _>>()?;
        Ok((attachment, queues))
    }

    fn open_queue(&mut self, device: &Device, queue: u32, memory_bytes: u64) -> io::Result<Queue> {
        let mut retries = 0..BUSY_RETRIES;
        let socket = loop {
            match XdpSocket::open(device.index, queue, self.mode, memory_bytes) {
                Err(error)
                    if error.kind() == io::ErrorKind::ResourceBusy && retries.next().is_some() =>
                {
                    thread::park_timeout(BUSY_RETRY_DELAY);
                }
                result => break result?,
            }
        };
        self.mode = socket.mode()?;
        self.maps
            .sockets
            .insert(&queue.to_ne_bytes(), &socket.as_fd().as_raw_fd().to_ne_bytes())?;
        self.watchdogs.push(Watchdog::new(socket.monitor()));
        Ok(Queue::new(socket))
    }

    pub fn mode(&self) -> Mode {
        self.mode
    }

    /// Redirects the queries for exactly these addresses, of which there may be at most [`ADDRESSES_MAX`].
    pub fn serve(&mut self, addresses: &BTreeSet<SocketAddr>) -> Result<(), XdpError> {
        for old in self.addresses.difference(addresses) {
            self.maps.addresses.remove(&address_key(*old)).map_err(XdpError::Load)?;
        }
        for new in addresses.difference(&self.addresses) {
            self.maps.addresses.insert(&address_key(*new), &[0]).map_err(XdpError::Load)?;
        }
        self.addresses.clone_from(addresses);
        Ok(())
    }

    /// Checks that the program is still attached and that all queues make progress. Call this once per second.
    pub fn check(&mut self, device: &Device) -> Result<(), XdpError> {
        if !self.link.is_attached().map_err(XdpError::Inspect)? {
            return Err(XdpError::Detached);
        }
        match self.watchdogs.iter_mut().position(|queue| queue.is_stalled(device.has_carrier)) {
            Some(queue) => Err(XdpError::Stalled { queue: queue as u32 }),
            None => Ok(()),
        }
    }

    pub fn totals(&self) -> Totals {
        let mut totals = Totals::default();
        for (queue, watchdog) in (0..).zip(&self.watchdogs) {
            let Progress { received, overflowed, .. } = watchdog.monitor.progress();
            let rejected = self.maps.dropped.counter(queue).unwrap_or_default();
            totals += Totals { received, rejected, overflowed };
        }
        totals
    }
}
