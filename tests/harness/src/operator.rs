//! Runs `gslbctl` as an operator would.

use crate::node::with_clock;
use crate::{programs, wait};
use gslb_slowdown::factor;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::Output;

/// The default of `gslbctl --timeout`, in seconds. It does not apply to the `geo` commands, whose default is several
/// minutes.
const DEFAULT_TIMEOUT_S: u32 = 10;

/// The longest `--timeout` that every release accepts, in seconds.
const TIMEOUT_S_MAX: u32 = 300;

/// A `gslbctl` binary together with a context file.
#[derive(Clone, Debug)]
pub struct Operator {
    context: PathBuf,
    pub program: PathBuf,
    /// A libfaketime file with the clock offset of `gslbctl`.
    pub clock: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub struct CommandOutput {
    pub out: String,
    pub err: String,
    pub code: i32,
}

impl CommandOutput {
    pub fn from_output(output: &Output) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Self {
            out: text(&output.stdout),
            err: text(&output.stderr),
            code: output.status.code().unwrap_or(-1),
        }
    }

    pub fn json(&self) -> Value {
        serde_json::from_str(&self.out)
            .unwrap_or_else(|e| panic!("the output is not JSON: {e}\n{self:?}"))
    }
}

impl Operator {
    pub fn new(context: &Path) -> Self {
        Self { context: context.to_owned(), program: programs::gslbctl(), clock: None }
    }

    pub fn context(&self) -> &Path {
        &self.context
    }

    /// Runs `gslbctl` without checking its exit code. `line` is split at whitespace, and the arguments in `more` are
    /// appended unchanged.
    pub fn attempt(&self, line: &str, more: &[&str]) -> CommandOutput {
        let output = with_clock(&self.program, self.clock.as_deref())
            .arg("--context")
            .arg(&self.context)
            .args(scale_timeout(line.split_whitespace().chain(more.iter().copied()), factor()))
            .output()
            .expect("gslbctl can be started");
        CommandOutput::from_output(&output)
    }

    /// Runs `gslbctl`, which must succeed. Without its own timeout, `--wait` lasts as long as any other wait.
    pub fn run(&self, line: &str, more: &[&str]) -> CommandOutput {
        let mut arguments = Vec::from_iter(line.split_whitespace().chain(more.iter().copied()));
        let timeout = format!("{}s", wait::DEFAULT_TIMEOUT.as_secs());
        if let Some(at) = arguments.iter().position(|it| *it == "--wait")
            && !arguments.contains(&"--timeout")
        {
            arguments.splice(at..at, ["--timeout", &timeout]);
        }
        let output = self.attempt("", &arguments);
        assert_eq!(output.code, 0, "gslbctl {line} {more:?}\n{}{}", output.out, output.err);
        output
    }

    /// Returns the exported configuration, without the first line that names the revision.
    pub fn export(&self) -> String {
        let export = self.run("export", &[]).out;
        export.split_once('\n').map_or_else(String::new, |(_, declared)| declared.to_owned())
    }

    /// Runs `gslbctl --json`, which must succeed, and returns the parsed output.
    pub fn json(&self, line: &str) -> Value {
        self.run(line, &["--json"]).json()
    }

    /// Repeats a `gslbctl` command until it succeeds.
    #[track_caller]
    pub fn retry(&self, line: &str, more: &[&str]) -> CommandOutput {
        wait::until(&format!("gslbctl {line} {more:?} to succeed"), || {
            let output = self.attempt(line, more);
            if output.code == 0 { Ok(output) } else { Err(output) }
        })
    }

    /// Repeats a `gslbctl` command until its stdout contains `text`, regardless of the exit code.
    #[track_caller]
    pub fn wait_for(&self, line: &str, text: &str) -> String {
        wait::until(&format!("gslbctl {line} to print {text:?}"), || {
            let output = self.attempt(line, &[]);
            if output.out.contains(text) { Ok(output.out) } else { Err(output) }
        })
    }

    /// Repeats a `gslbctl --json` command until its output satisfies `predicate`.
    #[track_caller]
    pub fn until(&self, label: &str, line: &str, predicate: impl Fn(&Value) -> bool) -> Value {
        wait::until(label, || {
            let output = self.attempt(line, &["--json"]);
            let json = if output.code == 0 { output.json() } else { return Err(output.err) };
            if predicate(&json) { Ok(json) } else { Err(json.to_string()) }
        })
    }
}

/// Returns the arguments of `gslbctl` with the explicit or default timeout multiplied by `factor`.
fn scale_timeout<'a>(arguments: impl Iterator<Item = &'a str>, factor: u32) -> Vec<String> {
    let mut arguments: Vec<String> = arguments.map(str::to_owned).collect();
    let position = |wanted: &str| arguments.iter().position(|argument| argument == wanted);
    let (timeout, wait, geo) = (position("--timeout"), position("--wait"), position("geo"));
    if let Some(value) = timeout.and_then(|index| arguments.get_mut(index + 1)) {
        if let Some(seconds) = value.strip_suffix('s').and_then(|text| text.parse::<u32>().ok()) {
            *value = format!("{}s", (seconds * factor).min(TIMEOUT_S_MAX));
        }
    } else if let Some(index) = wait.filter(|_| factor > 1 && geo != Some(0)) {
        arguments.insert(index, format!("--timeout={}s", DEFAULT_TIMEOUT_S * factor));
    }
    arguments
}

/// Returns the elements of a JSON array, or an empty slice if the value is not an array.
pub fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Returns the first object in a JSON array whose `field` equals `text`, or JSON null if there is none.
pub fn find<'v>(value: &'v Value, field: &str, text: &str) -> &'v Value {
    list(value).iter().find(|item| item[field] == text).unwrap_or(&Value::Null)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn explicit_and_default_timeouts_are_scaled() {
        let scale = |line: &str, factor| scale_timeout(line.split(' '), factor).join(" ");
        assert_eq!(scale("undo --wait --timeout 30s", 3), "undo --wait --timeout 90s");
        assert_eq!(scale("undo --timeout 180s", 2), "undo --timeout 300s");
        assert_eq!(scale("undo --wait", 3), "undo --timeout=30s --wait");
        assert_eq!(scale("undo --wait", 1), "undo --wait");
        assert_eq!(scale("geo rollback --wait", 3), "geo rollback --wait");
        assert_eq!(scale("status", 3), "status");
    }
}
