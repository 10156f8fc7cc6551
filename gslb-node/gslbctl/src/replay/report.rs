//! The totals of a replay, as text and as JSON.

use super::engine::Response;
use super::log::LoggedQuery;
use crate::message::rcode_name;
use crate::print::{Cell, Output, Table, Tone, count, span};
use geo::Prefix;
use gslb_data_path::wire::code::rcode;
use gslb_model::DnsName;
use gslb_model::percent::Rounding;
use gslb_model::zone::type_mnemonic;
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;
use std::sync::Arc;

/// Maximum number of names in each list, so that a flood of random names cannot exhaust memory.
const NAMES_MAX: usize = 100_000;
/// Number of rows per list that are printed without `--wide`.
const LISTED_MAX: usize = 20;

type Region = Option<Arc<str>>;

#[derive(Default)]
pub(super) struct Tally {
    queries: u64,
    changed: u64,
    /// The earliest and latest query time, in seconds since the Unix epoch.
    times: Option<(u64, u64)>,
    codes: BTreeMap<u16, u64>,
    /// Query counts by pair of chosen regions: first the region under the current configuration, then the region under
    /// the candidate configuration.
    by_regions: BTreeMap<(Region, Region), u64>,
    changes: HashMap<(DnsName, u16), Change>,
    /// The names for which the candidate configuration returns an error RCODE. Index 1 holds the names that got NOERROR
    /// according to the log, and index 0 holds all other names. Each map has its own size limit, so a flood of random
    /// names cannot crowd out the names that used to work.
    failures: [HashMap<DnsName, Failure>; 2],
}

#[derive(Serialize)]
struct Change {
    queries: u64,
    /// The first of the changed queries, as an example.
    #[serde(flatten)]
    example: Line,
}

#[derive(Serialize)]
struct Failure {
    name: DnsName,
    rcode: String,
    queries: u64,
    /// Whether the log records a NOERROR response for the name.
    answered_in_log: bool,
}

/// One query with two answers: from the current configuration and from the candidate configuration.
#[derive(Serialize)]
pub(super) struct Line {
    client: IpAddr,
    subnet: Option<Prefix>,
    name: DnsName,
    #[serde(rename = "type")]
    qtype: String,
    now: Option<Reply>,
    after: Reply,
}

#[derive(Serialize)]
struct Reply {
    region: Region,
    answer: Vec<String>,
}

impl Reply {
    fn new(response: &Response<'_>) -> Self {
        Self { region: response.region.cloned(), answer: response.records() }
    }

    fn describe(&self) -> String {
        let region = self.region.as_ref().map(|id| format!(" ({id})")).unwrap_or_default();
        self.answer.join(", ") + &region
    }
}

impl Line {
    pub(super) fn new(
        logged: &LoggedQuery,
        now: Option<&Response<'_>>,
        after: &Response<'_>,
    ) -> Self {
        Self {
            client: logged.client,
            subnet: logged.subnet,
            name: logged.name.clone(),
            qtype: type_mnemonic(logged.qtype),
            now: now.map(Reply::new),
            after: Reply::new(after),
        }
    }

    pub(super) fn print(&self, o: Output) {
        if o.json {
            return drop(o.json_line(self));
        }
        let Self { client, name, qtype, .. } = self;
        let subnet = self.subnet.map_or_else(|| "-".to_owned(), |subnet| subnet.to_string());
        let after = self.after.describe();
        let now = self.now.as_ref().map(Reply::describe).filter(|now| *now != after);
        let now = now.map(|now| now + " -> ").unwrap_or_default();
        o.line(&format!("{client} {subnet} {name} {qtype}: {now}{after}"));
    }
}

impl Tally {
    pub(super) fn add(
        &mut self,
        logged: &LoggedQuery,
        now: Option<&Response<'_>>,
        after: &Response<'_>,
        is_changed: bool,
    ) {
        let queries = u64::from(logged.weight);
        self.queries += queries;
        if let Some(time) = logged.time_s {
            let (first, last) = self.times.unwrap_or((time, time));
            self.times = Some((first.min(time), last.max(time)));
        }
        *self.codes.entry(after.code()).or_default() += queries;
        let regions = (now.and_then(|now| now.region.cloned()), after.region.cloned());
        *self.by_regions.entry(regions).or_default() += queries;
        if is_changed {
            self.changed += queries;
            let key = (logged.name.clone(), logged.qtype);
            if self.changes.len() < NAMES_MAX || self.changes.contains_key(&key) {
                let first = || Change { queries: 0, example: Line::new(logged, now, after) };
                self.changes.entry(key).or_insert_with(first).queries += queries;
            }
        }
        let [others, answered] = &mut self.failures;
        let failures = if logged.was_answered { answered } else { others };
        let is_kept = || failures.len() < NAMES_MAX || failures.contains_key(&logged.name);
        if after.code() != rcode::NOERROR && is_kept() {
            let failure = failures.entry(logged.name.clone()).or_insert_with(|| Failure {
                name: logged.name.clone(),
                rcode: rcode_name(after.code()),
                queries: 0,
                answered_in_log: logged.was_answered,
            });
            failure.queries += queries;
        }
    }

    pub(super) fn report(self, is_compared: bool, places: &str, warnings: Vec<String>) -> Report {
        let (mut regions, mut moves) = (BTreeMap::<_, Load>::new(), Vec::new());
        for ((from, to), queries) in self.by_regions {
            if let Some(region) = &from {
                regions.entry(region.clone()).or_default().now += queries;
            }
            if let Some(region) = &to {
                regions.entry(region.clone()).or_default().after += queries;
            }
            if is_compared && from != to {
                moves.push(Move { from, to, queries });
            }
        }
        moves.sort_by_key(|shift| Reverse(shift.queries));
        let mut changes: Vec<_> = self.changes.into_iter().collect();
        changes.sort_by(|(a, change_a), (b, change_b)| {
            (change_b.queries, a).cmp(&(change_a.queries, b))
        });
        let mut failures: Vec<_> =
            self.failures.into_iter().flat_map(HashMap::into_values).collect();
        failures.sort_by_key(|failure| {
            (!failure.answered_in_log, Reverse(failure.queries), failure.name.clone())
        });
        Report {
            queries: self.queries,
            seconds: self.times.map(|(first, last)| last - first),
            changed: is_compared.then_some(self.changed),
            rcodes: self.codes.into_iter().map(|(code, sum)| (rcode_name(code), sum)).collect(),
            regions,
            moves,
            changes: changes.into_iter().map(|(_, change)| change).collect(),
            failures,
            places: places.to_owned(),
            warnings,
        }
    }
}

#[derive(Serialize)]
pub(super) struct Report {
    queries: u64,
    /// The time from the first query to the last, in seconds. `None` if the log has no timestamps.
    seconds: Option<u64>,
    /// Number of queries whose answer would change. `None` with `--alone`.
    changed: Option<u64>,
    /// Query counts by the RCODE that the candidate configuration returns.
    rcodes: BTreeMap<String, u64>,
    regions: BTreeMap<Arc<str>, Load>,
    moves: Vec<Move>,
    changes: Vec<Change>,
    failures: Vec<Failure>,
    places: String,
    warnings: Vec<String>,
}

#[derive(Default, Serialize)]
struct Load {
    now: u64,
    after: u64,
}

#[derive(Serialize)]
struct Move {
    from: Region,
    to: Region,
    queries: u64,
}

fn number(queries: u64) -> String {
    count(queries as usize)
}

fn percent(part: u64, whole: u64) -> String {
    Rounding::Tenths.format(100.0 * part as f64 / whole.max(1) as f64)
}

impl Report {
    pub(super) fn print(&self, o: Output) {
        let time = self.seconds.map(|s| format!(" in {}", span(s.saturating_mul(1_000))));
        let changed = self.changed.map(|changed| {
            format!(
                ": {} ({}) would get another answer",
                number(changed),
                percent(changed, self.queries)
            )
        });
        let (time, changed) = (time.unwrap_or_default(), changed.unwrap_or_default());
        o.paragraph(Tone::Strong, &format!("{} queries{time}{changed}", number(self.queries)));
        let listed = if o.wide() { usize::MAX } else { LISTED_MAX };
        let list = |headings: &[&str], rows: &mut dyn ExactSizeIterator<Item = Vec<Cell>>| {
            let (mut table, all) = (Table::new(headings).at_most(usize::MAX), rows.len());
            rows.take(listed).for_each(|row| table.cells(row));
            if all > 0 {
                o.table_below(&table);
            }
            if all > listed {
                o.line(&format!("and {} more: --wide shows them", count(all - listed)));
            }
        };
        let headings = match self.changed {
            Some(_) => &["REGION", "NOW", "SHARE", "AFTER", "SHARE", "CHANGE"][..],
            None => &["REGION", "QUERIES", "SHARE"],
        };
        list(headings, &mut self.region_rows().into_iter());
        let region = |id: &Region| id.as_deref().unwrap_or("(none)").into();
        let row = |shift: &Move| {
            vec![region(&shift.from), region(&shift.to), number(shift.queries).into()]
        };
        list(&["FROM", "TO", "QUERIES"], &mut self.moves.iter().map(row));
        let row = |Change { queries, example: line }: &Change| {
            let now = line.now.as_ref().map(Reply::describe).unwrap_or_default();
            let cells = [
                line.name.to_string(),
                line.qtype.clone(),
                number(*queries),
                now,
                line.after.describe(),
            ];
            cells.map(Cell::from).to_vec()
        };
        list(&["NAME", "TYPE", "CHANGED", "SUCH AS", "TO"], &mut self.changes.iter().map(row));
        let row = |failure: &Failure| {
            let logged = Cell::new(Tone::Bad, if failure.answered_in_log { "NOERROR" } else { "" });
            vec![
                (&failure.name).into(),
                number(failure.queries).into(),
                (&failure.rcode).into(),
                logged,
            ]
        };
        list(
            &["NOT ANSWERED", "QUERIES", "WITH", "IN THE LOG"],
            &mut self.failures.iter().map(row),
        );
        o.line("");
        self.warnings.iter().for_each(|warning| o.paragraph(Tone::Warn, &format!("! {warning}")));
        let basis = "every endpoint up, declared weights; counts answers, not clients";
        o.paragraph(Tone::Faint, &format!("GeoIP data: {}; {basis}", self.places));
    }

    fn region_rows(&self) -> Vec<Vec<Cell>> {
        let sum = |field: fn(&Load) -> u64| self.regions.values().map(field).sum::<u64>();
        let (all_now, all_after) = (sum(|load| load.now), sum(|load| load.after));
        let row = |(region, Load { now, after }): (&Arc<str>, &Load)| {
            let mut row =
                vec![region.into(), number(*after).into(), percent(*after, all_after).into()];
            if self.changed.is_some() {
                row.splice(1..1, [number(*now).into(), percent(*now, all_now).into()]);
                row.push(match after.cmp(now) {
                    std::cmp::Ordering::Greater => {
                        Cell::new(Tone::Warn, format!("+{}", number(after - now)))
                    }
                    std::cmp::Ordering::Less => format!("-{}", number(now - after)).into(),
                    std::cmp::Ordering::Equal => "0".into(),
                });
            }
            row
        };
        self.regions.iter().map(row).collect()
    }
}
