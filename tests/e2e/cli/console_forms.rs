//! Tests in Chromium that each form of the console is one change, and starts from the present values.

use super::console_routes::routes;
use super::console_scene::{Scene, Size};
use gslb_tests::operator::list;
use gslb_tests::{programs, wait};
use serde_json::json;

/// Returns the number of audit records that a person has caused.
fn change_count(scene: &Scene) -> usize {
    let audit = scene.cluster.operator.retry("audit --json --actor admin", &[]).json();
    list(&audit["entries"]).len()
}

/// Submits a form while the node is down, twice while it hangs, and once more afterwards, as a reload does.
fn submit_repeatedly(scene: &mut Scene, action: &str) {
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

    scene.cluster.nodes[0].process().signal("STOP");
    scene.browser.run("window.clicks = [submit(), submit()]");
    scene.cluster.nodes[0].process().signal("CONT");
    let statuses = scene.browser.run(
        "return Promise.all(clicks)
            .then(async (replies) => [...replies, await submit()].map((reply) => reply.status))",
    );
    assert_eq!(statuses, json!([200, 200, 200]), "{action}");
    assert_eq!(change_count(scene), before + 1, "{action}");
}

#[test]
fn every_form_is_tested() {
    // The test of dropped emergency changes submits the last form.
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
    let Some(()) = programs::need(&["chromium", "chromedriver", "curl"]) else { return };
    let mut scene = Scene::start(Size::Small, 1);

    scene.open("/change?region=fra&action=drain&reason=INC-1");
    submit_repeatedly(&mut scene, "/change");
    let confirmation = scene.browser.run("return submit().then((reply) => reply.url)");
    scene.browser.open(confirmation.as_str().unwrap());
    scene.browser.click("#done a.undo");
    submit_repeatedly(&mut scene, "/undo/");
    assert_eq!(scene.cluster.operator.json("overrides"), json!([]));
    scene.browser.open(confirmation.as_str().unwrap());
    scene.browser.wait_for("#done", "no longer in effect");

    scene.open("/change?region=fra&action=drill&reason=DR-1");
    submit_repeatedly(&mut scene, "/change");
    scene.open("/change?region=iad&action=drain");
    scene.browser.wait_for("#verdict", "this aborts drill 1");
    scene.open("/drills/1");
    submit_repeatedly(&mut scene, "/drills/1/stop");

    let file = scene.cluster.operator.export().replace("img.shop.example", "pics.shop.example");
    let path = scene.cluster.write("next.toml", file);
    scene.cluster.operator.run("apply --rollback-after 1h --accept lost-answers -f", &[&path]);
    scene.open("/");
    submit_repeatedly(&mut scene, "/confirm/");
}

#[test]
fn form_starts_from_the_present_weight_and_returns_after_a_refusal() {
    let Some(()) = programs::need(&["chromium", "chromedriver", "curl"]) else { return };
    let scene = Scene::start(Size::Small, 1);
    let (browser, operator) = (&scene.browser, &scene.cluster.operator);
    operator.run("set-weight iad 40 --reason test", &[]);
    scene.open("/change?region=fra&action=weight");
    browser.type_into("#region", "iad");
    browser.wait_for("#weight-shown", "40");
    assert_eq!(browser.run("return document.getElementById('weight').value"), "40");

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
