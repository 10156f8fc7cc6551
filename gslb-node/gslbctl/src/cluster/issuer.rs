//! The `gslbctl cluster issuer` command, which replaces the key that the nodes use to sign certificates.

use super::authority;
use crate::client::Client;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::PutIssuer;
use gslb_api::{Applied, IssuerRequest};
use gslb_identity::{Authority, ClusterKey};
use gslb_model::digest::hex;
use std::path::{Path, PathBuf};

/// Replace the issuer key, with which the nodes sign node certificates.
#[derive(Debug, Args)]
#[command(after_help = "\
The nodes use the issuer key to admit nodes that join with a token, and to renew the certificates of these nodes. \
The key cannot sign user certificates.

The issuer's certificate is signed by ca.key and lasts as long as the CA. The cluster stores the key encrypted with \
cluster.key. The first `node invite` creates the first issuer key.

Examples:
  gslbctl cluster issuer --dir prod")]
pub struct Issuer {
    /// The cluster directory, which contains ca.key [default: the directory of the context file].
    #[arg(long)]
    dir: Option<PathBuf>,
    /// The reason, for the audit trail.
    #[arg(long, default_value = "", hide_default_value = true)]
    reason: String,
}

impl Issuer {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let dir = session.cluster_dir(self.dir)?;
        let applied = install_issuer(&session.client_in(&dir)?, &dir, self.reason).await?;
        session.output.show(&applied, |o| {
            o.line(&format!("{}: committed at revision {}", applied.change, applied.revision));
            o.line("The nodes use this key to sign certificates of nodes that join (gslbctl node invite).");
            o.line("ca.key is now needed only for operator certificates and for the next such key.");
        })
    }
}

/// Creates an issuing key, encrypts it with the cluster key in `dir`, and sends it to the cluster.
pub(crate) async fn install_issuer(client: &Client, dir: &Path, reason: String) -> Result<Applied> {
    let authority = authority::load(dir, "")?;
    let Some(key) = ClusterKey::load(dir)? else {
        let message = "has no cluster.key, which encrypts secrets: use the directory that gslbctl cluster init created";
        return Err(CtlError::File(format!("{} {message}", dir.display())));
    };
    seal_issuer(client, &authority, &key, None, reason).await
}

/// Creates an issuing key, encrypts it with `key`, and sends it to the cluster.
pub(super) async fn seal_issuer(
    client: &Client,
    authority: &Authority,
    key: &ClusterKey,
    next: Option<Vec<u8>>,
    reason: String,
) -> Result<Applied> {
    let issuing = authority.make_issuing_key()?;
    let sealed = hex(&issuing.seal(key)?);
    let ends_s = u64::try_from(issuing.expires_at_s()?).unwrap_or(0);
    let next_cluster_key = next.map(|bytes| hex(&bytes));
    let issuer = IssuerRequest { sealed, ends_s, next_cluster_key, reason };
    client.submit(PutIssuer, &issuer).await
}
