//! Measures the failure of one of three sites, from the probes through the reports and the state to the serving set.
//!
//! Everything runs on one thread, without Raft and the disk. Simulated probes also use simulated time, so their failover
//! time holds only while the share of a core stays below 100 %.

use super::{cpu_ticks, start_server, wait};
use futures::FutureExt;
use gslb_data_path::compile::Compiler;
use gslb_model::document;
use gslb_node::probe::{Checker, Evidence, Failure, Outlets, Passed, Reporter, Scheduler, Sink};
use gslb_state::{Envelope, Generation, NodeRecord, ServedState, State};
use gslb_test_traffic::TrafficFile;
use std::future::{pending, ready};
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

const SITES: [&str; 3] = ["fra", "iad", "sin"];
/// The number of endpoints in each pool, and for each name.
const POOL_SIZE: usize = 12;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Probes {
    SimulatedRefusal,
    SimulatedSilence,
    Http,
    Https,
}

pub(super) fn measure() -> ExitCode {
    println!("probes            endpoints  failover s  CPU s  % of a core  checks per core");
    let simulated = [Probes::SimulatedRefusal, Probes::SimulatedSilence]
        .map(|it| [(it, 10_000), (it, 100_000)]);
    for (probes, endpoints) in
        simulated.concat().into_iter().chain([(Probes::Http, 20_000), (Probes::Https, 5_000)])
    {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let (seconds, cpu) = runtime.block_on(fail(probes, endpoints));
        let (label, percent, per_core) =
            (format!("{probes:?}"), 100.0 * cpu / seconds, endpoints as f64 * seconds / cpu);
        println!(
            "{label:17} {endpoints:9} {seconds:11.1} {cpu:6.2} {percent:12.1} {per_core:16.0}"
        );
    }
    ExitCode::SUCCESS
}

fn state(probes: Probes, endpoints: usize, ports: [u16; 3]) -> State {
    let mut file = TrafficFile::default();
    SITES.iter().for_each(|site| _ = file.region(site));
    file.zone("g.example")
        .records("@ 60 SOA ns.example. host 1 3600 600 86400 60\n@ 60 NS ns.example.");
    match probes {
        Probes::Https => file.monitor("m", "https").value("verify", false),
        _ => file.monitor("m", "http"),
    };
    file.policy("p");
    file.filter("failover").strings("order", SITES);
    for n in 0..endpoints {
        if n % POOL_SIZE == 0 {
            file.name(format!("n{n}.g.example"), format!("p{n}")).policy("p");
            file.pool(format!("p{n}")).monitor("m");
        }
        let (site, address) = (SITES[n % 3], std::net::Ipv4Addr::from_bits(0x7f40_0000 + n as u32));
        file.endpoint(format!("e{n}-{site}"), site)
            .address(address)
            .probe(format!("{address}:{}", ports[n % 3]));
    }
    let config = Arc::new(document::read(&file.finish(), None, &|_| Err(String::new())).unwrap());
    let node = NodeRecord { name: "n".to_owned(), raft: String::new(), api: String::new() };
    State {
        config,
        nodes: Arc::new([(1, node)].into()),
        generation: Generation::NEWEST,
        ..State::default()
    }
}

/// Returns a sink that applies each report and compiles its answers.
fn sink(states: &watch::Sender<Arc<State>>) -> Sink {
    let (states, start) = (states.clone(), Instant::now());
    let (compiler, geoip) =
        (parking_lot::Mutex::new(Compiler::new(1)), Arc::new(geo::PlaceTable::empty()));
    Arc::new(move |seq, command| {
        let (mut state, stamp_ms) =
            (State::clone(&states.borrow()), start.elapsed().as_millis() as u64);
        let envelope = Envelope {
            client: 1,
            seq,
            actor: String::new(),
            caller: None,
            stamp_ms,
            proposal: command.into(),
        };
        state.apply(seq, &envelope);
        let state = ServedState::without_additions(state);
        let revision = compiler.lock().compile(&state, &geoip).unwrap().revision;
        states.send_replace(state.into());
        ready(Ok(revision)).boxed()
    })
}

/// Returns the time until all endpoints of `fra` are down, and the CPU time, both in seconds.
async fn fail(probes: Probes, endpoints: usize) -> (f64, f64) {
    let ((fra, fra_port, _), (_others, port, _)) = (start_server(), start_server());
    let (fra, outlets) = (Arc::new(fra), Outlets::default());
    let (states, mut committed) =
        watch::channel(Arc::new(state(probes, endpoints, [fra_port, port, port])));
    let (board, server) = (Arc::clone(&outlets.board), Arc::downgrade(&fra));
    let checker: Checker = Arc::new(move |target| match probes {
        _ if target.address.port() != fra_port || server.strong_count() > 0 => {
            ready(Ok(Passed::with_reason("HTTP 200"))).boxed()
        }
        Probes::SimulatedSilence => pending().boxed(),
        _ => ready(Err(Failure {
            reason: "connection refused".to_owned(),
            evidence: Evidence::Refusal,
        }))
        .boxed(),
    });
    let scheduler = if matches!(probes, Probes::Http | Probes::Https) {
        Scheduler::new(1, outlets, Arc::default())
    } else {
        tokio::time::pause();
        Scheduler::simulated(1, outlets, checker, 0)
    };
    tokio::spawn(scheduler.run(states.subscribe()));
    let (references, peers) = (Arc::new(|| ready(None).boxed()), Arc::new(|_| ready(true).boxed()));
    tokio::spawn(
        Reporter::new(1, 1, board, states.subscribe(), sink(&states), references, peers).run(),
    );
    committed.wait_for(|state| state.health.agreed.len() == endpoints).await.unwrap();
    wait(Duration::from_secs(2)).await;

    let (start, cpu) = (Instant::now(), cpu_ticks());
    drop(fra);
    let state =
        committed.wait_for(|state| state.settling.len() >= endpoints.div_ceil(3)).await.unwrap();
    let result = (start.elapsed().as_secs_f64(), (cpu_ticks() - cpu) as f64 / 100.0);
    assert!(state.health.agreed.iter().all(|(id, it)| it.up != id.as_str().ends_with("fra")));
    result
}
