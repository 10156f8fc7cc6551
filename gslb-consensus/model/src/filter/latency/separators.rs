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

    /// Returns whether the comma in a cell such as `1,150` separates thousands.
    fn groups_with_commas(&self) -> bool {
        self.points.decimal > self.commas.decimal || self.lacks_decimals(self.commas, self.points)
    }

    /// Returns whether the point in a cell such as `1.150` separates thousands. `ping` prints three decimals, so whole
    /// numbers in the other cells are no evidence for that.
    fn groups_with_points(&self) -> bool {
        let mut decimal_commas = self.commas.decimal;
        if !self.groups_with_commas() {
            decimal_commas += self.commas.ambiguous;
        }
        decimal_commas > self.points.decimal + self.points.ambiguous
    }

    /// Returns whether no cell proves that a separator is decimal, and at least half of the cells do without it.
    fn lacks_decimals(&self, separator: Uses, other: Uses) -> bool {
        separator.decimal == 0 && other.ambiguous + self.integers >= separator.ambiguous
    }

    fn is_grouped(&self, cell: &Ambiguous) -> bool {
        if cell.is_comma { self.groups_with_commas() } else { self.groups_with_points() }
    }

    /// Returns whether the other cells leave a doubt that a cell has a decimal separator.
    fn is_doubtful(&self, cell: &Ambiguous) -> bool {
        let (own, other) =
            if cell.is_comma { (self.commas, self.points) } else { (self.points, self.commas) };
        self.is_grouped(cell) || other.decimal > 0 || self.lacks_decimals(own, other)
    }

    /// Calls `correct` with the row and the RTT in ms of each cell that has a thousands separator. Returns a note,
    /// unless the other cells show that all separators are decimal.
    pub(super) fn resolve(self, mut correct: impl FnMut(usize, u32)) -> Option<Fault> {
        for cell in self.ambiguous.iter().filter(|cell| self.is_grouped(cell)) {
            correct(cell.row, cell.grouped_ms);
        }

        let mut doubtful = self.ambiguous.iter().filter(|cell| self.is_doubtful(cell));
        let first = doubtful.next()?;
        let more = match doubtful.count() {
            0 => String::new(),
            others => format!(", the first of {} such cells", others + 1),
        };
        let Ambiguous { text, grouped_ms, .. } = first;
        let message = if self.is_grouped(first) {
            format!(
                "read {text:?} as {grouped_ms} ms{more}: write RTTs without a thousands separator"
            )
        } else {
            let ms = f64::from(*grouped_ms) / 1_000.0;
            format!(
                "read {text:?} as {ms} ms{more}: if it means {grouped_ms} ms, remove the separator"
            )
        };
        Some(Fault { line: Some(first.line), ..Fault::new("", message) })
    }
}
