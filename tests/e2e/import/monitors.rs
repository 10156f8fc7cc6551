//! Tests `gslbctl monitor import` as a script runs it.

use gslb_tests::programs;
use std::io::Write;
use std::process::{Command, Stdio};

#[test]
fn dropped_settings_are_listed_without_a_terminal() {
    let modules =
        "modules: {shop: {prober: http, http: {fail_if_body_matches_regexp: [unavailable]}}}";
    let mut command = Command::new(programs::gslbctl());
    command.args(["monitor", "import"]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(modules.as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.status.success() && output.stdout.starts_with(b"[[monitors]]"), "{output:?}");
    let notes = String::from_utf8_lossy(&output.stderr);
    assert!(notes.contains("fail_if_body_matches_regexp"), "{output:?}");
}
