//! A traffic file for one zone, which leaves the rest of the configuration unchanged.

use crate::check;
use crate::zone::read::AliasLine;
use crate::{Config, DnsName, Fault};
use std::collections::HashSet;
use std::sync::Arc;

/// Returns the committed configuration with one zone and its steered names replaced by `declared`. Also returns errors
/// for anything else that the file declares.
pub(super) fn merge(committed: &Config, apex: &DnsName, declared: Config) -> (Config, Vec<Fault>) {
    let mut errors = Vec::new();
    let mut refuse = |path: String, message: &str| errors.push(Fault::new(path, message));
    let Config { zones, regions, monitors, pools, policies, names, places } = &declared;
    for (section, is_empty) in [
        ("regions", regions.is_empty()),
        ("monitors", monitors.is_empty()),
        ("pools", pools.is_empty()),
        ("policies", policies.is_empty()),
        ("places", places.is_empty()),
    ] {
        if !is_empty {
            refuse(section.to_owned(), "a file for one zone has only [[zones]] and [[names]]");
        }
    }
    for other in zones.keys().filter(|name| *name != apex) {
        refuse(format!("zones[{other}]"), &format!("this file is for the zone {apex}"));
    }
    if !zones.contains_key(apex) {
        refuse(format!("zones[{apex}]"), "the file does not have this zone");
    }
    let mut merged = committed.clone();
    let is_in_zone = |config: &Config, name: &DnsName| {
        config.zone_of(name).is_some_and(|zone| zone.name == *apex)
    };
    merged.names.retain(|name, _| !is_in_zone(committed, name));
    merged.zones.extend(zones.get(apex).map(|zone| (apex.clone(), Arc::clone(zone))));
    for (name, steered) in names.iter() {
        if !is_in_zone(&merged, name) {
            refuse(format!("names[{name}]"), &format!("this name is not in the zone {apex}"));
        }
        merged.names.insert(name.clone(), Arc::clone(steered));
    }
    (merged, errors)
}

/// Rejects ANAME and ALIAS lines in a single-zone file. Such lines would create endpoints, which are shared by all
/// teams and do not belong to one zone.
pub(super) fn refuse_aliases(aliases: &[(DnsName, AliasLine)]) -> Vec<Fault> {
    let message = "an ANAME or ALIAS line needs a pool of endpoints: declare it in the whole traffic file, and the name here";
    aliases.iter().map(|(apex, _)| Fault::new(format!("zones[{apex}]"), message)).collect()
}

/// Removes the diagnostics that the committed configuration already has.
pub(super) fn remove_existing(committed: &Config, found: [&mut Vec<Fault>; 3]) {
    let known =
        [check::check_new(committed).0, check::warnings(committed), check::notes(committed)]
            .concat();
    let known: HashSet<(String, String)> =
        known.into_iter().map(|error| (error.path, error.message)).collect();
    for errors in found {
        errors.retain(|error| !known.contains(&(error.path.clone(), error.message.clone())));
    }
}

#[cfg(test)]
mod tests {
    use crate::apps::Owners;
    use crate::document::{Base, Extent, read, read_into};
    use crate::{Config, DnsName};
    use gslb_test_traffic::TrafficFile;

    fn no_files(_: &str) -> Result<Vec<u8>, String> {
        Err(String::new())
    }

    fn zone(name: &str, host: &str) -> String {
        let records = "@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53";
        let mut file = TrafficFile::default();
        file.zone(name).records(format!("{records}\n{host} 60 A 192.0.2.9\n"));
        file.finish()
    }

    fn name(name: &str) -> String {
        let mut file = TrafficFile::default();
        file.name(name, "web");
        file.finish()
    }

    #[test]
    fn zone_file_may_declare_only_its_zone() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        let shared = file.finish();
        let shared = shared.as_str();
        let both = [zone("a.example", "h"), zone("b.example", "h")].concat();
        let names = [name("old.a.example"), name("www.b.example")].concat();
        let committed: Config = read(&[shared, &both, &names].concat(), None, &no_files).unwrap();
        let apex: DnsName = "a.example".parse().unwrap();
        let base =
            Base { config: &committed, owners: &Owners::default(), extent: Extent::OneZone(&apex) };
        let read = |text: &str| read_into(text, None, &no_files, base);
        let next = read(&(zone("a.example", "new") + &name("www.a.example"))).unwrap().config;
        let names: Vec<String> = next.names.keys().map(ToString::to_string).collect();
        assert_eq!(names, ["www.a.example.", "www.b.example."]);
        assert_eq!((next.zones.len(), &next.pools), (2, &committed.pools));
        let own = zone("a.example", "new");
        for (more, reason) in [
            (shared, "has only [[zones]] and [[names]]"),
            (&zone("b.example", "x"), "this file is for the zone a.example."),
            (&name("x.b.example"), "is not in the zone a.example."),
            (&name("x.a.example").replace("web", "wep"), "there is no pool wep"),
        ] {
            let error = read(&(own.clone() + more)).unwrap_err().to_string();
            assert!(error.contains(reason), "{error}");
        }
        let alias = own.replace("new 60 A 192.0.2.9", "@ 60 ALIAS lb.example.net.");
        assert!(
            read(&alias).unwrap_err().to_string().contains("an ANAME or ALIAS line needs a pool")
        );
        assert!(read(&name("x.a.example")).unwrap_err().to_string().contains("does not have this"));
    }
}
