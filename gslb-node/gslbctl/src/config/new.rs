//! The `gslbctl traffic new` command.

use crate::import::write_files;
use crate::print::Tone;
use crate::{CtlError, Result, Session};
use clap::Args;
use geo::Point;
use gslb_import::draft::{Endpoint, Site, Steered};
use gslb_import::shorthand::{add_policy, parse_monitor, parse_policy};
use gslb_import::{Draft, NameServer, Options, Origin, cloud};
use gslb_model::{DnsName, Target};
use serde_json::json;
use std::io::{BufRead, IsTerminal, Write};
use std::path::PathBuf;

/// Ask five questions, and write a traffic file that can be applied at once.
#[derive(Debug, Args)]
#[command(after_help = "\
Prompts for values not given as options. The locations of the regions of AWS, Azure, Google Cloud, OVH and \
Hetzner and of large cities are known; give others as NAME=CITY or NAME=LAT/LON.

Examples:
  gslbctl traffic new
  gslbctl traffic new --zone gslb.example.com --regions eu-west-1,dc2=Chicago \\
    --endpoints 192.0.2.1 --endpoints 198.51.100.1,198.51.100.2 \\
    --check /healthz --policy proximity")]
pub struct New {
    /// The zone that is delegated to the nodes.
    #[arg(long)]
    zone: Option<String>,
    /// The regions, separated by commas.
    #[arg(long)]
    regions: Option<String>,
    /// Addresses or host names, separated by commas; give the option once per region, in the order of --regions.
    #[arg(long)]
    endpoints: Vec<String>,
    /// A path (checked over HTTPS), a URL such as http://:8080/up, tcp:PORT, ping or none.
    #[arg(long)]
    check: Option<String>,
    /// proximity, latency, failover (in the order of the regions), weighted or sticky.
    #[arg(long)]
    policy: Option<String>,
    /// The steered name, within the zone; `@` is the zone itself.
    #[arg(long, default_value = "www")]
    name: String,
    /// A node for the NS records; can be repeated [default: the servers of the context].
    #[arg(long = "name-server", value_name = "NAME[=ADDRESS,..]")]
    name_servers: Vec<NameServer>,
    /// The output directory.
    #[arg(long, short, default_value = ".", value_name = "DIR")]
    out: PathBuf,
    /// Overwrite existing files.
    #[arg(long)]
    force: bool,
}

type Parsed<T> = std::result::Result<T, String>;

struct Region {
    name: String,
    location: Option<Point>,
}

impl New {
    pub(super) async fn run(self, session: &Session) -> Result<()> {
        // Check for an existing file first, so that the user does not answer five questions in vain.
        crate::import::refuse_existing(&[self.out.join(gslb_import::TRAFFIC_FILE)], self.force)?;
        let zone = option_or_prompt(
            "Zone that you will delegate to the nodes, such as gslb.example.com",
            "--zone",
            self.zone.as_deref(),
            parse_zone,
        )?;
        let name = parse_name(&self.name, &zone)
            .map_err(|reason| CtlError::Usage(format!("--name: {reason}")))?;
        let regions = option_or_prompt(
            "Regions, such as eu-central-1, us-east-1, dc3=Singapore",
            "--regions",
            self.regions.as_deref(),
            parse_regions,
        )?;
        if self.endpoints.len() > regions.len() {
            return Err(CtlError::Usage(
                "--endpoints is given more often than there are regions".to_owned(),
            ));
        }
        let mut draft = Draft::new(Options {
            zones: vec![zone.clone()],
            name_servers: self.name_servers.clone(),
        });
        let mut steered = Steered {
            pool_name: Some("web".to_owned()),
            ..Steered::new(name.clone(), Origin::without_file(&name))
        };
        for (index, region) in regions.iter().enumerate() {
            let question = format!("Addresses or host names of the endpoints in {}", region.name);
            let targets = option_or_prompt(
                &question,
                "--endpoints",
                self.endpoints.get(index).map(String::as_str),
                parse_targets,
            )?;
            let id =
                draft.register_region(&region.name, Site { location: region.location, bias: 0 });
            steered.endpoints.extend(targets.into_iter().map(|target| Endpoint::new(&id, target)));
        }
        let question =
            "Health check: a path for HTTPS, a URL such as http://:8080/up, tcp:PORT or none [/]";
        let monitor = option_or_prompt(question, "--check", self.check.as_deref(), |text| {
            parse_monitor(if text.is_empty() { "/" } else { text }, &name)
        })?;
        steered.endpoints.iter_mut().for_each(|endpoint| endpoint.monitor.clone_from(&monitor));
        add_policy(&mut steered, self.choose_policy(&regions)?);
        draft.add_name(steered);
        if self.name_servers.is_empty() {
            use_servers_of_context(&mut draft, session, &zone);
        }
        self.write(draft, &name, session)
    }

    /// Returns the policy from `--policy`, or prompts for it.
    fn choose_policy(&self, regions: &[Region]) -> Result<&'static str> {
        let unlocated = regions.iter().find(|region| region.location.is_none());
        let default_policy = if unlocated.is_none() { "proximity" } else { "weighted" };
        let question =
            format!("Policy: proximity, latency, failover, weighted or sticky [{default_policy}]");
        option_or_prompt(&question, "--policy", self.policy.as_deref(), |text| {
            match (parse_policy(if text.is_empty() { default_policy } else { text })?, unlocated) {
                ("proximity" | "latency" | "geo", Some(Region { name, .. })) => Err(format!(
                    "this policy needs the location of {name}: choose another policy, or give the region as \
                     {name}=CITY or {name}=LAT/LON"
                )),
                (policy, _) => Ok(policy),
            }
        })
    }

    fn write(&self, draft: Draft, name: &DnsName, session: &Session) -> Result<()> {
        let heading = "Written by gslbctl traffic new. Every field is in the manual: docs/reference/fields.md.";
        let result = draft.finish(heading).map_err(|errors| CtlError::InvalidConfig(errors.0))?;
        let files = write_files(&self.out, &result.files, self.force)?;
        session.output.show(&json!({ "files": files, "notes": result.notes }), |output| {
            let shown: Vec<String> = files.iter().map(|path| path.display().to_string()).collect();
            output.paragraph(Tone::Good, &format!("Wrote {}.", shown.join(" and ")));
            result.notes.iter().for_each(|note| {
                output.paragraph(Tone::Warn, &format!("{}: {}", note.origin, note.text))
            });
            output.line("Next:");
            output.line(&format!(
                "  gslbctl apply -f {} --wait",
                shown.first().map_or("", String::as_str)
            ));
            output.line(&format!(
                "  gslbctl explain {} --client DE",
                name.to_string().trim_end_matches('.')
            ));
            output.line("  gslbctl doctor");
        })
    }
}

/// Parses the option's value if it was given, and otherwise prompts for it. On a terminal, prompts again after invalid
/// input.
fn option_or_prompt<T>(
    question: &str,
    option: &str,
    given: Option<&str>,
    parse: impl Fn(&str) -> Parsed<T>,
) -> Result<T> {
    let refused = |reason: String| CtlError::Usage(format!("{option}: {reason}"));
    if let Some(given) = given {
        return parse(given.trim()).map_err(refused);
    }
    let is_terminal = std::io::stdin().is_terminal();
    loop {
        if is_terminal {
            let _ = write!(std::io::stderr(), "{question}:\n> ");
        }
        let mut line = String::new();
        let length = std::io::stdin()
            .lock()
            .read_line(&mut line)
            .map_err(|error| refused(error.to_string()))?;
        match parse(line.trim()) {
            _ if is_terminal && length == 0 => return Err(CtlError::Declined),
            Ok(value) => return Ok(value),
            Err(reason) if is_terminal => drop(writeln!(std::io::stderr(), "{reason}")),
            Err(reason) => return Err(refused(reason)),
        }
    }
}

fn parse_zone(text: &str) -> Parsed<DnsName> {
    match Endpoint::parse_target(text) {
        Ok(Target::Alias(zone)) => Ok(zone),
        _ => Err("expected a domain name such as gslb.example.com".to_owned()),
    }
}

fn parse_name(text: &str, zone: &DnsName) -> Parsed<DnsName> {
    match text.parse::<DnsName>() {
        _ if text == "@" => Ok(zone.clone()),
        Ok(name) if name.is_in(zone) => Ok(name),
        _ => format!("{text}.{zone}").parse().map_err(|reason| format!("{reason}")),
    }
}

fn parse_regions(text: &str) -> Parsed<Vec<Region>> {
    // Do not split the text at spaces if it names a single cloud region, such as `West Europe`.
    let place = text.split_once('=').filter(|(name, _)| !name.trim().contains(' '));
    let is_one = cloud::find(place.map_or(text, |(_, place)| place)).is_some();
    let has_commas = text.contains([',', ';']) || is_one;
    let items = text.split(|c: char| if has_commas { ",;".contains(c) } else { c.is_whitespace() });
    let mut regions: Vec<Region> = Vec::new();
    for item in items.map(str::trim).filter(|item| !item.is_empty()) {
        let (name, place) = item
            .split_once('=')
            .map_or((item, None), |(name, place)| (name.trim(), Some(place.trim())));
        let degrees = || {
            let (lat, lon) = place?.split_once('/')?;
            Point::from_degrees(lat.trim().parse().ok()?, lon.trim().parse().ok()?)
        };
        let location = degrees().or_else(|| Some(cloud::find(place.unwrap_or(name))?.location));
        if let (Some(place), None) = (place, location) {
            return Err(format!(
                "{place:?} is not a known location: give its coordinates, as in {name}=50.11/8.68"
            ));
        }
        if regions.iter().any(|other| other.name == name.to_lowercase()) {
            return Err(format!("{name} is named twice"));
        }
        regions.push(Region { name: name.to_lowercase(), location });
    }
    if regions.is_empty() {
        Err("expected at least one region, such as eu-central-1".to_owned())
    } else {
        Ok(regions)
    }
}

fn parse_targets(text: &str) -> Parsed<Vec<Target>> {
    let items =
        text.split(|c: char| c.is_whitespace() || ",;".contains(c)).filter(|item| !item.is_empty());
    let targets: Vec<Target> = items.map(Endpoint::parse_target).collect::<Parsed<_>>()?;
    if targets.is_empty() {
        Err("expected at least one address or host name for each region".to_owned())
    } else {
        Ok(targets)
    }
}

fn use_servers_of_context(draft: &mut Draft, session: &Session, zone: &DnsName) {
    let Ok(context) = session.context() else { return };
    let server = |(url, number): (&String, usize)| {
        let url = reqwest::Url::parse(url).ok()?;
        let host = url.host_str()?;
        match Endpoint::parse_target(host).ok()? {
            Target::Address(address) => format!("ns{number}.{zone}={address}").parse().ok(),
            Target::Alias(_) => host.parse().ok(),
        }
    };
    draft.options.name_servers = context.servers().iter().zip(1..).filter_map(server).collect();
    if !draft.options.name_servers.is_empty() {
        let reason = "its name servers are the servers of your context: if resolvers reach the nodes at other addresses, change them in the zone file";
        draft.guess(&Origin::without_file(format!("zone {zone}")), reason);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regions_are_read_with_commas_or_spaces() {
        let read = |text| {
            let regions = parse_regions(text)?.into_iter();
            Ok::<_, String>(
                regions.map(|region| (region.name, region.location.is_some())).collect::<Vec<_>>(),
            )
        };
        let located = |name: &str| (name.to_owned(), true);
        assert_eq!(read("fra US-East-1"), Ok(vec![located("fra"), located("us-east-1")]));
        assert_eq!(read("West Europe"), Ok(vec![located("west europe")]));
        assert_eq!(
            read("a=Hong Kong; b = 1.5/-3, c"),
            Ok(vec![located("a"), located("b"), ("c".to_owned(), false)])
        );
        assert_eq!(read("dc1=Hong Kong"), Ok(vec![located("dc1")]));
        assert!(read("a=Atlantis").unwrap_err().contains("a=50.11/8.68"));
        assert!(read("a A").is_err() && read(" ").is_err());
    }
}
