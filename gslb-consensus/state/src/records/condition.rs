//! Prerequisites of a record update (RFC 2136 2.4, 3.2), evaluated against the served records.

use super::UpdateRcode;
use super::clash::{clash, steered_types};
use crate::{Reply, State};
use gslb_model::record::rtype;
use gslb_model::zone::type_mnemonic;
use gslb_model::{DnsName, RecordRef, Zone};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A prerequisite on the records of a name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Condition {
    pub name: DnsName,
    /// The record type. `None` matches any type.
    pub rtype: Option<u16>,
    /// The exact set of RDATA that the records must have, if given.
    pub data: Option<BTreeSet<Vec<u8>>>,
    /// Whether matching records must exist (`true`) or must not exist (`false`).
    pub exist: bool,
}

impl Condition {
    /// Checks the prerequisite. If `with_hidden` is set, dynamic records count even if the traffic file overrides them.
    ///
    /// # Errors
    /// Returns a refusal whose message starts with the RCODE name from RFC 2136 2.2 if the prerequisite is not met.
    pub(super) fn check(&self, state: &State, zone: &Zone, with_hidden: bool) -> Result<(), Reply> {
        let Self { name, rtype, data, exist } = self;
        let rules = state.record_rules();
        let matches_type = |candidate: u16| rtype.is_none_or(|rtype| rtype == candidate);
        let counts = |record: &RecordRef<'_>| {
            with_hidden || clash(&state.config, rules, zone, name, record.rtype).is_none()
        };
        let own = state.dynamic_records.get(&(zone.name.clone(), name.clone()));
        let own = own.iter().flat_map(|records| records.iter());
        let own = own.filter(|record| matches_type(record.rtype)).filter(counts);
        let mut all = zone.records_of(name).filter(|record| matches_type(record.rtype)).chain(own);
        // Clients see the served SOA serial, not the serial in the file.
        let soa = state.serials.get(&zone.name).and_then(|now| zone.soa_rdata_with_serial(*now));
        let comparable = |data: &[u8]| rules.comparable(rtype.unwrap_or(0), data).into_owned();
        let served = |record: RecordRef<'_>| match &soa {
            Some(soa) if record.rtype == rtype::SOA => comparable(soa),
            _ => comparable(record.rdata),
        };
        // Steered records exist, but their RDATA differs per client, so it cannot be compared.
        let is_steered = steered_types(&state.config, name).into_iter().any(matches_type);
        let holds = match data {
            Some(data) => {
                let expected: BTreeSet<_> = data.iter().map(|data| comparable(data)).collect();
                all.map(served).collect::<BTreeSet<_>>() == expected
            }
            None => is_steered || all.next().is_some(),
        };
        let subject = match rtype {
            Some(rtype) => format!("{} records", type_mnemonic(*rtype)),
            None => "records".to_owned(),
        };
        let (rcode, has) = match (exist, holds, rtype) {
            (true, true, _) | (false, false, _) => return Ok(()),
            (true, _, Some(_)) if data.is_some() => (UpdateRcode::NxRrset, "has other"),
            (true, _, Some(_)) => (UpdateRcode::NxRrset, "has no"),
            (true, _, None) => (UpdateRcode::NxDomain, "has no"),
            (false, _, Some(_)) => (UpdateRcode::YxRrset, "has"),
            (false, _, None) => (UpdateRcode::YxDomain, "has"),
        };
        Err(rcode.refusal(format!("{name} {has} {subject}")))
    }
}
