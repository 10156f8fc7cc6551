//! Text tables. All tables of `gslbctl` use this type, so that they follow the same rules:
//!
//! ```text
//! on a terminal   fits its width and one screen: text is wrapped, optional columns are
//!                 dropped, long tables are truncated; a footer lists what is missing
//! --wide          every row, every column, including rarely needed columns; nothing is wrapped or omitted
//! in a pipe       every row on one line, nothing wrapped or omitted: grep finds everything
//! ```

use super::fit::{ColumnWidths, GAP, fit};
use super::output::{Tone, paint};
use super::text::{width, word_width, wrap};
use gslb_model::text::count;
use gslb_model::text::sanitize;
use std::borrow::Cow;
use std::iter::repeat_n;

#[derive(Clone, Debug, Default)]
pub struct Table {
    columns: Vec<Column>,
    rows: Vec<Vec<Cell>>,
    worst_first: bool,
    is_always_aligned: bool,
    at_most: Option<usize>,
    filters: &'static str,
    empty_text: &'static str,
}

#[derive(Clone, Debug)]
struct Column {
    heading: String,
    shown: Visibility,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Visibility {
    Always,
    /// Shown unless the terminal is too narrow. Holds the column's position in the drop order, where the lowest is
    /// dropped first.
    Optional(usize),
    /// Shown only with `--wide`.
    Wide,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cell {
    text: String,
    tone: Tone,
    /// A shorter text that replaces `text` on a terminal.
    short: Option<String>,
}

/// The display settings with which a table is rendered.
#[derive(Clone, Copy, Debug, Default)]
pub struct View {
    pub wide: bool,
    pub colour: bool,
    /// The size of the terminal to fit. `None` prints each row on one line of any length.
    pub screen: Option<Screen>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Screen {
    pub columns: usize,
    pub lines: usize,
}

/// Minimum number of rows that a truncated table shows.
const ROWS_MIN: usize = 10;
/// Number of screen lines reserved for the text before and after a table.
const RESERVED_LINES: usize = 10;
/// Maximum number of lines per cell on a terminal.
const CELL_LINES_MAX: usize = 4;
/// Maximum width to which a column is padded when the output goes to a pipe. A wider cell does not widen the column; it
/// only shifts the following cells of its row.
const PAD_MAX: usize = 60;

impl Cell {
    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    pub(crate) fn tone(&self) -> Tone {
        self.tone
    }

    /// Creates a cell with the colour of `tone`. Control characters in `text` are escaped.
    pub fn new(tone: Tone, text: impl Into<String>) -> Self {
        let text: String = text.into();
        let text = match sanitize(&text, &[]) {
            Cow::Borrowed(_) => text,
            Cow::Owned(shown) => shown,
        };
        Self { text, tone, short: None }
    }

    /// Sets a shorter text to show on a terminal, where the full text might not fit.
    pub fn or_short(self, short: impl Into<String>) -> Self {
        Self { short: Some(Self::new(self.tone, short).text), ..self }
    }

    fn shown(&self, view: &View) -> &str {
        let short = self.short.as_ref().filter(|_| view.screen.is_some());
        short.unwrap_or(&self.text)
    }

    /// Returns the sort rank of the cell: errors first, then warnings, then everything else.
    pub(crate) fn rank(&self) -> u8 {
        match self.tone {
            Tone::Bad => 0,
            Tone::Warn => 1,
            _ => 2,
        }
    }
}

impl<T: ToString> From<T> for Cell {
    fn from(text: T) -> Self {
        Self::new(Tone::Plain, text.to_string())
    }
}

/// A value that can be a table cell: a text, a number or a `Cell`.
pub trait Content {
    fn cell(&self) -> Cell;
}

impl<T: Clone + Into<Cell>> Content for T {
    fn cell(&self) -> Cell {
        self.clone().into()
    }
}

impl Table {
    pub fn new(headings: &[&str]) -> Self {
        let column =
            |h: &&str| Column { heading: sanitize(h, &[]).into_owned(), shown: Visibility::Always };
        Self { columns: headings.iter().map(column).collect(), ..Self::default() }
    }

    /// Marks columns that may be dropped on a narrow terminal, in the order in which they are dropped.
    pub fn optional(mut self, headings: &[&str]) -> Self {
        for (order, heading) in headings.iter().enumerate() {
            self.set(heading, Visibility::Optional(order));
        }
        self
    }

    /// Marks columns that are shown only with `--wide`.
    pub fn wide(mut self, headings: &[&str]) -> Self {
        headings.iter().for_each(|heading| self.set(heading, Visibility::Wide));
        self
    }

    /// Shows the columns that have no content only with `--wide`, also in a pipe. Call this after adding the rows.
    pub fn without_empty_columns(mut self) -> Self {
        for (at, column) in self.columns.iter_mut().enumerate() {
            let mut cells = self.rows.iter().filter_map(|row| row.get(at));
            if cells.all(|cell| matches!(cell.text(), "" | "-")) {
                column.shown = Visibility::Wide;
            }
        }
        self
    }

    fn set(&mut self, heading: &str, shown: Visibility) {
        let column = self.columns.iter_mut().find(|column| column.heading == heading);
        debug_assert!(column.is_some(), "no column {heading}");
        if let Some(column) = column {
            column.shown = shown;
        }
    }

    /// Sorts the rows by severity, worst first. Rows of equal severity keep their order.
    pub fn worst_first(mut self) -> Self {
        self.worst_first = true;
        self
    }

    /// Pads each column to its widest cell in a pipe, even beyond `PAD_MAX`. Use this if wide cells are common.
    pub fn always_aligned(mut self) -> Self {
        self.is_always_aligned = true;
        self
    }

    /// Limits the table to `rows` rows on a terminal, to leave room for the output that follows.
    pub fn at_most(mut self, rows: usize) -> Self {
        self.at_most = Some(rows);
        self
    }

    /// Sets the hint about filter options that is shown when rows are omitted.
    pub fn filters(mut self, hint: &'static str) -> Self {
        self.filters = hint;
        self
    }

    /// Sets the text to print instead of the table if it has no rows.
    pub fn if_empty(mut self, text: &'static str) -> Self {
        self.empty_text = text;
        self
    }

    pub fn row(&mut self, cells: &[&dyn Content]) {
        self.cells(cells.iter().map(|content| content.cell()));
    }

    pub fn cells(&mut self, cells: impl IntoIterator<Item = Cell>) {
        self.rows.push(cells.into_iter().collect());
    }

    /// Renders the table, with two spaces between columns and no trailing spaces.
    pub fn draw(&self, view: &View) -> String {
        if self.rows.is_empty() {
            return if self.empty_text.is_empty() {
                String::new()
            } else {
                format!("{}\n", self.empty_text)
            };
        }
        let mut rows: Vec<&[Cell]> = self.rows.iter().map(Vec::as_slice).collect();
        if self.worst_first {
            rows.sort_by_key(|row| self.rank(row));
        }
        let chosen: Vec<usize> = (0..self.columns.len())
            .filter(|at| {
                view.wide || self.columns.get(*at).is_some_and(|c| c.shown != Visibility::Wide)
            })
            .collect();
        match view.screen {
            Some(screen) => self.draw_fitting(rows, chosen, view, screen),
            None => self.draw_whole(&rows, &chosen, view),
        }
    }

    /// Returns the sort rank of a row, ignoring the columns that are shown only with `--wide`.
    fn rank(&self, row: &[Cell]) -> Option<u8> {
        let seen =
            row.iter().zip(&self.columns).filter(|(_, column)| column.shown != Visibility::Wide);
        seen.map(|(cell, _)| cell.rank()).min()
    }

    /// Renders each row on one line, without wrapping or truncation.
    fn draw_whole(&self, rows: &[&[Cell]], chosen: &[usize], view: &View) -> String {
        let heads = self.heading_cells();
        let all = || std::iter::once(heads.as_slice()).chain(rows.iter().copied());
        let pad = |at: &usize| {
            let cells = all().filter_map(|row| row.get(*at));
            let widths = cells.map(|cell| width(&cell.text));
            widths.filter(|width| self.is_always_aligned || *width <= PAD_MAX).max().unwrap_or(0)
        };
        let widths: Vec<usize> = chosen.iter().map(pad).collect();
        let mut out = String::new();
        for row in all() {
            let cells = chosen.iter().filter_map(|at| row.get(*at));
            let cells = cells.map(|cell| (cell.tone, Cow::Borrowed(cell.text.as_str())));
            line(&mut out, &cells.collect::<Vec<_>>(), &widths, view.colour);
        }
        out
    }

    /// Renders as much as fits on the terminal, followed by a footer that lists the omitted content.
    fn draw_fitting(
        &self,
        mut rows: Vec<&[Cell]>,
        mut chosen: Vec<usize>,
        view: &View,
        screen: Screen,
    ) -> String {
        let fits = screen.lines.saturating_sub(RESERVED_LINES).max(ROWS_MIN);
        let limit = self.at_most.unwrap_or(fits);
        let all = rows.len();
        // Truncate only if that omits at least two rows, because the footer itself takes up one line.
        if all > limit.saturating_add(1) {
            rows.truncate(limit);
        }
        let has_content = |at: &usize| {
            let cells = rows.iter().filter_map(|row| row.get(*at));
            cells.map(|cell| cell.shown(view)).any(|text| !matches!(text, "" | "-"))
        };
        chosen.retain(has_content);
        let heads = self.heading_cells();
        let needs: Vec<ColumnWidths> =
            chosen.iter().map(|at| self.column_widths(*at, &heads, &rows, view)).collect();
        let widths = fit(&needs, screen.columns);
        let shown = chosen.iter().zip(&widths).filter_map(|(at, width)| Some((*at, (*width)?)));
        let (columns, widths): (Vec<usize>, Vec<usize>) = shown.unzip();
        let mut out = String::new();
        let mut is_cut = false;
        for row in std::iter::once(heads.as_slice()).chain(rows.iter().copied()) {
            let cells = columns.iter().zip(&widths).map(|(at, width)| {
                let cell = row.get(*at);
                let text = cell.map_or("", |cell| cell.shown(view));
                let mut lines = wrap(text, *width, "");
                if lines.len() > CELL_LINES_MAX {
                    is_cut = true;
                    lines.truncate(CELL_LINES_MAX);
                    lines.pop();
                    lines.push("...".into());
                }
                (cell.map(|cell| cell.tone).unwrap_or_default(), lines)
            });
            let cells: Vec<(Tone, Vec<Cow<'_, str>>)> = cells.collect();
            let height = cells.iter().map(|(_, lines)| lines.len()).max().unwrap_or(0);
            for number in 0..height {
                let part = cells
                    .iter()
                    .map(|(tone, lines)| (*tone, lines.get(number).cloned().unwrap_or_default()));
                line(&mut out, &part.collect::<Vec<_>>(), &widths, view.colour);
            }
        }
        let out_of_room: Vec<&str> = chosen
            .iter()
            .filter(|at| !columns.contains(at))
            .filter_map(|at| Some(self.columns.get(*at)?.heading.as_str()))
            .collect();
        if let Some(missing) = self.footer(all - rows.len(), &out_of_room, is_cut) {
            for part in wrap(&missing, screen.columns, "  ") {
                out.push_str(&paint(view.colour, Tone::Faint, &part));
                out.push('\n');
            }
        }
        out
    }

    fn heading_cells(&self) -> Vec<Cell> {
        self.columns.iter().map(|column| Cell::new(Tone::Faint, column.heading.as_str())).collect()
    }

    fn column_widths(
        &self,
        at: usize,
        heads: &[Cell],
        rows: &[&[Cell]],
        view: &View,
    ) -> ColumnWidths {
        let cells = || {
            let rows = std::iter::once(heads).chain(rows.iter().copied());
            rows.filter_map(|row| row.get(at)).map(|cell| cell.shown(view))
        };
        ColumnWidths {
            full: cells().map(width).max().unwrap_or(0),
            longest_word: cells().map(word_width).max().unwrap_or(0),
            drop_order: match self.columns.get(at).map(|column| column.shown) {
                Some(Visibility::Optional(order)) => Some(order),
                _ => None,
            },
        }
    }

    /// Returns the footer that lists the omitted rows, columns and text, and how to show them. Returns `None` if
    /// nothing was omitted.
    fn footer(&self, rows: usize, columns: &[&str], is_cut: bool) -> Option<String> {
        let mut omitted = Vec::new();
        if rows > 0 {
            omitted.push(format!("{} more", count(rows)));
        }
        if !columns.is_empty() {
            omitted.push(format!("no room for {}", columns.join(", ")));
        }
        if is_cut {
            omitted.push("long texts cut".to_owned());
        }
        let hint = match self.filters {
            "" => "--wide shows all".to_owned(),
            _ if rows == 0 => "--wide shows all".to_owned(),
            filters => format!("--wide, {filters}"),
        };
        (!omitted.is_empty()).then(|| format!("... {}: {hint}", omitted.join(", ")))
    }

    /// Renders the table as for a pipe.
    #[cfg(test)]
    pub fn render(&self, colour: bool) -> String {
        self.draw(&View { colour, ..View::default() })
    }
}

/// Appends one line of cells, without trailing spaces.
fn line(out: &mut String, cells: &[(Tone, Cow<'_, str>)], widths: &[usize], colour: bool) {
    let last = cells.iter().rposition(|(_, text)| !text.is_empty()).unwrap_or(0);
    for (column, ((tone, text), pad)) in cells.iter().zip(widths).enumerate().take(last + 1) {
        out.push_str(&paint(colour, *tone, text));
        if column < last {
            out.extend(repeat_n(' ', pad.saturating_sub(width(text)) + GAP));
        }
    }
    out.push('\n');
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table() -> Table {
        let mut table = Table::new(&["NODE", "ROLE"]);
        table.row(&[&"fra-1", &Cell::new(Tone::Good, "leader")]);
        table.row(&[&"zürich", &""]);
        table
    }

    fn on(screen: (usize, usize), table: &Table) -> String {
        let screen = Screen { columns: screen.0, lines: screen.1 };
        table.draw(&View { screen: Some(screen), ..View::default() })
    }

    #[test]
    fn columns_are_aligned_without_trailing_spaces() {
        assert_eq!(table().render(false), "NODE    ROLE\nfra-1   leader\nzürich\n");
        assert_eq!(Table::new(&["NODE"]).render(false), "");
    }

    #[test]
    fn colour_does_not_move_columns() {
        let plain = table().render(false);
        let coloured = table().render(true);
        assert!(coloured.contains("\x1b[32mleader\x1b[0m"));
        let mut stripped = coloured;
        for code in ["\x1b[32m", "\x1b[2m", "\x1b[0m"] {
            stripped = stripped.replace(code, "");
        }
        assert_eq!(stripped, plain);
    }

    /// Builds a table with `rows` rows, in which every hundredth row has an error.
    fn long(rows: usize) -> Table {
        let mut table = Table::new(&["ID", "STATE", "WHY", "WHERE", "DIGEST"])
            .optional(&["WHERE"])
            .wide(&["DIGEST"])
            .worst_first()
            .filters("--state");
        for row in 0..rows {
            let tone = if row % 100 == 99 { Tone::Bad } else { Tone::Good };
            let reason = "the certificate of that name ends in so many days".repeat(1 + row % 2);
            let place = format!("host-{row}.rack-7.fra.example.net");
            let state = Cell::new(tone, if tone == Tone::Bad { "down" } else { "up" });
            table.row(&[&format!("id-{row}"), &state, &reason, &place, &"0123456789abcdef"]);
        }
        table
    }

    #[test]
    fn table_fits_terminal_for_any_row_count() {
        for rows in [1, 100, 20_000] {
            for (columns, lines) in [(80, 24), (120, 50), (200, 24)] {
                let text = on((columns, lines), &long(rows));
                let widest = text.lines().map(width).max().unwrap();
                assert!(widest <= columns, "{widest} of {columns}\n{text}");
                assert!(!text.contains("0123456789abcdef"), "{text}");
                let first = text.lines().nth(1).unwrap();
                assert!(rows == 1 || first.starts_with("id-99 "), "{text}");
                let footer = text.lines().last().unwrap();
                let shown = if lines == 24 { 14 } else { 40 };
                let more = format!("... {} more", count(rows.saturating_sub(shown)));
                assert_eq!(footer.starts_with(&more), rows > 1, "{text}");
            }
            let whole = long(rows).render(false);
            assert_eq!(whole.lines().count(), rows + 1);
            assert!(whole.contains(&format!("id-{} ", rows - 1)) && whole.contains("rack-7"));
        }
        let wide = long(100).draw(&View { wide: true, ..View::default() });
        assert!(wide.lines().count() == 101 && wide.contains("0123456789abcdef"));
    }

    #[test]
    fn footer_names_dropped_columns() {
        let text = on((60, 24), &long(1));
        let expected = "\
ID    STATE  WHY
id-0  up     the certificate of that name ends in so many
             days
... no room for WHERE: --wide shows all
";
        assert_eq!(text, expected);
    }

    #[test]
    fn long_cell_does_not_shift_other_rows() {
        let pools = (0..2_500).map(|n| format!("pool-{n} 2/2")).collect::<Vec<_>>().join(", ");
        let mut table = Table::new(&["REGION", "UP", "NOTE"]);
        table.row(&[&"fra", &Cell::from(&pools).or_short("2,500 pools fully up"), &"a"]);
        table.row(&[&"iad", &pools.repeat(3), &"b"]);
        table.row(&[&"sin", &"-", &"c"]);
        let whole = table.render(false);
        assert!(whole.contains("pool-2499 2/2") && whole.ends_with("sin     -   c\n"), "{whole}");
        let text = on((80, 24), &table);
        assert!(text.lines().nth(1).unwrap().contains("2,500 pools fully up"), "{text}");
        assert!(text.contains("long texts cut: --wide shows all"), "{text}");
    }

    #[test]
    fn control_characters_in_cells_are_escaped() {
        let mut table = Table::new(&["WHY"]);
        table.row(&[&Cell::new(Tone::Bad, "a\x1b[2J\nb")]);
        assert_eq!(table.render(false), "WHY\na\\u{1b}[2J b\n");
    }
}
