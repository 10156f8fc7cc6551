//! Initializes logging.

use super::log_queue::LogQueue;
use gslb_model::text::sanitize;
use std::backtrace::{Backtrace, BacktraceStatus};
use std::fmt;
use std::io::{IsTerminal, Write as _, stderr};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::RecordFields;
use tracing_subscriber::fmt::format::{DefaultFields, FormatFields, Writer};

/// The environment variable that overrides the log filter of the configuration file.
const FILTER_VARIABLE: &str = "GSLB_LOG";

/// Default directives that precede every filter, which may override them. hickory warns about each malformed query, so
/// anyone on the Internet could fill the log. openraft logs each failed call to an unreachable node, which this node
/// logs only once.
const QUIET_LIBRARIES: &str = "hickory_proto=error,openraft=off";

/// How long an exit waits for the last lines.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

static QUEUE: OnceLock<Arc<LogQueue>> = OnceLock::new();

/// Sends events to standard error: coloured lines on a terminal, plain lines elsewhere, or JSON.
///
/// `filter` selects the events, for example `info,gslb_node::probe=debug`. `GSLB_LOG` overrides it.
///
/// # Errors
/// Fails if the filter is invalid, or logging has already been started.
pub fn start_log(filter: &str, json: bool) -> Result<(), String> {
    let from_env = std::env::var(FILTER_VARIABLE).ok();
    let filter = parse_filter(from_env.as_deref().unwrap_or(filter))?;
    let queue = LogQueue::start(stderr()).map_err(|it| format!("cannot start logging: {it}"))?;
    let queue = Arc::clone(QUEUE.get_or_init(|| queue));
    std::panic::set_hook(Box::new(|panic| {
        let (thread, trace) = (std::thread::current(), Backtrace::capture());
        let trace = (trace.status() == BacktraceStatus::Captured).then(|| format!("\n{trace}"));
        let name = thread.name().unwrap_or_default();
        print_error(format_args!("thread '{name}' {panic}{}", trace.unwrap_or_default()));
    }));
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(queue);
    let started = if json {
        builder.json().flatten_event(true).try_init()
    } else {
        builder.with_ansi(stderr().is_terminal()).with_target(false).fmt_fields(OneLine).try_init()
    };
    started.map_err(|error| format!("cannot start logging: {error}"))
}

/// Writes a line to standard error after the lines of the log, and waits briefly for them, because the process may exit.
pub(crate) fn print_error(text: impl fmt::Display) {
    let line = format!("{text}\n");
    match QUEUE.get() {
        Some(queue) => queue.push(line.as_bytes()),
        None => _ = stderr().write_all(line.as_bytes()),
    }
    flush_log();
}

pub(crate) fn flush_log() {
    QUEUE.get().inspect(|queue| queue.flush(FLUSH_TIMEOUT));
}

pub(crate) fn dropped_log_lines() -> u64 {
    QUEUE.get().map_or(0, |queue| queue.dropped())
}

/// Formats the fields of an event on one line, so that a reason or a peer's message cannot forge another event.
struct OneLine;

impl<'w> FormatFields<'w> for OneLine {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'w>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&sanitize(&text, &[]))
    }
}

fn parse_filter(directives: &str) -> Result<EnvFilter, String> {
    let filter = EnvFilter::try_new(format!("{QUIET_LIBRARIES},{directives}"));
    filter.map_err(|error| format!("invalid {FILTER_VARIABLE}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the test messages from this crate and from two libraries that pass `filter`.
    fn logged(filter: &str) -> String {
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = tracing_subscriber::fmt()
            .with_env_filter(parse_filter(filter).unwrap())
            .with_writer(file.reopen().unwrap());
        tracing::subscriber::with_default(log.finish(), || {
            tracing::info!("own");
            tracing::error!(target: "openraft::network", "a call failed");
            tracing::warn!(target: "hickory_proto::op", "a malformed query");
        });
        let words = ["own", "a call failed", "a malformed query"];
        let text = std::fs::read_to_string(file.path()).unwrap();
        words.into_iter().filter(|word| text.contains(word)).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn an_event_is_always_one_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let log = tracing_subscriber::fmt().fmt_fields(OneLine).with_writer(file.reopen().unwrap());
        let reason = "a\nERROR b\u{202e}";
        tracing::subscriber::with_default(log.finish(), || tracing::info!(%reason, "by {reason}"));
        let text = std::fs::read_to_string(file.path()).unwrap();
        assert!(text.ends_with("by a ERROR b\\u{202e} reason=a ERROR b\\u{202e}\n"), "{text}");
    }

    #[test]
    fn noisy_libraries_are_silent_unless_named() {
        assert_eq!(logged("info"), "own");
        assert_eq!(logged("info,openraft=info"), "own, a call failed");
        assert_eq!(logged("warn,hickory_proto=warn"), "a malformed query");
    }
}
