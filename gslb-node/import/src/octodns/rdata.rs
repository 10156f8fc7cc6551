//! Converts the value of an octoDNS record to zone file syntax.

use crate::yaml::Node;
use std::fmt::Write as _;

/// The fields of each record type, in zone file order. In `a|b`, `b` is an older name of the field. `=x` gives a
/// default. A leading `"` marks a quoted string, and a leading `.` marks a host name.
const FIELDS: [(&str, &[&str]); 10] = [
    ("MX", &["preference|priority", ".exchange|value"]),
    ("SRV", &["priority", "weight", "port", ".target"]),
    ("CAA", &["flags=0", "tag", "\"value"]),
    ("NAPTR", &["order", "preference", "\"flags=", "\"service=", "\"regexp=", ".replacement=."]),
    ("SSHFP", &["algorithm", "fingerprint_type", "fingerprint"]),
    ("TLSA", &["certificate_usage", "selector", "matching_type", "certificate_association_data"]),
    ("URI", &["priority", "weight", "\"target"]),
    ("DS", &["key_tag", "algorithm", "digest_type", "digest"]),
    ("SVCB", &["svcpriority", ".targetname"]),
    (
        "LOC",
        &[
            "lat_degrees",
            "lat_minutes",
            "lat_seconds",
            "lat_direction",
            "long_degrees",
            "long_minutes",
            "long_seconds",
            "long_direction",
            "altitude",
            "size",
            "precision_horz",
            "precision_vert",
        ],
    ),
];

/// Field names of DS records in early octoDNS versions, which used the names of the DNSKEY fields.
const OLD_DS: &[&str] = &["flags", "protocol", "algorithm", "public_key"];

/// Returns the record data in zone file syntax, or the reason why the record cannot be imported.
pub(super) fn rdata(kind: &str, value: &Node) -> Result<String, String> {
    let text = || value.as_text().ok_or("expected a string value");
    let fields = match kind {
        "A" | "AAAA" if text()?.trim().contains(char::is_whitespace) => {
            return Err(format!("{:?} is not one IP address", text()?));
        }
        "A" | "AAAA" | "OPENPGPKEY" => return Ok(word(text()?)),
        "CNAME" | "DNAME" | "NS" | "PTR" | "ALIAS" => return Ok(host(text()?)),
        "TXT" | "SPF" => return Ok(strings(text()?)),
        "DS" if value.get("public_key").is_some() => OLD_DS,
        _ => {
            let kind = if kind == "HTTPS" { "SVCB" } else { kind };
            let known = FIELDS.iter().find(|(name, _)| *name == kind);
            known.ok_or("this type is a feature of a DNS provider, not a DNS record")?.1
        }
    };
    let mut parts = fields.iter().map(|spec| field(spec, value)).collect::<Result<Vec<_>, _>>()?;
    for (key, values) in value.entries_of("svcparams") {
        let values: Vec<&str> = values.list().iter().filter_map(Node::as_text).collect();
        parts.push(match values.is_empty() {
            true => word(key),
            false => format!("{}={}", word(key), quoted(values.join(",").as_bytes())),
        });
    }
    Ok(parts.join(" "))
}

fn field(spec: &str, value: &Node) -> Result<String, String> {
    let (names, default) = spec.split_once('=').unzip();
    let names = names.unwrap_or(spec).trim_start_matches(['"', '.']);
    let text = names.split('|').find_map(|name| value.text(name)).or(default);
    let text =
        text.ok_or_else(|| format!("`{}` is missing", names.split('|').next().unwrap_or(names)))?;
    Ok(match spec.chars().next() {
        Some('"') => quoted(text.replace("\\;", ";").as_bytes()),
        Some('.') => host(text),
        _ => word(text),
    })
}

/// Escapes `text` and strips its whitespace, so that it forms exactly one zone file token.
fn word(text: &str) -> String {
    let mut word = String::new();
    for c in text.chars().filter(|c| !c.is_whitespace() && !c.is_control()) {
        word.extend("\\\";()".contains(c).then_some('\\').into_iter().chain([c]));
    }
    word
}

/// Returns a host name with a final dot. octoDNS treats every name as fully qualified, even if the final dot is
/// missing.
pub(super) fn host(text: &str) -> String {
    format!("{}.", word(text).trim_end_matches('.'))
}

/// Splits a text into quoted strings of at most 255 bytes (RFC 1035 3.3). Like octoDNS, first removes the quotes from a
/// text that is already split.
fn strings(text: &str) -> String {
    let text = text.replace("\\;", ";");
    let bare = text.strip_circumfix('"', '"').unwrap_or(&text);
    let whole = bare.replace("\" \"", "");
    let strings: Vec<String> = whole.as_bytes().chunks(255).map(quoted).collect();
    if strings.is_empty() { quoted(b"") } else { strings.join(" ") }
}

fn quoted(bytes: &[u8]) -> String {
    let mut text = String::from('"');
    for byte in bytes {
        let _ = match byte {
            b'"' | b'\\' => write!(text, "\\{}", char::from(*byte)),
            b' '..=b'~' => write!(text, "{}", char::from(*byte)),
            _ => write!(text, "\\{byte:03}"),
        };
    }
    text + "\""
}
