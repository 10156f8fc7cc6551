//! Finds the zone file line for an error that was found by validating the whole zone.

use super::input::Fields;
use super::read::Sources;
use crate::DnsName;
use crate::error::Fault;
use crate::zone::read::{ALIAS, Line, WantedRecord, ZoneText, lines_of};
use crate::zone::type_number;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Sets the file and line of each diagnostic whose path names a record, such as `zones[example.com.].www.example.com.
/// MX`. `zones` are the `[[zones]]` tables of the document.
pub(super) fn locate(diagnostics: &mut [Fault], zones: &[Fields<'_, '_>], sources: Sources<'_>) {
    let mut by_zone: BTreeMap<DnsName, Vec<(&mut Fault, WantedRecord)>> = BTreeMap::new();
    for diagnostic in diagnostics {
        if let Some((zone, record)) = parse_record_path(&diagnostic.path) {
            by_zone.entry(zone).or_default().push((diagnostic, record));
        }
    }
    for fields in zones {
        if by_zone.is_empty() {
            return;
        }
        let zone = fields.text("name").and_then(|name| name.trim().parse().ok());
        let Some((zone, in_zone)) = zone.and_then(|zone| by_zone.remove_entry(&zone)) else {
            continue;
        };
        let wanted = in_zone.iter().map(|(_, record)| record.clone()).collect();
        let Some(lines) = find_lines(fields, &zone, &wanted, sources) else { continue };
        for (diagnostic, record) in in_zone {
            let Some(Line { file, number }) = lines.get(&record) else { continue };
            diagnostic.line = match file {
                Some(_) => Some(*number),
                None => fields.line_within("records", *number),
            };
            diagnostic.file = file.clone().or_else(|| fields.file());
        }
    }
}

/// Returns the first line of each wanted record in the zone's text.
fn find_lines(
    fields: &Fields<'_, '_>,
    zone: &DnsName,
    wanted: &BTreeSet<WantedRecord>,
    sources: Sources<'_>,
) -> Option<BTreeMap<WantedRecord, Line>> {
    let file = fields.text("file");
    let bytes = match file {
        Some(file) => Cow::Owned(sources(file).ok()?),
        None => Cow::Borrowed(fields.text("records")?.as_bytes()),
    };
    Some(lines_of(zone, &ZoneText { bytes: &bytes, file, sources }, wanted))
}

/// Splits a path such as `zones[example.com.].www.example.com. MX` into the zone, the owner name and the optional
/// record type.
fn parse_record_path(path: &str) -> Option<(DnsName, WantedRecord)> {
    let (zone, record) = path.strip_prefix("zones[")?.split_once("].")?;
    // A space inside a name would be escaped, so the first space precedes the type.
    let (owner, rtype) = record.split_once(' ').unwrap_or((record, ""));
    let rtype = if rtype == "ANAME" { Some(ALIAS) } else { type_number(rtype) };
    Some((zone.parse().ok()?, (owner.parse().ok()?, rtype)))
}

#[cfg(test)]
mod tests {
    use crate::document;

    const TOP: &str = "$TTL 60\n@ SOA ns1 host 1 2 3 4 5\n@ NS ns1\nns1 A 192.0.2.53\n";

    /// Returns the position of a document's only warning, as `file:line`.
    fn warning_position(text: &str) -> String {
        let sources = |name: &str| match name {
            "main.zone" => Ok(format!("{TOP}$INCLUDE mail.inc\n").into_bytes()),
            "mail.inc" => Ok(b"; mail\n@ MX 10 mail.example.net\n".to_vec()),
            _ => Err("no such file".to_owned()),
        };
        let read = document::read_new(text, Some("t.toml"), &sources).unwrap();
        assert_eq!(read.warnings.len(), 1, "{:?}", read.warnings);
        let warning = &read.warnings[0];
        format!(
            "{}:{}",
            warning.file.as_deref().unwrap_or_default(),
            warning.line.unwrap_or_default()
        )
    }

    #[test]
    fn warning_points_to_the_record_line() {
        let zone = "[[zones]]\nname = \"a.example\"\n";
        assert_eq!(warning_position(&format!("{zone}file = \"main.zone\"\n")), "mail.inc:2");
        let records = format!("{TOP}@ MX 10 mail.example.net\n");
        assert_eq!(
            warning_position(&format!("{zone}records = \"\"\"\n{records}\"\"\"\n")),
            "t.toml:8"
        );
        assert_eq!(
            warning_position(&format!("{zone}records = \"\"\"{records}\"\"\"\n")),
            "t.toml:7"
        );
        let one_line = records.replace('\n', "\\n");
        assert_eq!(warning_position(&format!("{zone}records = \"{one_line}\"\n")), "t.toml:3");
    }
}
