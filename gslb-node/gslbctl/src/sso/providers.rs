//! The `gslbctl sso` commands.

use crate::access::grant::{GrantArgs, describe_grant, set_rights};
use crate::change::SettingArgs;
use crate::input::read_text;
use crate::print::{Table, Tone};
use crate::read::{Read, print_staleness};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::ListProviders;
use gslb_api::{
    ChangeRequest, ProviderRequest, ProviderRuleRequest, ProvidersReply, RemoveProviderRequest,
    RemoveProviderRuleRequest,
};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Add a provider for people or for workloads, or replace all its settings.
#[derive(Debug, Args)]
#[command(after_help = "\
Nobody has access until a rule matches. Register the redirect URIs http://127.0.0.1/callback for gslbctl, and \
https://CONSOLE/callback for the team console.

Examples:
  gslbctl sso add corp --issuer https://id.example --client-id gslb
  gslbctl sso add github --audience gslb \\
    --issuer https://token.actions.githubusercontent.com")]
pub struct Add {
    /// The provider's name, with which its identities start.
    name: String,
    /// The issuer URL, exactly as in the claim `iss`.
    #[arg(long, value_name = "URL")]
    issuer: String,
    /// For people: the client of `gslbctl login`, and by default of the team console.
    #[arg(
        long,
        value_name = "ID",
        required_unless_present = "audience",
        conflicts_with = "audience"
    )]
    client_id: Option<String>,
    /// A file with the secret of that client, or `-` for standard input.
    #[arg(long, value_name = "FILE", requires = "client_id")]
    client_secret_file: Option<PathBuf>,
    /// A separate client for the team console.
    #[arg(long, value_name = "ID", requires = "client_id")]
    console_client_id: Option<String>,
    /// A file with the secret of the console's client.
    #[arg(long, value_name = "FILE", requires = "console_client_id")]
    console_secret_file: Option<PathBuf>,
    /// The scopes besides `openid`; repeatable, or as `email,profile` [default: email,profile].
    #[arg(long = "scope", value_name = "SCOPE", value_delimiter = ',', requires = "client_id")]
    scopes: Vec<String>,
    /// The duration of a sign-in, at most 7d [default: 12h].
    #[arg(long, value_name = "TIME", requires = "client_id")]
    sign_in: Option<String>,
    /// For workloads: the audience that their ID tokens must have. Use one that no other service accepts.
    #[arg(long)]
    audience: Option<String>,
    /// For workloads: a JSON Web Key Set to use instead of fetching the keys.
    #[arg(long, value_name = "FILE", requires = "audience")]
    keys: Option<PathBuf>,
    /// The claim with the stable ID [default: oid for Entra ID, repository_id for GitHub, project_id for GitLab.com,
    /// otherwise sub].
    #[arg(long, value_name = "CLAIM")]
    id_claim: Option<String>,
    /// A PEM file with the CA of the provider [default: the CAs of the nodes' systems].
    #[arg(long, value_name = "FILE")]
    ca: Option<PathBuf>,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Add {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let read = |path: Option<PathBuf>| path.as_deref().map(read_text).transpose();
        let next = "Check that the provider is reachable, and has rules: gslbctl sso list";
        let request = ProviderRequest {
            name: self.name,
            issuer: self.issuer,
            client_id: self.client_id,
            client_secret: read(self.client_secret_file)?,
            console_client_id: self.console_client_id,
            console_client_secret: read(self.console_secret_file)?,
            scopes: self.scopes,
            sign_in: self.sign_in,
            audience: self.audience,
            keys: read(self.keys)?,
            id_claim: self.id_claim,
            ca: read(self.ca)?,
            reason: self.setting.reason,
        };
        session.set(&ChangeRequest::Provider(request), self.setting.preview, next).await
    }
}

/// Give a role to everyone who has certain claims, or replace such a rule.
#[derive(Debug, Args)]
#[command(after_help = "\
A rule must name a subject, group, role, repository, project or hosted domain. If several rules match, the highest role \
counts, with the apps, zones and regions of all rules that give it.

Examples:
  gslbctl sso add-rule corp admins --claim groups=dns-admins --role admin
  gslbctl sso add-rule github shop --claim repository_id=4711 \\
    --claim ref=refs/heads/main --role operator --app shop")]
pub struct AddRule {
    /// The provider's name.
    provider: String,
    /// The rule's name.
    name: String,
    /// A claim that must have or contain a value; repeatable. Dots select nested claims.
    #[arg(long = "claim", value_name = "CLAIM=VALUE", required = true, value_parser = claim)]
    claims: Vec<(String, String)>,
    #[command(flatten)]
    grant: GrantArgs,
}

fn claim(text: &str) -> Result<(String, String), &'static str> {
    let (claim, value) =
        text.split_once('=').ok_or("expected CLAIM=VALUE, such as groups=dns-admins")?;
    Ok((claim.trim().to_owned(), value.trim().to_owned()))
}

impl AddRule {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (count, claims) = (self.claims.len(), BTreeMap::from_iter(self.claims));
        if claims.len() < count {
            return Err(CtlError::Usage(
                "a rule has one value per claim: add a rule for each value".to_owned(),
            ));
        }
        let (grant, SettingArgs { reason, preview }) = self.grant.into_parts();
        let request =
            ProviderRuleRequest { provider: self.provider, name: self.name, claims, grant, reason };
        set_rights(session, &ChangeRequest::ProviderRule(request), preview).await
    }
}

/// List the providers and their rules, and check that the providers are reachable.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl sso list")]
pub struct List {
    #[command(flatten)]
    read: Read,
}

impl List {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: ProvidersReply =
            session.client()?.get_with(ListProviders, &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let mut providers =
                Table::new(&["PROVIDER", "ISSUER", "FOR", "ID CLAIM"]).if_empty("no providers");
            let mut rules =
                Table::new(&["PROVIDER", "RULE", "CLAIMS", "ROLE"]).if_empty("no rules");
            for provider in &reply.providers {
                providers.row(&[
                    &provider.name,
                    &provider.issuer,
                    &provider.settings,
                    &provider.id_claim,
                ]);
                for rule in &provider.rules {
                    let claims = Vec::from_iter(
                        rule.claims.iter().map(|(claim, value)| format!("{claim}={value}")),
                    );
                    rules.row(&[
                        &provider.name,
                        &rule.name,
                        &claims.join(", "),
                        &describe_grant(&rule.grant),
                    ]);
                }
            }
            o.table(&providers);
            o.table_below(&rules);
            for (name, problem) in
                reply.providers.iter().filter_map(|it| Some((&it.name, it.problem.as_ref()?)))
            {
                o.paragraph(Tone::Warn, &format!("cannot get the keys of {name}: {problem}"));
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Remove a provider with its rules, which ends its sign-ins.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl sso remove corp --reason CHG-1")]
pub struct Remove {
    /// The provider's name.
    name: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { name, setting: SettingArgs { reason, preview } } = self;
        set_rights(
            session,
            &ChangeRequest::RemoveProvider(RemoveProviderRequest { name, reason }),
            preview,
        )
        .await
    }
}

/// Remove a rule. Existing sign-ins lose its role at once.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl sso remove-rule corp admins --reason CHG-1")]
pub struct RemoveRule {
    /// The provider's name.
    provider: String,
    /// The rule's name.
    name: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl RemoveRule {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let Self { provider, name, setting: SettingArgs { reason, preview } } = self;
        let request = RemoveProviderRuleRequest { provider, name, reason };
        set_rights(session, &ChangeRequest::RemoveProviderRule(request), preview).await
    }
}
