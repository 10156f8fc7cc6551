//! The `gslbctl key add` command.

use super::key_file::KeyFile;
use crate::change::SettingArgs;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{Applied, ChangeRequest, KeyRequest};
use std::path::PathBuf;

/// Add a TSIG key, and print it in the format of BIND and nsupdate.
#[derive(Debug, Args)]
#[command(after_help = "\
gslbctl generates the key, and the cluster stores it encrypted. The key cannot be shown again.

The key may change only the records that --zone, --name and --type allow. It can never change steered names or the \
records in the traffic file.

Examples:
  gslbctl key add acme --zone shop.example --name '_acme-challenge.*' \\
    --type TXT > acme.key
  nsupdate -k acme.key
  gslbctl key add external-dns --zone shop.example --transfer \\
    --import external-dns.key")]
pub struct Add {
    /// The key's name.
    name: String,
    /// A zone that the key may change; repeatable. A key without zones is only for zone transfers with a secondary or
    /// primary server.
    #[arg(long = "zone", value_name = "ZONE")]
    zones: Vec<String>,
    /// A name that the key may change; `*` matches zero or more labels [default: all names].
    #[arg(long = "name", value_name = "PATTERN")]
    names: Vec<String>,
    /// A record type that the key may change [default: all types].
    #[arg(long = "type", value_name = "TYPE")]
    types: Vec<String>,
    /// Also allow transfers (AXFR) of the key's zones, for tools that compare records. These transfers omit steered
    /// names.
    #[arg(long)]
    transfer: bool,
    /// The algorithm: hmac-sha256, hmac-sha384 or hmac-sha512 [default: hmac-sha256].
    #[arg(long)]
    algorithm: Option<String>,
    /// Import the secret of an existing key from a BIND, nsupdate or Knot key file.
    #[arg(long, value_name = "FILE", conflicts_with = "algorithm")]
    import: Option<PathBuf>,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Add {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, zones, names, types, transfer, algorithm, import, setting } = self;
        let SettingArgs { reason, preview } = setting;
        let key = match &import {
            Some(path) => KeyFile::read(path, &name)?,
            None => KeyFile::create(&name, algorithm)?,
        };
        let (algorithm, secret) = (key.algorithm.clone(), key.secret.clone());
        let request = KeyRequest { name, algorithm, secret, zones, names, types, transfer, reason };
        let change = ChangeRequest::Key(request);
        if preview.plan {
            return session.plan(&change).await;
        }
        let applied: Applied = session.client()?.change(&change).await?;
        let shown = import.is_none().then(|| key.text());
        let json = serde_json::json!({ "applied": applied, "key": shown });
        if shown.is_some() {
            session.output.protect_secret();
        }
        session.output.show(&json, |o| match &shown {
            Some(text) => o.file(text),
            None => {
                o.line(&format!("{}: committed at revision {}", applied.change, applied.revision))
            }
        })
    }
}
