//! Checks the man pages of the file formats, as groff prints them.

use gslb_tests::operator::CommandOutput;
use gslb_tests::{programs, tree};
use std::path::Path;
use std::process::Command;

/// Returns the text of a man page, with single spaces between its words. Fails if groff prints a warning.
fn render(page: &Path) -> String {
    let mut groff = Command::new("groff");
    groff.args(["-man", "-Tutf8", "-ww", "-P-cbou", "-rLL=2000n"]).arg(page);
    let output = CommandOutput::from_output(&groff.output().unwrap());
    assert_eq!((output.code, output.err.as_str()), (0, ""));
    output.out.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|it: char| !it.is_alphanumeric() && it != '_').filter(|word| !word.is_empty())
}

#[test]
fn man_pages_have_all_text_of_the_field_reference() {
    programs::need(&["groff"]);
    let out = tempfile::tempdir().unwrap();
    let mut dist = Command::new(programs::gslb_node().with_file_name("dist"));
    let output = dist.args(["--manual", "--out"]).arg(out.path()).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let page = |file| render(&out.path().join(format!("manual/share/man/man5/gslb-{file}.5")));
    let reference = std::fs::read_to_string(tree::root().join("docs/reference/fields.md")).unwrap();
    for section in reference.split("\n## ").skip(1) {
        let (file, fields) = section.split_once('\n').unwrap();
        let text = page(file);
        for markup in ["`", "](", "|", "**", "##"] {
            assert!(!text.contains(markup), "the page of {file} contains {markup}");
        }
        let mut printed = words(&text);
        for line in fields.lines().filter(|line| !line.ends_with("| default | meaning |")) {
            // A link's target is not printed in full.
            let parts = line.split("](").enumerate();
            let parts =
                parts.map(|(n, it)| if n == 0 { it } else { it.split_once(')').unwrap().1 });
            for word in parts.flat_map(words) {
                assert!(printed.any(|it| it == word), "the page of {file} lacks {word} of {line}");
            }
        }
    }
    let (traffic, node) = (page("traffic.toml"), page("node.toml"));
    for expected in [
        "id (required) the name of the region",
        "location (optional) coordinates",
        "failover: trickle (default: 0) answers",
        "the kind of check (health-checks.md)",
        r#"[{ expect = "220" }, { send = "NOOP\r\n", expect = "250" }]"#,
    ] {
        assert!(traffic.contains(expected) && !node.contains(expected), "{expected}");
    }
}
