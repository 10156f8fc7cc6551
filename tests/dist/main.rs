//! `cargo dist`: builds the binaries, and packages them as a Debian package and as a tarball for `/usr/local`.
//!
//! ```text
//! layout     the contents of the tarball: binaries, man pages, completions, systemd units, manual
//! book       the manual as HTML
//! man        the man pages of the file formats
//! copyright  licences of the binary and of the libraries linked into it
//! debian     the same contents as a Debian package, built with debhelper and deploy/debian
//! ```

#![allow(clippy::disallowed_methods, reason = "a command-line tool for developers")]

mod book;
mod copyright;
mod debian;
mod layout;
mod man;

use clap::Parser;
use gslb_tests::{programs, tree};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// Maximum size of the stripped binary. It leaves a few percent of room, so that a release notices further growth.
const BINARY_BYTES_MAX: u64 = 50_000_000;

/// Builds gslb-node and gslbctl, and packages them as a Debian package and as a tarball for other systems.
#[derive(Parser)]
#[command(bin_name = "cargo dist")]
struct Arguments {
    /// Package this gslb-node binary instead of building one.
    #[arg(long, value_name = "FILE")]
    program: Option<PathBuf>,
    /// Output directory for the packages [default: dist in the target directory].
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// The Debian revision. Increase it to package the same version again.
    #[arg(long, value_name = "NUMBER", default_value_t = 1)]
    revision: u32,
    /// Refuse a stripped binary with more bytes than this [default: 50 MB, and no limit with --program].
    #[arg(long, value_name = "BYTES")]
    max_size: Option<u64>,
    /// Do not build the Debian package. It needs debhelper, which only Debian and its derivatives provide.
    #[arg(long)]
    no_deb: bool,
    /// Build only the manual and the man pages of the file formats, into `manual` in the output directory.
    #[arg(long, conflicts_with_all = ["program", "revision", "max_size", "no_deb"])]
    manual: bool,
}

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    match if arguments.manual { write_manual(&arguments) } else { pack(&arguments) } {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn write_manual(arguments: &Arguments) -> Result<(), String> {
    let directory = output_directory(arguments)?.join("manual");
    layout::lay_out_manual(&directory)?;
    println!("wrote {}", directory.join("share").display());
    Ok(())
}

fn pack(arguments: &Arguments) -> Result<(), String> {
    if !arguments.no_deb
        && let Some(reason) = programs::missing(&["dpkg-buildpackage", "dh"])
    {
        return Err(format!(
            "{reason}\n  for the Debian package, as root: apt-get install debhelper\n  \
             for the tarball alone: cargo dist --no-deb"
        ));
    }
    let program = match &arguments.program {
        Some(program) => absolute(program)?,
        None => build(&target_directory()?)?,
    };
    if let Some(limit) =
        arguments.max_size.or(arguments.program.is_none().then_some(BINARY_BYTES_MAX))
    {
        check_size(&program, limit)?;
    }
    let out = output_directory(arguments)?;
    let (version, commit) = version(&program)?;
    let date = date()?;
    let name = format!("gslb-{version}-{}-linux", std::env::consts::ARCH);
    let directory = out.join(&name);
    println!("packaging {}", program.display());
    layout::lay_out(&directory, &program)?;
    let mut packages = Vec::new();
    if !arguments.no_deb {
        println!("building the Debian package (takes a minute or two)");
        packages =
            debian::make(&directory, &version, commit.as_deref(), arguments.revision, &date)?;
    }
    println!("building the tarball");
    run(Command::new("strip").arg(directory.join("bin/gslb-node")))?;
    let tarball = directory.with_file_name(format!("{name}.tar.gz"));
    let mut tar = Command::new("tar");
    tar.arg("-C").arg(&out).arg("-czf").arg(&tarball).args(["--sort=name", "--mtime", &date]);
    run(tar.args(["--owner=0", "--group=0", "--numeric-owner", "--mode=u=rwX,go=rX"]).arg(&name))?;
    remove(&directory)?;
    packages.push(tarball);
    println!();
    for file in &packages {
        let bytes = file.metadata().map_err(|e| io_error(file, &e))?.len();
        println!("{:>6.1} MB  {}", bytes as f64 / 1e6, file.display());
    }
    println!("\nSee docs/install.md for installation instructions.");
    Ok(())
}

fn check_size(program: &Path, limit: u64) -> Result<(), String> {
    let directory = tempfile::tempdir().map_err(|e| io_error(&std::env::temp_dir(), &e))?;
    let stripped = directory.path().join("gslb-node");
    run(Command::new("strip").arg("-o").arg(&stripped).arg(program))?;
    match stripped.metadata().map_err(|e| io_error(&stripped, &e))?.len() {
        bytes if bytes <= limit => Ok(()),
        bytes => Err(format!(
            "the stripped binary has {bytes} bytes, but the limit is {limit}: reduce the code, or pass --max-size"
        )),
    }
}

fn output_directory(arguments: &Arguments) -> Result<PathBuf, String> {
    absolute(arguments.out.as_ref().unwrap_or(&target_directory()?.join("dist")))
}

/// Returns the target directory in which cargo built this binary.
fn target_directory() -> Result<PathBuf, String> {
    let this = std::env::current_exe()
        .map_err(|e| format!("cannot determine the path of this binary: {e}"))?;
    // This binary is at `TARGET/PROFILE/dist`.
    let target = this.ancestors().nth(2).ok_or("this binary is not in a target directory")?;
    Ok(target.to_owned())
}

/// Builds the `gslb-node` binary, which also serves as `gslbctl`, and returns its path.
fn build(target: &Path) -> Result<PathBuf, String> {
    println!("building gslb-node for release");
    let mut cargo = programs::cargo();
    cargo.args([
        "build",
        "--locked",
        "--profile=packaged",
        "--package",
        "gslb-node",
        "--bin",
        "gslb-node",
    ]);
    // Include line tables for the debug symbol package. The installed binary is stripped.
    cargo.env("CARGO_PROFILE_PACKAGED_DEBUG", "line-tables-only");
    let status = cargo.arg("--target-dir").arg(target).status();
    let status = status.map_err(|error| format!("cargo cannot be started: {error}"))?;
    if !status.success() {
        return Err("gslb-node could not be built".to_owned());
    }
    Ok(target.join("packaged/gslb-node"))
}

/// Returns the version that a `gslb-node` binary reports, and its commit if it has one.
fn version(program: &Path) -> Result<(String, Option<String>), String> {
    let output = run(Command::new(program).arg("--version"))?;
    let text = output.trim().strip_prefix("gslb-node ");
    let text = text.ok_or_else(|| format!("{} is not a gslb-node binary", program.display()))?;
    Ok(match text.split_once(" (") {
        Some((version, commit)) => {
            (version.to_owned(), Some(commit.trim_end_matches(')').to_owned()))
        }
        None => (text.to_owned(), None),
    })
}

/// Returns the date of the last commit. It is used for the changelog and for file times, so that packages are
/// reproducible.
fn date() -> Result<String, String> {
    let mut git = Command::new("git");
    git.current_dir(tree::root()).args(["log", "-1", "--format=%cD"]);
    match run(&mut git) {
        Ok(date) if !date.trim().is_empty() => Ok(date.trim().to_owned()),
        // A source archive has no Git history, so use the current date.
        _ => Ok(run(Command::new("date").arg("-R"))?.trim().to_owned()),
    }
}

/// Runs a command and returns its stdout, or an error with all its output if it fails.
fn run(command: &mut Command) -> Result<String, String> {
    let name = command.get_program().to_string_lossy().into_owned();
    let out = command.output().map_err(|error| format!("{name} cannot be started: {error}"))?;
    let text = String::from_utf8_lossy(&out.stdout).into_owned();
    if out.status.success() {
        return Ok(text);
    }
    Err(format!("{name} failed ({})\n{text}{}", out.status, String::from_utf8_lossy(&out.stderr)))
}

fn read(path: &Path) -> Result<String, String> {
    std::fs::read_to_string(path).map_err(|error| io_error(path, &error))
}

fn absolute(path: &Path) -> Result<PathBuf, String> {
    std::path::absolute(path).map_err(|error| io_error(path, &error))
}

/// Removes a directory if it exists.
fn remove(directory: &Path) -> Result<(), String> {
    match std::fs::remove_dir_all(directory) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(io_error(directory, &error))
        }
        _ => Ok(()),
    }
}

fn io_error(path: &Path, error: &std::io::Error) -> String {
    format!("{}: {error}", path.display())
}
