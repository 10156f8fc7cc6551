//! The values that every load balancer's page is reduced to, and the verdict that follows from them.

use gslb_api::BalancerLoad;

use super::counted::BalancerCounters;
use super::readings::Age;
use crate::probe::failure::{Evidence, Failure};
use crate::probe::observation::Passed;

/// The values parsed from a load balancer's statistics page.
#[derive(Clone, Default)]
pub(super) struct Stats {
    /// Number of servers that are up, and total number of servers. `None` if the page does not list servers.
    pub(super) servers: Option<(usize, usize)>,
    /// The weight of the servers that are up, and the weight at full strength. `None` if all servers count equally.
    pub(super) weights: Option<(u64, u64)>,
    /// A remark for the reason, such as "backup servers in use".
    pub(super) note: Option<String>,
    /// A warning that the verdict may be wrong.
    pub(super) warning: Option<String>,
    pub(super) load: BalancerLoad,
    pub(super) counters: BalancerCounters,
    /// The age of the process that the counters belong to. `None` if the page does not show it.
    pub(super) age: Option<Age>,
    /// Whether the page has a counter of failed requests.
    pub(super) counts_errors: bool,
}

/// Builds the failure for a load balancer that must get no new clients.
///
/// `is_down` is false if an operator took the balancer out of service. Such a failure counts as weaker evidence,
/// because stopping all balancers at once is probably a mistake.
pub(in crate::probe::check) fn out_of_service(reason: impl Into<String>, is_down: bool) -> Failure {
    let evidence = if is_down { Evidence::ServerError } else { Evidence::Doubtful };
    Failure { reason: reason.into(), evidence }
}

/// Formats the reason for a planned stop, in which `stopped` of `all` servers are in the state `words`.
pub(super) fn none_up(stopped: u128, all: u128, words: &str, failed: u128) -> String {
    let failed = if failed > 0 { format!(", {failed} failed") } else { String::new() };
    format!("{stopped} of {all} servers {words}{failed}, none up")
}

impl Stats {
    /// Returns the verdict: a confirmed failure if no server is up, otherwise a pass with the share that is up.
    pub(super) fn evaluate(self) -> Result<Passed, Failure> {
        let count = |number: usize| u64::try_from(number).ok();
        let load = Some(BalancerLoad {
            servers_up: self.servers.and_then(|(up, _)| count(up)),
            servers: self.servers.and_then(|(_, all)| count(all)),
            ..self.load
        });
        let connections = self.load.connections.map(|count| format!("{count} connections"));
        let Some((up, all)) = self.servers else {
            let summary: Vec<String> = self.note.into_iter().chain(connections).collect();
            return Ok(Passed { load, ..Passed::with_reason(summary.join(", ")) });
        };
        let mut summary = vec![format!("{up} of {all} servers up")];
        summary.extend(self.note);
        if up == 0 {
            return Err(out_of_service(summary.join(", "), true));
        }
        summary.extend(connections);
        let (part, whole) = self.weights.unwrap_or((up as u64, all as u64));
        let percent = u128::from(part) * 100 / u128::from(whole.max(1));
        let level = Some(percent.clamp(1, 100) as u8);
        Ok(Passed { level, load, warning: self.warning, ..Passed::with_reason(summary.join(", ")) })
    }
}

#[cfg(test)]
pub(super) mod testing {
    use super::*;

    /// Returns the verdict on a page as text: the level or the evidence, then the reason.
    pub(in crate::probe::check::balancer) fn describe(page: Result<Stats, Failure>) -> String {
        match page.and_then(Stats::evaluate) {
            Ok(Passed { reason, level, .. }) => format!("{:?} {reason}", level.unwrap_or(100)),
            Err(Failure { reason, evidence }) => format!("{evidence:?} {reason}"),
        }
    }

    /// Returns the connections, the queue, the response time and the counters of a page.
    pub(in crate::probe::check::balancer) fn load_of(
        page: Result<Stats, Failure>,
    ) -> (Option<u64>, Option<u64>, Option<u64>, [u64; 3]) {
        let Stats { load, counters, .. } = page.unwrap();
        let BalancerCounters { requests, errors, time_ms, .. } = counters;
        (load.connections, load.queue, load.response_ms, [requests, errors, time_ms])
    }
}
