//! Tests `gslbctl console` through HTTP requests and a real browser.

use crate::traffic;
use gslb_slowdown::scaled_count;
use gslb_tests::browser::Browser;
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::process::Process;
use gslb_tests::{programs, wait};
use std::path::{Path, PathBuf};
use std::process::Command;

/// An HTTP client of a running console. It keeps cookies but runs no scripts.
pub(crate) struct Visitor {
    _console: Option<Process>,
    /// The base URL, such as `http://127.0.0.1:PORT`.
    pub(crate) site: String,
    /// The entry URL, which contains the one-time key.
    pub(crate) address: String,
    cookies: PathBuf,
}

impl Visitor {
    pub(crate) fn start(context: &Path, dir: &Path) -> Self {
        let mut command = Command::new(programs::gslbctl());
        command.arg("--context").arg(context).args(["console", "--no-browser"]);
        let log = dir.join("console.log");
        let mut console = Process::start("console", &mut command, &log);
        console.wait_for("The address works once");
        let log = console.log();
        let address = log.lines().find(|line| line.starts_with("http://127.0.0.1:")).unwrap();
        let site = address.split("/enter").next().unwrap().to_owned();
        let address = address.to_owned();
        Self { _console: Some(console), site, address, cookies: dir.join("cookies") }
    }

    /// Creates a client with its own cookie jar for a console that is already running.
    fn new(site: &str, cookies: PathBuf) -> Self {
        Self { _console: None, site: site.to_owned(), address: String::new(), cookies }
    }

    /// Sends a request and follows redirects. Returns the status and the page.
    pub(crate) fn request(&self, address: &str, more: &[&str]) -> (u16, String) {
        let mut curl = Command::new("curl");
        curl.args([
            "--silent",
            "--insecure",
            "--location",
            "--max-time",
            &scaled_count(20).to_string(),
        ]);
        curl.args(["--write-out", "\n%{http_code}"]);
        curl.arg("--cookie").arg(&self.cookies).arg("--cookie-jar").arg(&self.cookies);
        let out = curl.args(more).arg(address).output().unwrap();
        let text = String::from_utf8(out.stdout).unwrap();
        let (page, status) = text.rsplit_once('\n').unwrap();
        (status.parse().unwrap(), page.to_owned())
    }

    pub(crate) fn open(&self, path: &str) -> String {
        let (status, page) = self.request(&format!("{}{path}", self.site), &[]);
        assert_eq!(status, 200, "{path}: {page}");
        page
    }

    /// Submits a form with the console's URL in the Origin header, as a browser on the console's pages does.
    pub(crate) fn send(&self, path: &str, fields: &[&str]) -> (u16, String) {
        let origin = format!("Origin: {}", self.site);
        let mut more = vec!["--header", &*origin];
        fields.iter().for_each(|field| more.extend(["--data-urlencode", field]));
        self.request(&format!("{}{path}", self.site), &more)
    }
}

#[test]
fn console_shows_and_changes_cluster_with_user_rights() {
    programs::need(&["curl"]);
    let (cluster, _servers) = traffic::probed(1);
    let visitor = Visitor::start(cluster.operator.context(), cluster.directory());
    viewer_can_preview_but_not_change(&cluster);

    // The console shows nothing without the key, and the key works only once.
    let (status, page) = visitor.request(&visitor.site, &[]);
    assert!(status == 403 && page.contains("gslbctl console"), "{status} {page}");
    let (status, page) = visitor.request(&visitor.address, &[]);
    assert!(status == 200 && page.contains("href=\"/regions/fra\""), "{status} {page}");
    let elsewhere = Visitor::new(&visitor.site, cluster.directory().join("others"));
    assert_eq!(elsewhere.request(&visitor.address, &[]).0, 403);

    // Requests with a foreign Host or Origin header are rejected.
    let evil = ["--header", "Host: evil.example"];
    assert_eq!(visitor.request(&visitor.site, &evil).0, 421);
    let other = ["--header", "Origin: http://evil.example", "--data", "region=fra"];
    assert_eq!(visitor.request(&format!("{}/change", visitor.site), &other).0, 403);

    // The overview shows where clients are routed.
    let query_and_reload = || {
        Query::new("www.shop.example.", "A").subnet("10.9.0.0/24").ask(cluster.nodes[0].dns());
        visitor.open("/")
    };
    wait::until_matches("the queries to be counted", query_and_reload, |page| {
        page.contains("Where clients go") && !page.contains(">0 queries/s<")
    });
    let mut follow = Command::new(programs::gslbctl());
    follow.arg("--context").arg(cluster.operator.context());
    follow.args(["events", "--follow", "--limit", "0", "--json"]);
    let mut events = Process::start("events", &mut follow, &cluster.directory().join("events.log"));

    let page = visitor.open("/regions/fra");
    assert!(page.contains("fra is up") && page.contains(">n1</th>"), "{page}");
    let client = "/explain?name=www.shop.example&client=10.9.0.1";
    let page = visitor.open(client);
    assert!(page.contains("class=\"won\"") && page.contains("What if fra was down?"), "{page}");
    let page = visitor.open(&format!("{client}&without=fra"));
    assert!(page.contains("If fra was down, this client is sent to iad"), "{page}");

    // A preview changes nothing. Submitting the form applies the change, and undo reverts it.
    let page = visitor.open("/change?region=fra&action=drain&for=1h");
    assert!(
        page.contains("Drain fra for 1h") && page.contains("Nothing has changed yet"),
        "{page}"
    );
    assert!(cluster.operator.json("overrides").as_array().unwrap().is_empty());
    let drain = ["region=fra", "action=drain", "for=1h"];
    let (status, page) = visitor.send("/change", &drain);
    assert!(status == 400 && page.contains("a reason is missing"), "{status} {page}");
    let reason = "reason=<script>alert(1)</script>";
    let (status, page) = visitor.send("/change", &[&drain[..], &[reason]].concat());
    assert_eq!(status, 200, "{page}");
    assert!(page.contains("fra is drained") && !page.contains("<script>alert"), "{page}");
    let overrides = cluster.operator.json("overrides");
    assert_eq!(overrides[0]["reason"], "<script>alert(1)</script>");
    events.wait_for(r#""kind":"change","what":"#);
    events.wait_for("<script>alert(1)</script>");
    let undo = page.split("href=\"/undo/").nth(1).unwrap().split('"').next().unwrap();
    let page = visitor.open(&format!("/undo/{undo}"));
    assert!(page.contains("Undo the change"), "{page}");
    let found = visitor.open("/audit?search=drain+FRA");
    assert!(found.contains("&#60;script&#62;alert(1)") && !found.contains("token add"), "{found}");
    assert!(!visitor.open("/audit?search=nobody+did+this").contains("alert(1)"));
    assert!(visitor.open("/nodes").contains("1 of 1 nodes answer"));
    let (status, page) = visitor.send(&format!("/undo/{undo}"), &["reason=INC-1"]);
    assert_eq!(status, 200, "{page}");
    assert!(cluster.operator.json("overrides").as_array().unwrap().is_empty());
    drill_is_started_and_stopped(&visitor);
    team_members_sign_in_with_their_own_roles(&cluster);
}

fn drill_is_started_and_stopped(visitor: &Visitor) {
    assert!(visitor.open("/drills").contains("No drill runs"));
    let drill = ["region=fra", "action=drill", "for=1h", "reason=rehearsal"];
    let (status, page) = visitor.send("/change", &drill);
    assert_eq!(status, 200, "{page}");
    assert!(visitor.open("/drills").contains("A drill runs on fra"));
    let (status, page) = visitor.send("/drills/1/stop", &["reason=enough"]);
    assert!(status == 200 && page.contains("Drill 1 on fra: stopped"), "{page}");
}

fn viewer_can_preview_but_not_change(cluster: &Cluster) {
    token(cluster, "eve", "viewer");
    let out = cluster.directory().join("eve");
    let visitor = Visitor::start(&out.join("ctl.toml"), &out);
    let (status, page) = visitor.request(&visitor.address, &[]);
    assert!(status == 200 && !page.contains("/change?region"), "{status} {page}");
    let page = visitor.open("/change?region=fra&action=drain");
    assert!(page.contains("Your role is viewer") && page.contains("Before and after"), "{page}");
    let drain = ["region=fra", "action=drain", "for=1h", "reason=INC-1"];
    let (status, page) = visitor.send("/change", &drain);
    assert!(status == 403 && page.contains("needs the role operator"), "{status} {page}");
}

pub(crate) fn token(cluster: &Cluster, name: &str, role: &str) -> String {
    let out = cluster.directory().join(name);
    let add = format!("token add {name} --role {role} --out");
    cluster.operator.run(&add, &[&out.display().to_string()]);
    std::fs::read_to_string(out.join("token")).unwrap()
}

/// Writes a self-signed certificate for localhost and its key, and returns their paths.
pub(crate) fn certificate(dir: &Path) -> [PathBuf; 2] {
    let generated = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
    let [certificate, key] = ["console.pem", "console.key"].map(|name| dir.join(name));
    std::fs::write(&certificate, generated.cert.pem()).unwrap();
    std::fs::write(&key, generated.signing_key.serialize_pem()).unwrap();
    [certificate, key]
}

/// Starts a team console, where each user signs in. Returns the process and its URL.
pub(crate) fn team_console(cluster: &Cluster) -> (Process, String) {
    team_console_with(
        Command::new(programs::gslbctl()),
        cluster.operator.context(),
        cluster.directory(),
    )
}

pub(crate) fn team_console_with(
    mut command: Command,
    context: &Path,
    dir: &Path,
) -> (Process, String) {
    let [certificate, key] = certificate(dir);
    command.arg("--context").arg(context);
    command.args(["console", "--listen", "127.0.0.1:0", "--certificate"]).arg(&certificate);
    let log = dir.join("team.log");
    let mut console = Process::start("console", command.arg("--key").arg(&key), &log);
    console.wait_for("Each person signs in");
    let site = console.log().lines().find(|line| line.starts_with("https://")).unwrap().to_owned();
    (console, site)
}

fn team_members_sign_in_with_their_own_roles(cluster: &Cluster) {
    let dir = cluster.directory();
    let (viewer, operator) = (token(cluster, "wall", "viewer"), token(cluster, "ann", "operator"));
    let (_console, site) = team_console(cluster);
    let [wall, ann] = ["wall", "ann"].map(|name| Visitor::new(&site, dir.join(name).join("jar")));

    assert!(wall.open("/regions/fra").contains("Sign in"), "nobody is signed in yet");
    let (status, page) = wall.send("/sign-in", &["token=gslb_wall_00"]);
    assert!(status == 403 && page.contains("role=\"alert\""), "{status} {page}");
    let (status, page) = wall.send("/sign-in", &[&format!("token={viewer}")]);
    assert!(status == 200 && page.contains("wall, viewer"), "{status} {page}");
    assert!(wall.open("/regions/fra").contains("fra is up"));
    let drain = ["region=fra", "action=drain", "for=1h", "reason=INC-1"];
    assert_eq!(wall.send("/change", &drain).0, 403);

    // A second user signs in and gets the operator role. Her change is rejected if it comes from another origin.
    let (status, page) = ann.send("/sign-in", &[&format!("token={operator}")]);
    assert!(status == 200 && page.contains("ann, operator"), "{status} {page}");
    let other = ["--header", "Origin: https://evil.example", "--data", "region=fra"];
    assert_eq!(ann.request(&format!("{site}/change"), &other).0, 403);
    assert_eq!(ann.send("/change", &drain).0, 200);
    let overrides = cluster.operator.json("overrides");
    assert!(overrides[0]["owner"].as_str().unwrap().contains("ann"), "{overrides}");
    let audit = cluster.operator.json("audit");
    let last = audit["entries"].as_array().and_then(|all| all.last()).unwrap();
    assert_eq!(last["from"], "127.0.0.1 via 127.0.0.1", "{audit}");
    let (_, metrics) = cluster.nodes[0].get("/metrics");
    assert!(metrics.contains("gslb_api_sign_ins_refused_total{code="), "{metrics}");
    assert!(ann.send("/sign-out", &["bye=1"]).1.contains("Sign in"));
    assert!(ann.open("/").contains("Sign in") && wall.open("/").contains("wall, viewer"));

    cluster.operator.run("token remove wall --reason lost", &[]);
    let update = || wall.request(&site, &["--header", "Page-Version: none"]).0;
    wait::until_matches("the session to end", update, |status| *status == 401);
    assert!(wall.open("/").contains("Sign in"));
}

#[test]
fn browser_drains_region_and_shows_live_updates() {
    programs::need(&["chromium", "chromedriver", "curl"]);
    let (mut cluster, servers) = traffic::probed(1);
    let visitor = Visitor::start(cluster.operator.context(), cluster.directory());
    let browser = Browser::start(cluster.directory());
    browser.open(&visitor.address);
    browser.wait_for("#region-fra", "up");
    region_is_drained_by_mouse(&cluster, &browser);
    cluster.operator.run("clear fra", &[]);
    browser.open(&visitor.site);
    browser.wait_for("#region-fra", "up");
    // Set a JavaScript variable to detect a reload of the page, which would discard the variable.
    assert!(browser.run("window.same = 1").is_null());
    servers[0].answer_with(500);
    browser.wait_for("#region-fra", "down");
    browser.wait_for("#state", "fra");
    assert_eq!(browser.run("return window.same"), 1);

    browser.type_into("body", "gc");
    browser.wait_for("#state", "Drain fra for 1h");
    browser.type_into("#region", "iad");
    browser.wait_for("#state", "Drain iad for 1h");
    browser.type_into("#reason", "INC-1\u{e007}");
    browser.wait_for(".notice.hand", "iad");
    let drain = cluster.operator.json("overrides")[0].clone();
    assert_eq!((&drain["target"], &drain["reason"]), (&"iad".into(), &"INC-1".into()));

    user_input_is_escaped(&browser, &visitor);
    refused_change_shows_the_rule(&cluster, &browser, &visitor);

    // While the node is down, the page shows that it is disconnected. It reconnects when the node returns.
    browser.open(&visitor.site);
    let is_lost = || browser.run("return !document.getElementById('lost').hidden") == true;
    wait::until_true("the page to be connected", || !is_lost());
    cluster.nodes[0].kill();
    wait::until_true("the page to show that it is disconnected", is_lost);
    cluster.nodes[0].start();
    wait::until_true("the page to be connected again", || !is_lost());
    browser.wait_for("#region-iad", "drained");

    // A page that is opened during the outage also recovers.
    cluster.nodes[0].kill();
    browser.open(&visitor.site);
    browser.wait_for("h1", "cannot reach any node");
    cluster.nodes[0].start();
    browser.wait_for("#region-iad", "drained");
}

fn region_is_drained_by_mouse(cluster: &Cluster, browser: &Browser) {
    browser.click("#map a[href='/regions/fra']");
    browser.wait_for("#state", "fra is up");
    browser.click("a[href*='action=drain']");
    browser.wait_for("#state", "Drain fra for 1h");
    browser.type_into("#reason", "INC-1");
    browser.click("#verdict button.main");
    browser.wait_for(".notice.hand", "fra");
    assert_eq!(cluster.operator.json("overrides")[0]["target"], "fra");
    browser.wait_for("#done", "Undo");
    cluster.operator.run("clear fra", &[]);
    browser.wait_for("#done", "no longer in effect");
    assert!(browser.texts("#done a").is_empty());
    cluster.operator.run("drain fra --for 1h --reason INC-1", &[]);
}

/// Checks that HTML in a reason or client name is displayed as text and never executed.
fn user_input_is_escaped(browser: &Browser, visitor: &Visitor) {
    browser.open(&format!("{}/change?region=sin&action=weight&weight=9", visitor.site));
    browser.type_into("#reason", "<img src=x onerror='window.bad=1'><b>9\u{e007}");
    browser.wait_for("#events", "<img src=x onerror='window.bad=1'><b>9");
    let client = "%3Cscript%3Ewindow.bad%3D1%3C%2Fscript%3E";
    browser.open(&format!("{}/explain?name=www.shop.example&client={client}", visitor.site));
    browser.wait_for("main", "<script>window.bad=1</script>");
    assert!(browser.run("return window.bad ?? null").is_null());
}

/// Checks that the console shows which safety rule forbids a change, and that submitting the form does not apply the
/// change.
fn refused_change_shows_the_rule(cluster: &Cluster, browser: &Browser, visitor: &Visitor) {
    cluster.operator.run("rule add two --reason capacity", &["at-least 2 of fra,iad,sin"]);
    browser.open(&format!("{}/change?region=sin&action=drain", visitor.site));
    browser.wait_for("#state", "this would be refused");
    browser.wait_for("#verdict", "at-least 2 of fra,iad,sin");
    browser.type_into("#reason", "INC-2\u{e007}");
    browser.wait_for("main", "two");
    let overrides = cluster.operator.json("overrides");
    assert_eq!(overrides.as_array().unwrap().len(), 1, "{overrides}");
}
