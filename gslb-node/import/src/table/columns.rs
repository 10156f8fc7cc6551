//! Finds the header row of a table and determines the meaning of each column.

use crate::Text;
use crate::write::slug;
use csv::{ReaderBuilder, StringRecord, Trim};
use gslb_model::Fault;
use icu_normalizer::ComposingNormalizerBorrowed;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Column {
    Name,
    Region,
    Address,
    /// A second address column, for IPv6 addresses.
    Ipv6,
    Weight,
    Priority,
    Ttl,
    Policy,
    Clients,
    Check,
    Zone,
    Latitude,
    Longitude,
    /// The record type, which appears in exports of whole zones.
    Type,
    /// A free-text column that the import ignores.
    Comment,
}

/// Accepted headings of each column, in lower case without punctuation. The first heading of each column is the one
/// that the manual uses.
const HEADINGS: [(Column, &str); 15] = [
    (
        Column::Name,
        "name hostname fqdn dnsname domain domainname record recordname wideip host service",
    ),
    (Column::Region, "region site datacenter datacentre dc location pop"),
    (
        Column::Address,
        "address addresses ip ips ipaddress ipaddresses ipv4 ipv4address vip target endpoint value",
    ),
    (Column::Ipv6, "ipv6 ipv6address aaaa"),
    (Column::Weight, "weight ratio share percent percentage"),
    (Column::Priority, "priority order prio tier role failover"),
    (Column::Ttl, "ttl ttls ttlseconds"),
    (Column::Policy, "policy routing routingpolicy method lbmethod"),
    (Column::Clients, "clients countries country continents continent geo"),
    (
        Column::Check,
        "check healthcheck healthpath healthcheckpath healthcheckurl health monitor path",
    ),
    (Column::Zone, "zone"),
    (Column::Latitude, "lat latitude"),
    (Column::Longitude, "lon long lng longitude"),
    (Column::Type, "type recordtype rrtype"),
    (Column::Comment, "comment comments note notes description owner"),
];

/// Maximum number of rows to search for the header row. Titles and empty rows may precede the header row.
const ROWS_ABOVE_MAX: usize = 20;

impl Column {
    pub(super) fn names() -> String {
        HEADINGS.map(|(_, words)| words.split(' ').next().unwrap_or_default()).join(", ")
    }

    fn from_heading(heading: &str) -> Option<Self> {
        let without_unit = heading.split('(').next().unwrap_or_default();
        let word = slug(without_unit).replace(['-', '_', '.'], "");
        HEADINGS
            .iter()
            .find(|(_, words)| words.split(' ').any(|synonym| synonym == word))
            .map(|entry| entry.0)
    }
}

pub(super) struct Columns {
    meanings: Vec<Option<Column>>,
    pub(super) unknown: Vec<String>,
    /// Line number of the header row.
    pub(super) line: usize,
}

/// The non-empty rows below the header row, with their line numbers.
type Lines = Vec<(usize, StringRecord)>;

impl Columns {
    pub(super) fn find(text: &Text) -> Result<(Self, Lines), Fault> {
        // Normalize full-width letters and digits, and combining accents.
        let normalized = ComposingNormalizerBorrowed::new_nfkc().normalize(&text.text);
        for delimiter in *b",;\t|" {
            let mut reader = ReaderBuilder::new();
            reader.has_headers(false).flexible(true).trim(Trim::All).delimiter(delimiter);
            let mut line = LineCounter::default();
            let records = reader.from_reader(normalized.as_bytes()).into_records();
            let mut records =
                records.flatten().map(|cells| (line.line_of(&normalized, &cells), cells));
            let mut first = records.by_ref().take(ROWS_ABOVE_MAX);
            let Some((columns, heading)) =
                first.find_map(|(line, cells)| Some((Self::from_header_row(line, &cells)?, cells)))
            else {
                continue;
            };
            let is_row = |cells: &StringRecord| {
                let is_rule = |cell: &str| cell.trim_matches(['-', ':']).is_empty();
                let is_comment = cells.get(0).is_some_and(|first| first.starts_with('#'));
                !cells.iter().all(is_rule) && !is_comment && *cells != heading
            };
            let mut lines: Lines = records.collect();
            // After an unclosed quote, the CSV reader treats the rest of the file as one cell.
            let is_open = |cells: &StringRecord| {
                cells.iter().next_back().is_some_and(|last| last.contains('\n'))
                    && !normalized.trim_end().ends_with('"')
            };
            if let Some((line, _)) = lines.last().filter(|(_, cells)| is_open(cells)) {
                return Err(text.error(Some(*line), "a quotation mark in this row is never closed"));
            }
            lines.retain(|(_, cells)| is_row(cells));
            return Ok((columns, lines));
        }
        let reason = "no heading found: the first row must name the columns, such as name,region,address,weight";
        Err(text.error(Some(1), reason))
    }

    fn from_header_row(line: usize, cells: &StringRecord) -> Option<Self> {
        let mut columns = Self { meanings: Vec::new(), unknown: Vec::new(), line };
        for heading in cells {
            let is_unused = |column: &Column| *column == Column::Comment || !columns.has(*column);
            let meaning = Column::from_heading(heading).filter(is_unused);
            columns
                .unknown
                .extend((meaning.is_none() && !heading.is_empty()).then(|| heading.to_owned()));
            columns.meanings.push(meaning);
        }
        let has_addresses = columns.has(Column::Address) || columns.has(Column::Ipv6);
        (columns.has(Column::Name) && has_addresses).then_some(columns)
    }

    /// Returns the first non-empty cell of a row that lies beyond the last column of the header row.
    pub(super) fn surplus<'r>(&self, cells: &'r StringRecord) -> Option<&'r str> {
        cells.iter().skip(self.meanings.len()).find(|cell| !cell.is_empty())
    }

    fn has(&self, column: Column) -> bool {
        self.meanings.contains(&Some(column))
    }

    pub(super) fn cell<'r>(&self, cells: &'r StringRecord, column: Column) -> &'r str {
        let at = self.meanings.iter().position(|meaning| *meaning == Some(column));
        let cell = at.and_then(|at| cells.get(at)).unwrap_or_default();
        // Spreadsheets use `="..."` or a leading apostrophe to keep a cell from being treated as a number or a formula.
        let cell =
            cell.strip_prefix("=\"").and_then(|inner| inner.strip_suffix('"')).unwrap_or(cell);
        let cell = cell
            .trim_start_matches('\'')
            .trim_matches(|c: char| c.is_whitespace() || c == '\u{200b}');
        if ["-", "n/a"].iter().any(|empty| cell.eq_ignore_ascii_case(empty)) { "" } else { cell }
    }
}

/// Computes the line number of each CSV record. The CSV reader's line number cannot be used, because it points to any
/// empty lines that precede the record.
#[derive(Default)]
struct LineCounter {
    byte: usize,
    line: usize,
}

impl LineCounter {
    fn line_of(&mut self, text: &str, cells: &StringRecord) -> usize {
        let start = cells.position().map_or(0, |at| at.byte() as usize).max(self.byte);
        let rest = text.as_bytes().get(start..).unwrap_or_default();
        let start = start + rest.iter().take_while(|byte| **byte == b'\n').count();
        let passed = text.as_bytes().get(self.byte..start).unwrap_or_default();
        self.line += passed.iter().filter(|byte| **byte == b'\n').count();
        self.byte = start;
        self.line + 1
    }
}
