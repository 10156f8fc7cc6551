//! The output of `gslbctl health --history`.

use crate::Result;
use crate::client::Client;
use crate::print::{Cell, Output, Table, Tone, utc};
use crate::read::tell_age;
use gslb_api::{ReadParams, TurnsReply};

/// Prints the committed health transitions, with their votes and reasons.
pub(super) async fn history(client: &Client, ask: ReadParams, output: Output) -> Result<()> {
    let reply: TurnsReply = client.get("/v1/turns", &ask).await?;
    output.show(&reply, |o| {
        let heads = ["WHEN", "ENDPOINT", "NOW", "VOTES", "WHY"];
        let mut table = Table::new(&heads).spare(&["VOTES"]).or_say("no health transitions");
        for of in &reply.turns {
            let (tone, word) = if of.up { (Tone::Good, "up") } else { (Tone::Bad, "down") };
            let votes = format!("{} up, {} down", of.ups, of.downs);
            table.row(&[&utc(of.at_ms), &of.endpoint, &Cell::new(tone, word), &votes, &of.reason]);
        }
        o.table(&table);
        tell_age(o, reply.revision, &reply.read);
    })
}
