//! Checks that the targets of MX, NS and SRV records have addresses.

use super::answers::{ADDRESSES, Answers, Rrset};
use super::view::{Found, View, records_of};
use gslb_model::DnsName;
use gslb_model::record::rtype;
use gslb_state::records::target_of;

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
