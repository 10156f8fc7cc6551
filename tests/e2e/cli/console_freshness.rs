//! Tests in Chromium that no page of the console shows old data as current.

use super::console::{Visitor, team_console_with, token};
use super::console_apps::SHOP;
use super::console_routes::PAGES;
use super::console_scene::{SLOW_BYTES_PER_S, Scene, Size, context_with_server};
use crate::ageing::Clock;
use crate::traffic;
use gslb_tests::browser::Browser;
use gslb_tests::node::with_clock;
use gslb_tests::{programs, wait};
use serde_json::{Value, json};
use std::process::Command;

/// Returns the windows that count as current after 5 s. Each window uses its own timer, which runs after the page's
/// earlier timers even on a busy machine.
const CURRENT_AFTER_5_S: &str = "
    const check = (tab) => new Promise((done) => tab.setTimeout(() => {
        done(tab.document.getElementById('lost').hidden ? [tab.location.pathname] : []);
    }, 5000));
    return Promise.all(tabs.map(check)).then((paths) => paths.flat());";

/// Opens each page in its own window, and stores the windows in the script variable `tabs`.
fn open_windows(browser: &Browser, paths: &[&str]) {
    browser.run("window.tabs = []");
    for path in paths {
        browser.run(&format!("tabs.push(open({path:?}, '', 'popup,width=400,height=300'))"));
        let is_loaded = "return Boolean(tabs.at(-1).document.getElementById('lost'))";
        wait::until_true(path, || browser.run(is_loaded) == true);
    }
}

/// Waits until each window has been current since this call.
fn wait_until_current(browser: &Browser) {
    browser.run("window.waiting = tabs");
    let stale = || {
        browser.run(
            "waiting = waiting.filter((tab) => !tab.document.getElementById('lost').hidden);
            return waiting.map((tab) => tab.location.pathname)",
        )
    };
    wait::until_matches("all windows to be current", stale, |paths| *paths == json!([]));
}

#[test]
fn every_page_turns_grey_within_5_s_if_the_node_is_slow_hangs_or_fails() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let mut scene = Scene::start(Size::Small, 1);
    let link = scene.use_link();
    let (browser, operator) = (&scene.browser, &scene.cluster.operator);
    operator.run("apply --app shop -f", &[&scene.cluster.write("shop.toml", SHOP)]);
    operator.run("drill start sin --pool img --for 1h --reason test", &[]);
    let drain = operator.json("drain fra --pool api --for 1h --reason test");
    let undo = format!("/undo/{}", drain["revision"].as_str().unwrap());

    browser.open(&format!("{}/runbooks/no-leader", scene.visitor.site));
    open_windows(browser, &[&PAGES[..], &[&undo]].concat());
    wait_until_current(browser);

    scene.cluster.nodes[0].process().signal("STOP");
    assert_eq!(browser.run(CURRENT_AFTER_5_S), json!([]), "the node hangs");
    scene.cluster.nodes[0].process().signal("CONT");
    wait_until_current(browser);

    link.limit(Some(SLOW_BYTES_PER_S));
    assert_eq!(browser.run(CURRENT_AFTER_5_S), json!([]), "the node is slow");
    link.limit(None);
    wait_until_current(browser);

    scene.cluster.nodes[0].kill();
    assert_eq!(browser.run(CURRENT_AFTER_5_S), json!([]), "the node has failed");

    // The runbooks need no node.
    browser.open(&format!("{}/runbooks/region-down", scene.visitor.site));
    browser.wait_for("main", "gslbctl");
}

#[test]
fn notices_follow_the_state_of_the_cluster() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let scene = Scene::start(Size::Small, 1);
    let (browser, operator) = (&scene.browser, &scene.cluster.operator);
    scene.open("/?done=9.999");
    assert_eq!(browser.texts("#done"), [""]);

    operator.run("drill start sin --for 1h --reason test", &[]);
    scene.open("/drills/1");
    browser.wait_for("#stop", "Stop the drill");
    operator.run("drill stop 1 --reason test", &[]);
    wait::until_true("the button to disappear", || browser.texts("#stop button").is_empty());

    operator.run("apply --app shop -f", &[&scene.cluster.write("shop.toml", SHOP)]);
    scene.open("/apps/shop");
    operator.run("app remove shop --reason test --accept removal=100,lost-answers", &[]);
    browser.wait_for("#lost", "This no longer exists");
    browser.wait_for("#state", "Removed since");
}

#[test]
fn page_is_rendered_again_only_after_a_change() {
    programs::need(&["curl"]);
    let cluster = traffic::cluster(1);
    let visitor = Visitor::start(cluster.operator.context(), cluster.directory());
    visitor.request(&visitor.address, &[]);

    let mut version = "none".to_owned();
    let mut update = || {
        let header = format!("Page-Version: {version}");
        let (status, body) = visitor.request(&visitor.site, &["--header", &header]);
        if let Ok(update) = serde_json::from_str::<Value>(&body) {
            update["version"].as_str().unwrap().clone_into(&mut version);
        }
        (status, body)
    };
    assert_eq!(update().0, 200);
    wait::until_matches("a confirmation without content", &mut update, |reply| reply.0 == 204);

    cluster.operator.run("drain fra --for 1h --reason CHG-1", &[]);
    wait::until_matches("the drain", &mut update, |reply| reply.1.contains("CHG-1"));
}

#[test]
fn cut_off_node_shows_the_lost_quorum_and_ends_a_revoked_session_when_it_returns() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let mut cluster = traffic::cluster(3);
    let secret = token(&cluster, "ann", "operator");
    let context = context_with_server(&cluster, &cluster.nodes[0].api());
    let (_console, site) =
        team_console_with(Command::new(programs::gslbctl()), &context, cluster.directory());
    let browser = Browser::start(cluster.directory());
    cluster.wait_for_answer(&[0], &traffic::www(), traffic::steers_to(0));
    let sign_in = || {
        browser.open(&format!("{site}/change?region=fra&action=drain"));
        if browser.texts("[name=token]").len() == 1 {
            browser.type_into("[name=token]", &format!("{}\u{e007}", secret.trim()));
        }
        browser.text(".top")
    };
    wait::until_matches("the node to accept the token", sign_in, |top| top.contains("ann"));

    // The console's node misses the revocation, and restarts alone.
    cluster.nodes[0].kill();
    cluster.operator.retry("token remove ann --reason lost", &[]);
    cluster.nodes[1].kill();
    cluster.nodes[2].kill();
    cluster.nodes[0].start();
    browser.wait_for("#outdated", "No quorum");
    browser.wait_for("#verdict", "Make an emergency change");

    cluster.nodes[1].start();
    cluster.nodes[2].start();
    browser.wait_for("#lost", "you are signed out");
    browser.click("#sign-in a");
    browser.wait_for("main", "Sign in");
}

#[test]
fn open_page_reports_that_its_session_has_expired() {
    programs::need(&["chromium", "chromedriver", &programs::libfaketime()]);
    let cluster = traffic::cluster(1);
    let secret = token(&cluster, "ann", "operator");
    let clock = Clock::new(&cluster, "clock");
    let mut gslbctl = with_clock(&programs::gslbctl(), Some(&clock.0));
    gslbctl.env("FAKETIME_DONT_FAKE_MONOTONIC", "0");
    let (_console, site) =
        team_console_with(gslbctl, cluster.operator.context(), cluster.directory());
    let browser = Browser::start(cluster.directory());
    browser.open(&format!("{site}/regions/fra"));
    browser.type_into("[name=token]", &format!("{}\u{e007}", secret.trim()));
    browser.wait_for("#live", "UTC");

    clock.set_day(1);
    browser.wait_for("#lost", "you are signed out");
    browser.wait_for("#state", "Unknown since");
}

#[test]
fn node_that_was_cut_off_leaves_two_events() {
    programs::need(&["curl"]);
    let mut cluster = traffic::cluster(3);
    let context = context_with_server(&cluster, &cluster.nodes[0].api());
    let visitor = Visitor::start(&context, cluster.directory());
    let overview = || visitor.request(&visitor.site, &[]).1;
    visitor.request(&visitor.address, &[]);
    // Only a loss after the first event is listed.
    wait::until_matches("a later report", overview, |page| page.contains("on 3 of 3 nodes"));

    cluster.nodes[2].process().signal("STOP");
    wait::until_matches("the loss", overview, |page| page.contains("node n3 became unreachable"));
    cluster.nodes[2].process().signal("CONT");
    wait::until_matches("the loss and the return", overview, |page| {
        page.contains("node n3 became unreachable")
            && page.contains("node n3 became reachable again")
    });
}
