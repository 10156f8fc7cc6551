//! Saves periodic backups in a directory, and removes those beyond `keep`.

use gslb_backup::{About, Archive, BackupFile, PendingBackup};
use gslb_consensus::raft::free_bytes;
use gslb_state::State;
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};
use std::{fs, io};
use tokio::task::spawn_blocking;

use super::Backups;
use super::archive::build_archive;
use crate::config::{BackupConfig, NodeConfig};
use gslb_clock as clock;
use std::sync::Arc;

/// Delay before a failed backup is retried, unless the backup interval is shorter.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// Delay before an early backup, so that it includes the changes that belong together.
const SETTLING_DELAY: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct BackupReport {
    /// Time when the newest backup was saved or found to be up to date, in ms since the Unix epoch. 0 if there is no
    /// backup yet.
    pub(crate) made_ms: u64,
    /// Error message of the last backup attempt, or `None` if it succeeded.
    pub(crate) failed: Option<String>,
}

/// The disk space that backups leave free.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Reserve {
    /// A backup is postponed while less space is free.
    state_bytes: u64,
    /// A backup omits the GeoIP files if they would leave less space free.
    geoip_bytes: u64,
}

impl Reserve {
    pub(crate) fn new(config: &NodeConfig) -> Self {
        let low_bytes = config.space.low_bytes;
        if config.backup.is_declared() {
            Self { state_bytes: 0, geoip_bytes: low_bytes }
        } else {
            // Nobody has planned space for the built-in backups, so they leave the Raft log room to grow.
            Self { state_bytes: low_bytes, geoip_bytes: low_bytes * 2 }
        }
    }
}

/// Saves backups periodically until the node stops.
pub(crate) async fn run(backups: Arc<Backups>, config: BackupConfig, reserve: Reserve) {
    let report = &backups.report;
    let (cluster, identity) = (&backups.context.cluster, &backups.context.identity);
    let interval_ms = u64::try_from(config.every.as_millis()).unwrap_or(u64::MAX);
    let (dir, own) = (config.dir.clone(), Arc::clone(identity));
    let newest = spawn_blocking(move || {
        let all = list(&dir, &own.cluster).ok()?;
        let is_own = |path: &&PathBuf| {
            about_file(path).is_some_and(|it| it.cluster_uuid == own.cluster_uuid)
        };
        fs::metadata(all.iter().rfind(is_own)?).ok()?.modified().ok()
    });
    let newest = newest.await.ok().flatten();
    let mut states = cluster.watch();
    let mut saved = irreplaceable(&states.borrow());
    let age = newest.and_then(|at| at.elapsed().ok()).unwrap_or(config.every);
    let mut pause = config.every.saturating_sub(age);
    report.send_modify(|report| {
        let age = u64::try_from(age.as_millis()).unwrap_or(u64::MAX);
        report.made_ms = if age < interval_ms { clock::unix_ms().saturating_sub(age) } else { 0 };
    });
    loop {
        let has_more = async { states.wait_for(|it| irreplaceable(it) > saved).await.is_ok() };
        if tokio::time::timeout(pause, has_more).await.is_ok() {
            tokio::time::sleep(SETTLING_DELAY.min(config.every)).await;
        }
        let state = cluster.state();
        saved = irreplaceable(&state);
        // A node without any log entry has nothing to back up, and a disk that is low on space has its own warning.
        let is_low =
            cluster.status().space.free_bytes.is_some_and(|free| free < reserve.state_bytes);
        if state.index == 0 || is_low {
            pause = RETRY_DELAY.min(config.every);
            continue;
        }
        let (task_config, backups) = (config.clone(), backups.clone());
        let result = spawn_blocking(move || {
            let archive = build_archive(&backups.context.identity, &state, &backups.geoip_files);
            let archive = archive.map_err(|error| error.to_string())?;
            save_backup(&task_config, reserve.geoip_bytes, archive)
        });
        let result = result.await;
        let result = result.unwrap_or_else(|error| Err(error.to_string()));
        if let Err(reason) = &result {
            tracing::error!(reason, "backup failed");
        }
        pause = if result.is_ok() { config.every } else { RETRY_DELAY.min(config.every) };
        report.send_modify(|report| match result {
            Ok(()) => *report = BackupReport { made_ms: clock::unix_ms(), failed: None },
            Err(reason) => report.failed = Some(reason),
        });
    }
}

/// Returns a number that grows with the first configuration and with each signed zone, which need a backup at once.
fn irreplaceable(state: &State) -> usize {
    usize::from(state.config_index > 0) + state.dnssec.len()
}

fn about_file(path: &Path) -> Option<About> {
    Some(BackupFile::open(path).ok()?.backup.about)
}

/// Writes a backup unless one of the same revision exists, and removes the backups beyond `keep`.
fn save_backup(
    config: &BackupConfig,
    reserve_bytes: u64,
    mut archive: Archive,
) -> Result<(), String> {
    let dir = &config.dir;
    let dir_error = |error: io::Error| format!("{}: {error}", dir.display());
    fs::create_dir_all(dir).map_err(dir_error)?;
    let about = archive.backup.about.clone();
    let name = format!("{}-{:010}-{:020}.gslb", about.cluster, about.history, about.index);
    let path = dir.join(name);
    // An existing backup is replaced if it is damaged, or if it lacks GeoIP files that the node has received since.
    let existing = BackupFile::open(&path).ok();
    if existing.as_ref().is_some_and(|it| it.backup.about.cluster_uuid != about.cluster_uuid) {
        return Err(format!("{} belongs to another cluster: move it away", path.display()));
    }
    let existing = existing.map(|file| file.geoip_files().count());
    let mut result = Ok(());
    if existing < Some(archive.geoip.len()) {
        result = check_space(dir, reserve_bytes, &archive);
        if result.is_err() {
            archive.geoip.clear();
        }
    }
    if existing < Some(archive.geoip.len()) {
        let mut pending = PendingBackup::create(&path).map_err(dir_error)?;
        archive.write_to(&mut pending).map_err(dir_error)?;
        pending
            .commit()
            .map_err(|error| error.to_string())?
            .ok_or("the backup cannot be read back")?;
    }
    rotate(config, &about).map_err(dir_error)?;
    result
}

/// Removes the backups beyond `keep` that precede the one that `newest` describes.
fn rotate(config: &BackupConfig, newest: &About) -> io::Result<()> {
    let mut paths = Vec::new();
    let mut times = Vec::new();
    for path in list(&config.dir, &newest.cluster)? {
        let Some(about) = about_file(&path) else { continue };
        // A later revision is from before a loss of all data, after which the nodes have formed an empty cluster.
        if about.cluster_uuid != newest.cluster_uuid || about.revision() > newest.revision() {
            continue;
        }
        // A copy of the file has a later time than its header.
        let modified =
            fs::metadata(&path)?.modified()?.duration_since(UNIX_EPOCH).unwrap_or_default();
        times.push(modified.min(Duration::from_millis(about.made_ms)));
        paths.push(path);
    }

    while paths.len() > config.keep {
        let position = least_needed(&times, config.every);
        times.remove(position);
        fs::remove_file(paths.remove(position))?;
    }
    Ok(())
}

/// Returns the position of the backup to remove, given the times of all backups, oldest first.
///
/// The neighbours of a scheduled backup are at least two intervals apart. If they are closer, early backups have
/// crowded that period, and it loses one before the oldest period does.
fn least_needed(times: &[Duration], every: Duration) -> usize {
    let is_crowded = |[before, _, after]: &[Duration; 3]| after.abs_diff(*before) < every * 3 / 2;
    times.array_windows().rposition(is_crowded).map_or(0, |before| before + 1)
}

/// Returns an error if saving the GeoIP files would leave less than `reserve_bytes` free. The Raft log may be on the
/// same disk and need that space.
fn check_space(dir: &Path, reserve_bytes: u64, archive: &Archive) -> Result<(), String> {
    let bytes: u64 = archive.geoip.iter().map(|(file, _)| file.bytes).sum();
    let needed = bytes.saturating_add(reserve_bytes);
    if bytes == 0 || free_bytes(dir).is_none_or(|free| free >= needed) {
        return Ok(());
    }
    Err(format!(
        "{} has less than {} MiB free, so only the state was saved, without the GeoIP files. Free up \
         space, or lower `keep` under [backup]",
        dir.display(),
        needed.div_ceil(1 << 20)
    ))
}

/// Lists the backups of all clusters with one name in a directory, oldest first.
fn list(dir: &Path, cluster: &str) -> io::Result<Vec<PathBuf>> {
    let prefix = format!("{cluster}-");
    let mut found = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let name = entry.file_name();
        let Some(name) = name.to_str() else { continue };
        let middle = name.strip_circumfix(&prefix, ".gslb");
        // Match the exact name pattern, so that unrelated files in the directory are never removed.
        let is_ours = middle.is_some_and(|middle| {
            middle.len() == 31 && middle.bytes().all(|b| b.is_ascii_digit() || b == b'-')
        });
        if is_ours {
            found.push(entry.path());
        }
    }
    found.sort();
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_backup::Backup;
    use gslb_state::feed::GeoIpFileInfo;

    fn backup(history: u32, index: u64) -> Backup {
        let about = About {
            cluster: "lab".to_owned(),
            cluster_uuid: String::new(),
            node: "n1".to_owned(),
            version: String::new(),
            made_ms: (u64::from(history) * 1_000 + index) * 60_000,
            history,
            index,
            key_id: None,
        };
        Backup::new(about, State { history, index, ..State::default() })
    }

    fn config(dir: &Path) -> BackupConfig {
        BackupConfig { dir: dir.to_path_buf(), every: RETRY_DELAY, keep: 2 }
    }

    fn archive(history: u32, index: u64) -> Archive {
        Archive { backup: backup(history, index), geoip: Vec::new() }
    }

    fn load(path: &Path) -> Backup {
        BackupFile::open(path).unwrap().backup
    }

    #[test]
    fn rotation_keeps_newest_revisions_and_unrelated_files() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path().join("backups");
        for (history, index) in [(0, 5), (0, 9), (0, 100), (1, 2)] {
            save_backup(&config(&dir), 0, archive(history, index)).unwrap();
            fs::write(dir.join("lab-notes.gslb"), "x").unwrap();
        }
        let remaining = list(&dir, "lab").unwrap();
        let found: Vec<Backup> = remaining.iter().map(|path| load(path)).collect();
        assert_eq!(found, [backup(0, 100), backup(1, 2)]);
        assert!(dir.join("lab-notes.gslb").exists());
        // A damaged backup of the same revision is replaced.
        fs::write(&remaining[1], "torn").unwrap();
        save_backup(&config(&dir), 0, archive(1, 2)).unwrap();
        assert_eq!(load(&remaining[1]), backup(1, 2));
    }

    #[test]
    fn early_backups_replace_each_other_instead_of_earlier_days() {
        // The hours at which backups are saved, and those that `every = "1d"` and `keep = 3` leave.
        let cases: [(&[u64], [u64; 3]); 6] = [
            (&[0, 24, 48, 72, 96], [48, 72, 96]),
            (&[0, 24, 48, 49, 50, 51, 52], [0, 24, 52]),
            (&[0, 24, 48, 49, 50, 74, 98], [50, 74, 98]),
            (&[0, 24, 48, 68, 69, 70], [24, 48, 70]),
            (&[0, 1, 2, 3, 27, 51], [0, 27, 51]),
            (&[0, 20, 40, 60, 80], [40, 60, 80]),
        ];
        for (hours, expected) in cases {
            let dir = tempfile::tempdir().unwrap();
            let every = Duration::from_hours(24);
            let config = BackupConfig { every, keep: 3, ..config(dir.path()) };
            for hour in hours {
                save_backup(&config, 0, archive(0, hour * 60)).unwrap();
            }
            let kept = list(dir.path(), "lab").unwrap();
            let kept: Vec<u64> = kept.iter().map(|path| load(path).about.index / 60).collect();
            assert_eq!(kept, expected, "{hours:?}");
        }
    }

    #[test]
    fn geoip_files_omitted_when_disk_is_low() {
        let dir = tempfile::tempdir().unwrap();
        let source = dir.path().join("city.mmdb");
        fs::write(&source, "city").unwrap();
        let attempt = |reserve_bytes| {
            let file = GeoIpFileInfo { sha256: [1; 32], bytes: 4, name: "city.mmdb".to_owned() };
            let geoip = vec![(file, fs::File::open(&source).unwrap())];
            let result =
                save_backup(&config(dir.path()), reserve_bytes, Archive { geoip, ..archive(0, 5) });
            let saved = BackupFile::open(&list(dir.path(), "lab").unwrap()[0]).unwrap();
            (result.is_ok(), saved.geoip_files().count())
        };
        assert_eq!(attempt(u64::MAX), (false, 0));
        assert_eq!(attempt(0), (true, 1));
        assert_eq!(attempt(u64::MAX), (true, 1), "a complete backup is not replaced");
    }

    #[test]
    fn built_in_backups_leave_more_space_than_declared_ones() {
        let reserve = |section: &str| {
            let text = format!("[space]\nlow_mib = 100\n{section}");
            Reserve::new(&crate::config::read(&text, Path::new("node.toml")).unwrap())
        };
        assert_eq!(reserve(""), Reserve { state_bytes: 100 << 20, geoip_bytes: 200 << 20 });
        assert_eq!(reserve("[backup]"), Reserve { state_bytes: 0, geoip_bytes: 100 << 20 });
    }

    #[test]
    fn backups_of_another_cluster_are_neither_pruned_nor_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let save = |uuid: &str, index| {
            let mut archive = archive(0, index);
            archive.backup.about.cluster_uuid = uuid.to_owned();
            save_backup(&config(dir.path()), 0, archive)
        };
        for (uuid, index) in [("old", 3), ("new", 50), ("new", 4), ("new", 5), ("new", 6)] {
            save(uuid, index).unwrap();
        }
        assert!(save("new", 3).unwrap_err().contains("another cluster"));
        let kept = list(dir.path(), "lab").unwrap().into_iter().map(|it| load(&it).about.index);
        assert_eq!(Vec::from_iter(kept), [3, 5, 6, 50]);
    }
}
