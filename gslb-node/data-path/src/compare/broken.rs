//! Finds the CNAME loops and missing targets of one configuration, for checking a file without a cluster.

use super::answers::{Answers, Failure};
use super::targets::is_missing;
use super::view::{Found, View};
use gslb_model::limits::DIAGNOSTICS_MAX;
use gslb_model::record::rtype;
use gslb_model::zone::type_mnemonic;
use gslb_model::{Config, DnsName, Fault, RecordRef};
use gslb_state::State;
use gslb_state::records::target_of;
use std::sync::Arc;

/// Returns a warning for each CNAME, MX, NS or SRV record whose target does not work in the configuration's own zones.
/// If `only` is set, checks the records of that zone. Targets in secondary zones are assumed to work.
pub fn broken_targets(config: &Arc<Config>, only: Option<&DnsName>) -> Vec<Fault> {
    let mut state = State::default().with_config(Arc::clone(config));
    state.assume_leaders(None);
    let view = View::new(&state);
    let zones = config.zones.values().filter(|zone| !zone.is_secondary());
    let zones = zones.filter(|zone| only.is_none_or(|apex| *apex == zone.name));
    let records = zones.flat_map(|zone| zone.records.iter().map(move |record| (zone, record)));
    let warnings = records.filter_map(|(zone, record)| {
        let message = problem(&view, &zone.name, record)?;
        let (owner, mnemonic) = (record.owner_name(), type_mnemonic(record.rtype));
        Some(Fault::new(format!("zones[{}].{owner} {mnemonic}", zone.name), message))
    });
    warnings.take(DIAGNOSTICS_MAX).collect()
}

/// Describes why the target of a record in the zone `apex` does not work. Returns `None` if it works or may work.
fn problem(view: &View<'_>, apex: &DnsName, record: RecordRef<'_>) -> Option<String> {
    let target = DnsName::from_wire(target_of(record.rtype, record.rdata)?).ok()?;
    let owner = record.owner_name();
    // Other checks report records that a delegation hides, and missing glue.
    let is_checked = match view.lookup(&owner).found {
        Found::Owner(zone, _) => zone.zone.name == *apex,
        Found::Delegated(_) => record.rtype == rtype::NS && !target.is_in(&owner),
        _ => false,
    };
    // The target of an ACME challenge exists only while a certificate is issued.
    let is_challenge = owner.wire().starts_with(b"\x0f_acme-challenge");
    if !is_checked || is_challenge || target.depth() == 0 {
        return None;
    }
    if record.rtype == rtype::CNAME {
        let failures = Answers::of(view, &owner).failures;
        return failures.into_iter().find_map(|(failure, at)| match failure {
            Failure::Loop => Some(format!("the alias ends in a CNAME loop at \"{at}\"")),
            Failure::Missing => Some(format!("the target \"{at}\" does not exist")),
            Failure::Servfail | Failure::Empty => None,
        });
    }
    // A secondary zone has no records until the cluster transfers it.
    let is_unknown = || {
        Answers::of(view, &target).failures.iter().any(|(failure, _)| *failure == Failure::Servfail)
    };
    (is_missing(view, &target, &owner) && !is_unknown())
        .then(|| format!("the target \"{target}\" has no address"))
}
