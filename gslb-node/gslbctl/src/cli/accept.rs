//! The option `--accept`, which all commands with safety checks share.

use crate::Session;
use crate::change::quoted;
use clap::{Arg, ArgAction, ArgMatches, Command};
use gslb_api::{Accepted, ErrorBody, SafetyFinding};
use std::ffi::OsString;

/// The ID of `--override-safety`, which accepts every finding. Each command with safety checks has this flag.
const OVERRIDE_SAFETY: &str = "override_safety";

/// Adds the option to every command with safety checks, and hides `--override-safety` in its help.
pub(super) fn add_to(command: Command) -> Command {
    if command.get_arguments().any(|arg| arg.get_id() == OVERRIDE_SAFETY) {
        return command.mut_arg(OVERRIDE_SAFETY, |arg| arg.hide(true)).arg(option());
    }
    match command.get_name() {
        "record" => command.mut_subcommand("set", |set| set.arg(option())),
        "finish-upgrade" => command.arg(option()),
        _ => command.mut_subcommands(add_to),
    }
}

fn option() -> Arg {
    let help = "Make the change despite this finding of a safety check. A refusal lists the codes";
    let arg = Arg::new("accept").long("accept").value_name("CODE").help(help);
    arg.action(ArgAction::Append).value_parser(str::parse::<Accepted>)
}

/// Returns the accepted findings, or `None` for a command that passes on the changes of a console.
pub(super) fn read(matches: &ArgMatches) -> Option<Accepted> {
    match matches.subcommand() {
        Some(("console" | "top", _)) => None,
        Some((_, inner)) => read(inner),
        None => {
            let all =
                matches.try_get_many::<Accepted>("accept").ok().flatten().into_iter().flatten();
            Vec::from_iter(all.map(ToString::to_string)).join(",").parse().ok()
        }
    }
}

/// Completes a refusal with the command that accepts its findings.
pub(super) fn advise(session: &Session, refusal: &mut ErrorBody) {
    if let Some(command) = command_line(&session.args, &refusal.findings) {
        refusal.message += &format!(":\n  {command}");
    }
}

/// Returns the command line that also accepts `findings`, or `None` if one of them cannot be accepted.
fn command_line(args: &[OsString], findings: &[SafetyFinding]) -> Option<String> {
    let codes: Vec<&str> = findings.iter().map(|it| it.accept.as_deref()).collect::<Option<_>>()?;
    let accepted = codes.join(",").parse::<Accepted>().ok().filter(|it| !it.risks.is_empty())?;
    let mut words = Vec::from_iter(args.iter().skip(1).map(|arg| quoted(&arg.to_string_lossy())));
    let has_reason = words.iter().any(|word| word.trim_start_matches('\'').starts_with("--reason"));
    let reason = if findings.iter().any(|it| it.needs_admin) && !has_reason {
        " --reason \"...\""
    } else {
        ""
    };
    let at = words.iter().position(|word| word == "--").unwrap_or(words.len());
    words.insert(at, format!("--accept {accepted}{reason}"));
    Some(format!("gslbctl {}", words.join(" ")))
}
