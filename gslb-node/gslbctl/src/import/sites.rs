//! Reads the file of `--sites`, and prints the site map of an import.

use crate::print::{Output, Table, Tone, count};
use crate::{CtlError, Result};
use gslb_import::Input;
use gslb_import::sites::{MappedSite, SITE_FILE, SiteFile};
use gslb_model::text::abbreviated_list;
use std::path::{Path, PathBuf};

/// Maximum number of sites, and of the servers and pieces of evidence of each site, without `--wide`.
const SITES_SHOWN: usize = 40;
const ITEMS_SHOWN: usize = 3;

pub(super) fn read(input: &Input<'_>, path: &str) -> Result<SiteFile> {
    let text = input.text(path).map_err(|error| CtlError::InvalidConfig(vec![error]))?;
    SiteFile::parse(&text).map_err(|errors| CtlError::InvalidConfig(errors.0))
}

/// Returns whether `path` is the site file that an import into `directory` would write.
pub(super) fn is_output(input: &Input<'_>, path: &str, directory: &Path) -> bool {
    let output = directory.join(SITE_FILE);
    input.files.canonical(path) == input.files.canonical(&output.to_string_lossy())
}

/// Prints the site map. `files` are the paths of the files that were written.
pub(super) fn print(output: Output, sites: &[MappedSite], files: &[PathBuf]) {
    if sites.is_empty() {
        return;
    }
    let (rows, items) =
        if output.wide() { (usize::MAX, usize::MAX) } else { (SITES_SHOWN, ITEMS_SHOWN) };
    output.styled_line(Tone::Strong, &format!("Sites ({}):", count(sites.len())));
    let mut table = Table::new(&["SITE", "NAMES", "SERVERS", "EVIDENCE"]);
    for site in sites.iter().take(rows) {
        let servers = abbreviated_list(site.servers.iter().map(|server| &server.target), items);
        table.row(&[&site.name, &count(site.names), &servers, &site.evidence_text(items)]);
    }
    output.table(&table);
    if sites.len() > rows {
        output.line(&format!("{} more: use --wide", count(sites.len() - rows)));
    }
    if let Some(file) = files.iter().find(|file| file.ends_with(SITE_FILE)) {
        let file = file.display();
        let hint = format!(
            "To correct the sites, edit {file} and repeat the import with --sites {file} --force."
        );
        output.paragraph(Tone::Plain, &hint);
    }
    output.line("");
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_import::sites::{Evidence, EvidenceKind, MappedServer};

    fn site(name: &str, servers: usize) -> MappedSite {
        let server = |number| MappedServer {
            target: format!("192.0.2.{number}"),
            names: 1,
            example: String::new(),
        };
        MappedSite {
            name: name.to_owned(),
            regions: vec![name.to_owned()],
            is_shared: false,
            location: None,
            names: 2,
            servers: (0..servers).map(server).collect(),
            evidence: vec![Evidence { kind: EvidenceKind::Label, value: name.to_owned() }],
            drain: vec!["gslbctl drain fra --for 1h".to_owned()],
        }
    }

    fn printed(sites: &[MappedSite]) -> String {
        let (output, page) = Output::on_page(None);
        print(output, sites, &["new/sites.map".into()]);
        page.take()
    }

    #[test]
    fn site_is_printed_with_its_first_servers() {
        let text = printed(&[site("fra", ITEMS_SHOWN + 1), site("iad", ITEMS_SHOWN)]);
        for part in ["192.0.2.2 and 1 more  label fra\n", "--sites new/sites.map --force"] {
            assert!(text.contains(part), "{text}");
        }
    }

    #[test]
    fn long_site_map_is_cut() {
        let is_cut = |sites| printed(&vec![site("fra", 1); sites]).contains("1 more: use --wide");
        assert_eq!([is_cut(SITES_SHOWN), is_cut(SITES_SHOWN + 1)], [false, true]);
    }
}
