//! DNS names in the text and the paths of links.

use crate::console::failure::Failure;
use crate::console::filter::encode_query;
use gslb_model::DnsName;
use std::fmt::Display;

/// Stands for the root name in a path, because browsers remove the segment `.`.
const ROOT: &str = "@";

/// Formats an absolute name without its trailing dot.
pub(in crate::console) fn label(name: impl Display) -> String {
    let name = name.to_string();
    name.strip_suffix('.').filter(|rest| !rest.is_empty()).unwrap_or(&name).to_owned()
}

/// Encodes an absolute name as one path segment. A name may contain a slash (RFC 2317).
pub(in crate::console) fn segment(name: impl Display) -> String {
    match label(name).as_str() {
        "." => ROOT.to_owned(),
        name => encode_query([("", name)]).trim_start_matches('=').replace('+', "%20"),
    }
}

/// Parses a decoded path segment as a DNS name.
pub(in crate::console) fn parse_segment(text: &str) -> Result<DnsName, Failure> {
    let name = if text == ROOT { "." } else { text };
    name.parse().map_err(|error| Failure::not_found(format!("{text} is not a DNS name: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_name_is_one_segment() {
        let segments = ["*.a.example.", "0/25.2.0.192.in-addr.arpa.", "a?b#.", "."].map(segment);
        assert_eq!(segments, ["*.a.example", "0%2F25.2.0.192.in-addr.arpa", "a%3Fb%23", ROOT]);
        assert_eq!(parse_segment(ROOT).unwrap().to_string(), ".");
    }
}
