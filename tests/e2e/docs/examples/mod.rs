//! Runs the tutorial, the README's traffic file and the recipes on one shared cluster.
//!
//! `page` extracts the files and commands of a page, and `lab` replays them. The functions here then check the
//! promises that are particular to a page. `tests/days` checks the failovers of all recipes.

mod lab;
mod script_check;

use gslb_tests::client::Query;
use gslb_tests::{tree, wait};
use lab::Lab;

const NAME: &str = "www.gslb.example.com.";

const FRA: &str = "192.0.2.10";
const IAD: &str = "198.51.100.10";

const CANARY: &str = "192.0.2.20";

const GERMANY: &str = "194.25.0.0/24";
const USA: &str = "12.0.0.0/24";

#[test]
fn tutorial_readme_and_recipes_answer_as_documented() {
    let mut lab = Lab::start();
    tutorial(&mut lab);
    readme(&mut lab);
    lab.follow("docs/recipes/active-standby.md");
    lab.follow("docs/recipes/nearest-region.md");
    geo_default(&mut lab);
    fixed_split(&mut lab);
    canary(&mut lab);
    blue_green(&mut lab);
    internal_clients(&mut lab);
    sticky_sessions(&mut lab);
    data_residency(&mut lab);
    latency(&mut lab);
    lab.follow("docs/recipes/apex-load-balancer.md");
    database(&mut lab);
    lab.followed.insert("docs/recipes/elected-leader.md".to_owned()); // in health::elections
    lab.followed.insert("docs/recipes/read-replicas.md".to_owned()); // in tests/days
    lab.followed.insert(script_check::PAGE.to_owned()); // has its own test
    lab.followed.insert("docs/recipes/kubernetes-clusters.md".to_owned()); // in tests/containers
    for path in tree::files("docs/recipes", ".md").iter().map(|path| tree::relative_path(path)) {
        assert!(path.ends_with("README.md") || lab.followed.contains(&path), "{path} has no test");
    }
}

fn client(network: &str) -> Query {
    Query::new(NAME, "A").subnet(network)
}

fn tutorial(lab: &mut Lab) {
    lab.follow("docs/tutorial.md");
    lab.set_down(&["fra"]);
    lab.expect(&client(GERMANY), IAD);
}

fn readme(lab: &mut Lab) {
    lab.follow("README.md");
    lab.gslbctl("apply -f traffic.toml --wait");
    lab.expect(&client(GERMANY), FRA);
    lab.expect(&client(USA), IAD);
    lab.set_down(&["iad"]);
    lab.expect(&client(USA), FRA);
}

fn geo_default(lab: &mut Lab) {
    lab.follow("docs/recipes/geo-default.md");
    // The test's own loopback address has no location.
    lab.expect(&Query::new(NAME, "A"), IAD);
}

fn fixed_split(lab: &mut Lab) {
    lab.follow("docs/recipes/fixed-split.md");
    let to_fra = || (0..1_000).filter(|_| lab.answer(&client(GERMANY)) == [FRA]).count();
    // The standard deviation of each count is at most 16.
    wait::until_matches("a split of 70 to 30", to_fra, |count| (640..=760).contains(count));
    lab.gslbctl("set-weight fra 50% --pool web --wait");
    wait::until_matches("a split of 35 to 30", to_fra, |count| (478..=598).contains(count));
    lab.gslbctl("set-weight --pool web fra=20 iad=80 --wait");
    wait::until_matches("a split of 20 to 80", to_fra, |count| (140..=260).contains(count));
    lab.gslbctl("set-weight --pool web --clear --wait");
}

fn canary(lab: &mut Lab) {
    lab.follow("docs/recipes/canary.md");
    // The expected count is 50, with a standard deviation of 7.
    let to_canary = (0..1_000).filter(|_| lab.answer(&Query::new(NAME, "A")) == [CANARY]).count();
    assert!((15..=95).contains(&to_canary), "{to_canary} of 1,000 answers");
}

fn blue_green(lab: &mut Lab) {
    lab.follow("docs/recipes/blue-green.md");
    lab.gslbctl("shift www.gslb.example.com green --clear --wait");
    lab.expect(&Query::new(NAME, "A"), FRA);
}

fn internal_clients(lab: &mut Lab) {
    lab.follow("docs/recipes/internal-clients.md");
    // A client subnet does not make a client internal.
    lab.expect(&client("10.1.0.0/24"), FRA);
}

fn sticky_sessions(lab: &mut Lab) {
    lab.follow("docs/recipes/sticky-sessions.md");
    let answers = || -> Vec<String> {
        (0..100).flat_map(|n| lab.answer(&client(&format!("12.0.{n}.0/24")))).collect()
    };
    let before = answers();
    assert_eq!(before.len(), 100, "one address per answer");
    let in_fra = before.iter().filter(|address| *address == FRA).count();
    assert!((30..=70).contains(&in_fra), "{in_fra} of 100 networks");
    assert_eq!(answers(), before);
    lab.set_down(&["fra"]);
    wait::until_true("all networks to use iad", || answers() == [IAD; 100]);
    lab.set_down(&[]);
    wait::until_true("all networks to return", || answers() == before);
}

fn data_residency(lab: &mut Lab) {
    lab.follow("docs/recipes/data-residency.md");
    // With both European regions down, Europeans still do not get the healthy region.
    lab.set_down(&["fra", "ams"]);
    lab.expect(&client(GERMANY), FRA);
    lab.expect(&client(USA), IAD);
    lab.set_down(&[]);
    lab.open_fence();
}

fn latency(lab: &mut Lab) {
    lab.follow("docs/recipes/latency.md");
    // The page's table changes the answer only for Japan.
    lab.expect(&client(GERMANY), FRA);
    lab.expect(&client(USA), IAD);
}

fn database(lab: &mut Lab) {
    lab.follow("docs/recipes/database.md");
    let query = Query::new("db.gslb.example.com.", "A");
    let what_if = lab.gslbctl("explain db.gslb.example.com --client DE --without iad").out;
    assert!(what_if.contains("is sent to fra"), "{what_if}");
    lab.set_down(&["iad"]);
    lab.expect(&query, FRA);
    lab.set_down(&[]);
    lab.gslbctl("failback iad --pool db --standby --reason INC-7 --wait");
    lab.gslbctl("drain fra --for 1h --reason CHG-8 --wait");
    assert_eq!(lab.answer(&query), [FRA]);
}
