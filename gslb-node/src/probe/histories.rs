//! Keeps the learned response times and the number of relapses across a restart, in the file `response-times` of the data directory.
//!
//! The file is only a cache. Without it, or with a damaged one, the node learns the times again.

use super::schedule::TaskId;
use super::target::Target;
use super::verdict::Learned;
use gslb_identity::write_atomic;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

const FILE_NAME: &str = "response-times";
const VERSION: u32 = 1;
/// The least time between two writes.
const WRITE_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Default, Serialize, Deserialize)]
struct File {
    version: u32,
    /// The history of each task, with the checksum of its request.
    tasks: BTreeMap<String, (u32, Learned)>,
}

#[derive(Default)]
pub struct Histories {
    /// The entries of the file that no task has taken yet.
    stored: Mutex<File>,
    current: Mutex<BTreeMap<String, (u32, Learned)>>,
    changed: Notify,
}

fn key((subject, monitor): &TaskId) -> String {
    let address = subject.address.map(|it| it.to_string()).unwrap_or_default();
    format!("{} {monitor} {address}", subject.endpoint)
}

fn checksum(target: &Target) -> u32 {
    let destination = target.host.as_ref().map(|(name, _)| name).ok_or(target.address.ip());
    let request = (destination, target.address.port(), &target.monitor.check, target.relearned_ms);
    crc32fast::hash(&serde_json::to_vec(&request).unwrap_or_default())
}

impl Histories {
    pub(crate) fn read(directory: &Path) -> Self {
        let bytes = std::fs::read(directory.join(FILE_NAME)).unwrap_or_default();
        let file = serde_json::from_slice::<File>(&bytes).ok().filter(|it| it.version == VERSION);
        Self { stored: Mutex::new(file.unwrap_or_default()), ..Self::default() }
    }

    /// Returns the history that a task had before the node started, unless its request has changed.
    pub(super) fn take(&self, id: &TaskId, target: &Target) -> Option<Learned> {
        let key = target.monitor.learns_response_time().then(|| key(id))?;
        let entry = self.stored.lock().tasks.remove(&key);
        let entry = entry
            .filter(|(known, history)| *known == checksum(target) && history.times.is_valid())?;
        self.current.lock().insert(key, entry.clone());
        Some(entry.1)
    }

    /// Stores or removes the history of a task.
    pub(super) fn put(&self, id: &TaskId, history: Option<(&Target, Learned)>) {
        let mut current = self.current.lock();
        if let Some((target, history)) = history {
            current.insert(key(id), (checksum(target), history));
            self.changed.notify_one();
        } else if !current.is_empty() {
            current.remove(&key(id));
        }
    }

    /// Writes the file after each change.
    pub(crate) async fn write(self: Arc<Self>, directory: PathBuf) {
        loop {
            self.changed.notified().await;
            let tasks = self.current.lock().clone();
            let path = directory.join(FILE_NAME);
            let write = move || {
                write_atomic(&path, &serde_json::to_vec(&File { version: VERSION, tasks })?, 0o600)
            };
            if let Ok(Err(error)) = spawn_blocking(write).await {
                tracing::warn!(%error, "cannot store the learned response times, so a restart loses them");
            }
            sleep(WRITE_INTERVAL).await;
        }
    }
}

#[cfg(test)]
mod live {
    use super::*;
    use crate::probe::usual_time::UsualTime;
    use crate::probe::{parse_config, targets};
    use gslb_state::State;

    fn target(path: &str) -> (TaskId, Target) {
        let config = parse_config(&format!(
            "regions = [{{ id = 'a' }}]\nmonitors = [{{ id = 'm', kind = 'http', path = '{path}', degrade = 'auto' }}]\n\
             pools = [{{ id = 'p', monitor = 'm', endpoints = [{{ id = 'e', region = 'a', address = '192.0.2.1' }}] }}]"
        ));
        let ((endpoint, monitor), target) =
            targets(&State { config, ..State::default() }, &|_, _| true).pop_first().unwrap();
        ((endpoint.into(), monitor), target)
    }

    #[tokio::test]
    async fn history_survives_a_restart_unless_the_request_changes_or_the_file_is_damaged() {
        let (directory, histories) = (tempfile::tempdir().unwrap(), Arc::new(Histories::default()));
        let usual_ms = |path| {
            let (id, target) = target(path);
            Histories::read(directory.path())
                .take(&id, &target)
                .filter(|it| it.flaps == 3)?
                .times
                .usual_ms()
        };
        let (id, own) = target("/a");
        histories.put(&id, Some((&own, Learned { times: UsualTime::starting_at(180), flaps: 3 })));
        tokio::spawn(histories.write(directory.path().to_owned()));
        while usual_ms("/a").is_none() {
            tokio::task::yield_now().await;
        }
        assert_eq!([usual_ms("/a"), usual_ms("/b")], [Some(180), None]);

        let path = directory.path().join(FILE_NAME);
        let text = std::fs::read_to_string(&path).unwrap();
        for damaged in
            [&text[..text.len() / 2], &text.replace(",0,", ",65535,"), &text.replace(":1,", ":2,")]
        {
            std::fs::write(&path, damaged).unwrap();
            assert_eq!(usual_ms("/a"), None, "{damaged}");
        }
    }
}
