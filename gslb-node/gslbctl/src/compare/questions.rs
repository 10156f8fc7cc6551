//! Chooses the names and record types that `compare` queries.

use crate::{CtlError, Result};
use gslb_api::RecordLine;
use gslb_data_path::wire::code::rtype::{A, AAAA, CNAME, HTTPS, MX, SOA, SRV, TXT};
use gslb_data_path::wire::records::is_meta_type;
use gslb_model::encoding::decode_text;
use gslb_model::zone::type_number;
use gslb_model::{Config, DnsName, Filter};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::Path;

const CAA: u16 = 257;
/// The types that are queried for every name, because the old servers may have records that were not migrated.
const COMMON_TYPES: [u16; 7] = [A, AAAA, MX, TXT, SRV, HTTPS, CAA];
/// RRSIG, NSEC, DNSKEY, NSEC3, NSEC3PARAM, CDS and CDNSKEY. These types are not compared, because they differ between
/// signers.
const DNSSEC_TYPES: [u16; 7] = [46, 47, 48, 50, 51, 59, 60];
/// A label that no zone is expected to contain, used to query wildcards.
const UNUSED_LABEL: &[u8] = b"\x0cgslb-compare";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Question {
    pub(super) name: DnsName,
    pub(super) rtype: u16,
    pub(super) zone: DnsName,
    /// How the answer is steered. `None` if the cluster gives all clients the same answer.
    pub(super) steering: Option<Steering>,
    /// Whether the cluster has a CNAME at this name. If so, the answers are compared only if the old servers return
    /// records of the queried type instead of a CNAME.
    pub(super) is_at_cname: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Steering {
    pub(super) is_by_location: bool,
    pub(super) is_sticky: bool,
}

/// The names to query, each with its known record types.
#[derive(Default)]
pub(super) struct Names(BTreeMap<DnsName, BTreeSet<u16>>);

pub(super) fn declared(config: &Config, dynamic: &[RecordLine]) -> Names {
    let mut names = Names::default();
    for zone in config.zones.values() {
        names.add(zone.name.clone(), Some(SOA));
        zone.name.wildcard_below().into_iter().for_each(|name| names.add(name, None));
        for record in zone.records.iter() {
            names.add(record.owner_name(), Some(record.rtype));
        }
    }
    config.names.keys().for_each(|name| names.add(name.clone(), None));
    config
        .region_records()
        .for_each(|(steered, rtype, _)| names.add(steered.name.clone(), Some(rtype)));
    for record in dynamic {
        if let Ok(name) = record.name.parse() {
            names.add(name, type_number(&record.rtype));
        }
    }
    names
}

impl Names {
    fn add(&mut self, name: DnsName, rtype: Option<u16>) {
        let is_compared = |rtype: &u16| !is_meta_type(*rtype) && !DNSSEC_TYPES.contains(rtype);
        self.0.entry(name).or_default().extend(rtype.filter(is_compared));
    }

    pub(super) fn add_file(&mut self, file: &Path, config: &Config) -> Result<()> {
        let shown = file.display();
        let text = std::fs::read(file).map(|bytes| decode_text(&bytes));
        let text =
            text.map_err(|reason| CtlError::Usage(format!("cannot read {shown}: {reason}")))?;
        self.add_lines(&text, config).map_err(|reason| CtlError::Usage(format!("{shown}:{reason}")))
    }

    fn add_lines(&mut self, text: &str, config: &Config) -> Result<(), String> {
        for (number, line) in (1..).zip(text.lines()) {
            let mut words = line.split([' ', '\t', ',']).filter(|word| !word.is_empty());
            let Some(word) = words.next().filter(|word| !word.starts_with([';', '#'])) else {
                continue;
            };
            let name: DnsName =
                word.parse().map_err(|reason| format!("{number}: {word}: {reason}"))?;
            // The type may be preceded by a TTL and a class.
            let rtype = words.take(3).find_map(type_number);
            if rtype.is_some_and(|rtype| DNSSEC_TYPES.contains(&rtype) || is_meta_type(rtype)) {
                continue;
            }
            if config.zone_of(&name).is_none() {
                let hint = "write full names; `named-compilezone -o - ZONE FILE` prints them";
                return Err(format!("{number}: {word} is in no zone of the cluster: {hint}"));
            }
            self.add(name, rtype);
        }
        Ok(())
    }

    /// Returns the questions for the names at and below `only`, or for all names if `only` is empty.
    pub(super) fn questions(mut self, config: &Config, only: &[DnsName]) -> Result<Vec<Question>> {
        for name in only {
            if config.zone_of(name).is_none() {
                return Err(CtlError::Usage(format!("{name} is in no zone of the cluster")));
            }
            self.add(name.clone(), None);
        }
        let flattened: HashSet<_> =
            config.resolved_names().iter().map(|resolved| &resolved.name).collect();
        let mut questions = Vec::new();
        for (owner, mut types) in self.0 {
            let is_wanted = only.is_empty() || only.iter().any(|name| owner.is_in(name));
            let Some(zone) = config.zone_of(&owner).filter(|_| is_wanted) else { continue };
            let steered = config.names.get(&owner);
            let is_alias = steered.is_some_and(|it| config.targets_in(it.pool_ids(), None).alias);
            let is_alias = types.remove(&CNAME) || (is_alias && !flattened.contains(&owner));
            types.extend(COMMON_TYPES);
            let policy = steered.and_then(|steered| config.policies.get(steered.policy.as_ref()?));
            let filters = policy.map_or(&[][..], |policy| &policy.filters);
            let steering = Steering {
                is_by_location: filters.iter().any(Filter::depends_on_location),
                is_sticky: filters.contains(&Filter::Sticky),
            };
            let is_steered = |rtype: u16| {
                let has = |word: &String| type_number(word) == Some(rtype);
                steered.is_some_and(|steered| {
                    matches!(rtype, A | AAAA) || steered.records.keys().any(has)
                })
            };
            let name = query_name(&owner);
            questions.extend(types.into_iter().map(|rtype| Question {
                name: name.clone(),
                rtype,
                zone: zone.name.clone(),
                steering: is_steered(rtype).then_some(steering),
                is_at_cname: is_alias && !matches!(rtype, A | AAAA),
            }));
        }
        if questions.is_empty() {
            let message = "the cluster has no zones yet: apply a traffic file first";
            return Err(CtlError::Usage(message.to_owned()));
        }
        Ok(questions)
    }
}

fn query_name(owner: &DnsName) -> DnsName {
    let parent = owner.parent().filter(|_| owner.is_wildcard());
    let covered =
        parent.and_then(|parent| DnsName::from_wire(&[UNUSED_LABEL, parent.wire()].concat()).ok());
    covered.unwrap_or_else(|| owner.clone())
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_model::document;
    use gslb_model::zone::type_mnemonic;
    use gslb_test_traffic::TrafficFile;

    fn config() -> Config {
        let mut file = TrafficFile::default();
        file.zone("a.example").records("@ 60 SOA ns h 1 9 9 9 9\n@ 60 NS ns\nns 60 A 192.0.2.53");
        file.region("fra");
        file.pool("web");
        file.endpoint("w", "fra").address("192.0.2.1");
        file.name("*.app.a.example", "web");
        let text = file.finish();
        document::read(&text, None, &|_| Err(String::new())).unwrap()
    }

    fn question_list(names: Names, only: &str) -> String {
        let questions = names.questions(&config(), &[only.parse().unwrap()]).unwrap();
        let describe = |question: &Question| {
            let steered = if question.steering.is_some() { "*" } else { "" };
            format!("{}{}{steered}", question.name, type_mnemonic(question.rtype))
                .replace("a.example.", "")
        };
        questions.iter().map(describe).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn wildcards_are_queried_by_a_covered_name() {
        let below = question_list(declared(&config(), &[]), "app.a.example");
        assert!(below.contains("gslb-compare.app.A* gslb-compare.app.MX "), "{below}");
    }

    #[test]
    fn names_are_read_from_lists_and_axfr_output() {
        let mut names = Names::default();
        let text =
            "; dig\nOld.a.example.\t300\tIN\tsshfp\t1 1 00\r\n\nx.old.a.example. 9 IN NSEC a A\n";
        names.add_lines(text, &config()).unwrap();
        let types = "old.A old.MX old.TXT old.AAAA old.SRV old.SSHFP old.HTTPS old.CAA";
        assert_eq!(question_list(names, "old.a.example"), types);
        let refused = Names::default().add_lines("a.example\nwww 60 A 192.0.2.1", &config());
        assert!(refused.unwrap_err().starts_with("2: www is in no zone of the cluster: write"));
    }
}
