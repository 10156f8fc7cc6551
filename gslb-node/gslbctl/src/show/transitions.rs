//! The output of `gslbctl health --history`.

use super::endpoints;
use crate::Result;
use crate::client::Client;
use crate::print::{Output, Table, utc};
use crate::read::print_staleness;
use gslb_api::operations::ListTransitions;
use gslb_api::{ReadParams, TurnsReply};
use gslb_model::limits::HEALTH_TRANSITIONS_MAX;

/// Prints the committed health transitions, with their votes and reasons.
pub(super) async fn history(client: &Client, params: ReadParams, output: Output) -> Result<()> {
    let reply: TurnsReply = client.get_with(ListTransitions, &params).await?;
    output.show(&reply, |o| {
        let headings = ["WHEN", "ENDPOINT", "NOW", "VOTES", "WHY"];
        let mut table =
            Table::new(&headings).optional(&["VOTES"]).if_empty("no health transitions");
        for transition in &reply.turns {
            let state = transition.state();
            let votes = format!("{} up, {} down", transition.ups, transition.downs);
            table.row(&[
                &utc(transition.at_ms),
                &transition.endpoint,
                &endpoints::state(state),
                &votes,
                &transition.reason,
            ]);
        }
        o.table(&table);
        print_staleness(o, reply.revision, &reply.read);
    })?;
    if reply.turns.len() >= HEALTH_TRANSITIONS_MAX {
        output.cut_note("older transitions are omitted: gslbctl events --since 7d");
    }
    Ok(())
}
