//! Merges dynamic records into the configuration that the nodes serve.

use super::clash::clash;
use super::served_zone::{ServedZone, ZoneAdditions};
use crate::State;
use gslb_model::zone::{Records, RecordsBuilder};
use gslb_model::{Config, DnsName, RecordRef, SteeredName, Zone};
use std::sync::Arc;

/// A dynamic record with its zone and status.
#[derive(Clone, Debug)]
pub struct DynamicRecordRef<'s> {
    pub zone: &'s DnsName,
    pub record: RecordRef<'s>,
    /// The reason why the record is not served. `None` if it is served.
    pub hidden: Option<String>,
}

impl State {
    /// Returns all dynamic records.
    pub fn dynamic_records(&self) -> impl Iterator<Item = DynamicRecordRef<'_>> {
        self.dynamic_records.iter().flat_map(move |((apex, name), records)| {
            let zone = self.config.zones.get(apex);
            records.iter().map(move |record| {
                let hidden = match zone {
                    Some(zone) => {
                        clash(&self.config, self.record_rules(), zone, name, record.rtype)
                    }
                    None => Some(format!("the traffic file has no zone {apex}")),
                };
                DynamicRecordRef { zone: apex, record, hidden }
            })
        })
    }

    /// Returns the configuration that the nodes serve, with the dynamic records merged into its zones. A dynamic name
    /// below a steered wildcard can stop the wildcard from matching other names, so the result also has copies of the
    /// wildcard for those names.
    pub fn served_config(&self) -> Arc<Config> {
        let whole = self.with_secondary_zones();
        if self.dynamic_records.is_empty() {
            return whole;
        }
        let mut served = Arc::unwrap_or_clone(whole);
        for (apex, zone) in &self.config.zones {
            let served_zone = self.served_zone(zone);
            let ZoneAdditions { mut records, wildcard_copies: between } = served_zone.additions();
            for (name, wildcard) in &between {
                records.extend(served_zone.records_of(name));
                let steered = SteeredName { name: name.clone(), ..(***wildcard).clone() };
                served.names.insert(name.clone(), Arc::new(steered));
            }
            if !records.is_empty() {
                let zone = Zone::new(apex.clone(), merge_records(zone, records));
                served.zones.insert(apex.clone(), Arc::new(zone));
            }
        }
        Arc::new(served)
    }

    /// Returns the records of a zone, including the dynamic records that are served.
    pub fn records_of_zone(&self, zone: &Zone) -> Records {
        if self.secondary_zones.contains_key(&zone.name) {
            return zone.records.clone();
        }
        merge_records(zone, self.served_zone(zone).additions().records)
    }

    pub(crate) fn served_zone<'s>(&'s self, zone: &'s Zone) -> ServedZone<'s> {
        ServedZone {
            config: &self.config,
            zone,
            dynamic: &self.dynamic_records,
            rules: self.record_rules(),
        }
    }
}

fn merge_records(zone: &Zone, records: Vec<RecordRef<'_>>) -> Records {
    let mut builder = RecordsBuilder::default();
    // This cannot fail: the records were packed before, and their number is limited so that they fit in one zone.
    let pushed = records.into_iter().try_for_each(|record| builder.push(record));
    let merged = pushed.and_then(|()| zone.records.with(&builder.finish()));
    merged.unwrap_or_else(|_| zone.records.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Generation;
    use crate::bench::Bench;
    use crate::records::update_records::tests::{add, remove, traffic_file, update};
    use gslb_model::zone::write;
    use gslb_test_traffic::TrafficFile;

    fn served(state: &State) -> (String, Vec<String>) {
        let config = state.served_config();
        let zone = config.zones.values().next().unwrap();
        (write::write(zone), config.names.keys().map(ToString::to_string).collect())
    }

    #[test]
    fn dynamic_name_below_wildcard_keeps_steering() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        let before = served(&bench.state);
        let name = "_acme-challenge.shop.w.a.example.";
        bench.done(update(vec![add(name, "TXT", "x")]));
        let (zone, names) = served(&bench.state);
        assert!(zone.contains("_acme-challenge.shop.w.a.example. 60 IN TXT \"x\""), "{zone}");
        let expected = [
            "cdn.a.example.",
            "*.w.a.example.",
            "shop.w.a.example.",
            "*.shop.w.a.example.",
            "www.a.example.",
        ];
        assert_eq!(names, expected);
        for name in ["shop.w", "*.shop.w"] {
            assert!(zone.contains(&format!("\n{name}.a.example. 60 IN MX 10 host1")), "{zone}");
        }
        bench.done(update(vec![add("_x._acme-challenge.shop.w.a.example.", "TXT", "y")]));
        assert_eq!(
            served(&bench.state).1,
            expected,
            "a name with records of its own stays as it is"
        );
        bench.done(remove("_x._acme-challenge.shop.w.a.example.", None));
        assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
        bench.done(remove(name, None));
        assert_eq!(served(&bench.state), before);
    }

    #[test]
    fn traffic_file_hides_dynamic_records_temporarily() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        bench.done(update(vec![add("new.a.example.", "A", "192.0.2.7")]));
        let (alone, _) = served(&bench.state);
        assert!(alone.contains("new.a.example. 60 IN A 192.0.2.7"), "{alone}");
        bench.put(&traffic_file().replace("host1 60 A", "new 60 A 192.0.2.9\nhost1 60 A"));
        let (both, _) = served(&bench.state);
        assert!(both.contains("192.0.2.9") && !both.contains("192.0.2.7"), "{both}");
        let hidden: Vec<_> =
            bench.state.dynamic_records().filter_map(|dynamic| dynamic.hidden).collect();
        assert_eq!(hidden, ["the A records of new.a.example. are in the traffic file"]);
        let zone = &bench.state.config.zones[&"a.example.".parse().unwrap()];
        assert!(bench.state.records_of_zone(zone).iter().count() == zone.records.len());
        bench.put(&traffic_file());
        assert_eq!(served(&bench.state).0, alone);
        // An existing dynamic record keeps its name if a later file adds a wildcard. Before generation 16, it does not.
        let mut later = TrafficFile::extending(traffic_file());
        later.name("*.new.a.example", "web");
        bench.done(update(vec![add("x.new.a.example.", "A", "192.0.2.7")]));
        bench.done(update(vec![add("_y.x.new.a.example.", "TXT", "y")]));
        bench.put(&later.finish());
        for (generation, is_hidden) in [(Generation::NEWEST, false), (Generation::FIFTEENTH, true)]
        {
            let state = State { generation, ..bench.state.clone() };
            assert_eq!(served(&state).1.contains(&"x.new.a.example.".to_owned()), is_hidden);
        }
    }
}
