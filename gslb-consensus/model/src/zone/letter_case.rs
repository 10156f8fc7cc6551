//! The letter case of domain names in RDATA, which is preserved but ignored in comparisons (RFC 4343).

use super::{Records, RecordsBuilder};
use crate::dns::record::RecordRef;
use crate::dns::wire_name;
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::ops::Range;

/// Returns the position of the domain names in RDATA. In every record type, the names are adjacent.
fn names_in(rtype: u16, rdata: &[u8]) -> Option<Range<usize>> {
    let byte = |at: usize| rdata.get(at).copied().map(usize::from);
    let (start, count) = match rtype {
        // NS, MD, MF, CNAME, MB, MG, MR, PTR, NXT and DNAME.
        2..=5 | 7..=9 | 12 | 30 | 39 => (0, 1),
        // SOA, MINFO, RP and TALINK.
        6 | 14 | 17 | 58 => (0, 2),
        // MX, AFSDB, RT, KX, SVCB, HTTPS and LP.
        15 | 18 | 21 | 36 | 64 | 65 | 107 => (2, 1),
        // SIG, PX, SRV and DSYNC.
        24 => (18, 1),
        26 => (2, 2),
        33 => (6, 1),
        66 => (5, 1),
        // NAPTR has two numbers and three strings before its name.
        35 => ((0..3).try_fold(4, |at, _| Some(at + 1 + byte(at)?))?, 1),
        // A6 has a prefix length and the remaining bits of the address before its name.
        38 => (1 + 128_usize.checked_sub(byte(0)?)?.div_ceil(8), 1),
        // IPSECKEY and AMTRELAY, if the gateway is a name.
        45 if byte(1)? == 3 => (3, 1),
        260 if byte(1)? & 0x7f == 3 => (2, 1),
        // HIP has any number of names after its tag and key.
        55 => (4 + byte(0)? + (byte(2)? << 8) + byte(3)?, usize::MAX),
        _ => return None,
    };
    let mut end = start;
    for _ in 0..count {
        let rest = rdata.get(end..)?;
        let length: usize = wire_name::labels(rest).map(|label| 1 + label.len()).sum();
        if rest.get(length) != Some(&0) {
            break;
        }
        end += length + 1;
    }
    Some(start..end)
}

/// Returns the RDATA with its domain names in lower case. Two records are duplicates if these forms are equal.
pub fn lowercase_names(rtype: u16, rdata: &[u8]) -> Cow<'_, [u8]> {
    let names = names_in(rtype, rdata).unwrap_or_default();
    if !rdata.get(names.clone()).unwrap_or_default().iter().any(u8::is_ascii_uppercase) {
        return Cow::Borrowed(rdata);
    }
    let mut lower = rdata.to_vec();
    // Label lengths are at most 63, which is below 'A', so they stay unchanged.
    lower.get_mut(names).unwrap_or_default().make_ascii_lowercase();
    Cow::Owned(lower)
}

/// Returns whether two RDATA values of a type are equal, apart from the letter case of their domain names.
pub fn is_same_rdata(rtype: u16, one: &[u8], other: &[u8]) -> bool {
    one.eq_ignore_ascii_case(other) && lowercase_names(rtype, one) == lowercase_names(rtype, other)
}

fn has_capitals(record: RecordRef<'_>) -> bool {
    matches!(lowercase_names(record.rtype, record.rdata), Cow::Owned(_))
}

impl Records {
    /// Removes each record that differs from another only in the letter case of its names. The spelling that sorts
    /// first stays, so the result does not depend on the order of the input.
    #[must_use]
    pub fn without_case_duplicates(self) -> Self {
        if !self.iter().any(has_capitals) {
            return self;
        }
        let mut builder = RecordsBuilder::default();
        for records in self.by_owner() {
            let mut seen = BTreeSet::new();
            for record in records {
                if seen.insert((record.rtype, lowercase_names(record.rtype, record.rdata))) {
                    // This cannot fail, because the record was already packed once.
                    let _ = builder.push(record);
                }
            }
        }
        builder.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zone::{Zone, parse_rdata, read, type_number, write};

    fn zone(text: &str) -> Zone {
        read::read(&"a.example.".parse().unwrap(), &format!("$TTL 60\n{text}")).unwrap()
    }

    #[test]
    fn only_the_names_of_each_type_are_converted() {
        // The numbers 65 and 16705 consist of the byte 'A'.
        for (types, data) in [
            ("NS MD MF CNAME MB MG MR PTR DNAME", "NAME"),
            ("SOA", "NAME NAME 16705 65 65 65 65"),
            ("MINFO RP TALINK", "NAME NAME"),
            ("MX AFSDB RT KX LP", "16705 NAME"),
            ("SVCB HTTPS", "16705 NAME alpn=H2"),
            ("PX", "16705 NAME NAME"),
            ("SRV", "65 65 16705 NAME"),
            ("DSYNC", "CDS 65 16705 NAME"),
            ("NAPTR", "65 65 \"U\" \"SIP\" \"\" NAME"),
            ("IPSECKEY", "65 3 65 NAME QUFB"),
            ("AMTRELAY", "65 1 3 NAME"),
            ("HIP", "65 4141 QUFB NAME NAME NAME"),
        ] {
            for rtype in types.split(' ').map(|word| type_number(word).unwrap()) {
                let [mixed, lower] = ["My-LB.Example.", "my-lb.example."]
                    .map(|name| parse_rdata(rtype, &data.replace("NAME", name)).unwrap());
                assert_ne!(mixed, lower, "type {rtype}");
                assert_eq!(lowercase_names(rtype, &mixed), lower, "type {rtype}");
                assert!(is_same_rdata(rtype, &mixed, &lower), "type {rtype}");
            }
        }
        assert!(!is_same_rdata(16, b"\x01A", b"\x01a"), "TXT has no names");
        assert!(!is_same_rdata(15, b"\0A\0", b"\0a\0"), "these MX preferences differ");
        assert_eq!(*lowercase_names(2, b"\x09CUT"), *b"\x09CUT");
    }

    #[test]
    fn zone_files_keep_the_case_of_rdata_but_not_of_owners() {
        let zone = zone("$ORIGIN Sub.A.Example.\nWWW CNAME Web\n@ MX 10 \\077X.Example.NET.\n");
        let text = write::write(&zone);
        assert_eq!(
            text,
            "sub.a.example. 60 IN MX 10 MX.Example.NET.\n\
             www.sub.a.example. 60 IN CNAME Web.Sub.A.Example.\n"
        );
    }

    #[test]
    fn records_that_differ_only_in_case_are_duplicates() {
        let zone = zone("@ MX 1 b.\n@ MX 1 a.\n@ MX 1 B.\n@ TXT a\n@ TXT A\nc MX 1 b.\n");
        let data: Vec<String> = zone.records.iter().map(|r| write::presentation(r).1).collect();
        assert_eq!(data, ["1 B.", "1 a.", "\"A\"", "\"a\"", "1 b."]);
    }
}
