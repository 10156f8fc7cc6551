//! Classifies the differences between the old and the new answers of one name.

use super::answers::{ADDRESSES, Answers, Failure, Rrset};
use super::data::Data;
use super::sources;
use super::targets::{is_missing, targets};
use super::view::View;
use crate::demand::SourceRange;
use geo::Prefix;
use gslb_api::{AnswerChange, AnswerEffect};
use gslb_model::DnsName;
use gslb_model::record::rtype;
use gslb_state::safety::LossCause;
use std::collections::{BTreeSet, HashMap};
use std::net::IpAddr;
use std::rc::Rc;

/// One effect of a change on a name.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Finding {
    pub(super) effect: AnswerEffect,
    pub(super) detail: Option<String>,
    /// The affected types. Empty if the finding is about the whole name.
    pub(super) types: Vec<u16>,
    /// Whether `types` are all types that the name had.
    pub(super) is_all: bool,
    /// Whether queries of any type depend on these records, as they do on NS records.
    pub(super) affects_all_queries: bool,
    /// The other names whose queries depend on these records.
    pub(super) dependents: Vec<DnsName>,
    /// The cause of a loss, if the effect does not imply it.
    pub(super) cause: Option<LossCause>,
    /// Whether the finding is reported only if it affects recent queries. This applies to names and types that were
    /// answered only incidentally, through a wildcard or an alias.
    pub(super) is_incidental: bool,
    /// Whether the name, or the wildcard or zone cut that answered for it, is removed.
    pub(super) is_removal: bool,
    /// The share of the queries that get other records, if it is known.
    pub(super) share: Option<f64>,
    /// If only some resolvers are affected: their prefix in `sources`, and the affected parts of it.
    pub(super) sources: Option<(Prefix, Vec<SourceRange>)>,
}

impl Finding {
    fn new(effect: AnswerEffect, detail: Option<impl ToString>) -> Self {
        Self { effect, detail: detail.map(|detail| detail.to_string()), ..Self::default() }
    }

    /// Creates the finding for an address that clients cannot reach.
    fn private(address: IpAddr) -> Self {
        let cause = AnswerChange::is_reserved_address(address).then_some(LossCause::Reserved);
        Self { cause, ..Self::new(AnswerEffect::Private, Some(address)) }
    }

    pub(super) fn plain(effect: AnswerEffect) -> Self {
        Self { effect, ..Self::default() }
    }
}

/// The differences between two sets of records: a new private address, and the harmless difference.
type Difference = (Option<IpAddr>, Option<(AnswerEffect, Option<f64>)>);

pub(super) struct Judge<'v, 's> {
    old: &'v View<'s>,
    new: &'v View<'s>,
    /// The differences between the data of pools, which many names share. The views keep this data alive, so its
    /// addresses identify it.
    pools: HashMap<[*const Data; 2], Difference>,
}

/// A name with its old and new answers.
struct Pair<'n> {
    name: &'n DnsName,
    old: Answers,
    new: Answers,
}

impl<'v, 's> Judge<'v, 's> {
    pub(super) fn new(old: &'v View<'s>, new: &'v View<'s>) -> Self {
        Self { old, new, pools: HashMap::new() }
    }

    /// Returns the effects of the change on one name.
    pub(super) fn name(&mut self, name: &DnsName) -> Vec<Finding> {
        let pair =
            Pair { name, old: Answers::of(self.old, name), new: Answers::of(self.new, name) };
        let mut findings = match self.whole_name(&pair) {
            Some(finding) => vec![finding],
            None if pair.old.works() => self.by_type(&pair),
            None => Vec::new(),
        };
        if !findings.iter().any(|it| it.effect.is_loss()) {
            let is_reported = !findings.is_empty();
            findings.extend(
                sources::findings([self.old, self.new], name)
                    .into_iter()
                    .filter(|it| it.effect.is_loss() || !is_reported),
            );
        }
        let is_unlisted = pair.old.encloser != *name && pair.new.encloser != *name;
        let is_removed = |owner: &DnsName| !self.new.declares(owner) && self.old.declares(owner);
        for finding in &mut findings {
            let is_hidden = finding.effect == AnswerEffect::Hidden && pair.old.encloser != *name;
            finding.is_incidental |= is_unlisted || (is_hidden && is_service_name(name));
            finding.is_removal =
                finding.effect.is_loss() && pair.old.owner.as_ref().is_some_and(is_removed);
        }
        findings
    }

    /// Returns the finding that applies to all types, if there is one.
    fn whole_name(&self, pair: &Pair<'_>) -> Option<Finding> {
        let Pair { name, old, new } = pair;
        let introduced = new.failures.difference(&old.failures).next();
        // A DNAME record stays, but a wildcard below its target starts or stops matching.
        let is_rematched = |plain: &Answers, other: &Answers| {
            let wildcard = plain.stands_for.as_ref().and_then(DnsName::wildcard_below);
            wildcard.is_some() && wildcard == other.alias
        };
        if !old.works() || is_rematched(old, new) {
            let dangling = introduced.filter(|_| new.alias.is_some()).map(|(_, at)| at.clone());
            let targets = || new.rrsets.keys().find_map(|t| self.missing_target(pair, *t));
            // A name whose alias is repaired is not new, so list the types that it gains.
            let gained = new.rrsets.keys().filter(|_| old.alias.is_some()).copied();
            let types: Vec<u16> = gained.collect();
            return match dangling.or_else(targets) {
                Some(target) => Some(Finding::new(AnswerEffect::Dangling, Some(target))),
                None => {
                    new.works().then(|| Finding { types, ..Finding::plain(AnswerEffect::Added) })
                }
            };
        }
        if is_rematched(new, old) || (new.stands_for.is_some() && !old.may_have(rtype::TXT)) {
            let wildcard = new.stands_for.as_ref().and_then(DnsName::wildcard_below);
            return Some(Finding::new(AnswerEffect::TargetMissing, wildcard));
        }
        if let Some((failure, at)) = introduced.or(new.failures.first().filter(|_| !new.works())) {
            let elsewhere = Some(at).filter(|at| at != name);
            return Some(match failure {
                Failure::Servfail => Finding::new(AnswerEffect::Servfail, elsewhere),
                Failure::Loop => Finding::new(AnswerEffect::Loop, elsewhere),
                Failure::Empty => Finding::new(AnswerEffect::Empty, elsewhere),
                Failure::Missing if at != *name => {
                    Finding::new(AnswerEffect::TargetMissing, Some(at))
                }
                Failure::Missing => {
                    self.hidden(pair).unwrap_or(Finding::plain(AnswerEffect::Removed))
                }
            });
        }
        let was_own = |at: &DnsName| old.visited.contains(at) && !old.delegated.contains_key(at);
        let (_, cut) = new.delegated.iter().find(|(at, _)| was_own(at))?;
        Some(Finding::new(AnswerEffect::Hidden, Some(format!("the delegation of {cut}"))))
    }

    /// Returns a finding if a new name keeps the wildcard or DNAME record from answering.
    fn hidden(&self, Pair { old, new, .. }: &Pair<'_>) -> Option<Finding> {
        if new.encloser.depth() <= old.encloser.depth() || !old.delegated.is_empty() {
            return None;
        }
        let cause = self.new.zone_of(&new.encloser)?.one_at_or_below(&new.encloser)?;
        Some(Finding::new(AnswerEffect::Hidden, Some(format!("the new records at {cause}"))))
    }

    /// Returns the findings for each type. Types with the same finding share it.
    fn by_type(&mut self, pair: &Pair<'_>) -> Vec<Finding> {
        let Pair { old, new, .. } = pair;
        let types: BTreeSet<u16> = old.rrsets.keys().chain(new.rrsets.keys()).copied().collect();
        let mut found: Vec<(Finding, Vec<u16>)> = Vec::new();
        for record_type in types {
            let Some(mut finding) = self.one_type(pair, record_type) else { continue };
            if record_type == rtype::CNAME {
                // This type stands for all queries that other servers answer.
                let types = if finding.effect.is_loss() { ADDRESSES.to_vec() } else { Vec::new() };
                found.push((finding, types));
                continue;
            }
            finding.is_incidental = old.alias.is_some() && !ADDRESSES.contains(&record_type);
            match found.iter_mut().find(|(known, types)| *known == finding && !types.is_empty()) {
                Some((_, types)) => types.push(record_type),
                None => found.push((finding, vec![record_type])),
            }
        }
        let finish = |(finding, types): (Finding, Vec<u16>)| {
            let is_all = old.rrsets.keys().eq(&types) && finding.effect != AnswerEffect::Added;
            Finding { types, is_all, ..finding }
        };
        found.into_iter().map(finish).collect()
    }

    fn one_type(&mut self, pair: &Pair<'_>, record_type: u16) -> Option<Finding> {
        let Pair { old, new, .. } = pair;
        let (before, after) = (old.get(record_type), new.get(record_type));
        if ADDRESSES.contains(&record_type)
            && before.is_some()
            && let Some(host) = self.missing_host(pair, record_type)
        {
            return Some(Finding::new(AnswerEffect::TargetMissing, Some(host)));
        }
        if let Some(target) = self.missing_target(pair, record_type) {
            let is_usable = |host: DnsName| !is_missing(self.old, &host, pair.name);
            let had_target =
                before.is_none_or(|before| targets(record_type, before).any(is_usable));
            let effect =
                if had_target { AnswerEffect::TargetMissing } else { AnswerEffect::Dangling };
            let affects_all_queries = record_type == rtype::NS;
            return Some(Finding { affects_all_queries, ..Finding::new(effect, Some(target)) });
        }
        // Clients then use IPv4, and the reply to the change has a note.
        let is_unanswered = after.is_none_or(|after| after.data.outage.is_some());
        if record_type == rtype::AAAA && is_unanswered && new.withholds_ipv6 {
            return None;
        }
        match (before, after) {
            (Some(before), Some(after)) => self.both(pair, record_type, before, after),
            (Some(_), None) => self.lost(pair, record_type),
            (None, Some(after)) => added(pair, record_type, after),
            (None, None) => None,
        }
    }

    /// Judges a type that has records before and after the change.
    fn both(
        &mut self,
        pair: &Pair<'_>,
        record_type: u16,
        old: &Rrset,
        new: &Rrset,
    ) -> Option<Finding> {
        if let (None, Some(effect)) = (&old.data.outage, &new.data.outage) {
            let steered = new.steered.as_ref().filter(|steered| *steered != pair.name);
            return Some(Finding::new(effect.clone(), steered));
        }
        if targets(record_type, old).next().is_some() && targets(record_type, new).next().is_none()
        {
            let finding = Finding::new(AnswerEffect::TargetMissing, Some("\".\" means no service"));
            return Some(Finding { cause: Some(LossCause::NoService), ..finding });
        }
        if let Some(places) = old.data.fenced.newly_cut_off(&new.data.fenced) {
            let detail = format!("no region in the fence for {places} is up");
            let finding = Finding::new(AnswerEffect::TargetMissing, Some(detail));
            return Some(Finding { cause: Some(LossCause::Fenced), ..finding });
        }
        let compare = || {
            let is_address = ADDRESSES.contains(&record_type);
            let private = is_address.then(|| old.data.turns_private(&new.data)).flatten();
            (private, old.data.difference(&new.data))
        };
        // Only the data of pools has a second owner, which is the view.
        let (private, harmless) = match Rc::strong_count(&old.data).min(Rc::strong_count(&new.data))
        {
            1 => compare(),
            _ => {
                let key = [Rc::as_ptr(&old.data), Rc::as_ptr(&new.data)];
                self.pools.entry(key).or_insert_with(compare).clone()
            }
        };
        if let Some(address) = private {
            return Some(Finding::private(address));
        }
        let Some((effect, fraction)) = harmless else {
            let ttl = || Some(format!("{} s instead of {} s", new.ttl, old.ttl));
            return (old.ttl != new.ttl).then(|| Finding::new(AnswerEffect::Ttl, ttl()));
        };
        // The share of steered answers depends on the clients.
        let share = fraction.filter(|_| old.steered.is_none());
        Some(Finding { share, ..Finding::new(effect, pair.new_source()) })
    }

    /// Judges a type that no longer has records in the cluster's zones.
    fn lost(&self, pair: &Pair<'_>, record_type: u16) -> Option<Finding> {
        let Pair { name, old, new } = pair;
        // The types of a foreign target are unknown. Assume that the target had an address, unless the name is one that
        // clients query for other types.
        let has_successor = record_type == rtype::CNAME
            && (new.has_address() || is_service_name(name) || !old.delegated.is_empty());
        if has_successor || new.may_have(record_type) {
            let host = new.hosts.pending.first().filter(|_| record_type != rtype::CNAME);
            return Some(Finding::new(AnswerEffect::Replaced, host.or(pair.new_source())));
        }
        let empty = || Finding::new(AnswerEffect::Empty, new.alias.as_ref());
        let affects_all_queries = record_type == rtype::NS && !old.delegated.is_empty();
        Some(Finding { affects_all_queries, ..self.hidden(pair).unwrap_or_else(empty) })
    }

    /// Returns a newly missing host name whose endpoint had addresses, or any such name if clients lose their working
    /// addresses. Other endpoints only wait for their records, and get no clients.
    fn missing_host<'p>(&self, pair: &'p Pair<'_>, record_type: u16) -> Option<&'p DnsName> {
        let (Pair { old, new, .. }, state) = (pair, self.old.state);
        let had_addresses = |id| {
            let addresses =
                state.config.endpoint(id).and_then(|(_, it)| state.answer_addresses(it));
            addresses.is_some_and(|all| !all.is_empty())
        };
        let mut missing = new.hosts.missing.difference(&old.hosts.missing);
        let (host, _) = missing
            .find(|(_, id)| had_addresses(id) || !new.serves_clients_of(old, record_type))?;
        Some(host)
    }

    /// Returns an MX, NS or SRV target that has no address in the new state, unless the old records had this problem.
    fn missing_target(&self, pair: &Pair<'_>, record_type: u16) -> Option<DnsName> {
        let (after, before) = (pair.new.get(record_type)?, pair.old.get(record_type));
        let listed: BTreeSet<DnsName> =
            before.into_iter().flat_map(|old| targets(record_type, old)).collect();
        let is_known =
            |host: &DnsName| listed.contains(host) && is_missing(self.old, host, pair.name);
        targets(record_type, after)
            .find(|host| is_missing(self.new, host, pair.name) && !is_known(host))
    }
}

impl Pair<'_> {
    /// Returns the alias target or wildcard that answers for the name now, if it did not before.
    fn new_source(&self) -> Option<&DnsName> {
        let [old, new] = [&self.old, &self.new].map(|answers| {
            let is_one_chain = answers.rrsets.values().all(|set| set.steered != answers.owner);
            let alias = answers.alias.as_ref().filter(|_| is_one_chain);
            alias.or(answers.owner.as_ref()).filter(|source| *source != self.name)
        });
        new.filter(|_| old != new)
    }
}

/// Judges a type that had no records in the cluster's zones.
fn added(pair: &Pair<'_>, record_type: u16, after: &Rrset) -> Option<Finding> {
    let old = &pair.old;
    let other_family = ADDRESSES.iter().find_map(|family| old.get(*family));
    let private = other_family
        .filter(|_| ADDRESSES.contains(&record_type))
        .and_then(|other| other.data.adds_private(&after.data));
    if let Some(address) = private {
        return Some(Finding::private(address));
    }
    // Records that replace foreign ones, or the reverse, are reported with the records that they replace.
    let is_reported = match record_type {
        rtype::CNAME => old.rrsets.keys().any(|known| pair.new.get(*known).is_none()),
        _ => old.get(rtype::CNAME).is_some() && pair.new.get(rtype::CNAME).is_none(),
    };
    let effect =
        if record_type == rtype::CNAME { AnswerEffect::Changed } else { AnswerEffect::Added };
    (!is_reported).then(|| Finding::new(effect, pair.new_source()))
}

/// Returns whether a name has a label with a leading underscore, which marks names that are not hosts (RFC 8552).
pub(super) fn is_service_name(name: &DnsName) -> bool {
    name.labels().any(|label| label.starts_with(b"_"))
}
