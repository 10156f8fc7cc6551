//! Converts the steered answers for one client into plain records, for secondary servers, which cannot steer.

use crate::compile::decision::pool_choice::PoolQuery;
use crate::compile::decision::table::Answers;
use crate::compile::names::Slot;
use crate::compile::published::{Published, Steered};
use crate::wire::code::rtype;
use crate::wire::question::Question;
use crate::wire::records::request;
use gslb_model::zone::{Records, RecordsBuilder, type_number};
use gslb_model::{Config, DnsName, RecordRef};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// The records of the steered names, by zone apex.
pub type SteeredRecords = BTreeMap<DnsName, Records>;

impl Published {
    /// Returns the records that `client` gets for each steered name, from the most likely region where weights apply.
    /// `config` must be the configuration of this serving set.
    pub fn steered_records(&self, config: &Config, client: IpAddr) -> SteeredRecords {
        let mut zones: BTreeMap<&DnsName, RecordsBuilder> = BTreeMap::new();
        for name in config.names.values() {
            let Some(zone) = config.zone_of(&name.name) else { continue };
            let records = zones.entry(&zone.name).or_default();
            let by_region = name.records.keys().filter_map(|type_name| type_number(type_name));
            for qtype in [rtype::A, rtype::AAAA].into_iter().chain(by_region) {
                for record in self.likeliest(&name.name, qtype, client).unwrap_or_default() {
                    // Adding the record cannot fail, because it already fitted in a response.
                    let _ = records.push(record);
                }
            }
        }
        zones.into_iter().map(|(apex, records)| (apex.clone(), records.finish())).collect()
    }

    /// Returns the steered name that answers a question.
    pub(in crate::compile) fn find_steered(&self, name: &DnsName, qtype: u16) -> Option<&Steered> {
        let mut lower = [0; 256];
        let question = Question::read(&request(0, 0, name, qtype), self.names.seed, &mut lower)?;
        let Slot::Steered(id) = self.names.find(&lower, &question)? else { return None };
        self.steered.get(id.0 as usize)
    }

    fn likeliest<'p>(
        &'p self,
        name: &'p DnsName,
        qtype: u16,
        client: IpAddr,
    ) -> Option<Vec<RecordRef<'p>>> {
        let whole = self.find_steered(name, qtype)?;
        // A secondary server answers everybody, so it never gets a pool with `sources`.
        let query = PoolQuery { source: client, subnet: None, qtype, hash: 0 };
        let member = match whole.table.pools() {
            Some(pools) => Some(pools.likeliest_public(self, &query)?),
            None => None,
        };
        let steered = member.map_or(whole, |member| &member.steered);
        let (class, _) = self.classify(steered.map, None, client);
        let table = &steered.table;
        let drawn = table.likeliest(class).or_else(|| table.ranked()?.likeliest(client, qtype))?;
        let answer =
            member.map_or(drawn, |member| member.in_name(drawn)).answers.for_qtype(qtype)?;
        let region = if qtype == rtype::AAAA { drawn.aaaa_region } else { drawn.region };
        let (_, (rtype, ttl), rdatas) = steered.bodies.rrset_for_secondaries(answer, region)?;
        Some(
            rdatas
                .into_iter()
                .map(|rdata| RecordRef { owner: name.wire(), rtype, ttl, rdata })
                .collect(),
        )
    }
}

impl Answers {
    pub(in crate::compile) fn for_qtype(self, qtype: u16) -> Option<crate::compile::AnswerId> {
        match self {
            Self::Alias(alias) => Some(alias),
            Self::Addresses { aaaa, .. } if qtype == rtype::AAAA => aaaa,
            Self::Addresses { a, .. } => a,
            Self::Nodata { .. } | Self::Servfail => None,
        }
    }
}
