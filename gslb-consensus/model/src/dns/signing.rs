//! DNSSEC signing algorithms and parameters.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// Maximum TTL of DNSKEY, CDS and CDNSKEY records, in seconds. The SOA record's TTL is used if it is lower.
pub const KEY_TTL: u32 = 3_600;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SigningAlgorithm {
    /// ECDSA with P-256 and SHA-256 (RFC 6605), which all validating resolvers support.
    #[default]
    EcdsaP256Sha256,
    /// Ed25519 (RFC 8080).
    Ed25519,
}

impl SigningAlgorithm {
    /// Returns the algorithm number used in DNSKEY and DS records.
    pub fn number(self) -> u8 {
        match self {
            Self::EcdsaP256Sha256 => 13,
            Self::Ed25519 => 15,
        }
    }

    /// Infers the algorithm from the length of a public key (RFC 6605 4, RFC 8080 3).
    pub fn from_public_key(public: &[u8]) -> Self {
        if public.len() == 32 { Self::Ed25519 } else { Self::EcdsaP256Sha256 }
    }

    /// Builds the DNSKEY RDATA for a public key that serves as both KSK and ZSK.
    pub fn dnskey(public: &[u8]) -> Vec<u8> {
        // The flags are Zone Key and Secure Entry Point, and the protocol is 3 (RFC 4034 2.1).
        [&[1, 1, 3, Self::from_public_key(public).number()], public].concat()
    }
}

impl fmt::Display for SigningAlgorithm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::EcdsaP256Sha256 => "ecdsap256sha256",
            Self::Ed25519 => "ed25519",
        })
    }
}

impl FromStr for SigningAlgorithm {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let name: String = text.chars().filter(char::is_ascii_alphanumeric).collect();
        match name.to_ascii_lowercase().as_str() {
            "ecdsap256sha256" | "ecdsap256" | "p256" | "13" => Ok(Self::EcdsaP256Sha256),
            "ed25519" | "15" => Ok(Self::Ed25519),
            _ => Err("expected ecdsap256sha256 or ed25519"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn algorithm_names_and_numbers_parse() {
        for (text, number) in [
            ("ECDSAP256SHA256", 13),
            ("ecdsa-p256-sha256", 13),
            ("13", 13),
            ("ED25519", 15),
            ("ed-25519", 15),
        ] {
            let algorithm: SigningAlgorithm = text.parse().unwrap();
            assert_eq!(algorithm.number(), number, "{text}");
            assert_eq!(algorithm.to_string().parse(), Ok(algorithm));
        }
        assert!("rsasha256".parse::<SigningAlgorithm>().is_err());
    }
}
