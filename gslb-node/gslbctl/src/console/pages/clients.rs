//! The data that the preview of a change displays: the answers that change, the countries whose clients would move to
//! another region, and each region's load before and after the change.

use crate::console::widgets::bar;
use crate::console::widgets::figures::{difference, rate};
use geo::Country;
use gslb_api::{AnswerChange, AnswerChanges, PlanReply, RegionLoad, percent};
use gslb_model::RegionId;
use std::collections::BTreeMap;

/// Maximum number of countries that a page lists.
const COUNTRIES_MAX: usize = 8;
/// With more regions than this, a preview lists only the regions whose load changes.
const REGIONS_MAX: usize = 8;

/// Returns the English name for a country code. The code `--` means that the client's country is unknown.
pub(in crate::console) fn country_name(code: &str) -> String {
    let country: Option<Country> = code.parse().ok();
    match (code, country.and_then(Country::name)) {
        ("--", _) => "country not known".to_owned(),
        (_, Some(name)) => name.to_owned(),
        (code, None) => code.to_owned(),
    }
}

pub(in crate::console) struct Moving {
    pub(in crate::console) country: String,
    pub(in crate::console) queries: String,
    pub(in crate::console) width: String,
}

/// Returns rows for the countries from which the most clients would move.
pub(in crate::console) fn moving(moved: &BTreeMap<String, f64>) -> Vec<Moving> {
    let mut moved: Vec<(&String, f64)> =
        moved.iter().map(|(code, queries)| (code, *queries)).collect();
    moved.sort_by(|a, b| b.1.total_cmp(&a.1));
    let largest = moved.first().map_or(1.0, |(_, queries)| queries.max(f64::MIN_POSITIVE));
    let row = |(code, queries): (&String, f64)| Moving {
        country: country_name(code),
        queries: rate(queries),
        width: format!("{:.1}", 100.0 * queries / largest),
    };
    moved.into_iter().take(COUNTRIES_MAX).map(row).collect()
}

pub(in crate::console) struct BeforeAndAfter {
    pub(in crate::console) region: String,
    /// The region's share of all queries, now and after the change.
    pub(in crate::console) now: String,
    pub(in crate::console) after: String,
    /// The used share of the capacity after the change. Empty if the region declares none.
    pub(in crate::console) used: String,
    pub(in crate::console) was_width: String,
    pub(in crate::console) width: String,
    pub(in crate::console) tone: &'static str,
    pub(in crate::console) change: String,
    /// Whether the bar shows a capacity line.
    pub(in crate::console) has_capacity: bool,
}

pub(in crate::console) fn before_and_after(plan: &PlanReply) -> Vec<BeforeAndAfter> {
    let share =
        |queries: f64| percent(100.0 * queries / plan.forecast.queries.max(f64::MIN_POSITIVE));
    let row = |(region, load): (&RegionId, &RegionLoad)| {
        let capacity = plan.capacities.get(region).copied();
        // Without a declared capacity, the bar shows the region's share of all queries.
        let full_scale = capacity.unwrap_or(plan.forecast.queries).max(f64::MIN_POSITIVE);
        let [now, after] = [load.now, load.after].map(|queries| 100.0 * queries / full_scale);
        let width = |percent: f64| match capacity {
            Some(_) => bar::width(percent),
            None => format!("{:.1}", percent.clamp(0.0, 100.0)),
        };
        BeforeAndAfter {
            region: region.to_string(),
            now: share(load.now),
            after: share(load.after),
            used: capacity.map(|_| percent(after)).unwrap_or_default(),
            was_width: width(now),
            width: width(after),
            tone: bar::tone(capacity.map(|_| after)),
            change: difference(load.after - load.now),
            has_capacity: capacity.is_some(),
        }
    };
    let regions = &plan.forecast.regions;
    let changes = |load: &RegionLoad| (load.after - load.now).abs() > 1e-6 * load.now;
    let shown = regions.iter().filter(|(_, load)| regions.len() <= REGIONS_MAX || changes(load));
    shown.map(row).collect()
}

/// One line in the list of answers that a change affects.
pub(in crate::console) struct AnswerLine {
    /// The CSS class that colours the line.
    pub(in crate::console) class: &'static str,
    pub(in crate::console) text: String,
}

/// Returns the lines that describe the changed answers, worst first.
pub(in crate::console) fn answer_lines(plan: &PlanReply) -> Vec<AnswerLine> {
    let Some((shown, more)) = plan.answers.as_ref().map(AnswerChanges::shown) else {
        return Vec::new();
    };
    let line = |change: &AnswerChange| {
        let class = match change.effect.is_loss() {
            true if change.is_loss_in_use() => "t-down",
            true => "t-warn",
            false => "",
        };
        AnswerLine { class, text: change.to_string() }
    };
    shown.iter().map(line).chain(more.map(|text| AnswerLine { class: "dim", text })).collect()
}
