//! The `gslb-node data verify` command.

use gslb_api::Broken;
use gslb_consensus::raft::{DataReport, FileReport, NON_RAFT_ENTRIES, Verdict, verify_data};
use gslb_consensus::trail::Trail;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use super::run::{EXIT_CONFIGURATION, EXIT_FAILED, fail};
use crate::config;

/// Exit code for a damaged file.
const EXIT_STORAGE: u8 = 3;

/// Checks a data directory and prints the findings. Returns exit code 0 if all files are intact.
pub(super) fn verify(file: Option<&Path>, dir: Option<PathBuf>, json: bool) -> ExitCode {
    let dir = match (file, dir) {
        (Some(file), _) => match config::load(file) {
            Ok(config) => config.data,
            Err(errors) => return fail(errors, EXIT_CONFIGURATION),
        },
        (None, Some(dir)) => dir,
        (None, None) => {
            return fail(
                "missing argument: --config FILE or the data directory",
                EXIT_CONFIGURATION,
            );
        }
    };
    let report = match verify_data(&dir) {
        Ok(mut report) => {
            add_non_raft_files(&dir, &mut report);
            report
        }
        Err(error) => return fail(format!("{}: {error}", dir.display()), EXIT_FAILED),
    };
    let text = if json {
        serde_json::to_string_pretty(&report).map_or_else(|error| error.to_string(), |t| t + "\n")
    } else {
        format_report(&report)
    };
    let _ = write!(io::stdout(), "{text}");
    exit_code(&report).into()
}

/// Adds the files outside the Raft log to the report. Verifies that each record of the audit trail follows from the
/// previous one, and lists the non-essential files as skipped.
fn add_non_raft_files(dir: &Path, report: &mut DataReport) {
    for name in NON_RAFT_ENTRIES.into_iter().filter(|name| dir.join(name).exists()) {
        let (verdict, says) = match name {
            "audit" => match Trail::verify_files(&dir.join(name)) {
                Err(error) => (Verdict::Unchecked, error.to_string()),
                Ok(found) => match found.broken {
                    None => {
                        let suffix =
                            "records; gslbctl audit verify compares them with the other nodes";
                        (Verdict::Good, format!("{} {suffix}", found.records))
                    }
                    Some(Broken { number, place, why: reason }) => {
                        (Verdict::Altered, format!("record {number} ({place}): {reason}"))
                    }
                },
            },
            // Skip the other files. The node either validates them when it reads them, or does not need them to start.
            "backups" => {
                (Verdict::Skipped, "backups; check them with gslbctl snapshot inspect".to_owned())
            }
            "builds" | "serving" | "serving-traffic" => (
                Verdict::Skipped,
                "data for recovery from a change that crashes the node".to_owned(),
            ),
            "discarded" => (
                Verdict::Skipped,
                "changes discarded after a takeover; check them with gslbctl snapshot inspect"
                    .to_owned(),
            ),
            "dnstap" | "queries" => (Verdict::Skipped, "logged queries".to_owned()),
            "emergency" => (Verdict::Skipped, "emergency changes".to_owned()),
            "events" => (Verdict::Skipped, "the history of incidents".to_owned()),
            "failovers" => (Verdict::Skipped, "failovers without a quorum".to_owned()),
            "load" => (Verdict::Skipped, "the load of the last days".to_owned()),
            "served-revision" => {
                (Verdict::Skipped, "the last revision that was followed from memory".to_owned())
            }
            "upgraded-from" => (Verdict::Skipped, "the format before the upgrade".to_owned()),
            "places" => (Verdict::Skipped, "rolled-out GeoIP files".to_owned()),
            _ => (Verdict::Skipped, "DNSSEC signatures that were made before".to_owned()),
        };
        report.files.push(FileReport { file: name.to_owned(), verdict, says });
    }
}

fn exit_code(report: &DataReport) -> u8 {
    match () {
        () if report.has(Verdict::Damaged) => EXIT_STORAGE,
        () if report.has(Verdict::Unchecked) || report.has(Verdict::Altered) => EXIT_FAILED,
        () => 0,
    }
}

/// Formats the report: one line for each file, followed by a summary with advice.
fn format_report(report: &DataReport) -> String {
    let mut text = String::new();
    for file in &report.files {
        let label = match file.verdict {
            Verdict::Good => "ok",
            Verdict::Damaged => "DAMAGED",
            Verdict::Foreign => "foreign",
            Verdict::Unchecked => "unchecked",
            Verdict::Altered => "ALTERED",
            Verdict::Skipped => "skipped",
        };
        let _ = writeln!(text, "{label:<10} {}: {}", file.file, file.says);
    }
    let dir = report.folder.display();
    let _ = match exit_code(report) {
        0 => writeln!(text, "{dir}: intact"),
        EXIT_STORAGE => writeln!(
            text,
            "{dir}: damaged, so the node will not start. Remove the node and add it again; if the \
             majority of the voters is lost, see gslbctl cluster take-over --help. If no member survives, \
             see gslbctl snapshot restore --help"
        ),
        _ if report.has(Verdict::Altered) => writeln!(
            text,
            "{dir}: the audit trail was altered. The node still starts; gslbctl audit verify shows whether \
             other nodes have an intact copy"
        ),
        _ => writeln!(text, "{dir}: not everything was checked"),
    };
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_features_are_not_foreign() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["backups", "builds", "dnstap", "queries", "serving", "serving-traffic"] {
            std::fs::write(dir.path().join(name), "").unwrap();
        }
        let mut report = verify_data(dir.path()).unwrap();
        add_non_raft_files(dir.path(), &mut report);
        assert!(report.has(Verdict::Skipped) && !report.has(Verdict::Foreign), "{report:?}");
    }

    #[test]
    fn damage_takes_precedence_over_unchecked_files() {
        let file = |verdict: &Verdict| {
            let (file, says) = ("f".to_owned(), "s".to_owned());
            FileReport { file, verdict: *verdict, says }
        };
        let report = |verdicts: &[Verdict]| DataReport {
            folder: PathBuf::from("d"),
            files: verdicts.iter().map(file).collect(),
        };
        use Verdict::{Damaged, Foreign, Good, Unchecked};
        for (verdicts, code) in
            [(&[Good, Foreign][..], 0), (&[Good, Unchecked], 1), (&[Damaged, Unchecked], 3)]
        {
            assert_eq!(exit_code(&report(verdicts)), code, "{verdicts:?}");
        }
        let text = format_report(&report(&[Good, Damaged]));
        assert!(text.starts_with("ok         f: s\nDAMAGED    f: s\nd: damaged, "), "{text}");
    }
}
