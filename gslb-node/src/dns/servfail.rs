//! Tracks the zones and names that answer real queries with SERVFAIL.
//!
//! A failure is reported only while its cause lasts. To find out, the node repeats the failed query in a dry run.

use gslb_api::ServfailLine;
use gslb_data_path::answer::DryRun;
use gslb_data_path::compile::names::Owner;
use gslb_data_path::demand::{SERVFAIL_WINDOW_S, SampledQuestion};
use gslb_data_path::wire::code::{rcode, rtype};
use gslb_model::DnsName;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::Arc;

/// Maximum number of failing zones, and of failing names, that are tracked.
const TRACKED_MAX: usize = 500;
/// How long a failure that a dry run cannot repeat is kept after its last query, in seconds. Such a failure depends on
/// the client, or it has ended.
const UNREPEATABLE_S: u64 = 15;

#[derive(Default)]
pub(super) struct Failures {
    zones: BTreeMap<DnsName, Failure>,
    names: BTreeMap<DnsName, Failure>,
    /// The queries for all zones, whatever their response code.
    queries: Recent,
}

struct Failure {
    zone: DnsName,
    /// The name and type of the query that shows whether the cause lasts.
    question: (DnsName, u16),
    queries: Recent,
    /// Number of seconds with failed queries that a dry run could not repeat. The second in which a cause ends is one.
    unrepeatable_seconds: u32,
    /// The last second that counted for `unrepeatable_seconds`.
    counted_s: Option<u64>,
}

/// Query counts by second, oldest first, for the last [`SERVFAIL_WINDOW_S`].
#[derive(Default)]
struct Recent(VecDeque<(u64, u64)>);

impl Recent {
    fn add(&mut self, now_s: u64, queries: u32) {
        match self.0.back_mut() {
            Some((at_s, count)) if *at_s == now_s => *count += u64::from(queries),
            _ => self.0.push_back((now_s, queries.into())),
        }
    }

    fn expire(&mut self, now_s: u64) {
        self.0.retain(|(at_s, _)| at_s + SERVFAIL_WINDOW_S > now_s);
    }

    fn total(&self) -> u64 {
        self.0.iter().map(|(_, count)| count).sum()
    }
}

impl Failures {
    pub(super) fn is_empty(&self) -> bool {
        self.zones.is_empty() && self.names.is_empty()
    }

    /// Returns the number of recent queries for all zones.
    pub(super) fn queries(&self) -> u64 {
        self.queries.total()
    }

    /// Adds the questions that were sampled since the last call, and drops the failures that have ended.
    pub(super) fn add(&mut self, now_s: u64, dry_run: &mut DryRun, questions: &[SampledQuestion]) {
        let published = Arc::clone(dry_run.published());
        let mut failed_zones: HashMap<DnsName, bool> = HashMap::new();
        for question in questions.iter().filter(|question| question.rcode != rcode::REFUSED) {
            self.queries.add(now_s, question.queries);
            if question.rcode != rcode::SERVFAIL {
                continue;
            }
            let Some(origin) = published.names.origin(&question.name, question.qtype) else {
                continue;
            };
            let Ok(zone) = DnsName::from_wire(origin.apex) else { continue };
            let is_whole_zone = *failed_zones
                .entry(zone.clone())
                .or_insert_with(|| dry_run.zone_failure(&zone).is_some());
            let (tracked, name, repeated) = if is_whole_zone {
                (&mut self.zones, zone.clone(), (zone.clone(), rtype::SOA))
            } else {
                let owner = match origin.owner {
                    Owner::Covering(owner) => DnsName::from_wire(owner).ok(),
                    Owner::QueryName => Some(question.name.clone()),
                    Owner::FailedZone | Owner::Missing => None,
                };
                let Some(owner) = owner else { continue };
                (&mut self.names, owner, (question.name.clone(), question.qtype))
            };
            if tracked.len() < TRACKED_MAX || tracked.contains_key(&name) {
                let failure = tracked.entry(name).or_insert_with(|| Failure {
                    zone,
                    question: repeated,
                    queries: Recent::default(),
                    unrepeatable_seconds: 0,
                    counted_s: None,
                });
                failure.queries.add(now_s, question.queries);
            }
        }
        self.queries.expire(now_s);
        for tracked in [&mut self.zones, &mut self.names] {
            tracked.retain(|_, failure| failure.update(now_s, dry_run));
        }
    }

    /// Returns the failures whose cause lasts: zones before names, and then the most queries first.
    pub(super) fn lines(&self, dry_run: &mut DryRun) -> Vec<ServfailLine> {
        let mut lines = Vec::new();
        for (tracked, whole_zone) in [(&self.zones, true), (&self.names, false)] {
            for (name, failure) in tracked {
                let depends_on_client = failure.unrepeatable_seconds > 1;
                let reason =
                    failure.repeat(dry_run).or_else(|| depends_on_client.then(String::new));
                lines.extend(reason.map(|reason| ServfailLine {
                    name: name.clone(),
                    zone: failure.zone.clone(),
                    whole_zone,
                    queries: failure.queries.total(),
                    reason,
                }));
            }
        }
        lines.sort_by_key(|line| Reverse((line.whole_zone, line.queries)));
        lines
    }
}

impl Failure {
    /// Repeats the failed query. Returns the reason if the query still fails.
    fn repeat(&self, dry_run: &mut DryRun) -> Option<String> {
        dry_run.failure(&self.question.0, self.question.1)
    }

    /// Checks the cause, and returns whether to keep the failure.
    fn update(&mut self, now_s: u64, dry_run: &mut DryRun) -> bool {
        self.queries.expire(now_s);
        let Some(&(last_s, _)) = self.queries.0.back() else { return false };
        if self.repeat(dry_run).is_some() {
            self.unrepeatable_seconds = 0;
            return true;
        }
        if last_s == now_s && self.counted_s.replace(now_s) != Some(now_s) {
            self.unrepeatable_seconds += 1;
        }
        self.unrepeatable_seconds > 0 && now_s < last_s + UNREPEATABLE_S
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::as_served;
    use crate::control::live::test_node::{declared, traffic_file};
    use geo::PlaceTable;
    use gslb_data_path::answer::{Meta, Staleness};
    use gslb_data_path::compile::Compiler;
    use gslb_test_traffic::TrafficFile;

    /// Returns a dry run for zone `g.example` and the names `n0` to `nN`. With `Staleness::Refused`, every query fails.
    fn dry_run(stale: Staleness, more_names: usize) -> DryRun {
        let mut file = TrafficFile::extending(traffic_file());
        for n in 0..more_names {
            file.name(format!("n{n}.g.example"), "web");
        }
        let state = declared(&file.finish());
        let published =
            Compiler::new(1).compile(&as_served(&state), &Arc::new(PlaceTable::empty())).unwrap();
        let source = "192.0.2.9".parse().unwrap();
        let meta = Meta { source, tcp: false, now_s: 0, stale, signatures_expired: false };
        DryRun::new(Arc::new(published), meta)
    }

    fn question(name: &str, rcode: u16) -> SampledQuestion {
        SampledQuestion { name: name.parse().unwrap(), qtype: rtype::A, rcode, queries: 2 }
    }

    fn reported(failures: &Failures, dry_run: &mut DryRun) -> Vec<String> {
        let line = |line: &ServfailLine| format!("{} {}", line.name, line.queries);
        failures.lines(dry_run).iter().map(line).collect()
    }

    #[test]
    fn zone_is_reported_until_its_cause_or_the_window_ends() {
        let (mut broken, mut fixed) =
            (dry_run(Staleness::Refused, 0), dry_run(Staleness::Fresh, 0));
        let mut failures = Failures::default();
        let names = ["www.g.example", "junk.g.example", "outside.example"];
        failures.add(1, &mut broken, &names.map(|name| question(name, rcode::SERVFAIL)));
        failures.add(SERVFAIL_WINDOW_S, &mut broken, &[]);
        assert_eq!(reported(&failures, &mut broken), ["g.example. 4"]);
        assert_eq!(reported(&failures, &mut fixed), [""; 0]);
        failures.add(SERVFAIL_WINDOW_S + 1, &mut broken, &[]);
        assert!(failures.is_empty() && failures.queries() == 0);
    }

    #[test]
    fn junk_queries_are_not_failures() {
        let mut failures = Failures::default();
        let junk = [question("x.g.example", rcode::NXDOMAIN), question("x.y", rcode::REFUSED)];
        failures.add(1, &mut dry_run(Staleness::Fresh, 0), &junk);
        assert_eq!((failures.is_empty(), failures.queries()), (true, 2));
    }

    #[test]
    fn failure_of_some_clients_is_reported_if_it_recurs() {
        let (mut failures, mut dry_run) = (Failures::default(), dry_run(Staleness::Fresh, 0));
        let failed = [question("www.g.example", rcode::SERVFAIL)];
        failures.add(1, &mut dry_run, &failed);
        failures.add(1, &mut dry_run, &[]);
        assert_eq!(reported(&failures, &mut dry_run), [""; 0]);
        failures.add(5, &mut dry_run, &failed);
        failures.add(4 + UNREPEATABLE_S, &mut dry_run, &[]);
        assert_eq!(reported(&failures, &mut dry_run), ["www.g.example. 4"]);
        failures.add(5 + UNREPEATABLE_S, &mut dry_run, &[]);
        assert!(failures.is_empty());
    }

    #[test]
    fn number_of_tracked_names_is_limited() {
        let mut dry_run = dry_run(Staleness::Fresh, TRACKED_MAX + 1);
        let failed = |n| question(&format!("n{n}.g.example"), rcode::SERVFAIL);
        for names in [TRACKED_MAX, TRACKED_MAX + 1] {
            let mut failures = Failures::default();
            failures.add(1, &mut dry_run, &(0..names).map(failed).collect::<Vec<_>>());
            assert_eq!(failures.names.len(), TRACKED_MAX);
        }
    }
}
