//! Names that no other region can take over from a region that is taken out of service.

use gslb_model::{PoolId, RegionId};
use gslb_state::safety::{StillGet, StuckNames};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum number of names listed for each pool.
const LISTED: usize = 100;
/// Maximum number of names, and of pools, mentioned in one sentence.
const TOLD: usize = 3;

/// The names in a pool that no other region can take over from a region that is taken out of service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StayingNames {
    /// The region that is out of service.
    pub region: RegionId,
    /// The ID of the pool.
    pub pool: PoolId,
    /// The answer that clients get for these names.
    pub get: StillGet,
    /// The first 100 affected names.
    pub names: Vec<String>,
    /// The number of further affected names that are not listed.
    pub more: usize,
}

impl StayingNames {
    pub fn new(of: &StuckNames<'_>) -> Self {
        Self {
            region: of.region.clone(),
            pool: of.pool.clone(),
            get: of.get,
            names: of.names.iter().take(LISTED).map(ToString::to_string).collect(),
            more: of.names.len().saturating_sub(LISTED),
        }
    }

    /// Returns whether answers for these names still point to the region that is out of service.
    pub fn are_answered(&self) -> bool {
        !matches!(self.get, StillGet::Nodata | StillGet::Servfail)
    }

    /// Returns one sentence for each combination of region and resulting answer, worst first.
    pub fn in_words(all: &[Self]) -> Vec<String> {
        let mut groups: BTreeMap<_, Vec<&Self>> = BTreeMap::new();
        for of in all {
            groups.entry((of.are_answered(), of.get, &of.region)).or_default().push(of);
        }
        let told = groups.into_iter().map(|((_, get, region), of)| {
            let pools = listed(of.iter().map(|of| of.pool_in_words()), of.len(), "pools");
            let what = match get {
                StillGet::Region => format!("clients of {pools} stay on {region}"),
                StillGet::RegionV4 => format!("IPv4 clients of {pools} stay on {region}"),
                StillGet::RegionV6 => format!("IPv6 clients of {pools} stay on {region}"),
                StillGet::Nodata => {
                    format!("clients of {pools} get no records (NODATA) while {region} is out")
                }
                StillGet::Servfail => {
                    format!("clients of {pools} get SERVFAIL while {region} is out")
                }
            };
            format!("{what}: no other region can take them")
        });
        told.collect()
    }

    fn pool_in_words(&self) -> String {
        // Show names without the trailing dot, as users type them.
        let names = self.names.iter().map(|name| name.strip_suffix('.').unwrap_or(name).to_owned());
        let names = listed(names, self.names.len() + self.more, "names");
        format!("pool {} ({names})", self.pool)
    }
}

/// Joins the first few items with commas, and appends the number of remaining items out of `total`.
fn listed(things: impl Iterator<Item = String>, all: usize, what: &str) -> String {
    let first = things.take(TOLD).collect::<Vec<_>>().join(", ");
    match all.saturating_sub(TOLD) {
        0 => first,
        1 => format!("{first} and 1 more {}", what.trim_end_matches('s')),
        more => format!("{first} and {more} more {what}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn staying(pool: &str, get: StillGet, names: usize, more: usize) -> StayingNames {
        StayingNames {
            region: "fra".parse().unwrap(),
            pool: pool.parse().unwrap(),
            get,
            names: (0..names).map(|n| format!("n{n}.{pool}.example.")).collect(),
            more,
        }
    }

    #[test]
    fn pools_and_names_that_stay_are_named_a_few_of_each() {
        let told = |all: &[StayingNames]| StayingNames::in_words(all);
        let one = staying("old", StillGet::Region, 1, 0);
        assert_eq!(
            told(std::slice::from_ref(&one)),
            ["clients of pool old (n0.old.example) stay on fra: no other region can take them"]
        );
        let many = staying("web", StillGet::RegionV6, 4, 0);
        let lost = staying("api", StillGet::Servfail, 100, 7);
        assert_eq!(
            told(&[one, many, lost]),
            [
                "clients of pool api (n0.api.example, n1.api.example, n2.api.example and 104 more names) get SERVFAIL \
                 while fra is out: no other region can take them",
                "clients of pool old (n0.old.example) stay on fra: no other region can take them",
                "IPv6 clients of pool web (n0.web.example, n1.web.example, n2.web.example and 1 more name) stay on fra: \
                 no other region can take them",
            ]
        );
        let pools = ["a", "b", "c", "d", "e"].map(|pool| staying(pool, StillGet::Region, 1, 0));
        assert_eq!(
            told(&pools),
            [
                "clients of pool a (n0.a.example), pool b (n0.b.example), pool c (n0.c.example) and 2 more pools stay on \
              fra: no other region can take them"
            ]
        );
    }
}
