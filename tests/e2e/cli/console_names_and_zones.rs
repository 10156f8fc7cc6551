//! Tests the console's pages of names and zones in a browser, as a viewer, with thousands of each.

use super::console::{Visitor, token};
use super::console_accessibility::{Checker, load};
use gslb_test_traffic::TrafficFile;
use gslb_tests::browser::Browser;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::name_server::dig;
use gslb_tests::node::Node;
use gslb_tests::{programs, traffic, wait};
use std::net::{SocketAddr, UdpSocket};

/// The number of generated zones. Each has one steered name.
const ZONES: usize = 2_000;
const RECORDS: &str =
    "@ 60 SOA ns1.shop.example. host 1 7200 900 86400 60\n@ 60 NS ns1.shop.example.";
const MARKUP: &str = "<img/src=x>";

fn long_name() -> String {
    format!("*.{}.shop.example", "a".repeat(63))
}

fn traffic_file(silent_primary: SocketAddr) -> String {
    let mut file = TrafficFile::extending(traffic::file(&[]));
    for number in 0..ZONES {
        file.zone(format!("z{number:04}.example")).records(RECORDS);
        file.name(format!("www.z{number:04}.example"), "web");
    }
    file.zone("0/25.2.0.192.in-addr.arpa").records(RECORDS);
    file.zone("zz.example").strings("primaries", [silent_primary]);
    file.name("www.zz.example", "web");
    file.name(long_name(), "web");
    file.place("10.3.0.0/24")
        .string("country", "SG")
        .value("location", "{ lat = 1.3, lon = 103.8 }");
    file.finish()
}

struct Viewer {
    browser: Browser,
    visitor: Visitor,
}

impl Viewer {
    fn open(&self, path: &str) -> &Browser {
        assert_eq!(load(&self.browser, &self.visitor.site, path), 200, "{path}");
        &self.browser
    }
}

#[test]
fn viewer_browses_names_and_zones_with_and_without_a_quorum() {
    programs::need(&["chromium", "chromedriver", "curl", "dig", &programs::axe_script()]);
    let mut cluster = Cluster::form(&Setup { nodes: 3, ..Setup::default() });
    let silent_primary = UdpSocket::bind("127.0.0.1:0").unwrap();
    cluster.apply(&traffic_file(silent_primary.local_addr().unwrap()));
    let visitor = console_of(&cluster, "eve", "viewer");
    let viewer = Viewer { browser: Browser::start(cluster.directory()), visitor };
    viewer.browser.open(&viewer.visitor.address);

    names_are_paged_with_problems_first(&viewer, &cluster);
    name_links_to_pool_policy_and_explanation(&viewer);
    zones_are_paged_with_problems_first(&viewer);
    zone_shows_dnssec_secondaries_and_records(&viewer, &cluster);
    limited_operator_reads_all_pages(&cluster);

    cluster.nodes[1..].iter_mut().for_each(Node::kill);
    viewer.open("/names/shares.shop.example").wait_for("#outdated", "No quorum");
    cluster.operator.retry("drain fra --for 1h --reason test --emergency", &[]);
    viewer.browser.wait_for("#share-iad", "75 %");
    assert_eq!(viewer.browser.texts("#shares tbody th"), ["iad", "sin"]);
    assert!(
        cluster.nodes[0]
            .get("/metrics")
            .1
            .contains(r#"gslb_drains{region="fra",scope="region"} 1"#)
    );
    let mut checker = Checker::new(&viewer.browser);
    let long = format!("/names/{}", long_name());
    for path in [
        "/names",
        &long,
        "/pools/web",
        "/policies/shares",
        "/zones",
        "/zones/shop.example",
        "/zones/zz.example",
    ] {
        checker.check(&viewer.visitor.site, path);
        assert!(viewer.browser.text("#outdated").contains("No quorum"), "{path}");
    }
    for path in ["/", "/nodes", "/change?region=iad&action=drain"] {
        checker.check(&viewer.visitor.site, path);
    }
    checker.finish();
}

fn console_of(cluster: &Cluster, user: &str, role: &str) -> Visitor {
    token(cluster, user, role);
    let directory = cluster.directory().join(user);
    Visitor::start(&directory.join("ctl.toml"), &directory)
}

fn names_are_paged_with_problems_first(viewer: &Viewer, cluster: &Cluster) {
    let browser = viewer.open("/names");
    assert_eq!(browser.text("h1"), "Problems with 1 of 2,005 steered names");
    assert_eq!(browser.texts("#affected h3"), ["www.zz.example: servfail"]);
    let (order, idle) =
        (browser.texts("#names tbody th"), browser.text("[id='name-shares.shop.example']"));
    assert!(
        idle.contains("198.51.100.1") && idle.contains("fra 60 %, iad 30 %, sin 10 % (assumed)"),
        "{idle}"
    );
    let row = || {
        Query::new("near.shop.example.", "A").subnet("10.3.0.0/24").ask(cluster.nodes[0].dns());
        browser.texts("[id='name-near.shop.example'] [data-label]")
    };
    wait::until_matches("the measured share, rate and response code", row, |cells| {
        cells[1] == "sin 100 %" && cells[2] != "0" && cells[3] == "NOERROR"
    });
    assert_eq!(browser.texts("#names tbody th"), order);
    browser.click("[rel=next]");
    browser.wait_for(".pager", "26 to 50 of 2,005");
    browser.type_into("#filter", "Z1999");
    wait::until_matches(
        "one row",
        || browser.texts("#names tbody th"),
        |rows| rows == &["www.z1999.example"],
    );
}

fn name_links_to_pool_policy_and_explanation(viewer: &Viewer) {
    let browser = viewer.open("/names?q=www.shop");
    for (link, part, text) in [
        ("/names/www.shop", "#share-fra", "100 %"),
        ("/pools/web", "#endpoint-web-iad-6", "2001:db8::2"),
        ("/names/www.shop", "#answers", "198.51.100.1"),
        ("/policies/first-fra", "#declaration", "kind = \"failover\""),
        ("/names/www.shop", "#answers", "2001:db8::1"),
        ("/explain", "#addresses", "NOERROR"),
    ] {
        browser.click(&format!("main a[href^='{link}'][href$='q=www.shop']"));
        browser.wait_for(part, text);
    }
    assert_eq!(browser.texts("#addresses code"), ["198.51.100.1"]);
    for (query, addresses) in [
        ("www.shop.example&client=2001:db8:1::1&without=fra", "2001:db8::2"),
        ("shares.shop.example&client=10.3.0.1", "198.51.100.1 198.51.100.2 198.51.100.3"),
        ("www.shop.example&client=10.3.0.1&type=AAAA", "2001:db8::1"),
        ("www.zz.example&client=10.3.0.1", ""),
    ] {
        viewer.open(&format!("/explain?name={query}")).wait_for("#addresses", "response code");
        assert_eq!(browser.texts("#addresses code").join(" "), addresses);
    }
}

fn zones_are_paged_with_problems_first(viewer: &Viewer) {
    let browser = viewer.open("/zones");
    assert_eq!(browser.text("h1"), "Problems with 1 of 2,003 zones");
    assert_eq!(browser.texts("#zones tbody th").len(), 25);
    browser.click("#affected a");
    browser.wait_for("#facts", "not transferred yet");
    browser.wait_for("#facts", "127.0.0.1:");
    viewer.open("/zones?q=arpa").click("#zones tbody a");
    browser.wait_for("h1", "Zone 0/25.2.0.192.in-addr.arpa");
}

fn zone_shows_dnssec_secondaries_and_records(viewer: &Viewer, cluster: &Cluster) {
    let operator = &cluster.operator;
    viewer.open("/zones/shop.example").wait_for("#dnssec", "gslbctl dnssec enable shop.example");
    operator.run("dnssec enable shop.example --reason test --wait", &[]);
    viewer
        .open("/zones/shop.example")
        .wait_for("#dnssec", "Add the DS record at the parent, but not before");

    let soa = |options: &str| {
        wait::until(options, || {
            let printed = dig(cluster.nodes[0].dns(), &format!("+short z0001.example {options}"));
            let serial = printed.split(' ').nth(2).and_then(|word| word.parse::<u32>().ok());
            serial.map(|serial| serial.to_string()).ok_or(printed)
        })
    };
    operator.run(
        "secondary add ns2 --zone z0001.example --from 127.0.0.0/8 --follow-health=false",
        &[],
    );
    let transferred = soa("AXFR");
    let browser = viewer.open("/zones/z0001.example");
    browser.wait_for("#secondary-ns2", "up to date");
    operator.run("record set token.z0001.example TXT --wait", &[MARKUP]);
    browser.wait_for("#records", MARKUP);
    browser.wait_for("#secondary-ns2", "transfer pending for");
    operator.wait_for("secondary list", "transfer pending for");
    assert_eq!(browser.text("#secondary-ns2 [data-label=Serial]"), transferred);
    assert_eq!(browser.text("#facts dd"), soa("SOA"));
    let mut checker = Checker::new(browser);
    checker.check(&viewer.visitor.site, "/zones/z0001.example");
    checker.finish();
    assert!(viewer.open("/zones/z0002.example").texts("tbody tr").is_empty());
}

fn limited_operator_reads_all_pages(cluster: &Cluster) {
    let visitor = console_of(cluster, "bob", "operator --zone z0001.example");
    visitor.request(&visitor.address, &[]);
    for path in [
        "/names",
        "/names/WWW.shop.example.",
        "/pools/web",
        "/policies/shares",
        "/zones/shop.example",
    ] {
        assert!(visitor.open(path).contains("shop.example"), "{path}");
    }
    for path in [
        "/names/shop.example",
        "/names/a..b",
        "/pools/none",
        "/policies/none",
        "/policies/a%2Fb",
        "/zones/none",
    ] {
        let (status, page) = visitor.request(&format!("{}{path}", visitor.site), &[]);
        assert_eq!(status, 404, "{path}: {page}");
    }
}
