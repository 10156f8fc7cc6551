//! Checks the HTML manual in both packages, without a network.

use crate::deploy::package::{pack, packed};
use gslb_tests::browser::Browser;
use gslb_tests::hosts::Hosts;
use gslb_tests::{programs, tree};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

#[test]
fn packaged_book_is_complete_and_searchable_offline() {
    let needed = [&programs::from_conda("mdbook"), "dh", "chromium", "chromedriver", "curl"];
    let Some(()) = Hosts::enter(&needed) else { return };
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path();
    pack(out);
    let mut tar = Command::new("tar");
    tar.arg("-xf").arg(&packed(out, ".tar.gz")[0]).arg("--strip-components=1").current_dir(out);
    assert!(tar.status().unwrap().success());
    let mut dpkg = Command::new("dpkg-deb");
    assert!(dpkg.arg("-x").arg(&packed(out, ".deb")[0]).arg(out).status().unwrap().success());
    let browser = Browser::start(out);
    for book in ["share/doc/gslb/html", "usr/share/doc/gslb/html"].map(|path| out.join(path)) {
        let book = book.canonicalize().unwrap();
        links_stay_inside_and_resolve(&book);
        search_finds_the_explanation(&browser, &book);
    }
}

/// Returns the values of an attribute in a page. The quotes in the text of a code block are not escaped, so the
/// attribute must be inside a tag.
fn values<'a>(html: &'a str, attribute: &str) -> Vec<&'a str> {
    let start = format!(" {attribute}=\"");
    let tags = html.split('<').filter_map(|rest| rest.split('>').next());
    tags.filter_map(|tag| tag.split_once(&start)?.1.split('"').next()).collect()
}

fn links_stay_inside_and_resolve(book: &Path) {
    let read = |path: PathBuf| (path.clone(), std::fs::read_to_string(path).unwrap());
    let files = |suffix| tree::files(book.to_str().unwrap(), suffix).into_iter().map(read);
    let pages: BTreeMap<PathBuf, String> = files(".html").collect();
    assert!(pages.len() > tree::files("docs", ".md").len(), "{} pages", pages.len());
    let ids: BTreeMap<_, _> = pages.iter().map(|(path, html)| (path, values(html, "id"))).collect();
    let mut broken = Vec::new();
    for (page, html) in &pages {
        // Only a link that the reader clicks may lead to another site.
        let html = html.replace("<a href=\"http", "<a external=\"http");
        for link in [values(&html, "href"), values(&html, "src")].concat() {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if file.is_empty() { page.clone() } else { page.with_file_name(file) };
            let resolves = target.canonicalize().is_ok_and(|target| {
                target.starts_with(book) && (anchor.is_empty() || ids[&target].contains(&anchor))
            });
            if !resolves {
                broken.push(format!("{}: {link}", page.display()));
            }
        }
    }
    for (sheet, css) in files(".css") {
        let links = css.split("url(").skip(1).filter_map(|rest| rest.split(')').next());
        for link in links.map(|link| link.trim_matches(['\'', '"'])) {
            if !link.starts_with("data:") && !sheet.with_file_name(link).exists() {
                broken.push(format!("{}: {link}", sheet.display()));
            }
        }
    }
    assert!(broken.is_empty(), "broken links:\n{}", broken.join("\n"));
}

fn search_finds_the_explanation(browser: &Browser, book: &Path) {
    browser.open(&format!("file://{}/index.html", book.display()));
    browser.click("#mdbook-search-toggle");
    browser.type_into("#mdbook-searchbar", "switches-site");
    browser.wait_for("#mdbook-searchresults-header", "'switches-site'");
    let teasers = browser.texts("#mdbook-searchresults .teaser");
    assert!(teasers.iter().all(|it| it.contains("switches-site")), "{teasers:#?}");
    browser.click("#mdbook-searchresults a[href*='safe-changes'][href$='#accept-a-finding']");
    browser.wait_for("main", "switches the active region of a name with manual failback");
}
