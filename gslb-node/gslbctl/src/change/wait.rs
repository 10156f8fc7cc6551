//! Waiting until the nodes serve a change.

use crate::client::Client;
use crate::error::ROLLBACK_ADVICE;
use crate::print::{Output, Tone};
use crate::values::duration;
use crate::{CtlError, Result};
use clap::Args;
use gslb_api::operations::WaitForRevision;
use gslb_api::{NodeBehind, WAIT_MS_MAX, WaitParams, WaitReply};
use gslb_model::document::units::parse_ms;
use gslb_state::Revision;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// The delay between retries while no node responds.
pub(super) const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Options for waiting until the nodes serve a change.
#[derive(Debug, Default, Args)]
#[group(skip)]
pub struct Wait {
    /// Wait until every reachable node serves the change.
    #[arg(long)]
    pub wait: bool,
    /// The time after which --wait fails with exit code 1.
    #[arg(long, value_name = "TIME", value_parser = duration, default_value = "10s")]
    pub timeout: String,
}

impl Wait {
    /// Waits until the nodes serve `revision`. Returns `None` immediately if `--wait` was not given.
    pub(crate) async fn until_served(
        &self,
        client: &Client,
        revision: Revision,
    ) -> Result<Option<WaitReply>> {
        if !self.wait {
            return Ok(None);
        }
        let (began, timeout_ms) = (Instant::now(), parse_ms(&self.timeout).unwrap_or_default());
        let timeout = Duration::from_millis(timeout_ms);
        let request = || async move {
            let before_ms = u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX);
            let left_ms = timeout_ms.saturating_sub(before_ms).min(WAIT_MS_MAX);
            let params = WaitParams { revision, timeout: format!("{left_ms}ms") };
            let request_timeout = Duration::from_millis(left_ms) + Duration::from_secs(10);
            let reply: Result<WaitReply> =
                client.call_within(WaitForRevision, &params, request_timeout).await;
            reply.map(|reply| WaitReply { waited_ms: reply.waited_ms + before_ms, ..reply })
        };
        // Nodes limit the duration of one request, so a long wait takes several requests.
        loop {
            let left = timeout.saturating_sub(began.elapsed());
            let reply = retry_until(revision, left, request).await?;
            if reply.done || left <= Duration::from_millis(WAIT_MS_MAX) {
                return Ok(Some(reply));
            }
        }
    }
}

/// Retries a request about a committed change until a node responds or `timeout` expires. The retries are needed
/// because the change itself may have crashed the node.
pub(crate) async fn retry_until<T, F: Future<Output = Result<T>>>(
    revision: Revision,
    timeout: Duration,
    request: impl Fn() -> F,
) -> Result<T> {
    let began = Instant::now();
    loop {
        let cause = match request().await {
            Err(error) if error.is_temporary() => Box::new(error),
            other => return other,
        };
        let left = timeout.saturating_sub(began.elapsed());
        if left.is_zero() {
            return Err(CtlError::Unconfirmed { revision, cause });
        }
        sleep(left.min(RETRY_DELAY)).await;
    }
}

/// Prints the result of the wait as text.
pub(crate) fn print(reply: Option<&WaitReply>, output: Output) {
    let Some(reply) = reply else { return };
    for line in lines(reply) {
        let tone = if reply.done { Tone::Plain } else { Tone::Bad };
        output.styled_line(tone, &line);
    }
}

fn lines(reply: &WaitReply) -> Vec<String> {
    let mut lines = Vec::new();
    let names = reply.serving.join(", ");
    if reply.done {
        lines.push(format!("served by {names} after {} ms", reply.waited_ms));
    } else {
        let behind = |node: &NodeBehind| match &node.served {
            Some(served) => format!("{} (serves {served})", node.name),
            None => format!("{} (no report yet)", node.name),
        };
        let behind = reply.behind.iter().map(behind).collect::<Vec<_>>().join(", ");
        lines.push(format!("not served after {} ms by {behind}", reply.waited_ms));
        if !names.is_empty() {
            lines.push(format!("served by {names}"));
        }
    }
    if !reply.silent.is_empty() {
        let silent = reply.silent.join(", ");
        lines.push(format!("unreachable for 5 s, may still give old answers: {silent}"));
    }
    if !reply.done {
        lines.push(format!(
            "the change was committed as revision {}. {ROLLBACK_ADVICE}",
            reply.revision
        ));
    }
    lines
}

/// Returns an error if the wait timed out before all nodes served the change.
pub(crate) fn check_served(reply: Option<&WaitReply>) -> Result<()> {
    if reply.is_none_or(|r| r.done) { Ok(()) } else { Err(CtlError::AlreadyReported) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::ErrorBody;

    #[test]
    fn wait_lists_lagging_and_unreachable_nodes() {
        let mut reply = WaitReply {
            done: false,
            revision: Revision { history: 1, index: 42 },
            waited_ms: 10_000,
            serving: vec!["n1".into()],
            behind: vec![NodeBehind { name: "n2".into(), served: Some("1.41".into()) }],
            silent: vec!["n3".into()],
        };
        let committed = format!("the change was committed as revision 1.42. {ROLLBACK_ADVICE}");
        let expected = [
            "not served after 10000 ms by n2 (serves 1.41)",
            "served by n1",
            "unreachable for 5 s, may still give old answers: n3",
            committed.as_str(),
        ];
        assert_eq!(lines(&reply), expected);
        assert!(check_served(Some(&reply)).is_err());
        reply.done = true;
        assert_eq!(lines(&reply)[0], "served by n1 after 10000 ms");
        assert!(check_served(Some(&reply)).is_ok() && check_served(None).is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn wait_survives_restart_and_reports_revision_on_timeout() {
        let (revision, timeout) = (Revision { history: 1, index: 42 }, Duration::from_secs(10));
        let down_for = |seconds| {
            let back = Instant::now() + Duration::from_secs(seconds);
            let down = || CtlError::Unreachable(vec![("n1".into(), crate::ConnectError::TimedOut)]);
            move || std::future::ready((Instant::now() >= back).ok_or_else(down))
        };
        assert!(retry_until(revision, timeout, down_for(10)).await.is_ok());
        let error = retry_until(revision, timeout, down_for(11)).await.unwrap_err();
        let ErrorBody { code, message, .. } = error.body();
        assert_eq!((code.as_str(), error.exit_code()), ("unreachable", 1));
        assert!(message.contains("committed as revision 1.42"), "{message}");
        assert!(message.contains("gslbctl undo"), "{message}");
    }
}
