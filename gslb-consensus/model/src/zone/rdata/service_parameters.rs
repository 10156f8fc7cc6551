//! The service parameters of SVCB and HTTPS records (RFC 9460 2.1, 7 and 8). They may be written in any order.

use super::kind::{FieldError, FormatError, Input, Kind, invalid, take, take_array};
use super::strings::{unescape, write_octets, write_quoted};
use crate::zone::read::Word;
use data_encoding::BASE64;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::net::{Ipv4Addr, Ipv6Addr};

/// A list of service parameters, such as `alpn="h2,h3" port=8443 ipv4hint=192.0.2.1`.
pub(super) const PARAMETERS: Kind = Kind { read, write };

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    /// A comma-separated list of parameter keys.
    Keys,
    /// A comma-separated list of strings, each length-prefixed in wire format.
    Names,
    Nothing,
    Port,
    /// A comma-separated list of IP addresses.
    V4,
    V6,
    Base64,
    /// A comma-separated list of 16-bit numbers.
    Groups,
    Octets,
}

const MANDATORY: u16 = 0;
/// The highest parameter key that RFC 9460 itself defines. For keys up to this number, clients and secondary servers
/// reject a record with a malformed value (section 2.2). A higher key can have any value if it is written by number, as
/// in `key7`.
const IPV6HINT: u16 = 6;

/// The name and value format of each named parameter, indexed by key (RFC 9460 14.3.2, RFC 9461, RFC 9540).
const NAMED: [(&str, Form); 10] = [
    ("mandatory", Form::Keys),
    ("alpn", Form::Names),
    ("no-default-alpn", Form::Nothing),
    ("port", Form::Port),
    ("ipv4hint", Form::V4),
    ("ech", Form::Base64),
    ("ipv6hint", Form::V6),
    ("dohpath", Form::Octets),
    ("ohttp", Form::Nothing),
    ("tls-supported-groups", Form::Groups),
];

fn form(key: u16) -> Form {
    NAMED.get(usize::from(key)).map_or(Form::Octets, |(_, form)| *form)
}

fn key_of(name: &[u8]) -> Option<u16> {
    let known = NAMED.iter().zip(0..).find(|((n, _), _)| n.as_bytes().eq_ignore_ascii_case(name));
    let number = || {
        let digits = std::str::from_utf8(
            name.split_at_checked(3).filter(|(key, _)| key.eq_ignore_ascii_case(b"key"))?.1,
        )
        .ok()?;
        digits.bytes().all(|b| b.is_ascii_digit()).then(|| digits.parse().ok())?
    };
    known.map(|(_, key)| key).or_else(number).filter(|key| *key != u16::MAX)
}

fn write_key(key: u16, text: &mut String) {
    match NAMED.get(usize::from(key)) {
        Some((name, _)) => text.push_str(name),
        None => {
            let _ = write!(text, "key{key}");
        }
    }
}

fn read(input: &mut Input<'_, '_>, out: &mut Vec<u8>) -> Result<(), FieldError> {
    let mut all = BTreeMap::new();
    while let Ok(word) = input.word() {
        let equals = word.raw.iter().position(|byte| *byte == b'=');
        let (name, value) = word.raw.split_at(equals.unwrap_or(word.raw.len()));
        let key = key_of(name).ok_or_else(|| invalid(word, "is not a service parameter"))?;
        let mut octets = Vec::new();
        if let Some(value) = value.get(1..) {
            unescape(&Word { raw: value, ..*word }, &mut octets)?;
            // The lexer splits `key="..."` into two adjacent words.
            while let Some((quoted, rest)) = input.words.split_first().filter(|(w, _)| w.is_joined)
            {
                unescape(quoted, &mut octets)?;
                input.words = rest;
            }
        }
        let is_generic = name.get(..3).is_some_and(|start| start.eq_ignore_ascii_case(b"key"));
        let as_text = encode(key, equals.is_some(), &octets);
        // For the `mandatory` parameter (`key0`), prefer reading the value as a list of key names, even if its bytes
        // are also a valid wire-format value.
        let is_names = key == MANDATORY && as_text.is_ok();
        let is_octets = is_generic && !is_names && (key > IPV6HINT || is_wire(key, &octets));
        let value = if is_octets { Ok(octets) } else { as_text };
        let value = value.map_err(|message| invalid(word, message))?;
        if all.insert(key, value).is_some() {
            return Err(invalid(word, "is listed twice"));
        }
    }
    let needed = all.get(&MANDATORY).into_iter().flat_map(|keys| keys.as_chunks::<2>().0);
    for key in needed.map(|key| u16::from_be_bytes(*key)) {
        if !all.contains_key(&key) {
            let mut name = String::new();
            write_key(key, &mut name);
            return Err(FieldError::Invalid(format!("{name:?} is mandatory, but missing")));
        }
    }
    for (key, value) in all {
        out.extend(key.to_be_bytes());
        let length = u16::try_from(value.len());
        let length =
            length.map_err(|_| FieldError::Invalid("a service parameter is too long".into()))?;
        out.extend(length.to_be_bytes());
        out.extend(value);
    }
    Ok(())
}

/// Returns whether `octets` are a valid wire-format value for the parameter. A key written by number should have a
/// wire-format value, as in `key1=\002h2` (RFC 9460 2.1), but people also write text, as in `key3=443`.
fn is_wire(key: u16, octets: &[u8]) -> bool {
    write_value(form(key), octets, &mut String::new()).is_ok()
}

fn encode(key: u16, has_value: bool, octets: &[u8]) -> Result<Vec<u8>, &'static str> {
    let form = form(key);
    if form == Form::Nothing {
        return if has_value { Err("takes no value") } else { Ok(Vec::new()) };
    }
    if octets.is_empty() && form != Form::Octets {
        return Err("needs a value");
    }
    let items = if form == Form::Names { split(octets) } else { Vec::new() };
    let text = std::str::from_utf8(octets).unwrap_or_default();
    /// Parses each item of a comma-separated list and concatenates the results.
    fn all<const N: usize>(text: &str, one: impl Fn(&str) -> Option<[u8; N]>) -> Option<Vec<u8>> {
        let items: Option<Vec<[u8; N]>> = text.split(',').map(one).collect();
        Some(items?.concat())
    }
    let number = |text: &str| text.parse::<u16>().ok().map(u16::to_be_bytes);
    match form {
        Form::Nothing | Form::Octets => Ok(octets.to_vec()),
        Form::Keys => {
            let mut keys: Vec<u16> = text
                .split(',')
                .map(|name| key_of(name.as_bytes()).filter(|key| *key != MANDATORY))
                .collect::<Option<_>>()
                .ok_or("lists something that is not a service parameter, or itself")?;
            keys.sort_unstable();
            let is_once = keys.is_sorted_by(|a, b| a < b);
            let keys = keys.into_iter().flat_map(u16::to_be_bytes).collect();
            if is_once { Ok(keys) } else { Err("lists a service parameter twice") }
        }
        Form::Names => {
            let with_length = |item: &Vec<u8>| {
                let length = u8::try_from(item.len()).ok().filter(|length| *length > 0)?;
                Some([&[length], item.as_slice()].concat())
            };
            let items: Option<Vec<Vec<u8>>> = items.iter().map(with_length).collect();
            items
                .map(|items| items.concat())
                .ok_or("has an item that is empty or longer than 255 octets")
        }
        Form::Port => number(text).map(|port| port.to_vec()).ok_or("is not a number up to 65535"),
        Form::Groups => all(text, number).ok_or("is not a list of numbers up to 65535"),
        Form::V4 => all(text, |t| t.parse().ok().map(|a: Ipv4Addr| a.octets()))
            .ok_or("is not a list of IPv4 addresses"),
        Form::V6 => all(text, |t| t.parse().ok().map(|a: Ipv6Addr| a.octets()))
            .ok_or("is not a list of IPv6 addresses"),
        Form::Base64 => BASE64.decode(octets).map_err(|_| "is not valid base64"),
    }
}

/// Splits a value at commas. A backslash escapes a comma or another backslash (RFC 9460 A.1).
fn split(octets: &[u8]) -> Vec<Vec<u8>> {
    let mut items = vec![Vec::new()];
    let mut octets = octets.iter().peekable();
    while let Some(octet) = octets.next() {
        match octet {
            b',' => items.push(Vec::new()),
            other => {
                let literal = (*other == b'\\').then(|| octets.next()).flatten().unwrap_or(other);
                items.last_mut().into_iter().for_each(|item| item.push(*literal));
            }
        }
    }
    items
}

fn write(rdata: &mut &[u8], text: &mut String) -> Result<(), FormatError> {
    let (mut gap, mut last) = ("", None);
    while !rdata.is_empty() {
        let key = u16::from_be_bytes(take_array(rdata)?);
        let length = u16::from_be_bytes(take_array(rdata)?);
        let value = take(rdata, length.into())?;
        if last.replace(key).is_some_and(|last| last >= key) || key == u16::MAX {
            return Err(FormatError::Malformed);
        }
        text.push_str(std::mem::replace(&mut gap, " "));
        if key > IPV6HINT && !is_wire(key, value) {
            let _ = write!(text, "key{key}");
            write_value(Form::Octets, value, text)?;
        } else {
            write_key(key, text);
            write_value(form(key), value, text)?;
        }
    }
    Ok(())
}

fn write_value(form: Form, value: &[u8], text: &mut String) -> Result<(), FormatError> {
    if form == Form::Nothing {
        return if value.is_empty() { Ok(()) } else { Err(FormatError::Malformed) };
    }
    if value.is_empty() {
        return if form == Form::Octets { Ok(()) } else { Err(FormatError::Malformed) };
    }
    text.push('=');
    /// Writes fixed-size items as a comma-separated list.
    fn each<const N: usize>(
        value: &[u8],
        text: &mut String,
        mut write: impl FnMut([u8; N], &mut String),
    ) -> Result<(), FormatError> {
        let (items, rest) = value.as_chunks::<N>();
        for (at, item) in items.iter().enumerate() {
            if at > 0 {
                text.push(',');
            }
            write(*item, text);
        }
        if rest.is_empty() { Ok(()) } else { Err(FormatError::Malformed) }
    }
    match form {
        Form::Keys => each(value, text, |key, text| write_key(u16::from_be_bytes(key), text)),
        Form::Port if value.len() != 2 => Err(FormatError::Malformed),
        Form::Port | Form::Groups => each(value, text, |number, text| {
            let _ = write!(text, "{}", u16::from_be_bytes(number));
        }),
        Form::V4 => each(value, text, |octets: [u8; 4], text| {
            let _ = write!(text, "{}", Ipv4Addr::from(octets));
        }),
        Form::V6 => each(value, text, |octets: [u8; 16], text| {
            let _ = write!(text, "{}", Ipv6Addr::from(octets));
        }),
        Form::Base64 => {
            text.push_str(&BASE64.encode(value));
            Ok(())
        }
        Form::Names => write_names(value, text),
        Form::Nothing | Form::Octets => {
            write_quoted(value, text);
            Ok(())
        }
    }
}

fn write_names(mut value: &[u8], text: &mut String) -> Result<(), FormatError> {
    let mut items = Vec::new();
    while !value.is_empty() {
        let [length] = take_array(&mut value)?;
        let item = take(&mut value, length.into())?;
        if item.is_empty() {
            return Err(FormatError::Malformed);
        }
        if !items.is_empty() {
            items.push(b',');
        }
        for octet in item {
            // Escape commas and backslashes for the comma-separated list. `write_octets` then escapes the result again
            // for the quoted string.
            items.extend(b",\\".contains(octet).then_some(b'\\'));
            items.push(*octet);
        }
    }
    text.push('"');
    write_octets(&items, text);
    text.push('"');
    Ok(())
}
