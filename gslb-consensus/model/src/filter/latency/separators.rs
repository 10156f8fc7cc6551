//! Decides from a table's other cells whether an RTT such as `1,150` has a decimal or a thousands separator.

use crate::error::Fault;

/// A cell with both readings.
struct Ambiguous {
    row: usize,
    line: u32,
    text: String,
    is_comma: bool,
    grouped_ms: u32,
}

/// The numbers of cells with one separator.
#[derive(Clone, Copy, Default)]
struct Uses {
    decimal: usize,
    ambiguous: usize,
}

#[derive(Default)]
pub(super) struct Separators {
    points: Uses,
    commas: Uses,
    integers: usize,
    ambiguous: Vec<Ambiguous>,
}

impl Separators {
    /// Counts a valid RTT, which has been read with a decimal separator into the row with the given index.
    pub(super) fn add(&mut self, text: &str, row: usize, line: u32) {
        let number = text.trim_end_matches(|c: char| !c.is_ascii_digit());
        let Some((whole, fraction)) = number.rsplit_once(['.', ',']) else {
            return self.integers += 1;
        };
        let is_comma = number.get(whole.len()..).is_some_and(|it| it.starts_with(','));
        let uses = if is_comma { &mut self.commas } else { &mut self.points };
        let grouped = (fraction.len() == 3).then(|| format!("{whole}{fraction}").parse().ok());
        let Some(grouped_ms) = grouped.flatten().filter(|ms| (1_000..1_000_000).contains(ms))
        else {
            return uses.decimal += 1;
        };
        uses.ambiguous += 1;
        self.ambiguous.push(Ambiguous { row, line, text: text.to_owned(), is_comma, grouped_ms });
    }

    /// Calls `correct` with the row and the RTT in ms of each cell that has a thousands separator. Returns a note,
    /// unless the other cells show that all separators are decimal.
    pub(super) fn resolve(self, mut correct: impl FnMut(usize, u32)) -> Option<Fault> {
        let mut notes = Vec::new();
        for Ambiguous { row, line, text, is_comma, grouped_ms } in &self.ambiguous {
            let (same, other) =
                if *is_comma { (self.commas, self.points) } else { (self.points, self.commas) };
            let is_grouped = other.decimal > same.decimal
                || (same.decimal == 0 && other.ambiguous + self.integers >= same.ambiguous);
            if is_grouped {
                correct(*row, *grouped_ms);
            }
            if is_grouped || other.decimal > 0 {
                notes.push((
                    *line,
                    text,
                    f64::from(*grouped_ms) / if is_grouped { 1.0 } else { 1_000.0 },
                ));
            }
        }
        let (line, text, ms) = notes.first()?;
        let more = if notes.len() > 1 {
            format!(", the first of {} such cells", notes.len())
        } else {
            String::new()
        };
        let message =
            format!("read {text:?} as {ms} ms{more}: write RTTs without a thousands separator");
        Some(Fault { line: Some(*line), ..Fault::new("", message) })
    }
}
