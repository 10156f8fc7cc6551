//! Removes the parts of a draft that `apply` would reject, and adds a note with the reason. As little as possible is
//! removed.

use super::traffic::Users;
use crate::draft::{AllDown, Steered};
use crate::{Draft, Origin};
use gslb_model::record::rtype;
use gslb_model::zone::{type_mnemonic, type_number};
use gslb_model::{DnsName, Fault, Target};
use std::collections::HashSet;

/// Removes the parts of the draft that caused `errors`. Returns whether anything was removed.
pub(super) fn remove_rejected(draft: &mut Draft, users: &Users, errors: &[Fault]) -> bool {
    // Change each name only once per round, because one change may fix all of its errors.
    let mut changed = HashSet::new();
    let mut has_changed_zone = false;
    for error in errors {
        // A steered name can contain `]`, but ends with a dot.
        let name_end = error.path.rfind(".]").filter(|_| error.path.starts_with("names["));
        let Some(end) = name_end.map(|at| at + 1).or_else(|| error.path.find(']')) else {
            continue;
        };
        let (object, rest) = error.path.split_at(end);
        let field = rest.trim_start_matches(']');
        if let Some(apex) = object.strip_prefix("zones[") {
            has_changed_zone |= remove_records(draft, apex, field, &error.message).is_some();
            continue;
        }
        let path = match object.strip_prefix("names[").map(str::parse::<DnsName>) {
            Some(Ok(name)) => format!("names[{name}]"),
            _ => format!("{object}]"),
        };
        for name in users.get(&path).into_iter().flatten() {
            if changed.insert(name) {
                remove_from_name(draft, name, field, &error.message);
            }
        }
    }
    has_changed_zone || !changed.is_empty()
}

fn remove_from_name(draft: &mut Draft, name: &DnsName, field: &str, reason: &str) {
    let Some(mut steered) = draft.names.remove(name) else { return };
    let removed = if field.starts_with(".fallback") && !steered.fallback().is_empty() {
        steered.all_down = AllDown::All;
        "its fallback"
    } else if field.starts_with(".records") && !steered.records.is_empty() {
        steered.records.clear();
        "its records other than addresses"
    } else if field.starts_with(".min_healthy") && steered.min_healthy.take().is_some() {
        "its minimum number of healthy endpoints"
    } else {
        let conflict = alias_conflict(draft, &steered).filter(|_| field.is_empty());
        let note = conflict.unwrap_or_else(|| format!("the whole name: {reason}"));
        return draft.left_out(&steered.origin, note);
    };
    draft.left_out(&steered.origin, format!("{removed}: {reason}"));
    draft.names.insert(name.clone(), steered);
}

/// Returns the note for a steered name that has an alias next to static address records. Returns `None` if the name has
/// no such conflict.
fn alias_conflict(draft: &Draft, steered: &Steered) -> Option<String> {
    let host = steered.endpoints.iter().find_map(|endpoint| match &endpoint.target {
        Target::Alias(host) => Some(host),
        Target::Address(_) => None,
    })?;
    let records = draft.zones.get(&draft.zone_of(&steered.name)?)?.get(&steered.name)?;
    let record = records.iter().find(|record| [rtype::A, rtype::AAAA].contains(&record.rtype))?;
    let word = type_mnemonic(record.rtype);
    Some(format!(
        "the alias to {host}: an alias answers both A and AAAA queries, so it cannot share the name with plain \
         {word} records. Only the {word} records were imported. To keep both, make the alias and those addresses \
         endpoints of one pool"
    ))
}

/// Removes the records that a validation error refers to. `field` is a dot and the owner name, optionally followed by a
/// space and a record type.
fn remove_records(draft: &mut Draft, apex: &str, field: &str, reason: &str) -> Option<()> {
    let apex: DnsName = apex.parse().ok()?;
    let mut words = field.strip_prefix('.')?.split(' ');
    let owner: DnsName = words.next()?.parse().ok()?;
    let present_types: Vec<u16> =
        draft.zones.get(&apex)?.get(&owner)?.iter().map(|record| record.rtype).collect();
    let likely = [rtype::CNAME, rtype::SOA, rtype::NS]
        .into_iter()
        .find(|candidate| present_types.contains(candidate));
    let rtype = words.next().and_then(type_number).or(likely).or(present_types.first().copied())?;
    // Never remove the SOA or NS records at the apex, because a zone needs them. The operator must specify other name
    // servers instead.
    if owner == apex && [rtype::SOA, rtype::NS].contains(&rtype) {
        return None;
    }
    draft.take_from(&apex, &owner, rtype).pop()?;
    draft.left_out(&Origin::without_file(format!("{owner} {}", type_mnemonic(rtype))), reason);
    Some(())
}
