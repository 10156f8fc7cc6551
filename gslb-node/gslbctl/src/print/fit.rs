//! Distributes the width of a terminal among the columns of a table.
//!
//! ```text
//! everything fits ------> use the natural widths
//! too wide -------------> wrap text at spaces, down to a readable width
//! still too wide -------> drop optional columns
//! still too wide -------> break words as well
//! ```

/// Number of spaces between two table columns.
pub(super) const GAP: usize = 2;
/// Minimum width of a column with wrapped text, in characters.
const READABLE_WIDTH: usize = 32;

#[derive(Clone, Copy, Debug)]
pub(super) struct ColumnWidths {
    pub(super) full: usize,
    pub(super) longest_word: usize,
    /// The order in which the column is dropped if space runs out, lowest first. `None` if the column is never dropped.
    pub(super) drop_order: Option<usize>,
}

impl ColumnWidths {
    /// Returns the smallest width at which the column is still readable.
    fn min_width(&self) -> usize {
        self.longest_word.max(self.full.min(READABLE_WIDTH))
    }
}

/// Returns the width of each column for a terminal that is `room` characters wide. `None` means that the column is
/// dropped.
pub(super) fn fit(needs: &[ColumnWidths], room: usize) -> Vec<Option<usize>> {
    let mut kept: Vec<bool> = vec![true; needs.len()];
    let total_width = |kept: &[bool], width_of: &dyn Fn(&ColumnWidths) -> usize| -> usize {
        let widths =
            needs.iter().zip(kept).filter(|(_, kept)| **kept).map(|(need, _)| width_of(need) + GAP);
        widths.sum::<usize>().saturating_sub(GAP)
    };
    while total_width(&kept, &ColumnWidths::min_width) > room {
        let spare = needs.iter().enumerate().filter(|(at, _)| kept.get(*at) == Some(&true));
        let next = spare.filter_map(|(at, need)| Some((need.drop_order?, at))).min();
        let Some(out) = next.and_then(|(_, at)| kept.get_mut(at)) else { break };
        *out = false;
    }
    let columns = kept.iter().filter(|kept| **kept).count();
    let room = room.saturating_sub(GAP * columns.saturating_sub(1));
    let mut order: Vec<usize> =
        (0..needs.len()).filter(|at| kept.get(*at) == Some(&true)).collect();
    let least = |at: &usize| needs.get(*at).map_or(0, ColumnWidths::min_width);
    let is_tight = order.iter().map(least).sum::<usize>() > room;
    // Give each column its minimum width, unless even that does not fit. Then share the remaining space, starting with
    // the columns that need the least.
    let base = |at: &usize| if is_tight { 1 } else { least(at) };
    let mut left = room.saturating_sub(order.iter().map(base).sum());
    let wants = |at: &usize| needs.get(*at).map_or(0, |need| need.full).saturating_sub(base(at));
    order.sort_by_key(wants);
    let mut widths = vec![None; needs.len()];
    for (position, at) in order.iter().enumerate() {
        let more = wants(at).min(left / (order.len() - position));
        left -= more;
        if let Some(width) = widths.get_mut(*at) {
            *width = Some(base(at) + more);
        }
    }
    widths
}

#[cfg(test)]
mod tests {
    use super::*;

    fn need(whole: usize, word: usize) -> ColumnWidths {
        ColumnWidths { full: whole, longest_word: word, drop_order: None }
    }

    #[test]
    fn fitting_columns_keep_their_width() {
        assert_eq!(fit(&[need(10, 10), need(30, 8)], 42), [Some(10), Some(30)]);
        assert_eq!(fit(&[], 80), []);
    }

    #[test]
    fn wraps_text_then_drops_columns_then_breaks_words() {
        let text = need(100, 9);
        assert_eq!(fit(&[need(10, 10), text], 80), [Some(10), Some(68)]);
        let spare = |spared| ColumnWidths { drop_order: Some(spared), ..need(20, 20) };
        let all = [need(10, 10), spare(1), spare(0), text];
        assert_eq!(fit(&all, 100), [Some(10), Some(20), Some(20), Some(44)]);
        assert_eq!(fit(&all, 70), [Some(10), Some(20), None, Some(36)]);
        assert_eq!(fit(&all, 40), [Some(10), None, None, Some(28)]);
        let words = fit(&[need(10, 10), need(60, 60), need(60, 60)], 80);
        assert_eq!(words, [Some(10), Some(33), Some(33)]);
    }

    #[test]
    fn lines_never_exceed_terminal_width() {
        for room in 20..200 {
            for seed in 0..50_usize {
                let column = |n: usize| {
                    let whole = (seed * 31 + n * 17) % 90 + 1;
                    let spared = (n % 3 == 1).then_some(n);
                    ColumnWidths {
                        full: whole,
                        longest_word: whole / (n % 4 + 1) + 1,
                        drop_order: spared,
                    }
                };
                let widths = fit(&(0..7).map(column).collect::<Vec<_>>(), room);
                let widths: Vec<usize> = widths.into_iter().flatten().collect();
                let line = widths.iter().sum::<usize>() + GAP * (widths.len() - 1);
                assert!(
                    line <= room && widths.iter().all(|width| *width > 0),
                    "{room}: {widths:?}"
                );
            }
        }
    }
}
