//! Tests the charts of the last hour on the pages of a name and of an app.

use super::console::Visitor;
use gslb_tests::client::Query;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::{loopback, programs, wait};
use std::time::Duration;

/// Returns an app with a wildcard name, whose endpoint in `fra` is probed only by the site `far`.
fn app_file(server: &Endpoint) -> String {
    format!(
        r#"
[[monitors]]
id = "far"
kind = "http"
interval = "1s"
timeout = "900ms"
max_response_time = "50ms"
sites = ["far"]

[[pools]]
id = "blue"
monitor = "far"
endpoints = [{{ id = "blue-fra", region = "fra", address = "192.0.2.1", probe = "{}" }}]

[[pools]]
id = "green"
endpoints = [{{ id = "green-iad", region = "iad", address = "192.0.2.2" }}]

[[pools]]
id = "outer"
endpoints = [{{ id = "outer-iad", region = "iad", alias = "inner.shop.example." }}]

[[names]]
name = "inner.shop.example"
pool = "blue"

[[names]]
name = "outer.shop.example"
pool = "outer"

[[names]]
name = "*.team.shop.example"
pool = "blue"

[[names]]
name = "other.shop.example"
pool = "green"
"#,
        server.address()
    )
}

/// Returns the row of a region in the charts of a page.
fn row(page: &str, region: &str) -> String {
    let row = page.split(&format!("id=\"hour-{region}\"")).nth(1).unwrap_or_default();
    row.split("</tr>").next().unwrap().to_owned()
}

#[test]
fn charts_have_the_queries_and_probes_of_other_members() {
    programs::need(&["curl"]);
    let mut cluster = crate::traffic::cluster(3);
    cluster.nodes[2].restart_with(|text| format!("site = \"far\"\n{text}"));
    let server = Endpoint::start(loopback::fresh());
    server.answer_after(Duration::from_millis(60));
    cluster
        .operator
        .retry("apply --app shop -f", &[&cluster.write("shop.toml", app_file(&server))]);
    let visitor = Visitor::start(cluster.operator.context(), cluster.directory());
    visitor.request(&visitor.address, &[]);
    let open = |path| {
        for name in ["a.team.shop.example.", "other.shop.example.", "outer.shop.example."] {
            Query::new(name, "A").send(cluster.nodes[1].dns()).unwrap();
        }
        visitor.open(path)
    };
    let has_queries = |row: &str| row.contains("queries/s now") && !row.contains(">0 queries/s");
    let is_complete = |page: &String| {
        let (fra, iad) = (row(page, "fra"), row(page, "iad"));
        has_queries(&fra) && has_queries(&iad) && fra.contains("slow probes at")
    };
    let app = wait::until_matches("the charts of the app", || open("/apps/shop"), is_complete);
    assert!(row(&app, "fra").contains("limit 50 ms") && app.contains("All regions"), "{app}");
    assert!(row(&app, "iad").contains("Not probed"), "{app}");

    let name = open("/names/*.team.shop.example");
    assert!(has_queries(&row(&name, "fra")) && row(&name, "iad").is_empty(), "{name}");
    assert!(row(&name, "fra").contains("limit 50 ms"), "{name}");
    assert!(name.contains("--name &#39;*.team.shop.example&#39;"), "{name}");

    // The alias is in `iad`, but its clients end up in `fra`.
    let nested = || open("/names/outer.shop.example");
    let outer = wait::until_matches("a nested name", nested, |page| has_queries(&row(page, "fra")));
    assert!(row(&outer, "fra").contains("limit 50 ms") && row(&outer, "iad").is_empty(), "{outer}");
}
