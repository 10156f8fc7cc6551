//! Tests that a new leader rolls back an unconfirmed apply during a freeze, and keeps the drains made in the meantime.

use crate::traffic;
use gslb_tests::wait;

#[test]
fn unconfirmed_apply_is_rolled_back_by_the_next_leader() {
    let mut cluster = traffic::cluster(3);
    let before = cluster.operator.export();
    let next = traffic::file(&[]).replace("near.shop.example.", "closest.shop.example.");
    let file = cluster.write("next.toml", next);
    let seconds = gslb_slowdown::scaled(std::time::Duration::from_secs(3)).as_secs();
    let line = format!("apply --json --rollback-after {seconds}s -f");
    let applied = cluster.operator.run(&line, &[&file]).json();
    let revision = applied["rollback"]["revision"].as_str().unwrap();
    let status = cluster.operator.run("status", &[]).out;
    assert!(status.contains(&format!("gslbctl confirm {revision}")), "{status}");
    cluster.operator.run("drain fra --for 1h --reason CHG-7", &[]);
    cluster.operator.run("rule add frozen --reason x", &["freeze 0/99999999999999"]);

    let leader = cluster.leader();
    cluster.nodes[leader].kill();
    let is_undone = |history: &serde_json::Value| history["applied"][1]["undone"].is_string();
    let history = cluster.operator.until("the rollback", "history", is_undone);
    assert_eq!(history["applied"][0]["command"], format!("undo {revision}"));
    wait::until_true("the previous configuration", || cluster.operator.export() == before);
    let others: Vec<usize> = (0..3).filter(|node| *node != leader).collect();
    cluster.wait_for_answer(&others, &traffic::www(), traffic::steers_to(1));
    let bare = cluster.operator.attempt("undo", &[]);
    assert!(bare.code == 1 && bare.err.contains("already rolled back"), "{bare:?}");
    let late = cluster.operator.attempt("confirm", &[revision]);
    assert!(late.code == 1 && late.err.contains("was rolled back"), "{late:?}");
}
