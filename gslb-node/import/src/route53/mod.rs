//! Amazon Route 53: what the AWS command line prints, and exports of cli53.
//!
//! ```text
//! json, cli53 --> record sets, health checks --[tree: follows aliases]--> routing tree --[flatten]--> steered name
//! ```

mod cli53;
mod flatten;
mod health;
mod json;
mod record_set;
mod tree;

use crate::{Draft, Input, Origin};
use geo::Prefix;
use gslb_model::{DnsName, Fault};
use health::HealthCheck;
use record_set::{Data, RecordSet, Routing};
use std::collections::{BTreeMap, HashMap};

/// What all files say together.
#[derive(Default)]
struct Account {
    /// By name and type.
    sets: BTreeMap<(DnsName, String), Vec<RecordSet>>,
    checks: HashMap<String, HealthCheck>,
    /// By the name of their location.
    blocks: HashMap<String, Vec<Prefix>>,
}

pub(crate) fn read(input: &Input<'_>, draft: &mut Draft) -> Result<(), Fault> {
    let (mut account, mut sets) = (Account::default(), Vec::new());
    for text in input.texts(&[".json", ".yaml", ".yml", ".zone", ".txt", ".bind"])? {
        match json::documents(&text)? {
            Some(documents) => json::read(&text, &documents, &mut account, &mut sets, draft)?,
            None => sets.extend(cli53::read(&text, draft)?),
        }
    }
    input.options.zones.iter().for_each(|apex| draft.zone(apex));
    sets.iter().filter(|set| set.rtype == "SOA").for_each(|set| draft.zone(&set.name));
    guess_zones(&sets, draft);
    sets.into_iter().for_each(|set| account.add(set, draft));
    for sets in account.sets.values() {
        account.carry_over(sets, draft);
    }
    Ok(())
}

/// An export that was filtered has no SOA record. Its zone is taken to be the last two labels of its names.
fn guess_zones(sets: &[RecordSet], draft: &mut Draft) {
    for set in sets {
        let above = std::iter::successors(Some(set.name.clone()), DnsName::parent);
        let apex = above.take_while(|name| name.depth() >= 2).last();
        if let Some(apex) = apex.filter(|_| draft.zone_of(&set.name).is_none()) {
            draft.zone(&apex);
            let why = "the files have no SOA record for it: export the whole zone, or name it with --zone";
            draft.guess(&Origin::of(format!("zone {apex}")), why);
        }
    }
}

impl Account {
    fn add(&mut self, set: RecordSet, draft: &mut Draft) {
        // A delegation and the apex of the zone below it have NS records of the same name.
        let is_twin =
            |of: &&RecordSet| of.id == set.id && (of.rtype != "NS" || of.zone == set.zone);
        let others = self.sets.entry((set.name.clone(), set.rtype.clone())).or_default();
        match others.iter().find(is_twin) {
            None => others.push(set),
            Some(first) if first.data == set.data => {}
            Some(_) => draft.left_out(
                &set.origin,
                "an earlier file has other data for it; a private zone of the same name needs a cluster of its own",
            ),
        }
    }

    /// The record sets of one name and type.
    fn carry_over(&self, sets: &[RecordSet], draft: &mut Draft) {
        let Some(first) = sets.first() else { return };
        if let Some(plain) = self.plain(first) {
            let own = sets.iter().map(|set| {
                (set, if set.id == first.id && set.zone == first.zone { plain } else { set })
            });
            return own.for_each(|(set, source)| add_records(set, source, draft));
        }
        if ["A", "AAAA", "CNAME"].contains(&first.rtype.as_str()) {
            return match tree::Tree::of(self, sets, draft) {
                Ok(tree) => flatten::add(&tree, first, draft),
                Err(why) => draft.left_out(&first.origin, why),
            };
        }
        let usual = sets.iter().rev().max_by_key(|set| set.routing.preference()).unwrap_or(first);
        let source = match &usual.data {
            Data::Values(_) => Some(usual),
            Data::Alias { target, .. } => {
                self.simple(target, &usual.rtype).and_then(|of| self.plain(of))
            }
        };
        let Some(source) = source else {
            return draft
                .left_out(&first.origin, "its alias target has no plain records in these files");
        };
        add_records(usual, source, draft);
        for set in sets.iter().filter(|set| set.id != usual.id) {
            match set.routing {
                Routing::Multivalue => add_records(set, set, draft),
                _ => draft.left_out(&set.origin, format!(
                    "the record set {:?}: only addresses and aliases are steered, so all clients get {:?}", set.id, usual.id
                )),
            }
        }
    }

    fn simple(&self, name: &DnsName, rtype: &str) -> Option<&RecordSet> {
        self.sets.get(&(name.clone(), rtype.to_owned()))?.first()
    }

    /// The set whose values all clients get: this one, or the one at the end of its aliases.
    fn plain<'a>(&'a self, set: &'a RecordSet) -> Option<&'a RecordSet> {
        let next = |set: &&'a RecordSet| match &set.data {
            Data::Alias { target, .. } => self.simple(target, &set.rtype),
            Data::Values(_) => None,
        };
        let chain = std::iter::successors(Some(set), next).take(tree::DEPTH_MAX);
        chain
            .take_while(|of| of.routing == Routing::Simple)
            .find(|of| matches!(of.data, Data::Values(_)))
    }
}

/// Gives the name of `set` the values of `source`.
fn add_records(set: &RecordSet, source: &RecordSet, draft: &mut Draft) {
    let zone = set.zone.clone().filter(|zone| set.name.is_in(zone));
    let (Some(apex), Data::Values(values)) =
        (zone.or_else(|| draft.zone_of(&set.name)), &source.data)
    else {
        return draft.left_out(&set.origin, "it is in none of the zones");
    };
    if set.name != source.name {
        draft
            .guess(&set.origin, "an alias of plain records became a copy: change both from now on");
    }
    for value in values {
        let ttl = source.ttl.unwrap_or(record_set::ALIAS_TTL);
        draft.record(&set.origin, &apex, &set.name, ttl, &format!("{} {value}", set.rtype));
    }
}

#[cfg(test)]
mod tests;
