//! The `gslbctl dnssec enable` command.

use super::{SigningArgs, key_files};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{ChangeRequest, SignZoneRequest};
use std::path::PathBuf;

/// Sign a zone, including its steered names.
#[derive(Debug, Args)]
#[command(after_help = "\
The cluster creates the key and stores it encrypted. When the unsigned answers have expired from caches, `gslbctl \
dnssec ds ZONE` prints the DS record for the parent zone.

Examples:
  gslbctl dnssec enable shop.example --reason \"CHG-1234\" --wait
  gslbctl dnssec enable shop.example --algorithm ed25519 --reason \"CHG-1234\"
  gslbctl dnssec enable shop.example --import Kshop.example.+013+52417 \\
    --reason \"CHG-1234\"")]
pub struct Enable {
    /// The zone.
    zone: String,
    /// The algorithm: ecdsap256sha256 or ed25519 [default: ecdsap256sha256].
    #[arg(long)]
    algorithm: Option<String>,
    /// Import the KSK of the current signer, so that the DS record stays valid. FILE is a pair of BIND key files (.key
    /// and .private), or a Knot PEM file.
    #[arg(long, value_name = "FILE", conflicts_with = "algorithm")]
    import: Option<PathBuf>,
    #[command(flatten)]
    signing: SigningArgs,
}

impl Enable {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { zone, algorithm, import, signing: SigningArgs { reason, override_safety, how } } =
            self;
        let imported = import.map(|path| key_files::read(&path, &zone)).transpose()?;
        let (algorithm, key) =
            imported.map_or((algorithm, None), |(algorithm, key)| (Some(algorithm), Some(key)));
        let request = SignZoneRequest { zone, algorithm, key, reason, override_safety };
        session.change(&ChangeRequest::SignZone(request), &how).await
    }
}
