//! Runs every dialogue in `tests/dialogues` against one real node.

use crate::dialogue;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::tree;

#[test]
fn node_answers_match_dialogues() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let traffic = tree::root().join("tests/dialogues/traffic.toml").display().to_string();
    cluster.operator.run("apply --wait --timeout 30s -f", &[&traffic]);
    let server = cluster.nodes[0].dns();
    let mut wrong = Vec::new();
    let mut count = 0;
    for file in tree::files("tests/dialogues", ".txt") {
        for case in dialogue::read(&std::fs::read_to_string(&file).unwrap()) {
            count += 1;
            wrong.extend(
                case.run(server).err().map(|e| format!("{}: {e}", tree::relative_path(&file))),
            );
        }
    }
    assert!(count > 50, "only {count} cases were read");
    assert!(wrong.is_empty(), "{} of {count} cases:\n{}", wrong.len(), wrong.join("\n"));
}
