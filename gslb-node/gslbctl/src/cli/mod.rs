//! The command line: global options and the list of commands.
//!
//! ```text
//! arguments --> synonyms (`get pools`, `-o json`) --> clap --+--> the command runs
//!                                                            +--> --help: overview
//!                                                            +--> usage error, with tips
//! ```

pub(crate) mod accept;
mod missing_app;
mod overview;
mod synonyms;
mod tips;

use crate::access::{UserCommand, tokens, whoami};
use crate::anycast::AnycastCommand;
use crate::app::AppCommand;
use crate::cluster::ClusterCommand;
use crate::compare::Compare;
use crate::config::{TrafficCommand, apply, export, history, rollback, undo, validate};
use crate::console::OpenConsole;
use crate::dnssec::DnssecCommand;
use crate::doctor::Doctor;
use crate::drill::DrillCommand;
use crate::emergency::EmergencyCommand;
use crate::geo::GeoCommand;
use crate::import::Import;
use crate::key::KeyCommand;
use crate::latency::LatencyCommand;
use crate::monitor::MonitorCommand;
use crate::node::NodeCommand;
use crate::notify::NotifyCommand;
use crate::print::Output;
use crate::record::RecordCommand;
use crate::replay::Replay;
use crate::rule::RuleCommand;
use crate::runbook::Runbook;
use crate::secondary::SecondaryCommand;
use crate::shell::{Api, Completions, Man};
use crate::show::status_check::CheckResult;
use crate::show::{audit, events, explain, health, names, queries, region_loss, report, status};
use crate::snapshot::{Restore, SnapshotCommand};
use crate::sso::SsoCommand;
use crate::sso::login::{Login, Logout};
use crate::top::Top;
use crate::traffic::{
    clear, drain, failback, force, overrides, pause_probes, relearn, set_weight, shift, unfreeze,
    weights,
};
use crate::zone::ZoneCommand;
use crate::{CtlError, Session};
use clap::{CommandFactory, FromArgMatches, Parser};
use gslb_api::Accepted;
use std::ffi::OsString;
use std::path::PathBuf;
use std::pin::Pin;
use std::process::ExitCode;

const GLOBAL_OPTIONS: &str = "Global options";

/// Operate a cluster of gslb DNS nodes.
#[derive(Debug, Parser)]
#[command(name = "gslbctl", version = gslb_api::version::text(), propagate_version = true, max_term_width = 100)]
#[command(after_help = "\
Run `gslbctl COMMAND --help` for options. --plan previews most changes.
The default context file is $GSLBCTL_CONTEXT, or else ~/.config/gslb/ctl.toml.
Exit codes: 0 success, 1 failure, 2 invalid usage, context or traffic file.")]
pub struct Cli {
    /// The context file, with the cluster's servers and your credentials [default: ~/.config/gslb/ctl.toml].
    #[arg(long, global = true, env = "GSLBCTL_CONTEXT", value_name = "FILE")]
    #[arg(help_heading = GLOBAL_OPTIONS)]
    pub context: Option<PathBuf>,
    /// Print results and errors as JSON.
    #[arg(long, global = true, help_heading = GLOBAL_OPTIONS)]
    pub json: bool,
    /// Print every row and column of tables, even if they do not fit the terminal.
    #[arg(long, global = true, help_heading = GLOBAL_OPTIONS)]
    pub wide: bool,
    #[arg(skip)]
    pub accepted: Option<Accepted>,
    #[arg(skip)]
    missing_app: Option<missing_app::MissingApp>,
    /// The command to run.
    #[command(subcommand)]
    pub command: Command,
}

commands! {
    /// The top-level commands.
    pub enum Command {
        #[command(subcommand)]
        Cluster(ClusterCommand),
        #[command(subcommand)]
        Node(NodeCommand),
        Apply(apply::Apply),
        Confirm(rollback::Confirm),
        Validate(validate::Validate),
        Undo(undo::Undo),
        History(history::History),
        Export(export::Export),
        Import(Import),
        #[command(subcommand)]
        Traffic(TrafficCommand),
        SetWeight(set_weight::SetWeight),
        Shift(shift::Shift),
        Force(force::Force),
        Drain(drain::Drain),
        Clear(clear::Clear),
        #[command(subcommand)]
        Emergency(EmergencyCommand),
        #[command(subcommand)]
        Drill(DrillCommand),
        #[command(subcommand)]
        Anycast(AnycastCommand),
        #[command(subcommand)]
        App(AppCommand),
 #[command(subcommand)]
        Rule(RuleCommand),
        Overrides(overrides::Overrides),
        Weights(weights::Weights),
        Status(status::Status),
        RegionLoss(region_loss::ShowRegionLoss),
        Names(names::Names),
        Pools(names::Pools),
        Doctor(Doctor),
        Health(health::Health),
        Runbook(Runbook),
        Events(events::Events),
        Report(report::Report),
        #[command(subcommand)]
        Notify(NotifyCommand),
        Top(Top),
        Api(Api),
        Unfreeze(unfreeze::Unfreeze),
        Failback(failback::Failback),
        Switchover(failback::Switchover),
        Relearn(relearn::Relearn),
        PauseProbes(pause_probes::PauseProbes),
        #[command(subcommand)]
        Record(RecordCommand),
        #[command(subcommand)]
        Key(KeyCommand),
        #[command(subcommand)]
        Secondary(SecondaryCommand),
        Explain(explain::Explain),
        Queries(queries::Queries),
        Compare(Compare),
        Replay(Replay),
        #[command(subcommand)]
        Latency(LatencyCommand),
        #[command(subcommand)]
        Geo(GeoCommand),
        #[command(subcommand)]
        Monitor(MonitorCommand),
        Console(OpenConsole),
        #[command(subcommand)]
        Zone(ZoneCommand),
        #[command(subcommand)]
        Dnssec(DnssecCommand),
        #[command(subcommand)]
        User(UserCommand),
        #[command(subcommand)]
        Token(tokens::TokenCommand),
        Whoami(whoami::Whoami),
        #[command(subcommand)]
        Sso(SsoCommand),
        Login(Login),
        Logout(Logout),
        Audit(audit::Audit),
        #[command(subcommand, visible_alias = "backup")]
        Snapshot(SnapshotCommand),
        Completions(Completions),
        Man(Man),
    }
}

/// Returns the definition of the command line, including the help overview and the aliases of common verbs.
pub(crate) fn command() -> clap::Command {
    let root = accept::add_to(Cli::command()).mut_subcommands(synonyms::add_aliases);
    let template = overview::template(root.get_styles());
    root.help_template(template)
}

/// Parses `args`, after replacing the synonyms in them with the standard spellings.
fn parse(root: &mut clap::Command, args: &mut Vec<OsString>) -> Result<Cli, clap::Error> {
    synonyms::replace_command(root, args);
    loop {
        match root.try_get_matches_from_mut(&*args) {
            Ok(matches) => {
                return Ok(Cli {
                    accepted: accept::read(&matches),
                    missing_app: missing_app::MissingApp::find(&matches),
                    ..Cli::from_arg_matches(&matches)?
                });
            }
            Err(error) if synonyms::replace_format(&error, args) => {}
            Err(error) => return Err(tips::add_to(error, root, args)),
        }
    }
}

/// Runs `gslbctl` with `args`, which start with the binary name. Must not be called from within a Tokio runtime.
///
/// `restore` is the function that `snapshot restore` calls. If it is `None`, that command runs a `gslb-node` binary
/// instead. `run` is not generic, so that each calling binary does not compile all of `gslbctl` again.
pub fn run(mut args: Vec<OsString>, restore: Option<Restore>) -> ExitCode {
    let cli = match parse(&mut command(), &mut args) {
        Ok(cli) => cli,
        Err(error) => return report_parse_error(&args, &error),
    };
    let output = Output::new(cli.json, cli.wide);
    let session = Session { context: cli.context, output, args, restore, accepted: cli.accepted };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let result = match runtime {
        // Box the future, so that the commands are not compiled once for each runtime flavor.
        Ok(runtime) => {
            let run = Box::pin(async {
                match (Box::pin(cli.command.run(&session)).await, &cli.missing_app) {
                    (Err(error), Some(missing)) => Err(missing.advise(&session, error).await),
                    (result, _) => result,
                }
            });
            runtime.block_on(run as Pin<Box<dyn Future<Output = _>>>)
        }
        Err(error) => Err(CtlError::File(format!("cannot start the event loop: {error}"))),
    };
    result.map_or_else(
        |mut error| {
            if let CtlError::Refused { body, .. } = &mut error {
                accept::advise(&session, body);
            }
            output.error(&error);
            ExitCode::from(error.exit_code())
        },
        |()| ExitCode::SUCCESS,
    )
}

/// Prints help, the version or a usage error, and returns the exit code.
fn report_parse_error(args: &[OsString], error: &clap::Error) -> ExitCode {
    let has = |word: &str| error.use_stderr() && args.iter().any(|arg| arg == word);
    let usage = CtlError::Usage(error.to_string().trim_end().to_owned());
    // Report a usage error of `status --check` as "unknown", because monitoring tools would read the usual exit code 2
    // as "critical".
    if has("status") && has("--check") {
        let result = CheckResult::unknown(&usage).print(Output::new(has("--json"), false));
        return result.map_or_else(|error| error.exit_code().into(), |()| ExitCode::SUCCESS);
    }
    if has("--json") {
        Output::new(true, false).error(&usage);
        return ExitCode::from(usage.exit_code());
    }
    // Ignore write errors, such as a closed pipe.
    let _ = error.print();
    if error.use_stderr() { ExitCode::from(2) } else { ExitCode::SUCCESS }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::drill::ScheduleCommand;
    use std::cell::RefCell;

    thread_local! {
        /// Building the definition takes much longer than parsing a line, so each test builds it only once.
        static ROOT: RefCell<clap::Command> = RefCell::new(command());
    }

    pub(super) fn parse(line: &str) -> Result<Cli, String> {
        let mut args = line.split(' ').map(OsString::from).collect();
        ROOT.with_borrow_mut(|root| super::parse(root, &mut args)).map_err(|e| e.to_string())
    }

    /// Returns the top-level command and all its subcommands.
    fn all_commands() -> Vec<clap::Command> {
        let (mut open, mut all) = (vec![command()], Vec::new());
        while let Some(command) = open.pop() {
            open.extend(command.get_subcommands().cloned());
            all.push(command);
        }
        all
    }

    #[test]
    fn command_tree_is_valid_and_has_examples() {
        command().debug_assert();
        for command in all_commands() {
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            let is_group = command.has_subcommands() && command.get_name() != "gslbctl";
            assert!(is_group || help.contains("gslbctl "), "{} has no example", command.get_name());
            // Prose is wrapped to the terminal width, but examples must fit on a line so that they can be pasted.
            let wide = help.lines().find(|line| line.starts_with("  ") && line.len() > 80);
            assert_eq!(wide, None, "an example of {} is wider than 80 columns", command.get_name());
        }
    }

    #[test]
    fn released_command_lines_still_parse() {
        let released = concat!(
            include_str!("released-0.3.txt"),
            include_str!("released-0.4.txt"),
            include_str!("released-0.5.txt"),
            include_str!("released-0.6.txt"),
            include_str!("released-0.7.txt"),
            include_str!("released-0.8.txt"),
            include_str!("released-0.9.txt")
        );
        let lines = released.lines().filter(|line| !line.starts_with('#'));
        let mut root = command();
        for line in lines {
            let given: Vec<OsString> = line.split(' ').map(OsString::from).collect();
            let mut args = given.clone();
            super::parse(&mut root, &mut args).unwrap_or_else(|error| panic!("{line}: {error}"));
            assert_eq!(args, given, "a synonym changes the meaning of a released command");
        }
    }

    #[test]
    fn plan_and_dry_run_are_accepted_by_the_same_commands() {
        let has = |command: &clap::Command, flag: &str| {
            let mut flags =
                command.get_arguments().filter_map(|a| a.get_long_and_visible_aliases());
            flags.any(|spellings| spellings.contains(&flag))
        };
        for command in all_commands() {
            assert_eq!(has(&command, "plan"), has(&command, "dry-run"), "{}", command.get_name());
        }
        let parsed = |line: &str| format!("{:?}", parse(line).unwrap());
        for line in ["gslbctl clear fra", "gslbctl user remove bo"] {
            assert_eq!(parsed(&format!("{line} --dry-run")), parsed(&format!("{line} --plan")));
        }
        // These commands have had both flags since their release, with different output.
        for line in ["gslbctl apply -f traffic.toml", "gslbctl undo"] {
            assert_ne!(parsed(&format!("{line} --dry-run")), parsed(&format!("{line} --plan")));
        }
    }

    #[test]
    fn override_requires_duration_or_permanent() {
        assert!(parse("gslbctl drain fra --for 2h --reason x").is_ok());
        assert!(parse("gslbctl force fra up --permanent --reason x").is_ok());
        for (line, reason) in [
            ("gslbctl drain fra --reason x", "--for <TIME>"),
            ("gslbctl drain fra --for 2h --permanent --reason x", "cannot be used with"),
            ("gslbctl drain fra --for 2h", "--reason <REASON>"),
            ("gslbctl drain fra --for 2 --reason x", "\"2\" has no unit: write 2s, 2m or 2h"),
            ("gslbctl drain fra --for 0s --reason x", "expected a duration"),
            ("gslbctl force fra sideways --for 2h --reason x", "possible values: up, down"),
        ] {
            let error = parse(line).unwrap_err();
            assert!(error.contains(reason), "{line}: {error}");
        }
    }

    #[test]
    fn clear_aliases_are_accepted() {
        for line in [
            "clear fra",
            "undrain fra",
            "drain fra --clear",
            "force fra --clear --pool web",
            "set-weight fra --clear",
            "node drain fra-1 --clear",
            "node undrain fra-1",
            "node clear fra-1",
            "drill stop",
            "drill stop fra",
            "drill clear 3",
            "drill schedule clear weekly",
            "rule clear weekend --reason x",
            "record clear @ TXT",
        ] {
            assert!(parse(&format!("gslbctl {line}")).is_ok(), "{line}");
        }
        for line in ["drain fra --clear --for 1h", "force fra down --clear", "force fra --for 1h"] {
            assert!(parse(&format!("gslbctl {line}")).is_err(), "{line}");
        }
        let help = parse("gslbctl drain --help").unwrap_err();
        assert!(help.contains("gslbctl clear") && !help.contains("--clear"), "{help}");
    }

    #[test]
    fn arguments_are_normalized_for_all_versions() {
        let args =
            ["gslbctl", "drain", " FRA ", "--pool", "WEB", "--for", "1h 30 min", "--reason", "x"];
        let Command::Drain(drain) = Cli::try_parse_from(args).unwrap().command else { panic!() };
        let (target, pool) = (drain.target.target, drain.target.pool.unwrap());
        assert_eq!((target.as_str(), pool.as_str()), ("fra", "web"));
        assert_eq!(drain.over.lasts.as_deref(), Some("90m"));
        assert!(parse("gslbctl force fra DOWN --for 1h --reason x").is_ok());
        let args =
            "gslbctl drill schedule add w fra --for 1h --window someday --reason x".split(' ');
        let more = ["--at", "Tuesday 9:00", "--abort-if", "Share(IAD) > 0.6"];
        let cli = Cli::try_parse_from(args.chain(more)).unwrap();
        let Command::Drill(DrillCommand::Schedule(ScheduleCommand::Add(add))) = cli.command else {
            panic!()
        };
        assert_eq!(
            (add.at.as_str(), add.abort_if.as_deref()),
            ("tue 09:00", Some("share(iad)>60%"))
        );
        assert_eq!(add.window, ["someday"], "a newer node may support this value");
    }

    #[test]
    fn set_weight_requires_valid_weight_or_clear() {
        let is_valid = |arguments: &str| {
            let command = parse(&format!("gslbctl set-weight {arguments}")).map(|cli| cli.command);
            matches!(command, Ok(Command::SetWeight(set)) if set.request().is_ok())
        };
        for arguments in ["fra 0", "fra 1000", "fra --clear --pool web", "--pool web --clear"] {
            assert!(is_valid(arguments), "{arguments}");
        }
        for arguments in ["", "fra", "fra 5 --clear", "fra 1001", "fra=1 iad=2", "--pool web"] {
            assert!(!is_valid(arguments), "{arguments}");
        }
    }

    #[test]
    fn global_flags_may_follow_the_command() {
        let cli = parse("gslbctl status --json --context a.toml").unwrap();
        assert!(cli.json && cli.context.unwrap().ends_with("a.toml"));
        let cli = parse("gslbctl zone check-delegation example.com --parent 192.0.2.1").unwrap();
        let Command::Zone(ZoneCommand::CheckDelegation(check)) = cli.command else { panic!() };
        assert_eq!(check.parent, ["192.0.2.1:53".parse().unwrap()]);
    }
}
