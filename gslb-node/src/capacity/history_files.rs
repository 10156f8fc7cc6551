//! Stores the load of the regions for the last eight days, with one file per day and one line per minute.
//!
//! ```text
//! load/2026-12-20.jsonl    {"at":1797800400,"answers":{"fra":6123},"rtt_us":{"fra":2150},"pools":{"web":{"fra":6123}}}
//! ```
//!
//! The files are not replicated. Each node records the totals of all nodes, and has gaps for the minutes in which it
//! was not running. Reading skips lines that were truncated by a crash. It also skips lines outside the requested
//! period, which may be out of order if the clock was set back.

use crate::age_guard::AgeGuard;
use crate::day_files::DayFiles;
use gslb_api::BalancerLoad;
use gslb_data_path::demand::region_loss::{DAY_S, HISTORY_DAYS, WeekLoads};
use parking_lot::Mutex;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

/// Number of days to retain, including today.
const RETENTION_DAYS: u64 = 8;

/// Maximum size of one day's file, enough for 250 regions. Further minutes are dropped.
const DAY_BYTES_MAX: u64 = 16 << 20;

/// The load of all regions during one minute.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LoadMinute {
    /// Start of the minute, in seconds since the Unix epoch.
    pub(crate) at: u64,
    /// Number of steered answers from all nodes, by region. Regions without answers are omitted.
    pub(crate) answers: BTreeMap<String, u64>,
    /// Median RTT of this node's probes to each region's endpoints, in microseconds.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) rtt_us: BTreeMap<String, u64>,
    /// Number of answers for the busiest pools, by pool and region.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) pools: BTreeMap<String, BTreeMap<String, u64>>,
    /// The load that each region's load balancers reported at the end of the minute.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) balancers: BTreeMap<String, BalancerLoad>,
}

/// The part of a [`LoadMinute`] that forecasts need. Skipping the rest makes reading a week much cheaper.
#[derive(Deserialize)]
struct MinuteAnswers {
    at: u64,
    answers: BTreeMap<String, u64>,
}

/// The directory of the history files. Clones use the same directory.
#[derive(Clone, Debug)]
pub(crate) struct LoadHistory(DayFiles, Arc<Mutex<AgeGuard>>);

impl LoadHistory {
    pub(crate) fn new(directory: &Path) -> Self {
        Self(DayFiles::new(directory), Arc::new(Mutex::new(AgeGuard::new(directory))))
    }

    /// Appends a minute. Removes expired files when it starts the file of a new day.
    pub(crate) fn add(&self, minute: &LoadMinute) -> io::Result<()> {
        let day = minute.at / DAY_S;
        let may_expire = self.1.lock().permits(minute.at.saturating_mul(1_000));
        match self.0.bytes(day) {
            0 if may_expire => self.0.remove_before(day.saturating_sub(RETENTION_DAYS - 1))?,
            DAY_BYTES_MAX.. => return Ok(()),
            _ => {}
        }
        self.0.append(day, [minute])
    }

    /// Returns the recorded minutes in `from_s..to_s`, in seconds since the Unix epoch.
    pub(crate) fn between(&self, from_s: u64, to_s: u64) -> io::Result<Vec<LoadMinute>> {
        let mut minutes = Vec::new();
        self.read_days(from_s, to_s, |minute: LoadMinute| {
            if (from_s..to_s).contains(&minute.at) {
                minutes.push(minute);
            }
        })?;
        Ok(minutes)
    }

    /// Returns the answers of today and of the seven days before.
    pub(crate) fn last_week(&self, now_s: u64) -> io::Result<WeekLoads> {
        let (mut week, from_s) = (WeekLoads::default(), now_s.saturating_sub(HISTORY_DAYS * DAY_S));
        self.read_days(from_s, now_s, |MinuteAnswers { at, answers }| {
            if at <= now_s {
                week.add_minute(at, &answers);
            }
        })?;
        Ok(week)
    }

    /// Calls `each` with every valid line in the files of the days from `from_s` to `to_s`.
    fn read_days<T: DeserializeOwned>(
        &self,
        from_s: u64,
        to_s: u64,
        mut each: impl FnMut(T),
    ) -> io::Result<()> {
        for day in from_s / DAY_S..=to_s / DAY_S {
            self.0.read(day)?.into_iter().for_each(&mut each);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::{self, OpenOptions};
    use std::io::Write as _;

    /// 20 December 2026, 00:00 UTC.
    const DAY: u64 = 1_797_724_800;

    fn minute(at: u64, answers: u64) -> LoadMinute {
        let for_fra = |count| BTreeMap::from([("fra".to_owned(), count)]);
        LoadMinute {
            at,
            answers: for_fra(answers),
            rtt_us: for_fra(2_000),
            ..LoadMinute::default()
        }
    }

    #[test]
    fn reads_across_days_and_skips_torn_line() {
        let dir = tempfile::tempdir().unwrap();
        let history = LoadHistory::new(&dir.path().join("load"));
        assert_eq!(history.between(DAY, DAY + DAY_S).unwrap(), []);
        let [before, first, last] = [DAY - 60, DAY, DAY + 60].map(|at| minute(at, at % 7));
        history.add(&before).unwrap();
        history.add(&first).unwrap();
        let today = dir.path().join("load/2026-12-20.jsonl");
        let mut file = OpenOptions::new().append(true).open(&today).unwrap();
        file.write_all(b"{\"at\":17977").unwrap();
        history.add(&last).unwrap();
        let all = history.between(DAY - 60, DAY + 61).unwrap();
        assert_eq!(all, [before, first.clone(), last]);
        assert_eq!(history.between(DAY, DAY + 60).unwrap(), [first]);
    }

    #[tokio::test(start_paused = true)]
    async fn retention_and_daily_size_limit_apply() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("notes.txt"), "stays").unwrap();
        let history = LoadHistory::new(dir.path());
        for day in 0..10 {
            history.add(&minute(DAY + day * DAY_S, 1)).unwrap();
            tokio::time::advance(std::time::Duration::from_secs(DAY_S)).await;
        }
        // A wrong clock deletes nothing.
        history.add(&minute(DAY + 700 * DAY_S, 1)).unwrap();
        assert_eq!(history.between(DAY, DAY + 10 * DAY_S).unwrap().len(), 8);
        assert!(dir.path().join("notes.txt").exists());
        let last = history.0.file(DAY / DAY_S + 9);
        OpenOptions::new().write(true).open(&last).unwrap().set_len(DAY_BYTES_MAX).unwrap();
        history.add(&minute(DAY + 9 * DAY_S + 60, 1)).unwrap();
        assert_eq!(fs::metadata(&last).unwrap().len(), DAY_BYTES_MAX);
    }
}
