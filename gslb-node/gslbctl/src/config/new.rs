//! The `gslbctl traffic new` command.

use crate::import::write_files;
use crate::print::Tone;
use crate::{CtlError, Result, Session};
use clap::Args;
use geo::Point;
use gslb_import::draft::{Endpoint, Monitor, Site, Steered};
use gslb_import::shorthand::{add_policy, parse_monitor, parse_policy};
use gslb_import::{Draft, NameServer, Options, Origin, cloud};
use gslb_model::{DnsName, Target};
use serde_json::json;
use std::io::{BufRead, IsTerminal, Write};
use std::path::PathBuf;

/// Write a traffic file for one steered, health-checked name.
#[derive(Debug, Args)]
#[command(after_help = "\
Prompts for each value that is not given as an option. The locations of large cities and of the \
regions of AWS, Azure, Google Cloud, OVH and Hetzner are built in. Give any other region as \
NAME=CITY or NAME=LAT/LON.

In --check, use the host name that clients request, such as https://www.example.com/healthz. For a \
check without a host name, the command assumes that www.example.com is a CNAME to \
www.gslb.example.com, and requests www.example.com. Because that name is a guess, the check then does \
not verify the certificate.

Examples:
  gslbctl traffic new
  gslbctl traffic new --zone gslb.example.com --regions eu-west-1,dc2=Chicago \\
    --endpoints 192.0.2.1 --endpoints 198.51.100.1,198.51.100.2 \\
    --check https://www.example.com/healthz --policy proximity \\
    --name-server ns1.gslb.example.com=192.0.2.53 \\
    --name-server ns2.gslb.example.com=198.51.100.53")]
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
    /// The health check: a URL (its host name is optional), a path for HTTPS, tcp:PORT, ping or none.
    #[arg(long)]
    check: Option<String>,
    /// The steering policy: proximity, latency, failover (in the order of the regions), weighted or sticky.
    #[arg(long)]
    policy: Option<String>,
    /// The steered name, within the zone; `@` is the zone itself.
    #[arg(long, default_value = "www")]
    name: String,
    /// A node for the NS records; repeatable [default: the servers of the context].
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
        // Check for an existing file first, so that the user does not answer the prompts in vain.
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
            ..Options::default()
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
        let monitor = self.choose_monitor(&mut draft, &name, &zone)?;
        steered.endpoints.iter_mut().for_each(|endpoint| endpoint.monitor.clone_from(&monitor));
        let policy = self.choose_policy(&regions)?;
        if policy == "geo" {
            let note = "the policy is proximity, which steers each client to the nearest region. To map countries \
                        to regions, add a `geo` filter: see docs/recipes/geo-default.md";
            draft.guess(&steered.origin, note);
        }
        add_policy(&mut steered, policy);
        draft.add_name(steered);
        if self.name_servers.is_empty() {
            choose_name_servers(&mut draft, session, &zone)?;
        }
        self.write(draft, &name, session)
    }

    /// Returns the health check from `--check`, or prompts for it.
    fn choose_monitor(
        &self,
        draft: &mut Draft,
        name: &DnsName,
        zone: &DnsName,
    ) -> Result<Option<Monitor>> {
        let public = public_name(name, zone);
        let host = public.to_string().replace('*', "www");
        let host = host.trim_end_matches('.');
        let question = format!(
            "Health check: a URL such as https://{host}/healthz, tcp:PORT, ping or none [/]"
        );
        let (monitor, is_guess) =
            option_or_prompt(&question, "--check", self.check.as_deref(), |text| {
                let text = if text.is_empty() { "/" } else { text };
                let monitor = parse_monitor(text, &public)?;
                // The monitors are equal if the text has a host name, or if the check needs none.
                let is_guess = monitor != parse_monitor(text, name)?;
                Ok((monitor, is_guess))
            })?;
        if !is_guess {
            return Ok(monitor);
        }
        let mut note = format!(
            "the health check requests {host}. If clients use another name, change `host` of the monitor"
        );
        let monitor = match monitor {
            Some(monitor) if monitor.is_https() => {
                let advice = ". Once `host` is right, remove `verify = false`, so that a bad certificate fails the check";
                note.push_str(advice);
                Some(monitor.with("verify", false))
            }
            other => other,
        };
        draft.guess(&Origin::without_file(name), note);
        Ok(monitor)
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
                gslb_api::shell::quoted(name.to_string().trim_end_matches('.'))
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

/// Returns the name that clients probably request. If the zone is a subdomain, that name is a CNAME in the parent zone:
/// `www.example.com` for `www.gslb.example.com`.
fn public_name(name: &DnsName, zone: &DnsName) -> DnsName {
    let Some(parent) = zone.parent().filter(|parent| name != zone && !is_public_suffix(parent))
    else {
        return name.clone();
    };
    let text = name.to_string();
    let labels = text.strip_suffix(&zone.to_string()).unwrap_or_default();
    format!("{labels}{parent}").parse().unwrap_or_else(|_| name.clone())
}

/// Returns whether domains are registered directly below `name`, as below `com` or `co.uk`. Recognizes only the common
/// second-level domains.
fn is_public_suffix(name: &DnsName) -> bool {
    const SECOND_LEVELS: [&str; 9] = ["ac", "co", "com", "edu", "go", "gov", "ne", "net", "org"];
    match Vec::from_iter(name.labels()).as_slice() {
        [] | [_] => true,
        [second, tld] => {
            tld.len() == 2 && SECOND_LEVELS.iter().any(|label| label.as_bytes() == *second)
        }
        _ => false,
    }
}

/// Takes the name servers from the context. If the context has none, prompts for them on a terminal.
fn choose_name_servers(draft: &mut Draft, session: &Session, zone: &DnsName) -> Result<()> {
    let host =
        |url: &String| Endpoint::parse_target(reqwest::Url::parse(url).ok()?.host_str()?).ok();
    let context = session.context();
    let mut nodes: Vec<Target> =
        context.iter().flat_map(|context| context.servers()).filter_map(host).collect();
    if nodes.is_empty() {
        // Scripts may omit the name servers. The file then has a placeholder, and the report has a note about it.
        if std::io::stdin().is_terminal() {
            let question = "Public addresses or host names of your nodes, for the NS records";
            nodes = option_or_prompt(question, "--name-server", None, |text| match text {
                "" => Ok(Vec::new()),
                _ => parse_targets(text),
            })?;
        }
    } else {
        let note = "the name servers are the servers of your context. If resolvers reach the nodes at other addresses, \
                    change the addresses in the zone file";
        draft.guess(&Origin::without_file(format!("zone {zone}")), note);
    }
    let server = |(node, number): (Target, usize)| match node {
        Target::Address(address) => format!("ns{number}.{zone}={address}").parse::<NameServer>(),
        Target::Alias(name) => Ok(NameServer { name, addresses: Vec::new() }),
    };
    let servers: Parsed<_> = nodes.into_iter().zip(1..).map(server).collect();
    draft.options.name_servers = servers.map_err(CtlError::Usage)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn public_name_is_in_the_parent_of_a_subdomain() {
        for (name, zone, expected) in [
            ("www.gslb.example.com", "gslb.example.com", "www.example.com."),
            ("a.b.gslb.example.co.uk", "gslb.example.co.uk", "a.b.example.co.uk."),
            ("www.example.com", "example.com", "www.example.com."),
            ("www.example.co.uk", "example.co.uk", "www.example.co.uk."),
            ("app.example.com", "app.example.com", "app.example.com."),
        ] {
            let public = public_name(&name.parse().unwrap(), &zone.parse().unwrap());
            assert_eq!(public.to_string(), expected);
        }
    }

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
