//! The output of a command, as text for users or as JSON for programs.

use super::private_file::protect_stdout;
use super::table::{Screen, Table, View};
use super::text::wrap;
use crate::{CtlError, Result};
use gslb_model::text::{escape_json, sanitize};
use parking_lot::Mutex;
use serde::Serialize;
use std::io::{ErrorKind, IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

static IS_READER_GONE: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Copy, Debug)]
pub struct Output {
    pub json: bool,
    /// The display settings: colour, `--wide` and the terminal size.
    view: View,
    /// The buffer that collects the output. `None` if output goes directly to standard output.
    page: Option<&'static Page>,
}

/// A buffer that collects output, so that a whole screen can be shown at once.
#[derive(Debug, Default)]
pub struct Page(Mutex<String>);

impl Page {
    /// Returns the collected text and empties the buffer.
    pub fn take(&self) -> String {
        std::mem::take(&mut self.0.lock())
    }

    fn add(&self, text: &str) {
        self.0.lock().push_str(text);
    }
}

/// The meaning of a text, which terminals show as a colour.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tone {
    #[default]
    Plain,
    /// A healthy state or a success.
    Good,
    /// A state that needs attention.
    Warn,
    /// An error or a failure.
    Bad,
    /// Secondary information.
    Faint,
    Strong,
}

impl Output {
    /// Creates the output for standard output. Colour and fitting to the screen apply only on a terminal; pipes and
    /// files get the complete text.
    pub fn new(json: bool, wide: bool) -> Self {
        let is_terminal = !json && std::io::stdout().is_terminal();
        let screen = if is_terminal && !wide { Some(Screen::current()) } else { None };
        let view = View { wide, colour: is_terminal && wants_colour(), screen };
        Self { json, view, page: None }
    }

    /// Returns a copy of this output that writes to the buffer `page`. Reads the terminal size again, because it may
    /// have changed.
    pub fn with_page(self, page: &'static Page) -> Self {
        let screen = self.view.screen.map(|_| Screen::current());
        Self { view: View { screen, ..self.view }, page: Some(page), ..self }
    }

    /// Creates an output that writes to a new buffer. The text is formatted for a terminal of size `screen`, or for a
    /// pipe if `screen` is `None`.
    pub fn on_page(screen: Option<(usize, usize)>) -> (Self, &'static Page) {
        let page: &'static Page = Box::leak(Box::default());
        let screen = screen.map(|(columns, lines)| Screen { columns, lines });
        let view = View { wide: false, colour: false, screen };
        (Self { json: false, view, page: Some(page) }, page)
    }

    /// Returns a copy of this output that behaves as with `--wide`.
    #[cfg(test)]
    pub(crate) fn with_wide(self) -> Self {
        Self { view: View { wide: true, screen: None, ..self.view }, ..self }
    }

    pub fn screen(self) -> Option<Screen> {
        self.view.screen
    }

    /// Returns whether `--wide` was given, which also shows rarely needed details.
    pub fn wide(self) -> bool {
        self.view.wide
    }

    /// Prints `value` as JSON with `--json`, and otherwise calls `print_text`.
    pub fn show<T: Serialize>(self, value: &T, print_text: impl FnOnce(Self)) -> Result<()> {
        if self.json {
            return self.write_json(serde_json::to_string_pretty(value));
        }
        print_text(self);
        Ok(())
    }

    /// Prepares standard output for a secret: an empty regular file becomes private. Must precede all other output.
    pub(crate) fn protect_secret(self) {
        if self.page.is_none()
            && let Some(note) = protect_stdout()
        {
            self.diagnostic(&note);
        }
    }

    pub fn json_line<T: Serialize>(self, value: &T) -> Result<()> {
        self.write_json(serde_json::to_string(value))
    }

    fn write_json(self, json: serde_json::Result<String>) -> Result<()> {
        let json = json.map_err(|error| CtlError::Response(error.to_string()))?;
        self.write(&(escape_json(&json) + "\n"));
        Ok(())
    }

    /// Prints the content of a file. A pipe or file gets the text unchanged. A terminal gets it with the characters
    /// escaped that it would interpret.
    pub fn file(self, text: &str) {
        if std::io::stdout().is_terminal() {
            self.write(&sanitize(text, &['\n', '\t']));
        } else {
            self.write(text);
        }
    }

    /// Prints a line without wrapping, so that it can be copied from a terminal of any width.
    pub fn line(self, text: &str) {
        self.styled_line(Tone::Plain, text);
    }

    /// Prints a line without wrapping, in the colour of `tone`. Line breaks become spaces, so that a reason cannot forge
    /// another line.
    pub fn styled_line(self, tone: Tone, text: &str) {
        let text = sanitize(text, &['\t']);
        self.write(&format!("{}\n", paint(self.view.colour, tone, &text)));
    }

    /// Prints a paragraph. On a terminal, wraps it at word boundaries.
    pub fn paragraph(self, tone: Tone, text: &str) {
        self.indented(tone, "", text);
    }

    /// Prints a paragraph whose lines all start with `indent`.
    pub(crate) fn indented(self, tone: Tone, indent: &str, text: &str) {
        let text = format!("{indent}{}", sanitize(text, &[]));
        match self.view.screen {
            Some(screen) => {
                for line in wrap(&text, screen.columns, &format!("{indent}  ")) {
                    self.write(&format!("{}\n", paint(self.view.colour, tone, &line)));
                }
            }
            None => self.write(&format!("{}\n", paint(self.view.colour, tone, &text))),
        }
    }

    pub fn table(self, table: &Table) {
        self.write(&table.draw(&self.view));
    }

    /// Prints a blank line and a table.
    pub(crate) fn table_below(self, table: &Table) {
        self.line("");
        self.table(table);
    }

    /// Prints a blank line and the heading of a section.
    pub(crate) fn heading(self, text: &str) {
        self.line("");
        self.styled_line(Tone::Strong, text);
    }

    fn write(self, text: &str) {
        match self.page {
            Some(page) => page.add(text),
            // A closed pipe, as with `head`, is not an error.
            None => {
                let written = std::io::stdout().lock().write_all(text.as_bytes());
                let is_gone = written.is_err_and(|error| error.kind() == ErrorKind::BrokenPipe);
                IS_READER_GONE.fetch_or(is_gone, Relaxed);
            }
        }
    }

    /// Returns whether the reader of standard output has closed the pipe.
    pub fn is_reader_gone() -> bool {
        IS_READER_GONE.load(Relaxed)
    }

    /// Prints a progress message to standard error, if that is a terminal and `--json` is not set.
    pub fn progress(self, text: &str) {
        if !self.json && std::io::stderr().is_terminal() {
            let _ = writeln!(std::io::stderr().lock(), "{}", sanitize(text, &[]));
        }
    }

    /// Prints a line about a position in a file to standard error. The line has no prefix or colour, so that editors
    /// can parse it.
    pub fn diagnostic(self, text: &str) {
        let _ = writeln!(std::io::stderr().lock(), "{}", sanitize(text, &[]));
    }

    /// Reports that a list is incomplete. With `--json`, the note goes to standard error.
    pub(crate) fn cut_note(self, text: &str) {
        match self.json {
            true => self.diagnostic(&format!("note: {text}")),
            false => self.paragraph(Tone::Faint, &format!("... {text}")),
        }
    }

    /// Like `progress`, but also prints to a file or a pipe, where the message explains a delay in a pipeline's log.
    pub fn logged_progress(self, text: &str) {
        if !self.json {
            let _ = writeln!(std::io::stderr().lock(), "{}", sanitize(text, &[]));
        }
    }

    /// Prints an error to standard error.
    pub fn error(self, error: &CtlError) {
        if matches!(error, CtlError::AlreadyReported | CtlError::ChildExited(_)) {
            return;
        }
        let text = if self.json {
            serde_json::to_string_pretty(&error.body()).unwrap_or_else(|e| e.to_string())
        } else {
            let colour = wants_colour() && std::io::stderr().is_terminal();
            let text = error.to_string();
            format!("{} {}", paint(colour, Tone::Bad, "error:"), sanitize(&text, &['\n', '\t']))
        };
        let _ = writeln!(std::io::stderr().lock(), "{text}");
    }
}

/// Returns `false` if `NO_COLOR` is set to a non-empty value.
fn wants_colour() -> bool {
    std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

impl Screen {
    /// Returns the current size of the terminal, or 80 by 24 if the size is unknown.
    fn current() -> Self {
        let size = terminal_size::terminal_size();
        let (columns, lines) = size.map_or((80, 24), |(width, height)| (width.0, height.0));
        // A pseudo-terminal whose size was never set reports 0.
        let or_default =
            |reported: u16, fallback| if reported == 0 { fallback } else { usize::from(reported) };
        Self { columns: or_default(columns, 80), lines: or_default(lines, 24) }
    }
}

/// Wraps `text` in the ANSI colour codes for `tone`, if `colour` is set.
pub fn paint(colour: bool, tone: Tone, text: &str) -> String {
    let code = match tone {
        _ if !colour || text.is_empty() => return text.to_owned(),
        Tone::Plain => return text.to_owned(),
        Tone::Good => "32",
        Tone::Warn => "33",
        Tone::Bad => "31",
        Tone::Faint => "2",
        Tone::Strong => "1",
    };
    format!("\x1b[{code}m{text}\x1b[0m")
}
