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
        "record" => command
            .mut_subcommand("set", |set| set.arg(option()))
            .mut_subcommand("remove", |remove| remove.arg(option())),
        "key" | "secondary" => command.mut_subcommands(|inner| {
            if inner.get_name() == "add" { inner.arg(option()) } else { add_to(inner) }
        }),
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

/// Completes a refusal with the command that accepts its findings, or with an undo for each revision that it offers.
pub(super) fn advise(session: &Session, refusal: &mut ErrorBody) {
    if let Some(command) = command_line(&session.args, &refusal.findings) {
        refusal.message += &format!(":\n  {command}");
    }
    for finding in &refusal.findings {
        if let Some(revision) = &finding.undo {
            let line = format!("{}:\n  {}", finding.message, undo_line(&session.args, revision));
            refusal.message = refusal.message.replacen(&finding.message, &line, 1);
        }
    }
}

/// Adds a revision to the command line of an undo that has none.
pub(crate) fn undo_line(args: &[OsString], revision: &str) -> String {
    format!("gslbctl {} {}", quoted_words(args).join(" "), quoted(revision))
}

/// Returns the arguments without the program's name, quoted for a shell.
fn quoted_words(args: &[OsString]) -> Vec<String> {
    args.iter().skip(1).map(|arg| quoted(&arg.to_string_lossy())).collect()
}

/// Returns the command line that also accepts `findings`, or `None` if one of them cannot be accepted.
fn command_line(args: &[OsString], findings: &[SafetyFinding]) -> Option<String> {
    let others = findings.iter().filter(|finding| finding.expect.is_none());
    let codes: Vec<&str> =
        others.map(|finding| finding.accept.as_deref()).collect::<Option<_>>()?;
    let accepted: Accepted = codes.join(",").parse().ok()?;
    let mut words = quoted_words(args);

    let mut flags = Vec::new();
    if !accepted.risks.is_empty() {
        flags.push(format!("--accept {accepted}"));
    }
    if let Some(revision) = findings.iter().find_map(|finding| finding.expect.as_deref()) {
        flags.push(format!("--expect {}", quoted(revision)));
    }
    if flags.is_empty() {
        return None;
    }
    let has_reason = words.iter().any(|word| word.trim_start_matches('\'').starts_with("--reason"));
    if findings.iter().any(|finding| finding.needs_admin) && !has_reason {
        flags.push("--reason \"...\"".to_owned());
    }

    let at = words.iter().position(|word| word == "--").unwrap_or(words.len());
    words.insert(at, flags.join(" "));
    Some(format!("gslbctl {}", words.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn command_waives_a_stale_export_together_with_other_findings() {
        let findings = json!([
            { "code": "conflict", "message": "", "expect": "0.7", "needs_admin": false },
            { "code": "removal", "message": "", "accept": "removal=2", "needs_admin": false },
            { "code": "no_quorum", "message": "", "needs_admin": false },
        ]);
        let findings: Vec<SafetyFinding> = serde_json::from_value(findings).unwrap();
        let args = ["gslbctl", "apply", "-f", "a.toml"].map(OsString::from);
        let line = |count| command_line(&args, &findings[..count]);

        assert_eq!(line(0), None);
        assert_eq!(line(1).unwrap(), "gslbctl apply -f a.toml --expect 0.7");
        assert_eq!(line(2).unwrap(), "gslbctl apply -f a.toml --accept removal=2 --expect 0.7");
        assert_eq!(line(3), None);
    }

    #[test]
    fn offered_undo_keeps_the_options() {
        let args = ["gslbctl", "--context", "lab/ctl.toml", "undo", "--wait"].map(OsString::from);
        let output = crate::print::Output::new(false, false);
        let session =
            Session { context: None, output, args: args.to_vec(), restore: None, accepted: None };
        let finding =
            |text, undo| json!({ "code": "", "message": text, "undo": undo, "needs_admin": false });
        let refusal = json!({ "code": "conflict", "message": "refused\nYours\nTheirs",
            "findings": [finding("Yours", "0.7"), finding("Theirs", "0.8")] });
        let mut refusal: ErrorBody = serde_json::from_value(refusal).unwrap();

        advise(&session, &mut refusal);
        let command = "gslbctl --context lab/ctl.toml undo --wait";
        assert_eq!(
            refusal.message,
            format!("refused\nYours:\n  {command} 0.7\nTheirs:\n  {command} 0.8")
        );
    }
}
