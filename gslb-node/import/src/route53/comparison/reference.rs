//! A model of Route 53 that follows only the Developer Guide, and shares no code with the importer.
//!
//! The rules come from the chapter "How Amazon Route 53 chooses records when health checking is configured", and from
//! the pages on weighted, failover and geolocation routing.

use std::collections::BTreeMap;

/// The share of the clients that each address or load balancer gets, from 0 to 1.
pub(super) type Shares = BTreeMap<String, f64>;

/// The records that have the same name, type and routing policy.
#[derive(Clone, Debug)]
pub(super) enum Group {
    Weighted(Vec<(u8, Record)>),
    Failover { primary: Box<Record>, secondary: Box<Record> },
    Geolocation(BTreeMap<Location, Record>),
}

#[derive(Clone, Debug)]
pub(super) enum Record {
    Server(Server),
    Alias { target: Group, evaluates_health: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Server {
    /// The addresses of a record, or the host name of a load balancer.
    pub(super) values: &'static [&'static str],
    /// Whether the addresses have a health check, or the alias to the load balancer evaluates its health.
    pub(super) is_checked: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Location {
    Subdivision(&'static str, &'static str),
    Country(&'static str),
    Continent(&'static str),
    Default,
}

pub(super) struct Query<'q> {
    /// The locations that contain the client, smallest first.
    pub(super) locations: &'q [Location],
    pub(super) failed: &'q [Server],
}

impl Group {
    pub(super) fn records(&self) -> Vec<&Record> {
        match self {
            Self::Weighted(records) => records.iter().map(|(_, record)| record).collect(),
            Self::Failover { primary, secondary } => vec![primary, secondary],
            Self::Geolocation(records) => records.values().collect(),
        }
    }

    /// Returns the shares for a query. They add up to less than 1 if some queries get no answer.
    pub(super) fn answer(&self, query: &Query<'_>) -> Shares {
        let mut shares = Shares::new();
        for (record, record_share) in self.choose(query) {
            for (value, share) in record.answer(query) {
                *shares.entry(value).or_default() += record_share * share;
            }
        }
        shares
    }

    /// Returns the records that answer a query, each with its probability.
    fn choose(&self, query: &Query<'_>) -> Vec<(&Record, f64)> {
        let in_order: Vec<&Record> = match self {
            Self::Weighted(records) => return choose_by_weight(records, query),
            Self::Failover { .. } => self.records(),
            Self::Geolocation(records) => {
                query.locations.iter().filter_map(|location| records.get(location)).collect()
            }
        };

        // If none is healthy, the primary or the record for the smallest location answers.
        let healthy = in_order.iter().find(|record| record.is_healthy(query));
        healthy.or(in_order.first()).map(|record| (*record, 1.0)).into_iter().collect()
    }
}

fn choose_by_weight<'r>(records: &'r [(u8, Record)], query: &Query<'_>) -> Vec<(&'r Record, f64)> {
    let mut candidates: Vec<_> =
        records.iter().filter(|(_, record)| record.is_healthy(query)).collect();
    if candidates.is_empty() {
        // If no record is healthy, all count as healthy.
        candidates = records.iter().collect();
    }

    // Records with weight 0 answer only if no other candidate is left, and then have equal shares.
    let total: f64 = candidates.iter().map(|(weight, _)| f64::from(*weight)).sum();
    if total == 0.0 {
        let share = 1.0 / candidates.len() as f64;
        return candidates.into_iter().map(|(_, record)| (record, share)).collect();
    }
    candidates.retain(|(weight, _)| *weight > 0);
    candidates.into_iter().map(|(weight, record)| (record, f64::from(*weight) / total)).collect()
}

impl Record {
    fn is_healthy(&self, query: &Query<'_>) -> bool {
        match self {
            Self::Server(server) => !server.is_checked || !query.failed.contains(server),
            Self::Alias { evaluates_health: false, .. } => true,
            Self::Alias { target, evaluates_health: true } => {
                target.records().iter().any(|record| record.is_healthy(query))
            }
        }
    }

    fn answer(&self, query: &Query<'_>) -> Shares {
        match self {
            // A client picks any address of the answer.
            Self::Server(server) => {
                let share = 1.0 / server.values.len() as f64;
                server.values.iter().map(|value| ((*value).to_owned(), share)).collect()
            }
            Self::Alias { target, .. } => target.answer(query),
        }
    }
}
