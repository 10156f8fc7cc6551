//! Counts instructions by running this benchmark binary again under callgrind.

use crate::stages::{self, Bench};
use std::path::Path;
use std::process::{Command, ExitCode};

/// Full path of the measured function, because callgrind's `--dump-after` does not accept wildcards.
const COLLECTED: &str = "answer::count::collected";

/// Returns whether valgrind is missing, in which case instructions cannot be counted.
pub(crate) fn is_valgrind_missing() -> bool {
    !Path::new("/usr/bin/valgrind").exists()
}

/// Returns the user-space instructions per round of each benchmark, including the copy of the query into the buffer.
///
/// A single callgrind run counts all benchmarks, because their setup takes seconds under callgrind.
pub(crate) fn instructions(rounds: u32) -> Vec<(String, u64)> {
    let binary = std::env::current_exe().expect("the benchmark binary has a path");
    let dir = tempfile::tempdir().expect("a temporary directory can be created");
    let out = dir.path().join("counts");
    let output = Command::new("valgrind")
        .args(["--tool=callgrind", "--collect-atstart=no"])
        .args(["--toggle-collect", "--dump-after"].map(|flag| format!("{flag}={COLLECTED}")))
        .arg(format!("--callgrind-out-file={}", out.display()))
        .arg(binary)
        .arg("--count")
        // Disable CPU-specific variants of glibc's copy and compare routines, so that counts do not depend on the CPU.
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

/// Runs under callgrind. Prints the name of each benchmark, warms the benchmark up, and runs the counted rounds.
pub(crate) fn run_counted(rounds: u32) -> ExitCode {
    for bench in stages::all() {
        println!("{}", bench.name);
        bench.run(1);
        collected(&bench, rounds);
    }
    ExitCode::SUCCESS
}

/// Runs the counted rounds. Callgrind finds this function by name and counts instructions only inside it.
#[inline(never)]
fn collected(bench: &Bench, rounds: u32) {
    bench.run(rounds);
}
