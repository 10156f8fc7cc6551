//! Reads a zone file entry by entry.

use super::generate::GenerateBudget;
use super::head::{ALIAS, Head, head};
use super::lexer::{Entry, Lexer, Word};
use crate::dns::name::DnsName;
use crate::dns::record::{RecordRef, rtype};
use crate::dns::wire_name;
use crate::encoding::{self, Encoding, UTF_8};
use crate::error::{Fault, Faults};
use crate::limits::DIAGNOSTICS_MAX;
use crate::zone::rdata::{self, Input, mnemonic_of, name};
use crate::zone::{RecordsBuilder, Zone};
use std::collections::{BTreeMap, BTreeSet};

pub struct ZoneText<'a> {
    pub bytes: &'a [u8],
    /// The path of the zone file, as passed to `sources`. `None` if the text is embedded in another document.
    pub file: Option<&'a str>,
    /// Callback that loads the files named by `$INCLUDE`.
    pub sources: &'a dyn Fn(&str) -> Result<Vec<u8>, String>,
}

const NO_TTL: &str =
    "this record has no TTL, and there is no $TTL or earlier record to take it from";

#[derive(Debug)]
pub struct ReadZone {
    pub zone: Zone,
    /// Warnings about dropped records and likely mistakes.
    pub warnings: Vec<Fault>,
    pub aliases: Vec<AliasLine>,
}

/// An ANAME or ALIAS line: queries for the owner are answered with the addresses of the target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AliasLine {
    pub owner: DnsName,
    pub ttl: u32,
    pub target: DnsName,
}

/// Parses the zone `apex` from a text without `$INCLUDE` directives.
pub fn read(apex: &DnsName, text: &str) -> Result<Zone, Faults> {
    let sources = &|_: &str| Err("other files are not available here".to_owned());
    let text = ZoneText { bytes: text.as_bytes(), file: None, sources };
    read_all(apex, &text, &mut GenerateBudget::default()).map(|read| read.zone)
}

/// Parses the zone `apex` from a text and the files that it includes.
///
/// # Errors
///
/// Returns every error with its line, up to [`DIAGNOSTICS_MAX`](crate::limits::DIAGNOSTICS_MAX).
pub fn read_all(
    apex: &DnsName,
    text: &ZoneText<'_>,
    budget: &mut GenerateBudget,
) -> Result<ReadZone, Faults> {
    let mut reader = Reader { budget: budget.clone(), ..Reader::new(apex, text) };
    reader.text(text.bytes);
    reader.warn_about_signatures();
    let Reader { records, found, aliases, budget: left, .. } = reader;
    *budget = left;
    let zone = Zone::new(apex.clone(), records.finish().without_case_duplicates());
    found.errors.or(ReadZone { zone, warnings: found.warnings, aliases })
}

/// Detects files that are not zone files in text format, and returns an error message with advice.
fn other_format(bytes: &[u8], text: &[u8]) -> Option<&'static str> {
    match bytes {
        [0x1f, 0x8b, ..] => Some("this file is compressed: unpack it first (gunzip)"),
        [0, 0, 0, 2 | 3, ..] => Some(
            "this is a zone in BIND's raw format: convert it with named-compilezone -f raw -F text -o FILE ZONE RAW",
        ),
        [b'{' | b'[', ..] if serde_json::from_slice::<serde::de::IgnoredAny>(text).is_ok() => {
            Some("this is JSON, but a zone file is needed: export the zone in BIND format")
        }
        _ if text.contains(&0) => Some(
            "this is a binary file, but a zone file in text format is needed: save it as UTF-8",
        ),
        _ => None,
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Line {
    /// The name of the file. `None` if the line is in the embedded zone text.
    pub file: Option<String>,
    /// The line number, starting at 1.
    pub number: u32,
}

/// Identifies records to find: an owner name and, optionally, a record type.
pub type WantedRecord = (DnsName, Option<u16>);

/// Returns the first line of each wanted record, by parsing a zone text and its included files again.
pub fn lines_of(
    apex: &DnsName,
    text: &ZoneText<'_>,
    wanted: &BTreeSet<WantedRecord>,
) -> BTreeMap<WantedRecord, Line> {
    let mut reader = Reader { wanted: Some((wanted, BTreeMap::new())), ..Reader::new(apex, text) };
    reader.text(text.bytes);
    reader.wanted.map(|(_, found)| found).unwrap_or_default()
}

/// The zone file parser's state, which carries over from one entry to the next.
pub(super) struct Reader<'a> {
    pub(super) apex: &'a DnsName,
    pub(super) sources: &'a dyn Fn(&str) -> Result<Vec<u8>, String>,
    /// The stack of files being read, each included by the previous file.
    pub(super) files: Vec<String>,
    /// Number of bytes that `$INCLUDE` may still read.
    pub(super) include_bytes_left: usize,
    /// Number of records that `$GENERATE` may still create in this zone.
    pub(super) generated_left: usize,
    pub(super) budget: GenerateBudget,
    /// The origin for relative names, in wire format.
    pub(super) origin: Vec<u8>,
    /// The default TTL, normally set by `$TTL`. If the SOA record has no TTL and cannot inherit one, its MINIMUM field
    /// becomes the default.
    pub(super) default_ttl: Option<u32>,
    /// The most recent explicit TTL of a record.
    last_ttl: Option<u32>,
    /// The owner of the previous record, in wire format. Empty before the first record.
    pub(super) owner: Vec<u8>,
    /// Whether the previous owner name was invalid. Entries that inherit it are skipped without further errors.
    pub(super) owner_is_broken: bool,
    encoding: &'static Encoding,
    rdata: Vec<u8>,
    records: RecordsBuilder,
    aliases: Vec<AliasLine>,
    /// The line of the first dropped DNSSEC record (RRSIG, NSEC, NSEC3 or NSEC3PARAM), and the number of such records.
    signatures: Option<(u32, usize)>,
    /// The records whose lines are being searched for, and the lines found so far.
    wanted: Option<(&'a BTreeSet<WantedRecord>, BTreeMap<WantedRecord, Line>)>,
    found: ZoneDiagnostics,
}

impl<'a> Reader<'a> {
    fn new(apex: &'a DnsName, text: &ZoneText<'a>) -> Self {
        Self {
            apex,
            sources: text.sources,
            files: text.file.map(str::to_owned).into_iter().collect(),
            include_bytes_left: crate::limits::DOCUMENT_BYTES_MAX,
            generated_left: crate::limits::GENERATED_MAX,
            budget: GenerateBudget::default(),
            origin: apex.wire().to_vec(),
            default_ttl: None,
            last_ttl: None,
            owner: Vec::new(),
            owner_is_broken: false,
            encoding: UTF_8,
            rdata: Vec::new(),
            records: RecordsBuilder::default(),
            aliases: Vec::new(),
            signatures: None,
            wanted: None,
            found: ZoneDiagnostics::default(),
        }
    }

    /// Parses a whole text. Returns `false` once the maximum number of errors is reached.
    pub(super) fn text(&mut self, bytes: &[u8]) -> bool {
        let text = encoding::zone_bytes(bytes);
        if let Some(message) = other_format(bytes, &text) {
            return self.add_error(1, Fault::new("", message));
        }
        let outer = std::mem::replace(&mut self.encoding, encoding::guess(&text));
        let (mut lexer, mut words) = (Lexer::new(&text), Vec::new());
        let goes_on = loop {
            let entry = match lexer.next(&mut words) {
                Ok(Some(entry)) => entry,
                Ok(None) => break true,
                Err(open) => {
                    let message = format!("a '{}' is not closed", open.mark);
                    break self.add_error(open.line, Fault::new("", message));
                }
            };
            if let Err(error) = self.entry(&entry, &words)
                && !self.add_error(entry.line, error)
            {
                break false;
            }
        };
        self.encoding = outer;
        goes_on
    }

    /// Records an error at a line of the current file. Returns `false` once the maximum number of errors is reached.
    fn add_error(&mut self, line: u32, error: Fault) -> bool {
        let error = self.with_position(line, error);
        self.found.add_error(error)
    }

    /// Records a warning at a line of the current file.
    pub(super) fn warn(&mut self, line: u32, path: String, message: String) {
        let warning = self.with_position(line, Fault::new(path, message));
        self.found.warn(warning);
    }

    /// Sets the current file and the given line on a diagnostic.
    fn with_position(&self, line: u32, diagnostic: Fault) -> Fault {
        Fault { file: self.files.last().cloned(), line: Some(line), ..diagnostic }
    }

    pub(super) fn entry(&mut self, entry: &Entry, words: &[Word<'_>]) -> Result<(), Fault> {
        let to_error = |message: String| Fault::new("", message);
        let Some((first, rest)) = words.split_first() else { return Ok(()) };
        if entry.continues_owner {
            if self.owner_is_broken {
                return Ok(());
            }
            if self.owner.is_empty() {
                return Err(to_error("the first record has no owner name".to_owned()));
            }
            return self.record(entry.line, words);
        }
        if first.raw.starts_with(b"$") && !first.is_quoted {
            return self.directive(entry.line, first, rest).map_err(to_error);
        }
        self.owner.clear();
        let read = name(first, &self.origin, self.encoding, &mut self.owner);
        self.owner.make_ascii_lowercase();
        self.owner_is_broken = read.is_err();
        read.map_err(|error| to_error(format!("{first}: {error}")))?;
        self.record(entry.line, rest)
    }

    /// Parses a record of the current owner, starting at its TTL.
    fn record(&mut self, line: u32, words: &[Word<'_>]) -> Result<(), Fault> {
        let is_inside = wire_name::is_in(&self.owner, self.apex.wire());
        if let Some((wanted, lines)) = &mut self.wanted {
            let owner = DnsName::from_wire_unchecked(&self.owner);
            for record in [(owner.clone(), None), (owner, head(words).ok().map(|head| head.rtype))]
            {
                if wanted.contains(&record) {
                    let file = self.files.last().cloned();
                    lines.entry(record).or_insert(Line { file, number: line });
                }
            }
            return Ok(());
        }
        let head = head(words).map_err(|message| Fault::new("", message))?;
        if let Some(ttl) = head.ttl {
            self.last_ttl = Some(ttl);
        }
        if !is_inside {
            return self.skip_out_of_zone(line, &head);
        }
        if matches!(head.rtype, 46 | 47 | 50 | 51) {
            let count = self.signatures.map_or((line, 1), |(first, count)| (first, count + 1));
            self.signatures = Some(count);
            return Ok(());
        }
        let words = words.get(head.length..).unwrap_or_default();
        self.rdata.clear();
        if head.rtype == ALIAS {
            return self.alias(&head, words).map_err(|message| Fault::new("", message));
        }
        let input = Input { words, origin: &self.origin, encoding: self.encoding };
        let to_error = |message: String| Fault::new("", message);
        rdata::read(head.rtype, input, &mut self.rdata).map_err(to_error)?;
        let ttl = self.ttl(&head).ok_or_else(|| to_error(NO_TTL.to_owned()))?;
        if self.encoding != UTF_8 && words.iter().any(|w| !w.raw.is_ascii()) {
            let message = format!(
                "the file is not UTF-8: strings are kept byte for byte, and letters in names are read as {}",
                self.encoding.name()
            );
            self.warn(line, String::new(), message);
        }
        let (owner, rdata) = (self.owner.as_slice(), self.rdata.as_slice());
        let record = RecordRef { owner, rtype: head.rtype, ttl, rdata };
        self.budget.count_written();
        self.records.push(record).map_err(|error| to_error(error.to_string()))
    }

    /// Records an ANAME or ALIAS line for the current owner.
    fn alias(&mut self, head: &Head, words: &[Word<'_>]) -> Result<(), String> {
        let [word] = words else {
            return Err("expected the name of a host, and no more".to_owned());
        };
        name(word, &self.origin, self.encoding, &mut self.rdata)
            .map_err(|error| format!("{word}: {error}"))?;
        self.rdata.make_ascii_lowercase();
        let [owner, target] =
            [&self.owner, &self.rdata].map(|wire| DnsName::from_wire_unchecked(wire));
        let ttl = self.ttl(head).ok_or(NO_TTL)?;
        self.aliases.push(AliasLine { owner, ttl, target });
        Ok(())
    }

    /// Determines a record's TTL as BIND does: its own TTL, else `$TTL`, else the last explicit TTL. A SOA record falls
    /// back to its MINIMUM field, which then acts as `$TTL`.
    fn ttl(&mut self, head: &Head) -> Option<u32> {
        if let Some(ttl) = head.ttl.or(self.default_ttl).or(self.last_ttl) {
            return Some(ttl);
        }
        let minimum = self.rdata.last_chunk::<4>().filter(|_| head.rtype == rtype::SOA)?;
        self.default_ttl = Some(u32::from_be_bytes(*minimum));
        self.default_ttl
    }

    /// Drops a record outside the zone with a warning; Windows DNS writes such records for external name servers. A SOA
    /// record outside the zone is an error.
    fn skip_out_of_zone(&mut self, line: u32, head: &Head) -> Result<(), Fault> {
        let (owner, apex) = (DnsName::from_wire_unchecked(&self.owner).to_string(), self.apex);
        if head.rtype == rtype::SOA {
            let message = format!("this SOA record is not for the zone {apex}: is `name` correct?");
            return Err(Fault::new(owner, message));
        }
        let message = format!(
            "this name is outside the zone {apex}: its {} record is ignored",
            if head.rtype == ALIAS { "ANAME".into() } else { mnemonic_of(head.rtype) }
        );
        self.warn(line, owner, message);
        Ok(())
    }

    /// Adds one warning for all dropped DNSSEC records. They are dropped because they are valid only for the data that
    /// the original signer served, not for this cluster's answers.
    fn warn_about_signatures(&mut self) {
        let Some((line, count)) = self.signatures else { return };
        let message = format!(
            "{count} records of a signed zone (RRSIG, NSEC, NSEC3) are ignored: the nodes sign with \
             keys of their own (gslbctl dnssec). Remove the DS records at the parent before you delegate the zone here"
        );
        self.warn(line, String::new(), message);
    }
}

#[derive(Debug, Default)]
pub(super) struct ZoneDiagnostics {
    pub(super) errors: Faults,
    pub(super) warnings: Vec<Fault>,
}

impl ZoneDiagnostics {
    /// Adds an error. Returns `false` once the maximum number of errors is reached.
    pub(super) fn add_error(&mut self, error: Fault) -> bool {
        if self.errors.0.len() < DIAGNOSTICS_MAX {
            self.errors.0.push(error);
        }
        self.errors.0.len() < DIAGNOSTICS_MAX
    }

    pub(super) fn warn(&mut self, warning: Fault) {
        if self.warnings.len() < DIAGNOSTICS_MAX {
            self.warnings.push(warning);
        }
    }
}
