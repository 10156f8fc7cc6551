//! The `gslbctl validate` command.

use super::traffic_file::{parse, parse_apex, read_config, read_named, read_text, shown_name};
use crate::print::{Output, plural};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_data_path::compare::broken_targets;
use gslb_model::AppId;
use gslb_model::apps::Owners;
use gslb_model::document::Extent;
use gslb_model::document::{self, Document, ToleratedErrors};
use gslb_model::error::lines;
use gslb_model::zone::type_mnemonic;
use gslb_model::{Config, DnsName, Fault, PoolId, check};
use serde::Serialize;
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const NEEDS_ADOPT: &str = "the first apply needs --adopt";

/// Check traffic files without a cluster.
#[derive(Debug, Args)]
#[command(after_help = "\
The command runs those checks of `apply` that need no cluster, on the traffic file and on the files that it refers \
to. It needs no context file or credentials, and it sends nothing. Each problem is printed to standard error as one \
line that starts with FILE:LINE.

Examples:
  gslbctl validate -f traffic.toml
  gslbctl validate --strict -f prod.toml staging.toml
  gslbctl validate -f traffic.toml --against exported.toml
  gslbctl validate -f shop.toml --app shop --against traffic.toml
  gslbctl validate -f shop.toml --zone shop.example --against traffic.toml

Exit codes: 0 valid, 2 invalid or unreadable.")]
pub struct Validate {
    /// The traffic files, which are checked separately; `-` reads standard input.
    #[arg(short, long = "file", value_name = "FILE", required = true, num_args = 1..)]
    files: Vec<PathBuf>,
    /// Compare with this traffic file, which is the one in effect, and report risky changes. Problems that this file
    /// already has are only warnings.
    #[arg(long, value_name = "FILE")]
    against: Option<PathBuf>,
    /// Check only this zone and its names, which are all that the file contains. The rest of the configuration comes
    /// from --against.
    #[arg(long, requires = "against")]
    zone: Option<String>,
    /// Check the file as this app. The main file comes from --against; other apps are not compared.
    #[arg(long, requires = "against", conflicts_with = "zone")]
    app: Option<AppId>,
    /// Treat warnings as errors. Notes are never errors.
    #[arg(long)]
    strict: bool,
}

/// The problems in the checked files.
#[derive(Debug, Default, Serialize)]
struct Diagnostics {
    errors: Vec<Fault>,
    warnings: Vec<Fault>,
    notes: Vec<Fault>,
}

/// The output of `--json`.
#[derive(Debug, Serialize)]
struct Report {
    valid: bool,
    #[serde(flatten)]
    found: Diagnostics,
}

impl Validate {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let report = self.report()?;
        session.output.show(&report, |output| self.print(&report, output))?;
        if report.valid {
            return Ok(());
        }
        Err(CtlError::ChildExited(CtlError::InvalidConfig(report.found.errors).exit_code()))
    }

    fn report(&self) -> Result<Report> {
        let current = self.against.as_deref().map(read_config).transpose()?.unwrap_or_default();
        let zone = self.zone.as_deref().map(parse_apex).transpose()?;
        let mut found = Diagnostics::default();
        for file in &self.files {
            let Diagnostics { errors, warnings, notes } =
                check_file(file, &current, zone.as_ref(), self.app.as_ref());
            for (all, mut new) in [
                (&mut found.errors, errors),
                (&mut found.warnings, warnings),
                (&mut found.notes, notes),
            ] {
                new.sort();
                all.extend(new.into_iter().map(|diagnostic| with_path(diagnostic, file)));
            }
        }
        let valid = found.errors.is_empty() && (!self.strict || found.warnings.is_empty());
        Ok(Report { valid, found })
    }

    fn print(&self, report: &Report, output: Output) {
        let Diagnostics { errors, warnings, notes } = &report.found;
        lines(errors).iter().for_each(|line| output.diagnostic(line));
        for (label, found) in [("warning", warnings), ("note", notes)] {
            let labelled = found.iter().map(|it| match it.path.as_str() {
                "" => Fault { path: label.to_owned(), ..it.clone() },
                path => Fault { path: format!("{label}: {path}"), ..it.clone() },
            });
            lines(&Vec::from_iter(labelled)).iter().for_each(|line| output.diagnostic(line));
        }
        let warnings = plural(warnings.len(), "warning");
        if !report.valid {
            return output.diagnostic(&format!("{}, {warnings}", plural(errors.len(), "error")));
        }
        let subject = match self.files.as_slice() {
            [file] => format!("{} is", shown_name(file)),
            files => format!("{} are", plural(files.len(), "file")),
        };
        output.line(&match report.found.warnings.is_empty() {
            true => format!("{subject} valid"),
            false => format!("{subject} valid, with {warnings}"),
        });
    }
}

/// Checks a file as `apply` would on a cluster with the configuration `current`, and also checks the targets of its
/// records.
fn check_file(
    file: &Path,
    current: &Config,
    zone: Option<&DnsName>,
    app: Option<&AppId>,
) -> Diagnostics {
    let failed = |errors| Diagnostics { errors, ..Diagnostics::default() };
    let text = match read_text(file) {
        Ok(text) => text,
        Err(reason) => return failed(vec![Fault::new("", format!("cannot be read: {reason}"))]),
    };
    let extent = zone.map(Extent::OneZone).or(app.map(Extent::App));
    let Document { mut config, strict_errors, mut warnings, mut notes, contested } =
        match parse(file, &text, extent.map(|extent| (current, extent))) {
            Ok(document) => document,
            Err(errors) => return failed(errors.0),
        };
    if config == Config::default() {
        return failed(vec![Fault::new("", "declares nothing, so it would remove everything")]);
    }
    let existing = ToleratedErrors::from_config(current);
    let (known, mut errors): (Vec<Fault>, Vec<Fault>) =
        strict_errors.into_iter().partition(|error| existing.contains(error));
    warnings.extend(known);
    let sources = |name: &str| read_named(file, name);
    let declared = config.clone();
    if app.is_some() {
        // The main file may still have the objects that the app is about to adopt.
        let mut main = current.clone();
        main.monitors.retain(|id, _| !config.monitors.contains_key(id));
        main.pools.retain(|id, _| !config.pools.contains_key(id));
        main.policies.retain(|id, _| !config.policies.contains_key(id));
        main.names.retain(|name, _| !config.names.contains_key(name));
        let records = contested.iter().map(|record| {
            let message = format!(
                "the main file has a static {} record at this name: {NEEDS_ADOPT}",
                type_mnemonic(record.rtype)
            );
            Fault::new(format!("names[{}]", record.owner_name()), message)
        });
        let mut moved = Vec::from_iter(records);
        moved.dedup();
        notes.extend(document::locate(&text, Some(&shown_name(file)), &sources, &config, moved));
        if main != *current {
            notes.push(Fault::new(
                "",
                format!("the main file has objects of this file: {NEEDS_ADOPT}"),
            ));
        }
        match Owners::default().merge(&main, app, &config, false) {
            Ok(merged) => config = merged.config,
            Err(errors) => {
                return failed(document::locate(
                    &text,
                    Some(&shown_name(file)),
                    &sources,
                    &config,
                    errors.0,
                ));
            }
        }
    }
    let forgotten = check::forgotten_monitors(current, &config, &declared);
    // Only --against shows whether a pool is new or changed.
    let list = if *current == Config::default() { &mut notes } else { &mut errors };
    list.extend(document::locate(&text, Some(&shown_name(file)), &sources, &config, forgotten));
    if zone.is_none() {
        let idle = idle_rules(&config, &declared);
        notes.extend(document::locate(&text, Some(&shown_name(file)), &sources, &config, idle));
    }

    let config = Arc::new(config);
    let mut found = if app.is_some() { Vec::new() } else { broken_targets(&config, zone) };
    // The parser has a more specific message for some of these records, such as a missing final dot.
    let reported: HashSet<&String> = errors.iter().chain(&warnings).map(|one| &one.path).collect();
    found.retain(|warning| !reported.contains(&warning.path));
    found.extend(check::risks(current, &config));
    warnings.extend(document::locate(&text, Some(&shown_name(file)), &sources, &config, found));
    Diagnostics { errors, warnings, notes }
}

/// Returns the notes on rules that cannot act in the pools of a file. `whole` also has the objects of the other files.
fn idle_rules(whole: &Config, declared: &Config) -> Vec<Fault> {
    let is_declared = |pool: &PoolId| declared.pools.contains_key(pool);
    check::idle_rules(whole, &|pool| check::declared_weights(whole, pool), &is_declared)
}

/// Gives a diagnostic a file name that an editor can open from the working directory. The parser names a zone file as
/// the traffic file does, relative to the directory of the traffic file.
fn with_path(diagnostic: Fault, traffic_file: &Path) -> Fault {
    let shown = shown_name(traffic_file);
    let file = match (diagnostic.file, traffic_file.parent()) {
        (Some(name), Some(dir)) if name != shown => dir.join(name).display().to_string(),
        _ => shown,
    };
    Fault { file: Some(file), ..diagnostic }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tempfile::TempDir;

    const TRAFFIC: &str = r#"zones = [{ name = "a.example", file = "a.zone" }]
regions = [{ id = "fra" }, { id = "iad" }]
monitors = [{ id = "ping", kind = "icmp" }]
names = [{ name = "www.a.example", pool = "web" }]
[[pools]]
id = "web"
monitor = "ping"
endpoints = [
  { id = "f1", region = "fra", address = "192.0.2.1" },
  { id = "i1", region = "iad", address = "192.0.2.2" },
]
"#;
    const ZONE: &str =
        "@ 300 SOA ns host 1 7200 900 1209600 60\n@ 300 NS ns\nns 300 A 192.0.2.53\n";

    /// Returns a command that checks `traffic`, in a directory that also has `a.zone` and `old.toml`.
    fn command(traffic: &str, zone: &str) -> (TempDir, Validate) {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in [("new.toml", traffic), ("a.zone", zone), ("old.toml", TRAFFIC)] {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        let files = vec![dir.path().join("new.toml")];
        (dir, Validate { app: None, files, against: None, zone: None, strict: false })
    }

    fn positions(dir: &TempDir, found: &[Fault]) -> Vec<String> {
        let position = |it: &Fault| {
            let file = Path::new(it.file.as_ref().unwrap()).strip_prefix(dir.path()).unwrap();
            format!("{}:{}", file.display(), it.line.unwrap_or(0))
        };
        found.iter().map(position).collect()
    }

    #[test]
    fn errors_have_a_path_and_a_line() {
        let unknown_country =
            format!("{TRAFFIC}[[places]]\nprefix = \"10.0.0.0/8\"\ncountry = \"UK\"\n");
        for (traffic, zone, expected) in [
            (TRAFFIC.to_owned(), ZONE.to_owned(), &[][..]),
            (TRAFFIC.replace("192.0.2.2", "192.0.2.256"), ZONE.to_owned(), &["new.toml:10"]),
            (TRAFFIC.replace("pool = \"web", "pool = \"wep"), ZONE.to_owned(), &["new.toml:4"]),
            (TRAFFIC.to_owned(), format!("{ZONE}x 300 A 1.2.3\n"), &["a.zone:4"]),
            (unknown_country, ZONE.to_owned(), &["new.toml:14"]),
            ("# nothing\n".to_owned(), ZONE.to_owned(), &["new.toml:0"]),
        ] {
            let (dir, command) = command(&traffic, &zone);
            let report = command.report().unwrap();
            assert_eq!(positions(&dir, &report.found.errors), expected, "{report:?}");
            assert_eq!(report.valid, expected.is_empty());
        }
    }

    #[test]
    fn every_file_is_checked() {
        let (dir, mut command) = command("regions = 3\n", ZONE);
        command.files.extend(["old.toml", "gone.toml"].map(|name| dir.path().join(name)));
        let errors = command.report().unwrap().found.errors;
        assert_eq!(positions(&dir, &errors), ["new.toml:1", "gone.toml:0"]);
    }

    #[test]
    fn risky_change_is_a_warning_unless_strict() {
        let (dir, mut command) = command(&TRAFFIC.replace("monitor = \"ping\"\n", ""), ZONE);
        command.against = Some(dir.path().join("old.toml"));
        let report = command.report().unwrap();
        assert!(report.valid, "{report:?}");
        assert_eq!(positions(&dir, &report.found.warnings), ["new.toml:5"], "{report:?}");
        command.strict = true;
        assert!(!command.report().unwrap().valid);
    }

    #[test]
    fn loops_and_missing_targets_are_warnings() {
        let secondary = r#"zones = [{ name = "b.example", primaries = ["192.0.2.9:53"] }, "#;
        let traffic = TRAFFIC.replace("zones = [", secondary);
        for (records, expected) in [
            ("x 60 CNAME wwww", &["a.zone:4"][..]),
            ("x 60 CNAME y\ny 60 CNAME x", &["a.zone:4", "a.zone:5"]),
            ("@ 60 MX 10 mxx", &["a.zone:4"]),
            ("sub 60 NS nss", &["a.zone:4"]),
            ("x 60 CNAME cdn.example.net", &["a.zone:4"]),
            ("x 60 CNAME www\n@ 60 MX 10 www\ny 60 MX 0 .\nz 60 CNAME example.net.", &[]),
            ("x 60 CNAME a.w\n*.w 60 A 192.0.2.1\n_acme-challenge 60 CNAME later", &[]),
            ("x 60 CNAME x.b.example.\n@ 60 MX 10 mx.b.example.", &[]),
        ] {
            let (dir, command) = command(&traffic, &format!("{ZONE}{records}\n"));
            let report = command.report().unwrap();
            assert!(report.valid, "{report:?}");
            assert_eq!(positions(&dir, &report.found.warnings), expected, "{report:?}");
        }
    }

    #[test]
    fn existing_problem_is_a_warning() {
        let text = format!("{TRAFFIC}[[places]]\nprefix = \"10.0.0.0/8\"\ncountry = \"UK\"\n");
        let (dir, mut command) = command(&text, ZONE);
        command.against = Some(dir.path().join("new.toml"));
        let report = command.report().unwrap();
        assert!(report.valid, "{report:?}");
        assert_eq!(positions(&dir, &report.found.warnings), ["new.toml:14"]);
    }

    #[test]
    fn file_of_one_zone_uses_the_pools_of_the_other_file() {
        let text = "zones = [{ name = \"a.example\", file = \"a.zone\" }]\n\
                    names = [{ name = \"app.a.example\", pool = \"web\" }]\n";
        let (dir, mut command) = command(text, ZONE);
        assert!(!command.report().unwrap().valid);
        command.against = Some(dir.path().join("old.toml"));
        command.zone = Some("a.example".to_owned());
        assert!(command.report().unwrap().valid);
    }

    #[test]
    fn hand_over_to_an_app_is_noted() {
        let app = "pools = [{ id = 'api', endpoints = [{ id = 'a1', region = 'fra', address = '192.0.2.5' }] }]\n\
                   names = [{ name = 'api.a.example', pool = 'api' }]\n";
        let moved = &TRAFFIC[TRAFFIC.find("monitors").unwrap()..];
        for (text, records, expected) in [
            (app, "", &[][..]),
            (app, "api 60 A 192.0.2.5\napi 60 A 192.0.2.6\n", &["new.toml:2"]),
            (app, "api 60 CNAME www\n", &["new.toml:2"]),
            (moved, "", &["new.toml:0"]),
        ] {
            let (dir, mut command) = command(text, &format!("{ZONE}{records}"));
            command.against = Some(dir.path().join("old.toml"));
            command.app = "api".parse().ok();
            let mut report = command.report().unwrap();
            assert!(report.valid, "{report:?}");
            report.found.notes.retain(|note| note.message.contains("needs --adopt"));
            assert_eq!(positions(&dir, &report.found.notes), expected, "{report:?}");
        }
    }

    #[test]
    fn advice_about_files_of_earlier_releases_is_a_note() {
        let with_policy = TRAFFIC.replace("pool = \"web\"", "pool = \"web\", policy = \"p\"")
            + "[[policies]]\nid = 'p'\n";
        let ipv6_standby = with_policy.replace("192.0.2.2", "2001:db8::2")
            + "filters = [{ kind = 'subnet', rules = [{ prefixes = '10.0.0.0/8', regions = 'fra' }, \
               { prefixes = '11.0.0.0/8', regions = 'iad' }] }, { kind = 'failover', order = ['fra', 'iad'] }]";
        let (_dir, mut command) = command(&ipv6_standby, ZONE);
        command.strict = true;
        let report = command.report().unwrap();
        assert!(report.valid && report.found.notes.len() == 1, "{report:?}");
    }
}
