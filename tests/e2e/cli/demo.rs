//! Tests the demo. The commands in its banner must move clients between regions, all other suggested commands must work
//! as pasted, and no keys may be left behind.

use gslb_tests::operator::CommandOutput;
use gslb_tests::process::Process;
use gslb_tests::{programs, tree, wait};
use parking_lot::{Mutex, MutexGuard};
use std::path::Path;
use std::process::{Command, Stdio};

/// Extracts the suggested commands from the demo's output, without their comments.
fn commands(printed: &str) -> Vec<String> {
    let lines = printed.lines().filter_map(|line| line.strip_prefix("  "));
    let lines = lines.filter(|line| !line.starts_with('#'));
    lines.map(|line| line.split("   #").next().unwrap_or_default().trim().to_owned()).collect()
}

fn paste(line: &str) -> String {
    let output =
        CommandOutput::from_output(&Command::new("sh").args(["-c", line]).output().unwrap());
    assert_eq!(output.code, 0, "{line}\n{output:?}");
    assert!(!output.out.trim().is_empty(), "{line} printed nothing");
    output.out
}

/// Serializes the demo tests, because nodes left over from a killed demo may still bind the ports of the next demo.
pub(super) fn lock_demo() -> MutexGuard<'static, ()> {
    static LOCK: Mutex<()> = Mutex::new(());
    LOCK.lock()
}

/// Returns a command that runs the demo with its temporary directory inside `temp_dir`.
pub(super) fn demo(temp_dir: &Path) -> Command {
    // Restore the default handling of SIGHUP for the demo. If the tests run under `nohup`, the demo would otherwise
    // inherit the setting to ignore that signal.
    let mut command = Command::new("env");
    command.arg("--default-signal=HUP").arg(programs::gslb_node()).arg("demo");
    command.env("TMPDIR", temp_dir);
    command
}

#[test]
fn suggested_commands_work_as_pasted() {
    programs::need(&["dig", "curl"]);
    let _lock = lock_demo();
    let (dir, log) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let mut demo = Process::start("demo", &mut demo(dir.path()), &log.path().join("log.txt"));
    demo.wait_for("Ctrl-C ends the demo.");
    let banner = demo.log();
    first_commands_move_clients(&banner);
    let more = banner.lines().find_map(|line| line.strip_prefix("More to try: ")).unwrap();
    let more = commands(&paste(more));
    assert!(more.len() > 25, "{more:?}");
    // Clear the override on region `eu`, which a command from the demo's banner took out of service.
    paste(more.iter().find(|line| line.contains(" clear eu ")).unwrap());
    let outputs: Vec<(&String, String)> = more.iter().map(|line| (line, paste(line))).collect();
    let dig_outputs =
        outputs.iter().filter(|(line, _)| line.starts_with("dig ") && line.contains(" www."));
    let mut answers: Vec<&str> = dig_outputs.take(3).map(|(_, out)| out.trim()).collect();
    answers.sort_unstable();
    answers.dedup();
    assert_eq!(answers.len(), 3, "clients on three continents: {answers:?}");
    demo.signal("INT");
    assert!(demo.wait().success(), "{}", demo.log());
    assert_empty(dir.path());
}

/// Checks that each of the three changes suggested in the demo's banner moves clients. The banner's last command shows
/// where clients are routed.
fn first_commands_move_clients(banner: &str) {
    let first = commands(banner);
    let [changes @ .., show_routing] = &first[..] else { panic!("{banner}") };
    assert_eq!(changes.len(), 3, "{banner}");
    let mut before = paste(show_routing);
    for line in changes {
        let output = paste(line);
        let now = paste(show_routing);
        assert_ne!(now, before, "{line}\n{output}");
        assert_in_readme(show_routing, &now);
        before = now;
    }
    // The last change drained the region, so reviving it again moves no client.
    let again = paste(&changes[1]);
    assert!(again.contains("eu is still drained; `gslbctl clear eu`"), "{again}");
}

/// Checks that the README shows this `dig` command with this answer. The port may differ, and so may the order of the
/// addresses.
fn assert_in_readme(dig: &str, answer: &str) {
    let readme = std::fs::read_to_string(tree::root().join("README.md")).unwrap();
    let arguments = dig.splitn(5, ' ').last().unwrap();
    let mut addresses: Vec<&str> = answer.lines().collect();
    addresses.sort_unstable();
    let session = format!("$ dig @127.0.0.1 -p 5301 {arguments}\n{}\n", addresses.join("\n"));
    assert!(readme.contains(&session), "the README lacks:\n{session}");
}

fn assert_empty(dir: &Path) {
    let left: Vec<_> = std::fs::read_dir(dir).unwrap().flatten().collect();
    assert!(left.is_empty(), "{left:?}");
}

/// Waits until the demo has written its CA key, and returns the demo's directory.
fn wait_for_keys(temp_dir: &Path) -> std::path::PathBuf {
    let dir = temp_dir.join("gslb-demo");
    wait::until_true("the demo to create its keys", || dir.join("ca.key").exists());
    dir
}

#[test]
fn demo_leaves_no_keys_behind() {
    let _lock = lock_demo();
    let (temp_dir, log) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (temp_dir, log) = (temp_dir.path(), log.path().join("log.txt"));
    let start = || Process::start("demo", &mut demo(temp_dir), &log);
    for signal in ["HUP", "TERM"] {
        let mut demo = start();
        wait_for_keys(temp_dir);
        demo.signal(signal);
        assert!(demo.wait().success(), "{signal}: {}", demo.log());
        assert_empty(temp_dir);
    }
    // Close the demo's stdout, as `gslb-node demo | less` or ssh without a terminal does.
    let mut piped = demo(temp_dir).stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap();
    wait_for_keys(temp_dir);
    drop(piped.stdout.take());
    let ended = wait::until("the demo to exit after its stdout was closed", || {
        piped.try_wait().unwrap().ok_or("still running")
    });
    assert!(ended.success(), "{ended}");
    assert_empty(temp_dir);
    let mut killed = start();
    let leftover = wait_for_keys(temp_dir).join("of the killed one");
    std::fs::write(&leftover, "").unwrap();
    killed.kill();
    assert!(leftover.exists());
    let mut next = start();
    wait::until_true("the leftover files to be removed", || !leftover.exists());
    wait_for_keys(temp_dir);
    next.signal("TERM");
    assert!(next.wait().success(), "{}", next.log());
    assert_empty(temp_dir);
}
