//! Parsers for field values: keywords, booleans, numbers and addresses.

use std::net::{IpAddr, SocketAddr};
use std::str::FromStr;

/// Looks up a keyword in `known`. Matching ignores case and treats `-`, `_` and a space as equal.
pub fn choice<T: Clone>(text: &str, known: &[(&str, T)]) -> Result<T, String> {
    let normalize = |text: &str| text.trim().to_ascii_lowercase().replace(['-', ' '], "_");
    let typed = normalize(text);
    let found = known.iter().find(|(word, _)| normalize(word) == typed);
    found
        .map(|(_, value)| value.clone())
        .ok_or_else(|| format!("expected {}", format_choices(known)))
}

/// Formats the known keywords as `"a", "b" or "c"`.
fn format_choices<T>(known: &[(&str, T)]) -> String {
    let words: Vec<String> = known.iter().map(|(word, _)| format!("{word:?}")).collect();
    match &words[..] {
        [] => String::new(),
        [one] => one.clone(),
        [first @ .., last] => format!("{} or {last}", first.join(", ")),
    }
}

pub fn flag(text: &str) -> Option<bool> {
    let yes = ["true", "yes", "on", "1"].map(|word| (word, true));
    let no = ["false", "no", "off", "0"].map(|word| (word, false));
    choice(text, &[yes, no].concat()).ok()
}

/// Parses an integer written as `100`, ` 100 `, `50 000`, `1_000` or `100.0`.
///
/// # Errors
///
/// Returns a message if the text is ambiguous, and an empty string if it is simply not an integer.
pub fn parse_integer(text: &str) -> Result<i64, String> {
    let text = text.trim();
    let digits = |part: &str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    let (sign, number) = match text.strip_prefix(['-', '+']) {
        Some(rest) if text.starts_with('-') => ("-", rest),
        Some(rest) => ("", rest),
        None => ("", text),
    };
    let parse = |digits: &str| format!("{sign}{digits}").parse().map_err(|_| String::new());
    if let Some((before, after)) = number.split_once(['.', ','])
        && digits(before)
        && digits(after)
    {
        // Reject a number such as `1.000` or `1,000` as ambiguous. Depending on the locale, the point or comma is a
        // decimal separator or a thousands separator.
        if after.len() == 3 && before != "0" {
            return Err(format!(
                "{text:?} could mean {before} or {before}{after}: write one of these"
            ));
        }
        return if after.bytes().all(|b| b == b'0') { parse(before) } else { Err(String::new()) };
    }
    let groups: Vec<&str> = number.split([' ', '\u{a0}', '\u{202f}', '_', '\'']).collect();
    let is_grouped = groups.iter().skip(1).all(|group| group.len() == 3);
    if is_grouped && groups.iter().all(|group| digits(group)) {
        return parse(&groups.concat());
    }
    Err(String::new())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address(pub IpAddr);

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let inside = text.strip_circumfix('[', ']');
        if let Ok(address) = inside.unwrap_or(text).parse() {
            return Ok(Self(address));
        }
        let has_zeros = text.split('.').count() == 4
            && text.split('.').any(|part| part.len() > 1 && part.starts_with('0'));
        Err(if text.parse::<SocketAddr>().is_ok() {
            "expected an address without a port"
        } else if text.contains('/') {
            "expected one address, not a prefix"
        } else if has_zeros {
            "write the address without leading zeros, which some programs read as octal"
        } else {
            "expected an IP address, such as 192.0.2.1 or 2001:db8::1"
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keywords_ignore_case_and_separators() {
        let known = [("last_good", 1), ("link-local", 2), ("all", 3)];
        for (text, value) in [("last_good", 1), ("Last-Good", 1), (" LINK_LOCAL ", 2), ("ALL", 3)] {
            assert_eq!(choice(text, &known), Ok(value), "{text}");
        }
        let expected = "expected \"last_good\", \"link-local\" or \"all\"";
        assert_eq!(choice("some", &known), Err(expected.to_owned()));
        assert_eq!(choice("", &[("feed", ())]), Err("expected \"feed\"".to_owned()));
    }

    #[test]
    fn flags_accept_common_spellings() {
        for text in ["true", "TRUE", " yes", "On", "1"] {
            assert_eq!(flag(text), Some(true), "{text}");
        }
        for text in ["False", "no", "off", "0"] {
            assert_eq!(flag(text), Some(false), "{text}");
        }
        assert_eq!((flag(""), flag("maybe"), flag("2")), (None, None, None));
    }

    #[test]
    fn integers_parse_unless_ambiguous() {
        for (text, value) in [
            ("100", 100),
            (" -10 ", -10),
            ("+5", 5),
            ("50 000", 50_000),
            ("50\u{a0}000", 50_000),
            ("1_000_000", 1_000_000),
            ("100.0", 100),
            ("100,00", 100),
            ("0.000", 0),
        ] {
            assert_eq!(parse_integer(text), Ok(value), "{text}");
        }
        for text in ["50.000", "50,000", "-1.234"] {
            assert!(parse_integer(text).unwrap_err().contains("could mean"), "{text}");
        }
        for text in ["", "-", "1.5", "0.125", "5 0", "1 0000", "0x10", "ten", "--1", "1.2.3"] {
            assert_eq!(parse_integer(text), Err(String::new()), "{text}");
        }
    }

    #[test]
    fn address_allows_spaces_and_brackets() {
        for text in [" 198.51.100.11 ", "198.51.100.11", "[198.51.100.11]"] {
            assert_eq!(text.parse(), Ok(Address([198, 51, 100, 11].into())), "{text}");
        }
        assert_eq!("[2001:DB8::1]".parse::<Address>().unwrap().0.to_string(), "2001:db8::1");
        for (text, reason) in [
            ("198.51.100.11:443", "without a port"),
            ("[2001:db8::1]:443", "without a port"),
            ("198.51.100.0/24", "not a prefix"),
            ("198.051.100.011", "leading zeros"),
            ("198.51.100", "expected an IP address"),
            ("www.example.com", "expected an IP address"),
            ("", "expected an IP address"),
        ] {
            let error = text.parse::<Address>().unwrap_err();
            assert!(error.contains(reason), "{text}: {error}");
        }
    }
}
