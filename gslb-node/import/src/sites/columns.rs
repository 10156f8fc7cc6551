//! Finds the columns of a site file that is a table with a header row, such as an export from a spreadsheet.

use crate::write::slug;
use csv::{ReaderBuilder, StringRecord, Trim};

/// Maximum number of lines to search for the header row.
const LINES_SEARCHED: usize = 20;

// The words in the headings of each column. For the site, earlier words take precedence.
const SITE: [&str; 7] = ["site", "datacenter", "center", "centre", "dc", "region", "location"];
const ADDRESS: [&str; 9] =
    ["address", "addresses", "ip", "ipv4", "ipv6", "network", "prefix", "subnet", "vip"];
const HOST: [&str; 4] = ["host", "hostname", "fqdn", "server"];

pub(super) struct Columns {
    delimiter: u8,
    site: usize,
    addresses: Vec<usize>,
    /// The columns that apply to a row without an address.
    hosts: Vec<usize>,
    width: usize,
}

impl Columns {
    /// Returns the index of the header row, and its columns.
    pub(super) fn find(lines: &[&str]) -> Option<(usize, Self)> {
        let header = |line: &str| b",;\t|".iter().find_map(|it| Self::from_header(line, *it));
        let mut first = lines.iter().take(LINES_SEARCHED).enumerate();
        first.find_map(|(index, line)| Some((index, header(line)?)))
    }

    fn from_header(line: &str, delimiter: u8) -> Option<Self> {
        let cells = cells(line, delimiter).filter(|_| !line.contains(['.', '#']))?;
        let with = |words: &[&str]| {
            let matches =
                |cell: &str| slug(cell).split(['-', '_']).any(|word| words.contains(&word));
            Vec::from_iter(cells.iter().enumerate().filter(|it| matches(it.1)).map(|it| it.0))
        };
        let site = SITE.iter().find_map(|word| with(&[word]).first().copied())?;
        let [addresses, hosts] = [&ADDRESS[..], &HOST]
            .map(|words| Vec::from_iter(with(words).into_iter().filter(|at| *at != site)));
        let has_servers = !(addresses.is_empty() && hosts.is_empty());
        has_servers.then_some(Self { delimiter, site, addresses, hosts, width: cells.len() })
    }

    /// Returns the site and the servers of a row. Returns `None` if the line must be read as a plain entry, because it
    /// has no further columns.
    pub(super) fn row(&self, line: &str) -> Option<(String, String)> {
        let is_row = |cells: &StringRecord| cells.len() > 1 && self.width > 2;
        let cells =
            cells(line, self.delimiter).filter(is_row).filter(|_| !line.starts_with('#'))?;
        let join =
            |at: &[usize]| Vec::from_iter(at.iter().filter_map(|at| cells.get(*at))).join(" ");
        let addresses = Some(join(&self.addresses)).filter(|all| !all.trim().is_empty());
        Some((join(&[self.site]), addresses.unwrap_or_else(|| join(&self.hosts))))
    }
}

fn cells(line: &str, delimiter: u8) -> Option<StringRecord> {
    let mut reader = ReaderBuilder::new();
    reader.has_headers(false).trim(Trim::All).delimiter(delimiter);
    reader.from_reader(line.as_bytes()).into_records().next()?.ok()
}
