//! The loss of a site, of its links, and of every endpoint of a name.

use crate::clients::Duty;
use crate::lab::{DETECTION_TIME, FRA, Lab};
use crate::recipe::Recipe;
use crate::rows::{ROWS, Row};
use crate::screens::{self, Problem};
use crate::verdict::{Aspect, WHOLE_CLUSTER};
use crate::world::Addresses;
use gslb_tests::alerts::Scrape;
use gslb_tests::operator::{find, list};
use gslb_tests::receiver::Receiver;
use serde_json::Value;
use std::time::Duration;

/// The time after which the private endpoints of a site without a node are degraded.
const UNPROBED_TIME: Duration = Duration::from_secs(30);

/// The least time between two webhook messages about an incident that already harms clients.
const UPDATE_INTERVAL: Duration = Duration::from_secs(60);

/// The number of rows that fail together. The first group is too small to look like the failure of a site.
const GROUP_SIZE: usize = 6;

pub(crate) fn lose_site(lab: &mut Lab) {
    let first_scrape = lab.scrape();
    lab.clients.watch(Duration::ZERO);
    let before = Moment::of(lab);
    lab.clients.set_duty(FRA, Duty::Off);
    // The links fail first, so that no node sees a refused connection.
    lab.change(|world| world.unreachable = world.servers_in("fra"));
    lab.cut_off(FRA);
    lab.cluster.nodes[FRA].kill();
    lab.change(|world| world.stopped = world.servers_in("fra"));
    lab.clients.settle(UNPROBED_TIME + DETECTION_TIME);
    lab.require(|| {
        [lab.unlisted_answers(), unlisted_moves(lab, &before)].into_iter().flatten().collect()
    });
    lab.require(|| unpaged_loss(lab, &first_scrape));

    // The node boots before its links and its servers.
    let before = Moment::of(lab);
    lab.clients.set_duty(FRA, Duty::Booting);
    lab.cluster.nodes[FRA].start();
    lab.clients.watch(Duration::ZERO);
    lab.repair_links();
    lab.change(|world| world.unreachable.clear());
    lab.clients.watch(Duration::ZERO);
    lab.clients.set_duty(FRA, Duty::Restart);
    lab.start_servers();
    lab.clients.set_duty(FRA, Duty::Serve);
    lab.require(|| {
        [lab.unlisted_answers(), unlisted_moves(lab, &before)].into_iter().flatten().collect()
    });
}

/// Returns a problem for each public row, and for the lost node, that no critical alert names.
fn unpaged_loss(lab: &Lab, earlier: &Scrape) -> Vec<Problem> {
    let critical = critical_alerts(lab, earlier).join(", ");
    let rows = ROWS.iter().filter(|row| row.is_public() && !row.is_named_in(&critical));
    let mut silent: Vec<&str> = rows.map(|row| row.id).collect();
    if !critical.contains("GslbNodeDown fra-1") {
        silent.push(WHOLE_CLUSTER);
    }
    silent
        .into_iter()
        .map(|row| Problem::new(row, Aspect::Alert, "no critical alert fires"))
        .collect()
}

fn critical_alerts(lab: &Lab, earlier: &Scrape) -> Vec<String> {
    let alerts = lab.alerts(earlier);
    alerts.iter().filter(|alert| screens::is_critical(alert)).map(screens::describe).collect()
}

/// The expected answers at one time of a day.
struct Moment {
    at_ms: u64,
    expected: Vec<Addresses>,
}

impl Moment {
    fn of(lab: &Lab) -> Self {
        let expected = lab.world.audiences.iter().map(|audience| lab.world.expected(audience));
        Self { at_ms: lab.json("status")["now_ms"].as_u64().unwrap(), expected: expected.collect() }
    }
}

/// Returns a problem for each name whose clients have moved since `before` without an entry in `events`.
fn unlisted_moves(lab: &Lab, before: &Moment) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (audience, earlier) in lab.world.audiences.iter().zip(&before.expected) {
        if lab.world.expected(audience) == *earlier {
            continue;
        }
        let events = lab.run(&format!("events --since 10m --json --name {}", audience.name)).out;
        let is_listed = events.lines().map(|line| line.parse::<Value>().unwrap()).any(|event| {
            event["kind"] == "answers" && event["at_ms"].as_u64() >= Some(before.at_ms)
        });
        if !is_listed {
            let description = format!("no move after {} in {events}", before.at_ms);
            problems.push(Problem::new(audience.row.id, Aspect::Events, description));
        }
    }
    problems
}

/// Cuts `fra` off from the other sites. Its servers keep running, but its leaders lose their majority and step down.
pub(crate) fn break_links(lab: &mut Lab) {
    lab.clients.set_duty(FRA, Duty::Isolated);
    lab.change(|world| world.unreachable = world.servers_in("fra"));
    lab.cut_off(FRA);
    lab.clients.settle(UNPROBED_TIME + DETECTION_TIME);

    lab.change(|world| world.unreachable.clear());
    lab.repair_links();
    lab.clients.set_duty(FRA, Duty::Serve);
    lab.clients.settle(DETECTION_TIME);
    lab.clients.watch(DETECTION_TIME / 2);
}

pub(crate) fn fail_every_endpoint(lab: &mut Lab) {
    let receiver = Receiver::start_at(lab.hosts.own_address());
    lab.run(&format!(
        "notify add ops --url-file {}",
        lab.cluster.write("url.txt", receiver.url("/ops"))
    ));
    let first_scrape = lab.scrape();

    for group in ROWS.chunks(GROUP_SIZE) {
        lab.change(|world| {
            let servers = world
                .servers
                .iter()
                .filter(|(row, _)| group.iter().any(|failed| failed.id == row.id));
            world.stopped.extend(servers.map(|(_, server)| server.address));
        });
        lab.require_within(DETECTION_TIME, || unreported(lab, group));
        lab.require(|| unpaged(lab, group, &first_scrape));
        if group[0].id == ROWS[0].id {
            lab.require(|| unannounced(&lab.recipes[..GROUP_SIZE], &receiver));
        }
    }

    // The later failures have joined incidents that already harm clients.
    lab.require_within(UPDATE_INTERVAL + DETECTION_TIME, || unannounced(&lab.recipes, &receiver));
}

/// Returns a problem for each recipe whose name is in no webhook message.
fn unannounced(recipes: &[Recipe], receiver: &Receiver) -> Vec<Problem> {
    let messages: Vec<Value> =
        receiver.requests("/ops").iter().map(|request| request.json()).collect();
    let names: Vec<&Value> =
        messages.iter().flat_map(|message| list(&message["incident"]["names"])).collect();
    recipes
        .iter()
        .filter(|recipe| !names.iter().any(|name| **name == recipe.name()))
        .map(|recipe| Problem::new(recipe.row.id, Aspect::Webhook, "no message has the name"))
        .collect()
}

/// Returns a problem for each screen that does not report the outage of these rows.
fn unreported(lab: &Lab, rows: &'static [Row]) -> Vec<Problem> {
    let status = lab.json("status");
    let check = lab.cluster.operator.attempt("status --check", &[]);
    let names = lab.json("names");

    let mut problems = Vec::new();
    for recipe in lab.recipes.iter().filter(|recipe| rows.iter().any(|row| row.id == recipe.row.id))
    {
        let row = recipe.row;
        let name = recipe.name().into();
        if !list(&status["incidents"])
            .iter()
            .any(|incident| list(&incident["names"]).contains(&name))
        {
            problems.push(Problem::new(row.id, Aspect::Incident, &status["incidents"]));
        }
        let line = find(&names["names"], "name", &recipe.name());
        if line["state"] == "ok" || line["state"] == "degraded" {
            problems.push(Problem::new(row.id, Aspect::Screen, format!("`names` shows {line}")));
        }
        if check.code != 2 {
            problems.push(Problem::new(
                row.id,
                Aspect::Screen,
                format!("`status --check` shows {}", check.out),
            ));
        }
    }
    problems
}

/// Returns a problem for each of these rows without a critical alert, and for each working row with one.
fn unpaged(lab: &Lab, rows: &'static [Row], earlier: &Scrape) -> Vec<Problem> {
    let critical = critical_alerts(lab, earlier);

    let mut problems = Vec::new();
    for (row, server) in &lab.world.servers {
        let alert = critical.iter().find(|alert| row.is_named_in(alert));
        match alert {
            Some(alert) if lab.world.works(server.address) => {
                problems.push(Problem::new(
                    row.id,
                    Aspect::Alert,
                    format!("{alert} fires for a working name"),
                ));
            }
            None if rows.iter().any(|failed| failed.id == row.id) => {
                problems.push(Problem::new(row.id, Aspect::Alert, "no critical alert fires"));
            }
            _ => {}
        }
    }
    problems
}
