//! Imports a table of names, regions, addresses and weights, as saved by a spreadsheet.
//!
//! ```text
//! CSV --[columns: meaning of each heading]--> rows --[row]--> endpoints by name --> steered names
//! ```

mod columns;
mod row;

use crate::draft::{Filter, GeoRule, Steered};
use crate::shorthand::add_policy;
use crate::{Draft, Input, Origin, Text};
use columns::{Column, Columns};
use geo::Selector;
use gslb_model::{DnsName, Fault};
use row::{NO_REGION, Row};
use std::collections::{BTreeMap, BTreeSet};

pub(crate) fn read(input: &Input<'_>, draft: &mut Draft) -> Result<(), Fault> {
    let mut names: BTreeMap<DnsName, Vec<Row>> = BTreeMap::new();
    for text in input.texts(&[".csv", ".tsv", ".txt"])? {
        for row in rows(&text, draft)? {
            names.entry(row.name.clone()).or_default().push(row);
        }
    }
    for mut rows in names.into_values() {
        assign_regions(&mut rows, draft);
        if let Some(steered) = steered(&rows, draft) {
            draft.add_name(steered);
        }
    }
    Ok(())
}

fn rows(text: &Text, draft: &mut Draft) -> Result<Vec<Row>, Fault> {
    let (columns, lines) = Columns::find(text)?;
    for heading in &columns.unknown {
        let origin = Origin::new(&text.path, Some(columns.line), format!("column {heading:?}"));
        draft.left_out(&origin, format!("not one of {}", Column::names()));
    }
    let (mut rows, mut previous) = (Vec::new(), [String::new(), String::new()]);
    for (line, cells) in lines {
        let cell = |column| columns.cell(&cells, column);
        // Spreadsheets save merged cells as empty cells, so an empty name or region repeats the previous value.
        if !cell(Column::Name).is_empty() {
            previous = [cell(Column::Name).to_owned(), String::new()];
        }
        if !cell(Column::Region).is_empty() {
            previous[1] = cell(Column::Region).to_owned();
        }
        let filled = |column| match column {
            Column::Name => previous[0].as_str(),
            Column::Region => previous[1].as_str(),
            _ => cell(column),
        };
        let origin = Origin::new(&text.path, Some(line), &previous[0]);
        if let Some(cell) = columns.surplus(&cells) {
            let reason =
                format!("{cell:?} is in no column: put quotes around cells that contain commas");
            draft.left_out(&origin, reason);
        }
        match Row::read(&origin, &filled, draft) {
            Ok(row) => rows.push(row),
            Err(reason) => draft.left_out(&origin, format!("this row: {reason}")),
        }
    }
    Ok(rows)
}

/// Creates regions for table rows that specify no region. A row starts a new region if it has a weight, a priority or
/// clients, because those settings choose between regions. If the name has a policy other than `all`, every such row
/// starts a new region.
fn assign_regions(rows: &mut [Row], draft: &mut Draft) {
    let is_chosen = rows.iter().any(|row| row.policy.is_some_and(|policy| policy != "all"));
    let mut number = 0;
    for row in rows.iter_mut().filter(|row| row.region == NO_REGION) {
        let has_settings = row.weight.or(row.priority).is_some() || !row.clients.is_empty();
        number += usize::from(is_chosen || has_settings);
        if number > 0 {
            row.region = format!("group-{number}");
            row.endpoints.iter_mut().for_each(|endpoint| endpoint.region.clone_from(&row.region));
        }
    }
    let mut priorities = BTreeMap::new();
    for row in rows.iter() {
        if row
            .priority
            .is_some_and(|priority| *priorities.entry(&row.region).or_insert(priority) != priority)
        {
            let reason = "rows of one region have different priorities, and are answered together: give each a region of its own";
            draft.guess(&row.origin, reason);
        }
    }
}

fn steered(rows: &[Row], draft: &mut Draft) -> Option<Steered> {
    let first = rows.first()?;
    let mut steered = Steered::new(first.name.clone(), first.origin.clone());
    let ttls: BTreeSet<u32> = rows.iter().filter_map(|row| row.ttl).collect();
    steered.ttl = ttls.first().copied().unwrap_or(steered.ttl);
    if ttls.len() > 1 {
        draft.guess(&first.origin, "its rows have different TTLs: the shortest is used");
    }
    if rows.iter().filter_map(|row| row.policy).collect::<BTreeSet<_>>().len() > 1 {
        draft.guess(&first.origin, "its rows have different policies: the first is used");
    }
    // Use the name's first health check for table rows that have none. Users often write the settings of a whole name
    // only in its first row.
    let monitor = rows.iter().find_map(|row| row.monitor.clone());
    for row in rows {
        for mut endpoint in row.endpoints.clone() {
            endpoint.monitor = row.monitor.clone().or(monitor.clone());
            steered.endpoints.push(endpoint);
        }
    }
    set_region_weights(rows, &mut steered, draft);
    let mut locations: BTreeMap<&Selector, Vec<String>> = BTreeMap::new();
    let mut tiers: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    for row in rows {
        row.clients
            .iter()
            .for_each(|selector| locations.entry(selector).or_default().push(row.region.clone()));
        row.priority
            .into_iter()
            .for_each(|priority| tiers.entry(priority).or_default().push(row.region.clone()));
    }
    let rule = |(location, regions): (&Selector, _)| GeoRule {
        location: location.clone(),
        regions,
        is_order: false,
    };
    if !locations.is_empty() {
        steered.filters.push(Filter::Geo(locations.into_iter().map(rule).collect()));
    }
    if !tiers.is_empty() {
        steered.filters.push(Filter::tiers(tiers.into_values()));
    }
    add_policy(&mut steered, rows.iter().find_map(|row| row.policy).unwrap_or_default());
    Some(steered)
}

/// Sets the region weights. If all rows of a region have the same weight, that is the weight of the region. If the
/// weights differ, the region gets their sum.
fn set_region_weights(rows: &[Row], steered: &mut Steered, draft: &mut Draft) {
    let mut by_region: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    rows.iter().for_each(|row| by_region.entry(&row.region).or_default().extend(row.weight));
    if by_region.values().all(Vec::is_empty) {
        return;
    }
    for (region, weights) in by_region {
        let distinct: BTreeSet<u64> = weights.iter().copied().collect();
        let weight = match (distinct.len(), distinct.first()) {
            (1, Some(one)) => *one,
            (0, _) => {
                let reason =
                    "a region without a weight has 0: it answers only when the others are down";
                draft.guess(&steered.origin, reason);
                0
            }
            _ => {
                let reason = "rows of one region have different weights: the region gets their sum";
                draft.guess(&steered.origin, reason);
                weights.iter().sum()
            }
        };
        steered.weights.insert(region.to_owned(), weight);
    }
    // Weights were parsed in hundredths. Divide them by 100 if the result is a whole number for every region.
    if steered.weights.values().all(|weight| weight % 100 == 0) {
        steered.weights.values_mut().for_each(|weight| *weight /= 100);
    }
}

#[cfg(test)]
mod tests;
