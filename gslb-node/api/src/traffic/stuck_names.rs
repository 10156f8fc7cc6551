//! Names whose clients stay on a region that is taken out of service, because no other region can serve them.

use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of names, and of pools, mentioned in one sentence.
const SENTENCE_ITEMS_MAX: usize = 3;

/// The answer that clients receive when no other region can serve them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum StillGet {
    /// The addresses of the region that was taken out.
    Region,
    /// The IPv4 addresses of the region that was taken out. IPv6 clients move to another region.
    RegionV4,
    /// The IPv6 addresses of the region that was taken out. IPv4 clients move to another region.
    RegionV6,
    /// No records (NODATA), as configured in the policy.
    Nodata,
    /// SERVFAIL, as configured in the policy.
    Servfail,
}

/// The names in one pool that no other region can serve while their region is out of service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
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
    /// The locations whose clients cannot move because of a `fence` filter. Absent if no client can move.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fenced: Vec<String>,
    /// The command that would switch the names. Absent unless they stay because of `single_site`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub switchover: Option<String>,
    /// Whether the names stay because their pool has `expect = "one"`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_leader: bool,
}

/// The description of all names that stay on one region, for the same reason and with the same answer.
#[derive(Clone, Debug)]
pub struct StayingGroup<'a> {
    /// The first entry of the group.
    pub first: &'a StayingNames,
    /// The answer that the clients get, and the reason.
    pub problem: String,
    /// What to do. It leads up to the command, if there is one.
    pub advice: Option<&'static str>,
    /// The command line that switches the first few pools.
    pub command: Option<String>,
}

impl StayingNames {
    /// Returns whether answers for these names still point to the region that is out of service.
    pub fn are_answered(&self) -> bool {
        !matches!(self.get, StillGet::Nodata | StillGet::Servfail)
    }

    /// Returns whether the names stay because their owner has asked for that.
    pub fn is_by_choice(&self) -> bool {
        self.switchover.is_some() || self.follows_leader
    }

    /// Returns one line for each combination of region and resulting answer, worst first.
    pub fn describe(all: &[Self]) -> Vec<String> {
        Self::groups(all).map(StayingGroup::into_line).collect()
    }

    /// Like [`Self::describe`], but returns the parts of each line.
    pub fn groups(all: &[Self]) -> impl Iterator<Item = StayingGroup<'_>> {
        let mut groups: BTreeMap<_, Vec<&Self>> = BTreeMap::new();
        for entry in all {
            let key = (
                entry.are_answered(),
                entry.get,
                &entry.region,
                !entry.fenced.is_empty(),
                (entry.switchover.is_some(), entry.follows_leader),
            );
            groups.entry(key).or_default().push(entry);
        }
        groups.into_values().filter_map(|entries| StayingGroup::new(&entries))
    }

    /// Returns the sentences of [`Self::describe`] about clients that get no answer.
    pub fn warnings(all: &[Self]) -> Vec<String> {
        Self::describe(&Vec::from_iter(all.iter().filter(|it| !it.are_answered()).cloned()))
    }

    fn describe_pool(&self) -> String {
        // Show names without the trailing dot, as users type them.
        let names = self.names.iter().map(|name| name.strip_suffix('.').unwrap_or(name).to_owned());
        let names = abbreviated_list(names, self.names.len() + self.more, "names");
        if self.fenced.is_empty() {
            return format!("pool {} ({names})", self.pool);
        }
        let places = abbreviated_list(self.fenced.iter().cloned(), self.fenced.len(), "locations");
        format!("pool {} ({names}; {places})", self.pool)
    }
}

impl<'a> StayingGroup<'a> {
    fn new(entries: &[&'a StayingNames]) -> Option<Self> {
        let first = *entries.first()?;
        let region = &first.region;
        let pools = entries.iter().map(|entry| entry.describe_pool());
        let pools = abbreviated_list(pools, entries.len(), "pools");
        let outcome = match first.get {
            StillGet::Region => format!("clients of {pools} stay on {region}"),
            StillGet::RegionV4 => format!("IPv4 clients of {pools} stay on {region}"),
            StillGet::RegionV6 => format!("IPv6 clients of {pools} stay on {region}"),
            StillGet::Nodata => {
                format!("clients of {pools} get no records (NODATA) while {region} is out")
            }
            StillGet::Servfail => format!("clients of {pools} get SERVFAIL while {region} is out"),
        };

        let switchovers = entries.iter().filter_map(|entry| entry.switchover.as_deref());
        let switchovers: BTreeSet<&str> = switchovers.take(SENTENCE_ITEMS_MAX).collect();
        let command = (!switchovers.is_empty()).then(|| Vec::from_iter(switchovers).join("; "));

        let (problem, advice) = if first.follows_leader {
            let advice = "Switch the database itself to move them";
            (format!("{outcome}, which has the leader"), Some(advice))
        } else if command.is_some() {
            (format!("{outcome} because of single_site"), Some("To switch"))
        } else if first.fenced.is_empty() {
            (format!("{outcome}: no other region can take them"), None)
        } else {
            (format!("fenced {outcome}: no other region in their fence can take them"), None)
        };
        Some(Self { first, problem, advice, command })
    }

    fn into_line(self) -> String {
        let problem = self.problem;
        match (self.advice, self.command) {
            (Some(advice), Some(command)) => format!("{problem}. {advice}: {command}"),
            (Some(advice), None) => format!("{problem}. {advice}"),
            (None, _) => problem,
        }
    }
}

/// Joins the first few items with commas, and appends the number of remaining items out of `total`.
fn abbreviated_list(
    items: impl Iterator<Item = String>,
    total: usize,
    plural_noun: &str,
) -> String {
    let first = items.take(SENTENCE_ITEMS_MAX).collect::<Vec<_>>().join(", ");
    match total.saturating_sub(SENTENCE_ITEMS_MAX) {
        0 => first,
        1 => format!("{first} and 1 more {}", plural_noun.trim_end_matches('s')),
        more => format!("{first} and {more} more {plural_noun}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn staying(pool: &str, get: StillGet, names: usize, more: usize) -> StayingNames {
        StayingNames {
            switchover: None,
            follows_leader: false,
            region: "fra".parse().unwrap(),
            pool: pool.parse().unwrap(),
            get,
            names: (0..names).map(|n| format!("n{n}.{pool}.example.")).collect(),
            more,
            fenced: Vec::new(),
        }
    }

    #[test]
    fn description_abbreviates_pools_and_names() {
        let describe = |all: &[StayingNames]| StayingNames::describe(all);
        let one = staying("old", StillGet::Region, 1, 0);
        assert_eq!(
            describe(std::slice::from_ref(&one)),
            ["clients of pool old (n0.old.example) stay on fra: no other region can take them"]
        );
        let many = staying("web", StillGet::RegionV6, 4, 0);
        let lost = staying("api", StillGet::Servfail, 100, 7);
        assert_eq!(
            describe(&[one, many, lost]),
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
            describe(&pools),
            [
                "clients of pool a (n0.a.example), pool b (n0.b.example), pool c (n0.c.example) and 2 more pools stay on \
              fra: no other region can take them"
            ]
        );
    }
}
