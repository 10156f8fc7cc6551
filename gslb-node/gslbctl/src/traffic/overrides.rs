//! The `gslbctl overrides` command.

use crate::print::{Cell, Output, Table, Tone, ago, span};
use crate::read::{ReadSettings, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::HealthParams;
use gslb_api::operations::{GetHealth, ListOverrides, ListSettings};
use gslb_api::{HealthReply, OverrideLine, OverrideWord, SettingsReply};
use gslb_model::percent::format_per_mille;

/// List the overrides (drains and forced states), and when they end.
#[derive(Debug, Args)]
#[command(after_help = "\
If several overrides apply to an endpoint, the most specific one wins: first the endpoint's own, then that of its \
pool in the region, then that of the region. However, a drain or `force down` always wins over a more specific \
`force up`.

A target has one row for each author. It stays out until the last drain or `force down` ends.

A second table lists the error rates that `relearn` has accepted. To get them as JSON, add --accepted-errors.

Examples:
  gslbctl overrides
  gslbctl overrides --all --app shop
  gslbctl overrides --json | jq '.[].target'")]
pub struct Overrides {
    /// Also list weights, splits, shifts, drills and paused probes.
    #[arg(long)]
    all: bool,
    /// List only the error rates that `relearn` has accepted.
    #[arg(long, conflicts_with = "all")]
    accepted_errors: bool,
    #[command(flatten)]
    read: ReadSettings,
}

impl Overrides {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (client, params) = (session.client()?, self.read.params());
        if self.accepted_errors {
            let reply: SettingsReply = client.get_with(ListSettings, &params).await?;
            return session.output.show(&reply.accepted_errors, |o| {
                o.table(&accepted_table(&reply));
                print_staleness(o, reply.revision, &reply.read);
            });
        }
        if self.all {
            let reply: SettingsReply = client.get_with(ListSettings, &params).await?;
            return session.output.show(&reply.settings, |o| {
                o.table(&all_settings(&reply));
                print_accepted(o, &reply);
                print_staleness(o, reply.revision, &reply.read);
            });
        }
        // Fetch the whole health response, because it has the node's time. Ages based on the local clock could be
        // wrong.
        let health = HealthParams {
            consistency: params.consistency,
            app: params.app.clone(),
            ..HealthParams::default()
        };
        let mut reply: HealthReply = client.get_with(GetHealth, &health).await?;
        if params.app.is_some() {
            reply.overrides = client.get_with(ListOverrides, &params).await?;
        }
        if session.output.json {
            return session.output.show(&reply.overrides, |_| {});
        }

        let settings: SettingsReply = client.get_with(ListSettings, &params).await?;
        session.output.show(&reply.overrides, |o| {
            o.table(&table(&reply.overrides, reply.now_ms));
            print_accepted(o, &settings);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Prints the accepted error rates below another table, if there are any.
fn print_accepted(output: Output, reply: &SettingsReply) {
    if !reply.accepted_errors.is_empty() {
        output.line("");
        output.table(&accepted_table(reply));
    }
}

fn accepted_table(reply: &SettingsReply) -> Table {
    let headings = ["TARGET", "ACCEPTED ERRORS", "LIMIT", "LEFT", "TO END IT"];
    let mut table = Table::new(&headings).if_empty("no accepted error rates");
    for line in &reply.accepted_errors {
        let (pool, region) = (&line.pool, &line.region);
        table.row(&[
            &format!("pool {pool} in {region}"),
            &Cell::new(Tone::Warn, format_per_mille(line.errors_permille)),
            &format_per_mille(line.limit_permille),
            &time_left(Some(line.expires_ms), reply.now_ms),
            &format!("gslbctl relearn {region} --pool {pool} --clear"),
        ]);
    }
    table
}

fn all_settings(reply: &SettingsReply) -> Table {
    let headings = ["TARGET", "SETTING", "LEFT", "SET AT", "WHO", "WHY"];
    let mut table = Table::new(&headings).optional(&["SET AT"]).if_empty("no runtime settings");
    for line in &reply.settings {
        let (setting, left) = (
            Cell::new(Tone::Warn, line.description.as_str()),
            time_left(line.expires_ms, reply.now_ms),
        );
        table.row(&[
            &line.describe_target(),
            &setting,
            &left,
            &line.changed,
            &line.owner,
            &line.reason,
        ]);
    }
    table
}

fn table(overrides: &[OverrideLine], now_ms: u64) -> Table {
    let headings = ["TARGET", "SAYS", "LEFT", "SINCE", "WHO", "WHY"];
    let mut table = Table::new(&headings).optional(&["SINCE"]).if_empty("no overrides");
    for entry in &Vec::from_iter(overrides.iter().flat_map(OverrideLine::unstacked)) {
        let (kind, since) = (Cell::new(Tone::Warn, word(entry.kind)), ago(entry.since_ms, now_ms));
        table.row(&[
            &target(entry),
            &kind,
            &time_left(entry.expires_ms, now_ms),
            &since,
            &entry.owner,
            &entry.reason,
        ]);
    }
    table
}

/// Describes the region, pool or endpoint that an override applies to.
pub(crate) fn target(entry: &OverrideLine) -> String {
    match &entry.pool {
        Some(pool) => format!("pool {pool} in {}", entry.target),
        None => format!("{} {}", entry.scope, entry.target),
    }
}

pub(crate) fn word(kind: OverrideWord) -> &'static str {
    match kind {
        OverrideWord::ForceUp => "forced up",
        OverrideWord::ForceDown => "forced down",
        OverrideWord::Drain => "drained",
    }
}

/// Describes the overrides of a target for use in a sentence: the kind, owner, remaining time and reason of each.
pub(crate) fn describe_override(entry: &OverrideLine, now_ms: u64) -> String {
    Vec::from_iter(entry.unstacked().iter().map(|it| describe_one(it, now_ms))).join("; also ")
}

fn describe_one(entry: &OverrideLine, now_ms: u64) -> String {
    let left = time_left(entry.expires_ms, now_ms);
    let ends = if entry.expires_ms.is_some() { format!("{left} left") } else { left };
    // An observer receives neither owners nor reasons.
    if entry.owner.is_empty() {
        return format!("{} ({ends})", word(entry.kind));
    }
    format!("{} by {} ({ends}): {}", word(entry.kind), entry.owner, entry.reason)
}

/// Formats the remaining duration of a setting.
pub(crate) fn time_left(expires_ms: Option<u64>, now_ms: u64) -> String {
    expires_ms.map_or_else(|| "until cleared".to_owned(), |at| span(at.saturating_sub(now_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remaining_time_uses_cluster_time() {
        let drain = r#"{"scope":"region","target":"fra","kind":"drain","reason":"CHG-1","owner":"ann",
            "since_ms":60000,"expires_ms":7260000,"changed":"1.41"}"#;
        let drain: OverrideLine = serde_json::from_str(drain).unwrap();
        let permanent = OverrideLine { expires_ms: None, ..drain.clone() };
        let (scope, pool) = (gslb_api::OverrideScope::Pool, Some("web".to_owned()));
        let in_pool = OverrideLine { scope, pool, ..drain.clone() };
        let text = table(&[drain, permanent, in_pool], 120_000).render(false);
        let expected = "\
TARGET           SAYS     LEFT           SINCE   WHO  WHY
region fra       drained  1h 59m         1m ago  ann  CHG-1
region fra       drained  until cleared  1m ago  ann  CHG-1
pool web in fra  drained  1h 59m         1m ago  ann  CHG-1
";
        assert_eq!(text, expected);
    }

    #[test]
    fn stacked_overrides_are_all_listed() {
        let drain = r#"{"scope":"region","target":"fra","kind":"drain","reason":"INC-1","owner":"ann",
            "since_ms":0,"expires_ms":null,"changed":"1.41","stacked":[{"kind":"force_down","reason":"CHG-2",
            "owner":"bob","since_ms":0,"expires_ms":60000,"changed":"1.42"}]}"#;
        let drain: OverrideLine = serde_json::from_str(drain).unwrap();
        let expected =
            "drained by ann (until cleared): INC-1; also forced down by bob (1m left): CHG-2";
        assert_eq!(describe_override(&drain, 0), expected);
        let text = table(&[drain], 0).render(false);
        assert!(text.contains("ann  INC-1\nregion fra  forced down  1m"), "{text}");
    }

    #[test]
    fn override_from_observer_omits_owner_and_reason() {
        let drain = r#"{"scope":"region","target":"fra","kind":"drain","reason":"","owner":"",
            "since_ms":0,"expires_ms":60000,"changed":"1.41"}"#;
        assert_eq!(
            describe_override(&serde_json::from_str(drain).unwrap(), 0),
            "drained (1m left)"
        );
    }
}
