//! The `gslbctl geo status` command.

use crate::print::{Output, Table, Tone, ago, now_ms};
use crate::read::{Read, tell_age};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{PlaceDataReply, RolloutLine};

/// Show which GeoIP data the nodes use, and the progress of a rollout.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  gslbctl geo status")]
pub struct Status {
    #[command(flatten)]
    read: Read,
}

impl Status {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        let reply: PlaceDataReply =
            session.client()?.get("/v1/place-data", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            tell(&reply, o);
            tell_age(o, reply.revision, &reply.read);
        })
    }
}

pub(super) fn tell(reply: &PlaceDataReply, o: Output) {
    let active = in_words(&reply.active);
    if reply.nodes.iter().any(|node| node.places.lacks_rollout) {
        o.say(Tone::Warn, &format!("rolled out, but not in use on every node: {active}"));
    } else if reply.unreachable.is_empty() {
        o.line(&format!("all nodes use {active}"));
    } else {
        o.line(&format!("the reachable nodes use {active}"));
    }
    if !reply.unreachable.is_empty() {
        o.say(
            Tone::Warn,
            &format!("unreachable, may use other data: {}", reply.unreachable.join(", ")),
        );
    }
    if let Some(next) = &reply.next {
        o.say(Tone::Warn, &format!("being rolled out: {}", in_words(next)));
    }
    o.line("");
    let mut table = Table::new(&["NODE", "PLACE DATA", "ROLLOUT"]);
    for of in reply.nodes.iter().filter(|of| !reply.unreachable.contains(&of.node)) {
        let rollout = match (&reply.next, &of.places.refused) {
            (_, Some(why)) => why.as_str(),
            (None, None) if of.places.lacks_rollout => "loading",
            (None, None) => "-",
            (Some(next), None) if of.places.next == Some(next.id) => "loaded",
            (Some(_), None) => "loading",
        };
        table.row(&[&of.node, &of.places.label, &rollout]);
    }
    o.table(&table);
}

fn in_words(of: &RolloutLine) -> String {
    if of.files.is_empty() {
        return "the files of their own configuration".to_owned();
    }
    let names: Vec<&str> = of.files.iter().map(|file| file.name.as_str()).collect();
    let why = if of.reason.is_empty() { String::new() } else { format!(": {}", of.reason) };
    format!("{}, by {} {}{why}", names.join(", "), of.by, ago(of.at_ms, now_ms()))
}
