//! Sends an open page only the differences from the version that the page already has.
//!
//! The script names its version in a request header. Both sides split the HTML after each `>`. The response lists the
//! ranges of old pieces to reuse and the new text between them, so the page handlers need no code for updates.

use super::frame::{Failure, Page};
use axum::Json;
use axum::body::to_bytes;
use axum::extract::{Request, State};
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::middleware::Next;
use axum::response::IntoResponse;
use parking_lot::Mutex;
use serde::Serialize;
use std::collections::{HashMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

pub(super) const VERSION_HEADER: &str = "page-version";
/// Number of pages that a session keeps. Each visible tab needs one; further tabs get whole pages.
const PAGES_MAX: usize = 16;
/// Number of occurrences of a piece that are compared on each side of the expected position.
const CANDIDATES_PER_SIDE: usize = 4;

/// The pages that a session sent last, oldest first.
#[derive(Default)]
pub(super) struct SentPages(Mutex<VecDeque<SentPage>>);

struct SentPage {
    version: String,
    html: String,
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
    /// Stores `html` in place of the version `base`, and returns the edits. An unknown version counts as an empty page.
    fn update(&self, base: &[u8], html: String) -> Update {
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
        pages.push_back(SentPage { version: version.clone(), html });
        Update { version, edits }
    }
}

/// Replaces a rendered page with an [`Update`] if the request names a version.
pub(super) async fn send_differences(
    State(sent): State<Arc<SentPages>>,
    request: Request,
    next: Next,
) -> Page {
    let base = request.headers().get(VERSION_HEADER).cloned();
    let response = next.run(request).await;
    let kind = response.headers().get(CONTENT_TYPE);
    let is_page = response.status() == StatusCode::OK
        && kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"));
    let Some(base) = base.filter(|_| is_page) else { return Ok(response) };
    let html = to_bytes(response.into_body(), usize::MAX).await.map_err(|error| {
        Failure::new(StatusCode::INTERNAL_SERVER_ERROR, format!("cannot read the page: {error}"))
    })?;
    let html = String::from_utf8_lossy(&html).into_owned();
    Ok(Json(sent.update(base.as_bytes(), html)).into_response())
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
    fn tab_beyond_the_limit_gets_the_whole_page() {
        let whole = Edit::Insert("<p>".into());
        for (tabs, expected) in [(PAGES_MAX, Edit::Reuse([0, 1])), (PAGES_MAX + 1, whole)] {
            let sent = SentPages::default();
            let first = sent.update(b"", "<p>".into()).version;
            (1..tabs).for_each(|tab| drop(sent.update(b"", tab.to_string())));
            assert_eq!(sent.update(first.as_bytes(), "<p>".into()).edits, [expected]);
        }
    }
}
