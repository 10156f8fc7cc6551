//! Builds and locates the programs that tests start.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

/// The `gslb-node` and `gslbctl` binaries of one version.
#[derive(Clone, Debug)]
pub struct Programs(PathBuf);

impl Programs {
    pub fn built() -> Self {
        Self(built().to_owned())
    }

    pub fn in_directory(directory: PathBuf) -> Self {
        Self(directory)
    }

    pub fn node(&self) -> PathBuf {
        self.0.join("gslb-node")
    }

    pub fn ctl(&self) -> PathBuf {
        self.0.join("gslbctl")
    }
}

/// Environment variable that marks the binaries as already built. Tests then skip running cargo, which could block on
/// another build.
pub const ARE_BUILT: &str = "GSLB_PROGRAMS_ARE_BUILT";

/// The script that starts each test binary. The path is relative, because cargo splits it at spaces.
pub const TEST_RUNNER: &str = "tests/tools/test-runner";

/// The directory of the binaries under test.
static BUILT: OnceLock<PathBuf> = OnceLock::new();

/// Selects existing binaries for this process, so that none are built. Panics if binaries are already in use.
pub fn use_directory(directory: PathBuf) {
    BUILT.set(directory).expect("no binaries are in use yet");
}

pub fn gslb_node() -> PathBuf {
    Programs::built().node()
}

pub fn gslbctl() -> PathBuf {
    Programs::built().ctl()
}

/// Returns the host's target triple.
pub fn platform() -> String {
    let rustc = std::env::var_os("RUSTC").unwrap_or("rustc".into());
    let output = Command::new(rustc).arg("-vV").output().expect("rustc can be started");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let target = text.lines().find_map(|line| line.strip_prefix("host: "));
    target.expect("rustc names its target").to_owned()
}

/// Returns a command for the cargo that started this process, with the workspace root as its working directory.
pub fn cargo() -> Command {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
    cargo.current_dir(crate::tree::root());
    // Let the allocator of rustc use huge pages, which saves up to a tenth of the build time.
    cargo.env("MALLOC_CONF", "thp:always,metadata_thp:always");
    // Remove the variables of the outer cargo and of `test-runner`, because they would cause a complete rebuild.
    for (name, value) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_")
            || ["CARGO_MANIFEST_DIR", "RUSTC_BOOTSTRAP"].contains(&&*text)
            || value == TEST_RUNNER
        {
            cargo.env_remove(&name);
        }
    }
    cargo
}

/// Returns the target directory in which cargo built this binary, and the name of its profile directory.
pub fn target() -> (PathBuf, String) {
    // This binary is at `TARGET/PROFILE/PROGRAM` or `TARGET/PROFILE/build/PACKAGE/HASH/out/TEST`.
    let this = std::env::current_exe().expect("the path of this binary is known");
    let is_test = this.parent().is_some_and(|directory| directory.ends_with("out"));
    let directory = this
        .ancestors()
        .nth(if is_test { 5 } else { 1 })
        .expect("the binary is in a profile directory");
    let target = directory.parent().expect("the profile directory is in the target directory");
    let profile = directory.file_name().expect("a profile has a name");
    (target.to_owned(), profile.to_string_lossy().into_owned())
}

/// Builds the binaries once, with the same target directory and profile as this test, and returns their directory.
///
/// The binaries belong to another package, so cargo does not pass their paths to the test.
fn built() -> &'static Path {
    BUILT.get_or_init(|| {
        let (target, profile) = target();
        if std::env::var_os(ARE_BUILT).is_some() {
            return target.join(profile);
        }
        let mut cargo = cargo();
        cargo
            // Build the whole workspace with one test target, so that the features match `cargo test` and its build
            // output is reused.
            .args(["build", "--locked", "--quiet", "--workspace", "--bins", "--test", "more"])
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

/// Returns the Python virtual environment in which `cargo verify` installs the programs that Debian does not package.
pub fn python_environment() -> PathBuf {
    target().0.join("python")
}

/// Returns the absolute path of a package in the Python virtual environment. [`need`] accepts it in place of a program.
pub fn python_package(name: &str) -> String {
    let versions = std::fs::read_dir(python_environment().join("lib")).into_iter().flatten();
    let lib = versions.flatten().next().map_or_else(python_environment, |version| version.path());
    lib.join("site-packages").join(name).join("__init__.py").display().to_string()
}

/// Returns the conda environment in which `cargo verify --conda` installs the programs from conda-forge.
pub fn conda_environment() -> PathBuf {
    target().0.join("conda")
}

/// Returns the absolute path of a program from conda-forge. [`need`] accepts it in place of a name.
pub fn from_conda(name: &str) -> String {
    conda_environment().join("bin").join(name).display().to_string()
}

/// The version of axe-core that checks the console. It is pinned, because a new version adds rules.
pub const AXE_VERSION: &str = "4.14.2";

/// The version of the OpenID Connect provider at which the tests sign in.
pub const OIDC_PROVIDER_VERSION: &str = "9.17.0";

/// Returns the directory in which `cargo verify` installs the npm packages.
pub fn npm_directory() -> PathBuf {
    target().0.join(format!("npm-{AXE_VERSION}-{OIDC_PROVIDER_VERSION}"))
}

/// Returns the absolute path of the axe-core script. [`need`] accepts it in place of a program.
pub fn axe_script() -> String {
    npm_directory().join("node_modules/axe-core/axe.min.js").display().to_string()
}

/// Returns the absolute path of the main module of oidc-provider. [`need`] accepts it in place of a program.
pub fn oidc_provider() -> String {
    npm_directory().join("node_modules/oidc-provider/lib/index.js").display().to_string()
}

/// A file that shows whether Knot's geoip module is installed. That package contains no program to search for.
pub const KNOT_GEOIP: &str = "/usr/share/doc/knot-module-geoip/copyright";
pub const POWERDNS_GEOIP: &str = "/usr/share/doc/pdns-backend-geoip/copyright";

/// Searches for a program in `PATH`, in Debian's `sbin` directories, and in the Python virtual environment.
pub fn find(name: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .chain(["/usr/sbin", "/usr/local/sbin", "/sbin"].map(PathBuf::from))
        .chain([python_environment().join("bin")])
        .map(|directory| directory.join(name))
        .find(|path| path.is_file())
}

/// Returns the path of libfaketime, which falsifies a process's clock.
pub fn libfaketime() -> String {
    format!("/usr/lib/{}-linux-gnu/faketime/libfaketimeMT.so.1", std::env::consts::ARCH)
}

/// Returns a message that lists the programs in `names` that are not installed, or `None` if all are installed.
pub fn missing(names: &[&str]) -> Option<String> {
    let missing: Vec<&str> = names.iter().copied().filter(|n| find(n).is_none()).collect();
    (!missing.is_empty()).then(|| format!("not installed: {}", missing.join(", ")))
}

pub fn current_test_name() -> String {
    std::thread::current().name().expect("a test's thread is named after the test").to_owned()
}

/// The start of the message with which [`lacking`] fails a test.
pub const LACKING: &str = "this machine cannot run the test: ";

/// Fails the current test, because the machine lacks a program or a privilege. `cargo verify` without arguments lists
/// such a test as left out.
#[track_caller]
pub fn lacking(reason: &str) -> ! {
    panic!("{LACKING}{reason}");
}

/// Fails the current test by [`lacking`] if any of these programs is not installed.
#[track_caller]
pub fn need(names: &[&str]) {
    if let Some(reason) = missing(names) {
        lacking(&reason);
    }
}

/// Returns a command whose wall clock is `time`, such as `+6y` or `@2020-01-01 00:00:00`.
///
/// The `faketime` wrapper is unreliable: it fails if a killed process with the same ID has left its semaphore behind.
pub fn with_fake_time(program: impl AsRef<std::ffi::OsStr>, time: &str) -> Command {
    need(&[&libfaketime()]);

    let mut command = Command::new(program);
    command.env("LD_PRELOAD", libfaketime());
    command.env("FAKETIME", time).env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    command
}
