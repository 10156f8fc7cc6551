//! What the regions answered in each minute of the last eight days: a file a day, a line a minute.
//!
//! ```text
//! load/2026-12-20.jsonl    {"at":1797800400,"answers":{"fra":6123},"rtt_us":{"fra":2150},"pools":{"web":{"fra":6123}}}
//! ```
//!
//! Beside the agreed state: each node writes down what it heard from all, and lacks the minutes in which it did not
//! run. A line that a crash cut short is left out, and so is one from a clock that was set back.

use gslb_api::BalancerLoad;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// Days that are kept, today included.
const DAYS: u64 = 8;

const DAY_S: u64 = 86_400;

/// Most bytes of a day, enough for 250 regions: what comes after is not written.
const DAY_BYTES_MAX: u64 = 16 << 20;

/// What every region answered in a minute.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LoadMinute {
    /// When it began, s since 1970.
    pub(crate) at: u64,
    /// Steered answers of all nodes; a region that is not there had none.
    pub(crate) answers: BTreeMap<String, u64>,
    /// How fast the endpoints of each region answer this node's probes, the median, us.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) rtt_us: BTreeMap<String, u64>,
    /// The answers for the pools that are asked for most, by pool and region.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) pools: BTreeMap<String, BTreeMap<String, u64>>,
    /// What the load balancers of each region reported at its end.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) balancers: BTreeMap<String, BalancerLoad>,
}

/// The folder with those files; clones share it.
#[derive(Clone, Debug)]
pub(crate) struct LoadHistory(Arc<Path>);

impl LoadHistory {
    pub(crate) fn new(folder: &Path) -> Self {
        Self(Arc::from(folder))
    }

    fn file(&self, day: u64) -> PathBuf {
        let at = i64::try_from(day * DAY_S).ok().and_then(|s| jiff::Timestamp::from_second(s).ok());
        self.0.join(format!("{}.jsonl", at.unwrap_or_default().strftime("%Y-%m-%d")))
    }

    /// Adds a minute, and removes what is too old.
    pub(crate) fn add(&self, minute: &LoadMinute) -> io::Result<()> {
        let day = minute.at / DAY_S;
        let path = self.file(day);
        if !path.exists() {
            fs::create_dir_all(&self.0)?;
            self.forget_before(day.saturating_sub(DAYS - 1))?;
        }
        let mut file = OpenOptions::new().create(true).append(true).open(&path)?;
        if file.metadata()?.len() >= DAY_BYTES_MAX {
            return Ok(());
        }
        let mut line = serde_json::to_string(minute)?;
        line.push('\n');
        file.write_all(line.as_bytes())
    }

    fn forget_before(&self, day: u64) -> io::Result<()> {
        // Dates sort as text.
        let oldest = self.file(day);
        for entry in fs::read_dir(&self.0)? {
            let path = entry?.path();
            if path.extension().is_some_and(|of| of == "jsonl") && path < oldest {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }

    /// Every minute from one moment to before another, s since 1970.
    pub(crate) fn between(&self, from_s: u64, to_s: u64) -> io::Result<Vec<LoadMinute>> {
        let mut minutes = Vec::new();
        for day in from_s / DAY_S..=to_s / DAY_S {
            let text = match fs::read(self.file(day)) {
                Ok(text) => text,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            let lines = text.split(|byte| *byte == b'\n');
            let read = lines.filter_map(|line| serde_json::from_slice::<LoadMinute>(line).ok());
            minutes.extend(read.filter(|minute| (from_s..to_s).contains(&minute.at)));
        }
        Ok(minutes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 20 December 2026, 00:00 UTC.
    const DAY: u64 = 1_797_724_800;

    fn minute(at: u64, answers: u64) -> LoadMinute {
        let of = |count| BTreeMap::from([("fra".to_owned(), count)]);
        LoadMinute { at, answers: of(answers), rtt_us: of(2_000), ..LoadMinute::default() }
    }

    #[test]
    fn minutes_are_read_back_across_days_and_a_torn_line_is_left_out() {
        let dir = tempfile::tempdir().unwrap();
        let history = LoadHistory::new(&dir.path().join("load"));
        assert_eq!(history.between(DAY, DAY + DAY_S).unwrap(), []);
        let [before, first, last] = [DAY - 60, DAY, DAY + 60].map(|at| minute(at, at % 7));
        history.add(&before).unwrap();
        history.add(&first).unwrap();
        let today = dir.path().join("load/2026-12-20.jsonl");
        let mut file = OpenOptions::new().append(true).open(&today).unwrap();
        file.write_all(b"{\"at\":17977\n").unwrap();
        history.add(&last).unwrap();
        let all = history.between(DAY - 60, DAY + 61).unwrap();
        assert_eq!(all, [before, first.clone(), last]);
        assert_eq!(history.between(DAY, DAY + 60).unwrap(), [first]);
    }

    #[test]
    fn eight_days_are_kept_and_a_day_has_a_limit() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("notes.txt"), "stays").unwrap();
        let history = LoadHistory::new(dir.path());
        for day in 0..10 {
            history.add(&minute(DAY + day * DAY_S, 1)).unwrap();
        }
        assert_eq!(history.between(DAY, DAY + 10 * DAY_S).unwrap().len(), 8);
        assert!(dir.path().join("notes.txt").exists());
        let last = history.file(DAY / DAY_S + 9);
        OpenOptions::new().write(true).open(&last).unwrap().set_len(DAY_BYTES_MAX).unwrap();
        history.add(&minute(DAY + 9 * DAY_S + 60, 1)).unwrap();
        assert_eq!(fs::metadata(&last).unwrap().len(), DAY_BYTES_MAX);
    }
}
