//! Warnings about DS records at a parent zone that are outdated, or that make resolvers reject a zone's answers.

use gslb_api::ParentLine;
use gslb_data_path::compile::signing::key_tag;
use gslb_model::DnsName;
use gslb_state::State as Agreed;
use gslb_state::dnssec::{SignedZone, Stage};
use std::collections::BTreeMap;

/// How long a parent zone may take to act on CDS records, in ms.
const PATIENCE_MS: u64 = 86_400_000;

pub(crate) fn parent_warnings(state: &Agreed, seen: &BTreeMap<DnsName, ParentLine>) -> Vec<String> {
    // A zone that is not in the traffic file is served elsewhere, or nowhere.
    let served = seen.iter().filter(|(zone, _)| state.config.zones.contains_key(*zone));
    served.filter_map(|(zone, of)| warning(state, zone, &of.keys)).collect()
}

/// Returns a warning for each rollover that has waited a day for the new DS record. A scheduled rollover would
/// otherwise go unnoticed.
pub(crate) fn replaced_warnings(state: &Agreed, now_ms: u64) -> Vec<String> {
    let due = |(zone, signed): (&DnsName, &SignedZone)| {
        let of = signed.rollover.as_ref()?;
        let is_late = now_ms.saturating_sub(of.since_ms) >= PATIENCE_MS;
        let key = key_tag(&signed.dnskey());
        let is_served = state.config.zones.contains_key(zone);
        (of.stage == Stage::Previous && is_late && is_served).then(|| {
            format!(
                "the key of {zone} is being replaced: its parent should have the DS record of key {key} and no other \
                 (gslbctl dnssec ds {zone}). Then run gslbctl dnssec roll {zone} --reason \"...\""
            )
        })
    };
    state.dnssec.iter().filter_map(due).collect()
}

fn warning(state: &Agreed, zone: &DnsName, at_parent: &[u16]) -> Option<String> {
    let first = at_parent.first()?;
    let Some(signed) = state.dnssec.get(zone) else {
        return Some(format!(
            "the parent of {zone} has a DS record for key {first}, but the zone is not signed: resolvers that validate \
             reject every answer. Have the record removed, or take that key over (gslbctl dnssec enable --import)"
        ));
    };
    let own = key_tag(&signed.dnskey());
    let second = signed.rollover.as_ref().filter(|of| of.is_published());
    let second = second.map(|of| key_tag(&of.dnskey()));
    let is_known = |tag: &u16| *tag == own || Some(*tag) == second;
    (!at_parent.iter().any(is_known)).then(|| {
        format!(
            "the parent of {zone} has a DS record for key {first}, but the zone is signed with key {own}: \
             resolvers that validate reject every answer. Replace the record with the output of gslbctl dnssec ds \
             {zone} --early"
        )
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::control::tests::test_node::declared;
    use gslb_model::SigningAlgorithm;
    use gslb_state::dnssec::Rollover;
    use std::sync::Arc;

    /// Returns a zone that was signed at 1,000 ms. Caches may hold its unsigned answers until 61,000 ms.
    pub(crate) fn signed(ds_allowed: bool) -> (DnsName, Agreed) {
        let zone: DnsName = "shop.example".parse().unwrap();
        let signed = SignedZone {
            algorithm: SigningAlgorithm::Ed25519,
            public: vec![7; 32],
            since_ms: 1_000,
            forgotten_ms: 61_000,
            ds_allowed,
            ..SignedZone::default()
        };
        let text = "[[zones]]\nname = \"shop.example\"\nrecords = \"@ 60 SOA ns1 h 1 2 3 4 5\\n@ 60 NS ns1\"\n";
        let dnssec = Arc::new([(zone.clone(), signed)].into());
        (zone, Agreed { dnssec, ..declared(text) })
    }

    #[test]
    fn a_record_is_wrong_without_its_key() {
        let (zone, mut state) = signed(true);
        let plain = Agreed { dnssec: Arc::default(), ..state.clone() };
        let tag = key_tag(&state.dnssec.get(&zone).unwrap().dnskey());
        let told = |state: &Agreed, keys: &[u16]| {
            let line = ParentLine { keys: keys.to_vec(), ..ParentLine::default() };
            parent_warnings(state, &[(zone.clone(), line)].into()).pop().unwrap_or_default()
        };
        assert_eq!((told(&plain, &[]), told(&state, &[])), (String::new(), String::new()));
        assert_eq!(told(&state, &[tag, tag ^ 1]), "");
        assert!(told(&plain, &[tag]).contains("is not signed"));
        assert!(told(&state, &[tag ^ 1]).contains("Replace the record"));
        let (public, sealed, stage) = (vec![8; 32], Vec::new(), Stage::Previous);
        let old = Rollover { public, sealed, stage, since_ms: 5, until_ms: 5 };
        Arc::make_mut(&mut state.dnssec).get_mut(&zone).unwrap().rollover = Some(old);
        let due = |now_ms| replaced_warnings(&state, now_ms);
        assert!(due(PATIENCE_MS).is_empty());
        let gone = Agreed { config: Arc::default(), ..state.clone() };
        assert_eq!(
            (told(&gone, &[tag ^ 1]), replaced_warnings(&gone, u64::MAX).len()),
            (String::new(), 0)
        );
        let wanted = format!("of key {tag} and no other (gslbctl dnssec ds shop.example.)");
        assert!(due(PATIENCE_MS + 5)[0].contains(&wanted), "{:?}", due(PATIENCE_MS + 5));
    }
}
