//! The runbooks. They are part of `gslbctl`, so they open while no node responds.

use crate::console::failure::{Failure, Navigation};
use crate::console::frame::{Page, Visit, render};
use crate::runbook;
use askama::Template;
use axum::extract::Path;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd, html};

#[derive(Template)]
#[template(path = "runbook.html")]
struct RunbookPage {
    navigation: Option<Navigation>,
    title: &'static str,
    html: String,
}

pub(in crate::console) async fn runbook(visit: Visit, Path(name): Path<String>) -> Page {
    let page = runbook::Page::find(&name)
        .ok_or_else(|| Failure::not_found(format!("there is no runbook {name}")))?;
    let navigation = Some(Navigation::new(&visit.console));
    render(&RunbookPage { navigation, title: page.title(), html: to_html(page.text) })
}

/// Returns the console's path for a page of the manual, or `None` if `gslbctl` lacks that page.
pub(super) fn path(reference: &str) -> Option<String> {
    Some(format!("/runbooks/{}", runbook::Page::find(reference)?.name()))
}

/// Renders a page. A link to another part of the manual becomes plain text.
fn to_html(markdown: &str) -> String {
    let mut is_in_link = false;
    let events = Parser::new_ext(markdown, Options::ENABLE_TABLES | Options::ENABLE_GFM)
        .filter_map(|event| match event {
            Event::Start(Tag::Link { link_type, dest_url, title, id }) => {
                let dest_url = path(&dest_url)?.into();
                is_in_link = true;
                Some(Event::Start(Tag::Link { link_type, dest_url, title, id }))
            }
            Event::End(TagEnd::Link) => std::mem::take(&mut is_in_link).then_some(event),
            other => Some(other),
        });

    let mut text = String::new();
    html::push_html(&mut text, events);
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_embedded_pages_are_linked() {
        let html = to_html("[a](../limits.md) [b](no-leader.md#x)");
        assert_eq!(html, "<p>a <a href=\"/runbooks/no-leader\">b</a></p>\n");
    }
}
