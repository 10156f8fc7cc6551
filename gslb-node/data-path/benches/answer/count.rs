//! Counts instructions by running this program again under callgrind.

use crate::stages::{self, Bench};
use std::path::Path;
use std::process::{Command, ExitCode};

/// In full: `--dump-after` takes no wildcards.
const COLLECTED: &str = "answer::count::collected";

/// Whether there is nothing to count with.
pub(crate) fn missing() -> bool {
    !Path::new("/usr/bin/valgrind").exists()
}

/// User-space instructions of one round of each bench, in their order, copying the query into the buffer included.
/// One run counts all: setting them up under callgrind takes seconds.
pub(crate) fn instructions(rounds: u32) -> Vec<(String, u64)> {
    let this = std::env::current_exe().expect("a program knows its path");
    let folder = tempfile::tempdir().expect("a folder can be made");
    let out = folder.path().join("counts");
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--collect-atstart=no"])
        .args(["--toggle-collect", "--dump-after"].map(|flag| format!("{flag}={COLLECTED}")))
        .arg(format!("--callgrind-out-file={}", out.display()))
        .arg(this)
        .arg("--count")
        // The C library copies and compares alike then, whatever the processor can do.
        .env("GLIBC_TUNABLES", "glibc.cpu.hwcaps=-AVX,-AVX2,-ERMS,-FSRM,-MOVBE")
        .output()
        .expect("valgrind can be started");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let count = |(name, dump): (&str, u32)| {
        let text = std::fs::read_to_string(out.with_extension(dump.to_string()));
        let text = text.expect("callgrind writes a file for each bench");
        let total = text.lines().find_map(|line| line.strip_prefix("totals: "));
        let total: u64 = total.and_then(|n| n.trim().parse().ok()).expect("the file has totals");
        assert!(total > 0, "{name}: nothing was collected");
        (name.to_owned(), total / u64::from(rounds))
    };
    String::from_utf8_lossy(&output.stdout).lines().zip(1..).map(count).collect()
}

/// What runs under callgrind: each bench is named, warmed up, and then collected.
pub(crate) fn run_counted(rounds: u32) -> ExitCode {
    for bench in stages::all() {
        println!("{}", bench.name);
        bench.run(1);
        collected(&bench, rounds);
    }
    ExitCode::SUCCESS
}

/// The one function whose instructions are counted; callgrind finds it by its name.
#[inline(never)]
fn collected(bench: &Bench, rounds: u32) {
    bench.run(rounds);
}
