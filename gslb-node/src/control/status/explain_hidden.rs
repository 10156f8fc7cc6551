//! Explains the answer for a name that a delegation or DNAME record of a secondary zone hides.

use super::explain::{alias_chain, record_line};
use gslb_api::{AnswerKind, DecidedBy, ExplainReply};
use gslb_model::DnsName;
use gslb_state::State;
use gslb_state::secondary_zones::OccluderKind;

/// Replaces the explanation of `name` if that name, or a name in its CNAME chain, is hidden. `state` must have the
/// configuration as it is served.
pub(super) fn replace_if_hidden(reply: &mut ExplainReply, state: &State, name: &DnsName) {
    let config = &state.config;
    let Some(zone) =
        config.zone_of(name).filter(|zone| state.secondary_zones.contains_key(&zone.name))
    else {
        return;
    };
    let is_own = |link: &DnsName| config.zone_of(link).is_some_and(|own| own.name == zone.name);
    let mut chain = alias_chain(config, name).take_while(is_own);
    let Some((by, hidden)) = chain.find_map(|link| Some((state.occluder_of(zone, &link)?, link)))
    else {
        return;
    };
    // The parent zone answers for the DS records at a zone cut.
    if reply.rtype == "DS" && hidden == by.owner {
        return;
    }
    let answer = match by.kind {
        _ if hidden != *name => "every client gets the CNAME, and its resolver follows that",
        OccluderKind::Delegation => "every client gets a referral to other name servers",
        OccluderKind::Dname => "every client gets a CNAME to the same name below the DNAME target",
    };
    let (apex, is_steered) = (&zone.name, config.names.contains_key(&hidden));
    let problem = match is_steered {
        true => format!(
            "the steered name {hidden} is hidden by {by} in secondary zone {apex}, and is not steered"
        ),
        false if hidden == by.owner => {
            format!("{hidden} is delegated in secondary zone {apex}, which hides its other records")
        }
        false => format!("{hidden} is hidden by {by} in secondary zone {apex}"),
    };
    reply.summary = match hidden == *name {
        true => format!("{problem}: {answer}"),
        false => format!("{name} is an alias (CNAME) of {hidden}; {problem}: {answer}"),
    };
    reply.records = by.records(zone).map(record_line).collect();
    (reply.kind, reply.decided_by) = (AnswerKind::Static, DecidedBy::Nobody);
    (reply.decision, reply.reasons) = (None, Vec::new());
    (reply.with_subnet, reply.from_own_address) = (None, None);
}
