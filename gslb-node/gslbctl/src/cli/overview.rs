//! The output of `gslbctl --help`: all commands in groups, with the daily commands first.
//!
//! Related commands share a row, so that the overview fits on two screens of 80 by 28 characters. The command
//! reference in the manual has one page for each group, named after the first word of its heading.

use clap::builder::Styles;
use std::fmt::Write as _;

const COMMON_TASKS: &str = "\
  gslbctl status                                 See what clients get
  gslbctl zone check-delegation ZONE             Delegate a zone
  gslbctl set-weight fra 25%                     Move part of a region's clients
  gslbctl drain fra --for 2h --reason TEXT       Empty a region for maintenance
  gslbctl force fra down --for 10m --reason TEXT Fail a region; `clear` ends it";

/// Each group has a heading and rows. A row has the names of its commands and a summary.
const GROUPS: &[(&str, &[(&str, &str)])] = &[
    (
        "Status and diagnosis",
        &[
            ("status, region-loss", "Show the overall health; forecast a region's loss"),
            ("health, runbook", "Show the state of every endpoint; print a runbook"),
            ("explain, queries", "Explain a client's answer; search the query log"),
            ("names, pools", "List steered names or pools, with their answers"),
            ("top, console", "Open the live view in the terminal or in a browser"),
            ("events, report", "Show a timeline of events; report availability"),
            ("doctor, notify", "Check the setup; announce incidents to webhooks"),
        ],
    ),
    (
        "Traffic control",
        &[
            ("drain, force, clear", "Set or end a drain or a forced state"),
            ("set-weight, shift", "Change the share of a region, or of a name's pool"),
            ("failback, switchover", "Fail back to a region; change a name's active site"),
            ("overrides, weights", "List drains and forced states; list runtime weights"),
            ("pause-probes, unfreeze", "Pause health checks; release the mass-failure brake"),
            ("drill, emergency", "Rehearse a region's loss; list emergency changes"),
            ("anycast, relearn", "Manage anycast sites; accept a slow region as normal"),
        ],
    ),
    (
        "Configuration",
        &[
            ("validate, apply", "Check a traffic file offline; apply it to the cluster"),
            ("undo, confirm", "Roll back a change; cancel an automatic rollback"),
            ("history, app", "List and compare revisions; list and remove apps"),
            ("export, traffic", "Print the current traffic file; create a first one"),
            ("rule", "Manage the safety rules that refuse risky changes"),
        ],
    ),
    (
        "Zones and client locations",
        &[
            ("zone, record", "List and check zones; manage dynamic records"),
            ("dnssec", "Sign zones, and roll over their keys"),
            ("secondary, key", "Manage secondary servers and TSIG keys"),
            ("geo, latency", "Manage GeoIP databases and RTT measurements"),
        ],
    ),
    (
        "Cluster and access",
        &[
            ("cluster, node", "Create or take over a cluster; add and remove nodes"),
            ("snapshot, audit", "Save and restore backups; show the audit trail"),
            ("user, token, whoami", "Manage users and API tokens; show your own role"),
            ("login, logout, sso", "Sign in with a provider; manage providers"),
        ],
    ),
    (
        "Migration and tools",
        &[
            ("import, monitor", "Import from Route 53, F5, blackbox_exporter and others"),
            ("compare, replay", "Compare answers with old servers; replay a query log"),
            ("api, completions, man", "Generate OpenAPI, shell completions or man pages"),
        ],
    ),
];

/// Returns the clap help template of the top-level command.
pub(super) fn template(styles: &Styles) -> String {
    let (header, literal) = (styles.get_header(), styles.get_literal());
    let rows = GROUPS.iter().flat_map(|(_, rows)| rows.iter());
    let width = rows.map(|(names, _)| names.len()).max().unwrap_or_default();
    let mut text = format!(
        "{{about}}\n\n  {COMMON_TASKS}\n\n{{usage-heading}} {literal}gslbctl{literal:#} [--context FILE] [--json] [--wide] [--version] <COMMAND>"
    );
    for (heading, rows) in GROUPS {
        let _ = write!(text, "\n\n{header}{heading}:{header:#}");
        for (names, summary) in *rows {
            let _ = write!(text, "\n  {literal}{names:width$}{literal:#}  {summary}");
        }
    }
    text + "{after-help}"
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::command;

    #[test]
    fn every_command_is_in_exactly_one_group() {
        let rows = GROUPS.iter().flat_map(|(_, rows)| rows.iter());
        let mut listed: Vec<&str> = rows.flat_map(|(names, _)| names.split(", ")).collect();
        let root = command();
        let mut defined: Vec<&str> = root.get_subcommands().map(clap::Command::get_name).collect();
        listed.sort_unstable();
        defined.sort_unstable();
        assert_eq!(listed, defined);
    }

    #[test]
    fn help_fits_on_two_screens_and_starts_with_daily_commands() {
        let help = command().term_width(80).render_long_help().to_string();
        assert!(help.lines().count() <= 2 * 28, "{help}");
        assert_eq!(help.lines().find(|line| line.len() > 80), None);
        assert_eq!(help.lines().take(7).filter(|it| it.starts_with("  gslbctl ")).count(), 5);
        let position = |name: &str| help.find(&format!("\n  {name}")).unwrap();
        assert!(["status", "drain", "undo", "cluster", "import"].map(position).is_sorted());
    }

    #[test]
    fn usage_line_lists_every_global_option() {
        let usage = template(&Styles::plain())
            .lines()
            .find(|it| it.contains("<COMMAND>"))
            .unwrap()
            .to_owned();
        for option in command().get_arguments() {
            assert!(usage.contains(&format!("[--{}", option.get_long().unwrap())), "{option:?}");
        }
    }
}
