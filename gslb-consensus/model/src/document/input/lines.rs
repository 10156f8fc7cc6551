//! Maps byte offsets in a text to line numbers.

#[derive(Debug)]
pub struct Lines(Vec<usize>);

impl Lines {
    pub fn new(text: &str) -> Self {
        let after = text.bytes().enumerate().filter(|(_, byte)| *byte == b'\n');
        Self(std::iter::once(0).chain(after.map(|(at, _)| at + 1)).collect())
    }

    /// Returns the 1-based number of the line that contains byte offset `at`.
    pub fn number(&self, at: usize) -> u32 {
        u32::try_from(self.0.partition_point(|start| *start <= at)).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn offsets_map_to_line_numbers() {
        let lines = Lines::new("a\n\nbc\n");
        assert_eq!([0, 1, 2, 3, 4, 5, 6, 99].map(|at| lines.number(at)), [1, 1, 2, 3, 3, 3, 4, 4]);
        assert_eq!(Lines::new("").number(0), 1);
    }
}
