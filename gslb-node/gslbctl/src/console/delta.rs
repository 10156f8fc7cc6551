//! Sends an open page only the differences from the version that the page already has.
//!
//! The script names its version in a request header. Both sides split the HTML after each `>`. The response lists the
//! ranges of old pieces to reuse and the new text between them, so the page handlers need no code for updates.
//!
//! Each response confirms the content of that one page, and nothing else does. While the node confirms the status from
//! which a page was rendered, the page is not rendered again, and the response is 204.

use super::failure::Failure;
use super::frame::Page;
use super::polled::SHARED_AGE_MAX;
use super::serve::Console;
use axum::Json;
use axum::body::to_bytes;
use axum::extract::{Request, State};
use axum::http::header::CONTENT_TYPE;
use axum::http::{StatusCode, Uri};
use axum::middleware::Next;
use axum::response::IntoResponse;
use gslb_api::StatusReply;
use parking_lot::Mutex;
use serde::Serialize;
use std::collections::{HashMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Weak};

pub(super) const VERSION_HEADER: &str = "page-version";
/// Number of pages that a session keeps. Each visible tab needs one; further tabs get whole pages.
const PAGES_MAX: usize = 32;
/// Number of occurrences of a piece that are compared on each side of the expected position.
const CANDIDATES_PER_SIDE: usize = 4;

/// The pages that a session sent last, oldest first.
#[derive(Default)]
pub(super) struct SentPages(Mutex<VecDeque<SentPage>>);

struct SentPage {
    version: String,
    html: String,
    source: Source,
}

/// The inputs from which a page was rendered.
#[derive(Default)]
struct Source {
    uri: Uri,
    status: Weak<StatusReply>,
}

#[derive(Serialize)]
struct Update {
    version: String,
    edits: Vec<Edit>,
}

#[derive(Debug, PartialEq, Serialize)]
#[serde(untagged)]
enum Edit {
    /// The index of the first old piece to reuse, and the number of pieces.
    Reuse([usize; 2]),
    Insert(String),
}

impl SentPages {
    fn is_current(&self, version: &[u8], source: &Source) -> bool {
        self.0.lock().iter().any(|page| {
            page.version.as_bytes() == version
                && page.source.uri == source.uri
                && page.source.status.ptr_eq(&source.status)
        })
    }

    /// Stores `html` in place of the version `base`, and returns the edits. An unknown version counts as an empty page.
    fn update(&self, base: &[u8], html: String, source: Source) -> Update {
        let mut hasher = DefaultHasher::new();
        html.hash(&mut hasher);
        let version = format!("{:x}", hasher.finish());
        let mut pages = self.0.lock();
        let index = pages.iter().position(|page| page.version.as_bytes() == base);
        let old = index.and_then(|index| pages.remove(index));
        let edits = edits(old.as_ref().map_or("", |page| &page.html), &html);
        if pages.len() == PAGES_MAX {
            pages.pop_front();
        }
        pages.push_back(SentPage { version: version.clone(), html, source });
        Update { version, edits }
    }
}

/// Replaces a rendered page with an [`Update`] if the request names a version.
pub(super) async fn send_differences(
    State(console): State<Arc<Console>>,
    mut request: Request,
    next: Next,
) -> Page {
    let Some(base) = request.headers().get(VERSION_HEADER).cloned() else {
        return Ok(next.run(request).await);
    };
    let status = console.polled.get(&console.client, SHARED_AGE_MAX).await?;
    let source = Source { uri: request.uri().clone(), status: Arc::downgrade(&status) };
    if console.sent.is_current(base.as_bytes(), &source) {
        return Ok(StatusCode::NO_CONTENT.into_response());
    }

    request.extensions_mut().insert(status);
    let response = next.run(request).await;
    let kind = response.headers().get(CONTENT_TYPE);
    let is_page = response.status() == StatusCode::OK
        && kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"));
    if !is_page {
        return Ok(response);
    }

    let html = to_bytes(response.into_body(), usize::MAX).await.map_err(|error| {
        Failure::new(StatusCode::INTERNAL_SERVER_ERROR, format!("cannot read the page: {error}"))
    })?;
    let html = String::from_utf8_lossy(&html).into_owned();
    Ok(Json(console.sent.update(base.as_bytes(), html, source)).into_response())
}

/// Computes edits that turn `old` into `new`. The search is greedy, so that its time stays nearly linear when every row
/// changes.
fn edits(old: &str, new: &str) -> Vec<Edit> {
    let [old, new] = [old, new].map(|html| Vec::from_iter(html.split_inclusive('>')));
    let mut positions: HashMap<&str, Vec<usize>> = HashMap::new();
    for (index, piece) in old.iter().enumerate() {
        positions.entry(piece).or_default().push(index);
    }
    let (mut edits, mut done, mut expected) = (Vec::new(), 0, 0);
    while let Some(piece) = new.get(done) {
        let found = positions.get(piece).map_or(&[][..], Vec::as_slice);
        let nearest = found.partition_point(|index| *index < expected);
        let candidates = found.iter().skip(nearest.saturating_sub(CANDIDATES_PER_SIDE));
        let runs = candidates.take(2 * CANDIDATES_PER_SIDE).map(|&start| {
            let pairs = old.iter().skip(start).zip(new.iter().skip(done));
            [start, pairs.take_while(|(old, new)| old == new).count()]
        });
        if let Some([start, count]) = runs.max_by_key(|[_, count]| *count) {
            edits.push(Edit::Reuse([start, count]));
            (done, expected) = (done + count, start + count);
            continue;
        }
        match edits.last_mut() {
            Some(Edit::Insert(text)) => text.push_str(piece),
            _ => edits.push(Edit::Insert((*piece).to_owned())),
        }
        done += 1;
    }
    edits
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn edits_rebuild_the_new_page(old in "[aä<>]{0,80}", new in "[aä<>]{0,80}") {
            let pieces = Vec::from_iter(old.split_inclusive('>'));
            let rebuilt = edits(&old, &new).into_iter().map(|edit| match edit {
                Edit::Reuse([start, count]) => pieces[start..start + count].concat(),
                Edit::Insert(text) => text,
            });
            assert_eq!(rebuilt.collect::<String>(), new);
        }
    }

    #[test]
    fn only_the_changed_cell_is_sent() {
        let old: String = (0..3_000).map(|row| format!("<td>{row}</td>")).collect();
        let expected =
            [Edit::Reuse([0, 141]), Edit::Insert("down</td>".into()), Edit::Reuse([142, 5_858])];
        assert_eq!(edits(&old, &old.replace(">70<", ">down<")), expected);
    }

    #[test]
    fn page_is_current_only_for_its_address_and_its_status() {
        let [status, next] =
            [(); 2].map(|()| Arc::new(crate::test_replies::status(&serde_json::json!({}))));
        let source =
            |uri, status| Source { uri: Uri::from_static(uri), status: Arc::downgrade(status) };
        let sent = SentPages::default();
        let version = sent.update(b"", "<p>".into(), source("/", &status)).version;

        assert!(sent.is_current(version.as_bytes(), &source("/", &status)));
        assert!(!sent.is_current(version.as_bytes(), &source("/?q=a", &status)));
        assert!(!sent.is_current(version.as_bytes(), &source("/", &next)));
        assert!(!sent.is_current(b"none", &source("/", &status)));
    }

    #[test]
    fn tab_beyond_the_limit_gets_the_whole_page() {
        let whole = Edit::Insert("<p>".into());
        for (tabs, expected) in [(PAGES_MAX, Edit::Reuse([0, 1])), (PAGES_MAX + 1, whole)] {
            let sent = SentPages::default();
            let update =
                |base: &str, html: String| sent.update(base.as_bytes(), html, Source::default());
            let first = update("", "<p>".into()).version;
            (1..tabs).for_each(|tab| drop(update("", tab.to_string())));
            assert_eq!(update(&first, "<p>".into()).edits, [expected]);
        }
    }
}
