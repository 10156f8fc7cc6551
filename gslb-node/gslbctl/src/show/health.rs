//! The `gslbctl health` command.

use super::endpoints::HealthView;
use super::transitions::history;
use super::watch::Watch;
use crate::client::Client;
use crate::print::Output;
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::builder::PossibleValue;
use clap::{Args, ValueEnum};
use gslb_api::operations::GetHealth;
use gslb_api::{HealthParams, HealthReply};
use gslb_model::AppId;

/// Show the state of every endpoint and the reason, with problems first.
#[derive(Debug, Args)]
#[command(after_help = "\
The LATENCY column shows the average response time, as measured by the slowest node. --wide adds a column with the \
result of each node.

Examples:
  gslbctl health
  gslbctl health --state down --watch=5s
  gslbctl health --region fra --pool web,api
  gslbctl health --history
  gslbctl health --json | jq '.endpoints[] | select(.state != \"up\")'")]
pub struct Health {
    /// List every probe measurement, for each node. LIMIT is the time above which a probe is slow.
    #[arg(long, conflicts_with = "history")]
    probes: bool,
    /// List health transitions and their reasons, newest first.
    #[arg(long, conflicts_with_all = ["region", "pool", "app", "state"])]
    history: bool,
    #[command(flatten)]
    only: Only,
    #[command(flatten)]
    read: Read,
    #[command(flatten)]
    watch: Watch,
}

impl Health {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let client = session.client()?;
        self.watch.run(session.output, async |o| self.once(&client, o).await).await
    }

    async fn once(&self, client: &Client, output: Output) -> Result<()> {
        if self.history {
            return history(client, self.read.params(), output).await;
        }
        let Only { region, pool, app, state } = &self.only;
        // The API uses the same state names as the command line.
        let words: Vec<PossibleValue> =
            state.iter().filter_map(ValueEnum::to_possible_value).collect();
        let params = HealthParams {
            consistency: self.read.params().consistency,
            probes: true,
            region: region.join(","),
            pool: pool.join(","),
            app: app.clone(),
            state: words.iter().map(PossibleValue::get_name).collect::<Vec<_>>().join(","),
        };
        let reply: HealthReply = client.get_with(GetHealth, &params).await?;
        output.show(&reply, |o| {
            let view = HealthView::new(&reply);
            if self.probes {
                o.table(&view.probe_table());
            } else {
                view.print(o, params.has_filter());
            }
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

/// Options that filter the endpoints; they also apply to --json.
#[derive(Debug, Args)]
struct Only {
    /// Show only the endpoints of this region; repeatable, or as `fra,iad`.
    #[arg(long, value_name = "REGION", value_delimiter = ',')]
    region: Vec<String>,
    /// Show only the endpoints of this pool; repeatable.
    #[arg(long, value_name = "POOL", value_delimiter = ',')]
    pool: Vec<String>,
    /// Show only the endpoints of this app.
    #[arg(long)]
    app: Option<AppId>,
    /// Show only the endpoints in this state; repeatable.
    #[arg(long, value_enum, ignore_case = true, value_delimiter = ',')]
    state: Vec<StateArg>,
}

/// An endpoint state, as a value of `--state`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum StateArg {
    /// Included in answers.
    Up,
    /// Up, but with errors, slow or in its cooldown.
    Degraded,
    /// Failing its health checks, whether or not it is still in answers.
    Down,
    /// Failing its health checks, but still in answers.
    Failing,
    /// Not checked yet.
    Unknown,
    /// Drained by an operator or a drill.
    Drained,
    /// Forced down by an operator.
    ForcedDown,
}
