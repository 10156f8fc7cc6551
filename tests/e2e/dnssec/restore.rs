//! Tests the manual's recovery from the loss of all members.

use crate::dnssec::signed_zone::{ZONE, assert_validates, steered_names};
use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::CommandOutput;
use gslb_tests::{programs, tree, wait};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Runs the command of the manual's page on backups that contains `text`, in the directory of a cluster.
fn run_from_manual(text: &str, cluster: &Cluster, work: &Path) -> CommandOutput {
    let page = fs::read_to_string(tree::root().join("docs/backup-and-upgrade.md")).unwrap();
    let line =
        page.lines().map(str::trim).find(|it| it.starts_with("gslbctl") && it.contains(text));
    let config = cluster.nodes[0].config().display().to_string();
    let line = line.unwrap().replacen("gslbctl", "\"$0\"", 1).replace("fra-1/node.toml", &config);
    let mut shell = Command::new("sh");
    shell.args(["-c", &line]).arg(&cluster.operator.program).current_dir(work);
    CommandOutput::from_output(
        &shell.env("GSLBCTL_CONTEXT", cluster.operator.context()).output().unwrap(),
    )
}

/// Waits for a scheduled backup that has encrypted secrets and a signed zone, although `every` is a day.
fn backup_with_keys(cluster: &Cluster, since_index: u64) -> PathBuf {
    wait::until("a backup of the signed zone", || {
        let files = fs::read_dir(cluster.nodes[0].directory.join("backups")).into_iter().flatten();
        let index =
            |path: &PathBuf| path.to_str()?.strip_suffix(".gslb")?.rsplit('-').next()?.parse().ok();
        files.flatten().map(|it| it.path()).find(|it| index(it) >= Some(since_index)).ok_or("none")
    })
}

#[test]
fn signed_zone_survives_the_loss_of_all_members_after_key_rotations() {
    programs::need(&["unbound"]);
    let mut old = Cluster::init(&["n1", "n2", "n3"], &Setup::default());
    old.nodes[0]
        .edit_config(|text| format!("{text}\n[backup]\ndir = \"backups\"\nevery = \"1d\"\n"));
    old.start();
    let secret = "\n[[monitors]]\nid = \"secret\"\nkind = \"http\"\nheaders = [\"Authorization: Bearer x\"]\n";
    let file = traffic::with_zone(ZONE, &[]) + &steered_names();
    // A new failover pool without a monitor would be refused beside an unused monitor.
    old.apply(&file);
    old.apply(&(file + secret));
    let signed = old.operator.json("dnssec enable shop.example --wait --reason CHG-1");
    let index = signed["revision"].as_str().unwrap().split_once('.').unwrap().1.parse().unwrap();
    let ds = old.operator.run("dnssec ds shop.example --early", &[]).out;
    let work = tempfile::tempdir().unwrap();
    fs::copy(backup_with_keys(&old, index), work.path().join("prod.gslb")).unwrap();

    let directory = old.operator.context().parent().unwrap().to_owned();
    for _ in 0..2 {
        let rotated = old.operator.retry("cluster rotate-key --reason CHG-2", &[]).out;
        assert!(rotated.contains("Store a copy of the new key"), "{rotated}");
        for node in &old.nodes {
            fs::copy(directory.join("cluster.key"), node.directory.join("cluster.key")).unwrap();
        }
    }
    old.nodes.iter_mut().for_each(gslb_tests::node::Node::kill);

    let mut new = Cluster::init(&["m1", "m2", "m3"], &Setup::default());
    fs::create_dir(work.path().join("old")).unwrap();
    fs::copy(directory.join("cluster.key"), work.path().join("old/cluster.key")).unwrap();
    let inspected = run_from_manual("snapshot inspect", &new, work.path()).out;
    let id = inspected.split_once("with the ID ").unwrap().1.split_at(8).0;
    let refused = run_from_manual("--cluster-key", &new, work.path());
    assert!(refused.code != 0 && refused.err.contains(id), "{refused:?}");
    let needed = format!("cluster.key.old.{id}");
    fs::copy(directory.join(&needed), work.path().join("old").join(&needed)).unwrap();
    let restored = run_from_manual("--cluster-key", &new, work.path());
    assert!(restored.code == 0 && restored.out.contains("the glue"), "{restored:?}");
    new.start();

    assert_eq!(run_from_manual("export", &new, work.path()).code, 0);
    let (file, query) = (work.path().join("traffic.toml"), Query::new("ns1.shop.example.", "A"));
    new.wait_for_answer(&[0, 1, 2], &query, |it| !it.answers.is_empty());
    let (before, after) = (query.ask(new.nodes[0].dns()).data().remove(0), "192.0.2.253");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(&before, after)).unwrap();
    let applied = run_from_manual("new addresses", &new, work.path());
    assert_eq!(applied.code, 0, "{applied:?}");
    new.wait_for_answer(&[0, 1, 2], &query, |it| it.data() == [after]);
    new.nodes.iter().for_each(|node| assert_validates(&ds, node.dns()));
}
