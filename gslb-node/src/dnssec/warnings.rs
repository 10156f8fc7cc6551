//! Warnings about DS records and signatures that are outdated, or that make resolvers reject a zone's answers.

use super::Dnssec;
use super::steps::key_warnings;
use crate::context::Context;
use crate::context::finding::Finding;
use crate::context::reports::reachable_reports;
use crate::context::text::format_list;
use gslb_api::{DsValidation, NodeStatus, ParentLine, SigningReport, WarningCode};
use gslb_data_path::compile::signing::key_tag;
use gslb_model::DnsName;
use gslb_model::moment::utc;
use gslb_state::State;
use gslb_state::dnssec::{SignedZone, Stage};
use std::collections::BTreeMap;

/// How long a parent zone may take to act on CDS records, in ms.
const CDS_GRACE_MS: u64 = 86_400_000;

/// `serving` has those of the `nodes` that answer DNS queries.
pub(crate) fn findings(
    dnssec: &Dnssec,
    state: &State,
    nodes: &[NodeStatus],
    serving: &[NodeStatus],
) -> Vec<Finding> {
    let mut findings = Vec::from_iter(signature_warning(&dnssec.context, nodes));
    findings.extend(parent_warnings(state, &dnssec.parents()));
    findings.extend(key_warnings(dnssec, state, serving));
    findings
}

fn parent_warnings(state: &State, parents: &BTreeMap<DnsName, ParentLine>) -> Vec<Finding> {
    // Skip zones that are not in the traffic file, because this cluster does not serve them.
    let served = parents.iter().filter(|(zone, _)| state.config.zones.contains_key(*zone));
    served.filter_map(|(zone, parent)| warning(state, zone, parent)).collect()
}

/// Returns a warning if nodes serve signatures that are invalid by the voters' clocks. An observer cannot read those
/// clocks, and returns none.
pub(super) fn signature_warning(context: &Context, nodes: &[NodeStatus]) -> Option<Finding> {
    let now_ms = context.cluster.voters_ms();
    let is_invalid = |signing: &SigningReport| signing.is_invalid_at(now_ms / 1_000);
    let invalid = reachable_reports(nodes).filter(|it| it.signing.as_ref().is_some_and(is_invalid));
    let names = Vec::from_iter(invalid.map(|it| &it.name));
    if names.is_empty() || context.cluster.is_observer() {
        return None;
    }

    let (names, now) = (format_list(&names, "and", "nodes"), utc(now_ms));
    let problem = format!(
        "the DNSSEC signatures of {names} are invalid by the voters' clocks, which show {now}, so resolvers may \
         reject answers"
    );
    let warning = Finding::warning(WarningCode::InvalidSignatures, "invalid", problem);
    let advice = "If that time is right, validating resolvers reject these answers. Check the clocks and logs of the \
                  nodes";
    Some(warning.advice(advice))
}

/// Returns a warning for each rollover that has waited a day for the new DS record. A scheduled rollover would
/// otherwise go unnoticed.
pub(super) fn stalled_rollover_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let due = |(zone, signed): (&DnsName, &SignedZone)| {
        let rollover = signed.rollover.as_ref()?;
        let is_late = now_ms.saturating_sub(rollover.since_ms) >= CDS_GRACE_MS;
        let key = key_tag(&signed.dnskey());
        let is_served = state.config.zones.contains_key(zone);
        (rollover.stage == Stage::Previous && is_late && is_served).then(|| {
            let problem = format!(
                "the key of {zone} is being replaced: \
                 its parent should have the DS record of key {key} and no other"
            );
            let advice = "Give the parent the output of `dnssec ds` for this zone. Then continue";
            Finding::warning(WarningCode::ZoneKeys, "rollover-stalled", problem)
                .object(zone)
                .change(advice, format!("gslbctl dnssec roll {zone} --reason \"...\""))
        })
    };
    state.dnssec.iter().filter_map(due).collect()
}

fn warning(state: &State, zone: &DnsName, parent: &ParentLine) -> Option<Finding> {
    match parent.validation.as_ref()? {
        DsValidation::Bogus => bogus_warning(state, zone, &parent.keys),
        DsValidation::Secure => kept_key_warning(state.dnssec.get(zone)?, zone, &parent.valid_keys),
        _ => None,
    }
}

fn bogus_warning(state: &State, zone: &DnsName, at_parent: &[u16]) -> Option<Finding> {
    let first = at_parent.first()?;
    let Some(signed) = state.dnssec.get(zone) else {
        let problem = format!(
            "the parent of {zone} has a DS record for key {first}, but the zone is not signed: resolvers that validate \
             reject every answer"
        );
        let warning = Finding::warning(WarningCode::ParentDs, "unsigned", problem).object(zone);
        let import = format!("gslbctl dnssec enable {zone} --import KEY_FILE --reason \"...\"");
        return Some(warning.change("Have the record removed, or take that key over", import));
    };

    let own = key_tag(&signed.dnskey());
    let cause = if at_parent.contains(&own) {
        format!("serves DS records that do not validate key {own}, although one has its tag")
    } else {
        format!("has a DS record for key {first}, but the zone is signed with key {own}")
    };
    let problem =
        format!("the parent of {zone} {cause}: resolvers that validate reject every answer");
    let warning = Finding::warning(WarningCode::ParentDs, "other-key", problem).object(zone);
    let advice = "Replace the record with the output of this command";
    Some(warning.command(advice, format!("gslbctl dnssec ds {zone} --early")))
}

/// Returns a warning if the DS records validate only keys that were kept after a takeover.
fn kept_key_warning(signed: &SignedZone, zone: &DnsName, valid_keys: &[u16]) -> Option<Finding> {
    let kept_tags: Vec<u16> = signed.kept_keys.iter().map(|key| key_tag(&key.dnskey())).collect();
    if valid_keys.iter().any(|tag| !kept_tags.contains(tag)) {
        return None;
    }

    let kept = valid_keys.first()?;
    let problem = format!(
        "the parent of {zone} has a DS record for key {kept}, which is kept only for that record since a takeover"
    );
    let warning = Finding::warning(WarningCode::ParentDs, "kept-key", problem).object(zone);
    let advice = format!("Replace the record with that of key {}", key_tag(&signed.dnskey()));
    Some(warning.command(advice, format!("gslbctl dnssec ds {zone}")))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::context::finding::texts;
    use crate::control::live::test_node::declared;
    use crate::dnssec::parent_watch::tests::{line, mistyped_ds, right_ds};
    use gslb_dns_client::keys::Ds;
    use gslb_model::SigningAlgorithm;
    use gslb_state::dnssec::KeptKey;
    use gslb_state::dnssec::Rollover;
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    /// Returns a zone that was signed at 1,000 ms. Caches may hold its unsigned answers until 61,000 ms.
    pub(crate) fn signed(ds_allowed: bool) -> (DnsName, State) {
        let zone: DnsName = "shop.example".parse().unwrap();
        let signed = SignedZone {
            algorithm: SigningAlgorithm::Ed25519,
            public: vec![7; 32],
            since_ms: 1_000,
            unsigned_cached_until_ms: 61_000,
            ds_allowed,
            ..SignedZone::default()
        };
        let mut file = TrafficFile::default();
        file.zone("shop.example").records("@ 60 SOA ns1 h 1 2 3 4 5\n@ 60 NS ns1");
        let dnssec = Arc::new([(zone.clone(), signed)].into());
        (zone, State { dnssec, ..declared(&file.finish()) })
    }

    #[test]
    fn warns_about_mismatched_or_overdue_ds_record() {
        let (zone, mut state) = signed(true);
        let plain = State { dnssec: Arc::default(), ..state.clone() };
        let dnskey = state.dnssec[&zone].dnskey();
        let tag = key_tag(&dnskey);
        let own = || right_ds(&zone, &dnskey);
        let other = || right_ds(&zone, &SigningAlgorithm::dnskey(&[1; 32]));
        let warning_for = |state: &State, records: &[Ds]| {
            let parents = [(zone.clone(), line(state, &zone, records))].into();
            texts(&parent_warnings(state, &parents)).concat()
        };
        assert_eq!(
            (warning_for(&plain, &[]), warning_for(&state, &[])),
            (String::new(), String::new())
        );
        assert_eq!(warning_for(&state, &[own(), other()]), "");
        assert!(warning_for(&plain, &[own()]).contains("is not signed"));
        assert!(warning_for(&state, &[other()]).contains("Replace the record"));
        assert!(warning_for(&state, &[mistyped_ds(&zone, &dnskey)]).contains("do not validate"));
        let (public, sealed) = (vec![9; 32], Some(vec![1]));
        let kept = KeptKey { public, is_ksk: true, sealed, awaits_parent: true, until_ms: 0 };
        let kept_ds = right_ds(&zone, &kept.dnskey());
        Arc::make_mut(&mut state.dnssec).get_mut(&zone).unwrap().kept_keys = vec![kept];
        assert!(warning_for(&state, &[kept_ds]).contains("since a takeover"));
        let (public, sealed, stage) = (vec![8; 32], Vec::new(), Stage::Previous);
        let old = Rollover { public, sealed, stage, since_ms: 5, until_ms: 5 };
        Arc::make_mut(&mut state.dnssec).get_mut(&zone).unwrap().rollover = Some(old);
        let due = |now_ms| texts(&stalled_rollover_warnings(&state, now_ms));
        assert!(due(CDS_GRACE_MS).is_empty());
        let gone = State { config: Arc::default(), ..state.clone() };
        assert_eq!(
            (warning_for(&gone, &[other()]), stalled_rollover_warnings(&gone, u64::MAX).len()),
            (String::new(), 0)
        );
        let wanted = format!("of key {tag} and no other. Give the parent the output of");
        assert!(due(CDS_GRACE_MS + 5)[0].contains(&wanted), "{:?}", due(CDS_GRACE_MS + 5));
    }
}
