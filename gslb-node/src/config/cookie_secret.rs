//! The DNS cookie secret, which is shared with other servers behind the same address.

use gslb_model::digest::unhex;
use std::fmt;
use std::str::FromStr;

/// A 16-byte cookie secret, written in hex as in BIND and Knot configuration files (RFC 9018).
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct CookieSecret(pub [u8; 16]);

impl FromStr for CookieSecret {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim().to_ascii_lowercase();
        let bytes = unhex(text.strip_prefix("0x").unwrap_or(&text));
        let bytes = bytes.and_then(|bytes| bytes.try_into().ok()).map(Self);
        bytes.ok_or("expected 32 hexadecimal digits, as from `openssl rand -hex 16`")
    }
}

impl fmt::Debug for CookieSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CookieSecret(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_bind_and_knot_secret_formats() {
        let secret = "445536bcd2513298075a5d379663c962".parse::<CookieSecret>().unwrap();
        assert_eq!("0x445536BCD2513298075A5D379663C962".parse(), Ok(secret));
        assert_eq!(format!("{secret:?}"), "CookieSecret(..)");
        for wrong in ["", "0x44", "445536bcd2513298075a5d379663c96g"] {
            assert!(wrong.parse::<CookieSecret>().is_err(), "{wrong}");
        }
    }
}
