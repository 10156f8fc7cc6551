//! Tests that `status`, `events` and the console report a change that breaks every endpoint, and the way back.

use crate::cli::console::Visitor;
use crate::traffic;
use gslb_tests::operator::list;
use gslb_tests::programs;

#[test]
fn status_names_the_change_that_engaged_the_brake() {
    let (cluster, servers) = traffic::probed(1);
    let operator = &cluster.operator;
    operator.wait_for("status", "All well");
    let replacements = traffic::servers();
    let file = traffic::file(&replacements);
    let applied = cluster.apply(&file);
    let undo = format!("gslbctl undo {}", applied["revision"].as_str().unwrap());
    cluster.apply(&file.replace("ttl = 10", "ttl = 20"));
    replacements.iter().for_each(|server| server.answer_with(403));

    let status = operator.until("all endpoints to be held", "status", |status| {
        list(&status["down"]).iter().filter(|endpoint| endpoint["state"] == "failing").count() == 6
    });
    let summary = status["summary"].as_str().unwrap();
    assert!(summary.ends_with(&undo) && !summary.contains("health checks"), "{summary}");
    let brake = list(&status["codes"]).iter().position(|code| code == "verdicts_frozen").unwrap();
    assert!(status["warnings"][brake].as_str().unwrap().ends_with(&undo), "{status}");
    let events = operator.run("events --json --limit 1000", &[]).out;
    let last = events.lines().rfind(|line| line.contains("web-fra-4 is")).unwrap();
    assert!(last.contains(r#""kind":"failing""#), "{events}");
    programs::need(&["curl"]);
    let visitor = Visitor::start(operator.context(), cluster.directory());
    let (_, page) = visitor.request(&visitor.address, &[]);
    assert!(page.contains(&format!("<code>{undo}</code>")), "{page}");

    operator.run(undo.trim_start_matches("gslbctl "), &["--wait"]);
    operator.wait_for("status", "All well");
    servers[0].answer_with(503);
    let outage = operator.wait_for("status", "instead of fra");
    assert!(!outage.contains("undo"), "{outage}");
}
