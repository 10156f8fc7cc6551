//! The `gslbctl runbook` command, which prints pages of the manual that are embedded in the binary.

use crate::print::Output;
use crate::{CtlError, Result, Session};
use clap::Args;
use serde_json::json;

/// A page of the manual.
pub(crate) struct Page {
    /// The path in the source tree, by which nodes and alerts refer to the page.
    path: &'static str,
    pub(crate) text: &'static str,
}

macro_rules! page {
    ($path:literal) => {
        Page { path: $path, text: include_str!(concat!("../../../", $path)) }
    };
}

/// All runbooks, followed by the other pages that the next step of an incident can name.
const PAGES: &[Page] = &[
    page!("docs/runbooks/region-down.md"),
    page!("docs/runbooks/slow-region.md"),
    page!("docs/runbooks/everything-down.md"),
    page!("docs/runbooks/no-leader.md"),
    page!("docs/runbooks/bad-apply.md"),
    page!("docs/runbooks/lost-quorum.md"),
    page!("docs/runbooks/replace-a-node.md"),
    page!("docs/runbooks/site-maintenance.md"),
    page!("docs/runbooks/open-or-close-a-site.md"),
    page!("docs/runbooks/teams.md"),
    page!("docs/degradation-rules.md"),
    page!("docs/manual-failback.md"),
    page!("docs/no-quorum.md"),
    page!("docs/recipes/elected-leader.md"),
];

impl Page {
    /// Finds a page by its name, or by a path or link that ends with its file name. Ignores an anchor.
    pub(crate) fn find(reference: &str) -> Option<&'static Self> {
        PAGES.iter().find(|page| page.name() == name_in(reference))
    }

    pub(crate) fn name(&self) -> &'static str {
        name_in(self.path)
    }

    pub(crate) fn title(&self) -> &'static str {
        self.text.lines().next().unwrap_or_default().trim_start_matches("# ")
    }
}

/// Returns a reference to a page without its directories, its extension and its anchor.
fn name_in(reference: &str) -> &str {
    let path = reference.split_once('#').map_or(reference, |(path, _)| path);
    let file = path.rsplit_once('/').map_or(path, |(_, file)| file);
    file.strip_suffix(".md").unwrap_or(file)
}

/// Returns the command that prints a page, such as `docs/runbooks/region-down.md`. Returns an unknown page unchanged,
/// because a newer node can name a page that this binary lacks.
pub(crate) fn command(page: &str) -> String {
    match Page::find(page) {
        Some(found) => format!("gslbctl runbook {}", found.name()),
        None => page.to_owned(),
    }
}

/// Print a runbook, or list the runbooks.
#[derive(Debug, Args)]
#[command(after_help = "\
The pages are part of gslbctl, so the command needs no context file and no node. They are printed as Markdown.

Examples:
  gslbctl runbook
  gslbctl runbook region-down | less")]
pub struct Runbook {
    /// The name of the page, or its path in the manual [default: list the pages].
    name: Option<String>,
}

impl Runbook {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        match self.name {
            Some(name) => print_page(&name, session.output),
            None => print_list(session.output),
        }
    }
}

fn print_page(name: &str, output: Output) -> Result<()> {
    let Some(page) = Page::find(name) else {
        let message = format!("there is no runbook {name:?}: `gslbctl runbook` lists them");
        return Err(CtlError::Usage(message));
    };
    let reply = json!({ "name": page.name(), "title": page.title(), "text": page.text });
    output.show(&reply, |output| output.file(page.text))
}

fn print_list(output: Output) -> Result<()> {
    let entry = |page: &Page| json!({ "name": page.name(), "title": page.title() });
    let entries: Vec<_> = PAGES.iter().map(entry).collect();
    let width = PAGES.iter().map(|page| page.name().len()).max().unwrap_or_default();

    output.show(&json!({ "runbooks": entries }), |output| {
        for page in PAGES {
            output.line(&format!("{:width$}  {}", page.name(), page.title()));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    fn assert_embedded(path: &str) {
        assert_eq!(Page::find(path).map(|page| page.path), Some(path), "add the page to `PAGES`");
    }

    #[test]
    fn every_runbook_is_embedded() {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/runbooks");
        for entry in std::fs::read_dir(directory).unwrap() {
            let file = entry.unwrap().file_name().into_string().unwrap();
            assert_embedded(&format!("docs/runbooks/{file}"));
        }
    }

    #[test]
    fn every_page_of_a_next_step_is_embedded() {
        // gslbctl must not depend on the daemon, so look for the pages among the strings in its source.
        let source = include_str!("../../src/incidents/next_step.rs");
        let pages: Vec<&str> = source
            .split(['"', '#'])
            .filter(|part| part.ends_with(".md") && !part.contains(' '))
            .map(|page| page.trim_start_matches("docs/"))
            .collect();
        assert!(pages.len() >= 9, "{pages:?}");

        for page in pages {
            assert_embedded(&format!("docs/{page}"));
        }
    }

    #[test]
    fn command_names_a_known_page_and_keeps_an_unknown_one() {
        assert_eq!(command("docs/runbooks/region-down.md"), "gslbctl runbook region-down");
        assert_eq!(command("docs/no-quorum.md#a-section"), "gslbctl runbook no-quorum");
        assert_eq!(command("docs/runbooks/new.md#start"), "docs/runbooks/new.md#start");
    }

    #[test]
    fn pages_are_listed_and_printed() {
        let (output, screen) = Output::on_page(None);
        print_list(output).unwrap();
        let list = screen.take();
        assert_eq!(list.lines().count(), PAGES.len());
        assert!(list.starts_with("region-down ") && list.contains("  Runbook: a bad apply\n"));

        print_page("region-down", output).unwrap();
        assert!(screen.take().starts_with("# Runbook: a region is down"));
        assert_eq!(print_page("region", output).unwrap_err().exit_code(), 2);
    }
}
