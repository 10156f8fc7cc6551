//! Generates the command reference from the help of the binaries, and compares it with the committed pages.
//!
//! `gslbctl` has an index and one page for each group of commands in `gslbctl --help`.

use crate::docs::reference::check_or_write;
use gslb_tests::{programs, tree};
use std::fmt::Write as _;
use std::path::Path;
use std::process::Command;

const GLOBAL_OPTIONS: &str = "Global options:";

const INDEX_INTRODUCTION: &str = "\
# gslbctl

`gslbctl` operates a cluster through the API of its nodes. These pages are generated from `gslbctl COMMAND --help`.
";

const CONVENTIONS: &str = "
## Conventions

| verb | meaning | also accepted |
|---|---|---|
| `list`, `show` | print objects or their state | `ls`, `get`, `status` |
| `add` | create an object | `create` |
| `remove` | delete an object | `delete`, `rm` |
| `clear` | end a temporary state, such as a drain or a drill | |

- To list objects, you can put the verb first or last: `get pools` and `pool list` both run `pools`.
- `--plan` previews a change, and `--dry-run` is the same option. Only `apply` and `undo` distinguish them: `--dry-run`
  lists the configuration changes, and `--plan` also shows their effect on traffic.
- `-o json` is the same as `--json`, except in commands where `-o` names an output directory.
- On a terminal, tables are truncated to fit the screen, with problems first; `--wide` shows everything. In a pipe or a
  file, every row is complete and on one line.
- The exit code is 0 for success, 1 for failure, and 2 for invalid usage, an invalid context file or an invalid traffic
  file. The help of a command lists any exceptions.
";

/// A group of commands in `gslbctl --help`.
struct Group<'a> {
    heading: &'a str,
    /// The names of the commands in each row, and the row's summary.
    rows: Vec<(Vec<&'a str>, &'a str)>,
}

impl<'a> Group<'a> {
    /// Parses a paragraph of the help. Returns `None` if the paragraph is not a group.
    fn parse(paragraph: &'a str) -> Option<Self> {
        let mut lines = paragraph.lines();
        let heading = lines.next()?.strip_suffix(':')?;
        let rows = lines.map(|line| {
            let (names, summary) = line.trim().split_once("  ").unwrap();
            (names.split(", ").collect(), summary.trim())
        });
        Some(Self { heading, rows: rows.collect() })
    }

    /// Returns the path of the group's page, relative to `docs/reference`.
    fn page(&self) -> String {
        format!("gslbctl/{}.md", self.heading.split(' ').next().unwrap().to_lowercase())
    }

    /// Returns a table of the group's commands, with links to their sections in `page`.
    fn table(&self, page: &str) -> String {
        let mut text = "| command | purpose |\n|---|---|\n".to_owned();
        for (names, summary) in &self.rows {
            let links: Vec<String> =
                names.iter().map(|name| format!("[`{name}`]({page}#gslbctl-{name})")).collect();
            let _ = writeln!(text, "| {} | {summary} |", links.join(", "));
        }
        text
    }
}

/// Returns the `-h` output of a command.
fn help(program: &Path, args: &[&str]) -> String {
    let mut command = Command::new(program);
    // Use a fixed terminal width, and ignore the `gslbctl` context of the user who runs the test.
    let output = command.args(args).arg("-h").env("COLUMNS", "100").env_remove("GSLBCTL_CONTEXT");
    let output = String::from_utf8(output.output().unwrap().stdout).unwrap();
    assert!(output.contains("Usage:"), "{args:?}: {output}");
    output
}

/// Removes the options that every command has from a help text.
fn without_common_options(help: &str) -> String {
    let is_common = |line: &str| {
        ["  -h, --help", "  -V, --version", "  help  "].iter().any(|start| line.starts_with(start))
            || ["Print help", "Print version"].iter().any(|start| line.trim().starts_with(start))
    };
    let paragraphs: Vec<String> = help
        .split("\n\n")
        .map(|text| text.lines().filter(|line| !is_common(line)).collect::<Vec<_>>().join("\n"))
        .filter(|text| text != "Options:" && !text.starts_with(GLOBAL_OPTIONS))
        .collect();
    paragraphs.join("\n\n")
}

/// Appends the help of a command to `text` as a section, then recurses into its subcommands.
fn append_sections(program: &Path, args: &[&str], text: &mut String) {
    let output = without_common_options(&help(program, args));
    let name = program.file_name().unwrap().to_string_lossy();
    let heading = [&[&*name], args].concat().join(" ");
    let level = if args.len() > 1 { "###" } else { "##" };
    // Each subcommand has its own section, which starts with the same summary.
    let is_shown = |part: &&str| args.is_empty() || !part.starts_with("Commands:");
    let shown = output.split("\n\n").filter(is_shown).collect::<Vec<_>>().join("\n\n");
    let _ = write!(text, "\n{level} {heading}\n\n```\n{}\n```\n", shown.trim_end());
    let commands = output.lines().skip_while(|line| *line != "Commands:").skip(1);
    let named = commands.take_while(|line| !line.is_empty()).filter_map(|line| {
        // Continuation lines of a description are indented further.
        line.strip_prefix("  ").filter(|rest| !rest.starts_with(' '))?.split(' ').next()
    });
    for subcommand in named.filter(|subcommand| *subcommand != "ctl") {
        append_sections(program, &[args, &[subcommand]].concat(), text);
    }
}

mod smoke {
    use super::*;

    #[test]
    fn gslbctl_reference_matches_help() {
        let program = programs::gslb_node().with_file_name("gslbctl");
        let overview = help(&program, &[]);
        let groups: Vec<Group<'_>> = overview.split("\n\n").filter_map(Group::parse).collect();
        let mut index = INDEX_INTRODUCTION.to_owned();
        for group in &groups {
            let (heading, page) = (group.heading, group.page());
            let _ = write!(index, "\n## [{heading}]({page})\n\n{}", group.table(&page));
            let mut text = format!(
                "# gslbctl: {}\n\nGenerated from the binary. The [index](../gslbctl.md) lists all commands and the global options.\n",
                heading.to_lowercase()
            );
            for name in group.rows.iter().flat_map(|(names, _)| names).copied() {
                append_sections(&program, &[name], &mut text);
            }
            check_or_write(&format!("docs/reference/{page}"), &text);
        }
        let any_command = help(&program, &["whoami"]);
        let options = any_command.split("\n\n").find_map(|text| text.strip_prefix(GLOBAL_OPTIONS));
        let _ = write!(index, "\n## Global options\n\n```{}\n```\n{CONVENTIONS}", options.unwrap());
        check_or_write("docs/reference/gslbctl.md", &index);
        let pages = tree::files("docs/reference/gslbctl", ".md");
        assert_eq!(
            pages.len(),
            groups.len(),
            "remove the pages of groups that do not exist: {pages:?}"
        );
    }

    #[test]
    fn gslb_node_reference_matches_help() {
        let mut text =
            "# gslb-node\n\nGenerated from the binary: every command with its options.\n"
                .to_owned();
        append_sections(&programs::gslb_node(), &[], &mut text);
        check_or_write("docs/reference/gslb-node.md", &text);
    }
}
