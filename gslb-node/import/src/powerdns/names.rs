//! Converts the answers of a name for each client group to a steered name, or to static records if the answer never
//! varies.

use super::branches::{Client, explore, mixes_networks_and_places};
use super::lua::{Check, Decision, Item, Picked, Selector};
use super::settings::Settings;
use crate::clients::Clients;
use crate::daemon::{Answer, Pick, Views, note_client_subnets, steer_views, txt_strings};
use crate::draft::{AllDown, Endpoint, Monitor, Steered};
use crate::{Draft, Files};
use geo::PlaceTable;
use gslb_model::limits::RISE_FALL_MAX;
use gslb_model::{DnsName, Target};
use std::cell::OnceCell;

const ADDRESS_TYPES: [&str; 3] = ["A", "AAAA", "CNAME"];
/// Health check options that are either imported or have no effect on the nodes.
const KNOWN_OPTIONS: [&str; 8] = [
    "timeout",
    "interval",
    "minimumFailures",
    "stringmatch",
    "httpcode",
    "useragent",
    "backupSelector",
    "byteslimit",
];

pub(super) struct Names<'n> {
    settings: &'n Settings,
    files: &'n dyn Files,
    /// GeoIP table, loaded for the first `pickclosest` call. The flag is true if the table comes from the PowerDNS
    /// database files.
    geoip_table: OnceCell<(PlaceTable, bool)>,
}

impl<'n> Names<'n> {
    pub(super) fn new(settings: &'n Settings, files: &'n dyn Files) -> Self {
        Self { settings, files, geoip_table: OnceCell::new() }
    }

    /// Adds a name to the draft. `decide` computes the name's answer for a client. `known` lists client groups that
    /// must be evaluated even if `decide` never tests for them.
    pub(super) fn add(
        &self,
        apex: &DnsName,
        steered: Steered,
        known: Vec<Clients>,
        decide: &dyn Fn(&Client) -> Result<Decision, String>,
        draft: &mut Draft,
    ) {
        let origin = steered.origin.clone();
        if let Err(reason) = self.try_add(apex, steered, known, decide, draft) {
            draft.left_out(&origin, reason);
        }
    }

    fn try_add(
        &self,
        apex: &DnsName,
        mut steered: Steered,
        known: Vec<Clients>,
        decide: &dyn Fn(&Client) -> Result<Decision, String>,
        draft: &mut Draft,
    ) -> Result<(), String> {
        let mut branches = explore(known, decide)?;
        let origin = steered.origin.clone();
        if mixes_networks_and_places(&branches, decide) {
            draft.guess(
                &origin,
                "it tests both network and location: where both match, the network wins",
            );
        }
        let is_same = |(clients, decision): &(&Clients, &Decision)| {
            clients
                .enclosing_location()
                .is_some_and(|wider| branches.get(&wider) == Some(*decision))
        };
        let same: Vec<Clients> =
            branches.iter().filter(is_same).map(|branch| branch.0.clone()).collect();
        same.iter().for_each(|clients| drop(branches.remove(clients)));
        let all = || branches.values().flatten();
        if branches.len() == 1 && all().all(|(_, picked)| is_fixed(picked)) {
            for (rtype, picked) in all() {
                for item in picked.sets.iter().flatten() {
                    let text = format!("{rtype} {}", data(rtype, &item.data));
                    draft.add_record_text(&origin, apex, &steered.name, steered.ttl, &text);
                }
            }
            return Ok(());
        }
        let mut views = Views::new();
        for (clients, decision) in &branches {
            views.insert(clients.clone(), self.answer(decision, &mut steered, draft)?);
        }
        let has_choice = |(rtype, picked): &&(String, Picked)| {
            ADDRESS_TYPES.contains(&rtype.as_str()) && picked.sets.iter().any(|set| set.len() > 1)
        };
        let mut selectors = all().filter(has_choice).map(|(_, picked)| picked.selector);
        let selector = selectors.next().unwrap_or_default();
        if selectors.any(|other| other != selector) {
            draft.guess(
                &origin,
                "it selects addresses in several different ways: the first method is used for all clients",
            );
        }
        if let Some(off) = self.settings.ignores_subnets.as_ref().filter(|_| views.len() > 1) {
            note_client_subnets(draft, off);
        }
        let pick = match selector {
            Selector::All => Pick::All,
            Selector::Random(count) => Pick::Random(count),
            Selector::Hashed => {
                draft.guess(&origin, "each client keeps one address, but it may differ from the address that PowerDNS returned");
                Pick::Sticky
            }
            Selector::Closest => Pick::Closest(self.load_geoip_table(&steered, draft)),
        };
        steer_views(draft, steered, views, pick);
        Ok(())
    }

    /// Converts the per-type results for one client group to a single answer. Each of the types A, AAAA and CNAME has a
    /// list of record sets in failover order. The sets at the same position in these lists are merged into one set.
    fn answer(
        &self,
        decision: &Decision,
        steered: &mut Steered,
        draft: &mut Draft,
    ) -> Result<Answer, String> {
        let mut answer = Answer::default();
        let has_twin =
            |rtype: &String| decision.iter().filter(|entry| entry.0 == *rtype).count() > 1;
        if decision.iter().any(|(rtype, picked)| !is_fixed(picked) && has_twin(rtype)) {
            draft.guess(
                &steered.origin,
                "it has several records of one type: their addresses are merged into one set",
            );
        }
        for (rtype, picked) in decision {
            if !ADDRESS_TYPES.contains(&rtype.as_str()) {
                if !is_fixed(picked) {
                    draft.left_out(
                        &steered.origin,
                        format!(
                            "its {rtype} records: only addresses and CNAMEs can be picked at random or health-checked"
                        ),
                    );
                    continue;
                }
                for item in picked.sets.iter().flatten() {
                    answer.records.entry(rtype.clone()).or_default().push(data(rtype, &item.data));
                }
                continue;
            }
            let monitor = picked
                .check
                .as_ref()
                .map(|check| self.monitor(check, steered, draft))
                .transpose()?;
            set_all_down(picked, steered, draft);
            answer.sets.resize(answer.sets.len().max(picked.sets.len()), Vec::new());
            for (items, set) in picked.sets.iter().zip(&mut answer.sets) {
                let is_even = items.iter().all(|item| item.weight == 1);
                for item in items.iter().filter(|item| item.weight > 0) {
                    let weight = (!is_even).then_some(item.weight.into());
                    set.push(Endpoint {
                        weight,
                        monitor: monitor.clone(),
                        ..endpoint(rtype, item)?
                    });
                }
            }
        }
        Ok(answer)
    }

    fn monitor(
        &self,
        check: &Check,
        steered: &Steered,
        draft: &mut Draft,
    ) -> Result<Monitor, String> {
        let option = |key: &str| check.options.get(key).map(String::as_str);
        let number = |key: &str, default_value: u32| match option(key) {
            Some(text) => {
                text.parse().map_err(|_| format!("{key} = {text:?} is not a whole number"))
            }
            None => Ok(default_value),
        };
        for key in check.options.keys().filter(|key| !KNOWN_OPTIONS.contains(&key.as_str())) {
            draft.left_out(
                &steered.origin,
                format!("the option {key} of its health check has no equivalent"),
            );
        }
        let monitor = match check.kind.as_str() {
            "tcp" => Monitor::new("tcp"),
            kind => {
                let agent = option("useragent").map(|agent| format!("user-agent: {agent}"));
                let headers: Vec<String> = check.headers.iter().cloned().chain(agent).collect();
                // Turn certificate verification off, because PowerDNS accepts any certificate.
                if kind == "https" {
                    Monitor::new("https").with("verify", false)
                } else {
                    Monitor::new("http")
                }
                .with("path", check.path.as_str())
                .with("status", vec![option("httpcode").unwrap_or("200")])
                .with_some("host", check.host.as_deref())
                .with_some("body", option("stringmatch"))
                .with_some("headers", Some(headers).filter(|all| !all.is_empty()))
            }
        };
        let interval_ms = u64::from(number("interval", self.settings.check_interval)?) * 1000;
        Ok(monitor
            .with_some("port", check.port.map(u32::from))
            .with_ms("interval", interval_ms)
            .with_ms("recheck", interval_ms)
            .with_ms("timeout", interval_ms.min(u64::from(number("timeout", 2)?) * 1000))
            .with_ms("cooldown", 0)
            .with("fall", number("minimumFailures", 1)?.min(RISE_FALL_MAX.into()))
            .with("rise", 1))
    }

    fn load_geoip_table(&self, steered: &Steered, draft: &mut Draft) -> &PlaceTable {
        let (table, is_from_source) = self.geoip_table.get_or_init(|| {
            let read = |path: &'n String| Some((path.as_str(), self.files.read(path).ok()?));
            let files: Vec<(&str, Vec<u8>)> =
                self.settings.databases.iter().filter_map(read).collect();
            let files: Vec<(&str, &[u8])> =
                files.iter().map(|(path, bytes)| (*path, bytes.as_slice())).collect();
            let loaded = PlaceTable::from_bytes(&files).ok().filter(|_| !files.is_empty());
            loaded
                .map_or_else(|| (PlaceTable::builtin(), false), |loaded_table| (loaded_table, true))
        });
        if !is_from_source {
            let message = "its regions are located by the countries of their addresses: add the .mmdb file of PowerDNS to \
                 the input files, or correct their `location`";
            draft.guess(&steered.origin, message);
        }
        table
    }
}

/// Sets the answer for the case that all addresses are down. By default, PowerDNS then returns one random address from
/// any set, regardless of `selector`.
fn set_all_down(picked: &Picked, steered: &mut Steered, draft: &mut Draft) {
    let Some(check) = &picked.check else { return };
    let is_alike = match picked.sets.as_slice() {
        [only] => only.len() == 1 || picked.selector == Selector::Random(1),
        _ => false,
    };
    let reason = match check.options.get("backupSelector").map(String::as_str) {
        Some("empty") => {
            steered.all_down = AllDown::Nodata;
            return;
        }
        None if is_alike => return,
        None => {
            "while all addresses are down, clients get their first set by `selector`; PowerDNS returned any one \
             address at random"
        }
        Some(_) => {
            "backupSelector does not apply: while all addresses are down, clients get their first set"
        }
    };
    draft.guess(&steered.origin, reason);
}

fn is_fixed(picked: &Picked) -> bool {
    let count = picked.sets.iter().flatten().count();
    picked.check.is_none() && (picked.selector == Selector::All || count <= 1)
}

fn endpoint(rtype: &str, item: &Item) -> Result<Endpoint, String> {
    let target = Endpoint::parse_target(&item.data)?;
    let fits = match target {
        Target::Address(address) => rtype == if address.is_ipv4() { "A" } else { "AAAA" },
        Target::Alias(_) => rtype == "CNAME",
    };
    if !fits {
        return Err(format!("{:?} is not valid in a record of type {rtype}", item.data));
    }
    let probe = item
        .probe
        .as_ref()
        .map(|host| host.parse().map_err(|_| format!("{host:?} is not a host name or address")));
    Ok(Endpoint { probe: probe.transpose()?, ..Endpoint::new("", target) })
}

/// Returns record content in zone file syntax. PowerDNS adds missing quotes around TXT content automatically.
fn data(rtype: &str, content: &str) -> String {
    match ["TXT", "SPF"].contains(&rtype) && !content.starts_with('"') {
        true => txt_strings(&content.replace('\\', "\\\\").replace('"', "\\034")),
        false => content.to_owned(),
    }
}
