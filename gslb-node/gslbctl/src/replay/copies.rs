//! The records of secondary zones, which a traffic file does not contain. They come from `--zone-file` or from the
//! cluster.

use crate::client::Client;
use crate::config::read_text;
use crate::print::count;
use crate::zone::export;
use crate::{CtlError, Result};
use gslb_api::operations::ListZones;
use gslb_api::{Consistency, ZonesReply};
use gslb_model::record::rtype;
use gslb_model::zone::read::{self, GenerateBudget, ZoneText};
use gslb_model::{Config, DnsName, Zone};
use gslb_state::State;
use gslb_state::secondary_zones::SecondaryZone;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;

/// The records of a zone without a copy. With these records, the steered names of the zone can be answered.
const PLACEHOLDER: &str = "@ 60 SOA ns.invalid. hostmaster 1 60 60 60 60\n@ 60 NS ns.invalid.\n";

/// The value of `--zone-file`.
#[derive(Clone, Debug)]
pub(super) struct ZoneFile {
    apex: DnsName,
    path: PathBuf,
}

impl FromStr for ZoneFile {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        let (apex, path) = text
            .split_once('=')
            .ok_or("expected ZONE=FILE, such as example.com=example.com.zone")?;
        let apex = apex.parse::<DnsName>().map_err(|error| format!("{apex}: {error}"))?;
        Ok(Self { apex, path: path.into() })
    }
}

impl ZoneFile {
    fn read(&self) -> Result<Zone> {
        let shown = self.path.display().to_string();
        let text = read_text(&self.path)
            .map_err(|reason| CtlError::File(format!("cannot read {shown}: {reason}")))?;
        let sources = &|path: &str| std::fs::read(path).map_err(|error| error.to_string());
        let text = ZoneText { bytes: text.as_bytes(), file: Some(&shown), sources };
        let parsed = read::read_all(&self.apex, &text, &mut GenerateBudget::default());
        let zone = parsed.map_err(|errors| CtlError::InvalidConfig(errors.0))?.zone;
        if !zone.records_of(&self.apex).any(|record| record.rtype == rtype::SOA) {
            return Err(CtlError::File(format!("{shown} has no SOA record for {}", self.apex)));
        }
        Ok(zone)
    }
}

#[derive(Default)]
pub(super) struct Copies(BTreeMap<DnsName, Arc<Zone>>);

impl Copies {
    pub(super) fn read(files: &[ZoneFile]) -> Result<Self> {
        let zones = files.iter().map(|file| Ok((file.apex.clone(), Arc::new(file.read()?))));
        zones.collect::<Result<_>>().map(Self)
    }

    /// Adds the cluster's copy of each secondary zone that has no file. Returns a warning if a download fails.
    pub(super) async fn fetch(&mut self, client: &Client) -> Result<Option<String>> {
        let reply: ZonesReply = client.get(ListZones).await?;
        let mut warning = None;
        for line in reply.zones.iter().filter(|line| line.primary.is_some()) {
            let apex = line.zone.parse::<DnsName>().ok().filter(|apex| !self.0.contains_key(apex));
            let Some(apex) = apex else { continue };
            let zone = match export::fetch(client, &line.zone, Consistency::Local).await {
                Ok(copy) => read::read(&apex, &(copy.text + &copy.replaced))
                    .map_err(|errors| errors.to_string()),
                Err(error @ CtlError::Refused { .. }) => Err(error.to_string()),
                Err(error) => return Err(error),
            };
            match zone {
                Ok(zone) => drop(self.0.insert(apex, Arc::new(zone))),
                Err(reason) => {
                    warning =
                        warning.or(Some(format!("cannot download the copy of {apex}: {reason}")))
                }
            }
        }
        Ok(warning)
    }

    /// Returns the configuration that a node with these copies serves, and the secondary zones that have no copy.
    pub(super) fn served(&self, config: Config) -> (Arc<Config>, BTreeSet<DnsName>) {
        let config = Arc::new(config);
        let entry = |(apex, zone): (&DnsName, &Arc<Zone>)| {
            (
                apex.clone(),
                SecondaryZone { zone: Some(Arc::clone(zone)), ..SecondaryZone::default() },
            )
        };
        // Start without a configuration, as a cluster does whose first file this is. The catalogs then add their zones.
        let secondary_zones = Arc::new(self.0.iter().map(entry).collect());
        let state = State { secondary_zones, ..State::default() }.with_config(config);
        let missing = state.secondary_zones.iter().filter(|(_, known)| known.zone.is_none());
        let missing: BTreeSet<DnsName> = missing.map(|(apex, _)| apex.clone()).collect();
        let mut served = state.served_config();
        for zone in missing.iter().filter_map(|apex| read::read(apex, PLACEHOLDER).ok()) {
            Arc::make_mut(&mut served).zones.insert(zone.name.clone(), Arc::new(zone));
        }
        (served, missing)
    }

    /// Returns a warning if a copy belongs to no secondary zone of the configurations.
    pub(super) fn unused_warning(files: &[ZoneFile], configs: &[&Config]) -> Option<String> {
        let zones = || configs.iter().flat_map(|config| config.zones.values());
        if zones().any(|zone| zone.is_catalog()) {
            return None;
        }
        let is_secondary = |apex: &DnsName| {
            configs
                .iter()
                .any(|config| config.zones.get(apex).is_some_and(|zone| zone.is_secondary()))
        };
        let unused = files.iter().find(|file| !is_secondary(&file.apex))?;
        Some(format!(
            "{} is not used, because {} is not a secondary zone",
            unused.path.display(),
            unused.apex
        ))
    }
}

/// The queries that were not replayed because their answer depends on a zone without a copy.
#[derive(Default)]
pub(super) struct Unanswerable {
    queries: usize,
    first_zone: Option<DnsName>,
}

impl Unanswerable {
    pub(super) fn add(&mut self, apex: &DnsName) {
        self.queries += 1;
        self.first_zone.get_or_insert_with(|| apex.clone());
    }

    pub(super) fn warning(&self) -> Option<String> {
        let (apex, queries) = (self.first_zone.as_ref()?, count(self.queries));
        Some(format!(
            "queries that are left out because a secondary zone has no records here: {queries}. Pass a copy, as in \
             --zone-file {apex}=FILE"
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::query;
    use crate::replay::engine::Engine;
    use geo::PlaceTable;
    use gslb_test_traffic::TrafficFile;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.zone("a.example").strings("primaries", ["192.0.2.53"]);
        file.region("fra");
        file.pool("web");
        file.endpoint("one", "fra").address("192.0.2.1");
        file.name("www.a.example", "web");
        file.finish()
    }

    /// Returns the answer to an A query for each name, or `unknown` if the answer needs the zone's records.
    fn answers(copies: &Copies) -> [String; 3] {
        let config =
            gslb_model::document::read(&traffic_file(), None, &|_| Err(String::new())).unwrap();
        let mut engine = Engine::new(config, copies, 0, &Arc::new(PlaceTable::empty())).unwrap();
        ["www.a.example", "mail.a.example", "none.a.example"].map(|name| {
            let name = name.parse().unwrap();
            let response = engine.answer(&query(0, &name, rtype::A, None), [0; 4].into(), 0);
            match response.missing_zone(&name, rtype::A) {
                Some(_) => "unknown".to_owned(),
                None => response.records().concat(),
            }
        })
    }

    #[test]
    fn steered_names_are_answered_with_and_without_a_copy() {
        assert_eq!(answers(&Copies::default()), ["192.0.2.1", "unknown", "unknown"]);
        let apex: DnsName = "a.example".parse().unwrap();
        let text = format!("{PLACEHOLDER}www 60 CNAME mail\nmail 60 A 192.0.2.25\n");
        let zone = Arc::new(read::read(&apex, &text).unwrap());
        assert_eq!(
            answers(&Copies([(apex, zone)].into())),
            ["192.0.2.1", "192.0.2.25", "NXDOMAIN"]
        );
    }
}
