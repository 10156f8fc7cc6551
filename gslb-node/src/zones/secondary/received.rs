//! Assembles a zone from the messages of a transfer (RFC 5936 2.2, RFC 1995 4).

use gslb_data_path::wire::code::{class, rtype};
use gslb_data_path::wire::records::{Reader, is_meta_type};
use gslb_model::limits::{RECORD_TTL_MAX, RECORDS_MAX, TRANSFER_BYTES_MAX};
use gslb_model::zone::{
    Records, RecordsBuilder, Soa, is_newer, is_same_rdata, lowercase_names, type_mnemonic,
};
use gslb_model::{DnsName, Record, RecordRef, Zone};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The record types that the primary's DNSSEC signing produces. These records are dropped, because they become invalid
/// once steered names are added to the zone.
const DNSSEC_TYPES: [u16; 4] = [rtype::RRSIG, rtype::NSEC, rtype::NSEC3, rtype::NSEC3PARAM];

/// The position in the record sequence of a transfer. Every transfer starts and ends with the new SOA record. The
/// second record shows whether the full zone or the changes of an IXFR follow. Each IXFR change lists its removed
/// records and then its added records, and each list starts with an SOA record.
///
/// ```text
/// Start -SOA-> Second -other record-> Full -SOA-> Done
///                `-old SOA-> Removing -SOA-> Adding -SOA again-> Removing, or Done after the newest
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Start,
    Second,
    Full,
    Removing,
    /// Reading the records that an IXFR adds to reach this serial.
    Adding(u32),
    Done,
}

/// The owner, type and RDATA of a record, with all names in lower case.
type RecordKey = (DnsName, u16, Vec<u8>);

pub(crate) struct ZoneAssembler {
    apex: DnsName,
    /// The version of the zone that an IXFR is based on. `None` for an AXFR.
    base: Option<Arc<Zone>>,
    stage: Stage,
    serial: u32,
    /// The new SOA record and, in a full transfer, all other records.
    records: RecordsBuilder,
    /// The changed records with their new TTL and RDATA, or with `None` if the record is removed.
    changes: BTreeMap<RecordKey, Option<(u32, Vec<u8>)>>,
    count: usize,
    bytes: usize,
    pub(crate) has_signatures: bool,
}

impl ZoneAssembler {
    pub(crate) fn new(apex: DnsName, base: Option<Arc<Zone>>) -> Self {
        let (records, changes) = Default::default();
        let stage = Stage::Start;
        Self {
            apex,
            base,
            stage,
            serial: 0,
            records,
            changes,
            count: 0,
            bytes: 0,
            has_signatures: false,
        }
    }

    pub(crate) fn is_done(&self) -> bool {
        self.stage == Stage::Done
    }

    pub(crate) fn add(&mut self, message: &[u8]) -> Result<(), String> {
        for record in answers(message)? {
            self.add_record(record)?;
        }
        self.bytes += message.len();
        if self.count > RECORDS_MAX || self.bytes > TRANSFER_BYTES_MAX {
            let mib = TRANSFER_BYTES_MAX >> 20;
            return Err(format!("the zone has more than {RECORDS_MAX} records, or {mib} MiB"));
        }
        Ok(())
    }

    fn add_record(&mut self, record: Record) -> Result<(), String> {
        let is_soa = record.rtype == rtype::SOA && record.owner == self.apex;
        let serial = Soa::from_record(record.as_ref()).filter(|_| is_soa).map(|soa| soa.serial);
        let base_serial = self.base.as_ref().and_then(|zone| zone.soa()).map(|soa| soa.serial);
        self.stage = match (self.stage, serial) {
            (Stage::Start, Some(serial)) if base_serial.is_none_or(|own| is_newer(serial, own)) => {
                self.serial = serial;
                self.records.push(record.as_ref())?;
                Stage::Second
            }
            (Stage::Start, Some(_)) => return Err("it has no later serial to send".to_owned()),
            (Stage::Second, Some(_)) if serial == base_serial => Stage::Removing,
            (Stage::Second | Stage::Full, Some(serial)) if serial == self.serial => {
                self.base = None;
                Stage::Done
            }
            (Stage::Removing, Some(serial)) => Stage::Adding(serial),
            (Stage::Adding(to), Some(serial)) if serial == to && to == self.serial => Stage::Done,
            (Stage::Adding(to), Some(serial)) if serial == to => Stage::Removing,
            (Stage::Start | Stage::Done, None) | (_, Some(_)) => {
                return Err("its SOA records are not where a transfer has them".to_owned());
            }
            (stage, None) => {
                self.add_data(record, stage)?;
                if stage == Stage::Second { Stage::Full } else { stage }
            }
        };
        Ok(())
    }

    fn add_data(&mut self, record: Record, stage: Stage) -> Result<(), String> {
        self.has_signatures |= record.rtype == rtype::RRSIG && stage != Stage::Removing;
        // Ignore DNSSEC records and out-of-zone records. RFC 5936 3.3 does not specify how to handle out-of-zone
        // records.
        if DNSSEC_TYPES.contains(&record.rtype) || !record.owner.is_in(&self.apex) {
            return Ok(());
        }
        self.count += 1;
        if matches!(stage, Stage::Second | Stage::Full) {
            return Ok(self.records.push(record.as_ref())?);
        }
        let Record { owner, rtype, ttl, rdata } = record;
        let key = (owner, rtype, lowercase_names(rtype, &rdata).into_owned());
        let has =
            self.changes.get(&key).map_or_else(|| self.in_base(&key).is_some(), Option::is_some);
        if stage == Stage::Removing && !has {
            return Err(format!("it removes a record of {} that is not here", key.0));
        }
        self.changes.insert(key, (stage != Stage::Removing).then_some((ttl, rdata)));
        Ok(())
    }

    fn in_base(&self, (owner, rtype, rdata): &RecordKey) -> Option<RecordRef<'_>> {
        self.base
            .as_ref()?
            .rrset(owner, *rtype)
            .find(|record| is_same_rdata(*rtype, record.rdata, rdata))
    }

    /// Builds the new zone. This is slow for a large zone.
    pub(crate) fn finish(mut self) -> Result<Zone, String> {
        let mut removed = RecordsBuilder::default();
        let old_soa = self.base.as_ref().and_then(|zone| zone.soa_record());
        let old = self.changes.keys().filter_map(|key| self.in_base(key));
        old_soa.into_iter().chain(old).try_for_each(|record| removed.push(record))?;
        let kept = self
            .base
            .as_ref()
            .map_or_else(Records::default, |base| base.records.without(&removed.finish()));
        for ((owner, rtype, _), added) in &self.changes {
            if let Some((ttl, rdata)) = added {
                self.records.push(RecordRef {
                    owner: owner.wire(),
                    rtype: *rtype,
                    ttl: *ttl,
                    rdata,
                })?;
            }
        }
        let records = kept.with(&self.records.finish())?.without_case_duplicates();
        Ok(Zone::new(self.apex, records))
    }
}

/// Parses the answer section of a message.
pub(crate) fn answers(message: &[u8]) -> Result<Vec<Record>, String> {
    const MALFORMED: &str = "it sent a malformed message";
    let mut reader = Reader::new(message).ok_or(MALFORMED)?;
    let [questions, answers, ..] = reader.counts;
    (0..questions).try_for_each(|_| reader.question().map(drop)).ok_or(MALFORMED)?;
    let record = |_| {
        let record = reader.record().ok_or(MALFORMED)?;
        let is_data = record.class == class::IN && !is_meta_type(record.rtype);
        let rdata = match DNSSEC_TYPES.contains(&record.rtype) {
            true => Some(Vec::new()),
            false => record.data().ok().filter(|_| is_data),
        };
        let (owner, rtype) = (record.name, record.rtype);
        let rdata = rdata.ok_or_else(|| {
            format!("its {} record of {owner} is malformed", type_mnemonic(rtype))
        })?;
        // A TTL with the highest bit set counts as zero (RFC 2181 8).
        let ttl = if record.ttl > RECORD_TTL_MAX { 0 } else { record.ttl };
        Ok(Record { owner, rtype, ttl, rdata })
    };
    (0..answers).map(record).collect()
}

impl crate::Fuzzing {
    /// Assembles a zone from the messages of an AXFR, or of an IXFR if there is a `base`.
    ///
    /// Returns `None` if the transfer is rejected or incomplete.
    pub fn transfer(apex: DnsName, base: Option<Arc<Zone>>, messages: &[Vec<u8>]) -> Option<Zone> {
        let mut received = ZoneAssembler::new(apex, base);
        for message in messages {
            received.add(message).ok()?;
            if received.is_done() {
                return received.finish().ok();
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_data_path::wire::header::write_answer;
    use gslb_data_path::wire::records::{put, request};
    use gslb_model::zone::{parse_rdata, write};
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn apex() -> DnsName {
        "a.example.".parse().unwrap()
    }

    /// Builds a transfer message. A number in `words` becomes an SOA record with that serial, `>NAME` becomes an NS
    /// record, and any other word becomes a TXT record with that name.
    fn message(words: &str) -> Vec<u8> {
        let mut message = request(1, 0, &apex(), rtype::IXFR);
        for word in words.split_whitespace() {
            let (owner, rtype, data) = match word.parse::<u32>() {
                Ok(serial) => (apex(), rtype::SOA, format!("ns. host. {serial} 1 1 1 1")),
                Err(_) if word.starts_with('>') => (apex(), rtype::NS, word.replace('>', "")),
                Err(_) if word.ends_with('.') => (word.parse().unwrap(), rtype::TXT, "x".into()),
                Err(_) => (format!("{word}.a.example.").parse().unwrap(), rtype::TXT, "x".into()),
            };
            put(
                &mut message,
                Record { owner, rtype, ttl: 60, rdata: parse_rdata(rtype, &data).unwrap() }
                    .as_ref(),
            );
        }
        write_answer(&mut message, 0, 0, [1, words.split_whitespace().count() as u16, 0, 0]);
        message
    }

    /// Assembles a zone from messages in the notation of `message`, separated by `|`.
    fn receive(base: Option<&Zone>, words: &str) -> Result<Zone, String> {
        let mut received = ZoneAssembler::new(apex(), base.cloned().map(Arc::new));
        words.split('|').try_for_each(|words| received.add(&message(words)))?;
        if received.is_done() { received.finish() } else { Err("not done".to_owned()) }
    }

    #[test]
    fn rfc1995_section_4_ixfr_and_axfr_give_same_zone() {
        let (old, new) = (receive(None, "1 a b 1").unwrap(), receive(None, "3 | b d | 3").unwrap());
        assert_eq!(write::write(&new).lines().count(), 3);
        for words in ["3 1 a 2 c 2 c 3 d 3", "3 | 1 a 3 d | 3", "3 b d b.example. d 3"] {
            assert_eq!(receive(Some(&old), words).unwrap(), new, "{words}");
        }
    }

    #[test]
    fn rfc4343_names_keep_their_case_and_match_in_any_case() {
        let servers = |zone: &Zone| -> Vec<String> {
            zone.rrset(&apex(), rtype::NS).map(|record| write::presentation(record).1).collect()
        };
        let old = receive(None, "1 >one >Two >two >three 1").unwrap();
        assert_eq!(servers(&old), ["Two.", "one.", "three."]);
        let new = receive(Some(&old), "2 1 >ONE >two 2 >TWO >Four 2").unwrap();
        assert_eq!(servers(&new), ["TWO.", "Four.", "three."]);
    }

    #[test]
    fn rfc5936_section_2_2_malformed_transfer_is_refused() {
        let old = receive(None, "1 a b 1").unwrap();
        for (words, reason) in [
            ("a 3", "SOA records"),
            ("3 a 4", "SOA records"),
            ("3 a 3 b", "SOA records"),
            ("3 2 a 3 3", "SOA records"),
            ("3 1 a 2 3", "SOA records"),
            ("3 1 c 3 3", "removes a record of c.a.example."),
            ("3 1 a a 3 3", "removes a record of a.a.example."),
            ("1", "no later serial"),
            ("3 a", "not done"),
            ("3 1 a 3", "not done"),
        ] {
            assert!(receive(Some(&old), words).unwrap_err().contains(reason), "{words}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1995), ..Default::default() })]

        #[test]
        fn any_ixfr_sequence_yields_last_version(
            versions in prop::collection::vec(prop::collection::btree_set("[a-f]", 0..6), 2..6),
        ) {
            let words = |names: &mut dyn Iterator<Item = &String>| names.cloned().collect::<Vec<_>>().join(" ");
            let whole = |serial: usize, names: &BTreeSet<String>| {
                receive(None, &format!("{serial} {} {serial}", words(&mut names.iter()))).unwrap()
            };
            let last = versions.len() - 1;
            let steps = versions.iter().zip(&versions[1..]).enumerate().map(|(serial, (old, new))| {
                format!("{serial} {} {} {}", words(&mut old.difference(new)), serial + 1, words(&mut new.difference(old)))
            });
            let steps = format!("{last} {} {last}", steps.collect::<Vec<_>>().join(" | "));
            prop_assert_eq!(receive(Some(&whole(0, &versions[0])), &steps), Ok(whole(last, &versions[last])));
        }

        #[test]
        fn corrupt_message_does_not_panic(changes in prop::collection::vec((0_usize..300, any::<u8>()), 1..6), length in 0_usize..400) {
            let old = receive(None, "1 a b 1").unwrap();
            let mut bytes = message("3 1 a 3 d 3");
            for (at, byte) in changes {
                if let Some(one) = bytes.get_mut(at) {
                    *one = byte;
                }
            }
            bytes.truncate(length);
            let mut received = ZoneAssembler::new(apex(), Some(Arc::new(old)));
            if received.add(&bytes).is_ok() && received.is_done() {
                prop_assert!(received.finish().unwrap().soa().is_some());
            }
        }
    }
}
