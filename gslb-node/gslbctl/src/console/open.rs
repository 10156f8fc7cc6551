//! The `gslbctl console` command.

use super::serve::ConsoleSite;
use super::team;
use crate::{Result, Session};
use clap::Args;
use serde::Serialize;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

/// Open the web console, to view and change the cluster in your browser.
#[derive(Debug, Args)]
#[command(after_help = "\
By default, the console is reachable only from this machine. It uses your identity and permissions, and runs until \
you press Ctrl-C. Its URL contains a key that works only once; run the command again to get a new URL.

Examples:
  gslbctl console
  gslbctl console --no-browser --port 8080  # print the URL, for an SSH tunnel
  gslbctl console --listen 0.0.0.0:8443 --certificate console.pem \\
    --key console.key")]
pub struct OpenConsole {
    /// The port on this machine [default: any free port].
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    port: u16,
    /// The address to listen on, such as 0.0.0.0 in a container. The connection is not encrypted.
    #[arg(long, value_name = "IP", default_value = "127.0.0.1")]
    bind: IpAddr,
    /// Print the URL instead of opening a browser.
    #[arg(long)]
    no_browser: bool,
    /// Serve a team console on this address, over HTTPS; each user signs in with a token or a provider.
    #[arg(
        long,
        value_name = "IP:PORT",
        requires = "certificate",
        requires = "key",
        conflicts_with_all = ["port", "bind"]
    )]
    listen: Option<SocketAddr>,
    /// A PEM file with the certificate for --listen, followed by any intermediate certificates.
    #[arg(long, value_name = "FILE", requires = "listen")]
    certificate: Option<PathBuf>,
    /// A PEM file with the certificate's private key.
    #[arg(long, value_name = "FILE", requires = "listen")]
    key: Option<PathBuf>,
}

/// The JSON output of `gslbctl console`.
#[derive(Serialize)]
pub(super) struct Opened {
    pub(super) address: String,
}

impl OpenConsole {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let output = session.output;
        if let Some(listen) = self.listen
            && let Some((certificate, key)) = self.certificate.as_deref().zip(self.key.as_deref())
        {
            return team::serve(&session.context()?, listen, certificate, key, output).await;
        }
        let site = ConsoleSite::open(session.client()?, (self.bind, self.port).into()).await?;
        let address = site.address();
        // The address contains the key of the session.
        output.protect_secret();
        output.show(&Opened { address: address.clone() }, |o| {
            o.line(&address);
            o.line("The address works once. Ctrl-C ends the console.");
        })?;
        if !self.no_browser && open::that_detached(&address).is_err() {
            output.progress("no browser could be started: open the address yourself");
        }
        site.serve().await
    }
}
