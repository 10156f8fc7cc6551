//! States in one sentence how much traffic a committed configuration moves between regions.

use crate::capacity::loads::DEMAND_TIMEOUT;
use crate::capacity::projection::settled;
use crate::control::admission::Case;
use crate::control::changes::Changes;
use crate::control::changes::effect::{LISTED_REGIONS_MAX, NEGLIGIBLE_SHARE, percent};
use gslb_api::{Basis, Forecast, RegionLoad};
use gslb_data_path::demand::forecast;
use gslb_model::text::abbreviated_list;
use std::sync::Arc;
use tokio::time::timeout;

/// Describes the traffic that a change moves. Returns `None` if nothing changed, if the steered names had no recent
/// queries, or if the result would delay the reply by more than [`DEMAND_TIMEOUT`].
pub(super) async fn describe_movement(changes: &Changes, case: &Case) -> Option<String> {
    let is_unchanged = case.put().is_some() && case.report.changes.is_empty();
    if is_unchanged || case.before.config.names.is_empty() {
        return None;
    }
    let before = case.before.clone();
    let after = case.after.clone()?;
    let command = case.command.clone();
    let is_judged = case.unjudged.is_none();

    let estimate = async {
        let tally = match &case.regrouped {
            Some(demand) => Arc::clone(&demand.tally),
            // The cache does not help here, because it is discarded whenever the configuration changes.
            None => Arc::new(changes.features.capacity.collect_demand().await.tally),
        };
        if tally.samples == 0 {
            return None;
        }
        let work = move || {
            let [before, after] = settled(&before, &after, &command);
            let forecast = forecast(&tally, &before, &after);
            if is_judged || !forecast.moved.is_empty() { describe(&forecast) } else { None }
        };
        changes.summaries.compute(work).await.flatten()
    };
    timeout(DEMAND_TIMEOUT, estimate).await.ok().flatten()
}

fn describe(forecast: &Forecast) -> Option<String> {
    if forecast.queries <= 0.0 {
        return None;
    }
    let share = forecast.moved.values().sum::<f64>() / forecast.queries;
    if share <= 0.0 {
        return Some("no traffic moves between regions".to_owned());
    }
    if share < NEGLIGIBLE_SHARE {
        return Some("less than 0.1 % of all traffic moves".to_owned());
    }

    let mut text = format!("{} of all traffic moves", percent(share));
    if let Some(losing) = regions_by(forecast, |load| load.now - load.after) {
        text.push_str(&format!(" from {losing}"));
    }
    if let Some(gaining) = regions_by(forecast, |load| load.after - load.now) {
        text.push_str(&format!(" to {gaining}"));
    }
    Some(Basis::Forecast.label(&text))
}

/// Lists the regions with a noticeable, positive `difference`, largest first. Returns `None` if there are none.
fn regions_by(forecast: &Forecast, difference: fn(&RegionLoad) -> f64) -> Option<String> {
    let mut regions: Vec<_> = forecast
        .regions
        .iter()
        .map(|(region, load)| (region, difference(load)))
        .filter(|(_, queries)| *queries >= NEGLIGIBLE_SHARE * forecast.queries)
        .collect();
    if regions.is_empty() {
        return None;
    }
    regions.sort_by(|one, other| other.1.total_cmp(&one.1));
    Some(abbreviated_list(regions.iter().map(|(region, _)| region), LISTED_REGIONS_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Describes the move of some queries per second from `fra` to `iad`, which each get 500.
    fn moving(queries: f64) -> Option<String> {
        let mut forecast = Forecast { queries: 1_000.0, ..Forecast::default() };
        for (region, after) in [("fra", 500.0 - queries), ("iad", 500.0 + queries)] {
            forecast.regions.insert(region.parse().unwrap(), RegionLoad { now: 500.0, after });
        }
        forecast.moved.insert("DE".to_owned(), queries);
        describe(&forecast)
    }

    #[test]
    fn sentence_has_the_share_and_the_direction() {
        assert_eq!(
            moving(200.0).unwrap(),
            "20 % of all traffic moves from fra to iad (forecast from sampled queries)"
        );
        assert_eq!(moving(0.1).unwrap(), "less than 0.1 % of all traffic moves");
        assert_eq!(moving(0.0).unwrap(), "no traffic moves between regions");
        assert_eq!(describe(&Forecast::default()), None);
    }
}
