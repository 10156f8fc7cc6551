//! What is printed: tables for people, JSON for programs.

use super::table::{Screen, Table, View};
use super::text::{plain, wrap};
use crate::{CtlError, Result};
use gslb_sync::IgnorePoison;
use serde::Serialize;
use std::io::{ErrorKind, IsTerminal, Write};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

static IS_READER_GONE: AtomicBool = AtomicBool::new(false);

#[derive(Clone, Copy, Debug)]
pub struct Output {
    pub json: bool,
    /// Whether colour is wanted, whether all is, and what it has to fit.
    view: View,
    /// Where it is gathered, to be shown at once; none: it goes to standard output.
    page: Option<&'static Page>,
}

/// What is gathered to be shown at once.
#[derive(Debug, Default)]
pub struct Page(Mutex<String>);

impl Page {
    /// Gives what was gathered, and is empty from then on.
    pub fn take(&self) -> String {
        std::mem::take(&mut self.0.lock().ignore_poison())
    }

    fn add(&self, text: &str) {
        self.0.lock().ignore_poison().push_str(text);
    }
}

/// What a text means to the reader, shown as a colour on terminals.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tone {
    #[default]
    Plain,
    /// As it should be.
    Good,
    /// Worth a look.
    Warn,
    /// Wrong.
    Bad,
    /// Less important than the rest.
    Faint,
    Strong,
}

impl Output {
    /// Colour only on a terminal. What goes elsewhere is whole.
    pub fn new(json: bool, wide: bool) -> Self {
        let is_terminal = !json && std::io::stdout().is_terminal();
        let screen = if is_terminal && !wide { Some(Screen::now()) } else { None };
        let view = View { wide, colour: is_terminal && wants_colour(), screen };
        Self { json, view, page: None }
    }

    /// The same, gathered on a page; a terminal may have another size by now.
    pub fn on(self, page: &'static Page) -> Self {
        let screen = self.view.screen.map(|_| Screen::now());
        Self { view: View { screen, ..self.view }, page: Some(page), ..self }
    }

    /// One that prints onto a page as on a terminal of that size, or as into a pipe.
    pub fn on_page(screen: Option<(usize, usize)>) -> (Self, &'static Page) {
        let page: &'static Page = Box::leak(Box::default());
        let screen = screen.map(|(columns, lines)| Screen { columns, lines });
        let view = View { wide: false, colour: false, screen };
        (Self { json: false, view, page: Some(page) }, page)
    }

    pub fn screen(self) -> Option<Screen> {
        self.view.screen
    }

    /// Whether all is wanted, also what is of use to few.
    pub fn wide(self) -> bool {
        self.view.wide
    }

    /// Prints a value as JSON if a program reads, else has `people` print.
    pub fn show<T: Serialize>(self, value: &T, people: impl FnOnce(Self)) -> Result<()> {
        if self.json {
            let text = serde_json::to_string_pretty(value);
            self.write(&(text.map_err(|error| CtlError::Answer(error.to_string()))? + "\n"));
        } else {
            people(self);
        }
        Ok(())
    }

    pub fn json_line<T: Serialize>(self, value: &T) -> Result<()> {
        let text = serde_json::to_string(value);
        self.write(&(text.map_err(|error| CtlError::Answer(error.to_string()))? + "\n"));
        Ok(())
    }

    /// Prints a line as it is, so that it can be pasted however narrow the terminal is.
    pub fn line(self, text: &str) {
        self.line_in(Tone::Plain, text);
    }

    /// The same in the colour of its meaning.
    pub fn line_in(self, tone: Tone, text: &str) {
        let text = plain(text, &['\n', '\t']);
        self.write(&format!("{}\n", paint(self.view.colour, tone, &text)));
    }

    /// Prints a sentence: on a terminal in lines that end with a word.
    pub fn say(self, tone: Tone, text: &str) {
        let text = plain(text, &[]);
        match self.view.screen {
            Some(screen) => {
                for line in wrap(&text, screen.columns, "  ") {
                    self.write(&format!("{}\n", paint(self.view.colour, tone, &line)));
                }
            }
            None => self.write(&format!("{}\n", paint(self.view.colour, tone, &text))),
        }
    }

    pub fn table(self, table: &Table) {
        self.write(&table.draw(&self.view));
    }

    fn write(self, text: &str) {
        match self.page {
            Some(page) => page.add(text),
            // A reader that has gone away, such as `head`, is no fault.
            None => {
                let written = std::io::stdout().lock().write_all(text.as_bytes());
                let is_gone = written.is_err_and(|error| error.kind() == ErrorKind::BrokenPipe);
                IS_READER_GONE.fetch_or(is_gone, Relaxed);
            }
        }
    }

    /// Whether nobody reads standard output any more.
    pub fn is_reader_gone() -> bool {
        IS_READER_GONE.load(Relaxed)
    }

    /// Says what takes its time, to who sits at a terminal.
    pub fn progress(self, text: &str) {
        if !self.json && std::io::stderr().is_terminal() {
            let _ = writeln!(std::io::stderr().lock(), "{text}");
        }
    }

    /// Prints what went wrong, to standard error.
    pub fn error(self, error: &CtlError) {
        if matches!(error, CtlError::Told | CtlError::Ended(_)) {
            return;
        }
        let text = if self.json {
            serde_json::to_string_pretty(&error.body()).unwrap_or_else(|e| e.to_string())
        } else {
            let colour = wants_colour() && std::io::stderr().is_terminal();
            let text = error.to_string();
            format!("{} {}", paint(colour, Tone::Bad, "error:"), plain(&text, &['\n', '\t']))
        };
        let _ = writeln!(std::io::stderr().lock(), "{text}");
    }
}

/// Not if `NO_COLOR` is set to anything.
fn wants_colour() -> bool {
    std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

impl Screen {
    /// The terminal as it is now; one that does not tell its size has 80 columns.
    fn now() -> Self {
        let size = terminal_size::terminal_size();
        let (columns, lines) = size.map_or((80, 24), |(width, height)| (width.0, height.0));
        // A pseudo-terminal that nobody sized says 0.
        let of = |said: u16, usual| if said == 0 { usual } else { usize::from(said) };
        Self { columns: of(columns, 80), lines: of(lines, 24) }
    }
}

/// A text in the colour of its meaning, if colour is wanted.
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
