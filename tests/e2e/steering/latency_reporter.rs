//! Tests that `gslbctl latency report` follows the real logrotate, and reports its own failures without a terminal.

use crate::traffic;
use gslb_tests::cluster::Cluster;
use gslb_tests::process::Process;
use gslb_tests::{programs, wait};
use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

/// Number of lines that the test writes at each step.
const BATCH: usize = 10;

#[test]
fn reporter_follows_logrotate_and_warns() {
    programs::need(&["logrotate"]);
    let mut cluster = traffic::cluster(1);
    cluster.apply(&traffic::file(&[]));
    let missing = cluster.operator.attempt("latency report --region fra /missing/rtt.log", &[]);
    assert!(missing.code == 1 && missing.err.contains("cannot read /missing"), "{missing:?}");

    for (name, renames, modes) in [
        ("renamed", true, &["create 0600", "create\ncompress\ndelaycompress", "nocreate"]),
        ("copied", false, &["copytruncate", "copytruncate\ncompress", "copytruncate\ndateext"]),
    ] {
        let log = cluster.directory().join(name).join("rtt.log");
        let (mut reporter, mut written) = start_reporter(&cluster, &log);
        for mode in modes {
            let mut old = open(&log);
            written += write_batch(&mut old);
            rotate(&log, mode);
            if *mode == "nocreate" {
                reporter.wait_for("warning: cannot read");
            }
            written += write_batch(&mut open(&log));
            wait_for_lines(&reporter, written);
            if renames {
                // The writer has not reopened its log yet.
                written += write_batch(&mut old);
                wait_for_lines(&reporter, written);
            }
        }
    }

    let log = cluster.directory().join("idle").join("rtt.log");
    let (reporter, _) = start_reporter(&cluster, &log);
    cluster.nodes[0].kill();
    wait::until_true("repeated warnings", || reporter.log().matches("cannot report").count() > 1);
}

/// Starts a reporter, and returns it with the number of lines that it has read.
fn start_reporter(cluster: &Cluster, log: &Path) -> (Process, usize) {
    let directory = log.parent().unwrap();
    fs::create_dir(directory).unwrap();
    let mut writer = open(log);
    let mut command = Command::new(programs::gslbctl());
    command.arg("--context").arg(cluster.operator.context());
    command.args(["latency", "report", "--region", "fra", "--every", "100ms"]).arg(log);
    let reporter = Process::start("gslbctl", &mut command, &directory.join("output"));
    // The reporter skips the lines from before its start, so write lines that `wait_for_lines` does not count.
    wait::until_true("the reporter to start", || {
        writeln!(writer, "start").unwrap();
        reporter.log().contains("lines without an RTT")
    });
    let written = write_batch(&mut writer);
    wait_for_lines(&reporter, written);
    (reporter, written)
}

fn open(log: &Path) -> File {
    File::options().create(true).append(true).open(log).unwrap()
}

/// Writes lines of clients behind a proxy, because the reporter prints their exact number. Returns that number.
fn write_batch(log: &mut File) -> usize {
    let now = SystemTime::now();
    let line = format!("rtt=\"192.0.2.1 203.0.113.9 900\" {now:?}\n");
    log.write_all(line.repeat(BATCH).as_bytes()).unwrap();
    BATCH
}

fn wait_for_lines(reporter: &Process, expected: usize) {
    let count = |line: &str| {
        let (before, _) = line.split_once(" lines of clients behind a proxy")?;
        before.rsplit(' ').next()?.parse::<usize>().ok()
    };
    let read = || reporter.log().lines().filter_map(count).sum::<usize>();
    assert_eq!(wait::until_matches("the lines", read, |read| *read >= expected), expected);
}

fn rotate(log: &Path, mode: &str) {
    let config = log.with_file_name("logrotate.conf");
    fs::write(&config, format!("{} {{\nrotate 5\n{mode}\n}}\n", log.display())).unwrap();
    let mut command = Command::new(programs::find("logrotate").unwrap());
    command.arg("--force").arg("--state").arg(log.with_file_name("state")).arg(config);
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
}
