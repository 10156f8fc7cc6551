//! Parsers that normalize command-line values to a form that nodes of every version accept.

use gslb_model::document::units::{format_ms, parse_ms};
use std::convert::Infallible;
use std::fmt::Display;
use std::str::FromStr;

/// Validates the `HOST:PORT` address at which other nodes or operators reach a node.
pub(super) fn host_port(text: &str) -> Result<String, String> {
    let text = text.trim();
    let (host, port) = text.rsplit_once(':').unwrap_or((text, ""));
    if host.is_empty() || port.parse::<u16>().is_err() {
        return Err(
            "expected HOST:PORT that the other nodes can reach, such as 10.0.0.1:8054".to_owned()
        );
    }
    Ok(text.to_owned())
}

/// Parses a positive duration, and returns it in the form that nodes of every version accept.
pub(super) fn duration(text: &str) -> Result<String, String> {
    match parse_ms(text) {
        Ok(0) => Err("expected a duration above 0, such as 90s, 30m or 2h".to_owned()),
        Ok(ms) => Ok(format_ms(ms)),
        Err(error) => Err(error.to_string()),
    }
}

/// Returns a value in the canonical form that nodes of every version accept. A value that this version cannot parse is
/// passed on unchanged, for the nodes to validate.
pub(super) fn canonical<T: FromStr + Display>(text: &str) -> Result<String, Infallible> {
    let known = text.trim().parse().map(|value: T| value.to_string());
    Ok(known.unwrap_or_else(|_| text.to_owned()))
}
