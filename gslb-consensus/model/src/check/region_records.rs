//! Checks the per-region records of a steered name.

use crate::error::Faults;
use crate::traffic::pool::Pool;
use crate::traffic::region_records::RecordData;
use crate::traffic::steered::SteeredName;
use crate::zone::type_number;

/// Reports per-region records that do not match the pool's regions or that conflict with static records. `static_types`
/// are the zone's record types at the name.
pub(super) fn check(name: &SteeredName, pool: &Pool, here: &[u16], faults: &mut Faults) {
    for (word, data) in &name.records {
        let path = || format!("names[{}].records", name.name);
        if type_number(word).is_some_and(|rtype| here.contains(&rtype)) {
            let what =
                format!("the zone has a static {word} record at this name: one or the other");
            faults.add(path(), what);
        }
        let RecordData::Own(regions) = data else { continue };
        let served = pool.regions();
        for region in served.iter().filter(|region| !regions.contains_key(**region)) {
            faults.add(path(), format!("{word} has nothing for region {region}"));
        }
        for region in regions.keys().filter(|region| !served.contains(region)) {
            faults.add(path(), format!("pool {} has no region {region}", pool.id));
        }
    }
}
