//! The addresses and CNAME targets that an explained client gets.

use crate::show::explain::{answers_all, by_share, eligible, format_share, other_type, rotation};
use gslb_api::{ExplainReply, ExplainedRegion};
use gslb_data_path::wire::code::rcode;

pub(in crate::console) struct AddressRow<'r> {
    /// The region, or the fallback that replaces the pool.
    pub(in crate::console) source: String,
    pub(in crate::console) share: String,
    pub(in crate::console) targets: Vec<&'r str>,
    pub(in crate::console) rotation: Option<String>,
}

/// Returns one row for each source of addresses, largest share first.
pub(in crate::console) fn address_rows<'r>(reply: &'r ExplainReply) -> Vec<AddressRow<'r>> {
    let fails = reply.rcode == Some(rcode::name(rcode::SERVFAIL));
    let Some(decision) = reply.decision.as_ref().filter(|_| !fails) else { return Vec::new() };
    let whole = |source: &str, targets| AddressRow {
        source: source.to_owned(),
        share: "100.0 %".to_owned(),
        targets,
        rotation: None,
    };
    if let Some(sticky) = &decision.sticky {
        return vec![whole(&sticky.region, vec![sticky.target.as_str()])];
    }
    let rows_of = |regions: &'r [ExplainedRegion], suffix: &str, is_combined| -> Vec<_> {
        let row = |region: &'r ExplainedRegion| AddressRow {
            source: format!("{}{suffix}", region.id),
            share: format_share(region, is_combined),
            targets: eligible(region, &reply.rtype).map(|endpoint| &*endpoint.target).collect(),
            rotation: rotation(regions, region, &reply.rtype, decision.max_answers, is_combined),
        };
        by_share(regions).into_iter().map(row).collect()
    };
    let mut rows = rows_of(&decision.regions, "", answers_all(decision));
    if let Some(fallback) = &decision.fallback {
        rows.extend(rows_of(&fallback.regions, " (fallback)", false));
        let addresses = fallback.addresses.iter().map(String::as_str);
        let addresses = addresses.filter(|address| other_type(address, &reply.rtype).is_none());
        rows.push(whole("fallback", addresses.collect()));
    }
    rows.retain(|row| !row.targets.is_empty());
    rows
}
