//! Pairs the queries and responses of a log, so that each exchange is replayed once, with its logged RCODE.

use super::LoggedQuery;
use gslb_model::DnsName;
use std::collections::hash_map::Entry;
use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;

/// Maximum time between a query and its response, in seconds.
pub(super) const WAIT_S_MAX: u64 = 10;
/// Maximum number of exchanges that are held back while an earlier exchange is incomplete.
pub(super) const HELD_MAX: usize = 100_000;

/// What one log entry records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Direction {
    Query,
    Response,
    /// The log has one entry for each exchange.
    Both,
}

/// The client, the message ID and the question.
type Key = (IpAddr, Option<u16>, DnsName, u16);

fn key(logged: &LoggedQuery) -> Key {
    (logged.client, logged.id, logged.name.clone(), logged.qtype)
}

#[derive(Default)]
pub(super) struct Exchanges {
    /// The exchanges in log order, each with the messages that were seen so far.
    held: VecDeque<(LoggedQuery, Direction)>,
    /// Number of exchanges that have left `held`. An exchange is identified by this number plus its position.
    released: usize,
    /// The incomplete exchanges, oldest first. All exchanges of one key lack the same message. `None` while the log has
    /// only one direction, so that such a log needs no lookups.
    incomplete: Option<HashMap<Key, VecDeque<usize>>>,
}

impl Exchanges {
    /// Adds a log entry, and calls `each` with the exchanges that need not wait any longer. A response may precede its
    /// query, because the threads of a server write their logs independently.
    pub(super) fn add(
        &mut self,
        logged: LoggedQuery,
        direction: Direction,
        each: &mut dyn FnMut(LoggedQuery),
    ) {
        let now_s = logged.time_s;
        if self.incomplete.is_none() && self.held.back().is_some_and(|(_, seen)| *seen != direction)
        {
            let mut incomplete: HashMap<Key, VecDeque<usize>> = HashMap::new();
            for (number, (waiting, _)) in (self.released..).zip(&self.held) {
                incomplete.entry(key(waiting)).or_default().push_back(number);
            }
            self.incomplete = Some(incomplete);
        }
        self.hold(logged, direction);
        while let Some((oldest, seen)) = self.held.front() {
            let waited_s = now_s.zip(oldest.time_s).map_or(0, |(now, then)| now.abs_diff(then));
            if *seen != Direction::Both && waited_s <= WAIT_S_MAX && self.held.len() <= HELD_MAX {
                break;
            }
            self.release(each);
        }
    }

    /// Calls `each` with the remaining exchanges, at the end of the log.
    pub(super) fn finish(&mut self, each: &mut dyn FnMut(LoggedQuery)) {
        while !self.held.is_empty() {
            self.release(each);
        }
    }

    /// Completes the oldest exchange that lacks this message, or else starts a new exchange.
    fn hold(&mut self, logged: LoggedQuery, direction: Direction) {
        if let Some(incomplete) = self.incomplete.as_mut().filter(|_| direction != Direction::Both)
        {
            let (key, next) = (key(&logged), self.released + self.held.len());
            let oldest = incomplete.get(&key).and_then(VecDeque::front);
            match oldest.and_then(|number| self.held.get_mut(number - self.released)) {
                Some((exchange, seen)) if *seen != direction => {
                    let was_answered = exchange.was_answered || logged.was_answered;
                    // Keep the query, because a response need not repeat the client subnet.
                    if direction == Direction::Query {
                        *exchange = logged;
                    }
                    (exchange.was_answered, *seen) = (was_answered, Direction::Both);
                    return remove_oldest(incomplete, key);
                }
                _ => incomplete.entry(key).or_default().push_back(next),
            }
        }
        self.held.push_back((logged, direction));
    }

    fn release(&mut self, each: &mut dyn FnMut(LoggedQuery)) {
        let Some((logged, seen)) = self.held.pop_front() else { return };
        self.released += 1;
        if let Some(incomplete) = self.incomplete.as_mut().filter(|_| seen != Direction::Both) {
            remove_oldest(incomplete, key(&logged));
        }
        each(logged);
    }
}

fn remove_oldest(incomplete: &mut HashMap<Key, VecDeque<usize>>, key: Key) {
    if let Entry::Occupied(mut numbers) = incomplete.entry(key) {
        numbers.get_mut().pop_front();
        if numbers.get().is_empty() {
            numbers.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Direction::{Both, Query, Response};
    use super::*;

    /// Returns the ID of each exchange and whether it was answered. An entry has a direction, an ID and a time.
    fn paired(entries: impl IntoIterator<Item = (Direction, u16, u64)>) -> Vec<(u16, bool)> {
        let (mut exchanges, mut result) = (Exchanges::default(), Vec::new());
        let each =
            &mut |logged: LoggedQuery| result.push((logged.id.unwrap(), logged.was_answered));
        let name: DnsName = "www.example.com".parse().unwrap();
        for (direction, id, time_s) in entries {
            let logged = LoggedQuery {
                time_s: Some(time_s),
                client: [192, 0, 2, 7].into(),
                id: Some(id),
                subnet: None,
                name: name.clone(),
                qtype: 1,
                weight: 1,
                was_answered: direction == Response,
            };
            exchanges.add(logged, direction, each);
        }
        exchanges.finish(each);
        result
    }

    #[test]
    fn each_exchange_counts_once() {
        // Query 1 is sent twice, and answered once. Response 2 precedes its query, and the log lacks query 3.
        let entries = [
            (Query, 1),
            (Response, 2),
            (Query, 1),
            (Response, 3),
            (Both, 4),
            (Query, 2),
            (Response, 1),
        ];
        assert_eq!(
            paired(entries.map(|(direction, id)| (direction, id, 0))),
            [(1, true), (2, true), (1, false), (3, true), (4, false)]
        );
    }

    #[test]
    fn query_waits_for_its_response_up_to_the_limits() {
        let after_time =
            |wait_s| paired([(Query, 1, 0), (Query, 2, wait_s), (Response, 1, wait_s)])[0];
        assert_eq!([WAIT_S_MAX, WAIT_S_MAX + 1].map(after_time), [(1, true), (1, false)]);
        let after_entries = |count: usize| {
            let others = std::iter::repeat_n((Both, 2, 0), count - 1);
            paired([(Query, 1, 0)].into_iter().chain(others).chain([(Response, 1, 0)]))[0]
        };
        assert_eq!([HELD_MAX, HELD_MAX + 1].map(after_entries), [(1, true), (1, false)]);
    }
}
