//! Parses an update message (RFC 2136 2 and 3.1 to 3.4.1).

use super::Refusal;
use gslb_data_path::wire::code::{class, rcode, rtype};
use gslb_data_path::wire::edns::Edns;
use gslb_data_path::wire::records::{Question, Reader, Record, is_meta_type};
use gslb_model::{Config, DnsName};
use gslb_state::records::{Condition, Edit, UpdateRecords};
use std::collections::{BTreeMap, BTreeSet};

/// The class NONE, which marks records that must not exist or are to be deleted.
const NONE: u16 = 254;

/// The error for a message whose records do not match the counts in its header, or that has an invalid or duplicate OPT
/// record (RFC 6891 6.1.1).
#[derive(Debug)]
pub(crate) struct Malformed;

/// Returns the OPT record of a message, if it has one.
pub(crate) fn edns_of(message: &[u8]) -> Result<Option<Edns>, Malformed> {
    let (mut reader, mut edns) = (Reader::new(message).ok_or(Malformed)?, None);
    let [zones, conditions, edits, others] = reader.counts.map(usize::from);
    (0..zones).try_for_each(|_| reader.question().map(drop)).ok_or(Malformed)?;
    for number in 0..conditions + edits + others {
        let start = reader.position();
        if reader.record().ok_or(Malformed)?.rtype == rtype::OPT && number >= conditions + edits {
            let read = Edns::read(message.get(start..reader.position()).unwrap_or_default());
            let read = read.ok().filter(|read| !read.malformed && edns.is_none());
            edns = Some(read.ok_or(Malformed)?);
        }
    }
    if reader.position() == message.len() { Ok(edns) } else { Err(Malformed) }
}

/// Parses an update message into the command that applies it.
pub(crate) fn read(message: &[u8], config: &Config) -> Result<UpdateRecords, Refusal> {
    let no_zone = || Refusal::new(rcode::FORMERR, "expected one zone, with the type SOA");
    let mut reader = Reader::new(message).ok_or_else(no_zone)?;
    let [zones, conditions, edits, _] = reader.counts;
    let head = reader.question().filter(|question| zones == 1 && question.rtype == rtype::SOA);
    let Question { name: zone, class: in_class, .. } = head.ok_or_else(no_zone)?;
    if in_class != class::IN || !config.zones.contains_key(&zone) {
        return Err(Refusal::new(rcode::NOTAUTH, format!("there is no zone {zone}")));
    }
    if config.zones.get(&zone).is_some_and(|zone| zone.is_secondary()) {
        let reason = format!("{zone} is a secondary zone: send updates to its primary");
        return Err(Refusal::new(rcode::REFUSED, reason));
    }
    let conditions = read_conditions(&mut reader, &zone, conditions)?;
    let edits = (0..edits).map(|_| read_edit(&mut reader, &zone)).collect::<Result<_, _>>()?;
    Ok(UpdateRecords { zone, conditions, edits, is_dns_update: true, reason: String::new() })
}

/// Parses the prerequisite section (RFC 2136 2.4).
fn read_conditions(
    reader: &mut Reader<'_>,
    zone: &DnsName,
    count: u16,
) -> Result<Vec<Condition>, Refusal> {
    let mut conditions = Vec::new();
    // Value-dependent prerequisites arrive one record at a time, so collect them into RRsets.
    let mut sets: BTreeMap<(DnsName, u16), BTreeSet<Vec<u8>>> = BTreeMap::new();
    for _ in 0..count {
        let record = record_in(reader, zone)?;
        let Record { rtype, class, ttl, .. } = record;
        match class {
            class::IN if ttl == 0 && !is_meta_type(rtype) => {
                let data = data(&record)?;
                sets.entry((record.name, rtype)).or_default().insert(data);
            }
            class::ANY | NONE if is_bare(&record) => {
                let rtype = (rtype != rtype::ANY).then_some(rtype);
                let exist = class == class::ANY;
                conditions.push(Condition { name: record.name, rtype, data: None, exist });
            }
            _ => {
                return Err(malformed(
                    &record,
                    "the record is not a valid prerequisite (RFC 2136 2.4)",
                ));
            }
        }
    }
    conditions.extend(sets.into_iter().map(|((name, rtype), data)| Condition {
        name,
        rtype: Some(rtype),
        data: Some(data),
        exist: true,
    }));
    Ok(conditions)
}

/// Parses one record of the update section (RFC 2136 2.5).
fn read_edit(reader: &mut Reader<'_>, zone: &DnsName) -> Result<Edit, Refusal> {
    let record = record_in(reader, zone)?;
    let (Record { rtype, class, ttl, .. }, name) = (&record, record.name.clone());
    let (rtype, ttl, is_data) = (*rtype, *ttl, !is_meta_type(*rtype));
    Ok(match *class {
        class::IN if is_data => Edit::Add { name, rtype, ttl, data: data(&record)? },
        class::ANY if is_bare(&record) && (is_data || rtype == rtype::ANY) => {
            Edit::Remove { name, rtype: is_data.then_some(rtype), data: None }
        }
        NONE if ttl == 0 && is_data => {
            Edit::Remove { name, rtype: Some(rtype), data: Some(data(&record)?) }
        }
        _ => return Err(malformed(&record, "the record is not a valid update (RFC 2136 2.5)")),
    })
}

fn record_in<'m>(reader: &mut Reader<'m>, zone: &DnsName) -> Result<Record<'m>, Refusal> {
    let unreadable = || Refusal::new(rcode::FORMERR, "a record cannot be read");
    let record = reader.record().ok_or_else(unreadable)?;
    if !record.name.is_in(zone) {
        let reason = format!("{} is not in the zone {zone}", record.name);
        return Err(Refusal::new(rcode::NOTZONE, reason));
    }
    Ok(record)
}

fn is_bare(record: &Record<'_>) -> bool {
    record.ttl == 0 && record.is_empty()
}

fn malformed(record: &Record<'_>, reason: &str) -> Refusal {
    Refusal::new(rcode::FORMERR, format!("a record of {}: {reason}", record.name))
}

fn data(record: &Record<'_>) -> Result<Vec<u8>, Refusal> {
    record.data().map_err(|reason| malformed(record, &reason))
}

impl crate::Fuzzing {
    /// Parses a DNS update without checking its signature. Returns `None` if it is rejected.
    pub fn update(message: &[u8], config: &Config) -> Option<UpdateRecords> {
        edns_of(message).ok()?;
        read(message, config).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_model::zone::parse_rdata;
    use gslb_model::{RecordRef, Zone, zone};
    use hickory_proto::op::update_message;
    use hickory_proto::rr::rdata::{A, MX};
    use hickory_proto::rr::{Name, RData, Record as Sent, RecordSet};
    use hickory_proto::serialize::binary::BinEncodable as _;
    use proptest::prelude::*;
    use proptest::sample::{Index, select};
    use proptest::test_runner::RngSeed;

    fn config() -> Config {
        let apex: DnsName = "a.example.".parse().unwrap();
        let text = "$TTL 60\n@ SOA ns host 1 2 3 4 5\n@ NS ns\nns A 192.0.2.1\n";
        let zone: Zone = zone::read::read(&apex, text).unwrap();
        Config { zones: [(apex, zone.into())].into(), ..Config::default() }
    }

    fn sent(name: &str, data: RData) -> RecordSet {
        Sent::from_rdata(name.parse().unwrap(), 60, data).into()
    }

    fn address(name: &str) -> RecordSet {
        sent(name, RData::A(A::new(192, 0, 2, 1)))
    }

    /// Returns an MX record, whose data contains a name that can be compressed.
    fn exchange() -> RecordSet {
        sent("x.a.example.", RData::MX(MX::new(10, "x.a.example.".parse().unwrap())))
    }

    fn apex() -> Name {
        "a.example.".parse().unwrap()
    }

    #[test]
    fn updates_of_all_forms_are_read() {
        let bytes = |message: hickory_proto::op::Message| message.to_bytes().unwrap();
        let name = |text: &str| text.parse::<DnsName>().unwrap();
        // The update adds an MX record (RFC 2136 2.5.1) with an "RRset does not exist" prerequisite (2.4.3). The
        // compression pointers in the record's data must be expanded.
        let read = |message: &[u8]| super::read(message, &config());
        let update = read(&bytes(update_message::create(exchange(), apex(), false))).unwrap();
        let mx = Edit::Add {
            name: name("x.a.example."),
            rtype: 15,
            ttl: 60,
            data: b"\0\x0a\x01x\x01a\x07example\0".to_vec(),
        };
        assert_eq!(update.edits, [mx]);
        let condition =
            Condition { name: name("x.a.example."), rtype: Some(15), data: None, exist: false };
        assert_eq!(update.conditions, [condition]);
        let head = b"\0\0\x28\0\0\x01\0\0\0\x01\0\0\x01a\x07example\0\0\x06\0\x01";
        let outside = b"\x01x\0\0\x01\0\xff\0\0\0\0\0\0";
        let result = read(&[&head[..], outside].concat());
        assert_eq!(result.unwrap_err().code, rcode::NOTZONE);
        let other = address("x.c.example.");
        let result = read(&bytes(update_message::append(
            other,
            "c.example.".parse().unwrap(),
            false,
            false,
        )));
        assert_eq!(result.unwrap_err().code, rcode::NOTAUTH);
        assert_eq!(read(&[0; 12]).unwrap_err().code, rcode::FORMERR);
    }

    /// Sample records as type, wire data and presentation text. The wire data has compression pointers to the zone name
    /// where the type allows them.
    const SAMPLES: [(u16, &[u8], &str); 8] = [
        (1, b"\xc0\0\x02\x01", "192.0.2.1"),
        (5, b"\x01X\xc0\x0c", "X.a.example."),
        (15, b"\0\x0a\xc0\x0c", "10 a.example."),
        (16, b"\x02\xc0\x0c\0", "\"\\192\\012\" \"\""),
        (17, b"\x01m\xc0\x0c\xc0\x0e", "m.a.example. example."),
        (33, b"\0\x01\0\x02\0\x03\xc0\x0c", "1 2 3 a.example."),
        (35, b"\0\x01\0\x02\x01S\x03SIP\0\x01s\xc0\x0c", "1 2 S SIP \"\" s.a.example."),
        (65_280, b"", "\\# 0"),
    ];

    /// Generates an update message with an OPT record, and the edits that it encodes.
    fn updates() -> impl Strategy<Value = (Vec<u8>, Vec<Edit>)> {
        let record = ("[a-zA-Z_*]{1,9}", select(&SAMPLES[..]), 0_u32..9_999, 0..4);
        prop::collection::vec(record, 0..6).prop_map(|records| {
            let mut message =
                b"\0\0\x28\0\0\x01\0\0\0\0\0\x01\x01a\x07example\0\0\x06\0\x01".to_vec();
            message[9] = records.len() as u8;
            let mut edits = Vec::new();
            for (label, (rtype, sent, text), ttl, form) in records {
                let name = format!("{label}.a.example.").parse().unwrap();
                let data = parse_rdata(rtype, text).unwrap();
                let remove = |name, rtype, data| Edit::Remove { name, rtype, data };
                let (edit, wire_type, class, ttl, sent) = match form {
                    0 => (Edit::Add { name, rtype, ttl, data }, rtype, class::IN, ttl, sent),
                    1 => (remove(name, Some(rtype), Some(data)), rtype, NONE, 0, sent),
                    2 => (remove(name, Some(rtype), None), rtype, class::ANY, 0, &[][..]),
                    _ => (remove(name, None, None), rtype::ANY, class::ANY, 0, &[][..]),
                };
                message.extend([&[label.len() as u8], label.as_bytes(), b"\xc0\x0c"].concat());
                let fixed = [wire_type, class, 0, ttl as u16, sent.len() as u16];
                message.extend(fixed.map(u16::to_be_bytes).concat().iter().chain(sent));
                edits.push(edit);
            }
            message.extend(b"\0\0\x29\x04\xd0\0\0\0\0\0\0");
            (message, edits)
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 1_000, rng_seed: RngSeed::Fixed(2_136), ..ProptestConfig::default() })]

        #[test]
        fn generated_update_parses_to_its_edits((message, edits) in updates()) {
            prop_assert_eq!(edns_of(&message).unwrap().unwrap().payload, 1_232);
            prop_assert_eq!(read(&message, &config()).unwrap().edits, edits);
        }

        #[test]
        fn corrupt_update_is_refused_or_well_formed(
            (mut message, _) in updates(),
            changes in prop::collection::vec(any::<(Index, u8)>(), 1..4),
            cut in prop::option::weighted(0.2, any::<Index>()),
        ) {
            for (at, byte) in changes {
                *at.get_mut(&mut message) = byte;
            }
            message.truncate(cut.map_or(usize::MAX, |at| at.index(message.len())));
            let _ = edns_of(&message);
            for edit in read(&message, &config()).map(|update| update.edits).unwrap_or_default() {
                prop_assert!(edit.name().is_in(&"a.example.".parse().unwrap()));
                if let Edit::Add { rtype, data, .. } = edit {
                    let record = RecordRef { owner: &[0], rtype, ttl: 0, rdata: &data };
                    let (_, text) = zone::write::presentation(record);
                    prop_assert_eq!(parse_rdata(rtype, &text), Ok(data));
                }
            }
        }
    }
}
