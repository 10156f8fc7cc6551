//! The differences between the zone files of gdnsd, Knot and PowerDNS and those of BIND, as far as they concern a
//! single record. `zone_lines` implements the differences in origins and includes.

use super::zone_tokens::{parse_seconds, txt_strings};
use gslb_model::DnsName;

pub(crate) enum Dialect {
    Gdnsd(TtlOptions),
    /// `ttl` is the zone's `default-ttl`, in seconds.
    Knot {
        ttl: u32,
    },
    /// `directory` is the `directory` option of named.conf, to which `$INCLUDE` paths are relative.
    PowerDns {
        directory: Option<String>,
    },
}

/// The gdnsd options that set or limit TTLs, in seconds.
pub(crate) struct TtlOptions {
    pub(crate) default: u32,
    pub(crate) min: u32,
    pub(crate) max: u32,
    /// Maximum of the MINIMUM field of the SOA record.
    pub(crate) negative_max: u32,
    /// The TTL of all TXT records whose first label is `_acme-challenge`.
    pub(crate) acme_challenge: u32,
}

/// The only record types in whose data PowerDNS completes relative names. In all other types, such as HTTPS and NAPTR,
/// a name without a final dot is absolute.
const POWERDNS_RELATIVE_TYPES: [&str; 10] =
    ["AFSDB", "ALIAS", "CNAME", "DNAME", "MX", "NS", "PTR", "RP", "SOA", "SRV"];

/// Position of the serial in the data of an SOA record. Four durations follow, of which MINIMUM is the last.
const SOA_SERIAL: usize = 2;
const SOA_MINIMUM: usize = 6;

impl Dialect {
    /// Returns the TTL that applies until the first `$TTL` directive.
    pub(super) fn default_ttl(&self) -> u32 {
        match self {
            Self::Gdnsd(options) => options.default,
            Self::Knot { ttl } => *ttl,
            Self::PowerDns { .. } => 3600,
        }
    }

    /// Returns the record types that only this server has. Other servers write the LUA type as `TYPE65402`.
    pub(super) fn dynamic_types(&self) -> &'static [&'static str] {
        match self {
            Self::Gdnsd(_) => &["DYNA", "DYNC"],
            Self::Knot { .. } => &[],
            Self::PowerDns { .. } => &["LUA", "TYPE65402"],
        }
    }

    pub(super) fn is_powerdns(&self) -> bool {
        matches!(self, Self::PowerDns { .. })
    }

    /// Parses a TTL or a number of an SOA record.
    pub(super) fn number(&self, word: &str) -> Option<u32> {
        let (digits, rest) =
            word.split_at(word.find(|c: char| !c.is_ascii_digit()).unwrap_or(word.len()));
        let unit = |letter: char| parse_seconds(&format!("1{letter}"));
        match (self, rest.chars().last()) {
            // gdnsd keeps the low 32 bits, so it accepts serials such as 20260314000001.
            (Self::Gdnsd(_), None) => digits.parse::<u64>().ok().map(|number| number as u32),
            // PowerDNS multiplies the first number by the last unit, so `1h30m` is one minute.
            (Self::PowerDns { .. }, Some(letter)) if letter.is_ascii_alphabetic() => {
                let is_year = letter.eq_ignore_ascii_case(&'y');
                let factor = if is_year { 365 * 86_400 } else { unit(letter)? };
                digits.parse::<u32>().ok()?.checked_mul(factor)
            }
            _ => parse_seconds(word),
        }
    }

    /// Returns the TTL that the server uses for a record. `rtype` is in upper case, and `data` is the result of
    /// [`Self::data`].
    pub(super) fn ttl(&self, stated: u32, owner: &DnsName, rtype: &str, data: &[String]) -> u32 {
        let Self::Gdnsd(options) = self else { return stated };
        let max = match rtype {
            "TXT" if owner.labels().next() == Some(b"_acme-challenge".as_slice()) => {
                return options.acme_challenge;
            }
            "SOA" => data.get(SOA_MINIMUM).and_then(|minimum| minimum.parse().ok()),
            _ => None,
        };
        stated.min(max.unwrap_or(options.max)).max(options.min)
    }

    /// Returns the lowest TTL of a DYNA or DYNC record whose TTL is written as `MAX/MIN` or `MAX`.
    pub(super) fn ttl_min(&self, max: u32, min: Option<u32>) -> u32 {
        let floor = if let Self::Gdnsd(options) = self { options.min } else { 0 };
        min.filter(|min| *min > 0).unwrap_or(max / 2).max(floor)
    }

    /// Returns the TTL of an RRset after a record with another TTL has been added. Returns `None` for PowerDNS, which
    /// sends both TTLs, so that resolvers use the lower one (RFC 2181 5.2).
    pub(super) fn rrset_ttl(&self, earlier: u32, later: u32) -> Option<u32> {
        match self {
            Self::Gdnsd(_) => Some(earlier),
            Self::Knot { .. } => Some(later),
            Self::PowerDns { .. } => None,
        }
    }

    /// Returns the name that completes the relative names in `data`. `rtype` is in upper case.
    pub(super) fn origin_of_data(&self, origin: &DnsName, rtype: &str, data: &[&str]) -> DnsName {
        let is_relative =
            !self.is_powerdns() || POWERDNS_RELATIVE_TYPES.contains(&rtype) || data == ["@"];
        if is_relative { origin.clone() } else { DnsName::root() }
    }

    /// Converts the tokens of record data to BIND's syntax. `rtype` is in upper case, and `words` are slices of
    /// `entry`.
    pub(super) fn data(&self, rtype: &str, entry: &str, words: &[&str]) -> Vec<String> {
        let is_text = ["TXT", "SPF"].contains(&rtype) && words.first() != Some(&"\\#");
        if is_text && self.is_powerdns() && !words.iter().any(|word| word.contains('"')) {
            return vec![txt_strings(&unquoted_text(entry, words))];
        }
        let convert = |(position, word): (usize, &&str)| {
            let is_number = rtype == "SOA" && position >= SOA_SERIAL;
            match (is_number.then(|| self.number(word)).flatten(), self) {
                (Some(number), Self::Gdnsd(options)) if position == SOA_MINIMUM => {
                    number.min(options.negative_max).max(options.min).to_string()
                }
                (Some(number), _) => number.to_string(),
                // A token such as `a"b"` is two strings, which the zone file parser separates.
                _ if is_text && (word.starts_with('"') || !word.contains('"')) => txt_strings(word),
                _ => word.replace('\n', "\\010"),
            }
        };
        words.iter().enumerate().map(convert).collect()
    }
}

/// Returns the text from the first to the last of `words`, which are slices of `entry`. PowerDNS reads TXT data without
/// quotes as one string, including the spaces between its words.
fn unquoted_text(entry: &str, words: &[&str]) -> String {
    let (mut text, mut end) = (String::new(), None);
    for word in words {
        let start = word.as_ptr().addr() - entry.as_ptr().addr();
        match end.and_then(|end| entry.get(end..start)) {
            Some(gap) if gap.contains('\n') => text.push(' '),
            Some(gap) => text += &gap.replace(['(', ')'], ""),
            None => {}
        }
        text += word;
        end = Some(start + word.len());
    }
    text
}

/// Converts a token of a PowerDNS `$GENERATE` directive to BIND's syntax. In PowerDNS, an offset does not apply to a
/// later `$`, `$$` is the number twice, and a backslash is always removed.
pub(super) fn bind_template(word: &str) -> String {
    let (mut text, mut chars) = (String::new(), word.chars().peekable());
    while let Some(c) = chars.next() {
        match (c, chars.peek().copied()) {
            ('\\', Some('$')) => text.extend([c].into_iter().chain(chars.next())),
            ('\\', _) => text.extend(chars.next()),
            ('$', next) if next != Some('{') => text += "${0}",
            _ => text.push(c),
        }
    }
    text
}
