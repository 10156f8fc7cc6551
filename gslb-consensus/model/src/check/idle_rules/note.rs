//! Describes why rules cannot act, and the form that works.

use crate::document::write::{region_key, region_list};
use crate::filter::Filter;
use crate::id::{PoolId, RegionId};
use crate::text::abbreviated_list;
use std::collections::BTreeSet;

/// Maximum number of rules, pools or regions that a note names.
const LISTED_MAX: usize = 5;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Cause<'c> {
    /// The earlier filter with this keyword selects among the tied regions.
    AfterSelection(&'static str),
    /// The earlier filter with this keyword leaves no regions tied.
    AfterFullOrder(&'static str),
    /// No pool of the policy has these regions.
    NoEndpoint(Vec<&'c RegionId>),
    /// The fence forbids these regions for the clients.
    Fenced(Vec<&'c RegionId>),
    /// These regions make up whole pools of a name, and filters do not choose between pools.
    OtherPool(Vec<&'c RegionId>),
    /// These regions have the weight 0, which puts them last after all filters.
    Standby(Vec<&'c RegionId>),
}

/// The rules of one filter that have the same cause.
#[derive(Default)]
pub(super) struct Affected<'c> {
    pub(super) clients: BTreeSet<String>,
    /// For standbys, their pools and the regions that get the clients instead.
    pub(super) pools: BTreeSet<&'c PoolId>,
    pub(super) active_regions: BTreeSet<&'c RegionId>,
}

impl Cause<'_> {
    /// Returns the text of the note. `next` is the filter after `filter`.
    pub(super) fn describe(
        &self,
        filter: &Filter,
        next: Option<&Filter>,
        affected: &Affected<'_>,
    ) -> String {
        let keyword = filter.keyword();
        let clients = abbreviated_list(&affected.clients, LISTED_MAX);
        let rule = match filter {
            Filter::Failover(_) => "the `failover` order".to_owned(),
            _ => format!("the `{keyword}` rule for {clients}"),
        };

        match self {
            Self::AfterSelection(earlier) => format!(
                "the `{keyword}` filter has no effect, because `{earlier}` has already selected the regions. Put it \
                 before `{earlier}`"
            ),
            Self::AfterFullOrder(earlier) => format!(
                "the `{keyword}` rules have no effect, because the `{earlier}` filter before them leaves no regions \
                 tied. Put them before that filter"
            ),
            Self::NoEndpoint(regions) => format!(
                "{rule} has no effect, because no pool with this policy has an endpoint in {}. Add an endpoint there, \
                 or list another region",
                listed(regions)
            ),
            Self::Fenced(regions) => format!(
                "{rule} has no effect, because the `fence` forbids {} for these clients. Add the region to their \
                 fence, or list another region",
                listed(regions)
            ),
            Self::OtherPool(regions) => format!(
                "{rule} has no effect, because filters choose between the regions of one pool, not between pools. Put \
                 {} into one pool with the other regions, or select its pool with `sources`",
                listed(regions)
            ),
            Self::Standby(regions) => format!(
                "{rule} cannot send clients to {}, which has the weight 0 in pool {}: {}. {}",
                listed(regions),
                abbreviated_list(&affected.pools, LISTED_MAX),
                match filter {
                    Filter::Weights(_) => "the rule only multiplies that weight".to_owned(),
                    _ => format!("they get {} only as a standby", listed(regions)),
                },
                standby_advice(filter, next, regions, affected),
            ),
        }
    }
}

/// Returns the form in which only the clients of a rule get the regions that are now `standbys`.
fn standby_advice(
    filter: &Filter,
    next: Option<&Filter>,
    standbys: &[&RegionId],
    affected: &Affected<'_>,
) -> String {
    let regions = listed(standbys);
    let others = affected.active_regions.iter().copied().filter(|id| !standbys.contains(id));
    let barrier = match (filter, next) {
        (Filter::Failover(_), _) => {
            return format!(
                "To prefer {regions}, give it a weight above 0; otherwise list it last"
            );
        }
        (Filter::Weights(_), _) => {
            format!(
                "set {} in their rule, add the rule {{ clients = \"*\", weights = {{ {} }} }}",
                zero_weights(others),
                zero_weights(standbys.iter().copied())
            )
        }
        (_, Some(Filter::Failover(_))) => "keep it last in the `failover` filter".to_owned(),
        _ => {
            format!(
                "add {{ kind = \"failover\", tiers = [{{ regions = [{}] }}] }} directly after the `{}` filter",
                region_list(others),
                filter.keyword()
            )
        }
    };
    format!(
        "To send only these clients to {regions}, {barrier}, and give {regions} a weight above 0"
    )
}

fn zero_weights<'r>(regions: impl Iterator<Item = &'r RegionId>) -> String {
    let weights = regions.map(|region| format!("{} = 0", region_key(region)));
    Vec::from_iter(weights).join(", ")
}

fn listed(regions: &[&RegionId]) -> String {
    abbreviated_list(regions, LISTED_MAX)
}
