//! The programs that tests start.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// Both programs of one version.
#[derive(Clone, Debug)]
pub struct Programs(PathBuf);

impl Programs {
    pub fn built() -> Self {
        Self(built().to_owned())
    }

    pub fn in_folder(folder: PathBuf) -> Self {
        Self(folder)
    }

    pub fn node(&self) -> PathBuf {
        self.0.join("gslb-node")
    }

    pub fn ctl(&self) -> PathBuf {
        self.0.join("gslbctl")
    }
}

/// Set by who has built the programs: a test need not look whether they are, and wait for another build.
pub const ARE_BUILT: &str = "GSLB_PROGRAMS_ARE_BUILT";

pub fn gslb_node() -> PathBuf {
    Programs::built().node()
}

pub fn gslbctl() -> PathBuf {
    Programs::built().ctl()
}

/// The target that the compiler builds for here.
pub fn platform() -> String {
    let rustc = std::env::var_os("RUSTC").unwrap_or("rustc".into());
    let told = Command::new(rustc).arg("-vV").output().expect("rustc can be started");
    let text = String::from_utf8_lossy(&told.stdout).into_owned();
    let target = text.lines().find_map(|line| line.strip_prefix("host: "));
    target.expect("rustc names its target").to_owned()
}

/// The cargo that runs this program, in the root of the tree.
pub fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
    cargo.current_dir(crate::tree::root());
    // Set by the cargo that runs this program; they would make the next one build everything anew.
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text == "CARGO_MANIFEST_DIR" {
            cargo.env_remove(&name);
        }
    }
    cargo
}

/// The target folder that cargo built this program in, and the folder of its profile there.
pub fn target() -> (PathBuf, String) {
    // TARGET/PROFILE/PROGRAM or TARGET/PROFILE/deps/TEST
    let this = std::env::current_exe().expect("a program knows its own path");
    let is_test = this.parent().is_some_and(|folder| folder.ends_with("deps"));
    let folder = this.ancestors().nth(1 + usize::from(is_test)).expect("cargo puts it there");
    let target = folder.parent().expect("a profile has a folder in the target folder");
    let profile = folder.file_name().expect("a profile has a name");
    (target.to_owned(), profile.to_string_lossy().into_owned())
}

/// Builds the executables once, where and as cargo built this test, and gives their folder.
///
/// They belong to another package, so cargo does not tell a test where they are.
fn built() -> &'static Path {
    static FOLDER: OnceLock<PathBuf> = OnceLock::new();
    FOLDER.get_or_init(|| {
        let (target, profile) = target();
        if std::env::var_os(ARE_BUILT).is_some() {
            return target.join(profile);
        }
        let mut cargo = cargo();
        cargo
            // The whole workspace with a test: then features, and so what is built already, are those of `cargo test`.
            .args(["build", "--locked", "--quiet", "--workspace", "--bins", "--test", "tidy"])
            .arg("--target-dir")
            .arg(&target);
        if profile == "release" {
            cargo.arg("--release");
        }
        let status = cargo.status().expect("cargo can be started");
        assert!(status.success(), "gslb-node and gslbctl could not be built");
        target.join(profile)
    })
}

/// The virtual environment in which `cargo verify` installs what Debian does not have.
pub fn python_environment() -> PathBuf {
    target().0.join("python")
}

/// Packages that hold a module and no program are known by a file.
pub const KNOT_GEOIP: &str = "/usr/share/doc/knot-module-geoip/copyright";
pub const POWERDNS_GEOIP: &str = "/usr/share/doc/pdns-backend-geoip/copyright";

/// A program of the system, looked for in PATH, where Debian puts daemons, and in that environment.
pub fn find(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .chain(["/usr/sbin", "/usr/local/sbin", "/sbin"].map(PathBuf::from))
        .chain([python_environment().join("bin")])
        .map(|folder| folder.join(name))
        .find(|path| path.is_file())
}

/// The library that shows a process the wrong time (libfaketime), where Debian puts it.
pub fn wrong_clock() -> Option<PathBuf> {
    let arch = std::env::consts::ARCH;
    let path = format!("/usr/lib/{arch}-linux-gnu/faketime/libfaketimeMT.so.1");
    Some(PathBuf::from(path)).filter(|path| path.is_file())
}

/// Why a test that needs these programs cannot run here; none if it can.
pub fn missing(names: &[&str]) -> Option<String> {
    let missing: Vec<&str> = names.iter().copied().filter(|n| find(n).is_none()).collect();
    (!missing.is_empty()).then(|| format!("not installed: {}", missing.join(", ")))
}

pub fn test() -> String {
    std::thread::current().name().expect("a test has a thread of its name").to_owned()
}

/// Skips this test, and gives nothing, if it needs programs that are not installed.
pub fn need(names: &[&str]) -> Option<()> {
    let why = missing(names);
    why.iter().for_each(|why| skip(&test(), why));
    why.is_none().then_some(())
}

/// The same of the library that shows a process the wrong time.
pub fn need_wrong_clock() -> Option<()> {
    if wrong_clock().is_none() {
        skip(&test(), "not installed: faketime");
    }
    wrong_clock().map(drop)
}

/// Says plainly, past the capture of test output, that a test did not run.
pub fn skip(test: &str, why: &str) {
    use std::io::Write as _;
    let _ = writeln!(std::io::stderr(), "SKIPPED {test}: {why}");
}
