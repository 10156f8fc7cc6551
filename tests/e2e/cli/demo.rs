//! The demo: its first lines move clients, all others work as pasted, and no key outlives it.

use gslb_sync::IgnorePoison;
use gslb_tests::operator::Said;
use gslb_tests::process::Process;
use gslb_tests::{programs, wait};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard};

/// The lines that are made to be pasted, without what they show.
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

/// One test at a time: nodes that a killed demo has just started may still take the ports of the next.
fn alone() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock().ignore_poison()
}

/// A demo whose temporary folder is in `within`.
fn demo(within: &Path) -> Command {
    // Under `nohup` the tests ignore SIGHUP, and so would what they start.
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
    // The last of the first lines took a region out.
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

/// By the line that shows where clients are sent.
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

/// Waits until the demo has written the key of its authority; gives its folder.
fn wait_for_keys(within: &Path) -> std::path::PathBuf {
    let folder = within.join("gslb-demo");
    wait::until_true("the demo to make its keys", || folder.join("ca.key").exists());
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
    // As `gslb-node demo | less` does, or ssh without a terminal.
    let mut piped = demo(within).stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
    wait_for_keys(within);
    drop(piped.stdout.take());
    let ended = wait::until("the demo to end without a reader", || {
        piped.try_wait().unwrap().ok_or("it runs")
    });
    assert!(ended.success(), "{ended}");
    assert_empty(within);
    let mut killed = start();
    let left = wait_for_keys(within).join("of the killed one");
    std::fs::write(&left, "").unwrap();
    killed.kill();
    assert!(left.exists());
    let mut next = start();
    wait::until_true("what was left to be removed", || !left.exists());
    wait_for_keys(within);
    next.signal("TERM");
    assert!(next.wait().success(), "{}", next.log());
    assert_empty(within);
}
