//! Checks the answers of every node while a site fails together with its nodes.
//!
//! ```text
//! table: layout x event x leader --> lab: nodes and servers in sites --> events: fail, wait, repair
//!                                      |
//!                                    daemon: probes, references, answers --> checks
//! ```
//!
//! The active site is fra, and the standby is iad. The name `db` has manual failback, and `www` has automatic failback.
//! The leader of `elected` is always in fra, so no node may ever answer with one of its replicas.
//! The simulation has no API, so it checks the facts that `status` reports. End-to-end tests check the texts.

mod checks;
mod daemon;
mod events;
mod lab;
mod table;

pub(crate) use table::Cell;

use crate::clock::{paused_runtime, sleep_ms};
use crate::journal::Journal;
use crate::options::Options;
use crate::panics;
use lab::Lab;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use tokio::task::JoinSet;

/// Duration of the failure, which outlasts the expiry of votes and of a node's own verdicts.
const FAILURE_MS: u64 = 70_000;
/// Time after the repair in which a wrong failback would happen.
const RECOVERY_MS: u64 = 60_000;

pub(crate) fn run(cell: Cell, options: &Options) -> Result<String, String> {
    let runtime = paused_runtime();
    let _runtime_guard = runtime.enter();
    let journal = Arc::new(Journal::new(options.trace, None));
    let outcome =
        catch_unwind(AssertUnwindSafe(|| runtime.block_on(phases(Lab::new(cell, &journal)))));
    let panics = panics::take().join("\n");
    outcome
        .ok()
        .filter(|_| panics.is_empty())
        .ok_or_else(|| format!("{panics}\n{}", journal.all_lines()))
}

async fn phases(lab: Arc<Lab>) -> String {
    let mut daemons = JoinSet::new();
    for (id, site) in lab.cell.layout.serving_nodes() {
        daemons.spawn(daemon::run(Arc::clone(&lab), id, site));
    }
    lab.form().await;
    let since_ms = events::fail(&lab).await;
    sleep_ms(FAILURE_MS).await;
    let summary = checks::during_failure(&lab, since_ms);
    let repaired_ms = lab.journal.ms();
    events::repair(&lab).await;
    sleep_ms(RECOVERY_MS).await;
    checks::after_repair(&lab, repaired_ms);
    daemons.shutdown().await;
    for node in lab.nodes.values() {
        node.crash().await;
    }
    summary
}
