//! The sites whose loss would lose the quorum. `cluster init`, `status` and `doctor` report them.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A site that has so many voters that the other voters are not a majority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CriticalSite {
    /// The name of the site.
    pub site: String,
    /// The number of voters at the site.
    pub voters: usize,
    /// The number of voters in the cluster.
    pub cluster_voters: usize,
}

impl CriticalSite {
    pub const ADVICE: &str = "keep fewer than half of the voters at each site; with two sites, run the same number of \
                              voters at both, and a witness at a third location (gslbctl node add --witness)";

    /// Returns the critical sites, given the site of each voter. An empty name is an unknown site, which is never
    /// reported.
    pub fn find<'s>(sites_of_voters: impl IntoIterator<Item = &'s str>) -> Vec<Self> {
        let mut by_site: BTreeMap<&str, usize> = BTreeMap::new();
        for site in sites_of_voters {
            *by_site.entry(site).or_default() += 1;
        }
        let cluster_voters: usize = by_site.values().sum();
        by_site
            .into_iter()
            .filter(|(site, voters)| !site.is_empty() && voters * 2 >= cluster_voters)
            .map(|(site, voters)| Self { site: site.to_owned(), voters, cluster_voters })
            .collect()
    }

    /// Describes the risk. Returns `None` if there are no critical sites.
    pub fn describe(sites: &[Self]) -> Option<String> {
        let each = sites.iter().map(|Self { site, voters, cluster_voters }| {
            format!("site {site} ({voters} of {cluster_voters} voters)")
        });
        let each = each.collect::<Vec<_>>().join(" or ");
        (!sites.is_empty()).then(|| format!("the quorum would be lost with {each}"))
    }

    /// Returns the description followed by the advice, or `None` if there are no critical sites.
    pub fn note(sites: &[Self]) -> Option<String> {
        Some(format!("{}: {}.", Self::describe(sites)?, Self::ADVICE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn site_with_half_of_the_voters_is_critical() {
        let cases: [(&[&str], &[&str]); 8] = [
            (&["a", "b", "c"], &[]),
            (&["a", "a", "b"], &["a"]),
            (&["a", "b"], &["a", "b"]),
            (&["a", "a", "b", "w"], &["a"]),
            (&["a", "a", "b", "b", "w"], &[]),
            (&["a", "b", ""], &[]),
            (&["a", "a", ""], &["a"]),
            (&["", "", ""], &[]),
        ];
        for (voters, expected) in cases {
            let found = CriticalSite::find(voters.iter().copied());
            let names: Vec<&str> = found.iter().map(|critical| critical.site.as_str()).collect();
            assert_eq!(names, expected, "{voters:?}");
        }
        assert_eq!(CriticalSite::note(&[]), None);
        assert_eq!(
            CriticalSite::describe(&CriticalSite::find(["b", "a"])).unwrap(),
            "the quorum would be lost with site a (1 of 2 voters) or site b (1 of 2 voters)"
        );
    }
}
