//! Finds the measurement in a log line of a load balancer.
//!
//! Visitors write parts of an access log, such as the URL and the user agent. They also control the length of a line,
//! and thus the position at which HAProxy or a syslog server truncates the line. Only these forms are accepted, each
//! after an optional syslog header:
//!
//! ```text
//! tagged     rtt="PEER CLIENT RTT" ...    precedes all visitor text, and the closing quote proves that it is complete
//! bare       [PEER] CLIENT RTT            contains no visitor text; may be CSV
//! trailing   ... [PEER] CLIENT RTT        follows visitor text, so the line must pass the checks of `parse_trailing`
//! ```

use geo::Prefix;
use std::net::IpAddr;

/// Maximum length of a line whose measurement follows other text. HAProxy truncates at 1,024 bytes by default. That
/// length includes a syslog header, which the syslog server may have removed.
const TRAILING_LINE_BYTES_MAX: usize = 850;

#[derive(Debug, PartialEq)]
pub(super) enum Line {
    /// The client's network and its RTT in microseconds.
    Connection(Prefix, f64),
    /// The client is behind a proxy, so the RTT is that of the proxy.
    Forwarded,
    /// The line ends like a measurement, but it may be truncated, or a visitor may have written its end.
    Untrusted,
    Other,
}

pub(super) fn parse(line: &str) -> Line {
    // A writer that does not append leaves NUL bytes at the start of a truncated file.
    let line = line.trim_start_matches('\0').trim_ascii_end();
    let message = strip_syslog_header(line).unwrap_or(line).trim_ascii_start();
    if let Some(tagged) = message.strip_prefix("rtt=\"") {
        let fields = tagged.split_once('"').and_then(|(fields, _)| parse_bare(fields));
        return fields.unwrap_or(Line::Other);
    }
    let trailing = || parse_trailing(message, line.len() > TRAILING_LINE_BYTES_MAX);
    parse_bare(message).or_else(trailing).unwrap_or(Line::Other)
}

/// Parses a message that contains only the measurement, optionally after timestamps.
fn parse_bare(message: &str) -> Option<Line> {
    // A longer message contains other text, which is not worth splitting.
    const BYTES_MAX: usize = 200;
    if message.len() > BYTES_MAX {
        return None;
    }
    let fields: Vec<&str> = match message.contains([',', ';']) {
        true => message.split([',', ';']).map(unquote).filter(|field| !field.is_empty()).collect(),
        false => message.split_ascii_whitespace().collect(),
    };
    let first = fields.iter().position(|field| !is_timestamp(field))?;
    match fields.get(first..)? {
        [client, us] => Some(connection(None, address(client)?, us.parse().ok()?)),
        [peer, client, us] => {
            Some(connection(Some(address(peer)?), address(client)?, us.parse().ok()?))
        }
        _ => None,
    }
}

/// Parses a measurement that follows other text, which may include visitor text.
fn parse_trailing(message: &str, is_long: bool) -> Option<Line> {
    let (before, us_text) = split_last_word(message)?;
    let (before, client_text) = split_last_word(before)?;
    let (client, us) = (address(client_text)?, us_text.parse::<u32>().ok()?);
    let peer = split_last_word(before).and_then(|(_, word)| address(word));
    // A line that is truncated within the client's address ends with the peer's address and a number.
    let may_be_address = peer.is_none() && client_text.starts_with(us_text);
    if is_long || may_be_address || ends_inside_field(before) {
        return Some(Line::Untrusted);
    }
    Some(match connection(peer, client, us.into()) {
        Line::Connection(..) if names_other_client(before, client) => Line::Untrusted,
        line => line,
    })
}

fn connection(peer: Option<IpAddr>, client: IpAddr, us: f64) -> Line {
    if peer.is_some_and(|peer| peer != client) {
        return Line::Forwarded;
    }
    let network = Prefix::containing(client, if client.is_ipv4() { 24 } else { 48 });
    network.map_or(Line::Other, |network| Line::Connection(network, us))
}

/// Returns whether `text` ends within quotes, or within the braces in which HAProxy logs captured headers.
fn ends_inside_field(text: &str) -> bool {
    let (mut closing, mut bytes) = (None, text.bytes());
    while let Some(byte) = bytes.next() {
        match (closing, byte) {
            (None, b'"') => closing = Some(b'"'),
            (None, b'{') => closing = Some(b'}'),
            (Some(b'"'), b'\\') => _ = bytes.next(),
            (Some(expected), _) if byte == expected => closing = None,
            _ => {}
        }
    }
    closing.is_some()
}

/// Returns whether the first address in `text` differs from `client`. Access logs name the client, with or without a
/// port, before the request and its headers.
fn names_other_client(text: &str, client: IpAddr) -> bool {
    let head = text.split(['"', '{']).next().unwrap_or_default();
    let readings =
        |word: &str| [address(word), word.rsplit_once(':').and_then(|(host, _)| address(host))];
    let first = head.split_ascii_whitespace().map(readings).find(|both| *both != [None, None]);
    first.is_some_and(|both| !both.contains(&Some(client)))
}

/// Returns the message after the header of RFC 3164 or RFC 5424, or the header that rsyslog and `journalctl` write.
fn strip_syslog_header(line: &str) -> Option<&str> {
    let priority = line.strip_prefix('<').and_then(|rest| rest.split_once('>'));
    let unprefixed = priority.filter(|(number, _)| number.parse::<u8>().is_ok());
    let unprefixed = unprefixed.map(|(_, rest)| rest);
    let text = unprefixed.unwrap_or(line);
    strip_rfc_5424_header(text).or_else(|| strip_time_and_tag(text)).or(unprefixed)
}

fn strip_rfc_5424_header(text: &str) -> Option<&str> {
    // The time, host name, application, process ID, message ID, structured data and message.
    let mut fields = text.strip_prefix("1 ")?.splitn(7, ' ');
    let is_header = is_timestamp(fields.next()?) && fields.nth(4)? == "-";
    fields.next().filter(|_| is_header)
}

/// Strips a time, an optional host name and a tag such as `haproxy[7]:`.
fn strip_time_and_tag(text: &str) -> Option<&str> {
    let (first, mut rest) = split_first_word(text)?;
    if !is_timestamp(first) {
        let (day, after_day) = split_first_word(rest)?;
        let (time, after_time) = split_first_word(after_day)?;
        let is_month = first.chars().all(char::is_alphabetic);
        if !(is_month && is_timestamp(day) && is_timestamp(time)) {
            return None;
        }
        rest = after_time;
    }
    for _ in 0..2 {
        let (word, after) = split_first_word(rest)?;
        if !word.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:[]".contains(c)) {
            return None;
        }
        if word.ends_with(':') && address(word).is_none() {
            return Some(after);
        }
        rest = after;
    }
    None
}

/// Returns whether `word` consists of the characters of a Unix time or an ISO 8601 time, and is not an address.
fn is_timestamp(word: &str) -> bool {
    word.starts_with(|c: char| c.is_ascii_digit())
        && word.chars().all(|c| c.is_ascii_digit() || "-+:.TZ ".contains(c))
        && word.matches('.').count() <= 1
        && address(word).is_none()
}

fn address(word: &str) -> Option<IpAddr> {
    word.parse::<IpAddr>().ok().map(|address| address.to_canonical())
}

fn unquote(field: &str) -> &str {
    let field = field.trim_ascii();
    field.strip_circumfix('"', '"').unwrap_or(field)
}

fn split_first_word(text: &str) -> Option<(&str, &str)> {
    text.trim_ascii_start().split_once(' ')
}

fn split_last_word(text: &str) -> Option<(&str, &str)> {
    text.trim_ascii_end().rsplit_once([' ', '\t'])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const HEADERS: [&str; 7] = [
        "",
        "<6>",
        "Dec  2 21:00:00 lb haproxy[7]: ",
        "<134>Dec 22 21:00:00 haproxy[7]: ",
        "<190>Dec 22 21:00:00 192.0.2.1 nginx: ",
        "2026-12-22T21:00:00.123456+00:00 lb haproxy[7]: ",
        "<134>1 2026-12-22T21:00:00.123456+00:00 lb haproxy 7 - - ",
    ];
    const HAPROXY: &str = "203.0.113.9:57518 [22/Dec/2026:21:00:00.658] www web/one 0/0/1/2/3 200 49 - - ---- \
        1/1/0/0/0 0/0";
    const NGINX: &str = "203.0.113.9 - - [22/Dec/2026:21:00:00 +0000]";
    const FIELDS: &str = "203.0.113.9 203.0.113.9 44300";

    fn measured() -> Line {
        Line::Connection("203.0.113.0/24".parse().unwrap(), 44_300.0)
    }

    #[test]
    fn every_format_is_parsed_after_every_header() {
        for message in [
            format!("rtt=\"{FIELDS}\""),
            format!("rtt=\"{FIELDS}\" {HAPROXY} \"GET /{},198.51.100.7,5", "a".repeat(900)),
            format!("{HAPROXY} {{curl \\}} \"GET /a#22b HTTP/1.1\" {FIELDS}"),
            format!("{NGINX} \"GET /{{ HTTP/1.1\" 200 5 \"-\" \"a \\\" b\" 203.0.113.9 44300"),
            format!("GET / 200 {FIELDS}"),
            format!("::ffff:{FIELDS}"),
            "203.0.113.9\t44300.0".to_owned(),
            "\"203.0.113.9\",\"44300\"\r".to_owned(),
            "2026-12-22 21:00:00;203.0.113.9;44300".to_owned(),
        ] {
            for header in HEADERS {
                assert_eq!(parse(&format!("{header}{message}")), measured(), "{header}{message}");
            }
        }
        let ipv6 = || Line::Connection("2001:db8:7::/48".parse().unwrap(), 900.0);
        assert_eq!(parse(concat!("\0\0", "2001:db8:7:1::1 900")), ipv6());
        assert_eq!(parse("2001:db8:7::1:5432 \"GET /\" 2001:db8:7::1 2001:db8:7::1 900"), ipv6());
    }

    #[test]
    fn lines_without_a_trustworthy_rtt_are_classified() {
        for (line, expected) in [
            ("198.51.100.7 203.0.113.9 900", Line::Forwarded),
            ("rtt=\"198.51.100.7 203.0.113.9 900\" GET", Line::Forwarded),
            ("203.0.113.9:5 \"GET /\" 198.51.100.7 203.0.113.9 900", Line::Forwarded),
            ("203.0.113.9:5 \"GET /\" 203.0.113.9 203", Line::Untrusted),
            ("203.0.113.9 GET / agent 198.51.100.7 198.51.100.7 900", Line::Untrusted),
            ("rtt=\"203.0.113.9 203.0.113.9 -\" \"GET /\" 203.0.113.9 900", Line::Other),
            ("203.0.113.9 \"203.0.113.9\" \"900\"", Line::Other),
            ("GET /search?q=,198.51.100.7,900", Line::Other),
            ("203.0.113.9 -", Line::Other),
            ("unix: 900", Line::Other),
            ("", Line::Other),
        ] {
            assert_eq!(parse(line), expected, "{line}");
        }
    }

    #[test]
    fn trailing_measurement_needs_a_line_that_cannot_be_truncated() {
        let line = |bytes: usize| format!("{} {FIELDS}", "a".repeat(bytes - FIELDS.len() - 1));
        assert_eq!(parse(&line(TRAILING_LINE_BYTES_MAX)), measured());
        assert_eq!(parse(&line(TRAILING_LINE_BYTES_MAX + 1)), Line::Untrusted);
    }

    /// Generates text that imitates measurements and headers.
    fn visitor_text() -> impl Strategy<Value = String> {
        let pieces = prop::sample::select(vec![
            " 198.51.100.7 198.51.100.7 7777",
            " 203.0.113.9 203.0.113.9 7777",
            ",198.51.100.7,7777",
            "rtt=\"198.51.100.7 198.51.100.7 7777\"",
            "Dec 22 21:00:00 lb haproxy[7]: ",
            "198.51.100.7",
            "7777",
            " ",
            ";",
            "\"",
            "\\",
            "}",
        ]);
        prop::collection::vec(pieces, 0..6).prop_map(|pieces| pieces.concat())
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 64,
            rng_seed: RngSeed::Fixed(56),
            failure_persistence: None,
            ..ProptestConfig::default()
        })]

        #[test]
        fn visitor_text_is_never_a_measurement(
            text in visitor_text(),
            header in prop::sample::select(HEADERS.to_vec()),
        ) {
            let captured = text.replace('"', "#22").replace('}', "#7D");
            let url = text.replace('"', "#22").replace(' ', "%20");
            let haproxy = format!("{HAPROXY} {{{captured}}} \"GET /{url} HTTP/1.1\"");
            let nginx = |text: String| format!("{NGINX} \"GET /\" 200 5 \"{text}\" \"{text}\"");
            let escaped = nginx(text.replace('\\', "\\x5C").replace('"', "\\x22"));
            let json = nginx(text.replace('\\', "\\\\").replace('"', "\\\""));
            let tagged = format!("rtt=\"{FIELDS}\" {text}");
            for message in [haproxy, escaped, json, tagged] {
                let line = format!("{header}{message}");
                prop_assert_eq!(parse(&format!("{line} {FIELDS}")), measured());
                for end in 0..=line.len() {
                    let parsed = parse(&line[..end]);
                    let is_forged = matches!(parsed, Line::Connection(..)) && parsed != measured();
                    prop_assert!(!is_forged, "{}", &line[..end]);
                }
            }
        }
    }
}
