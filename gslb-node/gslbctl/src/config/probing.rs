//! The flags for the probes that precede an apply, and the display of their progress.

use crate::client::{Client, STATUS_TIMEOUT};
use crate::print::Output;
use clap::Args;
use gslb_api::operations::ListProbeRounds;
use std::time::Duration;
use tokio::time::sleep;

/// Interval at which a running apply requests the progress of its probes. A faster apply prints no progress.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Clone, Copy, Debug, Default, Args)]
#[group(skip)]
pub(super) struct ProbeArgs {
    /// With --plan or --dry-run, also probe the new and changed endpoints.
    #[arg(long, conflicts_with_all = ["no_probe", "from_revision"])]
    pub(super) probe: bool,
    /// Do not probe new and changed endpoints before the change. The audit trail records this option.
    #[arg(long)]
    pub(super) no_probe: bool,
}

/// Waits for a request that sends a configuration, and meanwhile prints the progress of its probes.
pub(super) async fn with_progress<T>(
    client: &Client,
    output: Output,
    request: impl Future<Output = T>,
) -> T {
    let mut request = Box::pin(request);
    tokio::select! {
        reply = &mut request => reply,
        () = print_progress(client, output) => request.await,
    }
}

/// Prints each new state of the probes. Returns once a request for the progress fails.
async fn print_progress(client: &Client, output: Output) {
    let mut printed = None;
    loop {
        sleep(POLL_INTERVAL).await;
        let rounds = client.call_within(ListProbeRounds, &(), STATUS_TIMEOUT);
        let Ok(mut rounds) = rounds.await else { return };
        if let Some(round) = rounds.pop().filter(|round| printed.as_ref() != Some(round)) {
            output.logged_progress(&round.to_string());
            printed = Some(round);
        }
    }
}
