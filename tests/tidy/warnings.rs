//! Checks that the product still has the phrases that `tests/faults` waits for. That test needs root and minutes, and
//! most of its warnings share the code `node`.

use crate::source::Source;
use gslb_tests::tree;

#[test]
fn faults_expect_only_existing_phrases() {
    let lines = Source::all().into_iter().flat_map(|source| source.lines);
    let product =
        String::from_iter(lines.map(|it| it.trim_start().trim_end_matches('\\').to_owned()));
    let read = |name| std::fs::read_to_string(tree::root().join(format!("tests/faults/{name}.rs")));
    let faults = ["clock", "disk", "network", "nodes"].map(|name| read(name).unwrap()).concat();
    let statements = faults
        .split(";\n")
        .filter(|it| it.contains("expect_warning(") || it.contains(" warning ="));
    let literals = statements.flat_map(|it| it.split('"').skip(1).step_by(2));
    // The product inserts names and numbers, and joins sentences.
    let texts = literals.flat_map(|it| it.split(['{', '}']).step_by(2));
    let phrases = texts.flat_map(|it| it.split(|c: char| c.is_ascii_digit() || ":;".contains(c)));
    let (found, missing): (Vec<_>, Vec<_>) =
        phrases.map(str::trim).partition(|it| product.contains(it));
    assert!(found.len() > 50 && missing.is_empty(), "update tests/faults: {missing:?}");
}
