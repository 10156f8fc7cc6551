//! Extracts the panic messages from the output of a test run.

/// Number of lines kept of each panic, enough for the location and the start of the message. The rest is only in the
/// log.
const LINES_EACH: usize = 8;
const LINES_MAX: usize = 40;
const CHARACTERS_MAX: usize = 600;

#[derive(Default)]
pub(crate) struct Panics {
    pub(crate) lines: Vec<String>,
    /// Number of further output lines to keep for the current panic.
    remaining: usize,
}

impl Panics {
    pub(crate) fn read(&mut self, line: &str) {
        let line = line.trim_end();
        if line.starts_with("thread '") && line.contains(" panicked at ") {
            self.remaining = LINES_EACH;
        } else if ["stack backtrace:", "note: ", "-----"].iter().any(|end| line.starts_with(end)) {
            self.remaining = 0;
        }
        if self.remaining > 0 && !line.is_empty() && self.lines.len() < LINES_MAX {
            self.remaining -= 1;
            self.lines.push(line.chars().take(CHARACTERS_MAX).collect());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_is_truncated_and_backtrace_dropped() {
        let (head, long) = ("thread 'a::b' (7) panicked at a.rs:1:5:", "é".repeat(700));
        let mut panics = Panics::default();
        let output =
            ["test a::b ... FAILED\n", head, "\n", &long, "stack backtrace:\n", "0: main\n"];
        output.iter().for_each(|line| panics.read(line));
        assert_eq!(panics.lines, [head, &"é".repeat(CHARACTERS_MAX)]);
        (0..100).for_each(|_| panics.read(head));
        assert_eq!(panics.lines.len(), LINES_MAX);
    }
}
