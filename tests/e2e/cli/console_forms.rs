//! Tests in Chromium that each form of the console is one change, and starts from the present values.

use super::console_routes::routes;
use super::console_scene::{SLOW_BYTES_PER_S, Scene, Size};
use gslb_tests::delay::DelayProxy;
use gslb_tests::operator::list;
use gslb_tests::{programs, wait};
use serde_json::json;

/// Returns the number of audit records that a person has caused.
fn change_count(scene: &Scene) -> usize {
    let audit = scene.cluster.operator.retry("audit --json --actor admin", &[]).json();
    list(&audit["entries"]).len()
}

/// Submits a form while the node is down, while its link is slow, twice while it hangs, and once more afterwards, as a
/// reload does.
fn submit_repeatedly(scene: &mut Scene, link: &DelayProxy, action: &str) {
    let before = change_count(scene);
    let selector = format!("form[action^='{action}']");
    wait::until_true(&selector, || !scene.browser.texts(&selector).is_empty());
    scene.browser.run(&format!(
        "const form = document.querySelector({selector:?});
        const [address, body] = [form.getAttribute('action'), new URLSearchParams(new FormData(form))];
        window.submit = () => fetch(address, {{ method: 'POST', body }});"
    ));

    scene.cluster.nodes[0].kill();
    let failure = scene.browser.run("return submit().then((reply) => reply.text())").to_string();
    assert!(failure.contains("Submit again") && failure.contains("form_id"), "{action}: {failure}");
    scene.cluster.nodes[0].start();
    scene.cluster.wait_for_voters();

    link.limit(Some(SLOW_BYTES_PER_S));
    scene.browser.run("window.clicks = [submit()]");
    scene.browser.wait_for("#lost", "No data from the cluster");
    scene.cluster.nodes[0].process().signal("STOP");
    link.limit(None);
    scene.browser.run("clicks.push(submit(), submit())");
    scene.cluster.nodes[0].process().signal("CONT");
    // The first click may have timed out on the slow link.
    let statuses = scene.browser.run(
        "return Promise.all(clicks)
            .then(async ([, ...replies]) => [...replies, await submit()].map((reply) => reply.status))",
    );
    assert_eq!(statuses, json!([200, 200, 200]), "{action}");
    assert_eq!(change_count(scene), before + 1, "{action}");
}

#[test]
fn every_form_is_tested() {
    let tested = [
        "/change",
        "/drills/{id}/stop",
        "/undo/{revision}",
        "/confirm/{revision}",
        "/emergency/{id}/acknowledge",
    ];
    assert_eq!(routes("post"), tested);
}

#[test]
fn every_form_commits_once() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let mut scene = Scene::start(Size::Small, 1);
    let link = scene.use_link();

    scene.open("/change?region=fra&action=drain&reason=INC-1");
    submit_repeatedly(&mut scene, &link, "/change");
    let confirmation = scene.browser.run("return submit().then((reply) => reply.url)");
    scene.browser.open(confirmation.as_str().unwrap());
    scene.browser.click("#done a.undo");
    submit_repeatedly(&mut scene, &link, "/undo/");
    assert_eq!(scene.cluster.operator.json("overrides"), json!([]));
    scene.browser.open(confirmation.as_str().unwrap());
    scene.browser.wait_for("#done", "no longer in effect");

    scene.open("/change?region=fra&action=drill&reason=DR-1");
    submit_repeatedly(&mut scene, &link, "/change");
    scene.open("/change?region=iad&action=drain");
    scene.browser.wait_for("#verdict", "this aborts drill 1");
    scene.open("/drills/1");
    submit_repeatedly(&mut scene, &link, "/drills/1/stop");

    let file = scene.cluster.operator.export().replace("img.shop.example", "pics.shop.example");
    let path = scene.cluster.write("next.toml", file);
    scene.cluster.operator.run("apply --rollback-after 1h --accept lost-answers -f", &[&path]);
    scene.open("/");
    submit_repeatedly(&mut scene, &link, "/confirm/");
}

#[test]
fn acknowledgement_commits_once() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let mut scene = Scene::start(Size::Small, 3);
    let link = scene.use_link();
    scene.cluster.nodes[1].kill();
    scene.cluster.nodes[2].kill();
    scene.open("/change?region=fra&action=drain&reason=INC-1");
    scene.browser.wait_for("#verdict", "only emergency changes are possible");
    assert!(!scene.browser.text("#verdict").contains("--emergency"));
    scene.cluster.operator.retry("drain fra --for 1h --reason INC-1 --emergency", &[]);

    // The majority makes another change, so the cluster drops the emergency change.
    scene.cluster.nodes[0].kill();
    scene.cluster.nodes[1].start();
    scene.cluster.nodes[2].start();
    scene.cluster.operator.retry("force fra up --for 1h --reason majority", &[]);
    scene.cluster.nodes[0].start();
    scene.open("/nodes");
    submit_repeatedly(&mut scene, &link, "/emergency/");
}

#[test]
fn form_starts_from_the_present_weight_and_returns_after_a_refusal() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let scene = Scene::start(Size::Small, 1);
    let (browser, operator) = (&scene.browser, &scene.cluster.operator);
    operator.run("set-weight iad 40 --for 3h --reason test", &[]);
    scene.open("/change?region=fra&action=weight");
    browser.type_into("#region", "iad");
    browser.wait_for("#weight-shown", "40");
    assert_eq!(browser.run("return document.getElementById('weight').value"), "40");
    let end = browser.run("return document.getElementById('weight_for').value");
    assert!(end == "3h" || end.as_str().unwrap().starts_with("17"), "{end}");
    browser.type_into("#weight_for", "never");
    browser.wait_for("#verdict code", "set-weight iad 40 --reason");

    // The click comes before the values of the newly selected region.
    scene.open("/change?region=iad&action=weight&reason=INC-3");
    let before = change_count(&scene);
    browser.run("document.getElementById('region').value = 'sin'; document.querySelector('#verdict .main').click()");
    browser.wait_for("#refusal", "changed after its preview");
    assert_eq!(change_count(&scene), before);
    browser.click("#verdict .main");
    browser.wait_for("#done", "sin");

    // The rule arrives between the preview and the click.
    scene.open("/change?region=sin&action=drain&reason=INC-2");
    operator.run("rule add all --reason capacity", &["at-least 3 of fra,iad,sin"]);
    browser.run("document.querySelector('form[data-preview]').submit()");
    browser.wait_for("#refusal", "at-least 3 of fra,iad,sin");
    assert!(!browser.text("#refusal").contains("--"));
    assert_eq!(browser.run("return document.getElementById('reason').value"), "INC-2");
    assert!(browser.text("nav").contains("Overview"));

    scene.open("/audit?search=record+2");
    assert_eq!(browser.texts("#audit tbody tr").len(), 1);

    scene.open("/change?region=sin&action=drain&endpoint=web-fra-0");
    browser.wait_for("#verdict", "region sin has no endpoint web-fra-0");
}
