//! The option `--accept`, which all commands with safety checks share.

use crate::Session;
use crate::change::quoted;
use clap::{Arg, ArgAction, ArgMatches, Command};
use gslb_api::{Accepted, ErrorBody, ErrorCode, SafetyFinding};
use std::ffi::OsString;

/// The flags of earlier releases that `--accept` replaces. They keep working.
const RELEASED_FLAGS: [&str; 3] = ["override_safety", "confirm_removal", "confirm_losses"];

/// Adds the option to every command that has one of the released flags, and hides those flags.
pub(super) fn add_to(command: Command) -> Command {
    let is_released = |arg: &Arg| RELEASED_FLAGS.contains(&arg.get_id().as_str());
    let has_checks = command.get_arguments().any(is_released);
    match has_checks {
        true => command
            .mut_args(|arg| if is_released(&arg) { arg.hide(true) } else { arg })
            .arg(option()),
        false if command.get_name() == "record" => {
            command.mut_subcommands(|it| if it.get_name() == "set" { it.arg(option()) } else { it })
        }
        false if command.get_name() == "finish-upgrade" => command.arg(option()),
        false => command.mut_subcommands(add_to),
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
    let is_for_safety = matches!(refusal.code, ErrorCode::SafetyRule | ErrorCode::Overload);
    let has_accepted = session.accepted.as_ref().is_some_and(|accepted| !accepted.risks.is_empty());
    if let Some(command) = command_line(&session.args, &refusal.findings) {
        refusal.message += &format!(":\n  {command}");
    } else if is_for_safety && has_accepted && refusal.findings.is_empty() {
        refusal.message += "\nA node older than 0.5 ignores --accept.";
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
