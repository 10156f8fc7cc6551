//! Builds the Debian package with debhelper.

use crate::layout::write;
use crate::{io_error, read, remove, run};
use gslb_tests::tree;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Builds the Debian packages from a prepared directory. Writes them to its parent directory, and returns their paths.
pub(crate) fn make(
    directory: &Path,
    version: &str,
    commit: Option<&str>,
    revision: u32,
    date: &str,
) -> Result<Vec<PathBuf>, String> {
    let debian = directory.join("debian");
    run(Command::new("cp").arg("-r").arg(tree::root().join("deploy/debian")).arg(&debian))?;
    if let Some(commit) = commit {
        // The description is the last field of the control file.
        let control = debian.join("control");
        let text = read(&control)?;
        write(&control, format!("{text} .\n Built from commit {commit}.\n").as_bytes())?;
    }
    // Use `~`, so that a pre-release version sorts before the release.
    let version = format!("{}-{revision}", version.replace('-', "~"));
    let changelog = format!(
        "gslb ({version}) unstable; urgency=medium\n\n  * See CHANGELOG.md.\n\n \
         -- The gslb authors <gslb@localhost>  {date}\n"
    );
    write(&debian.join("changelog"), changelog.as_bytes())?;
    let mut build = Command::new("dpkg-buildpackage");
    run(build.current_dir(directory).args(["--build=binary", "--no-sign"]))?;
    remove(&debian)?;
    let out = directory.parent().unwrap_or(directory);
    let entries = std::fs::read_dir(out).map_err(|error| io_error(out, &error))?;
    let mut packages: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    // On Ubuntu, the package with debug symbols has the extension `.ddeb`.
    let ours = |name: &str| name.contains(&format!("_{version}_")) && name.ends_with("deb");
    packages.retain(|path| path.file_name().is_some_and(|name| ours(&name.to_string_lossy())));
    packages.sort();
    Ok(packages)
}
