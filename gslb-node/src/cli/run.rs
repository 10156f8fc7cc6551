//! Parses the command line and runs the selected command.

use crate::telemetry::{flush_log, print_error};
use clap::{CommandFactory, Parser};
use std::ffi::OsString;
use std::fmt::Display;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::process::ExitCode;
use tokio::runtime::Builder;

use super::args::{Cli, Command, Data, Demo, Switch};
use super::restore::restore;
use super::{container, data};
use crate::config::{self, AnycastConfig, check_environment, is_ping_denied};
use crate::demo;
use crate::join::{self, JoinError, Place};
use crate::node::{RunningNode, StartError, limit_malloc_thresholds};
use gslb_consensus::raft::is_in_use;
use gslb_identity::Identity;

pub(super) const EXIT_FAILED: u8 = 1;
/// Exit code for a usage or configuration error.
pub(super) const EXIT_CONFIGURATION: u8 = 2;

/// Replaces the command `version` with `--version`, as `gslbctl` does.
fn with_version_flag(mut args: Vec<OsString>) -> Vec<OsString> {
    if let Some(word) = args.get_mut(1).filter(|word| word.to_str() == Some("version")) {
        *word = OsString::from("--version");
    }
    args
}

/// Runs `gslb-node`, or `gslbctl` if the binary is invoked under that name.
///
/// Keep this function non-generic. A generic function would make the binary crate compile the whole node again.
pub fn main(args: Vec<OsString>) -> ExitCode {
    let name = args.first().and_then(|name| Path::new(name).file_stem()).unwrap_or_default();
    if name == "gslbctl" {
        return gslbctl::run(args, Some(restore));
    }
    let cli = Cli::parse_from(with_version_flag(args));
    if let (Some(address), Some(token)) = (&cli.join, &cli.token_file) {
        return match join(address, token, cli.config, cli.dir, cli.continent) {
            Ok(file) if cli.no_start => {
                let file = file.display();
                print(format!("joined; to start the node: gslb-node --config {file}\n"), 0)
            }
            Ok(file) => run_node(&file, cli.end_with_stdin),
            Err(code) => code,
        };
    }
    match (cli.command, cli.config) {
        (None, None) => print(Cli::command().render_help(), EXIT_CONFIGURATION),
        (None, Some(file)) => run_node(&file, cli.end_with_stdin),
        (Some(Command::Check { config }), _) => check(&config),
        (Some(Command::Ready { config }), _) => {
            block_on(container::ready(&config), |_| EXIT_FAILED)
                .map_or_else(|code| code, |lines| print(lines, 0))
        }
        (Some(Command::Copy { from, to, append, continent }), _) => {
            container::copy(&from, &to, &append, continent)
                .map_or_else(|error| fail(error, EXIT_FAILED), |()| ExitCode::SUCCESS)
        }
        (Some(Command::Data(Data::Verify { config, folder, json })), _) => {
            data::verify(config.as_deref(), folder, json)
        }
        (Some(Command::Demo(demo)), _) => run_demo(demo),
        (Some(Command::Ctl { args }), _) => {
            let name = OsString::from("gslbctl");
            gslbctl::run(std::iter::once(name).chain(args).collect(), Some(restore))
        }
        (Some(Command::Completions { shell }), _) => {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut Cli::command(), "gslb-node", &mut text);
            print(String::from_utf8_lossy(&text), 0)
        }
        (Some(Command::Man), _) => {
            let mut text = Vec::new();
            match clap_mangen::Man::new(Cli::command()).render(&mut text) {
                Ok(()) => print(String::from_utf8_lossy(&text), 0),
                Err(error) => fail(error, EXIT_FAILED),
            }
        }
    }
}

/// Joins a cluster, unless the node has already joined. Returns the path of the node's configuration file. On failure,
/// prints the error and returns the exit code.
fn join(
    address: &str,
    token: &Path,
    config: Option<PathBuf>,
    dir: Option<PathBuf>,
    continent: Option<geo::Continent>,
) -> Result<PathBuf, ExitCode> {
    let destination = match (config, dir) {
        (Some(file), _) => Place::File(file),
        (None, Some(dir)) => Place::Directory(dir, continent),
        (None, None) => {
            let message = "missing directory for the node's files: use --dir DIR or --config FILE";
            return Err(fail(message, EXIT_CONFIGURATION));
        }
    };
    block_on(join::join(address, token, &destination), JoinError::exit_code)
}

fn run_node(file: &Path, end_with_stdin: bool) -> ExitCode {
    let config = match config::load(file) {
        Ok(config) => config,
        Err(errors) => return fail(errors, EXIT_CONFIGURATION),
    };
    limit_malloc_thresholds();
    let run = RunningNode::run(config, end_with_stdin);
    block_on(run, StartError::exit_code).err().unwrap_or(ExitCode::SUCCESS)
}

fn check(file: &Path) -> ExitCode {
    let errors = match config::load(file) {
        Ok(config) => {
            for warning in config.anycast.iter().flat_map(AnycastConfig::warnings) {
                let _ = writeln!(io::stderr(), "{}: warning: {warning}", file.display());
            }
            for interface in &config.dns.xdp {
                if let Err(error) = gslb_serve::XdpDevice::find(interface) {
                    let message = format!("cannot use AF_XDP on {interface}: {error}");
                    let _ = writeln!(io::stderr(), "{}: warning: {message}", file.display());
                }
            }
            // Observers and witnesses run no health checks.
            let is_witness =
                Identity::load(&config.identity).is_ok_and(|identity| identity.witness);
            if config.observe_from.is_empty() && !is_witness && is_ping_denied() {
                let message = "if you use icmp monitors, allow this user to send pings: sysctl net.ipv4.ping_group_range";
                let _ = writeln!(io::stderr(), "{}: warning: {message}", file.display());
            }
            if is_in_use(&config.data) {
                let message =
                    "the node is running: ports that are in use are assumed to be its own";
                let _ = writeln!(io::stderr(), "{}: {message}", file.display());
            }
            check_environment(&config)
        }
        Err(errors) => errors,
    };
    if errors.0.is_empty() {
        return print(format!("{}: ok\n", file.display()), 0);
    }
    let _ = writeln!(io::stderr(), "{errors}");
    EXIT_CONFIGURATION.into()
}

fn run_demo(args: Demo) -> ExitCode {
    let run = async {
        match args.switch {
            None if args.more => demo::more(args.at, args.keep, args.listen).await,
            None => demo::run(args.keep, args.listen, false).await,
            Some(Switch::Kill(target)) => demo::switch(target.at, &target.region, false).await,
            Some(Switch::Revive(target)) => demo::switch(target.at, &target.region, true).await,
        }
    };
    block_on(run, |_: &String| EXIT_FAILED).err().unwrap_or(ExitCode::SUCCESS)
}

/// Prints `text` and returns `code` as the exit code. Write errors, such as a closed pipe, are ignored.
fn print(text: impl Display, code: u8) -> ExitCode {
    let _ = write!(io::stdout(), "{text}");
    code.into()
}

pub(super) fn fail(error: impl Display, code: u8) -> ExitCode {
    print_error(format_args!("gslb-node: {error}"));
    code.into()
}

/// Runs a task to completion on a new runtime. On failure, prints the error and returns the exit code.
///
/// The task is boxed. Otherwise all code that it calls would be compiled once for each runtime flavor.
fn block_on<T, E: Display>(
    task: impl Future<Output = Result<T, E>>,
    exit_code: impl Fn(&E) -> u8,
) -> Result<T, ExitCode> {
    let mut builder = Builder::new_multi_thread();
    // The DNS threads are started by the main thread, so they keep the scheduling class of the process.
    builder.on_thread_start(gslb_serve::leave_real_time_class);
    let runtime = builder.worker_threads(2).thread_name("gslb").enable_all().build();
    let runtime = runtime.map_err(|error| fail(error, EXIT_FAILED))?;
    let task: Pin<Box<dyn Future<Output = _> + '_>> = Box::pin(task);
    let done = runtime.block_on(task);
    // Threads that are blocked on standard input or a slow disk must not delay the exit.
    runtime.shutdown_background();
    let done = done.map_err(|error| fail(&error, exit_code(&error)));
    done.inspect(|_| flush_log())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cli_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn command_lines_of_version_0_3_still_parse() {
        for line in [
            "--config node.toml --end-with-stdin",
            "--join 192.0.2.1:8053 --token-file token --dir fra-2 --no-start",
            "--join 192.0.2.1:8053 --token-file token --config node.toml",
            "check --config node.toml",
            "ready --config node.toml",
            "copy from to",
            "data verify --config node.toml --json",
            "data verify data",
            "demo --keep --more --at 127.0.0.1:8000",
            "demo kill eu --at 127.0.0.1:8000",
            "demo revive eu --at 127.0.0.1:8000",
            "ctl status",
            "completions bash",
            "man",
        ] {
            let args = std::iter::once("gslb-node").chain(line.split(' '));
            Cli::try_parse_from(args).unwrap_or_else(|error| panic!("{line}: {error}"));
        }
    }

    #[test]
    fn version_prints_the_version() {
        let args = with_version_flag(vec!["gslb-node".into(), "version".into()]);
        let error = Cli::try_parse_from(args).unwrap_err();
        assert_eq!(error.kind(), clap::error::ErrorKind::DisplayVersion);
    }

    #[test]
    fn ctl_passes_all_arguments_to_gslbctl() {
        let cli = Cli::parse_from(["gslb-node", "ctl", "--json", "status", "--help"]);
        let Some(Command::Ctl { args }) = cli.command else { panic!("{cli:?}") };
        assert_eq!(args, ["--json", "status", "--help"]);
    }
}
