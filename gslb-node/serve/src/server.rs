//! Starts and stops the data path.

use super::config::ServeConfig;
use super::cut_networks::{LimitedNetwork, LimitedNetworks};
use super::error::ServeError;
use super::handler::Handler;
use super::rate_limit::RateLimiter;
use super::slow::{self, SlowReceiver, SlowSender};
use super::socket::{self, Bound};
use super::sys;
use super::tap::Taps;
use super::tcp::{Handshakes, Shared, StreamCounters, Streams};
use super::udp::{Answerer, UdpWorker};
use super::xdp::Supervisor;
use crate::publication::Publication;
use gslb_data_path::answer::{Counters, Identity, QuestionRing, SampleRing, Worker};
use std::io;
use std::net::{SocketAddr, TcpListener, UdpSocket};
use std::os::fd::AsFd;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak, mpsc};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use tokio::runtime::{self, LocalOptions};
use tokio::sync::oneshot;

/// Maximum number of listen addresses.
const ADDRESSES_MAX: usize = 32;

/// A running data path. Dropping this handle stops the data path.
#[derive(Debug)]
pub struct Running {
    addresses: Vec<SocketAddr>,
    tls_addresses: Vec<SocketAddr>,
    identity: Arc<Identity>,
    /// All UDP sockets, for reading the kernel's drop counters. The references are weak so that a socket closes with
    /// its worker. Otherwise the kernel would keep sending queries to a worker that has exited.
    sockets: Vec<Weak<UdpSocket>>,
    counters: Vec<Arc<Counters>>,
    /// Transport name for each entry of `counters`.
    transports: Vec<&'static str>,
    samples: Vec<Arc<SampleRing>>,
    questions: Vec<Arc<QuestionRing>>,
    streams: Arc<StreamCounters>,
    limited_networks: Arc<LimitedNetworks>,
    xdp: Option<Supervisor>,
    stop: Arc<AtomicBool>,
    stop_streams: Option<oneshot::Sender<()>>,
    threads: Vec<JoinHandle<()>>,
}

struct Listeners {
    tcp: Vec<TcpListener>,
    tls: Vec<TcpListener>,
}

impl Running {
    /// Binds all addresses and starts answering queries from the serving set in `publication`.
    ///
    /// No async runtime is required, because the data path starts its own threads.
    pub fn start(config: ServeConfig, publication: Arc<Publication>) -> Result<Self, ServeError> {
        if config.addresses.is_empty() {
            return Err(ServeError::NoAddress);
        }
        if config.addresses.len() > ADDRESSES_MAX {
            return Err(ServeError::TooManyAddresses(ADDRESSES_MAX));
        }
        let bound: Vec<Bound> = config
            .addresses
            .iter()
            .map(|address| socket::bind(&config, *address))
            .collect::<Result<_, _>>()?;
        let tls = config.tls.iter().flat_map(|tls| &tls.addresses);
        let tls: Vec<_> =
            tls.map(|address| socket::bind_tls(*address)).collect::<Result<_, _>>()?;
        let (sender, jobs) = slow::channel();
        let mut running = Self {
            addresses: bound.iter().map(|bound| bound.address).collect(),
            tls_addresses: tls.iter().filter_map(|listener| listener.local_addr().ok()).collect(),
            identity: Arc::new(config.identity.clone()),
            sockets: Vec::new(),
            counters: Vec::new(),
            transports: Vec::new(),
            samples: Vec::new(),
            questions: Vec::new(),
            streams: Arc::default(),
            limited_networks: Arc::default(),
            xdp: None,
            stop: Arc::default(),
            stop_streams: None,
            threads: Vec::new(),
        };
        let (tcp, udp): (Vec<_>, Vec<_>) =
            bound.into_iter().map(|bound| (bound.tcp, bound.udp)).unzip();
        running.start_udp(&config, &publication, by_worker(udp), &sender)?;
        running.start_streams(config, publication, Listeners { tcp, tls }, jobs)?;
        Ok(running)
    }

    /// Starts one UDP worker for each list of sockets, and the AF_XDP supervisor if it is configured.
    fn start_udp(
        &mut self,
        config: &ServeConfig,
        publication: &Arc<Publication>,
        by_worker: Vec<Vec<Arc<UdpSocket>>>,
        slow: &SlowSender,
    ) -> Result<(), ServeError> {
        let (workers, sequences, mut order_senders) = (by_worker.len(), Arc::default(), Vec::new());
        let limiter = RateLimiter::new(config.rate_limit, workers, &self.limited_networks);
        for (number, sockets) in by_worker.into_iter().enumerate() {
            self.sockets.extend(sockets.iter().map(Arc::downgrade));
            let mut worker = self.worker("udp");
            if workers > 1 {
                worker.share_sequences(&sequences);
            }
            let (order_sender, orders) = config.xdp.as_ref().map(|_| mpsc::channel()).unzip();
            order_senders.extend(order_sender);
            let worker = UdpWorker {
                answerer: Answerer::new(config, publication, worker, limiter.clone(), slow.clone()),
                sockets,
                orders,
                stop: Arc::clone(&self.stop),
                cpu: config.pin_workers.then_some(number),
            };
            self.spawn(format!("dns-udp-{number}"), move || worker.run())?;
        }
        if let Some(xdp) = &config.xdp {
            let supervisor =
                Supervisor::start(xdp, &self.addresses, &config.anycast, &order_senders);
            let supervisor = self.xdp.insert(supervisor.map_err(ServeError::Thread)?);
            self.transports.push("udp");
            self.counters.push(Arc::clone(&supervisor.counters));
        }
        Ok(())
    }

    /// Starts the thread that serves TCP, TLS and the slow path.
    fn start_streams(
        &mut self,
        config: ServeConfig,
        publication: Arc<Publication>,
        listeners: Listeners,
        jobs: SlowReceiver,
    ) -> Result<(), ServeError> {
        let (stop, stopped) = oneshot::channel::<()>();
        self.stop_streams = Some(stop);
        let (slow_worker, operations) = (self.worker("slow"), config.operations.clone());
        let handler = Arc::new(Handler::new(Arc::clone(&publication), slow_worker, operations));

        let mut transports = vec![(listeners.tcp, self.worker("tcp"), None)];
        let mut handshake_thread = None;
        if let Some(tls) = &config.tls {
            let (thread, handshakes) = Handshakes::start(tls).map_err(ServeError::Thread)?;
            transports.push((listeners.tls, self.worker("tls"), Some(handshakes)));
            handshake_thread = Some(thread);
        }
        let counters = Arc::clone(&self.streams);
        let (failure, failed) = mpsc::channel();
        self.spawn("dns-tcp".to_owned(), move || {
            // A `LocalSet` would cost two more system calls each time that a connection wakes up.
            let mut builder = runtime::Builder::new_current_thread();
            let runtime = match builder.enable_all().build_local(LocalOptions::default()) {
                Ok(runtime) => runtime,
                Err(error) => return drop(failure.send(error)),
            };
            drop(failure);
            let taps = Taps::new(&config.taps);
            let shared =
                Shared::new(&config, publication, Arc::clone(&handler), counters, taps.clone());
            let served = async {
                for (listeners, worker, handshakes) in transports {
                    let streams = Streams::new(shared.clone(), worker, handshakes);
                    for listener in listeners {
                        let listener = crate::sys::register(listener)?;
                        tokio::task::spawn_local(Rc::clone(&streams).accept(listener));
                    }
                }
                tokio::select! {
                    () = slow::run(jobs, handler, taps) => {}
                    () = keep_a_timer() => {}
                    _ = stopped => {}
                }
                io::Result::Ok(())
            };
            if let Err(error) = runtime.block_on(served) {
                tracing::error!(%error, "DNS over TCP stopped");
            }
            drop((runtime, handshake_thread));
        })?;
        failed.recv().map_or(Ok(()), |error| Err(ServeError::Thread(error)))
    }

    /// Returns the bound UDP and TCP addresses with their actual ports, in configuration order.
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.addresses
    }

    /// Returns the bound TLS addresses with their actual ports, in configuration order.
    pub fn tls_addresses(&self) -> &[SocketAddr] {
        &self.tls_addresses
    }

    /// Returns the counters of each worker. Sum them to get the totals.
    pub fn counters(&self) -> &[Arc<Counters>] {
        &self.counters
    }

    /// Returns the transport of each worker, in the order of `counters`: `udp`, `slow`, `tcp` or `tls`.
    pub fn transports(&self) -> &[&'static str] {
        &self.transports
    }

    pub fn samples(&self) -> &[Arc<SampleRing>] {
        &self.samples
    }

    /// Returns the ring buffers in which the workers store sampled questions and their response codes.
    pub fn questions(&self) -> &[Arc<QuestionRing>] {
        &self.questions
    }

    /// Returns the number of UDP datagrams that the kernel dropped because a worker did not keep up.
    pub fn receive_drops(&self) -> u64 {
        let alive = self.sockets.iter().filter_map(Weak::upgrade);
        let sockets: u64 = alive.map(|socket| u64::from(sys::drops(socket.as_fd()))).sum();
        sockets + self.xdp.as_ref().map_or(0, Supervisor::receive_drops)
    }

    pub fn stream_counters(&self) -> &Arc<StreamCounters> {
        &self.streams
    }

    /// Returns the networks that were recently rate-limited, highest percentage first.
    pub fn limited_networks(&self) -> Vec<LimitedNetwork> {
        self.limited_networks.report(Instant::now())
    }

    /// Stops the data path and waits for its threads, which takes at most 200 ms once AF_XDP is detached.
    pub fn stop(mut self) {
        self.halt();
    }

    fn worker(&mut self, transport: &'static str) -> Worker {
        let mut worker = Worker::new(Arc::clone(&self.identity));
        self.transports.push(transport);
        self.counters.push(Arc::clone(worker.counters()));
        self.samples.push(Arc::clone(worker.samples()));
        self.questions.push(worker.start_sampling_questions());
        worker
    }

    fn spawn(
        &mut self,
        name: String,
        run: impl FnOnce() + Send + 'static,
    ) -> Result<(), ServeError> {
        let thread = thread::Builder::new().name(name).spawn(run).map_err(ServeError::Thread)?;
        self.threads.push(thread);
        Ok(())
    }

    fn halt(&mut self) {
        self.xdp = None;
        self.stop.store(true, Ordering::Relaxed);
        self.stop_streams = None;
        for thread in self.threads.drain(..) {
            // Ignore the result, because a thread that panicked has already reported the panic.
            let _ = thread.join();
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.halt();
    }
}

/// Keeps a timer that ends before the timeouts of new connections. Tokio makes two extra system calls for each timer
/// that becomes the earliest.
async fn keep_a_timer() {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

/// Regroups UDP sockets from one list per address to one list per worker.
fn by_worker(addresses: Vec<Vec<UdpSocket>>) -> Vec<Vec<Arc<UdpSocket>>> {
    let mut workers: Vec<Vec<Arc<UdpSocket>>> = Vec::new();
    for sockets in addresses {
        workers.resize_with(workers.len().max(sockets.len()), Vec::new);
        for (worker, socket) in workers.iter_mut().zip(sockets) {
            worker.push(Arc::new(socket));
        }
    }
    workers
}
