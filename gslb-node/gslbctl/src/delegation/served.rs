//! The zones, keys and status of the cluster, fetched once for checking all zones.

use crate::client::Client;
use crate::config::apply::fetch_config;
use crate::{CtlError, Result};
use gslb_api::operations::{GetDnssec, ListRecords, ListSecondaries, ListZones};
use gslb_api::{
    DnssecReply, RecordLine, SecondaryLine, StatusParams, StatusReply, ZoneKeyLine, ZoneLine,
};
use gslb_model::Zone;
use gslb_model::record::rtype;
use gslb_model::{Config, DnsName};
use hickory_proto::rr::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

pub(crate) struct Served {
    pub(crate) config: Config,
    pub(crate) status: StatusReply,
    pub(crate) signed: DnssecReply,
    pub(crate) secondaries: Vec<SecondaryLine>,
    /// The list of all zones. Fetched only if there are secondary zones, whose records are not in the configuration.
    listed: Option<Vec<ZoneLine>>,
}

impl Served {
    pub(crate) async fn read(client: &Client) -> Result<Self> {
        let (config, _) = fetch_config(client).await?;
        let listed = match config.zones.values().any(|zone| zone.is_secondary()) {
            true => Some(client.get(ListZones).await?.zones),
            false => None,
        };
        let status = client.status_with(&StatusParams::default()).await?;
        let signed = client.get(GetDnssec).await?;
        // An observer refuses this request, and most checks do not need it.
        let secondaries =
            client.get(ListSecondaries).await.map(|reply| reply.secondaries).unwrap_or_default();
        Ok(Self { config, status, signed, secondaries, listed })
    }

    /// Returns the zones that should be delegated, which excludes catalog zones.
    pub(crate) fn zones(&self) -> Vec<DnsName> {
        let Some(listed) = &self.listed else { return self.config.zones.keys().cloned().collect() };
        let zones = listed
            .iter()
            .filter(|line| !line.primary.as_ref().is_some_and(|primary| primary.is_catalog));
        zones.filter_map(|line| line.zone.parse().ok()).collect()
    }

    /// Returns whether a secondary zone was transferred once, and has expired since.
    pub(crate) fn has_expired_zone(&self) -> bool {
        let mut primaries = self.listed.iter().flatten().filter_map(|line| line.primary.as_ref());
        primaries.any(|primary| primary.serial.is_none() && primary.transferred_ms.is_some())
    }

    /// Returns the addresses that the zones contain for their name servers.
    pub(crate) fn published_addresses(&self) -> BTreeSet<IpAddr> {
        let declared =
            self.config.zones.values().flat_map(|zone| zone.name_servers().into_values());
        let listed = self.listed.iter().flatten().flat_map(|line| line.name_servers.values());
        declared.flatten().chain(listed.flatten().copied()).collect()
    }

    /// Returns whether a zone of the cluster delegates `name` to other servers.
    pub(super) async fn delegates(&self, client: &Client, name: &DnsName) -> bool {
        let has_cut = |zone: &Arc<Zone>| zone.rrset(name, rtype::NS).next().is_some();
        let is_dynamic = async || {
            let reply = client.get(ListRecords).await;
            let is_cut =
                |it: &RecordLine| it.rtype == "NS" && it.name.parse().ok().as_ref() == Some(name);
            reply.is_ok_and(|it| it.records.iter().any(is_cut))
        };
        !self.config.zones.contains_key(name)
            && (self.config.zones.values().any(has_cut) || is_dynamic().await)
    }

    /// Returns whether a secondary server may transfer the zone.
    pub(super) fn has_secondary(&self, apex: &DnsName) -> bool {
        let is_apex = |zone: &String| zone.parse::<DnsName>().is_ok_and(|zone| zone == *apex);
        self.secondaries.iter().any(|line| line.zones.is_empty() || line.zones.iter().any(is_apex))
    }

    pub(super) fn key(&self, apex: &DnsName) -> Option<ZoneKeyLine> {
        self.signed.zones.iter().find(|line| line.zone == apex.to_string())?.key.clone()
    }

    /// Returns the targets of the apex NS records, with their in-zone addresses.
    pub(super) fn name_servers(&self, apex: &DnsName) -> Result<BTreeMap<Name, BTreeSet<IpAddr>>> {
        let servers = match &self.listed {
            Some(listed) => listed
                .iter()
                .find(|line| line.zone == apex.to_string())
                .map(|line| line.name_servers.clone()),
            None => self.config.zones.get(apex).map(|zone| {
                zone.name_servers()
                    .into_iter()
                    .map(|(host, addresses)| (host.to_string(), addresses))
                    .collect()
            }),
        };
        let Some(servers) = servers else {
            let zones: Vec<String> = self.config.zones.keys().map(ToString::to_string).collect();
            let message =
                format!("the cluster has no zone {apex}; its zones: {}", zones.join(", "));
            return Err(CtlError::Usage(message));
        };
        let server = |(host, addresses): (String, Vec<IpAddr>)| {
            Some((Name::from_ascii(host).ok()?, addresses.into_iter().collect()))
        };
        Ok(servers.into_iter().filter_map(server).collect())
    }
}
