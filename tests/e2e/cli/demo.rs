//! Tests the demo: its first commands move clients, all other commands work as pasted, and it leaves no keys behind.

use gslb_sync::IgnorePoison;
use gslb_tests::operator::Said;
use gslb_tests::process::Process;
use gslb_tests::{programs, wait};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard};

/// Extracts the suggested commands from the demo's output, without their comments.
fn lines(printed: &str) -> Vec<String> {
    let lines = printed.lines().filter_map(|line| line.strip_prefix("  "));
    let lines = lines.filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split("   #").next().unwrap_or_default().trim().to_owned()).collect()
}

fn paste(line: &str) -> String {
    let said = Said::of(&Command::new("sh").args(["-c", line]).output().unwrap());
    assert_eq!(said.code, 0, "{line}\n{said:?}");
    assert!(!said.out.trim().is_empty(), "{line} printed nothing");
    said.out
}

/// Serializes the demo tests, because nodes left over from a killed demo may still bind the ports of the next demo.
fn alone() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().ignore_poison()
}

/// Returns a command that runs the demo with its temporary directory inside `temp_dir`.
fn demo(within: &Path) -> Command {
    // Under `nohup`, the tests ignore SIGHUP, and child processes would inherit that.
    let mut command = Command::new("env");
    command.arg("--default-signal=HUP").arg(programs::gslb_node()).arg("demo");
    command.env("TMPDIR", within);
    command
}

#[test]
fn the_first_lines_move_clients_and_every_other_works_as_pasted() {
    let Some(()) = programs::need(&["dig", "curl"]) else { return };
    let _turn = alone();
    let (folder, log) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut demo = Process::start("demo", &mut demo(folder.path()), &log.path().join("log.txt"));
    demo.wait_for("Ctrl-C ends the demo.");
    let card = demo.log();
    each_of_the_first_lines_sends_clients_elsewhere(&card);
    let more = card.lines().find_map(|line| line.strip_prefix("More to try: ")).unwrap();
    let more = lines(&paste(more));
    assert!(more.len() > 25, "{more:?}");
    // The last of the first commands took a region out of service, so clear that override.
    paste(more.iter().find(|line| line.contains(" clear eu ")).unwrap());
    let said: Vec<(&String, String)> = more.iter().map(|line| (line, paste(line))).collect();
    let asked = said.iter().filter(|(line, _)| line.starts_with("dig ") && line.contains(" www."));
    let mut answers: Vec<&str> = asked.take(3).map(|(_, out)| out.trim()).collect();
    answers.sort_unstable();
    answers.dedup();
    assert_eq!(answers.len(), 3, "clients on three continents: {answers:?}");
    demo.signal("INT");
    assert!(demo.wait().success(), "{}", demo.log());
    assert_empty(folder.path());
}

/// Checks that each of the first commands changes the output of the last one, which shows where clients are routed.
fn each_of_the_first_lines_sends_clients_elsewhere(card: &str) {
    let first = lines(card);
    let [changes @ .., look] = &first[..] else { panic!("{card}") };
    assert_eq!(changes.len(), 3, "{card}");
    let mut before = paste(look);
    for line in changes {
        let told = paste(line);
        let now = paste(look);
        assert_ne!(now, before, "{line}\n{told}");
        before = now;
    }
}

fn assert_empty(folder: &Path) {
    let left: Vec<_> = std::fs::read_dir(folder).unwrap().flatten().collect();
    assert!(left.is_empty(), "{left:?}");
}

/// Waits until the demo has written its CA key, and returns the demo's directory.
fn wait_for_keys(within: &Path) -> std::path::PathBuf {
    let folder = within.join("gslb-demo");
    wait::until_true("the demo to create its keys", || folder.join("ca.key").exists());
    folder
}

#[test]
fn no_key_is_left_when_the_terminal_ends_and_a_killed_demo_is_cleaned_up_by_the_next() {
    let _turn = alone();
    let (within, log) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (within, log) = (within.path(), log.path().join("log.txt"));
    let start = || Process::start("demo", &mut demo(within), &log);
    for signal in ["HUP", "TERM"] {
        let mut demo = start();
        wait_for_keys(within);
        demo.signal(signal);
        assert!(demo.wait().success(), "{signal}: {}", demo.log());
        assert_empty(within);
    }
    // Close the demo's stdout, as `gslb-node demo | less` or ssh without a terminal does.
    let mut piped = demo(within).stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
    wait_for_keys(within);
    drop(piped.stdout.take());
    let ended = wait::until("the demo to exit after its stdout was closed", || {
        piped.try_wait().unwrap().ok_or("still running")
    });
    assert!(ended.success(), "{ended}");
    assert_empty(within);
    let mut killed = start();
    let left = wait_for_keys(within).join("of the killed one");
    std::fs::write(&left, "").unwrap();
    killed.kill();
    assert!(left.exists());
    let mut next = start();
    wait::until_true("the leftover files to be removed", || !left.exists());
    wait_for_keys(within);
    next.signal("TERM");
    assert!(next.wait().success(), "{}", next.log());
    assert_empty(within);
}
