//! The configurations that format generations 1 and 2 could encode, but refused.

use crate::{OldFeature, State};
use gslb_model::zone::hidden_records;
use gslb_model::{Config, Faults, Pool};

impl State {
    /// Returns the errors that only these generations find in a configuration.
    pub(crate) fn errors_before_generation_13(&self, config: &Config) -> Faults {
        let mut errors = Faults::default();
        if self.has(OldFeature::MixedFamilies) {
            return errors;
        }
        for (path, cut) in config.zones.values().flat_map(|zone| hidden_records(zone)) {
            let message = format!(
                "{cut} is delegated: records beside NS, DS and glue can stand there once every node runs a version \
                 that keeps them"
            );
            errors.add(path, message);
        }
        for pool in config.pools.values() {
            add_missing_families(pool, &mut errors);
        }
        errors
    }
}

/// Reports each region that lacks an address family, if another region of the same pool has that family.
fn add_missing_families(pool: &Pool, errors: &mut Faults) {
    let all = pool.families(None);
    for region in pool.regions() {
        let here = pool.families(Some(region));
        let missing = [(all.v4 && !here.v4, "IPv4"), (all.v6 && !here.v6, "IPv6")];
        for (_, family) in missing.iter().filter(|(is_missing, _)| *is_missing) {
            let message = format!(
                "region {region} has no {family} endpoint but other regions have: possible once every node runs the \
                 new version"
            );
            errors.add(format!("pools[{}]", pool.id), message);
        }
    }
}
