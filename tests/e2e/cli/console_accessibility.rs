//! Checks every page of the console with axe-core, and checks that each page fits a desktop and a phone.

use super::console::{team_console, token};
use super::console_routes::PAGES;
use super::console_scene::{Scene, Size};
use gslb_tests::browser::Browser;
use gslb_tests::operator::list;
use gslb_tests::{programs, wait};
use serde_json::Value;
use std::fs::read_to_string;

const DESKTOP_PX: u32 = 1_280;
const PHONE_PX: u32 = 390;

/// A runbook, and pages with other forms, error messages or empty lists.
const VARIANTS: [&str; 6] = [
    "/?q=nothing",
    "/runbooks/region-down",
    "/explain",
    "/explain?name=www.shop.example&client=nowhere",
    "/change?region=sin&action=weight&weight=5",
    "/change?region=sin&action=drill",
];

/// Opens a page and returns its HTTP status. Retries if a request to the node times out, as it can on a busy machine.
pub(super) fn load(browser: &Browser, site: &str, path: &str) -> Value {
    let status = || {
        browser.open(&format!("{site}{path}"));
        browser.run("return performance.getEntriesByType('navigation')[0].responseStatus")
    };
    wait::until_matches(path, status, |status| *status != 502)
}

/// Collects the violations of several pages, so that one run reports all of them.
pub(super) struct Checker<'b> {
    browser: &'b Browser,
    axe: String,
    /// The width that is checked in the dark colour scheme. The other width is checked in the light scheme.
    dark_px: u32,
    violations: Vec<String>,
}

impl<'b> Checker<'b> {
    pub(super) fn new(browser: &'b Browser) -> Self {
        let axe = read_to_string(programs::axe_script()).unwrap();
        Self { browser, axe, dark_px: PHONE_PX, violations: Vec::new() }
    }

    /// Opens and checks a page, which must not be an error page.
    pub(super) fn check(&mut self, site: &str, path: &str) {
        let status = load(self.browser, site, path);
        assert_eq!(status, 200, "{path}: {}", self.browser.text("main"));
        self.check_open_page(path);
    }

    fn check_open_page(&mut self, label: &str) {
        self.browser.run(&self.axe);
        for width in [PHONE_PX, DESKTOP_PX] {
            self.browser.set_dark(width == self.dark_px);
            self.browser.resize(width, 900);
            let found = self.browser.run(include_str!("console_accessibility.js"));
            let found = found.as_array().unwrap().iter();
            self.violations.extend(found.map(|text| format!("{label} at {width} px: {text}")));
        }
    }

    pub(super) fn finish(self) {
        assert!(self.violations.is_empty(), "{}", self.violations.join("\n"));
    }
}

#[test]
fn every_page_is_accessible_and_fits_a_phone() {
    programs::need(&["chromium", "chromedriver", "curl", &programs::axe_script()]);
    let mut scene = Scene::start(Size::Small, 1);
    let (operator, site) = (&scene.cluster.operator, &scene.visitor.site);
    operator.run("drill start sin --pool img --for 1h --reason test", &[]);
    let mut checker = Checker::new(&scene.browser);
    checker.check(site, "/drills");
    checker.check(site, "/drills/1");
    operator.run("drill stop 1 --reason test", &[]);
    operator.run(
        "drill schedule add weekly sin --pool img --for 30m --reason test --at",
        &["tue 10:00"],
    );
    operator.run(
        "apply --app shop -f",
        &[&scene.cluster.write("shop.toml", crate::cli::console_apps::SHOP)],
    );
    operator.run("set-weight sin 90 --reason test", &[]);
    let audit = operator.json("audit");
    let change = list(&audit["entries"]).iter().rfind(|entry| entry["reason"] == "test");
    let undo = format!("/undo/{}", change.unwrap()["revision"].as_str().unwrap());
    scene.wait_for_queries();
    for path in PAGES.into_iter().chain([&*undo]) {
        checker.check(site, path);
    }

    scene.start_incident();
    checker.dark_px = DESKTOP_PX;
    for path in PAGES.into_iter().chain(VARIANTS).chain([&*undo]) {
        checker.check(site, path);
    }
    assert_eq!(load(&scene.browser, site, &format!("/names/{}.example", "x".repeat(63))), 404);
    checker.check_open_page("the error page");

    let (_console, team) = team_console(&scene.cluster);
    checker.check(&team, "/sign-in");
    let viewer = token(&scene.cluster, "wall", "viewer");
    scene.browser.type_into("[name=token]", &format!("{}\u{e007}", viewer.trim()));
    scene.browser.wait_for(".top", "Sign out");
    scene.cluster.nodes[0].kill();
    scene.browser.wait_for("#lost:not([hidden])", "No data");
    checker.check_open_page("the team console without a cluster");
    checker.finish();

    // A field without a label shows that axe-core can fail.
    scene.browser.run("document.querySelector('main').append(document.createElement('input'))");
    let mut checker = Checker::new(&scene.browser);
    checker.check_open_page("a damaged page");
    assert!(checker.violations.concat().contains("label: <input>"), "{:?}", checker.violations);
}

/// Checks the pages whose layout depends on the number of regions.
pub(super) fn check_region_lists(scene: &Scene) {
    let mut checker = Checker::new(&scene.browser);
    let lists_regions = ["/regions/", "/names", "/pools/", "/explain", "/change"];
    for path in PAGES {
        if path == "/" || lists_regions.iter().any(|start| path.starts_with(start)) {
            checker.check(&scene.visitor.site, path);
        }
    }
    checker.finish();
}
