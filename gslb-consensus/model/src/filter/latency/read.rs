//! Parses the RTT table of a latency filter, in the CSV variants that people, programs and spreadsheets produce.
//!
//! ```text
//! clients,region,ms            or one column for each region:   clients;fra;iad
//! 203.0.113.0/24,fra,12.5                                       DE;18,2;96
//! ```

use crate::encoding::decode;
use crate::error::{Fault, Faults};
use crate::id::RegionId;
use crate::latency::{ByClients, Clients, Row};
use crate::limits::{DIAGNOSTICS_MAX, LATENCY_ROWS_MAX};
use csv::{ReaderBuilder, StringRecord, Trim};
use std::collections::BTreeSet;

/// Maximum RTT, in tenths of a ms.
const TENTHS_MAX: f64 = 60_000.0;

/// Accepted column headings, in lower case and without punctuation.
const REGION_HEADINGS: [&str; 4] = ["region", "datacenter", "datacentre", "site"];
const RTT_HEADINGS: [&str; 7] =
    ["ms", "latency", "latencyms", "rtt", "rttms", "milliseconds", "roundtrip"];

/// The column layout of an RTT table.
enum Columns {
    /// One region per row: the indexes of the region column and the RTT column.
    Long(usize, usize),
    /// One column per region: the index of each column with its region.
    Wide(Vec<(usize, RegionId)>),
}

/// A parsed row: clients, region, RTT in tenths of a ms, and line number.
type ParsedRow = (Clients, RegionId, u16, u32);

pub(super) fn read(bytes: &[u8]) -> Result<ByClients<u16>, Faults> {
    let (text, _) = decode(bytes);
    let text = String::from_utf8_lossy(&text);
    let mut reader = ReaderBuilder::new();
    reader.has_headers(false).flexible(true).trim(Trim::All).comment(Some(b'#'));
    let mut reader = reader.delimiter(delimiter(&text)).from_reader(text.as_bytes());
    let (mut errors, mut rows, mut columns) = (Faults::default(), Vec::new(), None);
    for record in reader.records() {
        let record = match record {
            Ok(record) => record,
            Err(error) => {
                let line = error.position().map(csv::Position::line);
                add_error(&mut errors, line.unwrap_or(1), error.to_string());
                break;
            }
        };
        let line = record.position().map_or(1, csv::Position::line);
        if record.iter().all(str::is_empty) {
            continue;
        }
        let columns = match &columns {
            Some(columns) => columns,
            None => {
                let (found, is_heading) = match heading(&record) {
                    Ok(found) => found,
                    Err(message) => {
                        add_error(&mut errors, line, message);
                        break;
                    }
                };
                let found = columns.insert(found);
                if is_heading {
                    continue;
                }
                found
            }
        };
        // Concatenated tables repeat the header row, which is not an error.
        let is_heading = || matches!(heading(&record), Ok((Columns::Long(..), true)));
        if let Err(message) = row(&record, columns, line as u32, &mut rows)
            && !is_heading()
        {
            add_error(&mut errors, line, message);
        }
        if rows.len() > LATENCY_ROWS_MAX {
            add_error(
                &mut errors,
                line,
                format!("a table can have at most {LATENCY_ROWS_MAX} rows"),
            );
        }
        if errors.0.len() >= DIAGNOSTICS_MAX || rows.len() > LATENCY_ROWS_MAX {
            break;
        }
    }
    if rows.is_empty() && errors.0.is_empty() {
        add_error(
            &mut errors,
            1,
            "the table has no rows: it needs clients, region and ms".to_owned(),
        );
    }
    let table = table(rows, &mut errors);
    errors.or(table)
}

fn add_error(errors: &mut Faults, line: u64, message: String) {
    errors.0.push(Fault { line: u32::try_from(line).ok(), ..Fault::new("", message) });
}

/// Detects the delimiter from the first line that contains a tab, semicolon or comma.
fn delimiter(text: &str) -> u8 {
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let first =
        lines.map(str::as_bytes).find(|line| line.iter().any(|byte| b",;\t".contains(byte)));
    let count = |separator: &u8| {
        first.map_or(0, |line| line.iter().filter(|byte| *byte == separator).count())
    };
    // Prefer tab and semicolon, because a comma can be a decimal separator in such files.
    [b'\t', b';'].into_iter().find(|separator| count(separator) > 0).unwrap_or(b',')
}

/// Determines the column layout from the first row. Also returns whether that row is a header.
fn heading(record: &StringRecord) -> Result<(Columns, bool), String> {
    let normalize = |cell: &str| {
        let letters = cell.chars().filter(|c| c.is_alphanumeric());
        letters.collect::<String>().to_lowercase()
    };
    let find =
        |words: &[&str]| record.iter().position(|cell| words.contains(&normalize(cell).as_str()));
    match (find(&REGION_HEADINGS), find(&RTT_HEADINGS)) {
        (Some(region), Some(ms)) => return Ok((Columns::Long(region, ms), true)),
        (None, None) if record.iter().skip(1).all(|cell| parse_rtt(cell).is_err()) => {}
        _ => return Ok((Columns::Long(1, 2), false)),
    }
    let regions = record.iter().enumerate().skip(1).filter(|(_, cell)| !cell.is_empty());
    let region = |(at, cell): (usize, &str)| match cell.parse::<RegionId>() {
        Ok(region) => Ok((at, region)),
        Err(error) => Err(format!("column {cell:?}: {error}")),
    };
    Ok((Columns::Wide(regions.map(region).collect::<Result<_, _>>()?), true))
}

fn row(
    record: &StringRecord,
    columns: &Columns,
    line: u32,
    rows: &mut Vec<ParsedRow>,
) -> Result<(), String> {
    let cell = |at: usize| record.get(at).unwrap_or_default();
    let clients = cell(0).parse()?;
    match columns {
        Columns::Long(region, ms) => {
            let region: RegionId = match cell(*region) {
                "" => return Err("the region is missing".to_owned()),
                text => text.parse().map_err(|error| format!("{text:?}: {error}"))?,
            };
            rows.push((clients, region, parse_rtt(cell(*ms))?, line));
        }
        Columns::Wide(regions) => {
            // An empty cell means that the RTT to that region is unknown.
            for (at, region) in regions.iter().filter(|(at, _)| !cell(*at).is_empty()) {
                rows.push((clients, region.clone(), parse_rtt(cell(*at))?, line));
            }
        }
    }
    Ok(())
}

/// Parses an RTT such as `12.5`, `12,5` or `12.5 ms`, and returns it in tenths of a ms.
fn parse_rtt(text: &str) -> Result<u16, String> {
    let lower = text.to_ascii_lowercase();
    let number = lower.strip_suffix("ms").unwrap_or(&lower).trim_end();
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
