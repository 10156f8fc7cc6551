//! Bearer tokens, each with 256 random bits that only the holder has.
//!
//! The format is `gslb_<name>_<64 hexadecimal digits>`. The prefix lets secret scanners find leaked tokens, and the
//! name identifies the token. The cluster stores only the SHA-256 hash of the whole text.

use crate::crypto::random;
use gslb_model::digest::{self, hex};

pub const PREFIX: &str = "gslb_";

/// Generates a token. Returns `None` if the system provides no random bytes.
pub fn generate(name: &str) -> Option<String> {
    let mut secret = [0_u8; 32];
    random(&mut secret).ok()?;
    Some(format!("{PREFIX}{name}_{}", hex(&secret)))
}

/// Returns the SHA-256 hash of a token, which is the form that the cluster stores.
pub fn sha256(text: &str) -> [u8; 32] {
    digest::sha256(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_contain_name_and_are_unique() {
        let text = generate("ci").unwrap();
        assert!(text.starts_with("gslb_ci_") && text.len() == "gslb_ci_".len() + 64, "{text}");
        assert_ne!(generate("ci"), Some(text));
    }
}
