//! The settings that keep the meaning that they had before an upgrade.

use gslb_model::Config;
use gslb_model::text::abbreviated_list;
use gslb_state::legacy::{OldSettings, pools_that_count_addresses};
use serde::{Deserialize, Serialize};

/// The pools and limits that existed before format generation 15 and have not been edited since.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct OldMeaning {
    /// The pools in which `partial_weight` acts only between regions that the policy ranks equally.
    pub partial_weight: Vec<String>,
    /// The regions whose `limits.connections` counts the connections to HAProxy's backend, not client connections.
    pub connection_limits: Vec<String>,
    /// The pools in which each address behind a host name counts as an endpoint.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_names: Vec<String>,
}

impl OldMeaning {
    /// Returns `None` if no object has the old meaning.
    pub fn new(old: &OldSettings, config: &Config) -> Option<Self> {
        if *old == OldSettings::default() {
            return None;
        }
        let pools = old.pools.iter().filter_map(|id| config.pools.get(id));
        let with_host_names = &old.pools & &pools_that_count_addresses(config);
        let found = Self {
            partial_weight: pools
                .filter(|pool| pool.partial_weight)
                .map(|pool| pool.id.to_string())
                .collect(),
            host_names: with_host_names.iter().map(ToString::to_string).collect(),
            connection_limits: old.regions.iter().map(ToString::to_string).collect(),
        };
        (found != Self::default()).then_some(found)
    }

    /// Returns one note for each setting, which names at most `listed_max` objects and explains how to switch them.
    pub fn describe(&self, listed_max: usize) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some(pools) = Self::list("pool", &self.partial_weight, listed_max) {
            let note = format!(
                "partial_weight keeps its old meaning in {pools}: it acts only between regions that the policy \
                 ranks equally. After any edit of a pool, or once the upgrade is finished, it acts under every policy."
            );
            notes.push(note);
        }
        if let Some(regions) = Self::list("region", &self.connection_limits, listed_max) {
            let note = format!(
                "limits.connections keeps its old meaning in {regions}: it counts the connections to HAProxy's \
                 backend. After any edit of the limit, or once the upgrade is finished, it counts client \
                 connections, idle ones included."
            );
            notes.push(note);
        }
        if let Some(pools) = Self::list("pool", &self.host_names, listed_max) {
            let note = format!(
                "host names keep their old meaning in {pools}: each address counts as an endpoint for min_healthy \
                 and weights. After any edit of a pool, or once the upgrade is finished, a host name counts once, \
                 as it does in this status."
            );
            notes.push(note);
        }
        notes
    }

    /// Formats IDs as in `pools a, b and 3 more`. Returns `None` if there are none.
    pub fn list(noun: &str, ids: &[String], listed_max: usize) -> Option<String> {
        let plural = if ids.len() == 1 { "" } else { "s" };
        (!ids.is_empty()).then(|| format!("{noun}{plural} {}", abbreviated_list(ids, listed_max)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_list_a_limited_number_of_objects() {
        assert_eq!(OldMeaning::new(&OldSettings::default(), &Config::default()), None);
        let old = OldMeaning {
            partial_weight: ["a", "b", "c"].map(String::from).into(),
            connection_limits: vec!["fra".to_owned()],
            host_names: vec!["lb".to_owned()],
        };
        let notes = old.describe(2);
        assert!(notes[0].contains(" in pools a, b and 1 more: "), "{notes:?}");
        assert!(notes[1].contains(" in region fra: "), "{notes:?}");
        assert!(notes[2].starts_with("host names keep their old meaning in pool lb: "));
        assert!(old.describe(3)[0].contains(" in pools a, b, c: "));
    }
}
