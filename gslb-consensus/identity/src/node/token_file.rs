//! The token file with which a new node joins the cluster.

use crate::permissions::create_new;
use gslb_model::encoding::decode_text;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::fs;
use std::io::{self, Write};
use std::path::Path;

const HEADER: &str = "\
# One-time token for a new node. Whoever has this file can join as that node: keep it secret, and delete
# it when the node runs.
#   gslb-node --join HOST:PORT --token-file FILE --dir DIR
";

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TokenFile {
    pub cluster: String,
    pub cluster_uuid: String,
    pub node: String,
    /// API addresses of existing members, as `host:port`.
    pub members: Vec<String>,
    pub token: String,
    /// The cluster's CA certificates as PEM. The token is sent only to servers with a certificate from these CAs.
    pub authority: String,
}

impl TokenFile {
    pub fn load(path: &Path) -> Result<Self, String> {
        let shown = path.display();
        let text = fs::read(path)
            .map(|bytes| decode_text(&bytes))
            .map_err(|error| format!("{shown}: {error}"))?;
        // Report a parse error without the source line, which may contain the secret.
        let read: Self = toml::from_str(&text).map_err(|error: toml::de::Error| {
            let origin = "from gslbctl node invite";
            format!("{shown} is not a token file {origin}: {}", error.message())
        })?;
        // Check that the token belongs to this node before it is sent anywhere.
        match read.token.strip_prefix("gslb_").and_then(|rest| rest.split_once('_')) {
            Some((node, _)) if node == read.node => Ok(read),
            _ => Err(format!("{shown}: its token is not for node {}", read.node)),
        }
    }

    /// Writes a new token file (mode 0600). Fails if the file exists.
    pub fn save(&self, path: &Path) -> io::Result<()> {
        let text = toml::to_string(self).map_err(io::Error::other)?;
        let mut file = create_new(path, 0o600)?;
        file.write_all(format!("{HEADER}{text}").as_bytes())?;
        file.sync_all()
    }
}

impl fmt::Debug for TokenFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TokenFile")
            .field("cluster", &self.cluster)
            .field("node", &self.node)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn token_file_is_private_and_never_overwritten() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("token");
        let file = TokenFile {
            cluster: "prod".into(),
            cluster_uuid: "0f".into(),
            node: "fra-2".into(),
            members: vec!["192.0.2.1:8053".into()],
            token: "gslb_fra-2_secret".into(),
            authority: "-----BEGIN\nx\n".into(),
        };
        file.save(&path).unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(TokenFile::load(&path), Ok(file.clone()));
        assert!(file.save(&path).is_err());
        assert!(!format!("{file:?}").contains("secret"));
        fs::write(&path, "token = \"secret\"\nx = 1\n").unwrap();
        let reason = TokenFile::load(&path).unwrap_err();
        assert!(!reason.contains("secret") && reason.contains("gslbctl node invite"), "{reason}");
        let other = TokenFile { node: "fra-3".into(), ..file };
        fs::remove_file(&path).unwrap();
        other.save(&path).unwrap();
        let reason = TokenFile::load(&path).unwrap_err();
        assert!(reason.contains("not for node fra-3") && !reason.contains("secret"), "{reason}");
    }
}
