//! The text of a bearer token: 256 random bits that its holder alone knows.
//!
//! `gslb_<name>_<64 hexadecimal digits>`: the prefix lets scanners of leaked secrets find it, the name
//! says which one it is. The cluster holds the SHA-256 of the whole text.

use crate::crypto::random;
use gslb_model::digest::{self, hex};

pub const PREFIX: &str = "gslb_";

/// Makes a token; `None`: the system gives no random bytes.
pub fn generate(name: &str) -> Option<String> {
    let mut secret = [0_u8; 32];
    random(&mut secret).ok()?;
    Some(format!("{PREFIX}{name}_{}", hex(&secret)))
}

/// SHA-256 of a token's text: what the cluster is told.
pub fn sha256(text: &str) -> [u8; 32] {
    digest::sha256(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_names_itself_and_no_two_are_equal() {
        let text = generate("ci").unwrap();
        assert!(text.starts_with("gslb_ci_") && text.len() == "gslb_ci_".len() + 64, "{text}");
        assert_ne!(generate("ci"), Some(text));
    }
}
