//! Quotes a server's reply without the text that the check has sent. Servers repeat a command that they reject, and
//! viewers can read the reason of a probe.

use crate::probe::observation::REASON_LEN_MAX;
use gslb_model::document::HIDDEN;

/// Minimum length at which a text also counts as repeated inside a longer one. Shorter texts would match by chance.
const PART_LEN_MIN: usize = 4;

/// Returns the start of `reply`, with `(hidden)` for each word that repeats a part of the `sent` texts.
pub(super) fn quote(reply: &str, sent: &[&str]) -> String {
    let sent = sent.join(" ").to_lowercase();
    let secrets: Vec<&str> = sent.split_whitespace().flat_map(parts).collect();

    let mut quoted = String::new();
    for piece in reply.split_inclusive(char::is_whitespace) {
        if quoted.len() > REASON_LEN_MAX {
            break;
        }
        let word = piece.trim_end();
        let lowercase = word.to_lowercase();
        if parts(&lowercase).any(|part| secrets.iter().any(|secret| overlaps(part, secret))) {
            quoted.push_str(HIDDEN);
            quoted.push_str(piece.strip_prefix(word).unwrap_or_default());
        } else {
            quoted.push_str(piece);
        }
    }
    quoted
}

/// Returns a word, and its runs of letters and digits.
fn parts(word: &str) -> impl Iterator<Item = &str> {
    word.split(|c: char| !c.is_alphanumeric()).chain([word]).filter(|part| !part.is_empty())
}

fn overlaps(one: &str, other: &str) -> bool {
    if one.len().min(other.len()) < PART_LEN_MIN {
        return one == other;
    }
    one.contains(other) || other.contains(one)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn repeated_words_are_hidden() {
        for (sent, reply, expected) in [
            ("AUTH hunter2\r\n", "-ERR unknown 'auth' 'hunter2'", "-ERR unknown (hidden) (hidden)"),
            ("AUTH hunter2\r\n", "bad password hunt...", "bad password (hidden)"),
            (r#"{"password":"x1"}"#, "x1 is wrong", "(hidden) is wrong"),
            ("LOGIN !$%&", "'!$%&' is wrong", "(hidden) is wrong"),
            ("a PING", "-LOADING a database", "-LOADING (hidden) database"),
            ("", "554 no  service\r\n", "554 no  service\r\n"),
        ] {
            assert_eq!(quote(reply, &[sent]), expected);
        }
    }
}
