//! Reads steered names.

use super::input::Fields;
use super::read::insert;
use crate::filter::subnet::Network;
use crate::limits;
use crate::traffic::region_records;
use crate::traffic::steered::SteeredName;
use crate::{DnsName, Fault, PoolEntry};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

const POOL_WEIGHT_DEFAULT: u16 = 100;

/// Reads the names, and returns advice on them.
pub(super) fn names(
    tables: &[Fields<'_, '_>],
    names: &mut BTreeMap<DnsName, Arc<SteeredName>>,
) -> Vec<Fault> {
    let mut notes = Vec::new();
    // Names declared with `same_as`, each with its table and the name that it refers to.
    let mut references: BTreeMap<DnsName, (&Fields<'_, '_>, DnsName)> = BTreeMap::new();
    for fields in tables {
        if !fields.has("same_as") {
            let name = read_name(fields, &mut notes);
            insert(names, fields, "name", name.map(|name| (name.name.clone(), name)));
            continue;
        }
        for key in
            ["pool", "pools", "policy", "single_site"].into_iter().filter(|key| fields.has(key))
        {
            fields.error(key, "a name has either this or `same_as`");
        }
        if let (Some(name), Some(other)) = (fields.required("name"), fields.required("same_as"))
            && references.insert(name, (fields, other)).is_some()
        {
            fields.error("name", "this name is declared twice");
        }
    }
    for (name, (fields, first)) in &references {
        let mut end = first;
        // Bound the loop. A `same_as` chain with more steps than there are `same_as` names must be a cycle.
        for _ in 0..references.len() {
            let Some((_, next)) = references.get(end) else { break };
            end = next;
        }
        let has_own = fields.has("ttl") || fields.has("ttl_min");
        let found = names.get(end).map(|other| {
            let (ttl, ttl_min) = if has_own { ttls(fields) } else { (other.ttl, other.ttl_min) };
            SteeredName { name: name.clone(), ttl, ttl_min, ..(**other).clone() }
        });
        if references.contains_key(end) {
            fields.error(
                "same_as",
                format!("`same_as` forms a cycle: {first} refers back to {name}"),
            );
        } else if found.is_none() {
            fields.error("same_as", format!("{end} is not a steered name"));
        }
        insert(names, fields, "name", found.map(|found| (name.clone(), found)));
    }
    notes
}

fn read_name(fields: &Fields<'_, '_>, notes: &mut Vec<Fault>) -> Option<SteeredName> {
    let mut unweighted = Vec::new();
    let (name, pools) = (fields.required("name"), pools(fields, &mut unweighted));
    let policy = fields.parsed("policy");
    let (ttl, ttl_min) = ttls(fields);
    let records = region_records::read(fields);
    let single_site = fields.flag("single_site", false);
    let plain = SteeredName::new(name?, pools.first()?.pool.clone(), policy, ttl);
    let name = SteeredName { ttl_min, records, single_site, ..plain }.with_pools(pools)?;
    for group in
        name.groups().iter().filter(|it| !it.entries.iter().all(|entry| unweighted.contains(entry)))
    {
        let sum: u32 = group.entries.iter().map(|entry| u32::from(entry.weight)).sum();
        for PoolEntry { pool, weight, .. } in
            group.entries.iter().filter(|entry| unweighted.contains(entry))
        {
            let percent = u32::from(*weight) * 100 / sum;
            let message = format!(
                "pool {pool} has no `weight`, unlike the pools beside it: the default of {weight} gives it {percent} % of the answers"
            );
            notes.push(Fault::new(format!("names[{}]", name.name), message));
        }
    }
    Some(name)
}

/// Reads `pools`, or its short form `pool`. Adds the listed entries without a weight to `unweighted`.
fn pools(fields: &Fields<'_, '_>, unweighted: &mut Vec<PoolEntry>) -> Vec<PoolEntry> {
    if !fields.has("pools") {
        let entry = |pool| PoolEntry { pool, weight: POOL_WEIGHT_DEFAULT, sources: Vec::new() };
        return Vec::from_iter(fields.required("pool").map(entry));
    }
    if fields.has("pool") {
        fields.error("pool", "a name has either `pool` or `pools`");
    }
    let tables = fields.tables("pools", "pool");
    if !(1..=limits::NAME_POOLS_MAX).contains(&tables.len()) {
        let max = limits::NAME_POOLS_MAX;
        fields.error(
            "pools",
            format!("expected 1 to {max} entries, such as {{ pool = \"web\", weight = 95 }}"),
        );
        return Vec::new();
    }
    let read = |table: &Fields<'_, '_>| {
        pool_entry(table)
            .inspect(|entry| unweighted.extend((!table.has("weight")).then(|| entry.clone())))
    };
    tables.iter().filter_map(read).collect()
}

fn pool_entry(fields: &Fields<'_, '_>) -> Option<PoolEntry> {
    let pool = fields.required("pool");
    let weight = fields.number("weight", 0, limits::WEIGHT_MAX.into(), POOL_WEIGHT_DEFAULT.into());
    let sources: BTreeSet<_> = fields.list("sources").into_iter().map(|Network(it)| it).collect();
    // An empty list, for example from a template, must not open a private pool to everybody.
    if fields.has("sources") && sources.is_empty() && !fields.has_errors() {
        fields.error(
            "sources",
            "list at least one prefix, or omit `sources` to serve all other clients",
        );
    }
    if sources.len() > limits::SOURCES_MAX {
        fields.error(
            "sources",
            format!("an entry can have at most {} prefixes", limits::SOURCES_MAX),
        );
    }
    fields.finish();
    Some(PoolEntry { pool: pool?, weight: weight as u16, sources: sources.into_iter().collect() })
}

/// Reads `ttl` and `ttl_min`. `ttl_min` is the shorter TTL that applies while the answer may change soon.
fn ttls(fields: &Fields<'_, '_>) -> (u32, Option<u32>) {
    let (min, max) = (i64::from(limits::TTL_MIN), i64::from(limits::TTL_MAX));
    let ttl = fields.seconds("ttl", min, max, i64::from(limits::TTL_DEFAULT)) as u32;
    let (max_ttl_min, default) = (i64::from(ttl), i64::from(limits::TTL_FLOOR_DEFAULT.min(ttl)));
    let has_own = fields.has("ttl_min");
    let ttl_min = fields.seconds("ttl_min", min, max_ttl_min, default) as u32;
    (ttl, has_own.then_some(ttl_min))
}

#[cfg(test)]
mod tests {
    use crate::document::{read, write};
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn same_as_copies_another_name() {
        let text = |more: &str| {
            let mut file = TrafficFile::default();
            file.zone("a.example")
                .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
            file.region("fra");
            file.pool("web");
            file.endpoint("f", "fra").address("192.0.2.1");
            file.raw(more);
            file.name("www.a.example", "web").ttl(45);
            file.finish()
        };
        let read = |more: &str| read(&text(more), None, &|_| Err(String::new()));
        let same = |name: &str, other: &str| {
            format!("[[names]]\nname = \"{name}.a.example\"\nsame_as = \"{other}.a.example\"\n")
        };
        let config = read(&(same("shop", "api") + &same("api", "WWW"))).unwrap();
        assert_eq!(config.names.len(), 3);
        assert!(config.names.values().all(|name| name.pool.as_str() == "web" && name.ttl == 45));
        assert!(!write(&config).contains("same_as"));
        for (more, expected) in [
            (same("shop", "api"), "api.a.example. is not a steered name"),
            (same("shop", "shop"), "shop.a.example. refers back to shop.a.example."),
            (same("shop", "api") + &same("api", "shop"), "forms a cycle"),
            (same("shop", "www") + "pool = \"web\"\n", "either this or `same_as`"),
        ] {
            let errors = read(&more).unwrap_err().to_string();
            assert!(errors.contains(expected), "{more}: {errors}");
        }
    }
}
