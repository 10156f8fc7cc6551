//! Checks the commands and links in the README and the manual.

use gslb_tests::operator::CommandOutput;
use gslb_tests::{programs, tree};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the path and text of the README and of every page of the manual.
fn pages() -> Vec<(PathBuf, String)> {
    let mut pages = tree::files("docs", ".md");
    pages.push(tree::root().join("README.md"));
    let read = |path: PathBuf| (path.clone(), std::fs::read_to_string(path).unwrap());
    pages.into_iter().map(read).collect()
}

/// Returns the lines in shell blocks that run `gslbctl` or `gslb-node`, without their comments.
fn commands(text: &str) -> Vec<String> {
    let mut inside = false;
    let mut found = Vec::new();
    // Join continuation lines.
    for line in text.replace("\\\n", "").lines().map(str::trim) {
        if line.starts_with("```") {
            inside = line == "```sh";
        } else if inside && (line.starts_with("gslbctl ") || line.starts_with("gslb-node ")) {
            // Remove trailing comments and output redirections.
            let command = line.split(" #").next().and_then(|line| line.split(" > ").next());
            found.push(command.unwrap_or_default().trim().to_owned());
        }
    }
    found
}

/// Returns whether a page has a heading for which GitHub generates this anchor.
fn has_anchor(page: &Path, anchor: &str) -> bool {
    let text = std::fs::read_to_string(page).unwrap();
    let prose = text.split("```").step_by(2).flat_map(str::lines);
    prose.filter(|line| line.starts_with('#')).any(|heading| {
        let words = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        words.replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "") == anchor
    })
}

mod smoke {
    use super::*;

    #[test]
    fn manual_commands_parse() {
        let dir = programs::gslb_node().parent().unwrap().to_owned();
        let mut count = 0;
        for (page, text) in pages() {
            for command in commands(&text) {
                // With --help appended, the arguments are parsed but the command does not run.
                let line = format!("{}/{command} --help", dir.display());
                let output = CommandOutput::from_output(
                    &Command::new("sh").args(["-c", &line]).output().unwrap(),
                );
                assert_eq!(output.code, 0, "{}: {command}\n{output:?}", tree::relative_path(&page));
                count += 1;
            }
        }
        assert!(count > 60, "{count} commands");
    }

    #[test]
    fn manual_links_resolve() {
        let mut broken = Vec::new();
        let mut count = 0;
        for (page, text) in pages() {
            let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
            for link in links.filter(|link| !link.contains("://")) {
                let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
                let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
                if !target.exists() || !(anchor.is_empty() || has_anchor(&target, anchor)) {
                    broken.push(format!("{}: {link}", tree::relative_path(&page)));
                }
                count += 1;
            }
        }
        assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
        assert!(count > 20, "{count} links");
    }

    #[test]
    fn summary_lists_every_manual_page_once() {
        let readme = std::fs::read_to_string(tree::root().join("README.md")).unwrap();
        assert!(
            readme.contains("(docs/SUMMARY.md)"),
            "the README has no link to the list of pages"
        );
        let summary = std::fs::read_to_string(tree::root().join("docs/SUMMARY.md")).unwrap();
        for page in tree::files("docs", ".md") {
            let path = tree::relative_path(&page);
            let link = format!("]({})", path.strip_prefix("docs/").unwrap());
            assert_eq!(summary.matches(&link).count(), 1, "entries for {path} in docs/SUMMARY.md");
        }
        // mdBook would ignore a second link in a line.
        assert_eq!(summary.lines().find(|line| line.matches("](").count() > 1), None);
    }
}
