//! Parses the RTT table of a latency filter, in the CSV variants that people, programs and spreadsheets produce.
//!
//! ```text
//! clients,region,ms            or one column for each region:   clients;fra;iad
//! 203.0.113.0/24,fra,12.5                                       DE;18,2;96
//! ```

use super::columns::{Columns, Rtts, Start, is_clients, is_rtt, is_subtotal, is_title};
use super::separators::Separators;
use crate::encoding::{NOT_TEXT, decode_table};
use crate::error::{Fault, Faults};
use crate::id::RegionId;
use crate::latency::{ByClients, Clients, Row};
use crate::limits::{DIAGNOSTICS_MAX, LATENCY_ROWS_MAX};
use csv::{ReaderBuilder, StringRecord, Trim};
use std::collections::BTreeSet;

/// Maximum RTT, in tenths of a ms.
const TENTHS_MAX: f64 = 60_000.0;

/// Maximum number of title rows above the header.
pub(super) const TITLE_ROWS_MAX: usize = 30;

/// Words that stand for an unknown RTT, in lower case.
const UNKNOWN: [&str; 12] =
    ["?", "n/a", "#n/a", "n.a.", "na", "nan", "null", "none", "unknown", "no data", "#nv", "k.a."];

/// A parsed row: clients, region, RTT in tenths of a ms, and line number.
type ParsedRow = (Clients, RegionId, u16, u32);

/// The number of skipped items of one kind, and the line of the first.
#[derive(Default)]
struct Skipped {
    count: usize,
    first_line: Option<u32>,
}

impl Skipped {
    fn add(&mut self, line: u32) {
        self.count += 1;
        self.first_line.get_or_insert(line);
    }

    fn note(&self, item: &str, effect: &str) -> Option<Fault> {
        let message = match self.count {
            0 => return None,
            1 => format!("skipped {item}: {effect}"),
            count => format!("skipped {item}, the first of {count}: {effect}"),
        };
        Some(Fault { line: self.first_line, ..Fault::new("", message) })
    }
}

/// Parses a table. Also returns notes about the cells and rows that it skipped.
pub(super) fn read(bytes: &[u8]) -> Result<(ByClients<u16>, Vec<Fault>), Faults> {
    let text = decode_table(bytes);
    if text.contains('\0') {
        return Err(Faults(vec![Fault { line: Some(1), ..Fault::new("", NOT_TEXT) }]));
    }
    let (delimiter, start) = find_start(&text);
    let (mut errors, mut rows) = (Faults::default(), Vec::new());
    let (mut unknown, mut totals) = (Skipped::default(), Skipped::default());
    let mut separators = Separators::default();
    let mut records = records(&text, delimiter).skip(start.titles).peekable();
    let header = records.next_if(|_| start.has_header);
    let mut columns =
        start.columns.map_err(|message| (header.as_ref().map_or(1, line_of), message));
    while let (Ok(layout), Some(record)) = (&columns, records.next()) {
        let line = line_of(&record);
        let record = with_joined_rtt(record, layout, header.as_ref().filter(|_| delimiter == b','));
        if let Err(message) =
            row(&record, layout, line as u32, &mut rows, &mut unknown, &mut separators)
        {
            // Concatenated tables repeat their title and header rows, which is not an error.
            let may_be_header = !record.get(layout.clients).is_some_and(is_clients);
            let below = records.peek().map(std::slice::from_ref).unwrap_or_default();
            match Columns::of_header(&record, below).filter(|_| may_be_header) {
                Some(next) => columns = next.map_err(|message| (line, message)),
                None if is_title(&record) => {}
                None if layout.is_total(&record) => totals.add(line as u32),
                None => add_error(&mut errors, line, message),
            }
        }
        if rows.len() > LATENCY_ROWS_MAX {
            let message = format!("a table can have at most {LATENCY_ROWS_MAX} rows");
            add_error(&mut errors, line, message);
        }
        if errors.0.len() >= DIAGNOSTICS_MAX || rows.len() > LATENCY_ROWS_MAX {
            break;
        }
    }
    if let Err((line, message)) = columns {
        add_error(&mut errors, line, message);
    }
    if rows.is_empty() && errors.0.is_empty() {
        let message = "the table has no rows with an RTT: it needs clients, region and ms";
        add_error(&mut errors, 1, message.to_owned());
    }
    let separator_note = separators.resolve(|at, ms| {
        rows.get_mut(at)
            .into_iter()
            .for_each(|row| row.2 = (f64::from(ms) * 10.0).min(TENTHS_MAX) as u16)
    });
    let table = table(rows, &mut errors);
    let notes = [
        separator_note,
        unknown.note(
            "a cell without an RTT",
            "a less specific row, a measurement or the distance applies",
        ),
        totals.note("a total row", "it names no clients or no region"),
    ];
    errors.or((table, notes.into_iter().flatten().collect()))
}

/// Rejoins an RTT in the last column whose comma was not quoted, as in `AU,fra,1,150`.
fn with_joined_rtt(
    record: StringRecord,
    columns: &Columns,
    header: Option<&StringRecord>,
) -> StringRecord {
    let Rtts::Long { ms, .. } = columns.rtts else { return record };
    let is_number = |at| record.get(at).is_some_and(|it| it.parse::<u16>().is_ok());
    if header.is_none_or(|it| it.len() != ms + 1)
        || record.len() != ms + 2
        || !is_number(ms)
        || !is_number(ms + 1)
    {
        return record;
    }
    let rtt = Vec::from_iter(record.iter().skip(ms)).join(",");
    record.iter().take(ms).chain([rtt.as_str()]).collect()
}

fn add_error(errors: &mut Faults, line: u64, message: String) {
    errors.0.push(Fault { line: u32::try_from(line).ok(), ..Fault::new("", message) });
}

/// Returns the rows of a table, except for comments, empty rows and the rule below a Markdown header.
fn records(text: &str, delimiter: u8) -> impl Iterator<Item = StringRecord> {
    let mut reader = ReaderBuilder::new();
    reader.has_headers(false).flexible(true).trim(Trim::All).comment(Some(b'#'));
    // A flexible reader cannot fail on valid UTF-8 in memory.
    let records = reader.delimiter(delimiter).from_reader(text.as_bytes()).into_records();
    let is_blank = |cell: &str| cell.bytes().all(|byte| b"-:".contains(&byte));
    let records = records.map_while(Result::ok).filter(move |record| !record.iter().all(is_blank));
    // The reader's position is the end of the previous row: before empty lines, comments and the LF of a CRLF.
    records.map(move |mut record| {
        if let Some(mut position) = record.position().cloned() {
            let lines = text.get(position.byte() as usize..).unwrap_or_default().lines();
            let skipped = lines.take_while(|line| line.is_empty() || line.starts_with('#')).count();
            position.set_line(position.line() + skipped as u64);
            record.set_position(Some(position));
        }
        record
    })
}

fn line_of(record: &StringRecord) -> u64 {
    record.position().map_or(1, csv::Position::line)
}

/// Returns the delimiter and the start of a table. A title may contain any delimiter, so each one is tried.
fn find_start(text: &str) -> (u8, Start) {
    let head = |delimiter| Vec::from_iter(records(text, delimiter).take(TITLE_ROWS_MAX + 2));
    let likely = likely_delimiter(text);
    let found = [likely, b'\t', b';', b',', b'|'].into_iter().find_map(|delimiter| {
        let start = Start::find(&head(delimiter)).filter(|start| start.titles <= TITLE_ROWS_MAX)?;
        Some((delimiter, start))
    });
    found.unwrap_or_else(|| (likely, Start::assume(&head(likely))))
}

/// Detects the delimiter from the first line that contains a tab, semicolon or comma.
fn likely_delimiter(text: &str) -> u8 {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let first =
        lines.map(str::as_bytes).find(|line| line.iter().any(|byte| b",;\t".contains(byte)));
    let count = |separator: &u8| {
        first.map_or(0, |line| line.iter().filter(|byte| *byte == separator).count())
    };
    // Prefer tab and semicolon, because a comma can be a decimal separator in such files.
    b"\t;".iter().copied().find(|separator| count(separator) > 0).unwrap_or(b',')
}

fn row(
    record: &StringRecord,
    columns: &Columns,
    line: u32,
    rows: &mut Vec<ParsedRow>,
    unknown: &mut Skipped,
    separators: &mut Separators,
) -> Result<(), String> {
    let cell = |at: usize| record.get(at).unwrap_or_default();
    let clients = parse_clients(cell(columns.clients), &columns.rtts)?;
    let mut add = |region: RegionId, rtt: &str| {
        match is_unknown(rtt) {
            true => unknown.add(line),
            false => {
                let tenths = parse_rtt(rtt)?;
                separators.add(rtt, rows.len(), line);
                rows.push((clients, region, tenths, line));
            }
        }
        Ok(())
    };
    match &columns.rtts {
        Rtts::Long { region, ms } => {
            let (region, rtt) = (cell(*region), cell(*ms));
            // In `DE,18`, the RTT has moved into the column of the region.
            if region.is_empty() || is_subtotal(region) || is_rtt(region) && rtt.is_empty() {
                return Err("the region is missing".to_owned());
            }
            add(region.parse().map_err(|error| format!("{region:?}: {error}"))?, rtt)
        }
        Rtts::Wide(regions) => {
            regions.iter().try_for_each(|(at, region)| add(region.clone(), cell(*at)))
        }
    }
}

/// Parses the clients of a row. Explains the mistake of using a cloud provider's table of RTTs between its regions.
fn parse_clients(text: &str, rtts: &Rtts) -> Result<Clients, String> {
    text.parse().map_err(|message: String| match rtts {
        Rtts::Wide(regions) if regions.iter().any(|(_, region)| region.as_str() == text) => format!(
            "{text} is a region, but a row needs clients: replace it with the country, subdivision or \
             prefix of the clients near that region"
        ),
        _ => message,
    })
}

/// Returns whether a cell is empty, or has only dashes, a word such as `n/a` or an error value such as `#VALUE!`.
pub(super) fn is_unknown(cell: &str) -> bool {
    cell.chars().all(|c| matches!(c, '-' | '\u{2010}'..='\u{2015}' | '\u{2212}'))
        || cell
            .strip_prefix('#')
            .is_some_and(|it| it.starts_with(char::is_alphabetic) && it.ends_with(['!', '?']))
        || UNKNOWN.iter().any(|known| known.eq_ignore_ascii_case(cell))
}

/// Parses an RTT such as `12.5`, `12,5`, `1,150.5` or `12.5 ms`, and returns it in tenths of a ms.
pub(super) fn parse_rtt(text: &str) -> Result<u16, String> {
    let lower = text.to_ascii_lowercase();
    let number = lower.strip_suffix("ms").unwrap_or(&lower).trim_end();
    // In a number with two kinds of separator, the first one follows the thousands.
    let number = match number.as_bytes() {
        [_, b',', _, _, _, b'.', ..] | [_, b'.', _, _, _, b',', ..] => {
            number.replacen(['.', ','], "", 1)
        }
        [_, b' ', _, _, _] | [_, b' ', _, _, _, b'.' | b',', ..] => number.replacen(' ', "", 1),
        _ => number.replacen(['\'', '\u{2019}', '\u{a0}', '\u{202f}'], "", 1),
    };
    let tenths = number.replace(',', ".").parse::<f64>().map(|ms| (ms * 10.0).round());
    match tenths {
        Ok(tenths) if (0.0..=TENTHS_MAX).contains(&tenths) => Ok(tenths as u16),
        Ok(_) => Err(format!("{text} is not within 0 to {} ms", TENTHS_MAX / 10.0)),
        Err(_) => Err(format!("{text:?}: expected a round trip in ms, such as 12.5")),
    }
}

/// Builds the table from the parsed rows, and reports conflicting rows.
fn table(mut rows: Vec<ParsedRow>, errors: &mut Faults) -> ByClients<u16> {
    let names: BTreeSet<&RegionId> = rows.iter().map(|(_, region, ..)| region).collect();
    let regions: Vec<RegionId> = names.into_iter().cloned().collect();
    if regions.len() > crate::limits::REGIONS_MAX {
        add_error(
            errors,
            1,
            format!("a table can name at most {} regions", crate::limits::REGIONS_MAX),
        );
        return ByClients::default();
    }
    rows.sort_unstable();
    for pair in rows.windows(2) {
        if let [(clients, region, first, _), (again, same, other, line)] = pair
            && (clients, region) == (again, same)
            && first != other
        {
            add_error(errors, (*line).into(), format!("{clients} has two round trips to {region}"));
        }
    }
    rows.dedup_by(|a, b| (&a.0, &a.1) == (&b.0, &b.1));
    let row = |(clients, region, tenths, _): ParsedRow| {
        let region = regions.binary_search(&region).unwrap_or_default() as u8;
        Row { clients, region, value: tenths }
    };
    let rows = rows.into_iter().map(row).collect();
    ByClients::new(regions, rows)
}
