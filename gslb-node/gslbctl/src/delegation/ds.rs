//! Checks the parent's DS records against the keys of a zone that the cluster serves.

use super::evidence::Evidence;
use super::findings::Check;
use super::judge::list;
use gslb_api::{RolloverStage, ZoneKeyLine};
use gslb_dns_client::keys::{Ds, Validation, used_records, validate};
use gslb_model::DnsName;
use std::collections::BTreeSet;

pub(super) const IGNORED_DS: &str =
    "resolvers ignore the parent's DS records, because their algorithm or digest type is unknown";

/// Checks one DS RRset of the parent.
pub(super) fn check_ds(apex: &DnsName, evidence: &Evidence, rrset: &[Ds], mut check: Check<'_>) {
    let Some(key) = &evidence.key else { return check_unsigned(apex, rrset, check) };
    let tag = key.tag;
    let mut valid = match validate(apex, rrset, &evidence.dnskeys) {
        Validation::Insecure => return check_insecure(key, rrset, check),
        Validation::Secure(tags) => tags,
        Validation::Bogus => BTreeSet::new(),
    };
    // If no node has answered, only the tags of the inactive keys are known.
    let used_tags = used_records(rrset).into_iter().map(Ds::tag);
    valid.extend(used_tags.filter(|tag| evidence.dnskeys.iter().all(|key| key.tag() != *tag)));

    let old = previous_tag(key).filter(|old| valid.contains(old));
    let kept = key.kept_signing_tags.iter().find(|kept| valid.contains(*kept));
    if !valid.contains(&tag) && old.is_none() && kept.is_none() {
        let remedy = match key.disabling {
            Some(_) => "remove it".to_owned(),
            None => format!("replace it by {}", key.ds),
        };
        let advice = format!("validating resolvers reject the zone: {remedy}");
        check.fault(describe_mismatch(tag, rrset), advice);
    } else if key.disabling.is_some() {
        check.warn("the parent has a DS record, and the zone is being disabled", "remove it");
    } else if let Some(old) = old {
        let found = format!("the parent has the DS record of key {old}, which {tag} replaces");
        check.warn(found, format!("replace it by {}, then run gslbctl dnssec roll again", key.ds));
    } else if let Some(kept) = kept
        && !valid.contains(&tag)
    {
        let found =
            format!("the parent has the DS record of key {kept}, which was kept after a takeover");
        check.warn(found, format!("replace it by {}", key.ds));
    } else {
        check.ok(format!("the parent has the DS record of key {tag}"));
    }
}

fn check_unsigned(apex: &DnsName, rrset: &[Ds], mut check: Check<'_>) {
    if rrset.is_empty() {
        check.ok("no DS record, which is correct: the zone is not signed");
    } else if validate(apex, rrset, &[]) == Validation::Insecure {
        check.warn(IGNORED_DS, "remove them: the zone is not signed");
    } else {
        check.fault(
            format!("the parent has a DS record for key {}", list(tags(rrset))),
            "remove it: validating resolvers reject the answers, because the zone is not signed",
        );
    }
}

/// Reports a signed zone that resolvers treat as unsigned.
fn check_insecure(key: &ZoneKeyLine, rrset: &[Ds], mut check: Check<'_>) {
    if key.disabling.is_some() {
        if rrset.is_empty() {
            return check.ok("no DS record, and the zone is being disabled");
        }
        return check.warn(IGNORED_DS, "remove them: the zone is being disabled");
    }

    let found = if rrset.is_empty() {
        format!("the zone is signed, but the parent has no DS record for key {}", key.tag)
    } else {
        IGNORED_DS.to_owned()
    };
    let advice = if !key.ds_allowed {
        "wait: gslbctl dnssec status shows when the DS record can be added".to_owned()
    } else if rrset.is_empty() {
        format!("add it to the parent zone: {}", key.ds)
    } else {
        format!("replace them by {}", key.ds)
    };
    check.warn(found, advice);
}

/// Returns the tag of the KSK that the active one has replaced, while that key is still published.
fn previous_tag(key: &ZoneKeyLine) -> Option<u16> {
    let rollover = key.rollover.as_ref()?;
    matches!(rollover.stage, RolloverStage::Previous | RolloverStage::Retired)
        .then_some(rollover.tag)
}

/// Describes why no record validates the key with `tag`.
fn describe_mismatch(tag: u16, rrset: &[Ds]) -> String {
    let used = tags(used_records(rrset));
    if used.contains(&tag) {
        format!("the parent's DS record for key {tag} has the wrong digest or algorithm")
    } else if tags(rrset).contains(&tag) {
        format!(
            "resolvers ignore the DS record for key {tag} because of its digest type or algorithm, and use only that \
             for key {}",
            list(used)
        )
    } else {
        format!("the parent has a DS record for key {}, not {tag}", list(tags(rrset)))
    }
}

fn tags<'r>(records: impl IntoIterator<Item = &'r Ds>) -> BTreeSet<u16> {
    records.into_iter().map(Ds::tag).collect()
}
