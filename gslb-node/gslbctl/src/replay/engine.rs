//! An offline node: compiles a configuration and answers queries with the real data path, without sockets.

use super::copies::Copies;
use crate::message::{Answer, describe_empty_answer};
use crate::{CtlError, Result};
use geo::PlaceTable;
use gslb_data_path::answer::{Disposition, Identity, Meta, Staleness, Worker, answer};
use gslb_data_path::compile::{Compiler, Published};
use gslb_data_path::wire::code::{rcode, rtype};
use gslb_data_path::wire::{header, name::encoded_length};
use gslb_model::{Config, DnsName};
use gslb_state::{Generation, ServedState, State};
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

pub(super) struct Engine {
    published: Published,
    served: Arc<Config>,
    /// The secondary zones without a copy.
    missing: BTreeSet<DnsName>,
    worker: Worker,
    buffer: Vec<u8>,
    /// The name of each region and the last value of its answer counter. After a query, the region whose counter has
    /// increased is the region that was chosen.
    regions: Vec<(Arc<str>, u64)>,
}

pub(super) struct Response<'e> {
    /// The response message. Empty if the data path does not answer the query itself, as for a zone transfer.
    message: &'e [u8],
    /// The chosen region. `None` if the answer is not steered or has no records.
    pub(super) region: Option<&'e Arc<str>>,
    served: &'e Config,
    missing: &'e BTreeSet<DnsName>,
}

impl Engine {
    pub(super) fn new(
        config: Config,
        copies: &Copies,
        history: u32,
        places: &Arc<PlaceTable>,
    ) -> Result<Self> {
        let (served, missing) = copies.served(config);
        let empty = State { generation: Generation::NEWEST, history, ..State::default() };
        let state = empty.with_hosts_of(&served);
        let published = Compiler::new(0).compile(&ServedState::without_additions(state), places);
        let published = published.map_err(|error| CtlError::Usage(error.to_string()))?;
        Ok(Self {
            regions: published.regions.iter().map(|id| (Arc::from(&**id), 0)).collect(),
            published,
            served,
            missing,
            worker: Worker::new(Arc::new(Identity::new(None, None))),
            buffer: vec![0; usize::from(u16::MAX)],
        })
    }

    pub(super) fn answer(&mut self, query: &[u8], source: IpAddr, now_s: u64) -> Response<'_> {
        // Treat the query as a TCP query, because a real client would retry a truncated answer over TCP.
        let meta =
            Meta { source, tcp: true, now_s, stale: Staleness::Fresh, signatures_expired: false };
        if let Some(start) = self.buffer.get_mut(..query.len()) {
            start.copy_from_slice(query);
        }
        let verdict =
            answer(&mut self.worker, &self.published, &mut self.buffer, query.len(), &meta);
        let length = if let Disposition::Send(length) = verdict { length } else { 0 };
        let message = self.buffer.get(..length).unwrap_or_default();
        let counters = self.worker.counters();
        let region = (0..).zip(&mut self.regions).find_map(|(number, (id, last))| {
            let counted = counters.steered_to(number);
            (std::mem::replace(last, counted) != counted).then_some(&*id)
        });
        let has_records = message.get(6..8).is_some_and(|count| count != [0, 0]);
        Response {
            message,
            region: region.filter(|_| has_records),
            served: &self.served,
            missing: &self.missing,
        }
    }
}

impl Response<'_> {
    /// Returns the zone of the question if this response depends on the records of a secondary zone without a copy.
    pub(super) fn missing_zone(&self, name: &DnsName, qtype: u16) -> Option<&DnsName> {
        if self.missing.is_empty() || self.region.is_some() {
            return None;
        }
        let is_steered =
            [rtype::A, rtype::AAAA].contains(&qtype) && self.served.names.contains_key(name);
        self.missing.get(&self.served.zone_of(name)?.name).filter(|_| !is_steered)
    }

    pub(super) fn code(&self) -> u16 {
        self.message.get(3).map_or(rcode::NOTIMP, |flags| u16::from(flags & 0x0f))
    }

    /// Returns whether two answers differ, ignoring TTLs and the order of records.
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        if self.message == other.message {
            return false;
        }
        // Compare addresses as bytes. Most answers are addresses, and formatting them as text would dominate the run
        // time.
        match self.addresses().zip(other.addresses()) {
            Some((own, others)) => own != others,
            None => self.records() != other.records(),
        }
    }

    /// Returns the sorted addresses of the answer, or `None` if it is empty or has other record types.
    fn addresses(&self) -> Option<Vec<&[u8]>> {
        let count = u16::from_be_bytes(*self.message.get(6..)?.first_chunk()?);
        let question = self.message.get(header::LENGTH..)?;
        let (mut rest, mut addresses) =
            (question.get(encoded_length(question)? + 4..)?, Vec::new());
        for _ in 0..count {
            let (head, data) = rest.get(encoded_length(rest)?..)?.split_first_chunk::<10>()?;
            let [0, 1 | 28, .., 0, length] = *head else { return None };
            rest = data;
            addresses.push(rest.split_off(..usize::from(length))?);
        }
        addresses.sort_unstable();
        (count > 0).then_some(addresses)
    }

    /// Returns the records as text: the CNAME chain in order, then the other records sorted. For an empty answer,
    /// returns the reason.
    pub(super) fn records(&self) -> Vec<String> {
        let Answer { mut records, is_referral, .. } =
            Answer::read(self.message).unwrap_or_default();
        if records.is_empty() {
            return vec![describe_empty_answer(self.code())];
        }
        let aliases = records.iter().take_while(|record| record.rtype == rtype::CNAME).count();
        if let Some(others) = records.get_mut(aliases..) {
            others.sort_by(|a, b| a.data.cmp(&b.data));
        }
        records.iter().map(|record| record.describe(is_referral)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::query;
    use gslb_test_traffic::TrafficFile;

    fn engine(records: &str) -> Engine {
        let mut file = TrafficFile::default();
        file.zone("a.example")
            .records(format!("@ 60 SOA ns h 1 9 9 9 9\n@ 60 NS ns\nns 60 A 192.0.2.53\n{records}"));
        let config =
            gslb_model::document::read(&file.finish(), None, &|_| Err(String::new())).unwrap();
        Engine::new(config, &Copies::default(), 0, &Arc::new(PlaceTable::empty())).unwrap()
    }

    #[test]
    fn answers_differ_only_by_record_data() {
        let (query, client) = (query(0, &"w.a.example".parse().unwrap(), 1, None), [0; 4].into());
        let mut now = engine("w 60 A 192.0.2.1\nw 60 A 192.0.2.2");
        for (records, differs) in [
            ("w 9 A 192.0.2.2\nw 9 A 192.0.2.1", false),
            ("w 60 A 192.0.2.1\nw 60 A 192.0.2.3", true),
            ("w 60 CNAME ns", true),
            ("w 60 TXT a", true),
        ] {
            let mut after = engine(records);
            // Repeat the query, because each engine rotates its records independently.
            for _ in 0..8 {
                let (now, after) = (now.answer(&query, client, 0), after.answer(&query, client, 0));
                assert_eq!(now.differs_from(&after), differs, "{records}");
            }
        }
    }
}
