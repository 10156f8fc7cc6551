//! Tips for usage errors, which name the command that the user probably meant.
//!
//! clap suggests commands with a similar spelling, such as `failback` for `rollback`. These tips go by meaning.

use super::synonyms::{command_words, unknown_format_option};
use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use std::ffi::OsString;

/// The number of matching subcommands up to which each gets its own tip.
const SUBCOMMAND_TIPS_MAX: usize = 3;

const EDIT_TRAFFIC_FILE: &str = "to change zones, pools, policies or steered names, edit the traffic file: gslbctl apply -f FILE";

const HEALTH_TOGGLES: &[&str] =
    &["set-health", "health set", "mark", "mark-down", "mark-up", "down", "up"];
const RETURN_TO_CHECKS: &str = "to let the health checks decide again: gslbctl clear TARGET";

/// Phrases that are not commands, and a tip for them. A phrase gets every tip that lists it, in this order.
const TIPS: &[(&[&str], &str)] = &[
    (&["rollback", "revert"], "to roll back the newest apply: gslbctl undo"),
    (&["rollback", "revert"], "to find an older change to roll back: gslbctl history"),
    (&["rollback"], "to roll back only the GeoIP databases: gslbctl geo rollback --help"),
    (&["rollback"], "to roll back only the latency table: gslbctl latency rollback --help"),
    (&["diff", "plan"], "to compare a traffic file with the cluster: gslbctl apply -f FILE --plan"),
    (&["check", "lint", "test"], "to check a traffic file: gslbctl validate -f FILE"),
    (&["check", "test"], "to check the cluster: gslbctl doctor"),
    (&["backup"], "to save a backup: gslbctl snapshot save FILE"),
    (&["list", "ls", "show", "get", "describe"], "to list the steered names: gslbctl names"),
    (&["list", "ls", "show", "get", "describe", "pool"], "to list the pools: gslbctl pools"),
    (
        &["list", "ls", "show", "get", "describe", "config", "policy", "policies", "monitors"],
        "to print the whole configuration: gslbctl export",
    ),
    (&["add", "create", "edit", "set", "update", "remove", "delete", "rm"], EDIT_TRAFFIC_FILE),
    (&["config", "pool", "policy", "name", "region", "endpoint"], EDIT_TRAFFIC_FILE),
    (&["zone add", "zone create", "zone remove", "zone delete"], EDIT_TRAFFIC_FILE),
    (
        &["maintenance", "disable", "failover", "evacuate"],
        "to take a region or endpoint out of service: gslbctl drain TARGET --for 2h --reason TEXT",
    ),
    (&["maintenance"], "to prepare a node for maintenance: gslbctl node drain NODE"),
    (
        &["enable", "remove", "delete", "rm", "override", "overrides clear"],
        "to end a drain or forced state: gslbctl clear TARGET",
    ),
    (&["weight"], "to change the weight of a region: gslbctl set-weight REGION 50%"),
    (&["weights clear"], "to clear a runtime weight: gslbctl set-weight REGION --clear"),
    (&["cluster status", "cluster show"], "to show the state of the cluster: gslbctl status"),
    (&["traffic show", "traffic get"], "to print the traffic file of the cluster: gslbctl export"),
    (
        HEALTH_TOGGLES,
        "to set the health to `up` or `down` by hand: gslbctl force TARGET down --for 30m --reason TEXT",
    ),
    (HEALTH_TOGGLES, RETURN_TO_CHECKS),
    (&["health"], "to show the endpoints of one region: gslbctl health --region REGION"),
    (&["node list"], "to show all nodes in detail, omit the name: gslbctl node list --wide"),
    (&["zone list"], "to show all zones, omit the name: gslbctl zone list"),
    (&["freeze"], "to refuse changes for a time, add a freeze rule: gslbctl rule add --help"),
    (&["log", "logs"], "to show health transitions and changes: gslbctl events"),
    (&["log", "logs"], "to show who changed what: gslbctl audit"),
    (
        &["dig", "query", "resolve"],
        "to see the answer for a client: gslbctl explain NAME --client IP",
    ),
    (
        &["record add", "record create"],
        "to set all records of a name and type, replacing the old ones: gslbctl record set NAME TYPE DATA",
    ),
];

/// Adds tips to a usage error. The tips replace clap's suggestions of similarly spelled commands.
pub(super) fn add_to(mut error: clap::Error, root: &Command, args: &[OsString]) -> clap::Error {
    let (_, words) = command_words(args);
    let invalid = match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::String(arg)) => arg.as_str(),
        _ => "",
    };
    let value_of = |option: &str| {
        let values = args.iter().filter_map(|it| it.to_str()).flat_map(|it| it.split('='));
        values.skip_while(|it| *it != option).nth(1)
    };
    // Without these options, a pasted tip would change the whole region.
    let scope =
        ["--pool", "--app", "--for"].map(|option| Some(format!(" {option} {}", value_of(option)?)));
    let [pool, app, duration] = scope.map(Option::unwrap_or_default);
    let scope = pool + &app;
    let tips = match (error.kind(), words.as_slice()) {
        (ErrorKind::InvalidSubcommand, ["help", words @ ..] | words) => for_command(root, words),
        (ErrorKind::UnknownArgument, _) if invalid.starts_with("--confirm-") => {
            vec!["to confirm a finding, use --accept CODE; a refusal prints the codes".to_owned()]
        }
        (ErrorKind::UnknownArgument, [command @ ("apply" | "validate"), file]) => {
            vec![format!("to name the traffic file, use -f: gslbctl {command} -f {file}")]
        }
        (ErrorKind::InvalidValue, ["force", state @ ("up" | "down"), target]) => {
            vec![format!("the target comes first: gslbctl force {target} {state}{scope}{duration}")]
        }
        (
            ErrorKind::InvalidValue,
            ["force", target, "auto" | "clear" | "default" | "none" | "normal"],
        ) => {
            vec![RETURN_TO_CHECKS.replace("TARGET", target) + &scope]
        }
        (ErrorKind::UnknownArgument, ["set-weight", words @ ..]) if invalid == "--weight" => {
            let weight = value_of(invalid).unwrap_or("WEIGHT");
            let region = words.first().unwrap_or(&"REGION");
            vec![format!(
                "the weight follows the region: gslbctl set-weight {region} {weight}{scope}{duration}"
            )]
        }
        (ErrorKind::UnknownArgument, ["geo", "rollback"])
            if matches!(invalid, "--plan" | "--dry-run") =>
        {
            vec![
                "to preview the effect of the previous databases: gslbctl geo diff FILES"
                    .to_owned(),
            ]
        }
        (ErrorKind::UnknownArgument, words) if words.contains(&invalid) => for_command(root, words),
        _ if unknown_format_option(&error).is_some() && args.iter().any(names_other_format) => {
            vec!["the output formats are text (the default), --wide and --json".to_owned()]
        }
        _ => Vec::new(),
    };
    if !tips.is_empty() {
        error.remove(ContextKind::SuggestedSubcommand);
        let tips = tips.into_iter().map(Into::into).collect();
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    }
    error
}

/// Returns whether `arg` ends with an output format of other tools, as `yaml` and `-oyaml` do.
fn names_other_format(arg: &OsString) -> bool {
    let arg = arg.to_string_lossy();
    ["yaml", "csv", "table", "text"].iter().any(|format| arg.ends_with(format))
}

/// Returns the tips for `words`, which do not name a command.
fn for_command(root: &Command, words: &[&str]) -> Vec<String> {
    let Some(&first) = words.first() else { return Vec::new() };
    let starts_with = |phrase: &&str| words.starts_with(&phrase.split(' ').collect::<Vec<_>>());
    let tips = TIPS.iter().filter(|(phrases, _)| phrases.iter().any(starts_with));
    let mut tips: Vec<String> = tips.map(|(_, tip)| (*tip).to_owned()).collect();
    if root.find_subcommand(first).is_some() {
        return tips;
    }
    // The first word may be a subcommand without its group, as in `restore` or `delete node`.
    let subcommands: Vec<(&str, &str)> = root
        .get_subcommands()
        .filter_map(|group| Some((group.get_name(), group.find_subcommand(first)?.get_name())))
        .collect();
    if let Some((group, name)) = subcommands.iter().find(|(group, _)| words.get(1) == Some(group)) {
        return vec![format!("the noun comes first: gslbctl {group} {name}")];
    }
    if subcommands.len() <= SUBCOMMAND_TIPS_MAX {
        for (group, name) in &subcommands {
            let command = format!("gslbctl {group} {name}");
            if !tips.iter().any(|tip| tip.contains(&command)) {
                tips.push(format!("related command: {command}"));
            }
        }
    } else {
        let groups: Vec<&str> = subcommands.iter().map(|(group, _)| *group).collect();
        tips.push(format!("'{first}' is a subcommand of: {}", groups.join(", ")));
    }
    tips
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::tests::parse;

    #[test]
    fn first_tries_suggest_the_right_command() {
        for (line, tip) in [
            ("rollback", "gslbctl undo"),
            ("rollback", "gslbctl geo rollback"),
            ("--context prod.toml rollback 1.42", "gslbctl undo"),
            ("help rollback", "gslbctl undo"),
            ("apply -f traffic.toml --confirm-losses", "--accept CODE"),
            ("diff -f traffic.toml", "gslbctl apply -f FILE --plan"),
            ("diff", "gslbctl history diff"),
            ("backup prod.gslb", "gslbctl snapshot save FILE"),
            ("restore prod.gslb", "gslbctl snapshot restore"),
            ("set-health fra down", "gslbctl force TARGET down"),
            ("health set fra down", "gslbctl force TARGET down"),
            ("mark-down fra", "gslbctl force TARGET down"),
            ("force fra auto", "gslbctl clear fra"),
            ("set-weight fra --weight 25", "gslbctl set-weight fra 25"),
            ("set-weight fra --weight=25%", "gslbctl set-weight fra 25%"),
            (
                "set-weight fra --weight 5 --pool=web --for 1h",
                "gslbctl set-weight fra 5 --pool web --for 1h",
            ),
            ("force fra auto --app shop", "gslbctl clear fra --app shop"),
            ("force down fra", "gslbctl force fra down"),
            ("ls", "gslbctl names"),
            ("get policies", "gslbctl export"),
            ("delete", "'delete' is a subcommand of: node, "),
            ("delete node fra-1", "the noun comes first: gslbctl node remove"),
            ("delete pool web", "edit the traffic file"),
            ("record add @ TXT x", "replacing the old ones: gslbctl record set"),
            ("apply traffic.toml", "gslbctl apply -f traffic.toml"),
            ("status -o yaml", "--json"),
            ("weights clear fra", "gslbctl set-weight REGION --clear"),
            ("overrides clear", "gslbctl clear TARGET"),
            ("cluster status", "gslbctl status"),
            ("traffic show", "gslbctl export"),
            ("health web-fra", "gslbctl health --region"),
            ("node show fra-1", "gslbctl node list --wide"),
            ("zone show shop.example", "gslbctl zone list"),
            ("geo rollback --plan", "gslbctl geo diff"),
            ("geo rollback --reason x --dry-run", "gslbctl geo diff"),
        ] {
            let error = parse(&format!("gslbctl {line}")).unwrap_err();
            let has_tip = error.lines().any(|line| line.contains("tip: ") && line.contains(tip));
            assert!(has_tip, "{line}: {error}");
        }
    }

    #[test]
    fn similar_spellings_are_suggested_only_without_a_tip() {
        assert!(!parse("gslbctl rollback").unwrap_err().contains("failback"));
        assert!(!parse("gslbctl rollback").unwrap_err().contains("related command"));
        assert!(!parse("gslbctl health --regoin fra").unwrap_err().contains("one region"));
        assert!(!parse("gslbctl user add ann -o ann").unwrap_err().contains("formats"));
        assert!(parse("gslbctl stauts").unwrap_err().contains("'status'"));
        assert!(parse("gslbctl node lisst").unwrap_err().contains("'list'"));
    }

    #[test]
    fn every_tip_is_reachable_and_names_a_valid_command() {
        for (phrases, tip) in TIPS {
            for phrase in *phrases {
                let error = parse(&format!("gslbctl {phrase} x")).unwrap_err();
                assert!(error.contains(tip), "{phrase}: {error}");
            }
            let (_, command) = tip.split_once(": ").unwrap();
            if let Err(error) = parse(command) {
                assert!(command.ends_with("--help") && !error.contains("error:"), "{error}");
            }
        }
    }
}
