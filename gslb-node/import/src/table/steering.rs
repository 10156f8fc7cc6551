//! Decides which columns steer a name. Beside the policy, role or weights, a table often has a column that only
//! describes: the position of a member in its pool, or the country of its data centre.

use super::columns::Columns;
use super::headings::{Certainty, Column, Heading};
use super::row::{Row, locations};
use crate::{Draft, Origin};
use std::collections::{BTreeSet, HashMap};

/// Clears the cells of one name that do not steer. Adds a note for each disagreement and for each ambiguous column.
pub(super) fn resolve(rows: &mut [Row], columns: &Columns, draft: &mut Draft) {
    let Some(origin) = rows.first().map(|first| first.origin.clone()) else { return };
    let policy = rows.iter().find_map(|row| row.policy);
    let mut name = Name { rows, policy, origin, draft };
    if let Some(heading) = columns.heading(Column::Priority) {
        name.resolve_priorities(heading);
    }
    if let Some(heading) = columns.heading(Column::Clients) {
        name.resolve_clients(heading);
    }
}

struct Name<'n> {
    rows: &'n mut [Row],
    policy: Option<&'static str>,
    origin: Origin,
    draft: &'n mut Draft,
}

impl Name<'_> {
    fn guess(&mut self, text: String) {
        self.draft.guess(&self.origin, text);
    }

    fn priorities(&self) -> BTreeSet<u64> {
        self.rows.iter().filter_map(|row| row.priority).collect()
    }

    /// Returns whether the weights state a split: they differ, and more than one of them is above 0.
    fn has_split(&self) -> bool {
        let weights = self.rows.iter().filter_map(|row| row.weight).filter(|weight| *weight > 0);
        weights.collect::<BTreeSet<_>>().len() > 1
    }

    fn resolve_priorities(&mut self, heading: &Heading) {
        let (count, column) = (self.priorities().len(), &heading.text);
        if count < 2 || self.policy == Some("failover") {
            return;
        }
        let is_ambiguous = heading.certainty == Certainty::Ambiguous;
        // If rows share a priority, the policy or the weights choose among those rows, so the columns agree.
        let is_total_order = count == self.rows.iter().filter(|row| row.priority.is_some()).count();
        let has_roles = self.rows.iter().any(|row| row.has_role);
        let has_clients = self.rows.iter().any(|row| !row.clients.is_empty());
        let rival = match self.policy {
            Some("geo") if has_clients => None,
            Some(policy) => {
                Some((format!("the policy `{policy}`"), !has_roles || self.has_split()))
            }
            None => {
                self.has_split().then(|| ("the weights".to_owned(), is_ambiguous && !has_roles))
            }
        };
        match rival.filter(|_| is_total_order) {
            Some((rival, true)) => {
                self.rows.iter_mut().for_each(|row| row.priority = None);
                self.guess(format!(
                    "column {column:?} disagrees with {rival} and is ignored; for a failover in that order, set \
                     the policy to `failover`"
                ));
            }
            Some((rival, false)) => self.guess(format!(
                "column {column:?} disagrees with {rival}: the name fails over in the order of that column"
            )),
            None if is_ambiguous && !has_roles => self.guess(format!(
                "column {column:?} is read as the failover order: rename it to `priority` to confirm this, or to \
                 `comment` if it only describes"
            )),
            None => {}
        }
    }

    fn resolve_clients(&mut self, heading: &Heading) {
        if self.policy == Some("geo") || self.rows.iter().all(|row| row.clients.is_empty()) {
            return;
        }
        let certainty = if self.lists_clients() { Certainty::Exact } else { heading.certainty };
        let column = &heading.text;
        let rival = match self.policy {
            Some(policy) => Some(format!("the policy `{policy}`")),
            None if certainty != Certainty::Ambiguous => None,
            None if self.priorities().len() > 1 => Some("the failover order".to_owned()),
            None => self.has_split().then(|| "the weights".to_owned()),
        };
        match (rival, certainty) {
            (Some(rival), Certainty::Exact) => self.guess(format!(
                "column {column:?} takes precedence over {rival}, which chooses only among the regions of a client"
            )),
            (Some(rival), _) => {
                self.rows.iter_mut().for_each(|row| row.clients.clear());
                self.guess(format!(
                    "column {column:?} disagrees with {rival} and is ignored as the location of the servers; if it \
                     lists their clients, rename it to `clients`"
                ));
            }
            (None, Certainty::Ambiguous) => self.guess(format!(
                "column {column:?} is read as the clients of each region: rename it to `clients` to confirm this, \
                 or to `comment` if it only describes"
            )),
            (None, _) => {}
        }
    }

    /// Returns whether the cells cannot be the locations of the servers: a row is for all other clients, or one server
    /// has several locations.
    fn lists_clients(&self) -> bool {
        let mut by_target = HashMap::new();
        self.rows.iter().filter(|row| !row.clients.is_empty()).any(|row| {
            let targets: Vec<String> =
                row.endpoints.iter().map(|endpoint| endpoint.target.to_string()).collect();
            let is_repeated = *by_target.entry(targets).or_insert(&row.clients) != &row.clients;
            let valid: Vec<_> =
                locations(&row.clients).flatten().map(|(selector, _)| selector).collect();
            is_repeated || valid.len() > 1 || valid.contains(&geo::Selector::Anywhere)
        })
    }
}
