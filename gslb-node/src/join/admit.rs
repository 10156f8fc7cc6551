//! Exchanges a join token for a node identity, and writes the identity directory.

use super::error::JoinError;
use super::request_join::request_join;
use crate::config;
use geo::Continent;
use gslb_api::JoinReply;
use gslb_identity::{
    Admission, ClusterKey, DNS_PORT, Identity, NodeKey, Starter, TokenFile, save_members,
    starter_file,
};
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

/// The destination of a joining node's files.
pub enum Place {
    /// An existing `node.toml`, which names the identity directory.
    File(PathBuf),
    /// One directory for all files. A `node.toml` is created in it if there is none.
    Directory(PathBuf, Option<Continent>),
}

impl Place {
    fn file(&self) -> PathBuf {
        match self {
            Self::File(file) => file.clone(),
            Self::Directory(dir, _) => dir.join("node.toml"),
        }
    }

    fn identity_dir(&self) -> Result<PathBuf, JoinError> {
        let file = self.file();
        match self {
            Self::Directory(dir, _) if !file.exists() => Ok(dir.clone()),
            _ => config::load(&file).map(|config| config.identity).map_err(JoinError::Config),
        }
    }
}

/// Joins the cluster that issued the token, unless the node has already joined. Returns the path of its `node.toml`.
///
/// # Errors
/// Returns the reason why the node cannot join, with a remedy. Files written before the error are reused by the next
/// attempt.
pub async fn join(address: &str, token: &Path, destination: &Place) -> Result<PathBuf, JoinError> {
    let dir = destination.identity_dir()?;
    if dir.join("identity.toml").exists() {
        // The node has already joined, so the token file may be gone. If it still exists, check that it matches this
        // node and cluster.
        let identity = Identity::load(&dir)?;
        if let Ok(token) = TokenFile::load(token) {
            check_token_matches(&token, &identity.cluster_uuid, &identity.name)?;
        }
        return Ok(destination.file());
    }
    let token = TokenFile::load(token).map_err(JoinError::Token)?;
    let key = NodeKey::load_or_create(&dir)?;
    let mut addresses = vec![address.to_owned()];
    addresses.extend(token.members.iter().filter(|member| *member != address).cloned());
    let reply = request_join(&token, &addresses, &key.request()?).await?;
    check_token_matches(&token, &reply.cluster_uuid, &reply.name)?;
    if let Place::Directory(_, continent) = destination {
        let text = starter_file(Starter {
            name: &reply.name,
            raft: &reply.raft,
            api: &reply.api,
            dns_port: DNS_PORT,
            // Listen on all addresses if the advertised address is not local, as in most clouds, where it is translated
            // by NAT.
            listen: config::is_elsewhere(&reply.api).then_some(Ipv4Addr::UNSPECIFIED.into()),
            timers: Some(reply.timers.as_str()),
            upstreams: &[],
            site: None,
            continent: continent.map(Continent::as_str),
            witness: reply.witness,
        });
        write_new(&destination.file(), &text)
            .map_err(|e| JoinError::File(format!("{}: {e}", destination.file().display())))?;
    }
    save_identity(&dir, reply)?;
    Ok(destination.file())
}

/// Writes the identity files. `identity.toml`, which marks the identity as complete, is written last.
fn save_identity(dir: &Path, reply: JoinReply) -> Result<(), JoinError> {
    let key = ClusterKey::from_hex(&reply.cluster_key);
    let key =
        key.ok_or_else(|| JoinError::Refused("the reply contains no cluster key".to_owned()))?;
    key.save(dir)?;
    save_members(&reply.members, dir)?;
    let admission = Admission {
        cluster: reply.cluster,
        cluster_uuid: reply.cluster_uuid,
        node_id: reply.node_id,
        name: reply.name,
        witness: reply.witness,
        ca_pem: reply.authorities,
        cert_pem: reply.certificate,
    };
    admission.save(dir)?;
    Identity::load(dir).map(drop).map_err(JoinError::Identity)
}

fn check_token_matches(token: &TokenFile, cluster_uuid: &str, node: &str) -> Result<(), JoinError> {
    if token.cluster_uuid != cluster_uuid {
        let message =
            format!("it is for cluster {}, but this node belongs to another one", token.cluster);
        return Err(JoinError::Token(message));
    }
    if token.node != node {
        return Err(JoinError::Token(format!("it is for node {}, not for {node}", token.node)));
    }
    Ok(())
}

fn write_new(path: &Path, text: &str) -> io::Result<()> {
    if let Some(dir) = path.parent() {
        fs::create_dir_all(dir)?;
    }
    match OpenOptions::new().write(true).create_new(true).open(path) {
        Ok(mut file) => file.write_all(text.as_bytes()).and_then(|()| file.sync_all()),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
    }
}
