//! Builds a small package with `gslb_commit::commit!`, inside and outside of Git repositories.

use gslb_tests::operator::CommandOutput;
use gslb_tests::{programs, tree};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// A source tree with one package that has a library and a binary, as `gslb-node` does.
struct Sources {
    parent: tempfile::TempDir,
    root: PathBuf,
}

impl Sources {
    fn new() -> Self {
        let parent = tempfile::tempdir().unwrap();
        let root = parent.path().join("sources");
        fs::create_dir_all(root.join("app/src")).unwrap();
        let manifest = format!(
            "[workspace]\n[package]\nname = \"app\"\nedition = \"2024\"\n\
             [dependencies]\ngslb-commit.path = {:?}\n[profile.dev]\ndebug = false\n",
            tree::root().join("gslb-node/commit")
        );
        let main = r#"fn main() { print!("{}", app::show(gslb_commit::commit!())); }"#;
        let library = r#"pub fn show(commit: Option<&str>) -> &str { commit.unwrap_or("none") }"#;
        for (name, text) in
            [("Cargo.toml", manifest.as_str()), ("src/main.rs", main), ("src/lib.rs", library)]
        {
            fs::write(root.join("app").join(name), text).unwrap();
        }
        Self { parent, root }
    }

    /// Builds and runs the binary. `variable` is the value of `GSLB_COMMIT`.
    fn run(&self, variable: &str) -> CommandOutput {
        let mut cargo = programs::cargo();
        cargo.current_dir(self.root.join("app")).env("GSLB_COMMIT", variable);
        cargo.env_remove("RUSTC_WORKSPACE_WRAPPER").env("CARGO_INCREMENTAL", "0");
        cargo.args(["run", "--offline", "--verbose", "--color=never", "--target-dir"]);
        CommandOutput::from_output(&cargo.arg(self.parent.path().join("target")).output().unwrap())
    }

    /// Asserts that the binary prints `expected`, and that cargo has rebuilt the binary but not the library.
    #[track_caller]
    fn assert_rebuilt_with(&self, variable: &str, expected: &str) {
        let output = self.run(variable);
        assert_eq!(output.out, expected, "{output:?}");
        let rebuilt = |kind: &str| output.err.contains(&format!("--crate-type {kind}"));
        assert!(rebuilt("bin") && !rebuilt("lib"), "{output:?}");
    }
}

fn git(directory: &Path, line: &str) -> String {
    let mut git = Command::new("git");
    // Ignore the developer's configuration, and the variables that Git sets when it runs a hook.
    git.env_clear().env("PATH", std::env::var_os("PATH").unwrap()).current_dir(directory);
    git.args(["-c", "user.name=test", "-c", "user.email=test@example.com"]).args(line.split(' '));
    let output = CommandOutput::from_output(&git.output().unwrap());
    assert_eq!(output.code, 0, "{line}: {output:?}");
    output.out
}

/// Makes a commit, and returns its abbreviated hash.
fn commit(directory: &Path) -> String {
    git(directory, "commit --allow-empty --message change");
    git(directory, "rev-parse HEAD")[..7].to_owned()
}

#[test]
fn binary_has_the_commit_of_its_own_sources_only() {
    programs::need(&["git"]);
    let sources = Sources::new();
    let (parent, root) = (sources.parent.path(), sources.root.as_path());

    // The sources are unpacked below the root of another repository.
    git(parent, "init");
    git(parent, "add sources");
    commit(parent);
    let output = sources.run("");
    assert_eq!(output.out, "none", "{output:?}");

    let refused = sources.run("main");
    assert!(refused.err.contains("GSLB_COMMIT must be a Git commit"), "{refused:?}");
    sources.assert_rebuilt_with("0123456789abcdef", "0123456");

    // The sources are unpacked into the root of a repository that does not track them.
    git(root, "init");
    commit(root);
    sources.assert_rebuilt_with("", "none");

    git(root, "add app");
    let first = commit(root);
    git(root, "pack-refs --all");
    sources.assert_rebuilt_with("", &first);
    assert!(!sources.run("").err.contains("--crate-type"), "an unchanged tree is not rebuilt");
    // The first of these commits is made on a packed branch.
    for _ in 0..2 {
        sources.assert_rebuilt_with("", &commit(root));
    }

    fs::write(root.join("notes"), "").unwrap();
    git(root, "add notes");
    let last = commit(root);
    fs::write(root.join("notes"), "not committed").unwrap();
    sources.assert_rebuilt_with("", &format!("{last}-dirty"));
}
