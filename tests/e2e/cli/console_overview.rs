//! Tests in Chromium what a person sees on the overview, with 3 and with 60 regions.
//!
//! With `GSLB_WRITE_PICTURES=1`, the tests also write the pictures in `docs/`.

use super::console_accessibility::check_region_lists;
use super::console_scene::{Scene, Size};
use gslb_tests::browser::Browser;
use gslb_tests::{programs, traffic, wait};
use serde_json::json;
use std::path::Path;
use std::time::Duration;

const LABELS: &str = "#map .map-label .name";
const ROWS: &str = "#regions a.region";
const PROBLEMS: &str = "#region-problems h3";

/// Returns the labels that leave the map, or cover a marker or another label.
const MISPLACED_LABELS: &str = "
    const map = document.getElementById('map'), edge = map.getBoundingClientRect();
    const all = [...map.querySelectorAll('.map-label, .marker')];
    return [...map.querySelectorAll('.map-label')].filter((label) => {
        const a = label.getBoundingClientRect();
        const covers = (b) => a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
        return a.left < edge.left - 1 || a.right > edge.right + 1 || a.top < edge.top - 1 || a.bottom > edge.bottom + 1
            || all.some((other) => other !== label && covers(other.getBoundingClientRect()));
    }).map((label) => label.textContent);";

#[track_caller]
fn wait_for_texts(browser: &Browser, selector: &str, expected: &[&str]) {
    let label = format!("{selector} to be {expected:?}");
    wait::until_matches(&label, || browser.texts(selector), |texts| texts == expected);
}

fn number(browser: &Browser, expression: &str) -> f64 {
    browser.run(&format!("return {expression}")).as_f64().unwrap()
}

fn writes_pictures() -> bool {
    std::env::var_os("GSLB_WRITE_PICTURES").is_some()
}

/// Waits until the chart of a picture spans this many minutes.
fn fill_chart(browser: &Browser, minutes: usize) {
    if writes_pictures() {
        wait::until_within(Duration::from_secs(600), "the chart to fill", || {
            let filled = browser.texts("#queries .minute").len();
            (filled >= minutes).ok_or(filled)
        });
    }
}

fn write_picture(browser: &Browser, name: &str) {
    if writes_pictures() {
        wait::until_true("the forecast", || !browser.text("#figures").contains("being computed"));
        browser.screenshot(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(name));
    }
}

#[test]
fn first_screen_has_the_traffic_and_the_actions_and_an_incident_is_one_card() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let scene = Scene::start(Size::Small, 3);
    let browser = &scene.browser;
    // With capacities, a figure would be unknown until the load of a whole day is recorded.
    let file = scene.cluster.operator.export();
    let lines = file.lines().filter(|line| !line.starts_with("capacity ="));
    scene.cluster.apply(&Vec::from_iter(lines).join("\n"));
    browser.resize(1440, 900);
    scene.wait_for_queries();
    browser.wait_for("h1", "All 3 regions are up");
    for selector in ["#region-sin .actions", "#queries", "#map"] {
        let top = format!("document.querySelector('{selector}').getBoundingClientRect().top");
        assert!(number(browser, &top) < 700.0, "{selector}");
    }
    fill_chart(browser, 7);

    scene.servers.fra.answer_with(503);
    browser.wait_for("#incident-site-fra", "Next: Repair fra");
    assert_eq!(browser.texts("#incidents > li").len(), 1);
    browser.type_into("#filter", "web-fra-0");
    wait_for_texts(browser, ROWS, &["fra"]);
    scene.open("/");
    fill_chart(browser, 11);
    browser.resize(1440, 1100);
    write_picture(browser, "console.png");
    browser.click("#incident-site-fra .runbook");
    browser.wait_for(".prose", "gslbctl");
}

#[test]
fn sixty_regions_stay_readable_during_an_incident() {
    programs::need(&["chromium", "chromedriver", "curl", &programs::axe_script()]);
    let scene = Scene::start(Size::Large, 1);
    let browser = &scene.browser;
    browser.resize(1440, 1196);
    scene.wait_for_queries();
    wait_for_texts(browser, "h1", &["All 60 regions are up."]);
    assert!(browser.texts("#map .name, #map .arc, #problems li").is_empty());
    assert!(browser.texts("#map .calm").len() > 10);
    let grouped: usize =
        browser.texts("#map .count").iter().map(|n| n.parse::<usize>().unwrap()).sum();
    assert!(grouped > 20, "{grouped}");
    assert_eq!(grouped + browser.texts("#map .marker:not(.group)").len(), 60);
    let rows = browser.texts(ROWS);
    assert_eq!(rows.len(), 60);
    browser.click("#region-ams summary");
    let visible = "return [...document.querySelectorAll('#regions .btn')]
        .filter((button) => button.checkVisibility()).map((button) => button.ariaLabel)";
    assert_eq!(browser.run(visible), json!(["Drain ams", "Weight of ams"]));
    browser.click("#region-ams summary");
    browser.run("document.querySelector('#region-fra a').focus()");

    scene.start_incident();
    let problems = ["gru is forced up and failing", "iad is drained and down", "nrt is drained"];
    wait_for_texts(browser, PROBLEMS, &problems);
    browser.wait_for("#incident-site-fra [data-region=fra]", "fra is down");
    // Only one application fails in `sin`.
    browser.wait_for("#incidents", "pool api fails in sin");
    browser.wait_for("h1", "gru is failing, and ");
    let height = || number(browser, "document.querySelector('h1').offsetHeight");
    wait::until_matches("a headline of one line", height, |px| *px < 40.0);
    assert_eq!(browser.texts(ROWS), rows);
    assert_eq!(browser.texts(":focus"), ["fra"]);
    assert_eq!(browser.texts(LABELS), ["fra", "gru", "iad", "nrt"]);
    let arcs = || browser.texts("#map a:has(.arc.dead)").concat();
    wait::until_matches("a red arc", arcs, |all| all.starts_with("Brazil to gru"));
    browser.hover("h1");
    browser.run("document.activeElement.blur()");
    wait_for_texts(browser, "#region-fra .load", &["0 %"]);

    updates_are_small(browser);
    layout_fits_every_screen(browser);
    browser.resize(390, 1150);
    write_picture(browser, "console-phone.png");
    browser.resize(1440, 1196);
    group_opens_on_click(browser);
    filter_applies_to_all_pages(&scene);

    // Neighbours with problems compete for the room for labels.
    for id in ["ams", "bru", "cdg", "cph", "dub", "lhr", "mrs", "mxp", "prg", "vie", "waw", "zrh"] {
        scene.cluster.operator.run(&format!("force {id} up --for 1h --reason INC-5"), &[]);
    }
    scene.open("/");
    let load_ms = number(browser, "performance.getEntriesByType('navigation')[0].duration");
    println!("the page was loaded and its map was drawn after {load_ms:.0} ms");
    browser.wait_for("#more-regions", "9 more regions");
    assert!(browser.texts(LABELS).len() > 10);
    layout_fits_every_screen(browser);
    scene.open("/paths");
    browser.wait_for("#paths-sin", "40 of 50 pass");
    assert_eq!(browser.texts("#paths tbody th").len(), 60);
    scene.open("/names/www.shop.example");
    browser.wait_for("#hour-gru", "failed probes at");
    assert_eq!(browser.texts("#last-hour tbody a").len(), 8);
    browser.wait_for("#queries", "Use the filter for 52 other regions");
    assert_eq!(browser.texts("#queries [data-band]").len(), 9);
    check_region_lists(&scene);
}

#[test]
fn ramp_is_one_entry_of_the_history() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let scene = Scene::start(Size::Small, 1);
    let browser = &scene.browser;
    scene.cluster.operator.run("drill start fra --for 1h --ramp 8s --reason DR-1", &[]);
    browser.click("#events summary");
    for (path, list) in [(None, "#events"), (Some("/names/www.shop.example"), "#history")] {
        if let Some(path) = path {
            scene.open(path);
            browser.click("#history summary");
        }
        let entries = || {
            let all = browser.texts(&format!("{list} li > div"));
            Vec::from_iter(all.into_iter().filter(|text| text.starts_with("drill 1: ")))
        };
        let is_whole = |all: &Vec<String>| matches!(&all[..], [one] if one.contains("gets 0.0 %"));
        wait::until_matches("one entry for the ramp", entries, is_whole);
        // On the overview, the entry was expanded before the last steps were added.
        assert!(!browser.texts(&format!("{list} details[open] p")).is_empty());
    }
}

#[test]
fn three_european_regions_fill_the_map_and_the_grid_shows_their_paths() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let mut scene = Scene::start(Size::European, 3);
    let browser = &scene.browser;
    browser.resize(1440, 1012);
    scene.wait_for_queries();
    let clients = || number(browser, "document.getElementById('main-clients').points.length");
    wait::until_matches("the clients' countries", clients, |count| *count > 10.0);
    scene.open("/");
    let y = |id: &str| {
        let marker = format!("document.querySelector('#map [data-region*={id}] .marker')");
        number(browser, &format!("{marker}.cy.baseVal.value"))
    };
    let fitted_px = y("fra") - y("arn");
    assert!(fitted_px > 70.0, "{fitted_px}");
    assert_eq!(browser.texts("#map .marker:not(.group)").len(), 3);
    assert_eq!(browser.texts("#map .calm").len(), 3);
    browser.click("#views [data-view=World]");
    assert!(y("fra") - y("arn") < fitted_px / 2.0);
    browser.click("#views a");
    browser.hover("h1");

    let before = y("arn");
    scene.servers.fra.answer_with(503);
    wait_for_texts(browser, LABELS, &["fra"]);
    wait::until_true("an arc", || !browser.texts("#map .arc.moved").is_empty());
    assert!((y("arn") - before).abs() < 5.0, "the map has moved");

    scene.open("/names/www.shop.example");
    browser.wait_for("#hour-fra", "failed probes at");
    let fra = || browser.text("#hour-fra td");
    wait::until_matches("no queries in fra", fra, |text| text.starts_with("0 queries/s now"));
    assert!(!browser.text("#hour-ams td").starts_with("0 queries/s"));

    chart_shows_values_and_events(&scene);

    scene.open("/nodes");
    browser.click("#state a");
    wait_for_texts(browser, "h1", &["6 of 9 paths are healthy"]);
    assert_eq!(browser.texts("#paths thead .num"), ["from n1", "from n2", "from n3"]);
    assert_eq!(browser.texts("#paths-fra td"), ["fails"; 3]);
    let times = || browser.texts("#paths-ams td");
    wait::until_matches("times", times, |all| all.iter().all(|text| text.ends_with(" ms")));
    scene.cluster.nodes[2].kill();
    wait_for_texts(browser, "#paths td:last-child", &["unknown"; 3]);
    browser.type_into("#filter", "arn");
    wait_for_texts(browser, "#paths tbody th", &["arn"]);
    assert_eq!(browser.text("h1"), "4 of 9 paths are healthy");
}

#[test]
fn three_regions_are_shown_correctly_without_a_quorum() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let mut scene = Scene::start(Size::Small, 3);
    scene.browser.resize(1440, 1012);
    scene.cluster.nodes[0].restart_with_dns("when_stale = \"failover\"");
    scene.wait_for_queries();
    // On a busy machine, the headline can continue with a warning about the nodes.
    scene.browser.wait_for("h1", "All 3 regions are up");

    region_loss_is_shown(&scene);

    // Draining two nodes also makes the third node the leader.
    for node in ["n1", "n2"] {
        scene.cluster.operator.retry(&format!("node drain {node} --reason CHG-9"), &[]);
    }
    scene.browser.wait_for("#warnings", "2 similar warnings for n1, n2");
    assert_eq!(scene.browser.text("#warnings").matches("is drained").count(), 1);
    scene.open("/nodes");
    wait_for_texts(&scene.browser, "#nodes td:nth-of-type(1)", &["follower", "follower", "leader"]);
    for node in ["n1", "n2"] {
        scene.cluster.operator.retry(&format!("node drain {node} --clear"), &[]);
    }

    scene.cluster.nodes[1].kill();
    dead_node_is_one_problem(&scene);
    scene.open("/nodes");
    scene.cluster.nodes[2].kill();
    let browser = &scene.browser;
    wait_for_texts(browser, "h1", &["1 of 3 nodes answer, and there is no quorum"]);
    assert_eq!(browser.texts("#node-n3 td")[..3], ["was leader", "", ""]);
    assert_eq!(browser.texts("#node-n2 td")[0], "was follower");

    scene.open("/");
    scene.servers.fra.answer_with(503);
    let german = traffic::www().subnet("10.60.0.0/24");
    german.until(scene.cluster.nodes[0].dns(), |answer| answer.data() == ["198.18.1.1"]);
    wait_for_texts(browser, "h1", &["No quorum, and fra is down."]);
    let arcs = || browser.texts("#map a:has(.arc.moved)").join("\n");
    wait::until_matches("the arcs to match the answers", arcs, |all| {
        all.contains("Germany to iad")
    });
    assert_eq!(browser.texts(ROWS), ["fra", "iad", "sin"]);
    assert_eq!(browser.texts(LABELS), ["fra"]);
    assert!(browser.text("#problems").contains("5 of 5 endpoints fail"));
    browser.wait_for("#critical", "changes are refused");
    browser.wait_for("#figures", "2 of 3");
    browser.wait_for("#figures", "on 1 of 3 nodes");
    wait_for_texts(browser, "#node-problems h3", &["nodes n2, n3 are unreachable"]);
    assert!(!browser.text("#warnings").contains("unreachable"));
    wait_for_texts(browser, "#region-fra .load", &["0 %"]);
    write_picture(browser, "console-no-quorum.png");
    scene.open("/regions/fra");
    let states = browser.texts("#endpoints td:nth-of-type(1)");
    assert!(
        states.len() == 5 && states.iter().all(|state| state.starts_with("down")),
        "{states:?}"
    );
}

fn chart_shows_values_and_events(scene: &Scene) {
    let (browser, operator) = (&scene.browser, &scene.cluster.operator);
    operator.retry("drain arn --for 1h --reason CHG-3", &[]);
    scene.open("/");
    wait::until_true("both markers", || {
        number(
            browser,
            "new Set([...document.querySelectorAll('#queries .event use')].map((it) => it.href.baseVal)).size",
        ) >= 2.0
    });
    browser.run("document.getElementById('queries').scrollIntoView()");
    let tooltip = || {
        browser.hover("#queries .minute[data-events*='drain']");
        browser.text("#tooltip")
    };
    wait::until_matches("the tooltip", tooltip, |text| {
        ["ams", "arn", "fra", "drain"].iter().all(|it| text.contains(it))
    });

    let can_undo_drain =
        || browser.texts("#events li:has(a.undo)").iter().any(|it| it.contains("CHG-3"));
    wait::until_true("a link to undo the drain", can_undo_drain);
    operator.retry("clear arn", &[]);
    wait::until_true("the link to disappear", || !can_undo_drain());
}

fn dead_node_is_one_problem(scene: &Scene) {
    let browser = &scene.browser;
    scene.open("/");
    wait_for_texts(browser, "#node-problems h3", &["node n2 is unreachable"]);
    browser.wait_for("#node-problems", "If one more fails");
    browser.wait_for("#events", "node n2 became unreachable");
    assert!(!browser.texts("#critical li, #warnings li").concat().contains("unreachable"));
    browser.wait_for("#node-problems", "gslb-node is not running there");
}

fn updates_are_small(browser: &Browser) {
    let page = number(browser, "performance.getEntriesByType('navigation')[0].decodedBodySize");
    browser.run("performance.clearResourceTimings()");
    let last = "performance.getEntriesByName(location.href).at(-1)?.decodedBodySize ?? 0";
    let is_small = |bytes: &f64| *bytes > 0.0 && *bytes < page / 10.0;
    let update = wait::until_matches("a small update", || number(browser, last), is_small);
    println!("the page has {page} bytes, and an update {update} bytes");
}

fn layout_fits_every_screen(browser: &Browser) {
    for width in [1920, 1440, 1024, 700, 390] {
        browser.resize(width, 900);
        assert!(browser.texts(LABELS).len() >= 3, "{width} px");
        assert_eq!(browser.run(MISPLACED_LABELS), json!([]), "{width} px");
        assert!(number(browser, "document.documentElement.scrollWidth") <= f64::from(width));
        let problems = |key| number(browser, &format!("document.getElementById('problems').{key}"));
        assert!(problems("scrollHeight") <= problems("offsetHeight"), "cut off at {width} px");
    }
    let top = |id| number(browser, &format!("document.getElementById('{id}').offsetTop"));
    assert!(top("problems") < top("map-panel"));
    let height = number(browser, "document.documentElement.scrollHeight");
    assert!(height < 3_900.0, "the phone page is {height} px long");
}

fn group_opens_on_click(browser: &Browser) {
    let has_label = || browser.texts(LABELS).contains(&"ams".to_owned());
    browser.hover("#region-ams a");
    wait::until_true("the region under the pointer to have a label", has_label);
    browser.hover("h1");
    wait::until_true("the label to disappear", || !has_label());
    browser.click("#map [data-view*=ams]");
    wait::until_true("the group to open", has_label);
    assert!(!browser.texts(LABELS).contains(&"gru".to_owned()));
    assert_eq!(browser.run(MISPLACED_LABELS), json!([]));
    browser.click("#views a");
}

fn filter_applies_to_all_pages(scene: &Scene) {
    let browser = &scene.browser;
    browser.type_into("#filter", "IAD syd");
    wait_for_texts(browser, ROWS, &["iad", "syd"]);
    assert_eq!(browser.texts(PROBLEMS), ["iad is drained and down"]);
    assert!(browser.text("#problems").contains("The filter hides"));
    browser.wait_for("h1", "gru is failing");
    assert!(browser.texts(LABELS).contains(&"syd".into()));
    browser.click("nav [data-key=r]");
    wait_for_texts(browser, "h1", &["iad is drained and down"]);
    assert_eq!(browser.texts("#choice a"), ["iad", "syd"]);
    browser.click("nav [data-key=a]");
    browser.wait_for("#audit", "CHG-7");
    assert!(!browser.text("#audit").contains("CHG-8"));
    assert_eq!(browser.run("return location.search"), "?q=IAD+syd");
    browser.click("#filtered a");
    browser.wait_for("#audit", "CHG-8");
    scene.open("/?q=%22%3E%3Ci%3Ex");
    assert_eq!(browser.texts("#filtered b"), ["\"><i>x"]);
}

/// Checks that the preview and the overview report that the last region in service cannot be lost.
fn region_loss_is_shown(scene: &Scene) {
    let (browser, operator) = (&scene.browser, &scene.cluster.operator);
    operator.retry("drain sin --for 1h --reason CHG-1", &[]);
    scene.open("/change?region=iad&action=drain");
    browser.wait_for("#verdict", "without fra");
    operator.retry("drain iad --for 1h --reason CHG-2", &[]);
    scene.open("/");
    browser.wait_for("#figures", "Can lose any one region\nno\nwithout fra");
    for region in ["sin", "iad"] {
        operator.retry("clear", &[region]);
    }
}
