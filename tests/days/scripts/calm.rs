//! Nothing happens, and nothing is reported. Then each region is lost in turn, to check the forecast.

use crate::clients;
use crate::lab::Lab;
use crate::recipe::REGIONS;
use crate::screens::Problem;
use crate::verdict::{Aspect, WHOLE_CLUSTER};
use gslb_tests::operator::{find, list};
use serde_json::Value;
use std::time::Duration;

/// Longer than any detection time of the rows.
const CALM_TIME: Duration = Duration::from_secs(20);

/// The difference between a forecast share and the measured one that chance can explain, in percentage points.
const SHARE_TOLERANCE: f64 = 10.0;

pub(crate) fn run(lab: &mut Lab) {
    // The last nodes are still sending their first votes.
    lab.clients.watch(Duration::from_secs(5));
    let first_scrape = lab.scrape();
    let first_revision = lab.json("status")["revision"].clone();
    lab.clients.watch(CALM_TIME);
    let revision = lab.json("status")["revision"].clone();
    if revision != first_revision {
        let description = format!("the revision has risen from {first_revision} to {revision}");
        lab.verdict.fail(WHOLE_CLUSTER, Aspect::LogEntries, description);
    }

    let forecast = lab.cluster.operator.until("a forecast", "region-loss", |forecast| {
        let regions = list(&forecast["regions"]);
        !regions.is_empty() && regions.iter().all(|region| !list(&region["loads"]).is_empty())
    });
    lab.record(lab.warnings_and_incidents());
    lab.record(health_warnings(lab));
    lab.record(lab.unlisted_answers());
    for alert in lab.alerts(&first_scrape) {
        lab.record(lab.rows_of_alert(&alert));
    }

    for region in REGIONS {
        lab.stop_servers(region);
        compare(lab, find(&forecast["regions"], "region", region));
        if region != "fra" {
            lab.start_servers();
        }
    }
}

fn health_warnings(lab: &Lab) -> Vec<Problem> {
    let mut problems = Vec::new();
    for recipe in &lab.recipes {
        for pool in recipe.pool_ids() {
            let health = lab.run(&format!("health --pool {pool}")).out;
            let warnings = health.lines().filter(|line| line.starts_with("! "));
            problems
                .extend(warnings.map(|line| Problem::new(recipe.row.id, Aspect::Warning, line)));
        }
    }
    problems
}

/// Compares the forecast for the loss of a region with the answers after that loss.
fn compare(lab: &Lab, forecast: &Value) {
    let region = &forecast["region"];
    let mut answers = Vec::new();
    for audience in &lab.world.audiences {
        let answer = clients::ask(audience, lab.cluster.nodes[0].dns()).unwrap_or_default();
        let is_served = answer.iter().any(|server| lab.world.works(*server));
        let is_listed = list(&forecast["unserved"])
            .iter()
            .any(|unserved| audience.row.is_named_in(unserved["name"].as_str().unwrap()));
        if is_served == is_listed {
            let description = format!(
                "without {region}, clients get {answer:?}; forecast: {}",
                forecast["cause"]
            );
            lab.verdict.fail(audience.row.id, Aspect::Forecast, description);
        }
        answers.extend(answer.first().copied());
    }

    for load in list(&forecast["loads"]) {
        let servers = lab.world.servers_in(load["region"].as_str().unwrap());
        let count = answers.iter().filter(|address| servers.contains(address)).count();
        let percent = 100.0 * count as f64 / answers.len() as f64;
        if (percent - load["share_percent"].as_f64().unwrap()).abs() > SHARE_TOLERANCE {
            let description =
                format!("without {region}, the share is {percent:.0} %; forecast: {load}");
            lab.verdict.fail(WHOLE_CLUSTER, Aspect::Forecast, description);
        }
    }
}
