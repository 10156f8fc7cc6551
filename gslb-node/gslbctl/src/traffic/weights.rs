//! The `gslbctl weights` command.

use crate::print::{Table, ago};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::{RuntimeWeightLine, WeightLine, WeightsReply};

/// List runtime weights and the revision that set each.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gslbctl weights\n  gslbctl weights --json | jq '.weights[] | .region, .changed'"
)]
pub struct Weights {
    #[command(flatten)]
    read: Read,
}

impl Weights {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: WeightsReply = session.client()?.get("/v1/weights", &self.read.params()).await?;
        session.output.show(&reply, |o| {
            let headings = ["REGION", "POOL", "WEIGHT", "FILE", "SET AT", "SINCE", "WHO"];
            let mut table = Table::new(&headings)
                .optional(&["SET AT"])
                .if_empty("no runtime weights; the declared weights apply");
            for WeightLine { region, pool, declared, runtime } in &reply.weights {
                let RuntimeWeightLine { weight, actor, at_ms, changed } = runtime;
                let (pool, since) = (pool.as_deref().unwrap_or("all"), ago(*at_ms, reply.now_ms));
                table.row(&[region, &pool, weight, declared, changed, &since, actor]);
            }
            o.table(&table);
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}
