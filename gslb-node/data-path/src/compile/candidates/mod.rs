//! The one decision per name. It sees every candidate of the name, across its pools, nested names and fallback.
//!
//! ```text
//! state --[facts]--> Facts, one for each address --[judge, exceptions]--> Treatment, one for each address
//!                      ^                                                     |
//!     the result of a nested name                                        [rulings]--> a view of each pool --> Lineup
//! ```
//!
//! `evaluation` runs these stages. The facts never change, and the judge reads nothing else. The decision is repeated
//! for each continent that cannot reach a candidate. Such a decision is a *detour*.
//!
//! For each client, `steer` then chooses among the pools by the ranks of the manual ([`crate::steer::Preference`]),
//! which `PoolView::offer` in `compile/pool/families.rs` assigns. Within a pool, it chooses by the status of the
//! regions and the tiers of the policy. The compiler, `explain` and all predictions start from [`Group::lineup`].
//! Reports read [`Group::causes`].

mod candidate;
mod cause;
mod evaluation;
mod exceptions;
mod facts;
mod ipv6_denial;
mod judge;
mod lineup;
mod rulings;

pub use cause::{Cause, Causes, Reason};
pub(in crate::compile) use evaluation::Views;
pub use lineup::{Contender, Lineup};

use super::Group;
use super::pool::rulings::Rulings;
use evaluation::Evaluation;
use facts::{Role, UsedPool};
use geo::Continent;
use gslb_model::{Pool, PoolId};
use gslb_state::State;

impl<'s> Group<'s> {
    /// Decides how the names of this group use their pools. Returns `None` if a pool does not exist.
    pub fn lineup(self, state: &'s State) -> Option<Lineup> {
        self.lineup_with(state, &mut Views::default())
    }

    /// Like [`Self::lineup`], but shares equal views with other groups. The result includes a detour for each continent
    /// with a broken or recovering path.
    pub(in crate::compile) fn lineup_with(
        self,
        state: &'s State,
        views: &mut Views,
    ) -> Option<Lineup> {
        // The decision without a continent also finds the continents that need their own.
        let mut evaluation = Evaluation::new(state, views);
        let mut lineup = evaluation.decide(self, self.is_resolved)?.lineup;

        for continent in std::mem::take(&mut evaluation.detours) {
            evaluation.continent = Some(continent);
            let detour = evaluation.decide(self, self.is_resolved)?;
            lineup.detours.insert(continent, detour.lineup);
        }
        Some(lineup)
    }

    /// Returns the pools that are down, but that the names of this group keep because their check may be broken. A pool
    /// is listed once for each such address.
    pub fn pools_kept_by_brake(self, state: &'s State) -> Vec<&'s PoolId> {
        let mut views = Views::default();
        let Some(decided) = Evaluation::new(state, &mut views).decide(self, self.is_resolved)
        else {
            return Vec::new();
        };

        let mut pools = Vec::new();
        for candidate in decided.candidates {
            let facts = candidate.facts();
            if facts.unbraked_failure.is_some() && facts.is_offered && candidate.is_held() {
                pools.push(facts.home.pool);
            }
        }
        pools
    }

    /// Returns the causes for which the names of this group pass over endpoints.
    pub fn causes(self, state: &'s State) -> Causes<'s> {
        self.causes_in(state, None)
    }

    /// Like [`Self::causes`], but includes the broken paths from a continent.
    pub fn causes_in(self, state: &'s State, continent: Option<Continent>) -> Causes<'s> {
        let mut views = Views::default();
        let mut evaluation = Evaluation::new(state, &mut views);
        evaluation.needs_causes = true;
        evaluation.continent = continent;

        match evaluation.decide(self, self.is_resolved) {
            Some(decided) => cause::by_region(state, &decided.candidates, continent),
            None => Causes::new(),
        }
    }
}

/// Returns the rulings of a name that has only this pool, and no policy.
pub(super) fn rulings_of_pool(state: &State, pool: &Pool, is_resolved: bool) -> Rulings {
    let pools = [UsedPool { pool, role: Role::Regular, is_canary: false }];
    let mut views = Views::default();
    let candidates = Evaluation::new(state, &mut views).candidates(&pools, None, None, is_resolved);
    rulings::rulings(&candidates, pool, is_resolved, false)
}
