//! The planned maintenance of `fra`, with the commands of the runbook.

use crate::lab::{DETECTION_TIME, FRA, Lab};
use crate::rows::ROWS;
use crate::screens::{self, Problem};
use crate::verdict::{Aspect, WHOLE_CLUSTER};
use gslb_tests::alerts::Alert;
use gslb_tests::operator::find;
use gslb_tests::tree;
use std::time::Duration;

const RUNBOOKS: [&str; 2] = ["docs/runbooks/site-maintenance.md", "docs/runbooks/region-down.md"];

pub(crate) fn run(lab: &mut Lab) {
    let first_scrape = lab.scrape();
    lab.require(|| lab.warnings_and_incidents());

    // An operator who forgets the databases moves no writer.
    lab.change(|world| world.drained = world.servers_in("fra"));
    lab.run(from_runbook("drain fra --for 4h --reason CHG-7 --wait"));
    lab.clients.settle(Duration::ZERO);
    lab.change(|world| world.drained.clear());
    lab.run(from_runbook("clear fra --wait"));
    lab.clients.settle(DETECTION_TIME);

    // The servers with an elected leader switch over by their own command.
    lab.change(|world| world.move_writers_from(&world.servers_in("fra")));
    for database in lab.databases() {
        let command = from_runbook("switchover db.gslb.example.com iad --reason CHG-7 --wait");
        lab.run(&command.replace("db.gslb.example.com", &database.name()));
    }
    lab.clients.settle(DETECTION_TIME);

    lab.change(|world| world.drained = world.servers_in("fra"));
    lab.run(from_runbook("drain fra --for 4h --reason CHG-7 --plan"));
    lab.run(from_runbook("drain fra --for 4h --reason CHG-7 --wait"));
    lab.run(from_runbook("node drain fra-1 --reason CHG-7"));
    lab.clients.settle(Duration::ZERO);

    lab.stop_node(FRA);
    lab.stop_servers("fra");
    wait_until_noticed(lab);
    let alerts = lab.alerts(&first_scrape);
    for alert in alerts.iter().filter(|alert| screens::is_critical(alert)) {
        lab.record(lab.rows_of_alert(alert));
    }
    lab.record(missing_warnings(&alerts));

    lab.start_node(FRA);
    lab.start_servers();
    lab.run(from_runbook("node drain fra-1 --clear"));
    lab.change(|world| world.drained.clear());
    lab.run(from_runbook("set-weight fra 20% --wait"));
    lab.run(from_runbook("clear fra --wait"));
    lab.run(from_runbook("set-weight fra --clear --wait"));
    lab.clients.settle(DETECTION_TIME);
    lab.require(|| lab.warnings_and_incidents());
}

/// Returns a problem for each public row, and for the stopped node, that no alert about planned work names.
fn missing_warnings(alerts: &[Alert]) -> Vec<Problem> {
    let planned = alerts.iter().filter(|alert| alert["alertname"].starts_with("GslbDrained"));
    let text = planned.map(screens::describe).collect::<Vec<_>>().join(", ");

    let rows = ROWS.iter().filter(|row| row.is_public() && !row.is_named_in(&text));
    let mut silent: Vec<&str> = rows.map(|row| row.id).collect();
    if !text.contains("GslbDrainedNodeDown fra-1") {
        silent.push(WHOLE_CLUSTER);
    }
    silent.into_iter().map(|row| Problem::new(row, Aspect::Alert, "no warning fires")).collect()
}

/// Waits until the stopped servers are down, except those that only the stopped node could probe.
fn wait_until_noticed(lab: &Lab) {
    let stopped = lab
        .world
        .servers
        .iter()
        .filter(|(row, server)| row.is_public() && lab.world.stopped.contains(&server.address));
    let ids: Vec<String> = stopped.map(|(row, server)| row.own_id(&server.label)).collect();
    lab.cluster.operator.until("the stopped servers to be down", "health", |health| {
        ids.iter().all(|id| find(&health["endpoints"], "id", id)["agreed_up"] == false)
    });
    lab.clients.watch(Duration::ZERO);
}

/// Returns the arguments of a command, which a runbook must contain.
fn from_runbook(arguments: &str) -> &str {
    let pages = RUNBOOKS.map(|path| std::fs::read_to_string(tree::root().join(path)).unwrap());
    assert!(
        pages.concat().contains(&format!("gslbctl {arguments}")),
        "no runbook has {arguments:?}"
    );
    arguments
}
