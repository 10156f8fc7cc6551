//! Parses load balancer log lines that contain the RTT of a connection.

use geo::Prefix;
use gslb_model::latency::Connections;
use std::collections::BTreeMap;
use std::net::IpAddr;

/// Maximum number of distinct client networks. Each takes about 300 bytes.
const NETWORKS_MAX: usize = 500_000;

/// The connections of each client network, and counts of the skipped lines.
#[derive(Debug, Default)]
pub(super) struct Log {
    pub(super) networks: BTreeMap<Prefix, Connections>,
    /// Number of lines without an RTT.
    pub(super) unparsed: u64,
    /// Number of lines for clients behind a proxy, where the logged RTT is the proxy's and not the client's.
    pub(super) forwarded: u64,
}

#[derive(Debug, PartialEq)]
enum Line {
    /// The client's network and its RTT in microseconds.
    Connection(Prefix, f64),
    Forwarded,
    Other,
}

impl Log {
    pub(super) fn add(&mut self, line: &[u8]) {
        match parse(&String::from_utf8_lossy(line)) {
            Line::Connection(network, us) => {
                let is_full = self.networks.len() >= NETWORKS_MAX;
                if is_full && !self.networks.contains_key(&network) {
                    return;
                }
                let is_valid = self.networks.entry(network).or_default().add(us);
                self.unparsed += u64::from(!is_valid);
            }
            Line::Forwarded => self.forwarded += 1,
            Line::Other => self.unparsed += u64::from(!line.trim_ascii().is_empty()),
        }
    }
}

/// Parses a log line, which ends with the client's address and the RTT. The peer address of the connection may precede
/// these two fields.
fn parse(line: &str) -> Line {
    let is_separator = |c: char| c.is_whitespace() || matches!(c, ',' | ';' | '"');
    let mut words = line.rsplit(is_separator).filter(|word| !word.is_empty());
    let Some(Ok(us)) = words.next().map(str::parse::<f64>) else { return Line::Other };
    let mut address = || words.next()?.parse::<IpAddr>().ok().map(|ip| ip.to_canonical());
    let Some(client) = address() else { return Line::Other };
    if address().is_some_and(|peer| peer != client) {
        return Line::Forwarded;
    }
    let network = Prefix::containing(client, if client.is_ipv4() { 24 } else { 48 });
    network.map_or(Line::Other, |network| Line::Connection(network, us))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_and_rtt_are_parsed_from_line_end() {
        let network = |text: &str, us| Line::Connection(text.parse().unwrap(), us);
        for (line, expected) in [
            ("Dec 22 21:00:00 lb haproxy[7]: 203.0.113.9 12000", network("203.0.113.0/24", 12e3)),
            ("\"2001:db8:7:1::1\",\"20000\"\r", network("2001:db8:7::/48", 2e4)),
            ("GET / 200 203.0.113.9 203.0.113.9 900", network("203.0.113.0/24", 900.0)),
            ("::ffff:203.0.113.9 203.0.113.9 900", network("203.0.113.0/24", 900.0)),
            ("198.51.100.7 203.0.113.9 900", Line::Forwarded),
            ("203.0.113.9 -", Line::Other),
            ("unix: 900", Line::Other),
            ("", Line::Other),
        ] {
            assert_eq!(parse(line), expected, "{line}");
        }
        let mut log = Log::default();
        for line in ["203.0.113.9 0", "203.0.113.9 5000", "192.0.2.1 203.0.113.9 5", "?", "\r"] {
            log.add(line.as_bytes());
        }
        assert_eq!((log.networks.len(), log.unparsed, log.forwarded), (1, 2, 1));
    }
}
