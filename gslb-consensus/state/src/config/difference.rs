//! The per-object difference between two configurations, excluding zones.

use super::changes::{Changes, Objects};
use gslb_model::Config;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The changes that turn one configuration into another. The encoding is stored in the log and may change only with a
/// new format generation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Difference {
    /// The objects to remove. All custom prefixes count as one object.
    removed: Objects,
    /// The objects to add or replace.
    set: Config,
}

impl Difference {
    /// Computes the difference from `old` to `new`, ignoring zones. Returns `None` if there is no difference.
    pub(super) fn new(old: &Config, new: &Config) -> Option<Self> {
        let mut changes = Changes::new(old, new);
        changes.leave_out_zones();
        if changes.all().into_iter().all(|objects| objects.len() == 0) {
            return None;
        }
        let mut set = changes.added.extract_from(new);
        changes.changed.copy(new, &mut set);
        let mut removed = changes.removed;
        removed.places = changes.changed.places;
        Some(Self { removed, set })
    }

    pub(super) fn apply_to(self, config: &mut Config) {
        fn set<K: Ord, V>(set: BTreeMap<K, Arc<V>>, config: &mut BTreeMap<K, Arc<V>>) {
            set.into_iter().for_each(|(key, object)| drop(config.insert(key, object)));
        }
        let Self { removed, set: new } = self;
        removed.copy(&Config::default(), config);
        set(new.regions, &mut config.regions);
        set(new.monitors, &mut config.monitors);
        set((*new.pools).clone(), &mut config.pools);
        set(new.policies, &mut config.policies);
        set((*new.names).clone(), &mut config.names);
        if !new.places.is_empty() {
            config.places = new.places;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::delta::{apply_delta, delta, delta_by_object};
    use gslb_model::document;
    use gslb_test_traffic::TrafficFile;

    /// Builds a configuration whose steered names all use one pool. `more` is inserted before the names.
    fn config(names: impl IntoIterator<Item = u32>, more: &str) -> Config {
        let mut file = TrafficFile::default();
        file.zone("a.example")
            .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
        file.region("fra");
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.raw(more);
        for name in names {
            file.name(format!("n{name}.a.example"), "web");
        }
        document::read(&file.finish(), None, &|_| Err(String::new())).unwrap()
    }

    #[test]
    fn difference_contains_only_changed_objects() {
        let region = "[[regions]]\nid = \"iad\"\n";
        let monitor = "[[monitors]]\nid = \"m\"\nkind = \"icmp\"\n";
        let policy = "[[policies]]\nid = \"p\"\nfilters = [{ kind = \"weighted\" }]\n";
        let place = "[[places]]\nprefix = \"10.0.0.0/8\"\ncountry = \"DE\"\n";
        let all = [
            Config::default(),
            config(0..900, ""),
            config(0..901, ""),
            config(1..900, &[region, monitor].concat()),
            config(0..900, &[region, policy, place].concat()),
            config(0..900, &place.replace("DE", "FR")),
        ];
        for old in &all {
            for new in &all {
                let bytes = delta_by_object(old, new);
                let read = apply_delta(old, bytes.chunks(7)).unwrap();
                assert_eq!(read, *new);
                assert_eq!(bytes.is_empty(), old == new);
                assert_eq!(apply_delta(old, delta(old, new).chunks(7)).unwrap(), read);
                let is_small = old.names.is_empty() || new.names.is_empty() || bytes.len() < 600;
                assert!(is_small, "{} bytes", bytes.len());
            }
        }
    }

    #[test]
    fn the_bytes_of_a_difference_are_golden() {
        let bytes = delta_by_object(&config(0..2, ""), &config(1..3, ""));
        let golden = concat!(
            r"\x04t\x00\x00\x00\x00\x00\x00\x00\x00\x01\rn0.a.example.\x00\x00\x02{}\x02{}\x02{}\x02{}",
            r#"N{\"n2.a.example.\":{\"name\":\"n2.a.example.\",\"pool\":\"web\",\"policy\":null,\"ttl\":30}}\x02[]"#
        );
        assert_eq!(bytes.escape_ascii().to_string(), golden);
    }
}
