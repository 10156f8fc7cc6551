//! The key that encrypts the cluster's secrets.

use std::fmt;
use std::path::Path;

use aws_lc_rs::aead::{AES_256_GCM, Aad, NONCE_LEN, Nonce, RandomizedNonceKey};
use aws_lc_rs::hmac;

use crate::IdentityError;
use crate::crypto::random;
use crate::error::crypto;
use crate::files::{SECRET, make_dir, read, write};
use crate::permissions::is_open_to_others;
use gslb_model::digest::{hex, unhex_hash};

/// File names used in a key rotation. `NEXT_FILE` holds the next key until the secrets are encrypted with it. After
/// that, `OLD_FILE` holds the previous key. Earlier keys have their ID appended to that name.
const NEXT_FILE: &str = "cluster.key.new";
const OLD_FILE: &str = "cluster.key.old";

/// Format tag of a sealed secret. The tag is followed by a 12-byte nonce, the ciphertext and a 16-byte authentication
/// tag.
const FORMAT: u8 = 1;
/// Format tag of a secret that is encrypted twice, once with each of two keys. The tag is followed by the two-byte
/// length of the first encrypted copy, and then by the two copies.
const FORMAT_TWO_KEYS: u8 = 2;

/// The purpose label (associated data) with which the next cluster key is encrypted for distribution to the nodes.
const NEXT_KEY_PURPOSE: &str = "gslb cluster key 1";

const INVALID_HEX: &str = "it does not contain 64 hexadecimal digits";

/// The AES-256-GCM key that encrypts the cluster's secrets in the replicated state.
///
/// Every node stores the key in a separate file. It never appears in a log, backup or export.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterKey([u8; 32]);

impl ClusterKey {
    /// The purpose label (associated data) with which the TSIG secrets for DNS updates are encrypted.
    pub const TSIG_SECRET: &str = "gslb tsig key 1";
    /// The purpose of the secrets of webhooks and OpenID Connect providers.
    pub const SERVICE_SECRET: &str = "gslb service secret 1";
    /// The purpose of the token that a person gets by signing in.
    pub const SIGN_IN: &str = "gslb sign-in 1";

    /// Name of the key file, in the cluster directory and in each node's identity directory.
    pub const FILE: &str = "cluster.key";

    pub fn create() -> Result<Self, IdentityError> {
        let mut bytes = [0; 32];
        random(&mut bytes).map_err(crypto)?;
        Ok(Self(bytes))
    }

    /// Loads the cluster key from a directory. Returns `None` if the directory has no key file.
    pub fn load(dir: &Path) -> Result<Option<Self>, IdentityError> {
        let path = dir.join(Self::FILE);
        if path.exists() { Self::read(&path).map(Some) } else { Ok(None) }
    }

    /// Reads the cluster key from `path`. Fails if users other than the owner can access the file.
    pub fn read(path: &Path) -> Result<Self, IdentityError> {
        let file = |source| IdentityError::file(path, source);
        if is_open_to_others(path).map_err(file)? {
            let reason =
                "other users can read it, and it encrypts the cluster's secrets: chmod 600";
            return Err(IdentityError::broken(path, reason));
        }
        let text = std::fs::read_to_string(path).map_err(file)?;
        Self::from_hex(text.trim()).ok_or_else(|| IdentityError::broken(path, INVALID_HEX))
    }

    pub fn save(&self, dir: &Path) -> Result<(), IdentityError> {
        make_dir(dir)?;
        write(dir, Self::FILE, &(self.to_hex() + "\n"), SECRET)
    }

    /// Returns the next cluster key, and stores it next to the current key (mode 0600). The current key stays in use
    /// until [`Self::activate_next`].
    ///
    /// An existing next key is reused, because an earlier rotation with an unknown outcome may have encrypted secrets
    /// with it.
    pub fn next(dir: &Path) -> Result<Self, IdentityError> {
        let path = dir.join(NEXT_FILE);
        if path.exists() {
            let key = Self::from_hex(read(dir, NEXT_FILE)?.trim());
            return key.ok_or_else(|| IdentityError::broken(&path, INVALID_HEX));
        }
        let key = Self::create()?;
        write(dir, NEXT_FILE, &(key.to_hex() + "\n"), SECRET)?;
        Ok(key)
    }

    /// Replaces the current key file with the key from [`Self::next`]. The previous key is kept under another name.
    pub fn activate_next(dir: &Path) -> Result<(), IdentityError> {
        // Check that the next key is readable before renaming any file.
        read(dir, NEXT_FILE)?;
        let rename = |from: &str, to: &str| {
            let error = |source| IdentityError::file(&dir.join(from), source);
            std::fs::rename(dir.join(from), dir.join(to)).map_err(error)
        };
        if dir.join(Self::FILE).exists() {
            if dir.join(OLD_FILE).exists() {
                let older = Self::from_hex(read(dir, OLD_FILE)?.trim());
                let older =
                    older.ok_or_else(|| IdentityError::broken(&dir.join(OLD_FILE), INVALID_HEX))?;
                rename(OLD_FILE, &format!("{OLD_FILE}.{}", older.id()))?;
            }
            rename(Self::FILE, OLD_FILE)?;
        }
        rename(NEXT_FILE, Self::FILE)
    }

    /// Returns the readable keys that rotations have left in a directory, including the current one.
    pub fn all_in(dir: &Path) -> Vec<Self> {
        let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
        let keys = entries.filter(|it| it.file_name().to_string_lossy().starts_with(Self::FILE));
        keys.filter_map(|it| Self::read(&it.path()).ok()).collect()
    }

    /// Returns eight hexadecimal digits that tell keys apart, and reveal nothing about them.
    pub fn id(&self) -> String {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.0), b"key ID");
        hex(tag.as_ref().get(..4).unwrap_or_default())
    }

    /// Returns the key in hexadecimal, to be sent to a joining node. It must only be sent over TLS.
    pub fn to_hex(&self) -> String {
        hex(&self.0[..])
    }

    pub fn from_hex(text: &str) -> Option<Self> {
        unhex_hash(text).map(Self)
    }

    /// Encrypts a secret. `purpose` names the kind of secret, and decryption requires the same purpose.
    pub fn seal(&self, purpose: &str, secret: &[u8]) -> Result<Vec<u8>, IdentityError> {
        let failed = |_| crypto("cannot encrypt a secret");
        let key = RandomizedNonceKey::new(&AES_256_GCM, &self.0).map_err(failed)?;
        let mut text = secret.to_vec();
        let nonce = key
            .seal_in_place_append_tag(Aad::from(purpose.as_bytes()), &mut text)
            .map_err(failed)?;
        let mut sealed = vec![FORMAT];
        sealed.extend_from_slice(nonce.as_ref());
        sealed.append(&mut text);
        Ok(sealed)
    }

    pub fn seal_for_both(
        &self,
        next: &Self,
        purpose: &str,
        secret: &[u8],
    ) -> Result<Vec<u8>, IdentityError> {
        let (own, other) = (self.seal(purpose, secret)?, next.seal(purpose, secret)?);
        let length = u16::try_from(own.len()).map_err(|_| crypto("a secret is too long"))?;
        Ok([&[FORMAT_TWO_KEYS], &length.to_be_bytes()[..], &own, &other].concat())
    }

    pub fn is_for_both(sealed: &[u8]) -> bool {
        sealed.first() == Some(&FORMAT_TWO_KEYS)
    }

    pub fn seal_next(&self, next: &Self) -> Result<Vec<u8>, IdentityError> {
        self.seal(NEXT_KEY_PURPOSE, &next.0)
    }

    pub fn open_next(&self, sealed: &[u8]) -> Result<Self, IdentityError> {
        let bytes = self.open(NEXT_KEY_PURPOSE, sealed)?.try_into();
        bytes.map(Self).map_err(|_| crypto("the decrypted data is not a cluster key"))
    }

    /// Derives the DNS cookie secret for a day. All nodes with the same cluster key derive the same secret.
    pub fn cookie_secret(&self, day: u32) -> [u8; 16] {
        let text = [&b"DNS cookies"[..], &day.to_be_bytes()].concat();
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.0), &text);
        tag.as_ref().first_chunk().copied().unwrap_or_default()
    }

    pub fn open(&self, purpose: &str, sealed: &[u8]) -> Result<Vec<u8>, IdentityError> {
        let refused =
            || crypto("cannot decrypt a secret: it was encrypted with another cluster.key");
        let (format, rest) = sealed.split_first().ok_or_else(refused)?;
        if *format == FORMAT_TWO_KEYS {
            let (length, both) = rest.split_first_chunk().ok_or_else(refused)?;
            let parts = both.split_at_checked(u16::from_be_bytes(*length).into());
            let (one, other) = parts.ok_or_else(refused)?;
            let single = |part: &&[u8]| part.first() == Some(&FORMAT);
            let opened = [one, other].into_iter().filter(single);
            return opened
                .filter_map(|part| self.open(purpose, part).ok())
                .next()
                .ok_or_else(refused);
        }
        if *format != FORMAT {
            return Err(crypto(format_args!(
                "an encrypted secret has format {format}; this version supports up to {FORMAT_TWO_KEYS}"
            )));
        }
        let (nonce, text) = rest.split_at_checked(NONCE_LEN).ok_or_else(refused)?;
        let nonce = Nonce::try_assume_unique_for_key(nonce).map_err(|_| refused())?;
        let key = RandomizedNonceKey::new(&AES_256_GCM, &self.0).map_err(|_| refused())?;
        let mut text = text.to_vec();
        let opened = key.open_in_place(nonce, Aad::from(purpose.as_bytes()), &mut text);
        Ok(opened.map_err(|_| refused())?.to_vec())
    }
}

impl fmt::Debug for ClusterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClusterKey(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn opening_requires_same_key_and_purpose() {
        let key = ClusterKey::create().unwrap();
        let sealed = key.seal("issuing key", b"secret").unwrap();
        assert_eq!(key.open("issuing key", &sealed).unwrap(), b"secret");
        assert_ne!(key.seal("issuing key", b"secret").unwrap(), sealed);
        assert!(!sealed.windows(6).any(|part| part == b"secret"));
        assert!(key.open("cookie secret", &sealed).is_err());
        assert!(ClusterKey::create().unwrap().open("issuing key", &sealed).is_err());
        for at in 0..sealed.len() {
            let mut bad = sealed.clone();
            bad[at] ^= 1;
            assert!(key.open("issuing key", &bad).is_err(), "byte {at}");
            assert!(key.open("issuing key", &sealed[..at]).is_err(), "cut at {at}");
        }
    }

    #[test]
    fn secret_sealed_for_both_keys_opens_with_either() {
        let [old, next, other] = [(); 3].map(|()| ClusterKey::create().unwrap());
        let sealed = old.seal_for_both(&next, "zone key", b"secret").unwrap();
        assert!(ClusterKey::is_for_both(&sealed));
        for key in [&old, &next] {
            assert_eq!(key.open("zone key", &sealed).unwrap(), b"secret");
            assert!(key.open("cookie secret", &sealed).is_err());
        }
        assert!(other.open("zone key", &sealed).is_err());
        for at in 0..sealed.len() {
            // The sealed secret holds one encrypted copy per key, and the copy for the next key comes last. Any
            // truncation damages that copy, so decrypting with the next key must fail.
            assert!(next.open("zone key", &sealed[..at]).is_err(), "cut at {at}");
        }
        let sealed_next = old.seal_next(&next).unwrap();
        assert_eq!(old.open_next(&sealed_next).unwrap(), next);
        assert!(next.open_next(&sealed_next).is_err() && old.open_next(&sealed).is_err());
    }

    #[test]
    fn cookie_secret_depends_on_day_and_key() {
        let (one, other) = (ClusterKey::create().unwrap(), ClusterKey::create().unwrap());
        assert_eq!(one.cookie_secret(7), one.clone().cookie_secret(7));
        assert!(one.cookie_secret(7) != one.cookie_secret(8));
        assert!(one.cookie_secret(7) != other.cookie_secret(7));
    }

    #[test]
    fn rotation_keeps_the_previous_key() {
        let dir = tempfile::tempdir().unwrap();
        let first = ClusterKey::create().unwrap();
        first.save(dir.path()).unwrap();
        let next = ClusterKey::next(dir.path()).unwrap();
        assert_eq!(
            ClusterKey::next(dir.path()).unwrap(),
            next,
            "a second attempt returns the same key"
        );
        assert_eq!(ClusterKey::load(dir.path()).unwrap(), Some(first.clone()));
        ClusterKey::activate_next(dir.path()).unwrap();
        assert_eq!(ClusterKey::load(dir.path()).unwrap(), Some(next));
        let old = std::fs::read_to_string(dir.path().join(OLD_FILE)).unwrap();
        assert_eq!(old.trim(), first.to_hex());
        assert!(ClusterKey::activate_next(dir.path()).is_err(), "there is no next key");
        assert!(ClusterKey::load(dir.path()).unwrap().is_some(), "the current key is kept");
        std::fs::write(dir.path().join(NEXT_FILE), "12").unwrap();
        assert!(ClusterKey::next(dir.path()).is_err(), "an invalid key file is not overwritten");
    }

    #[test]
    fn key_file_is_private_and_debug_is_redacted() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(ClusterKey::load(dir.path()).unwrap(), None);
        let key = ClusterKey::create().unwrap();
        key.save(dir.path()).unwrap();
        assert_eq!(ClusterKey::load(dir.path()).unwrap(), Some(key.clone()));
        assert_eq!(format!("{key:?}"), "ClusterKey(..)");
        let path = dir.path().join(ClusterKey::FILE);
        std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o640))
            .unwrap();
        let error = ClusterKey::load(dir.path()).unwrap_err().to_string();
        assert!(error.contains("chmod 600"), "{error}");
        std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600))
            .unwrap();
        std::fs::write(&path, "0f").unwrap();
        let error = ClusterKey::load(dir.path()).unwrap_err().to_string();
        assert!(error.contains("64 hexadecimal digits"), "{error}");
    }

    #[test]
    fn rotations_keep_every_old_key() {
        let dir = tempfile::tempdir().unwrap();
        let mut ids = Vec::new();
        for _ in 0..4 {
            ids.push(ClusterKey::next(dir.path()).unwrap().id());
            ClusterKey::activate_next(dir.path()).unwrap();
        }
        assert_eq!(ClusterKey::read(&dir.path().join(OLD_FILE)).unwrap().id(), ids[2]);
        let mut kept = Vec::from_iter(ClusterKey::all_in(dir.path()).iter().map(ClusterKey::id));
        kept.sort();
        ids.sort();
        assert_eq!(kept, ids);
    }
}
