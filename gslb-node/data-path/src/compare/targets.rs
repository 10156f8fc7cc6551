//! Checks that the targets of MX, NS and SRV records have addresses, and that an answer works in one state.

use super::answers::{ADDRESSES, Answers, Rrset};
use super::view::{Found, View, records_of, target_of};
use gslb_api::AnswerEffect;
use gslb_model::DnsName;
use gslb_model::record::rtype;
use gslb_state::State;

/// Returns whether a loss that a comparison has found still applies in `state`. `record_type` is `None` if the whole
/// name was lost.
pub fn is_lost(
    state: &State,
    name: &DnsName,
    record_type: Option<u16>,
    effect: &AnswerEffect,
) -> bool {
    let view = View::new(state);
    let answers = Answers::of(&view, name);
    let types: Vec<u16> = match record_type {
        Some(record_type) => vec![record_type],
        None => answers.rrsets.keys().copied().collect(),
    };
    let is_broken = |record_type: u16| {
        let Some(rrset) = answers.get(record_type) else { return !answers.may_have(record_type) };
        let is_address = ADDRESSES.contains(&record_type);
        match effect {
            AnswerEffect::Private => is_address && rrset.data.serves_private(),
            AnswerEffect::TargetMissing if is_address => !answers.hosts.missing.is_empty(),
            AnswerEffect::TargetMissing => {
                targets(record_type, rrset).any(|host| is_missing(&view, &host, name))
            }
            _ => rrset.data.outage.is_some(),
        }
    };
    !answers.failures.is_empty()
        || (*effect == AnswerEffect::Hidden && !answers.delegated.is_empty())
        || types.into_iter().any(is_broken)
}

/// Returns the targets of MX, NS or SRV records. The root means "no service" (RFC 7505, RFC 2782) and is skipped.
pub(super) fn targets(record_type: u16, rrset: &Rrset) -> impl Iterator<Item = DnsName> {
    let has_targets = [rtype::MX, rtype::NS, rtype::SRV].contains(&record_type);
    let all = rrset.data.all.iter().take_while(move |_| has_targets);
    let hosts =
        all.filter_map(move |rdata| DnsName::from_wire(target_of(record_type, rdata)?).ok());
    hosts.filter(|host| host.depth() > 0)
}

/// Returns whether a target of the records at `owner` belongs to the cluster's zones and has no address there.
pub(super) fn is_missing(view: &View<'_>, host: &DnsName, owner: &DnsName) -> bool {
    let lookup = view.lookup(host);
    match lookup.found {
        Found::Outside => false,
        // A name server below its own delegation needs glue (RFC 9471).
        Found::Delegated(zone) => {
            lookup.encloser == *owner
                && !records_of(zone, host).iter().any(|record| ADDRESSES.contains(&record.rtype))
        }
        _ => !Answers::of(view, host).has_address(),
    }
}
