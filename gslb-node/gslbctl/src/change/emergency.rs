//! The result of a change that was made without a quorum, with `--emergency`.

use super::wait::{RETRY_DELAY, Wait};
use super::{ChangeOutput, print_outcome};
use crate::client::Client;
use crate::print::{Tone, format_timestamps};
use crate::{CtlError, Result, Session};
use gslb_api::operations::{GetEmergencyDelivery, Operation};
use gslb_api::{Applied, EmergencyDelivery, NodeBehind, WaitReply};
use gslb_model::document::units::parse_ms;
use std::time::Duration;
use tokio::time::{Instant, sleep};

impl Session {
    /// Prints the result of an emergency change. With `--wait`, first waits until every reachable node serves the
    /// change, and returns an error if the wait times out.
    pub(super) async fn finish_emergency(
        &self,
        client: &Client,
        applied: Applied,
        mut delivery: EmergencyDelivery,
        wait: &Wait,
    ) -> Result<()> {
        let began = Instant::now();
        let timeout = Duration::from_millis(parse_ms(&wait.timeout).unwrap_or_default());
        while wait.wait && !delivery.behind.is_empty() && began.elapsed() < timeout {
            sleep(RETRY_DELAY).await;
            // The change is stored, so a failed request must not be reported as a failed change.
            let left = timeout.saturating_sub(began.elapsed()).max(RETRY_DELAY);
            let target = GetEmergencyDelivery.at(&delivery.id);
            delivery = client.call_within(target, &(), left).await.unwrap_or(delivery);
        }
        let waited = wait.wait.then(|| wait_reply(&applied, &delivery, began.elapsed()));
        let applied = Applied { emergency: Some(delivery.clone()), ..applied };
        let is_late = waited.as_ref().is_some_and(|reply| !reply.done);
        self.output.show(&ChangeOutput { applied: &applied, wait: waited.as_ref() }, |o| {
            let outcome = format!(
                "{}: emergency change {}, to be committed when the quorum returns",
                format_timestamps(&applied.change),
                delivery.id
            );
            print_outcome(&applied, &outcome, o);
            let tone = if is_late { Tone::Bad } else { Tone::Plain };
            delivery.describe().iter().for_each(|line| o.styled_line(tone, line));
        })?;
        if is_late { Err(CtlError::AlreadyReported) } else { Ok(()) }
    }
}

/// Converts a delivery to the `wait` object of the JSON output, so that scripts read it as for any other change.
fn wait_reply(applied: &Applied, delivery: &EmergencyDelivery, waited: Duration) -> WaitReply {
    let behind = |name: &String| NodeBehind { name: name.clone(), served: None };
    WaitReply {
        done: delivery.behind.is_empty(),
        revision: applied.revision,
        waited_ms: u64::try_from(waited.as_millis()).unwrap_or(u64::MAX),
        serving: delivery.serving.clone(),
        behind: delivery.behind.keys().map(behind).collect(),
        silent: delivery.unreachable.clone(),
    }
}

#[cfg(test)]
mod tests {
    use crate::cli::Cli;
    use clap::Parser;

    #[test]
    fn emergency_needs_a_reason_and_excludes_permanent() {
        let parses = |line: &str| {
            let words = ["gslbctl"].into_iter().chain(line.split(' ')).chain(["--emergency"]);
            Cli::try_parse_from(words).is_ok()
        };
        for command in [
            "drain fra --for 1h",
            "drain fra --clear",
            "force fra down --for 1h",
            "set-weight fra 0 --for 1h",
            "set-weight fra --clear",
            "clear 192.0.2.0/24",
        ] {
            assert!(parses(&format!("{command} --reason INC-1")), "{command}");
            assert!(!parses(command), "{command}");
        }
        assert!(!parses("drain fra --permanent --reason INC-1"));
    }
}
