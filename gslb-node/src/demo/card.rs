//! The instructions that the demo prints once it runs: three commands to try, and all others with `--more`. Each
//! command can be pasted into a shell.

use parking_lot::Mutex;
use std::env;
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::path::Path;

use super::endpoints::REGIONS;
use super::files::{CLIENTS, NODES, ZONE, first_address, quoted};
use super::ports::{CONTROL_ADDRESS, Ports};

/// The minimum terminal width that is assumed, in columns.
const COLUMNS: usize = 80;

/// A title and a list of example commands.
type Section = (&'static str, Vec<Line>);
/// A command to paste, and a note on what it demonstrates.
type Line = (String, &'static str);

pub(super) struct Card {
    /// The shell-quoted paths of `gslb-node` and `gslbctl`.
    node: String,
    ctl: String,
    dir: String,
    /// The `--at` argument for demo commands. Empty if the demo listens on the default address.
    at: String,
    dig: bool,
    /// `false` in the container image, where the demo is the default context of `gslbctl`.
    has_shell: bool,
    ports: Ports,
    console: String,
    /// The current process IDs of the nodes.
    pids: Mutex<Vec<Option<u32>>>,
}

impl Card {
    pub(super) fn new(dir: &Path, ports: Ports, console: String) -> Self {
        let at = ports.control();
        let path = env::var_os("PATH").unwrap_or_default();
        let has_shell = Path::new("/bin/sh").exists();
        let command =
            |name: &str| if has_shell { quoted(&dir.join(name)) } else { name.to_owned() };
        Self {
            node: command("gslb-node"),
            ctl: command("gslbctl"),
            has_shell,
            dir: quoted(dir),
            at: if at == CONTROL_ADDRESS { String::new() } else { format!(" --at {at}") },
            dig: env::split_paths(&path).any(|dir| dir.join("dig").is_file()),
            ports,
            console,
            pids: Mutex::default(),
        }
    }

    pub(super) fn set_pids(&self, pids: Vec<Option<u32>>) {
        *self.pids.lock() = pids;
    }

    /// Returns the text that is printed at startup. Lines that start with two spaces can be pasted into a shell.
    pub(super) fn intro(&self) -> String {
        let prefix = if self.has_shell { "" } else { ", each after `docker exec CONTAINER`" };
        let mut text = format!(
            "Console: {}\n\nThree DNS nodes for {ZONE} are running on this machine. Open the console\n\
             above, and try these in another terminal{prefix}:\n\n",
            self.console
        );
        add_lines(&mut text, &self.first_commands());
        let (query, Self { node, at, .. }) = (self.query_command(1, europe()), self);
        let _ = writeln!(
            text,
            "\nTo see where a client in Germany is sent, before and after each:\n  {query}"
        );
        let _ = writeln!(text, "\nMore to try: {node} demo --more{at}\nCtrl-C ends the demo.");
        text
    }

    /// Returns the first three commands. Run in order, each one changes where clients in Europe are sent.
    fn first_commands(&self) -> [Line; 3] {
        let Self { node, ctl, at, .. } = self;
        [
            (format!("{node} demo kill eu{at}"), "a region dies: clients move in about a second"),
            (format!("{node} demo revive eu{at}"), "it recovers, and its clients return"),
            (format!("{ctl} drain eu --for 5m --reason demo --wait"), "you drain it for 5 minutes"),
        ]
    }

    /// Returns the text for `--more`. Lines that start with two spaces can be pasted into a shell.
    pub(super) fn more(&self) -> String {
        let mut text = format!("The demo's files are in {}\n\n", self.dir);
        self.write_tables(&mut text);
        let mut sections =
            vec![self.query_section(), self.steering_section(), self.access_section()];
        if self.has_shell {
            // These commands need dig, curl and kill.
            sections.insert(1, self.names_section());
            sections.extend([self.metrics_section(), self.kill_section()]);
        }
        for (title, lines) in sections {
            let _ = writeln!(text, "\n{title}");
            add_lines(&mut text, &lines);
        }
        text
    }

    /// Returns a command that shows where a client is sent: `dig` if it is installed, otherwise `gslbctl explain`.
    fn query_command(&self, node: usize, client: Ipv4Addr) -> String {
        if self.dig {
            self.dig(node, &format!("www.{ZONE} +short +subnet={client}/24"))
        } else {
            format!("{} explain www.{ZONE} --client {client}", self.ctl)
        }
    }

    fn dig(&self, node: usize, rest: &str) -> String {
        format!("dig @127.0.0.1 -p {} {rest}", self.ports.dns(node).port())
    }

    fn query_section(&self) -> Section {
        let lines = CLIENTS
            .iter()
            .zip(1..)
            .map(|((_, net, country), node)| (self.query_command(node, *net), *country));
        (
            "Query as clients on three continents (every node gives the same answer):",
            lines.collect(),
        )
    }

    fn names_section(&self) -> Section {
        let lines = [
            (1, format!("{ZONE} +short +subnet={}/24", europe()), "the apex, by distance"),
            (
                2,
                format!("any.apps.{ZONE} +short +subnet={}/24", europe()),
                "a wildcard, by distance",
            ),
            (3, format!("split.{ZONE} +short"), "one third each, by weight"),
            (1, format!("main.{ZONE} +short"), "eu, else na, else as"),
            (2, format!("info.{ZONE} TXT +tcp +short"), "a static record, over TCP"),
            (3, format!("host.child.{ZONE} +norecurse"), "a referral with glue"),
        ];
        let lines = lines.into_iter().map(|(node, rest, note)| (self.dig(node, &rest), note));
        ("More names:", lines.collect())
    }

    fn steering_section(&self) -> Section {
        let file = format!("{}/traffic.toml", self.dir);
        let lines = [
            ("status".to_owned(), ""),
            ("health".to_owned(), "each endpoint, as each node sees it"),
            (format!("explain www.{ZONE} --client {}", europe()), "why"),
            ("drain eu --for 5m --reason demo --wait".to_owned(), "clients in Europe move"),
            ("clear eu --wait".to_owned(), "and return at once"),
            ("set-weight eu 20 --wait".to_owned(), "eu keeps a fifth of its traffic"),
            ("set-weight eu --clear --wait".to_owned(), "back to full traffic"),
            ("set-weight na 0 --wait".to_owned(), "no more answers from na for split"),
            ("set-weight na --clear --wait".to_owned(), ""),
            ("force eu-1 down --for 5m --reason demo --wait".to_owned(), "only one endpoint"),
            ("clear eu-1 --wait".to_owned(), ""),
            ("export".to_owned(), "the current configuration"),
            (format!("apply -f {file} --wait"), "after you have edited that file"),
        ];
        let lines = lines.into_iter().map(|(rest, note)| (format!("{} {rest}", self.ctl), note));
        ("Steer:", lines.collect())
    }

    fn access_section(&self) -> Section {
        let Self { node, ctl, dir, .. } = self;
        let as_ann = format!("{node} ctl --context {dir}/ann/ctl.toml");
        let lines = vec![
            (format!("{ctl} whoami"), "the admin that cluster init made"),
            (
                format!("{ctl} user add ann --role operator --region eu --out {dir}/ann"),
                "a user with a role and a certificate",
            ),
            (format!("{as_ann} set-weight eu 90 --reason demo --wait"), "na would be refused"),
            (format!("{ctl} set-weight eu --clear --wait"), ""),
            (
                format!("{ctl} token add ci --role viewer --for 1h"),
                "to use with curl, see token add --help",
            ),
            (format!("{ctl} audit"), "who changed what, from where and why"),
            (format!("{ctl} audit verify"), "checks for tampering, on every node"),
        ];
        ("Users, permissions and audit trail:", lines)
    }

    fn metrics_section(&self) -> Section {
        let plain = self.ports.plain(1);
        let endpoint = format!("{}:{}", first_address("eu"), self.ports.endpoints());
        let lines = vec![
            (format!("curl -s http://{endpoint}/"), "an endpoint"),
            (format!("curl -s http://{plain}/metrics"), "for Prometheus"),
            (format!("curl -s http://{plain}/readyz"), ""),
        ];
        ("Endpoints and metrics:", lines)
    }

    fn kill_section(&self) -> Section {
        let pids = self.pids.lock();
        let mut lines = Vec::new();
        if let Some(Some(pid)) = pids.first() {
            let query = self.query_command(2, europe());
            lines.push((format!("kill -9 {pid}; {query}"), "n2 answers; n1 restarts after 5 s"));
        }
        lines.push((format!("{} set-weight as 50", self.ctl), "changes still work with two nodes"));
        ("Kill a node:", lines)
    }

    fn write_tables(&self, text: &mut String) {
        let (ports, pids) = (self.ports, self.pids.lock());
        let _ =
            writeln!(text, "node  DNS              API (mutual TLS)        metrics          pid");
        for ((name, number), pid) in NODES.iter().zip(1..).zip(pids.iter()) {
            let api = format!("https://{}", ports.api(number));
            let pid = pid.map_or_else(String::new, |pid| pid.to_string());
            let (dns, plain) = (ports.dns(number).to_string(), ports.plain(number).to_string());
            let _ = writeln!(text, "{name:<5} {dns:<16} {api:<23} {plain:<16} {pid}");
        }
        let _ = writeln!(text, "\nregion                endpoints, port {}", ports.endpoints());
        for region in &REGIONS {
            let ([one, two], label) = (region.addresses(), format!("({})", region.label));
            let _ = writeln!(text, "{:<5} {label:<15} {one}, {two}", region.id);
        }
    }
}

/// Appends commands and their notes to `text`. Each note is on the same line as its command. If any line would be wider
/// than a terminal, the notes go above their commands instead.
fn add_lines(text: &mut String, lines: &[Line]) {
    let width = lines.iter().map(|(line, _)| line.len()).max().unwrap_or(0);
    let is_wide = lines.iter().any(|(_, note)| width + note.len() + 7 > COLUMNS);
    for (line, note) in lines {
        let _ = match (note.is_empty(), is_wide) {
            (true, _) => writeln!(text, "  {line}"),
            (false, true) => writeln!(text, "  # {note}\n  {line}"),
            (false, false) => writeln!(text, "  {line:<width$}   # {note}"),
        };
    }
}

/// Returns the network of the first sample client, which is in Europe.
fn europe() -> Ipv4Addr {
    let [(_, net, _), ..] = CLIENTS;
    net
}
