//! Roles and their zone and region limits, shared by the user and token commands.

use crate::change::{Preview, SettingArgs, Wait, print_applied, print_wait};
use crate::client::Client;
use crate::{Result, Session};
use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use gslb_api::{Applied, ChangeRequest, GrantShape, WaitReply};

/// Returns a case-insensitive parser for role names.
fn role() -> impl TypedValueParser<Value = String> {
    PossibleValuesParser::new(["reporter", "viewer", "operator", "admin"])
        .map(|role| role.to_lowercase())
}

#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct GrantArgs {
    /// The role of the user or token. A `reporter` sends only RTTs and heartbeats.
    #[arg(long, ignore_case = true, value_parser = role())]
    pub role: String,
    /// Limit an operator to this zone; repeatable.
    #[arg(long, value_name = "ZONE")]
    pub zone: Vec<String>,
    /// Limit an operator or reporter to this region; repeatable.
    #[arg(long, value_name = "REGION")]
    pub region: Vec<String>,
    /// Limit an operator to this app; repeatable.
    #[arg(long, value_name = "APP")]
    pub app: Vec<String>,
    /// Let the operator add this new name to its apps; `*.shop.example` covers all names below. Repeatable.
    #[arg(long = "name", value_name = "PATTERN", requires = "app")]
    pub patterns: Vec<String>,
    #[command(flatten)]
    pub setting: SettingArgs,
}

impl GrantArgs {
    /// Splits the arguments into the grant for the API request and the common settings arguments.
    pub(crate) fn into_parts(self) -> (GrantShape, SettingArgs) {
        let Self { role, zone: zones, region: regions, app: apps, patterns: names, setting } = self;
        (GrantShape { role, zones, regions, apps, names }, setting)
    }
}

/// Formats a grant for display, such as "operator of region fra".
pub(crate) fn describe_grant(grant: &GrantShape) -> String {
    let limits = [
        ("zone", &grant.zones),
        ("region", &grant.regions),
        ("app", &grant.apps),
        ("name", &grant.names),
    ];
    let parts = limits
        .into_iter()
        .flat_map(|(kind, all)| all.iter().map(move |one| format!("{kind} {one}")));
    let parts = Vec::from_iter(parts);
    if parts.is_empty() {
        return grant.role.clone();
    }
    format!("{} of {}", grant.role, parts.join(", "))
}

/// Applies a change of permissions and waits until the nodes have applied it. With `--plan`, only previews the change.
pub(crate) async fn set_rights(
    session: &Session,
    change: &ChangeRequest,
    preview: Preview,
) -> Result<()> {
    if preview.plan {
        return session.plan(change).await;
    }
    let client = session.client()?;
    let applied: Applied = client.change(change).await?;
    let waited = wait_for_all_nodes(&client, &applied).await?;
    session.output.show(&applied, |o| {
        print_applied(&applied, o);
        print_wait(waited.as_ref(), o);
    })
}

/// Waits until all reachable nodes serve the change, because a new user or token may be used on any node.
pub(super) async fn wait_for_all_nodes(
    client: &Client,
    applied: &Applied,
) -> Result<Option<WaitReply>> {
    let wait = Wait { wait: true, timeout: "10s".to_owned() };
    wait.until_served(client, applied.revision).await
}
