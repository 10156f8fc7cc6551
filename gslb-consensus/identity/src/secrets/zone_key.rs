//! DNSSEC signing keys (RFC 6605, RFC 8080).

use std::fmt;

use aws_lc_rs::encoding::{AsBigEndian as _, Curve25519SeedBin, EcPrivateKeyBin};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair,
};
use gslb_model::SigningAlgorithm;
use zeroize::Zeroizing;

use crate::error::crypto;
use crate::{ClusterKey, IdentityError};

/// The purpose label (associated data) with which a DNSSEC key is encrypted, so that no other secret can be mistaken
/// for it.
const PURPOSE: &str = "gslb zone key 1";

/// A DNSSEC signing key. It is stored encrypted in the replicated state, and decrypted only in the nodes' memory.
pub struct ZoneKey {
    pkcs8: Vec<u8>,
    pair: Pair,
}

enum Pair {
    P256(EcdsaKeyPair),
    Ed25519(Ed25519KeyPair),
}

/// The raw parts of a DNSSEC key, as stored in the key files of other signers.
pub struct KeyParts {
    pub algorithm: SigningAlgorithm,
    /// The P-256 scalar or the Ed25519 seed.
    pub private: Zeroizing<Vec<u8>>,
    pub public: Vec<u8>,
}

impl Pair {
    fn public(&self) -> Vec<u8> {
        match self {
            // Skip the leading octet that marks an uncompressed point (RFC 6605 4).
            Self::P256(pair) => pair.public_key().as_ref().iter().skip(1).copied().collect(),
            Self::Ed25519(pair) => pair.public_key().as_ref().to_vec(),
        }
    }
}

impl ZoneKey {
    pub fn create(algorithm: SigningAlgorithm) -> Result<Self, IdentityError> {
        let (random, generate_error) = (SystemRandom::new(), |_| crypto("cannot make a zone key"));
        let pkcs8 = match algorithm {
            SigningAlgorithm::EcdsaP256Sha256 => {
                EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random)
            }
            SigningAlgorithm::Ed25519 => Ed25519KeyPair::generate_pkcs8(&random),
        };
        Self::from_pkcs8(algorithm, pkcs8.map_err(generate_error)?.as_ref().to_vec())
    }

    /// Imports a key from another signer. `private` has the format of key files, and `public` that of DNSKEY records.
    pub fn import(
        algorithm: SigningAlgorithm,
        private: &[u8],
        public: &[u8],
    ) -> Result<Self, IdentityError> {
        let mismatch_error = |_| crypto("the private key does not belong to the DNSKEY record");
        let encode_error = |_| crypto("a zone key cannot be stored");
        let pkcs8 = match algorithm {
            SigningAlgorithm::EcdsaP256Sha256 => {
                let (kind, point) = (&ECDSA_P256_SHA256_FIXED_SIGNING, [&[4], public].concat());
                let pair = EcdsaKeyPair::from_private_key_and_public_key(kind, private, &point);
                pair.map_err(mismatch_error)?.to_pkcs8v1().map_err(encode_error)?
            }
            SigningAlgorithm::Ed25519 => {
                let pair = Ed25519KeyPair::from_seed_and_public_key(private, public);
                pair.map_err(mismatch_error)?.to_pkcs8().map_err(encode_error)?
            }
        };
        Self::from_pkcs8(algorithm, pkcs8.as_ref().to_vec())
    }

    /// Splits a DER private key into the parts that [`import`](Self::import) takes. Returns `None` if the algorithm is
    /// not supported.
    pub fn parts_of(der: &[u8]) -> Option<KeyParts> {
        let p256 = EcdsaKeyPair::from_private_key_der(&ECDSA_P256_SHA256_FIXED_SIGNING, der);
        let (algorithm, private, pair) = if let Ok(pair) = p256 {
            let scalar: EcPrivateKeyBin<'_> = pair.private_key().as_be_bytes().ok()?;
            (SigningAlgorithm::EcdsaP256Sha256, scalar.as_ref().to_vec(), Pair::P256(pair))
        } else {
            let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(der).ok()?;
            let seed: Curve25519SeedBin<'_> = pair.seed().ok()?.as_be_bytes().ok()?;
            (SigningAlgorithm::Ed25519, seed.as_ref().to_vec(), Pair::Ed25519(pair))
        };
        Some(KeyParts { algorithm, private: private.into(), public: pair.public() })
    }

    fn from_pkcs8(algorithm: SigningAlgorithm, pkcs8: Vec<u8>) -> Result<Self, IdentityError> {
        let parse_error = |_| crypto("a zone key cannot be read");
        let pair = match algorithm {
            SigningAlgorithm::EcdsaP256Sha256 => Pair::P256(
                EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &pkcs8)
                    .map_err(parse_error)?,
            ),
            SigningAlgorithm::Ed25519 => {
                Pair::Ed25519(Ed25519KeyPair::from_pkcs8(&pkcs8).map_err(parse_error)?)
            }
        };
        Ok(Self { pkcs8, pair })
    }

    /// Returns the public key in the format of a DNSKEY record.
    pub fn public(&self) -> Vec<u8> {
        self.pair.public()
    }

    pub fn sign(&self, data: &[u8]) -> Result<Vec<u8>, IdentityError> {
        Ok(match &self.pair {
            Pair::P256(pair) => {
                let signed = pair.sign(&SystemRandom::new(), data);
                signed.map_err(|_| crypto("cannot sign with a zone key"))?.as_ref().to_vec()
            }
            Pair::Ed25519(pair) => pair.sign(data).as_ref().to_vec(),
        })
    }

    pub fn seal(&self, key: &ClusterKey) -> Result<Vec<u8>, IdentityError> {
        key.seal(PURPOSE, &self.pkcs8)
    }

    /// Encrypts the zone key with both the current and the next cluster key, for use during a cluster key rotation.
    pub fn seal_for_both(
        &self,
        key: &ClusterKey,
        next: &ClusterKey,
    ) -> Result<Vec<u8>, IdentityError> {
        key.seal_for_both(next, PURPOSE, &self.pkcs8)
    }

    pub fn open(
        key: &ClusterKey,
        algorithm: SigningAlgorithm,
        sealed: &[u8],
    ) -> Result<Self, IdentityError> {
        Self::from_pkcs8(algorithm, key.open(PURPOSE, sealed)?)
    }
}

impl fmt::Debug for ZoneKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ZoneKey(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use aws_lc_rs::signature::{ECDSA_P256_SHA256_FIXED, ED25519, UnparsedPublicKey};

    #[test]
    fn key_signs_after_seal_and_open() {
        let cluster = ClusterKey::create().unwrap();
        for (algorithm, length) in
            [(SigningAlgorithm::EcdsaP256Sha256, 64), (SigningAlgorithm::Ed25519, 32)]
        {
            let key = ZoneKey::create(algorithm).unwrap();
            assert_eq!(key.public().len(), length);
            let opened = ZoneKey::open(&cluster, algorithm, &key.seal(&cluster).unwrap()).unwrap();
            let signature = opened.sign(b"records").unwrap();
            assert_eq!(signature.len(), 64);
            let verified = match algorithm {
                SigningAlgorithm::EcdsaP256Sha256 => {
                    let point = [&[4], &*key.public()].concat();
                    UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, point)
                        .verify(b"records", &signature)
                }
                SigningAlgorithm::Ed25519 => {
                    UnparsedPublicKey::new(&ED25519, key.public()).verify(b"records", &signature)
                }
            };
            assert!(verified.is_ok());
            ZoneKey::open(&ClusterKey::create().unwrap(), algorithm, &key.seal(&cluster).unwrap())
                .unwrap_err();
        }
    }
}
