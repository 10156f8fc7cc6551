//! Saves the state of a node that gives way to another side after a takeover.

use super::{About, Archive, Backup, BackupError, PendingBackup};
use gslb_identity::{ClusterKey, create_private_dir};
use gslb_state::State;
use std::path::{Path, PathBuf};

/// Saves `state` in `dir` as an ordinary backup without GeoIP files, and returns the path of the file.
///
/// The secrets are sealed with `key`. A node without a cluster key leaves them out.
///
/// # Errors
/// Fails if the file cannot be written, or if it is not intact when it is read back.
pub fn save_discarded(
    dir: &Path,
    about: About,
    mut state: State,
    key: Option<&ClusterKey>,
) -> Result<PathBuf, BackupError> {
    let path = dir.join(format!("discarded-{}.gslb", state.revision()));
    let backup = match key {
        Some(key) => Backup::new(about, state).seal(key)?,
        None => {
            super::secrets::discard(&mut state);
            Backup::new(about, state)
        }
    };
    let file_error = |source| BackupError::File { path: path.clone(), source };
    create_private_dir(dir).map_err(file_error)?;
    let mut file = PendingBackup::create(&path).map_err(file_error)?;
    Archive { backup, geoip: Vec::new() }.write_to(&mut file).map_err(file_error)?;
    file.commit()?.ok_or_else(|| BackupError::Damaged("it cannot be read back".to_owned()))?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::BackupFile;
    use crate::secrets::tests::{backup, contains_secret, with_secret};
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn saved_state_is_a_private_backup_without_clear_secrets() {
        let (state, key) = (with_secret(), ClusterKey::create().unwrap());
        let dir = tempfile::tempdir().unwrap();
        let save = |key| {
            let about = backup(state.clone()).about;
            let path = save_discarded(dir.path(), about, state.clone(), key).unwrap();
            assert_eq!(path, dir.path().join("discarded-1.7.gslb"));
            assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
            assert!(!contains_secret(&std::fs::read(&path).unwrap()));
            BackupFile::open(&path).unwrap().backup
        };
        assert_eq!(save(Some(&key)).open(&key).unwrap().state, state);
        let without_key = save(None);
        assert!(!without_key.is_sealed());
        assert_eq!(without_key.state.config.monitors.len(), 1);
    }
}
