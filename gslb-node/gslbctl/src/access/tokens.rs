//! The `gslbctl token` commands.

use super::grant::{GrantArgs, describe_grant, set_rights, wait_for_all_nodes};
use crate::change::{SettingArgs, print_applied, print_wait};
use crate::context::FILE_NAME;
use crate::print::{Table, ago, utc};
use crate::read::{Read, print_staleness};
use crate::values::duration;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::ListTokens;
use gslb_api::{Applied, ChangeRequest, NewToken, RemoveTokenRequest, TokensReply};
use gslb_identity::token;
use gslb_model::digest::hex;
use std::path::PathBuf;

commands! {
    /// Manage bearer tokens for scripts and tools that call the API.
    pub enum TokenCommand {
        Add(Add),
        List(List),
        Remove(Remove),
    }
}

/// Create an API token, and print it once or save it with --out.
#[derive(Debug, Args)]
#[command(after_help = "\
A token consists of 256 random bits. The cluster stores only its SHA-256 hash, so the token cannot be shown again. \
Keep the token secret: anyone who has it gets its permissions.

Examples:
  gslbctl token add ci --role operator --zone shop.example --for 90d --out ci
  gslbctl --context ci/ctl.toml whoami
  gslbctl token add graphs --role viewer  # prints the token
  curl --cacert prod/ca.pem -H \"authorization: Bearer $TOKEN\" \\
    https://10.0.0.1:8053/v1/status")]
pub struct Add {
    /// The token's name: lower-case letters, digits and hyphens.
    name: String,
    #[command(flatten)]
    grant: GrantArgs,
    /// The token's lifetime, such as 12h or 90d [default: until the token is removed].
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    lasts: Option<String>,
    /// Create this directory, with the token, ca.pem and a context file.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

impl Add {
    async fn run(self, session: &Session) -> Result<()> {
        let no_randomness =
            || CtlError::File("the operating system returned no random bytes".to_owned());
        let secret = token::generate(&self.name).ok_or_else(no_randomness)?;
        let (grant, SettingArgs { reason, preview }) = self.grant.into_parts();
        let sha256 = hex(&token::sha256(&secret));
        let (name, lifetime) = (self.name, self.lasts);
        let change =
            ChangeRequest::Token(NewToken { name, sha256, grant, lasts: lifetime, reason });
        if preview.plan {
            return session.plan(&change).await;
        }
        let (context, client) = session.connect()?;
        // Write the directory before registering the token, so that a failed write cannot lose a valid secret.
        if let Some(out) = &self.out {
            context.for_token(out, &secret)?;
        }
        let applied: Applied = client.change(&change).await?;
        let shown = if self.out.is_none() { Some(&secret) } else { None };
        if shown.is_some() {
            session.output.protect_secret();
        }
        // Ignore errors while waiting: the secret must be printed in any case.
        let waited = wait_for_all_nodes(&client, &applied).await.unwrap_or_default();
        let json = serde_json::json!({ "applied": applied, "token": shown, "out": self.out });
        session.output.show(&json, |o| {
            print_applied(&applied, o);
            print_wait(waited.as_ref(), o);
            match &self.out {
                Some(out) => {
                    let context = out.join(FILE_NAME);
                    o.line(&format!("the token is in {}; keep it secret", out.display()));
                    o.line(&format!("  gslbctl --context {} whoami", context.display()));
                }
                None => {
                    o.line("keep this token secret; it is not shown again:");
                    o.line(&format!("  {secret}"));
                }
            }
        })
    }
}

/// Revoke a token.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl token remove ci --reason \"leaked, INC-9\"")]
pub struct Remove {
    /// The token's name.
    name: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    async fn run(self, session: &Session) -> Result<()> {
        let Self { name, setting: SettingArgs { reason, preview } } = self;
        let change = ChangeRequest::RemoveToken(RemoveTokenRequest { name, reason });
        set_rights(session, &change, preview).await
    }
}

/// List the tokens, without their secrets.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gslbctl token list
  gslbctl token list --json | jq '.tokens[] | select(.expires_ms == null)'")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    async fn run(self, session: &Session) -> Result<()> {
        let reply: TokensReply =
            session.client()?.get_with(ListTokens, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let heads = ["TOKEN", "ROLE", "ENDS", "MADE", "BY"];
            let mut table = Table::new(&heads).if_empty("no tokens");
            for token in &reply.tokens {
                let ends = token.expires_ms.map_or_else(|| "until removed".to_owned(), utc);
                let created = ago(token.at_ms, reply.time_ms);
                table.row(&[
                    &token.name,
                    &describe_grant(&token.grant),
                    &ends,
                    &created,
                    &token.by,
                ]);
            }
            o.table(&table);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}
