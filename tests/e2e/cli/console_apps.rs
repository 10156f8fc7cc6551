//! Tests the commands and the console page of a team that is limited to one app.

use super::console::{Visitor, token};
use gslb_tests::operator::Operator;
use gslb_tests::wait;

pub(super) const SHOP: &str = r#"
pools = [{ id = "blue", endpoints = [
    { id = "blue-fra", region = "fra", address = "192.0.2.1" },
    { id = "blue-iad", region = "iad", address = "192.0.2.2" },
] }]
names = [{ name = "team.shop.example", pool = "blue" }]
"#;

#[test]
fn a_team_does_its_job_within_its_app() {
    gslb_tests::programs::need(&["curl"]);
    let cluster = crate::traffic::cluster(1);
    cluster.operator.run("apply --app shop -f", &[&cluster.write("shop.toml", SHOP)]);
    token(&cluster, "ci", "operator --app shop");
    let directory = cluster.directory().join("ci");
    let team = Operator::new(&directory.join("ctl.toml"));
    let apply = format!("apply -f {}", cluster.write("next.toml", SHOP.replace("2.2", "2.9")));
    for line in [
        &apply,
        "undo",
        "set-weight iad 50",
        "pause-probes iad --for 1h --reason x",
        "drill start fra --for 1h --reason x",
    ] {
        let (refused, complete) = (team.attempt(line, &[]), format!("{line} --app shop"));
        assert!(refused.err.contains(&complete) && refused.err.lines().count() <= 4, "{refused:?}");
        team.run(&complete, &[]);
    }
    team.run("drill stop --app shop", &[]);
    cluster.operator.run("drain fra --app shop --for 1h --reason <b>INC-1", &[]);
    cluster.operator.run("set-weight fra 7 --pool web", &[]);
    let count = |line| team.run(line, &[]).json().as_array().unwrap().len();
    assert_eq!(
        ["overrides --json", "overrides --all --json", "overrides --all --app shop --json"]
            .map(count),
        [1, 4, 3]
    );

    let visitor = Visitor::start(&directory.join("ctl.toml"), &directory);
    let (_, page) = visitor.request(&visitor.address, &[]);
    for part in [
        "<h1>App shop",
        "team.shop.example",
        "drained",
        "INC-1",
        "action=unweight",
        "pools[blue]",
        "192.0.2.9",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!page.contains("<b>INC-1") && !page.contains("action=clear"), "{page}");
    let history = || visitor.open("/apps/shop").split("id=\"history\"").nth(1).map(str::to_owned);
    wait::until_matches("the admin's drain in the history", history, |history| {
        history.as_ref().is_some_and(|it| it.contains("INC-1") && it.contains("--app shop"))
    });
    assert_eq!(
        visitor.send("/change", &["action=unweight", "region=iad", "app=shop", "reason=x"]).0,
        200
    );
    assert_eq!(count("overrides --all --app shop --json"), 2);
    let page = visitor.open("/change?action=drain&region=iad");
    assert!(page.contains("you cannot make this change"), "{page}");
    token(&cluster, "eve", "viewer");
    let directory = cluster.directory().join("eve");
    let viewer = Visitor::start(&directory.join("ctl.toml"), &directory);
    viewer.request(&viewer.address, &[]);
    assert!(!viewer.open("/apps/shop").contains("action="));
}
