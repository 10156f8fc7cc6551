//! Chooses one site label for a network whose servers have conflicting labels.
//!
//! A losing label is replaced only on the servers of that network and on their twins, because a label such as `eu` can
//! stand for another site elsewhere.

use super::survey::{Source, Survey, network};
use super::words::{Token, TokenKind};
use geo::Prefix;
use gslb_model::DnsName;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of labels in a network that may be one site.
const RIVALS_MAX: usize = 32;

/// How well a label identifies a site, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// The label may describe clients.
    Loose,
    Territory,
    Site,
}

/// The label of a server.
#[derive(Clone, Copy)]
pub(super) struct Claim<'t> {
    pub(super) token: &'t Token,
    rank: Rank,
}

impl<'t> Claim<'t> {
    pub(super) fn new(token: &'t Token, source: Source) -> Self {
        let rank = match source {
            Source::StaticName | Source::LooseLabel => Rank::Loose,
            _ if token.is_territory() => Rank::Territory,
            _ => Rank::Site,
        };
        Self { token, rank }
    }
}

/// The servers of one network that have the same label.
struct Rival<'t> {
    claim: Claim<'t>,
    servers: Vec<usize>,
    /// The steered names that use the label in the network.
    names: BTreeSet<&'t DnsName>,
}

pub(super) struct Settled<'t> {
    pub(super) claims: BTreeMap<usize, Claim<'t>>,
    /// A note for each server whose label lost against an equally good one.
    pub(super) doubts: BTreeMap<usize, String>,
}

pub(super) fn settle<'t>(survey: &Survey<'t>, claims: BTreeMap<usize, Claim<'t>>) -> Settled<'t> {
    let mut settled = Settled { claims, doubts: BTreeMap::new() };
    for is_ipv6 in [false, true] {
        let mut networks: BTreeMap<Prefix, Vec<usize>> = BTreeMap::new();
        for (target, number) in &survey.numbers {
            if let Some(own) = network(target).filter(|own| own.address().is_ipv6() == is_ipv6) {
                networks.entry(own).or_default().push(*number);
            }
        }
        for (own, servers) in &networks {
            let is_one_site = networks.len() > 1 && !survey.divided_networks.contains(own);
            settled.choose(*own, &settled.rivals(survey, servers), is_one_site);
        }
        settled.pass_to_twins(survey, is_ipv6);
        settled.unite_synonyms(survey);
    }
    settled
}

impl<'t> Settled<'t> {
    /// Returns the labels of `servers`, best first.
    fn rivals(&self, survey: &Survey<'t>, servers: &[usize]) -> Vec<Rival<'t>> {
        let mut rivals: BTreeMap<&str, Rival<'t>> = BTreeMap::new();
        for number in servers {
            let Some(&claim) = self.claims.get(number) else { continue };
            let new = Rival { claim, servers: Vec::new(), names: BTreeSet::new() };
            let rival = rivals.entry(&claim.token.key).or_insert(new);
            rival.claim.rank = rival.claim.rank.max(claim.rank);
            rival.servers.push(*number);
            let names =
                survey.servers.get(*number).and_then(|own| own.labelled_by.get(&claim.token.key));
            rival.names.extend(names.into_iter().flatten());
        }
        let mut rivals: Vec<Rival<'t>> = rivals.into_values().collect();
        rivals.sort_by_key(|own| {
            Reverse((own.claim.rank, own.claim.token.is_strong(), own.names.len()))
        });
        rivals
    }

    /// Gives the best label to its rivals. Unless `is_one_site` is set, only labels of the same city are replaced.
    fn choose(&mut self, network: Prefix, rivals: &[Rival<'t>], is_one_site: bool) {
        let Some((best, others)) = rivals.split_first().filter(|_| rivals.len() <= RIVALS_MAX)
        else {
            return;
        };
        // If one steered name uses two labels in the network, these labels stand for different sites.
        let is_contrasted = |own: &Rival<'t>| {
            let mut peers = rivals.iter().filter(|other| other.claim.rank == best.claim.rank);
            (own.claim.rank > Rank::Loose || best.claim.rank == Rank::Loose)
                && peers
                    .any(|other| !std::ptr::eq(own, other) && !own.names.is_disjoint(&other.names))
        };
        if others.iter().any(is_contrasted) {
            return;
        }
        for rival in others {
            let (old, new) = (rival.claim.token, best.claim.token);
            let is_other_area = old.area().zip(new.area()).is_some_and(|(a, b)| a != b);
            let is_conflict = is_other_area || (old.is_strong() && new.is_strong());
            let is_same_city = old.agrees_with(new);
            let is_guess = rival.claim.rank == best.claim.rank && !is_same_city;
            let is_data_centre = old.kind == TokenKind::Declared && rival.claim.rank == Rank::Site;
            if !(is_conflict && (is_same_city || (is_one_site && !is_data_centre))) {
                continue;
            }
            self.claims.extend(rival.servers.iter().map(|number| (*number, best.claim)));
            if is_guess {
                let text = format!(
                    "its label is {}, but it is assumed to be in {}, like other servers of {network}",
                    old.text, new.text
                );
                self.doubts.extend(rival.servers.iter().map(|number| (*number, text.clone())));
            }
        }
    }

    /// Replaces a label that has lost on the addresses of one family on their twins too.
    fn pass_to_twins(&mut self, survey: &Survey<'t>, is_ipv6: bool) {
        let family = |number: &usize| {
            Some(network(&survey.servers.get(*number)?.target)?.address().is_ipv6())
        };
        for group in &survey.groups {
            let mut own = group.iter().filter(|number| family(number) == Some(is_ipv6));
            let Some(first) = own.next() else { continue };
            let (Some(server), Some(&new)) = (survey.servers.get(*first), self.claims.get(first))
            else {
                continue;
            };
            if !own
                .all(|n| self.claims.get(n).is_some_and(|other| other.token.key == new.token.key))
            {
                continue;
            }
            for twin in group.iter().filter(|number| family(number) == Some(!is_ipv6)) {
                if let Some(old) = self.claims.get_mut(twin)
                    && old.rank <= new.rank
                    && server.labelled_by.contains_key(&old.token.key)
                {
                    *old = new;
                }
            }
        }
    }

    /// Replaces a data centre that has lost against its synonym on all its servers.
    fn unite_synonyms(&mut self, survey: &Survey<'t>) {
        let mut synonyms: BTreeMap<&str, &'t Token> = BTreeMap::new();
        for (number, claim) in self.claims.iter().filter(|(_, own)| own.token.is_strong()) {
            let kept: &'t Token = claim.token;
            for (lost, _) in
                survey.servers.get(*number).into_iter().flat_map(|own| own.votes.values())
            {
                if lost.is_strong() && lost.key != kept.key && lost.is_synonym_of(kept) {
                    // Two networks can prefer different synonyms, so the first choice applies.
                    let chosen = *synonyms.entry(kept.key.as_str()).or_insert(kept);
                    synonyms.entry(lost.key.as_str()).or_insert(chosen);
                }
            }
        }
        for claim in self.claims.values_mut() {
            claim.token = synonyms.get(claim.token.key.as_str()).copied().unwrap_or(claim.token);
        }
    }
}
