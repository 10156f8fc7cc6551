//! Converts the weights of rows to the weights of regions. A table either repeats the weight of a region in each of its
//! rows, or gives each server its own share.

use super::headings::{Certainty, Heading};
use super::row::Row;
use crate::Draft;
use crate::draft::Steered;
use std::collections::BTreeMap;

/// The weights of the rows of each region, in hundredths.
type ByRegion<'r> = BTreeMap<&'r str, Vec<u64>>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    Region,
    Server,
}

pub(super) fn set(
    rows: &[Row],
    heading: Option<&Heading>,
    steered: &mut Steered,
    draft: &mut Draft,
) {
    let regions = by_region(rows.iter());
    if regions.values().all(Vec::is_empty) {
        return;
    }
    let owner = owner(rows, &regions, heading, steered, draft);
    for (region, weights) in &regions {
        if weights.is_empty() {
            let reason =
                "a region without a weight has 0: it answers only when the others are down";
            draft.guess(&steered.origin, reason);
        }
        steered.weights.insert((*region).to_owned(), total(weights, owner));
    }
    // Weights were parsed in hundredths. Divide them by 100 if the result is a whole number for every region.
    if steered.weights.values().all(|weight| weight % 100 == 0) {
        steered.weights.values_mut().for_each(|weight| *weight /= 100);
    }
    if regions.values().any(|weights| is_mixed(weights)) {
        set_server_weights(rows, &regions, steered, draft);
    }
}

fn by_region<'r>(rows: impl Iterator<Item = &'r Row>) -> ByRegion<'r> {
    let mut regions = ByRegion::new();
    rows.for_each(|row| regions.entry(&row.region).or_default().extend(row.weight));
    regions
}

fn is_mixed(weights: &[u64]) -> bool {
    weights.iter().min() != weights.iter().max()
}

fn total(weights: &[u64], owner: Owner) -> u64 {
    match owner {
        Owner::Region => weights.first().copied().unwrap_or(0),
        Owner::Server => weights.iter().sum(),
    }
}

/// Decides whether a weight belongs to the server or to the region of its row. Adds a note if that matters.
fn owner(
    rows: &[Row],
    regions: &ByRegion<'_>,
    heading: Option<&Heading>,
    steered: &Steered,
    draft: &mut Draft,
) -> Owner {
    let (origin, column) =
        (&steered.origin, heading.map_or("weight", |heading| heading.text.as_str()));
    let counts = || regions.values().map(Vec::len).filter(|count| *count > 0);
    let added = format!(
        "column {column:?} is read as the share of each server, so a region gets the sum of its rows"
    );
    let once = format!(
        "column {column:?} is read as the weight of a region, which each of its rows repeats"
    );
    if regions.values().any(|weights| is_mixed(weights)) {
        draft.harmless_guess(origin, added);
        return Owner::Server;
    }
    if counts().min() == counts().max() {
        return Owner::Region;
    }
    for (owner, text) in [(Owner::Server, &added), (Owner::Region, &once)] {
        if adds_up(rows, owner) {
            draft.harmless_guess(origin, format!("{text}: the shares then add up to 100 %"));
            return owner;
        }
    }
    let (owner, text) = match heading.map_or(Certainty::Exact, |heading| heading.certainty) {
        Certainty::Exact => (Owner::Region, once),
        Certainty::Synonym | Certainty::Ambiguous => (Owner::Server, added),
    };
    draft.guess(origin, format!("{text}: shares that add up to 100 % would be unambiguous"));
    owner
}

/// Returns whether the rows that share the same clients have 100 % together, written as 100 or as 1. Allows an error of
/// 1 %, as in 33 + 33 + 33.
fn adds_up(rows: &[Row], owner: Owner) -> bool {
    let mut groups: BTreeMap<_, Vec<&Row>> = BTreeMap::new();
    for row in rows.iter().filter(|row| row.weight.is_some_and(|weight| weight > 0)) {
        groups.entry((row.priority, &row.clients)).or_default().push(row);
    }
    groups.values().all(|group| {
        let sum: u64 =
            by_region(group.iter().copied()).values().map(|weights| total(weights, owner)).sum();
        sum.abs_diff(10_000) <= 100 || sum.abs_diff(100) <= 1
    })
}

/// Gives the servers of one region their unequal shares. Only an answer with a single address can do that.
fn set_server_weights(
    rows: &[Row],
    regions: &ByRegion<'_>,
    steered: &mut Steered,
    draft: &mut Draft,
) {
    if rows.iter().any(|row| row.weight.is_none() || matches!(row.policy, Some("all" | "sticky"))) {
        let reason = "servers of one region have different shares, but are returned together";
        return draft.guess(&steered.origin, reason);
    }
    let shares = rows.iter().flat_map(|row| {
        let is_weighted = regions.get(row.region.as_str()).is_some_and(|weights| is_mixed(weights));
        row.endpoints.iter().map(move |endpoint| {
            let family = row.endpoints.iter().filter(|other| other.rtype() == endpoint.rtype());
            is_weighted.then_some(row.weight?.div_ceil(family.count() as u64))
        })
    });
    steered.endpoints.iter_mut().zip(shares).for_each(|(endpoint, share)| endpoint.weight = share);
    steered.max_answers = Some(1);
}
