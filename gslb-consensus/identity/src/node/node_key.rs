//! A key that a node makes for itself, and its request for a certificate.

use std::fmt;
use std::path::Path;

use rcgen::{
    CertificateParams, CertificateSigningRequestParams, KeyPair, PublicKey, PublicKeyData,
};

use crate::IdentityError;
use crate::ca::issued::NodeCard;
use crate::error::{crypto, refused};
use crate::files::{PUBLIC, SECRET, make_folder, read, replace_pair, write, write_toml};
use crate::tls::node_tls::{CERTIFICATE, KEY};
use gslb_model::digest::sha256;

/// A key that a node makes for itself: it never leaves the node.
pub struct NodeKey(KeyPair);

/// What a node is told when it joins; with its own key that is its identity.
pub struct Admission {
    pub cluster: String,
    pub cluster_uuid: String,
    pub node_id: u64,
    pub name: String,
    pub ca_pem: String,
    /// Its certificate with what leads to an authority, as PEM.
    pub cert_pem: String,
}

impl NodeKey {
    pub fn create() -> Result<Self, IdentityError> {
        KeyPair::generate().map(Self).map_err(crypto)
    }

    /// The one in a folder; made and written (0600) if there is none, so that a node that is cut off
    /// while it joins asks again with the same key.
    pub fn load_or_create(dir: &Path) -> Result<Self, IdentityError> {
        let path = dir.join(KEY);
        if path.exists() {
            let key = KeyPair::from_pem(&read(dir, KEY)?);
            return key.map(Self).map_err(|error| IdentityError::broken(&path, error));
        }
        make_folder(dir)?;
        let key = Self::create()?;
        write(dir, KEY, &key.0.serialize_pem(), SECRET)?;
        Ok(key)
    }

    /// The request for a certificate, as PEM: the public key, and the proof that whoever asks has
    /// the other one.
    pub fn request(&self) -> Result<String, IdentityError> {
        let request = CertificateParams::default().serialize_request(&self.0).map_err(crypto)?;
        request.pem().map_err(crypto)
    }

    pub fn replace(&self, dir: &Path, cert_pem: &str) -> Result<(), IdentityError> {
        replace_pair(dir, CERTIFICATE, cert_pem, KEY, &self.0.serialize_pem())
    }
}

/// The public key of a request, if whoever made it has the other one.
pub(crate) fn read_request(request_pem: &str) -> Result<PublicKey, IdentityError> {
    let request = CertificateSigningRequestParams::from_pem(request_pem);
    Ok(request.map_err(|error| refused(format_args!("the request: {error}")))?.public_key)
}

/// SHA-256 of the public key of a request, by which a node that asks again is known.
pub fn key_of_request(request_pem: &str) -> Result<[u8; 32], IdentityError> {
    Ok(sha256(&read_request(request_pem)?.subject_public_key_info()))
}

impl Admission {
    /// Writes the files of the identity beside the key; `identity.toml` last, which completes it.
    pub fn save(&self, dir: &Path) -> Result<(), IdentityError> {
        let card = NodeCard {
            cluster: self.cluster.clone(),
            cluster_uuid: self.cluster_uuid.clone(),
            node_id: self.node_id,
            name: self.name.clone(),
            founder: false,
            observer: false,
        };
        write(dir, "ca.pem", &self.ca_pem, PUBLIC)?;
        write(dir, CERTIFICATE, &self.cert_pem, PUBLIC)?;
        write_toml(dir, "identity.toml", "", &card)
    }
}

impl fmt::Debug for NodeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NodeKey(..)")
    }
}
