//! Tests `gslbctl top` by typing into a pseudo-terminal.

use crate::traffic;
use gslb_tests::wait;
use nix::pty::{Winsize, openpty};
use parking_lot::Mutex;
use std::fs::File;
use std::io::{Read, Write};
use std::process::{Child, Command};
use std::sync::Arc;

const ROWS: u16 = 40;
const COLUMNS: u16 = 140;

pub(crate) struct Terminal {
    keys: File,
    output: Arc<Mutex<Vec<u8>>>,
    child: Child,
}

impl Terminal {
    pub(crate) fn start(command: &mut Command) -> Self {
        let size = Winsize { ws_row: ROWS, ws_col: COLUMNS, ws_xpixel: 0, ws_ypixel: 0 };
        let terminal = openpty(Some(&size), None).unwrap();
        let (keys, slave) = (File::from(terminal.master), terminal.slave);
        let child = command
            .env("TERM", "xterm-256color")
            .stdin(slave.try_clone().unwrap())
            .stdout(slave.try_clone().unwrap())
            .stderr(slave)
            .spawn()
            .unwrap();
        let output = Arc::<Mutex<Vec<u8>>>::default();
        let (mut screen, sink) = (keys.try_clone().unwrap(), Arc::clone(&output));
        std::thread::spawn(move || {
            let mut buffer = [0; 4_096];
            while let Ok(length @ 1..) = screen.read(&mut buffer) {
                sink.lock().extend_from_slice(&buffer[..length]);
            }
        });
        Self { keys, output, child }
    }

    /// Reconstructs the screen from the terminal output. `top` sends only the changed cells, and precedes each group of
    /// adjacent cells with an escape sequence that positions the cursor.
    pub(crate) fn screen(&self) -> String {
        let output = String::from_utf8_lossy(&self.output.lock()).into_owned();
        let mut cells = vec![[' '; COLUMNS as usize]; ROWS.into()];
        let (mut row, mut column, mut rest) = (0, 0, output.as_str());
        while let Some(letter) = rest.chars().next() {
            if letter != '\x1b' {
                if let Some(cell) = cells.get_mut(row).and_then(|line| line.get_mut(column)) {
                    *cell = letter;
                }
                (column, rest) = (column + 1, &rest[letter.len_utf8()..]);
                continue;
            }
            // An escape sequence ends with a letter: H for a cursor position, other letters for colours and modes.
            let Some(end) = rest.find(|c: char| c.is_ascii_alphabetic()) else { break };
            let position = rest[..end].trim_start_matches("\x1b[").split_once(';');
            if let (true, Some((to_row, to_column))) = (rest[end..].starts_with('H'), position) {
                (row, column) = (to_row.parse().unwrap(), to_column.parse().unwrap());
                (row, column) = (row - 1, column - 1);
            }
            rest = &rest[end + 1..];
        }
        cells.iter().map(|line| line.iter().collect::<String>() + "\n").collect()
    }

    pub(crate) fn wait_for(&self, text: &str) {
        wait::until_matches(text, || self.screen(), |shown| shown.contains(text));
    }

    fn press(&mut self, keys: &str) {
        self.keys.write_all(keys.as_bytes()).unwrap();
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        // Tests normally quit with a key. Kill the process in case a test failed before that.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn top_drains_region_and_explains_client() {
    let cluster = traffic::cluster(1);
    let output = cluster.operator.attempt("top", &[]);
    assert!(output.code == 2 && output.err.contains("status --watch"), "no terminal: {output:?}");
    let mut command = Command::new(&cluster.operator.program);
    command.arg("--context").arg(cluster.operator.context()).arg("top");
    let mut terminal = Terminal::start(&mut command);
    terminal.wait_for("All well");
    terminal.wait_for("q quit");
    terminal.press("jd");
    terminal.wait_for("for how long");
    terminal.press("\r");
    terminal.wait_for("reason");
    terminal.press("INC-1\r");
    terminal.wait_for("Drain iad for 1h");
    assert!(cluster.operator.json("overrides").as_array().unwrap().is_empty());
    terminal.press("\r");
    terminal.wait_for("done at revision");
    let drain = cluster.operator.json("overrides")[0].clone();
    assert_eq!((&drain["target"], &drain["reason"]), (&"iad".into(), &"INC-1".into()));
    terminal.press(" ");
    terminal.wait_for("iad was drained");
    terminal.press("ewww.shop.example\r10.9.0.1\r");
    terminal.wait_for("is sent to");
    // Any key returns to the overview, and q quits.
    terminal.press(" ");
    terminal.wait_for("q quit");
    terminal.press("q");
    assert!(terminal.child.wait().unwrap().success());
}
