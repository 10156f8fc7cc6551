//! The `gslbctl overrides` command.

use crate::print::{Cell, Table, Tone, ago, span};
use crate::read::{Read, tell_age};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{HealthReply, OverrideLine, OverrideWord};

/// List drains and forced states, and when they end.
#[derive(Debug, Args)]
#[command(after_help = "\
The most specific override wins: first the endpoint's, then the pool's in the region, then the \
region's. But a drain or `force down` always beats a narrower `force up`.

Examples:\n  gslbctl overrides\n  gslbctl overrides --json | jq '.[].target'")]
pub struct Overrides {
    #[command(flatten)]
    read: Read,
}

impl Overrides {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        // Fetch the whole health response, because it has the node's time. Ages based on the local clock could be
        // wrong.
        let reply: HealthReply = session.client()?.get("/v1/health", &self.read.params()).await?;
        session.output.show(&reply.overrides, |o| {
            o.table(&table(&reply.overrides, reply.now_ms));
            tell_age(o, reply.revision, &reply.read);
        })
    }
}

fn table(overrides: &[OverrideLine], now_ms: u64) -> Table {
    let heads = ["TARGET", "SAYS", "LEFT", "SINCE", "WHO", "WHY"];
    let mut table = Table::new(&heads).spare(&["SINCE"]).or_say("no overrides");
    for of in overrides {
        let (says, since) = (Cell::new(Tone::Warn, word(of.kind)), ago(of.since_ms, now_ms));
        table.row(&[&target(of), &says, &left(of, now_ms), &since, &of.owner, &of.reason]);
    }
    table
}

/// Describes the region, pool or endpoint that an override applies to.
pub(crate) fn target(of: &OverrideLine) -> String {
    match &of.pool {
        Some(pool) => format!("pool {pool} in {}", of.target),
        None => format!("{} {}", of.scope, of.target),
    }
}

pub(crate) fn word(kind: OverrideWord) -> &'static str {
    match kind {
        OverrideWord::ForceUp => "forced up",
        OverrideWord::ForceDown => "forced down",
        OverrideWord::Drain => "drained",
    }
}

/// Describes an override for use in a sentence: its kind, owner, remaining time and reason.
pub(crate) fn said(of: &OverrideLine, now_ms: u64) -> String {
    let left = left(of, now_ms);
    let ends = if of.expires_ms.is_some() { format!("{left} left") } else { left };
    // An observer receives neither owners nor reasons.
    if of.owner.is_empty() {
        return format!("{} ({ends})", word(of.kind));
    }
    format!("{} by {} ({ends}): {}", word(of.kind), of.owner, of.reason)
}

/// Formats the remaining duration of an override.
fn left(of: &OverrideLine, now_ms: u64) -> String {
    of.expires_ms.map_or_else(|| "until cleared".to_owned(), |at| span(at.saturating_sub(now_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_override_shows_how_long_it_lasts_by_agreed_time() {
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
    fn an_override_from_an_observer_has_no_owner_or_reason() {
        let drain = r#"{"scope":"region","target":"fra","kind":"drain","reason":"","owner":"",
            "since_ms":0,"expires_ms":60000,"changed":"1.41"}"#;
        assert_eq!(said(&serde_json::from_str(drain).unwrap(), 0), "drained (1m left)");
    }
}
