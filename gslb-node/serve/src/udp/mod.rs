//! A UDP worker: one thread that receives, answers and sends in batches.
//!
//! ```text
//! socket_lane (recvmmsg) --.                                         .--> sendmmsg
//!                           >--> answerer: parse all, answer each --<
//! xdp::lane (ring) --------'                                         `--> ring
//! ```
//!
//! All lanes of a worker share one answerer, and therefore its counters, cookies, rate limiter and query logs.

mod answerer;
mod lane;
mod socket_lane;

pub(crate) use answerer::Answerer;
pub(crate) use lane::Lane;

use crate::socket::STOP_POLL_INTERVAL;
use crate::sys::{self, PollSet, WIDTH};
use crate::xdp::{Order, XdpLane};
use socket_lane::SocketLane;
use std::net::UdpSocket;
use std::os::fd::AsFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Receiver;
use std::time::Duration;

/// Maximum number of consecutive batches from one lane before the other lanes are served. A flood on one address
/// must neither starve the other addresses nor prevent the worker from stopping.
const BATCHES_PER_ROUND: usize = 8;

/// Time after which a worker retries answers that a device did not accept.
const SEND_RETRY_DELAY: Duration = Duration::from_millis(1);

pub(super) struct UdpWorker {
    pub(super) answerer: Answerer,
    pub(super) sockets: Vec<Arc<UdpSocket>>,
    /// The orders of the AF_XDP supervisor, if AF_XDP is configured.
    pub(super) orders: Option<Receiver<Order>>,
    pub(super) stop: Arc<AtomicBool>,
    /// Index of the CPU to pin this worker to, if any.
    pub(super) cpu: Option<usize>,
}

struct Lanes {
    sockets: Vec<SocketLane>,
    queues: Vec<XdpLane>,
    /// The descriptors of `sockets`, followed by those of `queues`.
    polled: PollSet,
}

impl UdpWorker {
    pub(super) fn run(mut self) {
        if let Some(cpu) = self.cpu {
            sys::pin_to_cpu(cpu);
        }
        sys::raise_priority();
        let lane = |socket| SocketLane::new(Arc::clone(socket));
        let mut lanes = Lanes {
            sockets: self.sockets.iter().map(lane).collect(),
            queues: Vec::new(),
            polled: PollSet::new(self.sockets.iter().map(AsFd::as_fd)),
        };
        while !self.stop.load(Ordering::Relaxed) {
            if let ([lane], []) = (lanes.sockets.as_mut_slice(), lanes.queues.as_slice()) {
                let count = lane.receive(true);
                self.answerer.serve(lane, count);
            } else {
                self.serve_round(&mut lanes);
            }
            while let Some(order) = self.orders.as_ref().and_then(|orders| orders.try_recv().ok()) {
                self.carry_out(order, &mut lanes);
            }
        }
    }

    /// Waits until any lane is readable, and serves the readable lanes.
    fn serve_round(&mut self, lanes: &mut Lanes) {
        let has_backlog = lanes.queues.iter().any(XdpLane::has_backlog);
        let timeout = if has_backlog { SEND_RETRY_DELAY } else { STOP_POLL_INTERVAL };
        let readable = lanes.polled.wait(timeout);
        self.answerer.release_old_set();
        for (lane, _) in lanes.sockets.iter_mut().zip(readable).filter(|(_, readable)| *readable) {
            for _ in 0..BATCHES_PER_ROUND {
                let count = lane.receive(false);
                self.answerer.serve(lane, count);
                if count < WIDTH {
                    break;
                }
            }
        }
        // Reading an empty ring needs no system call, and returns the frames of sent answers to the kernel.
        for lane in &mut lanes.queues {
            self.serve_queue(lane, BATCHES_PER_ROUND);
        }
    }

    fn serve_queue(&mut self, lane: &mut XdpLane, batches_max: usize) {
        if lane.has_backlog() {
            self.answerer.send(lane);
        }
        for _ in 0..batches_max {
            match lane.receive() {
                0 => break,
                count => self.answerer.serve(lane, count),
            }
        }
    }

    #[cold]
    fn carry_out(&mut self, order: Order, lanes: &mut Lanes) {
        // Sending fails only if the supervisor has ended.
        match order {
            Order::Serve { lane, started } => {
                lanes.queues.push(lane.with_sockets(&self.sockets));
                let _ = started.send(());
            }
            Order::Release { device_index, released } => {
                for mut lane in
                    lanes.queues.extract_if(.., |lane| lane.device_index == device_index)
                {
                    self.serve_queue(&mut lane, XdpLane::BATCHES_MAX);
                    let _ = released.send(lane);
                }
            }
        }
        let sockets = self.sockets.iter().map(AsFd::as_fd);
        lanes.polled = PollSet::new(sockets.chain(lanes.queues.iter().map(AsFd::as_fd)));
    }
}
