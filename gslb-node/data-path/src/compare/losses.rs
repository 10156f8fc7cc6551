//! Records the answers in use that a change loses, and checks later whether these answers are back.

use super::Comparison;
use super::answers::{ADDRESSES, Answers};
use super::judge::Finding;
use super::name_servers::server_hosts;
use super::targets::{is_missing, targets};
use super::view::View;
use crate::demand::QueryRates;
use gslb_api::{AnswerChanges, AnswerEffect};
use gslb_model::DnsName;
use gslb_model::record::rtype;
use gslb_state::State;
use gslb_state::safety::{LossCause, LostAnswer, LostAnswers};

impl Comparison {
    /// Returns the losses of answers in use, most queried first. `old` is the first of the compared states. `include`
    /// selects the losses by whether the name itself is removed.
    pub fn lost_answers(
        &self,
        old: &State,
        rates: &QueryRates,
        include: impl Fn(bool) -> bool,
    ) -> LostAnswers {
        let mut all = Vec::new();
        for (name, findings) in &self.findings {
            // A record has no sources, so the return of such an answer could not be detected.
            let losses = findings.iter().filter(|one| {
                one.effect.is_loss() && one.sources.is_none() && include(one.is_removal)
            });
            let rated = losses.map(|finding| (finding.rate(name, rates), name, finding));
            all.extend(rated.filter(|(queries, ..)| *queries > 0.0));
        }
        all.sort_by(|a, b| b.0.total_cmp(&a.0));
        let unlisted = all.len().saturating_sub(AnswerChanges::LISTED_MAX) as u64;
        let view = View::new(old);
        let record = |(queries, name, finding): (f64, &DnsName, &Finding)| LostAnswer {
            name: name.clone(),
            types: finding.types_in_use(name, &Answers::of(&view, name), rates),
            cause: match (&finding.cause, &finding.effect) {
                (Some(cause), _) => cause.clone(),
                (None, AnswerEffect::Private) => LossCause::Private,
                (None, AnswerEffect::Hidden) => LossCause::Hidden,
                _ => LossCause::Unanswered,
            },
            description: finding.describe(name, queries).to_string(),
        };
        let listed = all.into_iter().take(AnswerChanges::LISTED_MAX).map(record).collect();
        LostAnswers { listed, unlisted }
    }
}

impl Finding {
    /// Returns the affected types that had records in the cluster's zones and received queries.
    fn types_in_use(&self, name: &DnsName, old: &Answers, rates: &QueryRates) -> Vec<u16> {
        let affected = match self.types.is_empty() {
            true => old.rrsets.keys().copied().filter(|t| *t != rtype::CNAME).collect(),
            false => self.types.clone(),
        };
        let is_used = |t: &u16| self.affects_all_queries || rates.rate(name, *t) > 0.0;
        affected.into_iter().filter(is_used).collect()
    }
}

/// Returns those of `answers` that clients still do not get in `state`.
pub fn still_lost<'a>(state: &State, answers: &'a [LostAnswer]) -> Vec<&'a LostAnswer> {
    let view = View::new(state);
    answers.iter().filter(|lost| !is_back(&view, lost)).collect()
}

/// Returns whether the cluster answers for a name itself, even if that answer is a CNAME without a target.
pub fn has_records(state: &State, name: &DnsName) -> bool {
    View::new(state).lookup(name).is_answered()
}

fn is_back(view: &View<'_>, LostAnswer { name, types, cause, .. }: &LostAnswer) -> bool {
    if let LossCause::NameServers(nodes) = cause {
        return server_hosts(view, name).iter().any(|host| nodes.contains(&host.to_string()));
    }
    let answers = Answers::of(view, name);
    let is_delegated = *cause == LossCause::Hidden && !answers.delegated.is_empty();
    let was_private = *cause == LossCause::Private;
    let was_reserved = *cause == LossCause::Reserved;
    let is_usable = |record_type: &u16| match answers.get(*record_type) {
        // A private address may have been added in a family that had no records. Its removal is then a repair.
        None => was_private || was_reserved || answers.may_have(*record_type),
        Some(rrset) if was_private => !rrset.data.serves_private(),
        Some(rrset) if *cause == LossCause::Fenced && rrset.data.fenced.cuts_off_clients() => false,
        Some(rrset) if was_reserved => rrset.data.reserved().is_none(),
        Some(rrset)
            if *cause == LossCause::NoService && targets(*record_type, rrset).next().is_none() =>
        {
            false
        }
        Some(rrset) => {
            rrset.data.outage.is_none()
                && (answers.hosts.missing.is_empty() || !ADDRESSES.contains(record_type))
                && !targets(*record_type, rrset).any(|host| is_missing(view, &host, name))
        }
    };
    answers.works() && answers.failures.is_empty() && !is_delegated && types.iter().all(is_usable)
}
