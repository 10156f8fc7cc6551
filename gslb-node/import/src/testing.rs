//! Test helpers that import texts and use the data path to compute the answers that clients get.

use crate::sites::SiteFile;
use crate::{Effect, FORMATS, Files, Imported, Input, NoteKind, Options};
use geo::{Country, PlacePatch, PlaceTable, Point};
use gslb_data_path::compile::explain::{Asker, Lookup, explain};
use gslb_data_path::compile::pool_view::Kind;
use gslb_model::zone::write::presentation;
use gslb_model::{DnsName, Faults};
use gslb_state::{Health, ServedState, State};
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An in-memory file system: a list of paths with their contents.
pub(crate) struct MemoryFiles<'a>(pub(crate) &'a [(&'a str, &'a str)]);

impl Files for MemoryFiles<'_> {
    fn read(&self, path: &str) -> Result<Vec<u8>, String> {
        let found = self.0.iter().find(|(known, _)| *known == path);
        found.map(|(_, text)| text.as_bytes().to_vec()).ok_or("No such file".to_owned())
    }

    fn list(&self, directory: &str) -> Option<Vec<String>> {
        let start = format!("{}/", directory.trim_end_matches('/'));
        let names =
            self.0.iter().filter_map(|(path, _)| path.strip_prefix(&start)?.split('/').next());
        let mut entries: Vec<String> = names.map(|name| format!("{start}{name}")).collect();
        entries.sort();
        entries.dedup();
        Some(entries).filter(|listed| !listed.is_empty())
    }

    fn exists(&self, path: &str) -> bool {
        self.0.iter().any(|(known, _)| *known == path) || self.list(path).is_some()
    }

    fn canonical(&self, path: &str) -> PathBuf {
        Path::new("/home").join(path).components().collect()
    }
}

/// Imports `paths` from the in-memory `files`.
pub(crate) fn try_import(
    format: &str,
    paths: &[&str],
    files: &[(&str, &str)],
) -> Result<Imported, Faults> {
    try_import_with_sites(format, paths, files, SiteFile::default())
}

pub(crate) fn try_import_with_sites(
    format: &str,
    paths: &[&str],
    files: &[(&str, &str)],
    sites: SiteFile,
) -> Result<Imported, Faults> {
    let paths: Vec<String> = paths.iter().map(|path| (*path).to_owned()).collect();
    let name_servers = vec!["ns1.example.net".parse().unwrap()];
    let options = Options { name_servers, sites, ..Options::default() };
    let format = FORMATS.iter().find(|known| known.name == format).unwrap();
    format.import(&Input { paths: &paths, files: &MemoryFiles(files), options })
}

/// Imports all of `files`, and panics if the import fails.
pub(crate) fn import(format: &str, files: &[(&str, &str)]) -> Imported {
    let paths: Vec<&str> = files.iter().map(|(path, _)| *path).collect();
    try_import(format, &paths, files).unwrap_or_else(|errors| panic!("{errors}"))
}

impl Imported {
    /// Returns the possible answers to a client's A query with their shares, such as `192.0.2.1 192.0.2.2 75%,
    /// 192.0.2.3 25%`. The share is omitted if there is only one answer. If there is no answer, returns `nodata` or
    /// `servfail`.
    ///
    /// `client` is an address, or a value such as `DE`, `US-CA`, `continent EU`, `AS3320` or `50.1,8.7`. `down` lists
    /// the addresses and host names that are down.
    pub(crate) fn answer(&self, name: &str, client: &str, down: &[&str]) -> String {
        self.answer_of(Kind::V4, name, client, down)
    }

    pub(crate) fn answer_v6(&self, name: &str, client: &str, down: &[&str]) -> String {
        self.answer_of(Kind::V6, name, client, down)
    }

    /// Returns the state of a cluster in which the addresses and host names in `down` fail their health checks.
    /// Each host name has an IPv4 address, and those of CloudFront also have an IPv6 address.
    pub(crate) fn state(&self, down: &[&str]) -> State {
        let mut state = State { config: Arc::new(self.config.clone()), ..State::default() };
        for (pool, endpoint) in self.config.endpoints() {
            let up = !pool.is_monitored(endpoint)
                || !down.contains(&endpoint.target.to_string().trim_end_matches('.'));
            let committed = &mut Arc::make_mut(&mut state.health).agreed;
            committed.insert(endpoint.id.clone(), Health::new(up, 1));
        }
        for ((_, _, host), number) in self.config.hosts_to_resolve().into_iter().zip(0..) {
            let v4 = IpAddr::from((0xc612_0000_u32 + number).to_be_bytes());
            let is_cdn = host.labels().any(|label| label == b"cloudfront");
            let v6 = is_cdn.then(|| "2001:db8:cd::1".parse().unwrap());
            Arc::make_mut(&mut state.hosts).insert(host, [v4].into_iter().chain(v6).collect());
        }
        state
    }

    fn answer_of(&self, kind: Kind, name: &str, client: &str, down: &[&str]) -> String {
        let state = ServedState::without_additions(self.state(down));
        let shown = |target: &str| {
            let mut hosts = state.hosts.iter();
            let host = hosts.find(|(_, all)| all.iter().any(|it| it.to_string() == target));
            let target = host.map_or(target.to_owned(), |(name, _)| name.to_string());
            target.trim_end_matches('.').to_owned()
        };
        let (address, geoip_table) = located(client);
        let asker = Asker::Source(address);
        let explained = explain(
            &state,
            &Arc::new(geoip_table),
            &name.parse().unwrap(),
            asker,
            kind,
            Lookup::Table(&[]),
        );
        let explained = explained.unwrap_or_else(|| panic!("{name}: {}", self.files[0].text));
        let matches_family = |target: &String| {
            target.parse::<IpAddr>().map_or(true, |ip| ip.is_ipv6() == (kind == Kind::V6))
        };
        let regions = match explained.fallback {
            Some(fallback) if fallback.pool.is_none() => {
                return fallback
                    .addresses
                    .into_iter()
                    .filter(matches_family)
                    .collect::<Vec<_>>()
                    .join(" ");
            }
            Some(fallback) => fallback.regions,
            None => explained.regions,
        };
        let mut answers: Vec<(String, f64)> = Vec::new();
        for region in regions.iter().filter(|region| region.share > 0.0) {
            let given = region.endpoints.iter().filter(|endpoint| endpoint.given);
            let mut given: Vec<String> = given
                .map(|it| it.target.clone())
                .filter(matches_family)
                .map(|it| shown(&it))
                .collect();
            given.sort();
            answers.push((given.join(" "), region.share));
        }
        answers.sort_by(|a, b| a.0.cmp(&b.0));
        let is_one = explained.steps.iter().any(|step| step.filter.as_str() == "all");
        match answers.as_slice() {
            [] => explained.all_down.map_or("nodata".to_owned(), |action| action.to_string()),
            all if is_one || all.len() == 1 => {
                all.iter().map(|entry| entry.0.as_str()).collect::<Vec<_>>().join(" ")
            }
            all => {
                let shares =
                    all.iter().map(|(given, share)| format!("{given} {:.0}%", share * 100.0));
                shares.collect::<Vec<_>>().join(", ")
            }
        }
    }

    /// Returns the failover order for a client, as a list of `length` answers. Each answer is computed with the
    /// addresses of all earlier answers marked as down.
    pub(crate) fn preference(&self, name: &str, client: &str, length: usize) -> Vec<String> {
        let mut order: Vec<String> = Vec::new();
        for _ in 0..length {
            let down: Vec<&str> = order.iter().flat_map(|answer| answer.split(' ')).collect();
            order.push(self.answer(name, client, &down));
        }
        order
    }

    /// Returns the static records of a name, formatted as `300 MX 10 mail.example.com.`.
    pub(crate) fn records(&self, name: &str) -> Vec<String> {
        let name: DnsName = name.parse().unwrap();
        let records =
            self.config.zone_of(&name).into_iter().flat_map(|zone| zone.records_of(&name));
        let line = |record| {
            let (word, data) = presentation(record);
            format!("{} {word} {data}", record.ttl)
        };
        records.map(line).collect()
    }

    /// Returns the notes of one kind, one note per line.
    pub(crate) fn noted(&self, kind: NoteKind) -> String {
        let notes = self.notes.iter().filter(|note| note.kind == kind);
        notes.map(|note| format!("{}: {}\n", note.origin, note.text)).collect()
    }

    /// Returns the notes with one effect, one note per line.
    pub(crate) fn noted_with(&self, effect: Effect) -> String {
        let notes = self.notes.iter().filter(|note| note.effect == effect);
        notes.map(|note| format!("{}: {}\n", note.origin, note.text)).collect()
    }

    #[track_caller]
    pub(crate) fn assert_changes_answers(&self, parts: &[&str]) {
        assert_has(&self.noted_with(Effect::ChangesAnswers), parts);
    }

    #[track_caller]
    pub(crate) fn assert_harmless(&self, parts: &[&str]) {
        assert_has(&self.noted_with(Effect::Harmless), parts);
    }

    #[track_caller]
    pub(crate) fn assert_left_out(&self, parts: &[&str]) {
        assert_has(&self.noted(NoteKind::LeftOut), parts);
    }

    #[track_caller]
    pub(crate) fn assert_guessed(&self, parts: &[&str]) {
        assert_has(&self.noted(NoteKind::Guess), parts);
    }

    /// Asserts that the generated traffic file contains each of `parts`.
    #[track_caller]
    pub(crate) fn assert_written(&self, parts: &[&str]) {
        assert_has(&self.files[0].text, parts);
    }

    #[track_caller]
    pub(crate) fn assert_noted(&self, parts: &[&str]) {
        assert_has(&(self.noted(NoteKind::LeftOut) + &self.noted(NoteKind::Guess)), parts);
    }
}

#[track_caller]
pub(crate) fn assert_has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "{part} is not in:\n{text}"));
}

pub(crate) fn located(client: &str) -> (IpAddr, PlaceTable) {
    if let Ok(address) = client.parse() {
        return (address, PlaceTable::empty());
    }
    let mut patch = PlacePatch::default();
    if let Some((lat, lon)) = client.split_once(',') {
        patch.location = Point::from_degrees(lat.parse().unwrap(), lon.parse().unwrap());
    } else if let Some(continent) = client.strip_prefix("continent ") {
        patch.continent = continent.parse().ok();
    } else if let Some(Ok(asn)) = client.strip_prefix("AS").map(str::parse) {
        patch.asn = Some(asn);
    } else {
        let (country, part) = client.split_once('-').unwrap_or((client, ""));
        patch.country = Some(Country::named(country).unwrap());
        patch.subdivision = part.parse().ok();
    }
    let overlay = [("100.128.0.0/16".parse().unwrap(), patch)];
    ("100.128.0.1".parse().unwrap(), PlaceTable::empty().with_overlay(&overlay).unwrap())
}

/// Returns a strategy that makes a few random edits to `text`, for testing that no input makes a reader panic.
pub(crate) fn damaged(text: &'static str) -> impl proptest::strategy::Strategy<Value = String> {
    use proptest::prelude::*;
    let edit = (any::<prop::sample::Index>(), 0..8_usize, "[ -~\n\tü]{0,3}");
    prop::collection::vec(edit, 1..4).prop_map(move |edits| {
        let mut all: Vec<char> = text.chars().collect();
        for (at, removed, inserted) in edits {
            let at = at.index(all.len());
            all.splice(at..(at + removed).min(all.len()), inserted.chars());
        }
        all.into_iter().collect()
    })
}

/// Returns a proptest configuration with few cases and a fixed seed.
pub(crate) fn seeded() -> proptest::test_runner::Config {
    use proptest::test_runner::{Config, RngSeed};
    Config {
        cases: 200,
        rng_seed: RngSeed::Fixed(53),
        failure_persistence: None,
        ..Config::default()
    }
}
