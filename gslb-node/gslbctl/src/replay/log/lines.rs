//! Reads logs that have one line per query: JSON, or the text formats of Route 53 and BIND.

use super::{Direction, ENTRY_BYTES_MAX, LoggedQuery, Sink, json};
use geo::Prefix;
use gslb_model::DnsName;
use gslb_model::zone::type_number;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use std::io::{self, BufRead, Read};
use std::net::{IpAddr, SocketAddr};

/// The fields that could be parsed from one log line.
#[derive(Debug, Default)]
pub(super) struct Entry {
    pub(super) time_s: Option<u64>,
    pub(super) client: Option<IpAddr>,
    pub(super) subnet: Option<IpAddr>,
    pub(super) subnet_length: Option<u8>,
    pub(super) name: Option<DnsName>,
    pub(super) qtype: Option<u16>,
    pub(super) sample: Option<u32>,
    pub(super) was_answered: bool,
    pub(super) is_query: bool,
    pub(super) is_response: bool,
    pub(super) dropped: Option<u64>,
}

pub(super) fn read(source: &mut dyn BufRead, sink: &mut Sink<'_>) -> io::Result<()> {
    let mut bytes = Vec::new();
    for number in 1.. {
        bytes.clear();
        match source.take(ENTRY_BYTES_MAX as u64).read_until(b'\n', &mut bytes)? {
            0 => break,
            ENTRY_BYTES_MAX if !bytes.ends_with(b"\n") => {
                source.skip_until(b'\n')?;
                sink.skip(number, "the line is longer than 1 MiB");
                continue;
            }
            _ => {}
        }
        let line = String::from_utf8_lossy(&bytes);
        let line = line.trim_start_matches('\u{feff}').trim_ascii();
        if line.is_empty() {
            continue;
        }
        let mut entry = Entry::default();
        if !line.starts_with('{') {
            entry.read_text(line);
        } else if let Err(error) = json::read(line, &mut entry) {
            sink.skip(number, &format!("not a JSON object on one line ({:?})", error.classify()));
            continue;
        }
        let (direction, dropped) = (entry.direction(), entry.dropped);
        match (entry.logged(), dropped) {
            (Ok(logged), _) => sink.take(logged, direction),
            (_, Some(more)) => sink.skipped.dropped = sink.skipped.dropped.saturating_add(more),
            (Err(reason), None) => sink.skip(number, reason),
        }
    }
    Ok(())
}

impl Entry {
    fn direction(&self) -> Direction {
        match (self.is_query, self.is_response) {
            (true, false) => Direction::Query,
            (false, true) => Direction::Response,
            _ => Direction::Both,
        }
    }

    fn logged(self) -> Result<LoggedQuery, &'static str> {
        let subnet = self.subnet.and_then(|address| {
            let default_length = if address.is_ipv4() { 24 } else { 56 };
            Prefix::containing(address, self.subnet_length.unwrap_or(default_length))
        });
        Ok(LoggedQuery {
            time_s: self.time_s,
            id: None,
            name: self.name.ok_or("no name")?,
            qtype: self.qtype.ok_or("no type")?,
            client: self.client.ok_or("no address of a client")?,
            subnet: subnet.filter(|subnet| subnet.length() > 0),
            weight: self.sample.unwrap_or(1).max(1),
            was_answered: self.was_answered,
        })
    }

    /// Parses a Route 53 or BIND log line, ignoring any prefix that CloudWatch or syslog added.
    pub(super) fn read_text(&mut self, line: &str) {
        let words: Vec<&str> = line.split_ascii_whitespace().collect();
        if let [.., "1.0", time, _zone, name, qtype, code, _, _edge, client, subnet] = *words {
            (self.time_s, self.client) = (parse_time(time), parse_address(client));
            (self.name, self.qtype) = (name.parse().ok(), parse_type(qtype));
            self.was_answered = code == "NOERROR";
            return self.read_subnet(subnet);
        }
        // The BIND format: `01-Mar-2026 12:00:00.123 client @0x7f 192.0.2.7#4123 (a.example): query: a.example IN A
        // +E(0) (192.0.2.53) [ECS ..]`
        let Some(at) = words.iter().position(|word| *word == "query:") else { return };
        let (before, after) = words.split_at(at);
        let [_, name, "IN", qtype, rest @ ..] = after else { return };
        (self.name, self.qtype) = (name.parse().ok(), parse_type(qtype));
        self.client = before.iter().find_map(|word| word.split_once('#')?.0.parse().ok());
        if let [day, time, ..] = before {
            let local = DateTime::strptime("%d-%b-%Y %H:%M:%S%.f", format!("{day} {time}"));
            let seconds = local
                .and_then(|datetime| TimeZone::UTC.to_timestamp(datetime))
                .map(Timestamp::as_second);
            self.time_s = seconds
                .ok()
                .and_then(|seconds| seconds.try_into().ok())
                .or_else(|| parse_time(day));
        }
        if let [.., "[ECS", subnet] = rest {
            self.read_subnet(subnet);
        }
    }

    /// Parses a client subnet written as `ADDRESS`, `ADDRESS/LENGTH` or `ADDRESS/LENGTH/SCOPE`.
    pub(super) fn read_subnet(&mut self, text: &str) {
        let mut parts = text.split('/');
        if let Some(address) = parts.next().and_then(parse_address) {
            self.subnet = Some(address);
            self.subnet_length =
                parts.next().and_then(|length| length.parse().ok()).or(self.subnet_length);
        }
    }
}

pub(super) fn parse_address(text: &str) -> Option<IpAddr> {
    let with_port = || text.parse().ok().map(|address: SocketAddr| address.ip());
    text.trim_matches(['[', ']']).parse().ok().or_else(with_port)
}

pub(super) fn parse_type(word: &str) -> Option<u16> {
    let meta_types = [("ANY", 255), ("*", 255), ("AXFR", 252), ("IXFR", 251)];
    let find_meta_type = || meta_types.iter().find(|(name, _)| name.eq_ignore_ascii_case(word));
    type_number(word).or_else(|| Some(find_meta_type()?.1)).or_else(|| word.parse().ok())
}

pub(super) fn parse_time(text: &str) -> Option<u64> {
    text.parse::<Timestamp>().ok()?.as_second().try_into().ok()
}
