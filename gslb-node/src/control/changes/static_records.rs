//! Lists the records in use that point to endpoints which a command takes out of service. Steering does not move the
//! clients of these records.

use super::Changes;
use crate::capacity::loads::DEMAND_TIMEOUT;
use crate::context::finding::Finding;
use gslb_data_path::demand::QueryRates;
use gslb_model::host_name::HostName;
use gslb_model::record::rtype;
use gslb_model::text::abbreviated_list;
use gslb_model::zone::type_mnemonic;
use gslb_model::{DnsName, Endpoint, Pool, RecordRef, RegionId};
use gslb_state::command::{AddressAction, SetWeight};
use gslb_state::{Command, OverrideKind, OverrideTarget, State};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::time::timeout;

/// Maximum number of records that the note lists.
const LISTED_MAX: usize = 10;

/// The data of the first matching record, by name and type.
type Found = BTreeMap<(DnsName, u16), String>;

impl Changes {
    /// Returns a note on the records whose clients stay on the targets of a command, if there are any.
    pub(super) async fn static_note(
        &self,
        state: Arc<State>,
        command: &Command,
    ) -> Option<Finding> {
        let targets = Some(taken_out(&state, command)).filter(|it| !it.is_empty())?;
        let command = command.clone();
        let found = self.summaries.compute(move || records_into(&state, &targets, &command));
        let found = found.await.filter(|it| !it.is_empty())?;
        let demand = timeout(DEMAND_TIMEOUT, self.features.capacity.collect_demand()).await.ok();
        let work = move || describe(&found, demand.map(|it| it.tally.query_rates()).as_ref());
        self.summaries.compute(work).await?
    }
}

fn taken_out(state: &State, command: &Command) -> BTreeSet<OverrideTarget> {
    let kind = match command {
        Command::SetOverride(set) => Some(set.kind),
        Command::OverrideApp(change) => change.kind,
        Command::OverrideAddresses(change) => match change.action {
            AddressAction::Set { kind, .. } => Some(kind),
            AddressAction::Clear | AddressAction::Restore(_) => None,
        },
        Command::SetWeight(set) if set.weight == Some(0) => {
            let target = |SetWeight { pool, region, .. }| match pool {
                Some(pool) => OverrideTarget::Pool(pool, region),
                None => OverrideTarget::Region(region),
            };
            return set.parts(state).into_iter().map(target).collect();
        }
        Command::StartDrill(start) => {
            let drill = start.effect(state);
            let pools = state.config.pools.keys().filter(|it| drill.applies_to(it, &start.region));
            return pools
                .map(|it| OverrideTarget::Pool(it.clone(), start.region.clone()))
                .collect();
        }
        _ => None,
    };
    let is_out = kind.is_some_and(|kind| kind != OverrideKind::ForceUp);
    is_out.then(|| command.override_targets(state)).into_iter().flatten().collect()
}

/// Finds the static, dynamic and transferred records that point to an address or host name of the targets.
fn records_into(state: &State, targets: &BTreeSet<OverrideTarget>, command: &Command) -> Found {
    let is_out = |(pool, endpoint): &(&Arc<Pool>, &Endpoint)| {
        let has_region = |region: &RegionId| {
            targets.contains(&OverrideTarget::Region(region.clone()))
                || targets.contains(&OverrideTarget::Pool(pool.id.clone(), region.clone()))
        };
        // The addresses of a nested name are those of its own endpoints, in any region.
        state.steered_target(endpoint).is_none()
            && (endpoint.regions().any(has_region)
                || targets.contains(&OverrideTarget::Endpoint(endpoint.id.clone())))
    };
    let (mut addresses, mut hosts) = (BTreeSet::new(), BTreeSet::new());
    for (_, endpoint) in state.config.endpoints().filter(is_out) {
        addresses.extend(state.answer_addresses(endpoint).unwrap_or_default());
        hosts.extend(state.alias_of(endpoint).and_then(|host| state.foreign_name(host)));
    }
    let is_there = |address: &IpAddr| {
        addresses.contains(address)
            || matches!(command, Command::OverrideAddresses(it)
                if it.pool.is_none() && it.app.is_none() && it.range.contains(*address))
    };
    let matching_data = |record: RecordRef<'_>| {
        if record.rtype != rtype::CNAME {
            return record.address().filter(is_there).map(|it| it.to_string());
        }
        let host = DnsName::from_wire(record.rdata).ok()?;
        let is_match = match state.host_name(&host) {
            HostName::Own(own) => own.iter().any(is_there),
            HostName::Foreign(name) => {
                hosts.contains(&name) || state.hosts.get(&name).into_iter().flatten().any(is_there)
            }
            HostName::Steered(_) => false,
        };
        is_match.then(|| host.to_string())
    };
    let (config, mut found) = (state.served_config(), Found::new());
    for record in config.zones.values().flat_map(|zone| zone.records.iter()) {
        if let Some(data) = matching_data(record) {
            found.entry((record.owner_name(), record.rtype)).or_insert(data);
        }
    }
    found
}

/// Lists the records that had recent queries, busiest first. Lists all records if the rates are unknown.
fn describe(found: &Found, rates: Option<&QueryRates>) -> Option<Finding> {
    let rate = |(name, of_type): &(DnsName, u16)| match rates {
        Some(rates) if *of_type == rtype::CNAME => rates.name_rate(name),
        Some(rates) => rates.rate(name, *of_type),
        None => 1.0,
    };
    let mut used = Vec::from_iter(found.iter().map(|(key, data)| (rate(key), key, data)));
    used.retain(|(rate, ..)| *rate > 0.0);
    used.sort_by(|a, b| b.0.total_cmp(&a.0));
    let records = used.iter().map(|(_, (name, of_type), data)| {
        format!("{} ({} {data})", name.to_string().trim_end_matches('.'), type_mnemonic(*of_type))
    });
    let records = abbreviated_list(records, LISTED_MAX);
    let problem =
        format!("clients of these records stay, because the records are not steered: {records}");
    (!used.is_empty()).then(|| Finding::reply(problem))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, set_weight};
    use gslb_state::command::{OverrideAddresses, SetOverride};
    use gslb_state::drill::StartDrill;
    use gslb_test_traffic::TrafficFile;

    fn found(command: &Command) -> Found {
        let mut file = TrafficFile::default();
        file.zone("g.example").records(
            "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 198.51.100.53\n\
             four 60 A 192.0.2.1\nsix 60 AAAA 2001:db8::1\n*.any 60 A 192.0.2.1\nnear 60 A 192.0.2.9\n\
             alias 60 CNAME four\ncloud 60 CNAME lb.example.net.\nsteered 60 CNAME www\niad 60 A 198.51.100.1\n",
        );
        file.region("fra");
        file.region("iad");
        file.pool("web");
        file.endpoint("four", "fra").address("192.0.2.1");
        file.endpoint("six", "fra").address("2001:db8::1");
        file.endpoint("other", "iad").address("198.51.100.1");
        file.pool("cloud");
        file.endpoint("lb", "fra").alias("lb.example.net");
        file.name("www.g.example", "web");
        let state = declared(&file.finish());
        records_into(&state, &taken_out(&state, command), command)
    }

    #[test]
    fn each_command_finds_the_records_of_its_targets() {
        let set = |target, kind| {
            Command::SetOverride(SetOverride { target, kind, reason: String::new(), for_ms: None })
        };
        let fra = || OverrideTarget::Region("fra".parse().unwrap());
        let prefix = OverrideAddresses {
            range: "192.0.2.0/24".parse().unwrap(),
            pool: None,
            action: AddressAction::Set { kind: OverrideKind::Drain, for_ms: None },
            reason: String::new(),
            app: None,
        };
        let drill = StartDrill {
            region: "fra".parse().unwrap(),
            pool: "cloud".parse().ok(),
            for_ms: 60_000,
            ramp_ms: 0,
            abort_if: None,
            reason: String::new(),
            due: None,
            app: None,
        };
        let all = "* alias cloud four six";
        for (command, expected) in [
            (set(fra(), OverrideKind::Drain), all),
            (set(fra(), OverrideKind::ForceDown), all),
            (set(fra(), OverrideKind::ForceUp), ""),
            (set(OverrideTarget::Endpoint("six".parse().unwrap()), OverrideKind::Drain), "six"),
            (set_weight("fra", 0), all),
            (set_weight("fra", 1), ""),
            (Command::OverrideAddresses(prefix), "* alias four near"),
            (Command::StartDrill(drill), "cloud"),
        ] {
            let label =
                |(name, _): (DnsName, u16)| name.to_string().split('.').next().unwrap().to_owned();
            let labels = BTreeSet::from_iter(found(&command).into_keys().map(label));
            assert_eq!(Vec::from_iter(labels).join(" "), expected, "{}", command.summary());
        }
    }

    #[test]
    fn only_records_in_use_are_listed() {
        let found = found(&set_weight("fra", 0));
        let rates =
            [("six", rtype::AAAA, 1.0), ("alias", rtype::A, 2.0), ("four", rtype::TXT, 3.0)];
        let rates = QueryRates::from_iter(rates.map(|(label, of_type, rate)| {
            (format!("{label}.g.example").parse().unwrap(), of_type, rate)
        }));
        let note = describe(&found, Some(&rates)).unwrap().text();
        let expected =
            ": alias.g.example (CNAME four.g.example.), six.g.example (AAAA 2001:db8::1)";
        assert!(note.ends_with(expected), "{note}");
        assert_eq!(describe(&found, Some(&QueryRates::default())), None);
        assert!(describe(&found, None).unwrap().text().contains("*.any.g.example (A 192.0.2.1)"));
    }
}
