//! Provides the binaries of released versions for the upgrade tests. They are unpacked, or built once from the Git
//! history and cached.

use gslb_tools::{old, programs, tree};
use std::fs::{self, File, Permissions};
use std::io::{Error, Result};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;

/// The releases from which a live cluster is upgraded.
#[derive(Clone, Copy)]
pub(crate) enum Releases {
    Newest,
    All,
}

/// Unpacks or builds the binaries of the selected releases, and returns whether that succeeded. If `packed` is given,
/// it must have a subdirectory for each release with the file `gslb-node.xz`.
pub(crate) fn set_up(releases: Releases, packed: Option<&Path>) -> bool {
    let skipped = match releases {
        Releases::Newest => old::RELEASED.len() - 1,
        Releases::All => 0,
    };
    let mut succeeded = true;
    for commit in old::RELEASED.into_iter().skip(skipped) {
        let directory = old::directory(commit);
        let result = match packed {
            Some(packed) => unpack(&packed.join(commit).join("gslb-node.xz"), &directory),
            None if directory.join("gslb-node").is_file() => Ok(()),
            None if !is_known(commit) => {
                Err(Error::other("it is not in this clone's history: run git fetch --unshallow"))
            }
            None => build(commit, &directory),
        };
        if let Err(error) = result {
            println!("{commit}: {error}");
            succeeded = false;
        }
    }
    succeeded
}

fn is_known(commit: &str) -> bool {
    let object = format!("{commit}^{{commit}}");
    let mut git = Command::new("git");
    git.current_dir(tree::root()).args(["cat-file", "-e", &object]);
    git.output().is_ok_and(|output| output.status.success())
}

fn build(commit: &str, directory: &Path) -> Result<()> {
    let sources = tempfile::tempdir()?;
    let archive = sources.path().join("sources.tar");
    let mut git = Command::new("git");
    git.current_dir(tree::root()).args(["archive", "--output"]).arg(&archive).arg(commit);
    run(&mut git)?;
    // Give the extracted files the current time (`-m`). With the old commit's timestamps, cargo would wrongly consider
    // its earlier build output up to date.
    run(Command::new("tar").arg("-xmf").arg(&archive).arg("-C").arg(sources.path()))?;
    // Give the old crates a different version, or cargo would confuse them with the current ones. Build them with the
    // current source tree's cargo profile, so that the dependencies are built only once for all versions.
    let manifest = sources.path().join("Cargo.toml");
    let text = fs::read_to_string(&manifest)?;
    let version = text.lines().find(|line| line.starts_with("version = "));
    let version = version.ok_or_else(|| Error::other("Cargo.toml has no version"))?;
    let marked = format!("{}+{commit}\"", version.trim_end_matches('"'));
    fs::write(&manifest, text.replacen(version, &marked, 1))?;
    let profile = sources.path().join("profile.toml");
    let text = fs::read_to_string(tree::root().join("Cargo.toml"))?;
    let sections = text.split("\n[").filter(|section| section.starts_with("profile.dev"));
    fs::write(&profile, sections.map(|section| format!("[{section}\n")).collect::<String>())?;
    let (target, _) = programs::target();
    let mut cargo = programs::cargo();
    cargo.current_dir(sources.path()).env("CARGO_INCREMENTAL", "0").env("GSLB_COMMIT", commit);
    // Include a test target, so that the dependencies get the same features as in the test build and are built only
    // once for all versions.
    cargo.args(["build", "--workspace", "--bin", "gslb-node", "--test", "tidy", "--config"]);
    cargo.arg(&profile);
    run(cargo.arg("--target-dir").arg(&target))?;
    install_binaries(directory, |node| fs::copy(target.join("debug/gslb-node"), node).map(drop))
}

fn unpack(packed: &Path, directory: &Path) -> Result<()> {
    let packed = File::open(packed)?;
    install_binaries(directory, |node| {
        run(Command::new("xz").arg("-dc").stdin(packed).stdout(File::create(node)?))
    })
}

/// Installs `gslb-node` in a directory, with a `gslbctl` script that calls it. An interrupted call leaves no partial
/// `gslb-node`.
fn install_binaries(directory: &Path, write: impl FnOnce(&Path) -> Result<()>) -> Result<()> {
    fs::create_dir_all(directory)?;
    let (node, ctl) = (directory.join("gslb-node.part"), directory.join("gslbctl"));
    write(&node)?;
    fs::write(&ctl, "#!/bin/sh\nexec \"$(dirname \"$0\")/gslb-node\" ctl \"$@\"\n")?;
    for program in [&node, &ctl] {
        fs::set_permissions(program, Permissions::from_mode(0o755))?;
    }
    fs::rename(node, directory.join("gslb-node"))
}

fn run(command: &mut Command) -> Result<()> {
    let status = command.status()?;
    if status.success() { Ok(()) } else { Err(Error::other(format!("{command:?}: {status}"))) }
}
