//! The options that select a part of the stored history, for `events` and `report`.

use crate::Result;
use crate::client::Client;
use clap::Args;
use gslb_api::PeriodParams;
use gslb_api::operations::Operation;
use gslb_model::moment::parse_moment;
use gslb_model::{AppId, DnsName};
use serde::de::DeserializeOwned;
use std::time::Duration;

/// How long a node may take to read 400 days of history.
const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, Args)]
#[group(id = "period", multiple = true)]
pub(super) struct Period {
    /// The start: a duration before now such as 2h or 90d, or a time in UTC such as 2026-12-30T04:15 [default: 30 days
    /// before the end].
    #[arg(long, value_name = "TIME", value_parser = moment)]
    since: Option<String>,
    /// The end, in the same form [default: now].
    #[arg(long, value_name = "TIME", value_parser = moment)]
    until: Option<String>,
    /// Show only what concerns this steered name.
    #[arg(long)]
    name: Option<DnsName>,
    /// Show only what concerns this app.
    #[arg(long)]
    app: Option<AppId>,
}

fn moment(text: &str) -> Result<String, String> {
    parse_moment(text, 0).map(|_| text.to_owned())
}

impl Period {
    pub(super) fn is_set(&self) -> bool {
        self.since.is_some() || self.until.is_some() || self.name.is_some() || self.app.is_some()
    }

    pub(super) async fn fetch<O>(
        self,
        client: &Client,
        operation: O,
        limit: Option<usize>,
    ) -> Result<O::Reply>
    where
        O: Operation<PathValue = (), Query = PeriodParams, Body = (), Reply: DeserializeOwned>,
    {
        let Self { since, until, name, app } = self;
        let params = PeriodParams { since, until, name, app, limit, leaders: false };
        client.call_within(operation, &params, TIMEOUT).await
    }
}
