//! Combines the findings of a comparison with recent queries.

use super::Comparison;
use super::answers::Answers;
use super::destinations::moved_shares;
use super::judge::Finding;
use super::view::View;
use crate::demand::{QueryRates, Tally};
use gslb_api::{AnswerChange, AnswerChanges, AnswerEffect};
use gslb_model::DnsName;
use gslb_model::record::rtype;
use gslb_model::zone::type_mnemonic;
use gslb_state::State;
use std::collections::BTreeSet;

/// Smallest share that does not round to 0 %.
const SHARE_MIN: f64 = 0.005;

/// The effects, worst first.
const ORDER: [AnswerEffect; 13] = [
    AnswerEffect::Servfail,
    AnswerEffect::Loop,
    AnswerEffect::TargetMissing,
    AnswerEffect::Removed,
    AnswerEffect::Hidden,
    AnswerEffect::Empty,
    AnswerEffect::Private,
    AnswerEffect::Dangling,
    AnswerEffect::Replaced,
    AnswerEffect::Changed,
    AnswerEffect::Standby,
    AnswerEffect::Added,
    AnswerEffect::Ttl,
];

/// The answers of one zone that receive queries. An answer is one type of one name.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ZoneUsage {
    /// The number of answers in use before the change.
    pub in_use: usize,
    /// The number of these answers that are lost, including those of removed names.
    pub lost: usize,
    /// The queries per second for the answers in use.
    pub queries: f64,
    /// The queries per second for the lost answers.
    pub lost_queries: f64,
}

impl Comparison {
    /// Like `with_rates`, but also predicts the shares of steered answers for the recent clients, and adds the names
    /// that keep their addresses in other proportions. Takes the states of [`super::compare_all_answers`].
    pub fn with_demand(&self, tally: &Tally, states: [&State; 2]) -> AnswerChanges {
        use AnswerEffect::{Added, Changed, Standby, Ttl};
        let (mut all, rates) = (self.clone(), tally.query_rates());
        let found = self.compared.as_ref().map(|names| moved_shares(states, names, tally));
        for (name, moved) in found.into_iter().flatten() {
            let findings = all.findings.entry(name.clone()).or_default();
            let is_new = |of| !findings.iter().any(|it| it.effect != Ttl && it.covers(of));
            let unlisted = moved.iter().filter(|(of, share)| *share >= SHARE_MIN && is_new(*of));
            let types = Vec::from_iter(unlisted.map(|(of, _)| *of));
            let is_all = types.len() == moved.len();
            let added = Finding { types, is_all, is_incidental: true, ..Finding::plain(Changed) };
            findings.extend(Some(added).filter(|it| !it.types.is_empty()));
            for finding in findings.iter_mut().filter(|it| it.sources.is_none()) {
                let own = moved.iter().filter(|(of, _)| finding.covers(*of));
                // Without queries for the name itself, the types count equally.
                let own = own.map(|(of, share)| (rates.rate(&name, *of).max(f64::EPSILON), share));
                let (queries, part) =
                    own.fold((0.0, 0.0), |sum, (rate, share)| (sum.0 + rate, sum.1 + rate * share));
                let is_moved =
                    matches!(finding.effect, Added | Standby) && part >= queries * SHARE_MIN;
                if queries > 0.0 && (finding.effect == Changed || is_moved) {
                    (finding.effect, finding.share) = (Changed, Some(part / queries));
                }
            }
        }
        all.with_rates(&rates)
    }

    /// Returns the changes with their query rates, worst first. Only static records get a share.
    pub fn with_rates(&self, rates: &QueryRates) -> AnswerChanges {
        let (mut changes, mut all) = (AnswerChanges::default(), Vec::new());
        for (name, findings) in &self.findings {
            let mut lost = 0.0;
            for finding in findings {
                let queries = finding.rate(name, rates);
                if finding.is_incidental && queries <= 0.0 {
                    continue;
                }
                let is_lost = finding.effect.is_loss() && queries > 0.0;
                lost += if is_lost { queries } else { 0.0 };
                changes.lost_in_use += usize::from(is_lost && !finding.is_removal);
                changes.removed_in_use += usize::from(is_lost && finding.is_removal);
                // The query rate alone orders the losses in use.
                let rank = ORDER.iter().position(|effect| *effect == finding.effect);
                all.push((rank.filter(|_| !is_lost), queries, name, finding));
            }
            if lost > 0.0 {
                let is_wider = findings.iter().any(|finding| !finding.dependents.is_empty());
                changes.lost_queries +=
                    if is_wider { lost } else { rates.name_rate(name).min(lost) };
            }
        }
        changes.total = all.len();
        all.sort_by(|a, b| a.0.cmp(&b.0).then(b.1.total_cmp(&a.1)));
        // Leave room for losses at other names, because a confirmed removal does not cover them.
        let mut room =
            AnswerChanges::LISTED_MAX - changes.lost_in_use.min(AnswerChanges::LISTED_MAX / 2);
        let listed = all.into_iter().filter(|(.., finding)| {
            let has_room = !finding.is_removal || room > 0;
            room -= usize::from(finding.is_removal && has_room);
            has_room
        });
        let listed = listed.take(AnswerChanges::LISTED_MAX);
        changes.worst = listed.map(|(_, queries, name, one)| one.describe(name, queries)).collect();
        changes
    }

    /// Counts the answers of a zone that are in use in the state `old`, and those that the change loses. This reads the
    /// whole zone.
    pub fn zone_usage(&self, old: &State, apex: &DnsName, rates: &QueryRates) -> ZoneUsage {
        let view = View::new(old);
        let changed = self.findings.range(apex..).map(|(name, _)| name);
        let changed = changed.take_while(|name| name.is_in(apex)).cloned();
        let names = view.names_at_and_below(apex).into_iter().chain(changed);
        let is_used = |name: &DnsName| {
            rates.name_rate(name) > 0.0 && view.apex_of(name).as_ref() == Some(apex)
        };
        let mut usage = ZoneUsage::default();
        for name in names.filter(is_used).collect::<BTreeSet<DnsName>>() {
            let answers = Answers::of(&view, &name);
            let losses = self.findings.get(&name).map(Vec::as_slice).unwrap_or_default();
            for record_type in answers.rrsets.keys() {
                let is_foreign = *record_type == rtype::CNAME || answers.may_have(*record_type);
                let queries = match is_foreign {
                    true => rates.name_rate(&name),
                    false => rates.rate(&name, *record_type),
                };
                let covers = |loss: &Finding| {
                    loss.effect.is_loss() && (is_foreign || loss.covers(*record_type))
                };
                if queries > 0.0 {
                    usage.in_use += 1;
                    usage.queries += queries;
                    if losses.iter().any(covers) {
                        usage.lost += 1;
                        usage.lost_queries += queries;
                    }
                }
            }
        }
        usage
    }
}

impl Finding {
    /// Returns the queries per second that the finding affects.
    pub(super) fn rate(&self, name: &DnsName, rates: &QueryRates) -> f64 {
        let of_sources =
            self.sources.as_ref().and_then(|(_, ranges)| rates.source_rate(name, ranges));
        let all = of_sources.unwrap_or_else(|| rates.name_rate(name));
        if self.types.is_empty() || self.affects_all_queries {
            return self.dependents.iter().fold(all, |sum, other| sum + rates.name_rate(other));
        }
        // Queries of unknown type count for each type, so the sum can exceed the rate of the name.
        self.types.iter().map(|record_type| rates.rate(name, *record_type)).sum::<f64>().min(all)
    }

    fn covers(&self, record_type: u16) -> bool {
        self.types.is_empty() || self.types.contains(&record_type)
    }

    pub(super) fn describe(&self, name: &DnsName, queries: f64) -> AnswerChange {
        let is_whole = self.share.is_some_and(|share| share >= 1.0 - SHARE_MIN);
        // "All answers" reads as addresses, so name the types if there are others, or if they become empty.
        let has_only_addresses = self.types.iter().all(|t| [rtype::A, rtype::AAAA].contains(t));
        let name_stays = matches!(self.effect, AnswerEffect::Empty | AnswerEffect::Hidden);
        let types =
            self.types.iter().filter(|_| name_stays || !(self.is_all && has_only_addresses));
        AnswerChange {
            name: name.to_string(),
            types: types.map(|record_type| type_mnemonic(*record_type)).collect(),
            effect: if is_whole { AnswerEffect::Replaced } else { self.effect.clone() },
            detail: self.detail.clone(),
            sources: self.sources.as_ref().map(|(prefix, _)| prefix.to_string()),
            is_removal: self.is_removal,
            queries,
            share: self.share.filter(|_| !is_whole),
        }
    }
}
