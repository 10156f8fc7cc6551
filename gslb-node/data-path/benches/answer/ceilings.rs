//! Upper limits on the instruction counts of the benchmarks, checked in as `ceilings.txt`.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::PathBuf;

/// Maximum instructions per round, by benchmark name.
pub(crate) struct Ceilings(BTreeMap<String, u64>);

/// Returns the highest count that passes. The slack covers small differences between compiler releases and C libraries.
pub(crate) fn with_slack(ceiling: u64) -> u64 {
    ceiling + ceiling / 20 + 8
}

impl Ceilings {
    /// Reads `ceilings.txt`, in which each line has an instruction count and a benchmark name.
    pub(crate) fn read() -> Self {
        let text = std::fs::read_to_string(path()).expect("ceilings.txt is there");
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        let parsed = lines.map(|line| {
            let (count, name) = line.trim().split_once(' ').expect("a count and a name");
            (name.to_owned(), count.parse().expect("a count"))
        });
        Self(parsed.collect())
    }

    /// Returns the instruction limit of the benchmark `name`.
    pub(crate) fn get(&self, name: &str) -> Option<u64> {
        self.0.get(name).copied()
    }

    /// Writes `ceilings.txt`.
    pub(crate) fn write(counts: impl Iterator<Item = (String, u64)>) {
        let mut text = "# Instructions a round; main.rs says how to write them.\n".to_owned();
        for (name, count) in counts {
            let _ = writeln!(text, "{count:>5} {name}");
        }
        std::fs::write(path(), text).expect("ceilings.txt can be written");
    }
}

fn path() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("benches/answer/ceilings.txt")
}
