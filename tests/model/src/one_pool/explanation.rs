//! Compares the output of `explain` with a real response and with the model.

use super::checks::Stage;
use super::file::region_id;
use super::model::{self, Expected};
use super::scenario::{AllDown, Draw, Family};
use crate::wire::{Query, RESOLVER, Response};
use gslb_data_path::compile::explain::{Asker, explain};
use gslb_data_path::compile::pool_view::Kind;

/// The largest difference between a share in `explain` and in the model.
const ROUNDING: f64 = 0.001;

pub(super) fn check(stage: &Stage<'_>, query: Query<'_>, response: &Response, expected: &Expected) {
    let Stage { scenario, state, name, places, .. } = *stage;
    let asker = match query.has_ecs {
        true => Asker::Subnet { client: query.client, resolver: RESOLVER },
        false => Asker::Source(query.client),
    };
    let kind = if query.family == Family::V4 { Kind::V4 } else { Kind::V6 };
    let explained = explain(state, places, name, asker, kind, stage.incremental.lookup(name, &[]));
    let explained = explained.unwrap();
    let require = |is_right: bool, part: &str| {
        assert!(is_right, "wrong {part} in {explained:?}\ngot {response:?}\nexpected {expected:?}");
    };
    let location = model::locate(query.client);
    // Fenced clients that get their own failed regions have the pool's regular answer, as long as the pool is up.
    let judged = if scenario.policy.all_down == AllDown::All { None } else { location };
    let is_down = model::is_all_down(scenario, judged)
        || model::needs_ipv4_fallback(scenario, location, query.family);
    require(explained.all_down.is_some() == is_down, "all_down");
    require(response.cached_scope().is_none_or(|scope| scope == explained.scope), "scope");
    let allowed = explained.fence.as_ref().map_or(scenario.regions.len(), |it| it.regions.len());
    require(allowed == model::allowed_regions(scenario, location).len(), "fence");

    let region = |index| explained.regions.iter().find(|it| it.id == region_id(index)).unwrap();
    for address in &response.addresses {
        let text = address.to_string();
        let is_listed = match scenario.endpoint_with(*address).map(|it| region(it.region)) {
            Some(own) => {
                own.share > 0.0 && own.endpoints.iter().any(|it| it.given && it.target == text)
            }
            None => explained.fallback.iter().any(|it| it.addresses.contains(&text)),
        };
        require(is_listed, "endpoints");
    }

    let Expected::Shares { regions, addresses } = expected else { return };
    for index in 0..scenario.regions.len() {
        let difference = region(index).share - regions.get(&index).unwrap_or(&0.0);
        require(difference.abs() < ROUNDING, "shares");
    }
    if scenario.policy.draw == Draw::Sticky {
        let address = response.addresses[0];
        let assigned =
            (region_id(scenario.endpoint_with(address).unwrap().region), address.to_string());
        let named = explained.sticky.as_ref().map(|it| (it.region.clone(), it.target.clone()));
        require(named == Some(assigned), "sticky");
    } else {
        let varies = addresses.len() > response.addresses.len()
            || addresses.values().any(|share| *share < 1.0 - 1e-12);
        require(explained.varies == varies, "varies");
    }
}
