//! The metrics of declared capacities and of the load that load balancers report.

use super::Capacity;
use super::balancers::by_region;
use crate::telemetry::{Exposition, by};
use gslb_api::BalancerLoad;
use gslb_model::RegionId;
use gslb_state::State;
use std::fmt;

pub(crate) fn write_capacities(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    let declared = || state.config.regions.values().filter(|region| region.capacity.is_some());
    let limits = declared().map(|region| (&region.id, region.answers_max().unwrap_or_default()));
    let help = "Declared capacity of a region, in answers per second";
    out.gauges("region_capacity_answers", help, by("region", limits))?;
    let kept = |region: &RegionId| f64::from(state.load_shedding_share(region)) / 1_000.0;
    let regions = state.config.regions.values();
    let limited = regions.filter(|region| region.capacity.is_some() || region.limits.is_some());
    let kept = limited.map(|region| (&region.id, kept(&region.id)));
    let help =
        "Fraction of its movable traffic that a region keeps under load shedding; 1 means all";
    out.gauges("region_kept_ratio", help, by("region", kept))
}

pub(crate) fn write_balancers(
    capacity: &Capacity,
    state: &State,
    out: &mut Exposition<'_>,
) -> fmt::Result {
    let loads = by_region(state, &capacity.own_probes());
    let mut write = |name: &str, help, divisor: f64, pick: fn(&BalancerLoad) -> Option<u64>| {
        let values = loads.iter().filter_map(|(id, load)| Some((id, pick(load)? as f64 / divisor)));
        out.gauges(&format!("region_{name}"), help, by("region", values))
    };
    let help = "Servers behind the load balancers of a region";
    write("servers", help, 1.0, |load| load.servers)?;
    let help = "Servers that are up behind the load balancers of a region";
    write("servers_up", help, 1.0, |load| load.servers_up)?;
    let help = "Open connections at the load balancers of a region";
    write("connections", help, 1.0, |load| load.connections)?;
    let help = "Requests that wait for a server at the load balancers of a region";
    write("queue", help, 1.0, |load| load.queue)?;
    let help = "Fraction of the requests of a region that end with a server error";
    write("error_ratio", help, 1_000.0, |load| load.errors_permille.map(u64::from))?;
    let help = "Fraction of the requests of a region that clients abandon before any response";
    write("abandoned_ratio", help, 1_000.0, |load| load.abandoned.map(|it| it.permille.into()))?;
    let help = "Response time of the servers of a region";
    write("response_seconds", help, 1_000.0, |load| load.response_ms)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::declared;
    use crate::telemetry::{Metrics, Source};
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    struct Capacities(State);

    impl Source for Capacities {
        fn read(&self, out: &mut Exposition<'_>) -> fmt::Result {
            write_capacities(&self.0, out)
        }
    }

    #[test]
    fn region_with_limits_but_no_capacity_reports_load_shedding() {
        let mut file = TrafficFile::default();
        file.region("fra").value("limits", "{ connections = 100 }");
        file.monitor("m", "haproxy").port(8404);
        file.pool("web").monitor("m");
        file.endpoint("a", "fra").address("192.0.2.1");
        let mut state = declared(&file.finish());
        Arc::make_mut(&mut state.load_shedding).insert("fra".parse().unwrap(), 700);
        let metrics = Metrics::default();
        metrics.attach(Box::new(Capacities(state)));
        let text = metrics.encode();
        assert!(text.contains("gslb_region_kept_ratio{region=\"fra\"} 0.7"), "{text}");
    }
}
