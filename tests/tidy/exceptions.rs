//! Keeps the names of the manual's exceptions to the order of preference in the code.

use crate::source::Source;
use gslb_tests::tree;

/// The files with the functions. `docs/architecture.md` names the same ones.
const FILES: [&str; 3] = [
    "gslb-node/data-path/src/compile/candidates/exceptions.rs",
    "gslb-consensus/state/src/health/pause_probes.rs",
    "gslb-consensus/state/src/served/safeguards.rs",
];

#[test]
fn each_exception_of_the_manual_is_a_function() {
    let manual = std::fs::read_to_string(tree::root().join("docs/behaviour.md")).unwrap();
    let (_, table) = manual.split_once("| exception |").unwrap();
    let rows = Vec::from_iter(table.lines().skip(2).take_while(|line| line.starts_with('|')));
    assert!(!rows.is_empty());

    let sources = Source::all().into_iter().filter(|source| FILES.contains(&source.path.as_str()));
    let code = Vec::from_iter(sources.flat_map(|source| source.lines)).join("\n");
    for row in rows {
        let function = match row.split('|').nth(1).unwrap().trim() {
            "probe pause" => "is_probe_paused".to_owned(),
            exception => exception.replace(' ', "_"),
        };
        let exists = ['(', '<'].iter().any(|next| code.contains(&format!("fn {function}{next}")));
        assert!(exists, "none of {FILES:?} has the function `{function}`");
    }
}
