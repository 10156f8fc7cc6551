//! Checks the project's own GitHub workflows, and the shell scripts in them.

use gslb_tests::hosts::Hosts;
use gslb_tests::operator::CommandOutput;
use gslb_tests::programs::from_conda;
use gslb_tests::tree;

#[test]
fn workflows_pass_actionlint() {
    let shellcheck = from_conda("shellcheck");
    let Some(()) = Hosts::enter(&[&from_conda("actionlint"), &shellcheck]) else { return };
    let workflows = tree::files(".github/workflows", ".yml");
    assert!(workflows.iter().any(|path| path.ends_with("release.yml")), "{workflows:?}");
    let home = tempfile::tempdir().unwrap();
    let mut actionlint = super::command("actionlint", home.path(), "-shellcheck");
    let output = actionlint.arg(shellcheck).args(workflows).output().unwrap();
    let output = CommandOutput::from_output(&output);
    assert_eq!(output.code, 0, "{output:?}");
}
