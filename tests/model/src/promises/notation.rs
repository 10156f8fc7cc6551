//! Reads and writes plans as examples. `examples/README.md` describes the notation.

use super::edits::FileEdit;
use super::plan::{Event, Expected, Layout, Mode, Plan, Scope};
use super::servers::Client;
use super::world::World;
use gslb_state::OverrideKind;
use serde_json::Value;
use std::fmt::{self, Display, Formatter};
use std::str::FromStr;

const CLIENTS: [(&str, Client); 3] =
    [("europe", Client::European), ("america", Client::American), ("office", Client::Office)];

/// Returns every event with this scope and number, by its keyword.
fn events(scope: &Scope, number: u16) -> Vec<(&'static str, Event)> {
    let set = |mode| Event::Set(scope.clone(), mode);
    let force = |kind| Event::Override(scope.clone(), kind);
    let edit = |edit| Event::Edit(edit, scope.clone());
    vec![
        ("healthy", set(Mode::Healthy)),
        ("slow", set(Mode::Slow)),
        ("rare-errors", set(Mode::RareErrors)),
        ("errors", set(Mode::Errors)),
        ("flaky", set(Mode::Flaky)),
        ("rejecting", set(Mode::Rejecting)),
        ("missing", set(Mode::Missing)),
        ("silent", set(Mode::Silent)),
        ("refusing", set(Mode::Refusing)),
        ("drain", force(Some(OverrideKind::Drain))),
        ("force-down", force(Some(OverrideKind::ForceDown))),
        ("force-up", force(Some(OverrideKind::ForceUp))),
        ("clear", force(None)),
        ("weight", Event::Weight(scope.clone(), Some(number))),
        ("clear-weight", Event::Weight(scope.clone(), None)),
        ("drill", Event::Drill(scope.clone(), false)),
        ("ramp", Event::Drill(scope.clone(), true)),
        ("stop-drills", Event::StopDrills),
        ("shed", Event::Shed(scope.clone(), number)),
        ("shed-errors", Event::ShedErrors(scope.clone(), number)),
        ("shift", Event::Shift(scope.clone(), number)),
        ("split", Event::Split(scope.clone(), number)),
        ("uplink-down", Event::Uplink(scope.clone(), false)),
        ("uplink-up", Event::Uplink(scope.clone(), true)),
        ("delete-addresses", Event::DeleteAddresses(scope.clone())),
        ("unfreeze", Event::Unfreeze),
        ("failback", Event::Failback),
        ("readmit", Event::Readmit),
        ("switchover", Event::Switchover(scope.clone())),
        ("undo", Event::Undo),
        ("disable", edit(FileEdit::Disable)),
        ("remove-endpoints", edit(FileEdit::RemoveEndpoints)),
        ("remove-names", edit(FileEdit::RemoveNames)),
        ("rename-names", edit(FileEdit::RenameNames)),
        ("rename-pools", edit(FileEdit::RenamePools)),
        ("rename-all", edit(FileEdit::RenameAll)),
        ("copy", edit(FileEdit::Copy)),
        ("lose-quorum", Event::LoseQuorum),
        ("regain-quorum", Event::RegainQuorum),
        ("take-over", Event::TakeOver),
        ("restart", Event::Restart),
        ("kill-node", Event::KillNode),
        ("pause", Event::Pause(scope.clone())),
        ("renumber", Event::Renumber(scope.clone())),
        ("blind", Event::Blind(scope.clone())),
        ("cut", Event::Cut(scope.clone(), true)),
        ("mend", Event::Cut(scope.clone(), false)),
        ("wait-hours", Event::WaitHours),
        ("wait", Event::Wait),
    ]
}

impl Event {
    pub fn arguments(&self) -> (Scope, Option<u16>) {
        match self.clone() {
            Self::Set(scope, _)
            | Self::Override(scope, _)
            | Self::Drill(scope, _)
            | Self::Uplink(scope, _)
            | Self::Pause(scope)
            | Self::Renumber(scope)
            | Self::Blind(scope)
            | Self::Cut(scope, _)
            | Self::Switchover(scope)
            | Self::Edit(_, scope)
            | Self::DeleteAddresses(scope) => (scope, None),
            Self::Weight(scope, number) => (scope, number),
            Self::Shed(scope, number)
            | Self::ShedErrors(scope, number)
            | Self::Split(scope, number)
            | Self::Shift(scope, number) => (scope, Some(number)),
            Self::Briefly(event) => event.arguments(),
            _ => Default::default(),
        }
    }
}

fn parse<T: FromStr>(word: &str) -> Result<T, String> {
    word.parse().map_err(|_| format!("cannot read `{word}`"))
}

impl FromStr for Event {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let (keyword, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
        match keyword {
            "briefly" => return Ok(Self::Briefly(Box::new(rest.trim().parse()?))),
            "expect" => return rest.parse().map(Self::Expect),
            _ => {}
        }
        let (mut scope, mut number) = (Scope::default(), None);
        for word in rest.split_whitespace() {
            match word.split_once('=') {
                Some(("pool", id)) => scope.pool = Some(id.to_owned()),
                Some(("site", id)) => scope.site = Some(id.to_owned()),
                Some(("endpoint", id)) => scope.endpoint = Some(id.to_owned()),
                Some(("family", family @ ("4" | "6"))) => scope.is_ipv4 = Some(family == "4"),
                _ => number = Some(parse(word)?),
            }
        }
        let known =
            events(&scope, number.unwrap_or(0)).into_iter().find(|(word, _)| *word == keyword);
        let (_, event) = known.ok_or_else(|| format!("there is no event `{keyword}`"))?;
        (event.arguments() == (scope, number))
            .then_some(event)
            .ok_or_else(|| format!("`{keyword}` takes other arguments"))
    }
}

impl Display for Event {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Briefly(event) => return write!(f, "briefly {event}"),
            Self::Expect(expected) => return write!(f, "expect {expected}"),
            _ => {}
        }
        let (scope, number) = self.arguments();
        f.write_str(
            events(&scope, number.unwrap_or(0)).iter().find(|(_, event)| event == self).unwrap().0,
        )?;
        let family = scope.is_ipv4.map(|is_ipv4| if is_ipv4 { "4" } else { "6" }.to_owned());
        let values =
            [scope.pool, scope.site, scope.endpoint, family, number.map(|it| it.to_string())];
        let mut pairs = ["pool=", "site=", "endpoint=", "family=", ""].into_iter().zip(values);
        pairs.try_for_each(|(key, value)| value.map_or(Ok(()), |value| write!(f, " {key}{value}")))
    }
}

impl FromStr for Expected {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut words = text.split_whitespace();
        let name = parse(words.next().ok_or("`expect` needs a name")?)?;
        let mut expected =
            Self { name, client: Client::European, is_ipv4: true, percents: [].into() };
        for word in words {
            if let Some((_, client)) = CLIENTS.iter().find(|(label, _)| *label == word) {
                expected.client = *client;
            } else if matches!(word, "A" | "AAAA") {
                expected.is_ipv4 = word == "A";
            } else {
                let (address, percent) = word.split_once('=').unwrap_or((word, "100"));
                let address = (address != "nothing").then(|| parse(address)).transpose()?;
                expected.percents.insert(address, parse(percent.trim_end_matches('%'))?);
            }
        }
        Ok(expected)
    }
}

impl Display for Expected {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let rtype = if self.is_ipv4 { "A" } else { "AAAA" };
        write!(f, "{} {rtype} {}", self.name, CLIENTS[self.client as usize].0)?;
        self.percents.iter().try_for_each(|(address, percent)| match address {
            Some(address) => write!(f, " {address}={percent}%"),
            None => write!(f, " nothing={percent}%"),
        })
    }
}

impl Display for Plan {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        for (key, items) in self.service.as_object().unwrap() {
            writeln!(f, "{key} = [")?;
            for item in items.as_array().unwrap() {
                writeln!(f, "    {},", toml::Value::try_from(item).unwrap())?;
            }
            writeln!(f, "]")?;
        }
        let options = [
            (self.is_signed, " signed"),
            (self.is_ranked, " ranked"),
            (self.layout == Layout::ThreeSites, " three-sites"),
            (self.layout == Layout::Witness, " witness"),
        ];
        writeln!(f, "--{}", String::from_iter(options.iter().filter(|it| it.0).map(|it| it.1)))?;
        for event in &self.events {
            writeln!(f, "{event}")?;
        }
        if let Some(failure) = &self.known_failure {
            writeln!(f, "fails {failure}")?;
        }
        Ok(())
    }
}

/// Reads the examples of a file. Returns each plan with the number of its line `--`.
pub fn read(text: &str) -> Result<Vec<(usize, Plan)>, String> {
    let (mut plans, mut file, mut has_events) = (Vec::<(usize, Plan)>::new(), String::new(), false);
    for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines().chain(["=="])) {
        let (at, code) = (
            |error: String| format!("line {number}: {error}"),
            line.split('#').next().unwrap().trim(),
        );
        if code.starts_with("==") {
            if !has_events
                && file.lines().map(str::trim).any(|it| !it.is_empty() && !it.starts_with('#'))
            {
                return Err(at("the example above has no line `--`".to_owned()));
            }
            // The empty lines keep the line numbers of TOML errors right.
            (file, has_events) = ("\n".repeat(number), false);
        } else if let Some(options) = code.strip_prefix("--") {
            let service = toml::from_str(&file).map_err(|error| error.to_string())?;
            plans.push((number, with_options(service, options).map_err(at)?));
            has_events = true;
        } else if !has_events {
            file.extend([line, "\n"]);
        } else if let Some(failure) = code.strip_prefix("fails ") {
            plans.last_mut().unwrap().1.known_failure = Some(failure.to_owned());
        } else if !code.is_empty() {
            plans.last_mut().unwrap().1.events.push(code.parse().map_err(at)?);
        }
    }
    Ok(plans)
}

fn with_options(service: Value, options: &str) -> Result<Plan, String> {
    let mut plan = Plan {
        service,
        events: Vec::new(),
        is_signed: false,
        is_ranked: false,
        layout: Layout::TwoSites,
        known_failure: None,
    };
    for option in options.split_whitespace() {
        match option.split_once('=').unwrap_or((option, "")) {
            ("signed", "") => plan.is_signed = true,
            ("ranked", "") => plan.is_ranked = true,
            ("three-sites", "") => plan.layout = Layout::ThreeSites,
            ("witness", "") => plan.layout = Layout::Witness,
            ("seed", number) => plan = super::start(parse(number)?).1,
            _ => return Err(format!("there is no option `{option}`")),
        }
    }
    Ok(plan)
}

/// Returns the world of a traffic file after some events, for tests that look at more than the answers.
pub fn played(file: &str, events: &[&str]) -> World {
    let mut world = World::new(&with_options(toml::from_str(file).unwrap(), "").unwrap()).unwrap();
    events.iter().for_each(|event| world.play(&event.parse().unwrap()));
    world
}

#[test]
fn printed_plan_is_read_back() {
    for seed in 0..200 {
        let mut plan = Plan::generate(&mut gslb_tools::random::Random::new(seed), 12);
        plan.known_failure = (seed % 2 == 0).then(|| "Stable: on an observer".to_owned());
        assert_eq!(read(&format!("== title\n{plan}").replace('\n', "\r\n")).unwrap()[0].1, plan);
    }
    for line in [
        "explode",
        "weight site=fra",
        "undo site=fra",
        "drain place=fra",
        "expect",
        "fails",
        "expect a 1.2",
        "-- x",
    ] {
        assert!(
            read(&format!("== title\n--\n{line}")).unwrap_err().starts_with("line 3: "),
            "{line}"
        );
    }
}
