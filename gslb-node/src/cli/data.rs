//! The `gslb-node data verify` command.

use gslb_api::Broken;
use gslb_consensus::raft::{DataReport, FileReport, NOT_OF_RAFT, Verdict, verify_data};
use gslb_consensus::trail::Trail;
use std::fmt::Write as _;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use super::run::{CONFIGURATION, FAILED, fail};
use crate::config;

/// Exit code for a damaged file.
const STORAGE: u8 = 3;

/// Checks a data directory and prints the findings. Returns exit code 0 if all files are intact.
pub(super) fn verify(file: Option<&Path>, folder: Option<PathBuf>, json: bool) -> ExitCode {
    let folder = match (file, folder) {
        (Some(file), _) => match config::load(file) {
            Ok(config) => config.data,
            Err(faults) => return fail(faults, CONFIGURATION),
        },
        (None, Some(folder)) => folder,
        (None, None) => {
            return fail("missing argument: --config FILE or the data directory", CONFIGURATION);
        }
    };
    let report = match verify_data(&folder) {
        Ok(mut report) => {
            add_others(&folder, &mut report);
            report
        }
        Err(error) => return fail(format!("{}: {error}", folder.display()), FAILED),
    };
    let text = if json {
        serde_json::to_string_pretty(&report).map_or_else(|error| error.to_string(), |t| t + "\n")
    } else {
        told(&report)
    };
    let _ = write!(io::stdout(), "{text}");
    exit_code(&report).into()
}

/// Adds the files outside the Raft log to the report. Verifies that each record of the audit trail follows from the
/// previous one, and lists the non-essential files as skipped.
fn add_others(folder: &Path, report: &mut DataReport) {
    for name in NOT_OF_RAFT.into_iter().filter(|name| folder.join(name).exists()) {
        let (verdict, says) = match name {
            "audit" => match Trail::verify_files(&folder.join(name)) {
                Err(error) => (Verdict::Unchecked, error.to_string()),
                Ok(found) => match found.broken {
                    None => {
                        let what =
                            "records; gslbctl audit verify compares them with the other nodes";
                        (Verdict::Good, format!("{} {what}", found.records))
                    }
                    Some(Broken { number, place, why }) => {
                        (Verdict::Altered, format!("record {number} ({place}): {why}"))
                    }
                },
            },
            // The node validates these files when it reads them, and ignores damaged ones.
            "load" => (Verdict::Skipped, "the load of the last days".to_owned()),
            "places" => (Verdict::Skipped, "rolled-out GeoIP files".to_owned()),
            _ => (Verdict::Skipped, "DNSSEC signatures that were made before".to_owned()),
        };
        report.files.push(FileReport { file: name.to_owned(), verdict, says });
    }
}

fn exit_code(report: &DataReport) -> u8 {
    match () {
        () if report.has(Verdict::Damaged) => STORAGE,
        () if report.has(Verdict::Unchecked) || report.has(Verdict::Altered) => FAILED,
        () => 0,
    }
}

/// Formats the report: one line for each file, followed by a summary with advice.
fn told(report: &DataReport) -> String {
    let mut text = String::new();
    for file in &report.files {
        let word = match file.verdict {
            Verdict::Good => "ok",
            Verdict::Damaged => "DAMAGED",
            Verdict::Foreign => "foreign",
            Verdict::Unchecked => "unchecked",
            Verdict::Altered => "ALTERED",
            Verdict::Skipped => "skipped",
        };
        let _ = writeln!(text, "{word:<10} {}: {}", file.file, file.says);
    }
    let folder = report.folder.display();
    let _ = match exit_code(report) {
        0 => writeln!(text, "{folder}: intact"),
        STORAGE => writeln!(
            text,
            "{folder}: damaged, so the node will not start. Remove the node and add it again; if the \
             majority of the voters is lost, see gslbctl snapshot restore --help"
        ),
        _ if report.has(Verdict::Altered) => writeln!(
            text,
            "{folder}: the audit trail was altered. The node still starts; gslbctl audit verify shows whether \
             other nodes have an intact copy"
        ),
        _ => writeln!(text, "{folder}: not everything was checked"),
    };
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn damage_counts_for_more_than_what_was_not_looked_at() {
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
        let text = told(&report(&[Good, Damaged]));
        assert!(text.starts_with("ok         f: s\nDAMAGED    f: s\nd: damaged, "), "{text}");
    }
}
