//! Readers and writers for fields that several kinds of check share.

use crate::dns::name::DnsName;
use crate::document::input::Fields;
use crate::document::write::quoted;
use crate::limits;
use std::fmt::{Display, Write as _};

/// Reads the `port` of a check. The field is required if there is no default.
pub(super) fn port(fields: &Fields<'_, '_>, default: Option<u16>) -> Option<u16> {
    if default.is_none() && !fields.has("port") {
        fields.error("port", "a monitor of this kind needs a port");
    }
    Some(fields.number("port", 1, 65_535, i64::from(default.unwrap_or(1))) as u16)
}

/// Reads a text that a check sends or expects.
pub(super) fn text(fields: &Fields<'_, '_>, key: &'static str) -> Option<String> {
    let text = fields.text(key)?;
    if text.is_empty() || text.len() > limits::CHECK_TEXT_MAX {
        fields.error(key, format!("expected a string of 1 to {} bytes", limits::CHECK_TEXT_MAX));
    }
    Some(text.to_owned())
}

/// Reads a host name or an address, optionally with a port.
pub(super) fn host(fields: &Fields<'_, '_>, key: &'static str) -> Option<String> {
    let host = to_ascii_host(fields.text(key)?.trim());
    let is_host_byte = |b: u8| b.is_ascii_alphanumeric() || b".-_:[]".contains(&b);
    if host.is_empty() || host.len() > 259 || !host.bytes().all(is_host_byte) {
        fields.error(key, "expected a host name");
    }
    Some(host)
}

/// Converts an internationalized host name to the `xn--...` form that HTTP and TLS require.
fn to_ascii_host(host: &str) -> String {
    let (name, port) = host.split_once(':').unwrap_or((host, ""));
    let ascii = Some(name).filter(|name| !name.is_ascii()).and_then(|name| name.parse().ok());
    let Some(ascii) = ascii.map(|ascii: DnsName| ascii.to_string()) else { return host.to_owned() };
    let colon = if port.is_empty() { "" } else { ":" };
    format!("{}{colon}{port}", ascii.trim_end_matches('.'))
}

pub(crate) fn field(out: &mut String, key: &str, value: &impl Display) {
    let _ = writeln!(out, "{key} = {}", quoted(value));
}

pub(super) fn optional(out: &mut String, key: &str, value: Option<&String>) {
    if let Some(value) = value {
        field(out, key, value);
    }
}

pub(super) fn number(out: &mut String, key: &str, value: impl Into<u32>) {
    let _ = writeln!(out, "{key} = {}", value.into());
}

pub(crate) fn list<T: Display>(out: &mut String, key: &str, values: impl Iterator<Item = T>) {
    let values: Vec<String> = values.map(|value| quoted(&value)).collect();
    let _ = writeln!(out, "{key} = [{}]", values.join(", "));
}
