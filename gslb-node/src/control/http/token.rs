//! Finds the owner of a bearer token.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use gslb_identity::token::{PREFIX, sha256};
use gslb_state::{Access, Joining, Token};
use std::collections::BTreeMap;

pub(crate) fn find<'a>(access: &'a Access, text: &str) -> Option<(&'a str, &'a Token)> {
    let (name, token) = find_by_hash(&access.tokens, text, |token| token.sha256)?;
    Some((name.as_str(), token))
}

/// Returns whether a token has expired at the cluster time `now_ms`.
pub(crate) fn has_expired(token: &Token, now_ms: u64) -> bool {
    token.expires_ms.is_some_and(|expires_ms| expires_ms <= now_ms)
}

/// Finds the invite for a token. Returns the name of the invited node and the hash of the token.
pub(crate) fn find_invite(joining: &Joining, text: &str) -> Option<(String, [u8; 32])> {
    let (name, invite) = find_by_hash(&joining.invites, text, |invite| invite.sha256)?;
    Some((name.clone(), invite.sha256))
}

/// Finds the entry whose name and hash match a token. The comparison takes constant time, so it reveals neither whether
/// the name exists nor how much of a guess was right.
fn find_by_hash<'a, T>(
    entries: &'a BTreeMap<String, T>,
    text: &str,
    hash: impl Fn(&T) -> [u8; 32],
) -> Option<(&'a String, &'a T)> {
    let name = text.strip_prefix(PREFIX).and_then(|rest| rest.split_once('_'));
    let candidate = name.and_then(|(name, _)| entries.get_key_value(name));
    let stored = candidate.map_or([0; 32], |(_, entry)| hash(entry));
    let equal = verify_slices_are_equal(&sha256(text), &stored).is_ok();
    candidate.filter(|_| equal)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_identity::token::generate;
    use gslb_state::{Grant, Role};

    #[test]
    fn token_expires_at_its_end() {
        let token = |expires_ms| Token {
            grant: Grant::new(Role::Viewer),
            sha256: [0; 32],
            by: "ann".to_owned(),
            at_ms: 1,
            expires_ms,
        };
        assert!(!has_expired(&token(Some(100)), 99));
        assert!(has_expired(&token(Some(100)), 100));
        assert!(!has_expired(&token(None), u64::MAX));
    }

    #[test]
    fn token_must_match_exactly() {
        let text = generate("ci").unwrap();
        let token = Token {
            grant: Grant::new(Role::Viewer),
            sha256: sha256(&text),
            by: "ann".to_owned(),
            at_ms: 1,
            expires_ms: None,
        };
        let mut access = Access::default();
        access.tokens.insert("ci".to_owned(), token);
        assert_eq!(find(&access, &text).map(|(name, _)| name), Some("ci"));
        for bad in ["", "gslb_", "gslb_ci", "gslb_ci_", "gslb_other_00", &text[1..]] {
            assert!(find(&access, bad).is_none(), "{bad}");
        }
        for at in 0..text.len() {
            let mut bad = text.clone().into_bytes();
            bad[at] ^= 1;
            assert!(find(&access, std::str::from_utf8(&bad).unwrap()).is_none(), "byte {at}");
        }
        // An unknown name is compared with an all-zero hash, which no token matches.
        assert!(find(&Access::default(), "gslb_ci_00").is_none());
    }
}
