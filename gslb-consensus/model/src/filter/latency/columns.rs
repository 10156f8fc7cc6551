//! Finds the header row of an RTT table, and the meaning of each column.
//!
//! A heading alone is often ambiguous, so the first row of data below it must fit too.

use super::headings::Heading;
use super::read::{is_unknown, parse_rtt};
use crate::id::RegionId;
use crate::latency::Clients;
use csv::StringRecord;

/// The labels that a pivot table gives to the rows without a value.
const BLANK: [&str; 2] = ["(blank)", "(Leer)"];

/// The column layout of an RTT table.
pub(super) struct Columns {
    /// The index of the clients column.
    pub(super) clients: usize,
    pub(super) rtts: Rtts,
}

pub(super) enum Rtts {
    /// One region per row: the indexes of the region column and the RTT column.
    Long { region: usize, ms: usize },
    /// One column per region: the index of each column with its region.
    Wide(Vec<(usize, RegionId)>),
}

/// The row at which the header or the data of a table starts.
pub(super) struct Start {
    /// The number of title rows.
    pub(super) titles: usize,
    pub(super) has_header: bool,
    pub(super) columns: Result<Columns, String>,
}

impl Start {
    /// Searches the first rows of a table for a header, or for data without a header.
    pub(super) fn find(rows: &[StringRecord]) -> Option<Self> {
        let mut has_only_titles = true;
        for (titles, row) in rows.iter().enumerate() {
            let below = rows.get(titles + 1..).unwrap_or_default();
            if let Some(columns) = Columns::of_header(row, below) {
                return Some(Self { titles, has_header: true, columns });
            }
            if let Some(columns) = Columns::of_data(row) {
                // Do not skip a row that may be damaged data or an unknown header.
                return has_only_titles.then_some(Self {
                    titles,
                    has_header: false,
                    columns: Ok(columns),
                });
            }
            has_only_titles &= filled(row).count() < 3 && !filled(row).any(is_unsplit_row);
        }
        None
    }

    /// Returns the most likely start of a table in which [`Self::find`] recognizes nothing. The errors of its rows then
    /// show what is wrong.
    pub(super) fn assume(rows: &[StringRecord]) -> Self {
        let has_rtt = |row: &StringRecord| row.iter().skip(1).any(is_rtt);
        let first_data = rows.iter().position(|row| has_rtt(row) && filled(row).count() > 2);
        let header = rows.iter().take(first_data.unwrap_or(rows.len())).enumerate();
        let header = header.filter(|(_, row)| filled(row).count() > 1 && !has_rtt(row));
        let header = header.filter(|(_, row)| !row.get(0).is_some_and(is_clients));
        let widest = header.min_by_key(|(_, row)| std::cmp::Reverse(filled(row).count()));
        let Some((titles, header)) = widest else {
            let titles = rows.iter().take_while(|row| is_title(row)).count();
            return Self { titles, has_header: false, columns: Ok(Columns::in_order(0)) };
        };
        let is_long =
            header.iter().skip(1).map(Heading::new).any(|it| it.is_region() || it.is_rtt());
        let columns = match is_long {
            true => Err("cannot find the columns: name them clients, region and ms".to_owned()),
            false => Columns::wide(header, 0, (1..header.len()).collect()),
        };
        Self { titles, has_header: true, columns }
    }
}

impl Columns {
    /// Returns the layout that a header describes, or `None` if the row is not a header. `below` are the next rows.
    pub(super) fn of_header(
        row: &StringRecord,
        below: &[StringRecord],
    ) -> Option<Result<Self, String>> {
        let is_data = |row: &&StringRecord| !has_only_clients(row) && !starts_with_total(row);
        let sample = below.iter().find(is_data).or(below.first());
        let sample = |at: usize| sample.and_then(|sample| sample.get(at)).unwrap_or_default();
        let known = |at| {
            below.iter().filter(is_data).filter_map(|row| row.get(at)).find(|it| !is_unknown(it))
        };
        let column = |(at, cell)| Column {
            at,
            heading: Heading::new(cell),
            sample: sample(at),
            known: known(at),
        };
        let columns: Vec<Column<'_>> = row.iter().enumerate().map(column).collect();
        if let Some((region, ms)) = region_and_rtt(&columns) {
            let others: Vec<_> =
                columns.iter().filter(|it| it.at != region && it.at != ms).collect();
            let missing = || "the header has no column for the clients".to_owned();
            let clients = clients_column(&others, false).ok_or_else(missing);
            return Some(clients.map(|clients| Self { clients, rtts: Rtts::Long { region, ms } }));
        }
        let clients = clients_column(&Vec::from_iter(&columns), true)?;
        let is_named = |it: &&Column<'_>| row.get(it.at).is_some_and(|cell| !cell.is_empty());
        let regions = columns.iter().filter(is_named).filter(|it| it.may_be_region(clients));
        let regions: Vec<usize> = regions.map(|it| it.at).collect();
        let fits = is_clients(sample(clients))
            && !row.iter().skip(1).any(is_rtt)
            && regions.iter().any(|at| is_rtt(sample(*at)))
            && regions.iter().all(|at| is_rtt(sample(*at)) || is_unknown(sample(*at)));
        fits.then(|| Self::wide(row, clients, regions))
    }

    /// Returns the layout if a row has clients, a region and an RTT, in this order.
    fn of_data(row: &StringRecord) -> Option<Self> {
        let first = row.iter().position(|cell| !cell.is_empty())?;
        let (clients, region, ms) = (row.get(first)?, row.get(first + 1)?, row.get(first + 2)?);
        let lacks_rtt = is_unknown(ms) && !is_rtt(region) && region.parse::<RegionId>().is_ok();
        (is_clients(clients) && !region.is_empty() && (is_rtt(ms) || lacks_rtt))
            .then(|| Self::in_order(first))
    }

    /// Returns whether a row is a total, such as `Average,,57`, `DE Total,,114`, `DE,Total,114` or `,,114`.
    pub(super) fn is_total(&self, row: &StringRecord) -> bool {
        let cell = |at: usize| row.get(at).unwrap_or_default();
        match (cell(self.clients), &self.rtts) {
            ("", Rtts::Long { region, .. }) if cell(*region).is_empty() => true,
            (_, Rtts::Long { region, .. }) if is_subtotal(cell(*region)) => true,
            ("", _) => starts_with_total(row),
            (label, _) => is_total_label(label),
        }
    }

    fn in_order(clients: usize) -> Self {
        Self { clients, rtts: Rtts::Long { region: clients + 1, ms: clients + 2 } }
    }

    fn wide(header: &StringRecord, clients: usize, regions: Vec<usize>) -> Result<Self, String> {
        let named = regions.into_iter().filter_map(|at| Some((at, header.get(at)?)));
        let region = |(at, cell): (usize, &str)| match cell.parse::<RegionId>() {
            Ok(region) => Ok((at, region)),
            Err(error) => Err(format!("column {cell:?}: expected the ID of a region; {error}")),
        };
        // A pivot table ends with a column such as `Grand Total`. A heading in lower case is the ID of a region.
        let is_total = |at: usize, cell: &str| {
            at + 1 == header.len()
                && cell.contains(char::is_uppercase)
                && Heading::new(cell).is_total()
        };
        let regions =
            named.filter(|(at, cell)| !cell.is_empty() && !is_total(*at, cell)).map(region);
        Ok(Self { clients, rtts: Rtts::Wide(regions.collect::<Result<_, _>>()?) })
    }
}

/// A column of a possible header, with its cell in the first row of data.
struct Column<'r> {
    at: usize,
    heading: Heading,
    sample: &'r str,
    /// The first cell that does not stand for an unknown RTT.
    known: Option<&'r str>,
}

impl Column<'_> {
    /// Returns whether the column may hold the RTTs of a region, in a table with one column per region.
    fn may_be_region(&self, clients: usize) -> bool {
        let Self { at, heading, sample, .. } = self;
        let only_describes = match is_number(sample) || is_rtt(sample) {
            true => heading.is_asn() || (*at < clients && heading.is_row_number()),
            false if sample.is_empty() => heading.is_remark() || heading.is_asn(),
            false if is_unknown(sample) => false,
            false => *at < clients || heading.is_remark() || heading.clients_rank().is_some(),
        };
        *at != clients && !only_describes
    }
}

/// Returns the indexes of the region column and the RTT column, in a table with one region per row.
fn region_and_rtt(columns: &[Column<'_>]) -> Option<(usize, usize)> {
    let exact_rtt = columns.iter().find(|it| it.heading.is_rtt());
    let has_clients = columns.iter().any(|it| it.heading.clients_rank().is_some());
    let mut exact = columns.iter().filter(|it| it.heading.is_region());
    // In `region,site,ms`, the first column is the region of the clients.
    let exact_region = match exact.next() {
        Some(first) if first.at == 0 && !has_clients => exact.next().or(Some(first)),
        first => first,
    };
    if let (Some(region), Some(ms)) = (exact_region, exact_rtt) {
        return Some((region.at, ms.at));
    }
    let is_id = |it: &&Column<'_>| !is_rtt(it.sample) && it.sample.parse::<RegionId>().is_ok();
    let mut likely = columns.iter().filter(|it| it.heading.is_likely_region()).filter(is_id);
    let region = exact_region.filter(is_id).or_else(|| likely.next())?;
    let rtts = columns.iter().filter(|it| it.known.is_none_or(is_rtt));
    let best =
        rtts.filter_map(|it| Some((it.known.is_none(), it.heading.rtt_rank()?, it.at))).min();
    let ms = exact_rtt.map(|it| it.at).or(best.map(|(.., at)| at))?;
    // In `region,ms-east,ms-west`, the first column has the clients.
    (region.at > 0 || has_clients).then_some((region.at, ms))
}

/// Returns the index of the clients column. The first column of the table is preferred, as long as it has clients.
fn clients_column(candidates: &[&Column<'_>], is_wide: bool) -> Option<usize> {
    let is_in_first = |it: &&&Column<'_>| {
        // A bare number is a valid AS number, but may also be a row number or an RTT.
        let is_doubtful = is_number(it.sample) && (is_wide || it.heading.is_row_number());
        let is_named = it.heading.clients_rank().is_some() && !is_wide;
        it.at == 0 && is_clients(it.sample) && (is_named || !is_doubtful || it.heading.is_asn())
    };
    let named = |must_fit: bool| {
        let fitting = candidates.iter().filter(|it| !must_fit || is_clients(it.sample));
        // Among the RTTs of a wide table, a heading such as `ip-west` is the ID of a region.
        let is_rtt_column = |it: &Column<'_>| is_wide && is_rtt(it.sample) && !it.heading.is_asn();
        let fitting = fitting.filter(|it| !is_rtt_column(it));
        fitting.filter_map(|it| Some((it.heading.clients_rank()?, it.at))).min().map(|(_, at)| at)
    };
    let by_content = || candidates.iter().find(|it| is_clients(it.sample) && !is_number(it.sample));
    let any = || candidates.iter().find(|it| !it.sample.is_empty()).or(candidates.first());
    // An invalid cell below a heading for clients is an error, and no reason to use another column.
    let is_damaged = |it: &&&Column<'_>| {
        it.at == 0 && it.heading.clients_rank().is_some() && !is_number(it.sample)
    };
    let first = candidates.iter().find(|it| is_in_first(it) || is_damaged(it));
    let found = first.map(|it| it.at).or_else(|| named(true)).or_else(|| named(false));
    found.or_else(|| by_content().or_else(any).map(|it| it.at))
}

/// Returns whether a row has only one cell of text, such as a title, a section heading or a footnote.
pub(super) fn is_title(row: &StringRecord) -> bool {
    filled(row).count() == 1 && filled(row).all(|cell| !is_clients(cell) && !is_unsplit_row(cell))
}

fn is_total_label(cell: &str) -> bool {
    let label = Heading::new(cell);
    (label.is_total() || label.is_extreme() || BLANK.contains(&cell)) && !is_clients(cell)
}

/// Returns whether a cell of the region column labels a subtotal. `total`, `AVG` and `Sum-1` may be the IDs of regions.
pub(super) fn is_subtotal(cell: &str) -> bool {
    let is_text = cell.len() > 3 && cell.chars().all(|c| c.is_alphabetic() || " :".contains(c));
    BLANK.contains(&cell)
        || is_text && cell.contains(char::is_uppercase) && Heading::new(cell).is_total()
}

fn starts_with_total(row: &StringRecord) -> bool {
    filled(row).next().is_some_and(is_total_label)
        && !filled(row).any(|it| is_clients(it) && !is_number(it))
}

/// Returns whether a row names clients, but has no RTT.
fn has_only_clients(row: &StringRecord) -> bool {
    let mut cells = filled(row);
    cells.next().is_some_and(is_clients) && cells.all(is_unknown)
}

/// Returns whether a cell looks like a whole row of data that has another delimiter.
fn is_unsplit_row(cell: &str) -> bool {
    let mut parts = cell.split([' ', '\t', ',', ';', '|']).filter(|part| !part.is_empty());
    parts.next().is_some_and(is_clients) && parts.any(is_rtt)
}

fn filled(row: &StringRecord) -> impl Iterator<Item = &str> {
    row.iter().filter(|cell| !cell.is_empty())
}

pub(super) fn is_clients(cell: &str) -> bool {
    cell.parse::<Clients>().is_ok()
}

pub(super) fn is_rtt(cell: &str) -> bool {
    parse_rtt(cell).is_ok()
}

fn is_number(cell: &str) -> bool {
    cell.parse::<u64>().is_ok()
}
