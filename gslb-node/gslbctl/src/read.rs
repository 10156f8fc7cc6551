//! The `--consistency` option of read commands, and the staleness note under their output.

use crate::print::{Output, Tone, span};
use clap::{Args, ValueEnum};
use gslb_api::SettingsParams;
use gslb_api::{Consistency, ReadLabel, ReadParams};
use gslb_model::AppId;
use gslb_state::Revision;

#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct Read {
    /// How current the data must be. `linearizable` fails without a quorum.
    #[arg(long, value_enum, ignore_case = true, default_value = "local")]
    consistency: ReadFrom,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ReadFrom {
    /// Read the contacted node's own state; always available, but may be stale.
    Local,
    /// Include every change accepted before the request; fails without a quorum.
    Linearizable,
}

impl Read {
    pub(crate) fn params(self) -> ReadParams {
        let consistency = match self.consistency {
            ReadFrom::Local => Consistency::Local,
            ReadFrom::Linearizable => Consistency::Linearizable,
        };
        ReadParams { consistency }
    }
}

/// The options of a list of runtime settings.
#[derive(Clone, Debug, Args)]
#[group(skip)]
pub(crate) struct ReadSettings {
    /// Show only what affects this app.
    #[arg(long)]
    pub(crate) app: Option<AppId>,
    #[command(flatten)]
    read: Read,
}

impl ReadSettings {
    pub(crate) fn params(&self) -> SettingsParams {
        SettingsParams { consistency: self.read.params().consistency, app: self.app.clone() }
    }
}

/// The age, in ms, above which a result is reported as stale.
const STALE_AFTER_MS: u64 = 10_000;

pub(crate) fn is_stale(read: &ReadLabel) -> bool {
    read.age_ms.is_none_or(|age| age > STALE_AFTER_MS)
}

/// Prints a warning below a result if the result is stale. With `--wide`, always prints the result's revision and age
/// instead.
pub(crate) fn print_staleness(o: Output, revision: Revision, read: &ReadLabel) {
    match read.consistency {
        _ if o.wide() => o.paragraph(Tone::Faint, &label(revision, read)),
        Consistency::Local if is_stale(read) => {
            let since = read
                .age_ms
                .map_or_else(|| "since it started".to_owned(), |age| format!("for {}", span(age)));
            let message = "the node that answered has had no quorum";
            o.paragraph(Tone::Warn, &format!("! {message} {since}: this may be outdated"));
        }
        Consistency::Local | Consistency::Linearizable => {}
    }
    if let Some(age) = read.measured_ms_ago {
        o.paragraph(Tone::Faint, &format!("rates and node reports are {} old", span(age)));
    }
}

fn label(revision: Revision, read: &ReadLabel) -> String {
    match (read.consistency, read.age_ms) {
        (Consistency::Linearizable, _) => {
            format!(
                "revision {revision}, linearizable: includes every change accepted before your request"
            )
        }
        (Consistency::Local, Some(age)) => {
            format!("revision {revision}, local: at most {} old", span(age))
        }
        (Consistency::Local, None) => {
            format!("revision {revision}, local: the node has had no quorum since it started")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_stale_results_get_a_warning() {
        let printed = |consistency, age_ms| {
            let (o, page) = Output::on_page(None);
            print_staleness(o, Revision::default(), &ReadLabel::new(consistency, age_ms));
            page.take()
        };
        assert_eq!(printed(Consistency::Local, Some(STALE_AFTER_MS)), "");
        assert_eq!(printed(Consistency::Linearizable, None), "");
        assert!(printed(Consistency::Local, Some(90_000)).contains("no quorum for 1m 30s"));
        assert!(printed(Consistency::Local, None).contains("no quorum since it started"));
    }

    #[test]
    fn label_shows_revision_consistency_and_age() {
        let line = |consistency, age_ms| {
            label("1.42".parse().unwrap(), &ReadLabel::new(consistency, age_ms))
        };
        let linearizable = line(Consistency::Linearizable, Some(3));
        assert!(linearizable.starts_with("revision 1.42, linearizable"), "{linearizable}");
        let local = line(Consistency::Local, Some(90_000));
        assert!(local.contains("local: at most 90 s old") || local.contains("1m"), "{local}");
        assert!(line(Consistency::Local, None).contains("no quorum since"));
    }
}
