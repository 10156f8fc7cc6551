//! Resolves a name for all types at once, following aliases through all zones of the cluster.

use super::data::{Data, Values};
use super::steered::{Hosts, Unserved};
use super::view::{Found, Lookup, View, rebase, records_of};
use crate::outlook::RESOLVER_CNAMES_MAX;
use gslb_api::AnswerEffect;
use gslb_model::record::rtype;
use gslb_model::zone::{lowercase_names, type_number};
use gslb_model::{DnsName, RecordRef, RegionId, SteeredName};
use gslb_state::records::ServedZone;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

pub(super) const ADDRESSES: [u16; 2] = [rtype::A, rtype::AAAA];

/// The types that change without an operator's intent, and whose loss clients do not notice by itself.
const IGNORED: [u16; 5] = [rtype::SOA, rtype::RRSIG, rtype::NSEC, rtype::NSEC3, rtype::ZONEMD];

#[derive(Clone, Debug)]
pub(super) struct Rrset {
    /// The TTL of the first record in the answer.
    pub(super) ttl: u32,
    pub(super) data: Rc<Data>,
    /// The steered name that chooses the region, if any.
    pub(super) steered: Option<DnsName>,
}

/// The reason why a chain of aliases ends without records of any type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Failure {
    Servfail,
    Loop,
    /// The name does not exist, or is an empty non-terminal.
    Missing,
    /// No region is up, and the policy answers without records.
    Empty,
}

/// The possible answers for one query name.
#[derive(Debug)]
pub(super) struct Answers {
    /// The records at the ends of the alias chains. The type CNAME holds the targets that other servers answer for.
    pub(super) rrsets: BTreeMap<u16, Rrset>,
    /// The chains that fail, each with its last name.
    pub(super) failures: BTreeSet<(Failure, DnsName)>,
    /// The names in the chains that are delegated, each with its zone cut.
    pub(super) delegated: BTreeMap<DnsName, DnsName>,
    pub(super) hosts: Hosts,
    /// Whether a steered name in the chains withholds the working IPv6 addresses of a name that it flattens.
    pub(super) withholds_ipv6: bool,
    /// The unserved clients of each steered name that ends a chain.
    unserved: BTreeMap<DnsName, Rc<Unserved>>,
    /// All names in the chains, including the query name.
    pub(super) visited: BTreeSet<DnsName>,
    /// The closest existing name at or above the query name.
    pub(super) encloser: DnsName,
    /// The name, wildcard or zone cut that answers for the query name.
    pub(super) owner: Option<DnsName>,
    /// The first target, if the query name is an alias.
    pub(super) alias: Option<DnsName>,
    /// The target of the DNAME record, if the query name is the wildcard below that record and no wildcard below the
    /// target matches. The query name then stands for the names that exist below the target.
    pub(super) stands_for: Option<DnsName>,
}

impl Answers {
    pub(super) fn of(view: &View<'_>, name: &DnsName) -> Self {
        let answers = Self {
            rrsets: BTreeMap::new(),
            failures: BTreeSet::new(),
            delegated: BTreeMap::new(),
            hosts: Hosts::default(),
            withholds_ipv6: false,
            unserved: BTreeMap::new(),
            visited: BTreeSet::new(),
            encloser: name.clone(),
            owner: None,
            alias: None,
            stands_for: None,
        };
        let mut resolver = Resolver { view, answers, chain: Vec::new(), done: BTreeSet::new() };
        resolver.follow(name, &Branch::default());
        resolver.answers
    }

    /// Returns the records of a type, unless there are only standby records.
    pub(super) fn get(&self, record_type: u16) -> Option<&Rrset> {
        self.rrsets.get(&record_type).filter(|rrset| !rrset.data.served.is_empty())
    }

    /// Returns whether clients get, or may get, records of any type.
    pub(super) fn works(&self) -> bool {
        self.rrsets.keys().any(|record_type| self.get(*record_type).is_some())
            || self.may_have(rtype::A)
    }

    /// Returns whether records of this type may come from other servers.
    pub(super) fn may_have(&self, record_type: u16) -> bool {
        self.get(rtype::CNAME).is_some()
            || !self.delegated.is_empty()
            || (ADDRESSES.contains(&record_type) && !self.hosts.pending.is_empty())
    }

    /// Returns whether each client that gets no working address of this type also gets none from `old`.
    pub(super) fn serves_clients_of(&self, old: &Self, record_type: u16) -> bool {
        self.unserved.iter().all(|(name, clients)| {
            let mut clients = clients.iter().filter(|(it, ..)| *it == record_type);
            clients.all(|it| old.unserved.get(name).is_some_and(|known| known.contains(it)))
        })
    }

    /// Returns whether clients get, or may get, an address of either family.
    pub(super) fn has_address(&self) -> bool {
        ADDRESSES.iter().any(|family| self.get(*family).is_some() || self.may_have(*family))
    }
}

/// The way in which a chain has reached a name.
#[derive(Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Branch {
    /// The first steered name in the chain, and the region whose alias was followed.
    steered: Option<(DnsName, Option<RegionId>)>,
    is_standby: bool,
    /// The TTL of the first alias.
    ttl: Option<u32>,
}

struct Resolver<'v, 's> {
    view: &'v View<'s>,
    answers: Answers,
    /// The aliases that lead to the current name.
    chain: Vec<DnsName>,
    done: BTreeSet<(DnsName, Branch)>,
}

impl Resolver<'_, '_> {
    fn follow(&mut self, name: &DnsName, branch: &Branch) {
        if self.chain.len() > RESOLVER_CNAMES_MAX || self.chain.contains(name) {
            return self.fail(Failure::Loop, name);
        }
        let is_first = self.chain.is_empty();
        if !is_first && !self.done.insert((name.clone(), branch.clone())) {
            return;
        }
        self.answers.visited.insert(name.clone());
        let view = self.view;
        let Lookup { found, encloser } = view.lookup(name);
        if is_first {
            self.answers.encloser = encloser.clone();
            self.answers.owner = match &found {
                Found::Owner(_, owner) => Some(owner.clone()),
                Found::Delegated(_) => Some(encloser.clone()),
                _ => None,
            };
        }
        match found {
            Found::Outside if !is_first => self.add_foreign(name, branch),
            Found::Outside | Found::Missing => self.fail(Failure::Missing, name),
            Found::Failing => self.fail(Failure::Servfail, name),
            Found::Delegated(zone) => {
                if is_first && encloser == *name {
                    let mut servers = records_of(zone, name);
                    servers.retain(|record| record.rtype == rtype::NS);
                    self.add_records(&servers, branch);
                } else {
                    self.add_foreign(name, branch);
                }
                self.answers.delegated.insert(name.clone(), encloser);
            }
            Found::Redirected(ttl, target) => {
                self.redirect(name, &encloser, (ttl, &target), branch)
            }
            Found::Owner(zone, owner) => self.answer(name, zone, &owner, branch),
        }
    }

    /// Follows the DNAME record of `owner`.
    fn redirect(&mut self, name: &DnsName, owner: &DnsName, to: (u32, &DnsName), branch: &Branch) {
        let (ttl, target) = to;
        let Some(next) = rebase(name, owner, target) else {
            return self.fail(Failure::Missing, name);
        };
        // The wildcard below the owner stands for all redirected names, which work as long as the target exists.
        if self.chain.is_empty() && owner.wildcard_below().as_ref() == Some(name) {
            let Lookup { found, encloser } = self.view.lookup(&next);
            if matches!(found, Found::Missing) && encloser == *target {
                self.answers.stands_for = Some(target.clone());
                return self.add_foreign(target, &Branch { ttl: Some(ttl), ..Branch::default() });
            }
        }
        self.follow_alias(name, &next, ttl, branch.clone());
    }

    fn follow_alias(&mut self, name: &DnsName, target: &DnsName, ttl: u32, mut branch: Branch) {
        branch.ttl.get_or_insert(ttl);
        self.answers.alias.get_or_insert_with(|| target.clone());
        self.chain.push(name.clone());
        self.follow(target, &branch);
        self.chain.pop();
    }

    /// Answers for `name` with the records and the steering of `owner`.
    fn answer(&mut self, name: &DnsName, zone: ServedZone<'_>, owner: &DnsName, branch: &Branch) {
        let mut records = records_of(zone, owner);
        let steered = zone.config.names.get(owner);
        let cname = records.iter().find(|record| record.rtype == rtype::CNAME);
        if let Some(steered) = steered {
            if self.steer(name, steered, branch) {
                return;
            }
            // In a secondary zone, a steered name overrides the transferred records.
            let by_region: Vec<u16> =
                steered.records.keys().filter_map(|t| type_number(t)).collect();
            let replaced = [&ADDRESSES[..], &[rtype::CNAME], &by_region].concat();
            records.retain(|record| !replaced.contains(&record.rtype));
        } else if let Some(cname) = cname {
            if let Ok(target) = DnsName::from_wire(cname.rdata) {
                self.follow_alias(name, &target, cname.ttl, branch.clone());
            }
            return;
        } else if records.is_empty() {
            return self.fail(Failure::Missing, name);
        }
        // NS records matter only at the apex itself, not at an alias or a wildcard match.
        let is_apex = self.chain.is_empty() && *name == zone.zone.name;
        records.retain(|r| !IGNORED.contains(&r.rtype) && (is_apex || r.rtype != rtype::NS));
        self.add_records(&records, branch);
    }

    /// Adds the steered answers. Returns `true` if they are aliases, which answer for all types.
    fn steer(&mut self, name: &DnsName, steered: &SteeredName, branch: &Branch) -> bool {
        let Some(answers) = self.view.steered.get(self.view.state, steered) else { return false };
        if let Some(aliases) = answers.by_type.get(&rtype::CNAME) {
            self.follow_endpoints(name, steered, aliases, branch);
            return true;
        }
        let (ttl, source) = (steered.ttl, Some(steered.name.clone()));
        for (record_type, data) in &answers.by_type {
            self.add(
                *record_type,
                Rrset { ttl, data: Rc::clone(data), steered: source.clone() },
                branch,
            );
        }
        for (type_name, by_region) in &steered.records {
            let Some(record_type) = type_number(type_name) else { continue };
            let values = by_region.for_all_regions(record_type).into_iter().map(|r| r.rdata);
            let outage = answers.outage();
            let data = Rc::new(Data { outage, ..Data::fixed(values.collect()) });
            self.add(record_type, Rrset { ttl, data, steered: None }, branch);
        }
        self.answers.withholds_ipv6 |= answers.withholds_ipv6;
        self.answers.hosts.pending.extend(answers.hosts.pending.iter().cloned());
        self.answers.hosts.missing.extend(answers.hosts.missing.iter().cloned());
        self.answers.unserved.insert(steered.name.clone(), Rc::clone(&answers.unserved));
        false
    }

    /// Follows each alias endpoint of a steered name.
    fn follow_endpoints(
        &mut self,
        name: &DnsName,
        steered: &SteeredName,
        aliases: &Data,
        branch: &Branch,
    ) {
        match aliases.outage {
            Some(AnswerEffect::Servfail) => self.fail(Failure::Servfail, name),
            Some(_) => self.fail(Failure::Empty, name),
            None => {}
        }
        let in_use = aliases.served_values();
        let served = aliases.served.iter();
        let served = served
            .flat_map(|(region, all)| all.iter().map(move |one| (region.clone(), one, false)));
        let standby = aliases.all.iter().filter(|one| !in_use.contains(one));
        for (region, target, is_standby) in served.chain(standby.map(|one| (None, one, true))) {
            let Ok(target) = DnsName::from_wire(target) else { continue };
            let mut branch = branch.clone();
            branch.steered.get_or_insert_with(|| (steered.name.clone(), region));
            branch.is_standby |= is_standby;
            self.follow_alias(name, &target, steered.ttl, branch);
        }
    }

    fn add_records(&mut self, records: &[RecordRef<'_>], branch: &Branch) {
        // The letter case of names does not change what clients get.
        let comparable =
            |record: &RecordRef<'_>| lowercase_names(record.rtype, record.rdata).into_owned();
        for set in records.chunk_by(|a, b| a.rtype == b.rtype) {
            let Some(first) = set.first() else { continue };
            let values: Values = set.iter().map(comparable).collect();
            let rrset = Rrset { ttl: first.ttl, data: Rc::new(Data::fixed(values)), steered: None };
            self.add(first.rtype, rrset, branch);
        }
    }

    /// Ends a chain at a name that other servers answer for.
    fn add_foreign(&mut self, name: &DnsName, branch: &Branch) {
        let data = Rc::new(Data::fixed([name.wire().to_vec()].into()));
        self.add(rtype::CNAME, Rrset { ttl: 0, data, steered: None }, branch);
    }

    fn add(&mut self, record_type: u16, rrset: Rrset, branch: &Branch) {
        let ttl = branch.ttl.unwrap_or(rrset.ttl);
        let Some((steered, region)) = &branch.steered else {
            // Without a steered alias there is only one chain.
            self.answers.rrsets.insert(record_type, Rrset { ttl, ..rrset });
            return;
        };
        let empty = || Rrset { ttl, data: Rc::default(), steered: Some(steered.clone()) };
        let known = self.answers.rrsets.entry(record_type).or_insert_with(empty);
        let merged = Rc::make_mut(&mut known.data);
        merged.all.extend(rrset.data.all.iter().cloned());
        merged.is_split |= rrset.data.is_split;
        if !branch.is_standby {
            let served = rrset.data.served.values().flatten().cloned();
            merged.served.entry(region.clone()).or_default().extend(served);
            merged.outage = merged.outage.take().or_else(|| rrset.data.outage.clone());
        }
    }

    fn fail(&mut self, failure: Failure, name: &DnsName) {
        self.answers.failures.insert((failure, name.clone()));
    }
}
