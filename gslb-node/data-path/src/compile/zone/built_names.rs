//! The compiled names of a state. They are either a full compilation, or an earlier full compilation plus an overlay of
//! the names that changed since.

use super::build::{SteeredSource, ZoneError};
use super::changes;
use super::inputs::Inputs;
use super::steered_ids::SteeredIds;
use crate::compile::dnssec::signing::key_tag;
use crate::compile::names::Names;
use gslb_model::digest::sha256;
use gslb_model::{DnsName, RecordRef};
use gslb_state::records::{ServedZone, ZoneAdditions};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub(in crate::compile) struct BuiltNames {
    pub(in crate::compile) inputs: Inputs,
    pub(in crate::compile) ids: SteeredIds,
    pub(in crate::compile) names: Arc<Names>,
}

impl BuiltNames {
    /// Compiles all names.
    pub(in crate::compile) fn new(seed: u64, inputs: Inputs) -> Result<Self, ZoneError> {
        let config = &inputs.config;
        let zones: Vec<_> = config.zones.keys().filter_map(|apex| inputs.zone(apex)).collect();
        let extras: Vec<_> = zones.iter().map(|zone| zone.served.additions()).collect();
        let mut ids = SteeredIds::new(&inputs);
        for (name, wildcard) in extras.iter().flat_map(|extras| &extras.wildcard_copies) {
            ids.set_copy(name, Some(&wildcard.name));
        }
        let mut steered_by_zone: BTreeMap<&DnsName, Vec<SteeredSource<'_>>> = BTreeMap::new();
        for (name, source) in ids.all() {
            if let Some(zone) = config.zone_of(name) {
                steered_by_zone.entry(&zone.name).or_default().push(source);
            }
        }
        let sources = zones.iter().zip(&extras).map(|(zone, extras)| {
            let declared = zone.served.zone;
            let copied = copied_records(zone.served, extras);
            let records = declared.records.iter().chain(extras.records.iter().copied());
            zone.source(
                records.chain(copied),
                steered_by_zone.remove(&declared.name).unwrap_or_default(),
            )
        });
        let names = Arc::new(Names::build(seed, &sources.collect::<Vec<_>>())?);
        Ok(Self { inputs, ids, names })
    }

    /// Returns the names for the new `inputs`, compiling only the differences. Returns `None` if too much changed, or
    /// if anything other than records changed.
    pub(in crate::compile) fn updated(&self, inputs: &Inputs) -> Option<Self> {
        if !self.inputs.differ_only_in_records(inputs) {
            return None;
        }
        let mut ids = self.ids.clone();
        let names = changes::compile(self, inputs, &mut ids)?;
        Some(Self { inputs: inputs.clone(), ids, names })
    }
}

/// Returns the static records for the names that are served as copies of a steered wildcard. The records of each
/// wildcard are looked up only once.
fn copied_records<'b>(zone: ServedZone<'b>, extras: &'b ZoneAdditions<'b>) -> Vec<RecordRef<'b>> {
    let (mut by_wildcard, mut copied) = (BTreeMap::new(), Vec::new());
    for (name, wildcard) in &extras.wildcard_copies {
        let records =
            by_wildcard.entry(&wildcard.name).or_insert_with(|| zone.records_of(&wildcard.name));
        copied.extend(records.iter().map(|record| RecordRef { owner: name.wire(), ..*record }));
    }
    copied
}

/// Returns the RDATA of the SHA-256 DS record for a DNSKEY, to be published in the parent zone (RFC 4034 5, RFC 4509).
pub fn ds_rdata(apex: &[u8], dnskey: &[u8]) -> Vec<u8> {
    const SHA256: u8 = 2;
    let algorithm = dnskey.get(3).copied().unwrap_or_default();
    let mut rdata = key_tag(dnskey).to_be_bytes().to_vec();
    rdata.extend([algorithm, SHA256]);
    rdata.extend(sha256(&[apex, dnskey].concat()));
    rdata
}
