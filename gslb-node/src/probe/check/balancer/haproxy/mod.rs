//! Derives from HAProxy's statistics page what a new client of that HAProxy experiences.
//!
//! ```text
//! CSV --> page --> proxies --> reload (servers that are not checked yet) --> servers: verdict and share
//!                                                                        \-> frontends: verdict and connections
//! ```

mod frontends;
mod page;
mod reload;
mod servers;
#[cfg(test)]
mod tests;

use gslb_api::BalancerLoad;

use super::counted::BalancerCounters;
use super::stats::{Stats, out_of_service};
use super::unanswered::{Unanswered, signed};
use crate::probe::failure::Failure;
use crate::probe::target::LegacyFigures;
use frontends::Frontends;
use page::Proxy;
pub(super) use reload::FailedServers;
use servers::Strength;

/// Evaluates the statistics of one backend, or of all backends if `backend` is `None`. `named` lists the frontends that
/// clients use, and is empty if the monitor does not name them.
pub(super) fn parse(
    page: &str,
    backend: Option<&str>,
    named: &[String],
    legacy: LegacyFigures,
    failed: &FailedServers,
) -> Result<Stats, Failure> {
    let mut proxies = page::parse(page)?;
    failed.carry_over(&mut proxies);
    let is_selected = |proxy: &&Proxy| backend.is_none_or(|name| name == proxy.name);
    let selected: Vec<&Proxy> = proxies.iter().filter(is_selected).collect();
    if selected.iter().all(|proxy| proxy.servers.is_empty()) {
        let name = backend.map(|name| format!(" {name}")).unwrap_or_default();
        return Err(format!("HAProxy has no backend{name} with servers").into());
    }
    let frontends = Frontends::new(&proxies, backend);
    let (refusal, closed, warning) = match named {
        [] => (frontends.refusal(), frontends.closed_note(), frontends.warning()),
        _ => (frontends.named_refusal(&proxies, named), None, None),
    };
    if let Some(reason) = refusal {
        return Err(out_of_service(reason, false));
    }
    let strength = Strength::sum(selected.iter().map(|proxy| {
        let strength = Strength::of(proxy);
        if frontends.is_listen_closed(proxy) { strength.stopped() } else { strength }
    }));
    if let Some(reason) = strength.planned_stop() {
        return Err(out_of_service(reason, false));
    }
    let (mut load, counters) = backend_load(&selected);
    if !legacy.backend_connections
        && let Some(connections) = frontends.connections()
    {
        load.connections = Some(connections.total);
        load.shared_connections = Some(connections.shared).filter(|count| *count > 0);
    }
    let backups = strength.uses_backups.then(|| "backup servers in use".to_owned());
    let notes: Vec<String> =
        backups.into_iter().chain(closed).chain(free_slot_note(&selected)).collect();
    Ok(Stats {
        servers: Some((strength.up, strength.servers)),
        weights: Some(if legacy.counts_rows { rows_up(&selected) } else { strength.share() }),
        note: (!notes.is_empty()).then(|| notes.join(", ")),
        warning,
        load,
        counters,
        age: proxies.iter().filter_map(|proxy| proxy.backend.as_ref()?.age).max(),
        counts_errors: selected
            .iter()
            .any(|it| it.backend.as_ref().is_some_and(|it| it.errors.is_some())),
    })
}

/// Returns a hint if several servers that count as lost capacity look like the free slots of a `server-template`.
fn free_slot_note(proxies: &[&Proxy]) -> Option<String> {
    let servers = proxies.iter().flat_map(|proxy| &proxy.servers);
    let count = servers.filter(|server| server.may_be_free_slot).count();
    (count > 1).then(|| {
        format!("{count} unused in MAINT (add `stats show-legends` to haproxy.cfg if they are free slots)")
    })
}

/// Returns the share for pools with the old meaning of `partial_weight`: the rows of servers and listeners whose status
/// is up, and the number of all such rows.
fn rows_up(proxies: &[&Proxy]) -> (u64, u64) {
    let servers = proxies.iter().flat_map(|proxy| &proxy.servers);
    let up = servers.filter(|server| server.is_listed_up).count();
    let all: usize = proxies.iter().map(|proxy| proxy.servers.len() + proxy.listeners).sum();
    (up as u64, all as u64)
}

/// Sums the load of the backends. The connections of an HTTP backend are its requests in flight.
fn backend_load(proxies: &[&Proxy]) -> (BalancerLoad, BalancerCounters) {
    let backends = || proxies.iter().filter_map(|proxy| proxy.backend.as_ref());
    let counters = BalancerCounters {
        requests: backends().map(|backend| backend.responses).sum(),
        errors: backends().filter_map(|backend| backend.errors).sum(),
        unanswered: proxies.iter().copied().filter_map(unanswered).reduce(Unanswered::plus),
        ..BalancerCounters::default()
    };
    // `rtime` is a backend's average over its last 1,024 requests. Weight it by the backend's request count.
    let times = backends().map(|it| u128::from(it.response_ms) * u128::from(it.responses));
    let response_ms = times.sum::<u128>().checked_div(counters.requests.into());
    let load = BalancerLoad {
        connections: Some(backends().map(|backend| backend.sessions).sum()),
        queue: Some(backends().map(|backend| backend.queue).sum()),
        response_ms: response_ms.and_then(|ms| ms.try_into().ok()),
        ..BalancerLoad::default()
    };
    (load, counters)
}

/// Returns the figures that show the abandoned requests of a backend, or `None` in TCP mode.
///
/// An abandoned request is a client error of the backend that no server has sent, and also counts in `cli_abrt`.
/// The first figure alone includes the responses of HAProxy itself, and the second includes aborted downloads.
fn unanswered(proxy: &Proxy) -> Option<Unanswered> {
    let backend = proxy.backend.as_ref().filter(|backend| backend.errors.is_some())?;
    let from_servers: u64 = proxy.servers.iter().map(|server| server.client_errors).sum();
    let requests = signed(backend.client_errors) - signed(from_servers);
    Some(Unanswered {
        answered: signed(backend.responses).saturating_sub(requests),
        requests,
        in_flight: 0,
        client_aborts: Some(signed(backend.client_aborts)),
    })
}
