//! Finds the targets that contain some tests. It reads the source, because cargo could list them only after a full build.

use super::steps::{Kind, Step, step};
use gslb_tools::tree;
use std::collections::BTreeMap;
use std::fs::read_to_string;
use std::path::Path;

/// Returns the steps that run the target with the name `wanted`, or else the tests whose paths contain it.
pub(crate) fn steps(wanted: &str, arguments: &[String]) -> Vec<Step> {
    let mut named = BTreeMap::new();
    let mut containing = BTreeMap::new();
    for file in tree::files("", ".rs") {
        let Some(Location { target, flags, module }) = Location::of(&file) else { continue };
        let mut paths = test_paths(&module, &read_to_string(&file).unwrap_or_default());

        let selection = if target == wanted.trim_start_matches("gslb-test-") {
            named.entry(flags).or_insert(Selection { target, filter: "", runs_alone: false })
        } else {
            paths.retain(|path| path.contains(wanted));
            if paths.is_empty() {
                continue;
            }
            let selection = Selection { target, filter: wanted, runs_alone: false };
            containing.entry(flags).or_insert(selection)
        };
        selection.runs_alone |= paths.iter().any(|path| path.contains("run_alone::"));
    }

    let selections = if named.is_empty() { containing } else { named };
    selections.into_iter().map(|(flags, selection)| selection.step(&flags, arguments)).collect()
}

/// The selected tests of one target.
struct Selection<'f> {
    target: String,
    filter: &'f str,
    /// Whether one of the tests must run alone, so that all of them run one at a time.
    runs_alone: bool,
}

impl Selection<'_> {
    fn step(self, flags: &str, arguments: &[String]) -> Step {
        let line = format!("test --locked {flags} -- {} {}", self.filter, arguments.join(" "));
        Step {
            flag: self.runs_alone.then_some("RUST_TEST_THREADS"),
            ..step(Kind::Tests, self.target.leak(), line.leak())
        }
    }
}

/// The target and the module of a source file.
struct Location {
    target: String,
    /// The flags with which cargo builds only that target, but with the features of the whole workspace.
    flags: String,
    module: String,
}

impl Location {
    fn of(file: &Path) -> Option<Self> {
        let root = file.ancestors().find(|it| it.join("Cargo.toml").is_file())?;
        let manifest = read_to_string(root.join("Cargo.toml")).ok()?;
        let package = manifest.split_once("\nname = \"")?.1.split('"').next()?;
        let path = file.strip_prefix(root).ok()?.to_str()?.strip_suffix(".rs")?;
        let parts =
            Vec::from_iter(path.split('/').filter(|it| !["mod", "lib", "main"].contains(it)));
        let is_declared = |name| manifest.contains(&format!("[[test]]\nname = \"{name}\""));
        let (target, flags, module) = match *parts {
            ["src", "bin", name, ref rest @ ..] if !rest.is_empty() => {
                (name, format!("--workspace --bin {name}"), rest)
            }
            ["src", ref rest @ ..] => {
                let name = package.trim_start_matches("gslb-test-");
                (name, format!("-p {package} -p gslb-tests --lib"), rest)
            }
            ["tests", name, ref rest @ ..] => (name, format!("--workspace --test {name}"), rest),
            [name, ref rest @ ..] if is_declared(name) => {
                (name, format!("--workspace --test {name}"), rest)
            }
            _ => return None,
        };
        Some(Self {
            target: target.to_owned(),
            flags,
            module: module.iter().flat_map(|it| [it, "::"]).collect(),
        })
    }
}

/// Returns the paths of the tests in formatted source code.
fn test_paths(module: &str, source: &str) -> Vec<String> {
    let (mut paths, mut is_test) = (Vec::new(), false);
    // The inline modules around the current line, each with the line that closes it.
    let mut inner: Vec<(String, String)> = Vec::new();
    for line in source.lines() {
        if let Some((_, name)) = line.strip_suffix(" {").and_then(|it| it.split_once("mod ")) {
            let indent = line.len() - line.trim_start().len();
            inner.push((format!("{name}::"), format!("{:indent$}}}", "")));
        } else if inner.last().is_some_and(|(_, end)| line == end) {
            inner.pop();
        } else if let Some((_, rest)) = line.split_once("fn ").filter(|_| is_test) {
            let inner = String::from_iter(inner.iter().map(|(name, _)| name.as_str()));
            paths.extend(rest.split('(').next().map(|name| format!("{module}{inner}{name}")));
            is_test = false;
        }
        is_test |= ["#[test]", "#[tokio::test"].iter().any(|it| line.trim_start().starts_with(it));
    }
    paths
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_targets_with_matching_tests_are_selected() {
        for (wanted, expected) in [
            ("model", &["-p gslb-test-model -p gslb-tests --lib --"][..]),
            ("simulation", &["--workspace --test simulation --"]),
            (
                "downgrade::older_releases::",
                &["--workspace --test e2e -- downgrade::older_releases::"],
            ),
            ("selection::tests::only", &["--workspace --bin verify -- selection::tests::only"]),
            ("test_paths", &[]),
        ] {
            let lines = steps(wanted, &[])
                .into_iter()
                .map(|it| it.line.trim_start_matches("test --locked").trim());
            assert_eq!(Vec::from_iter(lines), expected);
        }
    }

    #[test]
    fn selection_with_a_test_that_runs_alone_gets_one_thread() {
        for (wanted, expected) in
            [("dns::syscalls::", Some("RUST_TEST_THREADS")), ("dns::floods::", None)]
        {
            let flags = Vec::from_iter(steps(wanted, &[]).iter().map(|step| step.flag));
            assert_eq!(flags, [expected], "{wanted}");
        }
    }
}
