//! Fuzzes the zone file parser. An input is the text of a zone file.

use super::fixtures::{apex, sample_records, small_zone};
use gslb_model::zone::{read::read, write};

/// Maximum number of records in a zone that is written and parsed again. `$GENERATE` can create zones so large that
/// this check would take most of the fuzzer's time.
const ROUND_TRIP_RECORDS_MAX: usize = 500;

pub(super) fn run(input: &[u8]) -> bool {
    let parse = |text: &str| read(&apex(), text).map_err(|errors| errors.to_string());
    let Ok(zone) = parse(&String::from_utf8_lossy(input)) else { return false };
    if zone.records.len() <= ROUND_TRIP_RECORDS_MAX {
        let mut portable = String::new();
        zone.records.iter().for_each(|record| write::portable_line(record, &mut portable));
        for text in [write::write(&zone), portable] {
            assert_eq!(parse(&text).as_ref(), Ok(&zone), "the round trip changed:\n{text}");
        }
    }
    true
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = vec![
        write::write(&small_zone(1)),
        "$ORIGIN sub.example.com.\n$TTL 1h\n@ IN MX ( 10 ; comment\n mail )\n\tA 192.0.2.1\n"
            .into(),
        "$GENERATE 1-5/2 host${1,2,x} 60 A 192.0.2.$\n".into(),
        "*.a\\032b 60 TXT \"a \\\"b\\\"\" \\255\nx 60 TYPE65280 \\# 2 0A0B\n".into(),
    ];
    for record in sample_records() {
        let mut line = String::new();
        write::line(record, &mut line);
        seeds.push(line);
    }
    seeds.into_iter().map(String::into_bytes).collect()
}
