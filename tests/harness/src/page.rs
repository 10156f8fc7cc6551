//! Extracts the files and the terminal sessions from a page of the manual.

use crate::tree;

/// A part of a page that the reader acts on.
#[derive(Debug, PartialEq, Eq)]
pub enum Step {
    /// A `toml` block: a traffic file, or sections that replace those of the previous file.
    Traffic(String),
    /// A `zone` block: records to add to the parent zone.
    ParentRecords(String),
    /// A command of a `console` block, and the output that the page shows for it.
    Command { line: String, output: Vec<String> },
}

/// Returns the steps of a page in their order. `path` is relative to the workspace root.
pub fn steps(path: &str) -> Vec<Step> {
    parse(&std::fs::read_to_string(tree::root().join(path)).unwrap())
}

fn parse(page: &str) -> Vec<Step> {
    let mut steps = Vec::new();
    for block in page.split("```").skip(1).step_by(2) {
        match block.split_once('\n').unwrap() {
            ("toml", text) => steps.push(Step::Traffic(text.to_owned())),
            ("zone", text) => steps.push(Step::ParentRecords(text.to_owned())),
            ("console", text) => steps.extend(commands(text)),
            _ => {}
        }
    }
    steps
}

/// Splits a terminal session at its prompts. Drops comments, and the `...` lines that mark omitted output.
fn commands(session: &str) -> Vec<Step> {
    let session = format!("\n{}", session.replace("\\\n", ""));
    let command = |text: &str| {
        let mut lines = text.lines();
        let line = lines.next().unwrap().split(" #").next().unwrap().trim().to_owned();
        let output = lines.filter(|line| !matches!(*line, "" | "...")).map(str::to_owned).collect();
        Step::Command { line, output }
    };
    session.split("\n$ ").skip(1).map(command).collect()
}

#[test]
fn sessions_are_split_into_commands_with_output() {
    let page = "```sh\nignored\n```\ntext\n```console\n$ a \\\n b  # note\n...\nx\n$ c\n```\n";
    let command = |line: &str, output| Step::Command { line: line.to_owned(), output };
    assert_eq!(parse(page), [command("a  b", vec!["x".to_owned()]), command("c", Vec::new())]);
}
