//! Per-region records of a steered name, in addition to its addresses. A client gets the records of the region that it
//! is steered to.

use crate::dns::record::{RecordRef, rtype};
use crate::document::input::Fields;
use crate::document::write::quoted;
use crate::id::RegionId;
use crate::zone::{lowercase_names, parse_rdata, type_mnemonic, type_number};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use toml::de::DeValue;

/// The per-region records of a steered name, keyed by type name, such as `HTTPS`.
pub type RegionRecords = BTreeMap<String, RecordData>;

/// The RDATA of one record type, in zone file format with fully qualified names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum RecordData {
    /// The same records in every region.
    Same(Vec<String>),
    Own(BTreeMap<RegionId, Vec<String>>),
}

/// A parsed record. Two flags indicate whether the region's IPv4 addresses and its IPv6 addresses are added to the
/// record as address hints (RFC 9460 7.3).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Record {
    pub rdata: Vec<u8>,
    pub has_v4_hint: bool,
    pub has_v6_hint: bool,
}

impl RecordData {
    /// Returns the records for a region. Invalid records are skipped, since validation has already rejected them.
    pub fn for_region(&self, rtype: u16, region: &RegionId) -> Vec<Record> {
        let texts = match self {
            Self::Same(texts) => Some(texts),
            Self::Own(regions) => regions.get(region),
        };
        texts.into_iter().flatten().filter_map(|text| record(rtype, text).ok()).collect()
    }

    /// Returns the records of all regions.
    pub fn for_all_regions(&self, rtype: u16) -> Vec<Record> {
        self.texts().filter_map(|text| record(rtype, text).ok()).collect()
    }

    fn texts(&self) -> impl Iterator<Item = &String> {
        let (same, own) = match self {
            Self::Same(texts) => (Some(texts), None),
            Self::Own(regions) => (None, Some(regions.values())),
        };
        same.into_iter().chain(own.into_iter().flatten()).flatten()
    }
}

/// Types that cannot vary by region. Addresses come from endpoints, and the other types define the zone itself.
const EXCLUDED_TYPES: [u16; 14] = [
    rtype::A,
    rtype::AAAA,
    rtype::CNAME,
    rtype::NS,
    rtype::SOA,
    rtype::DNAME,
    rtype::DS,
    rtype::CDS,
    // RRSIG, NSEC, DNSKEY, NSEC3, NSEC3PARAM and CDNSKEY, which the cluster generates itself.
    rtype::RRSIG,
    rtype::NSEC,
    rtype::DNSKEY,
    rtype::NSEC3,
    rtype::NSEC3PARAM,
    rtype::CDNSKEY,
];

/// Maximum RDATA size of one type across all regions, in bytes, so that an answer still fits in a message.
const BYTES_MAX: usize = 16 << 10;

/// Parses one record. `ipv4hint=auto` and `ipv6hint=auto` are placeholders for the region's addresses.
fn record(rtype: u16, text: &str) -> Result<Record, String> {
    let (mut has_v4_hint, mut has_v6_hint) = (false, false);
    let mut is_data = |word: &&str| {
        let (v4, v6) = (
            word.eq_ignore_ascii_case("ipv4hint=auto"),
            word.eq_ignore_ascii_case("ipv6hint=auto"),
        );
        (has_v4_hint, has_v6_hint) = (has_v4_hint || v4, has_v6_hint || v6);
        !(v4 || v6)
    };
    // These records are stored as text, so every version must convert the text to the same answer.
    let parse = |text: &str| {
        parse_rdata(rtype, text).map(|data| lowercase_names(rtype, &data).into_owned())
    };
    if ![rtype::HTTPS, rtype::SVCB].contains(&rtype) {
        return Ok(Record { rdata: parse(text)?, has_v4_hint, has_v6_hint });
    }
    let rest: Vec<&str> = text.split(' ').filter(&mut is_data).collect();
    let rdata = parse(&rest.join(" "))?;
    if (RecordRef { owner: &[0], rtype, ttl: 0, rdata: &rdata }).has_address_hints() {
        return Err(
            "write ipv4hint=auto and ipv6hint=auto: these are the addresses that are in use"
                .to_owned(),
        );
    }
    Ok(Record { rdata, has_v4_hint, has_v6_hint })
}

/// Reads the `records` of a steered name, such as `{ HTTPS = "1 . alpn=h2", SRV = { fra = "0 5 5060
/// sip.fra.example.net" } }`.
pub(crate) fn read(name: &Fields<'_, '_>) -> RegionRecords {
    let Some(fields) = name.table("records") else { return RegionRecords::new() };
    fields.reject_duplicate_keys(type_number);
    let mut found = RegionRecords::new();
    for (key, value) in fields.entries() {
        // Query types and meta types cannot hold data (RFC 6895 3.1).
        let is_data =
            |rtype: &u16| !matches!(rtype, 0 | 41 | 128..=255) && !EXCLUDED_TYPES.contains(rtype);
        let known = type_number(key).filter(is_data);
        let Some(rtype) = known else {
            fields
                .error(key, "is not a record type that can differ by region, such as HTTPS or SRV");
            continue;
        };
        if let Some(regions) = fields.entry_table(key) {
            regions.reject_duplicate_keys(|id| id.parse::<RegionId>().ok());
        }
        let read = match value {
            DeValue::Table(regions) => {
                let region = |(id, value): (&toml::Spanned<_>, &toml::Spanned<DeValue<'_>>)| {
                    let id: &std::borrow::Cow<'_, str> = id.get_ref();
                    let region = id.parse::<RegionId>().map_err(|error| format!("{id:?}: {error}"));
                    Ok((region?, texts(rtype, value.get_ref())?))
                };
                regions.iter().map(region).collect::<Result<_, String>>().map(RecordData::Own)
            }
            value => texts(rtype, value).map(RecordData::Same),
        };
        let size = |data: &RecordData| {
            data.for_all_regions(rtype).iter().map(|record| record.rdata.len()).sum::<usize>()
        };
        match read {
            Ok(data) if size(&data) > BYTES_MAX => {
                fields.error(key, format!("these are more than {BYTES_MAX} bytes of data"));
            }
            Ok(data) => drop(found.insert(type_mnemonic(rtype), data)),
            Err(reason) => fields.error(key, reason),
        }
    }
    found
}

/// Reads and validates the RDATA text of one record or of an array of records.
fn texts(rtype: u16, value: &DeValue<'_>) -> Result<Vec<String>, String> {
    let one = |value: &DeValue<'_>| {
        let text = value.as_str().ok_or("expected the data of a record, in quotes")?.trim();
        record(rtype, text).map(|_| text.to_owned())
    };
    match value {
        DeValue::Array(all) if all.is_empty() => Err("expected at least one record".to_owned()),
        DeValue::Array(all) => all.iter().map(|value| one(value.get_ref())).collect(),
        value => one(value).map(|text| vec![text]),
    }
}

/// Formats the `records` field of a traffic file. Returns an empty string if there are no records.
pub(crate) fn write(records: &RegionRecords) -> String {
    let list = |texts: &Vec<String>| {
        format!("[{}]", texts.iter().map(quoted).collect::<Vec<_>>().join(", "))
    };
    let data = |data: &RecordData| match data {
        RecordData::Same(texts) => list(texts),
        RecordData::Own(regions) => {
            let regions =
                regions.iter().map(|(id, texts)| format!("{} = {}", quoted(id), list(texts)));
            format!("{{ {} }}", regions.collect::<Vec<_>>().join(", "))
        }
    };
    if records.is_empty() {
        return String::new();
    }
    let all: Vec<String> =
        records.iter().map(|(type_name, value)| format!("{type_name} = {}", data(value))).collect();
    format!("records = {{ {} }}\n", all.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, document};

    fn config(records: &str) -> Result<Config, String> {
        let text = format!(
            r#"
regions = [{{ id = "fra" }}, {{ id = "iad" }}]
names = [{{ name = "www.a.example", pool = "web", records = {records} }}]
[[zones]]
name = "a.example"
records = "@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\nwww 60 TXT x"
[[pools]]
id = "web"
endpoints = [
  {{ id = "f1", region = "fra", address = "192.0.2.1" }},
  {{ id = "i1", region = "iad", address = "192.0.2.2" }},
]
"#
        );
        let read = |text: &str| document::read(text, None, &|_| Err(String::new()));
        let config = read(&text).map_err(|errors| errors.to_string())?;
        assert_eq!(read(&document::write(&config)).unwrap(), config);
        Ok(config)
    }

    #[test]
    fn records_are_shared_or_per_region() {
        let text = r#"{ https = "1 . alpn=h2 ipv4hint=auto", SRV = { fra = "0 5 5060 f.example.net", iad = ["0 5 5060 i.example.net."] } }"#;
        let config = config(text).unwrap();
        let records = &config.names.values().next().unwrap().records;
        let records_for = |type_name: &str, region: &str| {
            records[type_name].for_region(type_number(type_name).unwrap(), &region.parse().unwrap())
        };
        let [https] = &records_for("HTTPS", "fra")[..] else { panic!() };
        assert_eq!(https.rdata, b"\0\x01\0\0\x01\0\x03\x02h2");
        assert!(https.has_v4_hint && !https.has_v6_hint);
        assert!(records_for("SRV", "iad")[0].rdata.ends_with(b"\x01i\x07example\x03net\0"));
    }

    #[test]
    fn duplicate_type_or_region_is_rejected_with_its_line() {
        for (records, message) in [
            (r#"{ https = "1 .", HTTPS = "2 ." }"#, r#""HTTPS" is the same key as "https""#),
            (r#"{ HTTPS = "1 .", TYPE65 = "2 ." }"#, r#""TYPE65" is the same key as "HTTPS""#),
            (
                r#"{ HTTPS = { FRA = "1 .", fra = "2 .", iad = "1 ." } }"#,
                r#""fra" is the same key as "FRA""#,
            ),
        ] {
            let error = config(records).unwrap_err();
            assert!(error.contains("line 3: ") && error.contains(message), "{records}: {error}");
        }
    }

    #[test]
    fn invalid_region_records_are_rejected() {
        for (records, reason) in [
            ("{ A = \"192.0.2.1\" }", "not a record type that can differ"),
            ("{ FOO = \"x\" }", "not a record type that can differ"),
            ("{ SRV = \"0 5 x y\" }", "PORT"),
            ("{ SRV = 5 }", "in quotes"),
            ("{ SRV = [] }", "at least one"),
            ("{ CDS = \"0 0 0 00\" }", "not a record type that can differ"),
            ("{ HTTPS = \"1 . ipv4hint=192.0.2.1\" }", "ipv4hint=auto"),
            ("{ SRV = { fra = \"0 5 1 x\" } }", "region iad"),
            ("{ SRV = { fra = \"0 5 1 x\", iad = \"0 5 1 x\", sin = \"0 5 1 x\" } }", "region sin"),
            ("{ TXT = \"y\" }", "static TXT"),
        ] {
            let error = config(records).unwrap_err();
            assert!(error.contains(reason), "{records}: {error}");
        }
        let long = format!("{{ TYPE65280 = '\\# 17000 {}' }}", "aa".repeat(17_000));
        assert!(config(&long).unwrap_err().contains("bytes of data"));
    }
}
