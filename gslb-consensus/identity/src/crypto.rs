//! The shared TLS crypto provider, and random bytes from the kernel.
//!
//! The provider's own random source measures CPU jitter on first use, which takes 25 to 100 ms per process. Only a
//! build environment variable disables that. The variable is set in `.cargo/config.toml`, but `cargo install` does not
//! pass it on. Therefore the random numbers and key exchange keys that every TLS connection needs come from the kernel,
//! which keeps short commands fast. The provider's source is used only for ECDSA signatures, key generation and
//! encrypting secrets.

use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;

use aws_lc_rs::agreement::{PrivateKey, PublicKey, UnparsedPublicKey, X25519, agree};
use rustls::crypto::{
    ActiveKeyExchange, CryptoProvider, GetRandomFailed, SecureRandom, SharedSecret,
    SupportedKxGroup,
};
use rustls::{Error, NamedGroup, PeerMisbehaved};
use zeroize::Zeroizing;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the system gave no random bytes")]
pub struct NoRandomBytes;

pub fn random(buffer: &mut [u8]) -> Result<(), NoRandomBytes> {
    getrandom::fill(buffer).map_err(|_| NoRandomBytes)
}

/// Returns a random number for an ID. The kernel's bytes also differ after the memory of a VM was restored, and the
/// hash keeps the number unique if the kernel gives none.
pub fn unique_number() -> u64 {
    let mut bytes = [0; 8];
    let _ = random(&mut bytes);
    RandomState::new().hash_one(bytes)
}

/// Returns the crypto provider for all TLS configurations. It is passed explicitly, so no process-wide default is
/// needed.
pub fn provider() -> Arc<CryptoProvider> {
    let mut provider = rustls::crypto::aws_lc_rs::default_provider();
    provider.secure_random = &Kernel;
    for group in &mut provider.kx_groups {
        if group.name() == NamedGroup::X25519 {
            *group = &Kernel;
        }
    }
    Arc::new(provider)
}

/// A random source backed by the kernel, and an X25519 group whose keys come from that source.
#[derive(Debug)]
struct Kernel;

impl SecureRandom for Kernel {
    fn fill(&self, buffer: &mut [u8]) -> Result<(), GetRandomFailed> {
        random(buffer).map_err(|_| GetRandomFailed)
    }
}

impl SupportedKxGroup for Kernel {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        let mut secret = Zeroizing::new([0; 32]);
        self.fill(secret.as_mut())?;
        let key = PrivateKey::from_private_key(&X25519, secret.as_ref());
        let key = key.map_err(|_| GetRandomFailed)?;
        let public = key.compute_public_key().map_err(|_| GetRandomFailed)?;
        Ok(Box::new(Exchange { key, public }))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

/// An X25519 key exchange in progress (RFC 7748, RFC 8446 7.4.2).
struct Exchange {
    key: PrivateKey,
    public: PublicKey,
}

impl ActiveKeyExchange for Exchange {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, Error> {
        let refused = || Error::from(PeerMisbehaved::InvalidKeyShare);
        // The crypto library also accepts other key encodings, but TLS allows only the raw 32 bytes.
        if peer.len() != 32 {
            return Err(refused());
        }
        // No check for points of small order is needed here, because `agree` rejects them.
        let peer = UnparsedPublicKey::new(&X25519, peer);
        agree(&self.key, peer, refused(), |secret| Ok(SharedSecret::from(secret)))
    }

    fn pub_key(&self) -> &[u8] {
        self.public.as_ref()
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::X25519
    }
}

/// Generates a P-256 key for a certificate. The default curve of rcgen differs between its compatible versions.
pub(crate) fn generate_key() -> Result<rcgen::KeyPair, rcgen::Error> {
    rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_exchange_interoperates_with_default_provider() {
        let theirs = rustls::crypto::aws_lc_rs::kx_group::X25519;
        for other in [&Kernel, theirs] {
            let (one, two) = (Kernel.start().unwrap(), other.start().unwrap());
            let (one_public, two_public) = (one.pub_key().to_vec(), two.pub_key().to_vec());
            assert_ne!(one_public, two_public);
            let secret = one.complete(&two_public).unwrap();
            assert_eq!(secret.secret_bytes(), two.complete(&one_public).unwrap().secret_bytes());
        }
    }

    #[test]
    fn certificates_use_p256() {
        assert_eq!(generate_key().unwrap().algorithm(), &rcgen::PKCS_ECDSA_P256_SHA256);
    }

    #[test]
    fn invalid_key_share_is_rejected() {
        for bad in [&[0; 32][..], &[9; 31], &[]] {
            assert!(Kernel.start().unwrap().complete(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn provider_offers_the_default_groups() {
        let names = |provider: &CryptoProvider| -> Vec<NamedGroup> {
            provider.kx_groups.iter().map(|group| group.name()).collect()
        };
        let own = provider();
        assert_eq!(names(&own), names(&rustls::crypto::aws_lc_rs::default_provider()));
        assert!(format!("{own:?}").contains("secure_random: Kernel"), "{own:?}");
    }
}
