//! `gslbctl events`: health transitions, changes and warnings in the order in which they came.

use crate::client::{Client, WITHIN};
use crate::print::{Output, Tone, dated, utc};
use crate::read::Read;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::{AuditLine, AuditParams, AuditReply, ReadParams, StatusReply, TurnLine, TurnsReply};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{MissedTickBehavior, interval};

/// How often the cluster is asked while events are followed.
const ASK_EVERY: Duration = Duration::from_secs(1);

/// Past changes that are asked for.
const CHANGES: usize = 1_000;

/// Show health transitions, changes and warnings as they come.
#[derive(Debug, Args)]
#[command(after_help = "\
With --json every event is one line.

Examples:
  gslbctl events --follow
  gslbctl events --follow --json | jq 'select(.kind == \"down\")'")]
pub struct Events {
    /// Go on with new events until Ctrl-C.
    #[arg(long, short)]
    follow: bool,
    /// At most so many past events, 0 to 1000; current warnings follow them.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u16).range(0..=1000))]
    limit: u16,
    #[command(flatten)]
    read: Read,
}

/// What an event is about; programs read these words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Up,
    Down,
    Change,
    Warning,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Event {
    pub(crate) at_ms: u64,
    pub(crate) kind: Kind,
    pub(crate) what: String,
    detail: String,
}

/// How many nodes decided a transition, and what they saw.
pub(crate) fn votes(transition: &TurnLine) -> String {
    let agree = if transition.up { transition.ups } else { transition.downs };
    format!("{agree} of {} nodes: {}", transition.ups + transition.downs, transition.reason)
}

/// A change in words; one that the nodes made by themselves names nobody.
pub(crate) fn change(of: &AuditLine) -> String {
    let change = dated(&of.change);
    if of.role.is_empty() { change } else { format!("{}: {change}", of.actor) }
}

/// What the cluster says at one moment.
pub(crate) struct Look {
    /// The transitions and changes that were asked for.
    pub(crate) events: BTreeSet<Event>,
    /// What needs a look, by its words without numbers and times, which change while it stands.
    warnings: BTreeMap<String, Event>,
    pub(crate) status: StatusReply,
}

impl Events {
    /// Prints what was, and with `--follow` what comes.
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (client, output) = (session.client()?, session.output);
        let read = self.read.params();
        let mut last = look(&client, &read, CHANGES, WITHIN).await?;
        let past = last.events.iter().rev().take(self.limit.into()).collect::<Vec<_>>();
        past.into_iter().rev().try_for_each(|event| tell(event, &utc(event.at_ms), output))?;
        // Nobody knows since when.
        last.warnings
            .values()
            .try_for_each(|event| tell(event, &format!("{:<20}", "now"), output))?;
        if !self.follow {
            return Ok(());
        }
        let mut ticks = interval(ASK_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let now = match look(&client, &read, CHANGES, WITHIN).await {
                Ok(now) => now,
                // It goes on as soon as a node answers.
                Err(error @ CtlError::Unreachable(_)) => {
                    output.progress(&error.to_string());
                    continue;
                }
                Err(error) => return Err(error),
            };
            let new = now.warnings.iter().filter(|(gist, _)| !last.warnings.contains_key(*gist));
            let mut new = now.events.difference(&last.events).chain(new.map(|(_, event)| event));
            new.try_for_each(|event| tell(event, &utc(event.at_ms), output))?;
            last = now;
        }
    }
}

/// Asks for the status, all transitions that are known and so many of the latest changes.
pub(crate) async fn look(
    client: &Client,
    read: &ReadParams,
    changes: usize,
    within: Duration,
) -> Result<Look> {
    let newest = AuditParams {
        limit: Some(changes),
        consistency: read.consistency,
        ..AuditParams::default()
    };
    let (transitions, audit, status) = tokio::join!(
        client.get_within::<TurnsReply>("/v1/turns", read, within),
        client.get_within::<AuditReply>("/v1/audit", &newest, within),
        client.get_within::<StatusReply>("/v1/status", read, within),
    );
    let transitions = transitions?.turns.into_iter().map(|transition| Event {
        at_ms: transition.at_ms,
        kind: if transition.up { Kind::Up } else { Kind::Down },
        what: format!("{} is {}", transition.endpoint, if transition.up { "up" } else { "down" }),
        detail: votes(&transition),
    });
    let changes = audit?.entries.into_iter().map(|of| Event {
        at_ms: of.at_ms,
        kind: Kind::Change,
        what: change(&of),
        detail: dated(&of.reason),
    });
    let status = status?;
    let warning = |what: &String| {
        let (kind, detail) = (Kind::Warning, String::new());
        (gist(what), Event { at_ms: status.now_ms, kind, what: what.clone(), detail })
    };
    let warnings = status.warnings.iter().map(warning).collect();
    Ok(Look { events: transitions.chain(changes).collect(), warnings, status })
}

/// The words of a warning that stay the same while it stands.
pub(crate) fn gist(warning: &str) -> String {
    const TIMES: [&str; 10] =
        ["s", "second", "seconds", "minute", "minutes", "hour", "hours", "day", "days", "ago"];
    let stays = |word: &&str| !word.contains(|c: char| c.is_ascii_digit()) && !TIMES.contains(word);
    warning.split(' ').filter(stays).collect::<Vec<_>>().join(" ")
}

fn tell(event: &Event, time: &str, output: Output) -> Result<()> {
    if output.json {
        return output.json_line(event);
    }
    let tone = match event.kind {
        Kind::Up => Tone::Good,
        Kind::Down => Tone::Bad,
        Kind::Warning => Tone::Warn,
        Kind::Change => Tone::Plain,
    };
    let detail =
        if event.detail.is_empty() { String::new() } else { format!(" ({})", event.detail) };
    output.say(tone, &format!("{time}  {}{detail}", event.what));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_warning_that_only_grows_older_is_the_same() {
        let at = |time: &str| gist(&format!("region fra failed over {time} ago"));
        assert_eq!(at("59 s"), at("2 minutes"));
        assert_ne!(gist("region fra is down"), gist("region iad is down"));
    }
}
