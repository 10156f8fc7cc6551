//! Records the current addresses of host names.

use crate::command::change::{Change, Sender};
use crate::{Generation, OldFeature, Reply, State};
use gslb_model::DnsName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutHosts {
    /// The changed addresses by host name. `None` if no endpoint uses the name any more.
    pub hosts: BTreeMap<DnsName, Option<Vec<IpAddr>>>,
}

impl Change for PutHosts {
    fn summary(&self, _: Generation) -> String {
        let names: Vec<String> = self.hosts.keys().take(3).map(ToString::to_string).collect();
        let more = if self.hosts.len() > names.len() { ", ..." } else { "" };
        format!("new addresses of {}{more}", names.join(", "))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        // A configuration that was committed after the leader chose the names to remove may use them again.
        let removes = self.hosts.values().any(Option::is_none);
        let in_use = match removes && state.has(OldFeature::HostExpiry) {
            true => state.hosts_in_use(),
            false => BTreeSet::new(),
        };
        let hosts = Arc::make_mut(&mut state.hosts);
        for (name, addresses) in &self.hosts {
            match addresses {
                Some(addresses) => drop(hosts.insert(name.clone(), addresses.clone())),
                None if in_use.contains(name) => {}
                None => drop(hosts.remove(name)),
            }
        }

        // An endpoint that switches to its new host name loses its votes.
        let health = Arc::clone(&state.health);
        state.release_previous_targets();
        state.settle_changed_votes(&health);
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;
    use crate::bench::Bench;

    #[test]
    fn host_addresses_are_added_changed_and_removed() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let name: DnsName = "lb.example.net".parse().unwrap();
        let put = |addresses: Option<&[&str]>| {
            let parse = |texts: &[&str]| texts.iter().map(|text| text.parse().unwrap()).collect();
            let hosts = BTreeMap::from([(name.clone(), addresses.map(parse))]);
            Command::PutHosts(PutHosts { hosts })
        };
        bench.done(put(Some(&["192.0.2.1", "2001:db8::1"])));
        assert_eq!(bench.state.addresses_of(&name).unwrap().len(), 2);
        let copy = State::decode(&bench.state.encode()).unwrap();
        assert_eq!(copy, bench.state);
        bench.done(put(Some(&[])));
        assert_eq!(bench.state.addresses_of(&name), Some(Vec::new()));
        bench.done(put(None));
        assert_eq!(bench.state.addresses_of(&name), None);
    }
}
