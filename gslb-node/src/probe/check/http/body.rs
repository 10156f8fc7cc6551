//! Reads the body of an HTTP response, and searches it for the monitor's pattern.

use gslb_model::encoding::WINDOWS_1252;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::{CONTENT_LENGTH, TRANSFER_ENCODING};
use hyper::{Response, Version};
use regex::bytes::Regex;
use std::fmt;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

use crate::probe::check::prober::READ_MAX;
use crate::probe::failure::Failure;

/// Maximum size of a statistics page, in bytes. HAProxy writes about 500 bytes per server.
const PAGE_MAX: usize = 8 << 20;
/// Minimum time between two searches of an incomplete body. It bounds the work for a server that sends tiny chunks.
const SEARCH_INTERVAL: Duration = Duration::from_millis(20);

/// The reason why a statistics page is incomplete.
#[derive(Clone, Copy, Debug)]
pub(in crate::probe::check) enum Cut {
    TooLarge,
    EndedEarly,
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TooLarge => write!(
                f,
                "the statistics page exceeds {} MiB: set a `path` that lists only the needed backends",
                PAGE_MAX >> 20
            ),
            Self::EndedEarly => f.write_str("the statistics page ended early"),
        }
    }
}

/// Reads a statistics page up to its size limit.
pub(super) async fn read_page(response: Response<Incoming>) -> (Vec<u8>, Option<Cut>) {
    let has_header = |name| response.headers().contains_key(name);
    let is_delimited = response.version() == Version::HTTP_2
        || has_header(CONTENT_LENGTH)
        || has_header(TRANSFER_ENCODING);
    let (mut incoming, mut page) = (response.into_body(), Vec::new());
    let has_failed = loop {
        match incoming.frame().await {
            Some(Ok(frame)) => page.extend_from_slice(frame.data_ref().map_or(&[], |data| data)),
            end => break end.is_some(),
        }
        if page.len() > PAGE_MAX {
            page.truncate(PAGE_MAX);
            return (page, Some(Cut::TooLarge));
        }
    };
    // Many servers end a body without a length by closing the connection abruptly, so only its last line shows a cut.
    let ends_in_line = page.contains(&b'\n') && !matches!(page.last(), Some(b'\n' | b'}' | b']'));
    let is_cut = if is_delimited { has_failed } else { ends_in_line };
    (page, is_cut.then_some(Cut::EndedEarly))
}

/// Returns whether the first [`READ_MAX`] bytes of a body match `wanted`. Returns as soon as a match is certain, even if
/// the body never ends.
pub(super) async fn search(mut incoming: Incoming, wanted: &Regex) -> Result<bool, Failure> {
    let (mut body, mut searched_len, mut next_search) = (Vec::new(), 0, Instant::now());
    while body.len() < READ_MAX {
        let frame = tokio::select! {
            biased;
            () = sleep_until(next_search), if body.len() > searched_len => {
                if in_any_encoding(&body, |start| matches_start(start, wanted)) {
                    return Ok(true);
                }
                (searched_len, next_search) = (body.len(), Instant::now() + SEARCH_INTERVAL);
                continue;
            }
            frame = incoming.frame() => frame,
        };
        match frame {
            Some(Ok(frame)) => body.extend_from_slice(frame.data_ref().map_or(&[], |data| data)),
            // Many servers end a body by closing the connection abruptly. Accept that if the body already matches.
            Some(Err(_)) if in_any_encoding(&body, |text| wanted.is_match(text)) => {
                return Ok(true);
            }
            Some(Err(error)) => return Err(Failure::from_error(&error)),
            None => break,
        }
    }
    body.truncate(READ_MAX);
    Ok(in_any_encoding(&body, |text| wanted.is_match(text)))
}

/// Returns whether a body passes `test`, either as it is or decoded from Windows-1252.
fn in_any_encoding(body: &[u8], test: impl Fn(&[u8]) -> bool) -> bool {
    test(body)
        || (!body.is_ascii() && test(WINDOWS_1252.decode_without_bom_handling(body).0.as_bytes()))
}

/// Returns whether every body that begins with `start` matches. `$` and `\b` depend on the byte after the match, so the
/// match must end within `start` both before a letter and before a space.
fn matches_start(start: &[u8], wanted: &Regex) -> bool {
    [b"a", b" "].into_iter().all(|next| {
        let longer = [start, next.as_slice()].concat();
        wanted.shortest_match(&longer).is_some_and(|end| end <= start.len())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incomplete_body_matches_only_if_the_rest_cannot_matter() {
        for (pattern, start, is_certain) in [
            ("ready", "all ready", true),
            ("ready", "all rea", false),
            ("ok.*", "ok so far", true),
            (r"up: \d+", "up: 1", true),
            ("^OK$", "OK", false),
            ("(?m)^OK$", "OK", false),
            ("(?m)^OK$", "OK\n", true),
            (r"\bok\b", "ok", false),
            (r"\bok\b", "ok,", true),
            ("^[^!]*$", "no errors yet", false),
        ] {
            let wanted = Regex::new(pattern).unwrap();
            assert_eq!(matches_start(start.as_bytes(), &wanted), is_certain, "{pattern} {start}");
        }
    }
}
