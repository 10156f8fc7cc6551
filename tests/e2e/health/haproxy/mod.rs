//! Differential tests of the `haproxy` and `agent` monitors against a real HAProxy.
//!
//! Most tests run the daemon's probe code without a cluster, and compare its results with requests through HAProxy.

mod agents;
mod generated;
mod instance;
mod lifecycle;
mod shedding;

use gslb_node::probe::{Observation, Prober, TlsSettings, targets};
use gslb_state::{Generation, State};
use gslb_test_traffic::TrafficFile;
use std::net::IpAddr;
use std::sync::Arc;
use tokio::runtime::{Builder, Runtime};

/// One monitor that probes one address, as in a new cluster.
struct Monitor {
    prober: Prober,
    runtime: Runtime,
}

impl Monitor {
    /// Creates a monitor of the given kind with one more string setting.
    fn new(kind: &str, address: IpAddr, port: u16, (key, value): (&str, &str)) -> Self {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", kind)
            .value("port", port)
            .string(key, value)
            .interval("60s")
            .timeout("30s");
        file.pool("web").monitor("m");
        file.endpoint("lb", "fra").address(address);
        let config = gslb_model::document::read(&file.finish(), None, &|_| Err(String::new()));
        let config = Arc::new(config.unwrap());
        let state = State { config, generation: Generation::NEWEST, ..State::default() };
        let target = targets(&state, &|_, _| true).into_values().next().unwrap();
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        Self { prober: Prober::new(&target, &TlsSettings::default()), runtime }
    }

    fn of_backend(address: IpAddr, backend: &str) -> Self {
        Self::new("haproxy", address, instance::STATISTICS_PORT, ("backend", backend))
    }

    fn probe(&self) -> Observation {
        self.runtime.block_on(self.prober.probe())
    }
}
