//! The effect of `partial_weight`: a region's traffic follows the share of its capacity that is up.

use gslb_model::Endpoint;
use gslb_state::{Dial, EndpointState, State};

/// The capacity of a region in one pool. Each endpoint counts by its own weight and by the share of its servers that
/// are up.
#[derive(Clone, Copy, Debug)]
pub(super) struct Capacity {
    up: u64,
    all: u64,
}

impl Capacity {
    /// Returns `None` if no endpoint is up. The region then keeps its weight, which matters only if every region is
    /// down.
    pub(super) fn new<'p>(
        state: &State,
        endpoints: impl Iterator<Item = (&'p Endpoint, EndpointState)> + Clone,
    ) -> Option<Self> {
        // If all endpoints have weight 0, they count equally.
        let is_weighted = endpoints.clone().any(|(endpoint, _)| endpoint.weight > 0);
        let (mut up, mut all) = (None, 0);
        for (endpoint, endpoint_state) in endpoints {
            let weight = if is_weighted { u64::from(endpoint.weight) } else { 1 };
            all += weight * 100;
            if endpoint_state == EndpointState::Up {
                let percent = state.server_shares.get(&endpoint.id).copied().unwrap_or(100);
                up = Some(up.unwrap_or(0) + weight * u64::from(percent));
            }
        }
        Some(Self { up: up?, all })
    }

    pub(super) fn dial(self) -> Dial {
        Dial::from_fraction(self.up, self.all)
    }

    /// Scales a weight as pools with the old meaning of `partial_weight` do. The result is rounded up, and a nonzero
    /// weight never drops to 0.
    pub(super) fn rounded_weight(self, whole: u16) -> u16 {
        let part = (u64::from(whole) * self.up).div_ceil(self.all.max(1));
        u16::try_from(part).unwrap_or(whole).max(whole.min(1))
    }
}

#[cfg(test)]
mod tests {
    use crate::tests::{compiled, explained, set_health, state, two_regions};
    use geo::PlaceTable;
    use gslb_state::command::{SetGeneration, SetWeight};
    use gslb_state::feed::Serving;
    use gslb_state::{Command, Generation, State};
    use std::sync::Arc;

    /// Returns a state in which a third of the servers of region `fra` are up. The name `near` has these filters.
    fn third_up(filters: &str, generation: Generation) -> State {
        let proximity = "[[policies.filters]]\nkind = \"proximity\"";
        let text = two_regions().replace(proximity, &format!("filters = [{filters}]")).replace(
            "monitor = \"m\"\n",
            "monitor = \"m\"\npartial_weight = true\nweights = { fra = 1, iad = 1 }\n",
        );
        let mut state = State { generation, ..state(&text) };
        state.server_shares = Arc::new(["f1", "f2"].map(|id| (id.parse().unwrap(), 33)).into());
        state
    }

    /// Returns the share of region `fra` for a client in Germany, in per mille. Asserts that the decision table and
    /// `explain` agree.
    fn fra_share(state: &State) -> u16 {
        let (published, client) = (compiled(state), "10.1.2.3");
        let base = Arc::new(PlaceTable::empty());
        let geoip = crate::compile::Compiler::new(1).patched_geoip(state, &base).unwrap();
        let explanation = explained(state, &geoip, "near.g.example", client).unwrap();
        let steered = published.find_steered(&explanation.name, 1).unwrap();
        let shares = steered.table.shares(explanation.class);
        let served: f64 = shares.iter().filter(|(at, _)| *at == 0).map(|(_, share)| share).sum();
        assert!((served - explanation.regions[0].share).abs() < 1e-4, "{served}: {explanation:?}");
        (served * 1_000.0).round() as u16
    }

    #[test]
    fn capacity_multiplies_the_dial_under_every_policy() {
        let by_rule = r#"{ kind = "weighted", rules = [{ clients = ["DE"], weights = { fra = 3, iad = 1 } }] }"#;
        for (filters, expected) in [
            (r#"{ kind = "latency" }"#, 330),
            (r#"{ kind = "proximity" }, { kind = "sticky" }"#, 330),
            (r#"{ kind = "geo", rules = [{ country = "DE", regions = ["fra"] }] }"#, 330),
            (r#"{ kind = "failover", order = ["fra", "iad"] }"#, 330),
            (r#"{ kind = "weighted" }"#, 248),
            (by_rule, 497),
        ] {
            let state = third_up(filters, Generation::NEWEST);
            assert_eq!(fra_share(&state), expected, "{filters}");
            assert_eq!(fra_share(Serving::from_state(&state).state()), expected, "{filters}");
        }
    }

    #[test]
    fn runtime_weight_and_failed_endpoints_multiply() {
        let mut state = third_up(r#"{ kind = "latency" }"#, Generation::NEWEST);
        set_health(&mut state, &["f2"], false);
        assert_eq!(fra_share(&state), 165);
        let (region, reason) = ("fra".parse().unwrap(), String::new());
        let set = SetWeight {
            region,
            pool: None,
            weight: Some(20),
            reason,
            dial: true,
            limit: None,
            app: None,
            earlier: Vec::new(),
        };
        assert_eq!(fra_share(&state.dry_run(Command::SetWeight(set)).unwrap()), 33);
    }

    #[test]
    fn explanation_names_the_exception_for_all() {
        let state = third_up(r#"{ kind = "all" }"#, Generation::NEWEST);
        let geoip = Arc::new(PlaceTable::empty());
        let explanation = explained(&state, &geoip, "near.g.example", "10.1.2.3").unwrap();
        let reason = explanation.regions[0].against.as_deref().unwrap();
        assert!(reason.starts_with("is dialled down, but the filter `all`"), "{reason}");
    }

    #[test]
    fn last_region_keeps_all_traffic() {
        let mut state = third_up(r#"{ kind = "latency" }"#, Generation::NEWEST);
        state.server_shares = Arc::new(["f1", "f2"].map(|id| (id.parse().unwrap(), 0)).into());
        assert_eq!(fra_share(&state), 0);
        set_health(&mut state, &["i1"], false);
        assert_eq!(fra_share(&state), 1_000);
    }

    #[test]
    fn old_meaning_lasts_until_the_upgrade_is_finished() {
        for (filters, old_share) in [("latency", 1_000), ("weighted", 500)] {
            let filters = format!("{{ kind = {filters:?} }}");
            let upgraded = Arc::new(third_up(&filters, Generation::FOURTEENTH)).raised_copy();
            let finish = Command::SetGeneration(SetGeneration { to: Generation::NEWEST });
            let finished = upgraded.dry_run(finish).unwrap();
            let building = crate::compile::pending_change::with_structure_of(&finished, &upgraded);

            assert_eq!([&*upgraded, &building.state].map(fra_share), [old_share; 2]);
            assert_eq!(fra_share(&finished), fra_share(&third_up(&filters, Generation::NEWEST)));
        }
    }
}
