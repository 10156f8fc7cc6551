//! The index from host names to the dynamic records that point to them. With it, the checks of one change need not
//! read all dynamic records.

use crate::SharedMap;
use gslb_model::DnsName;
use gslb_model::record::rtype;
use gslb_model::zone::Records;

/// The types for which [`target_of`] returns a host name.
const POINTER_TYPES: [u16; 4] = [rtype::CNAME, rtype::NS, rtype::MX, rtype::SRV];

/// Returns the host name that a record points to, in wire format, or `None` if its type has no target.
pub fn target_of(record_type: u16, rdata: &[u8]) -> Option<&[u8]> {
    match record_type {
        rtype::CNAME | rtype::NS => Some(rdata),
        rtype::MX => rdata.get(2..),
        rtype::SRV => rdata.get(6..),
        _ => None,
    }
}

/// A record with a target. The order of the fields keeps the records of one type and target together.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Pointer {
    rtype: u16,
    target: DnsName,
    zone: DnsName,
    owner: DnsName,
}

/// The dynamic CNAME, NS, MX and SRV records, by type and target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PointerIndex(SharedMap<Pointer, ()>);

impl PointerIndex {
    pub(super) fn insert(&mut self, zone: &DnsName, owner: &DnsName, records: &Records) {
        for pointer in pointers_of(zone, owner, records) {
            self.0.insert(pointer, ());
        }
    }

    pub(super) fn remove(&mut self, zone: &DnsName, owner: &DnsName, records: &Records) {
        for pointer in pointers_of(zone, owner, records) {
            self.0.remove(&pointer);
        }
    }

    /// Returns the owner of each NS record.
    pub fn delegated_names(&self) -> impl Iterator<Item = &DnsName> {
        self.0
            .skipping(|pointer| pointer.rtype < rtype::NS)
            .take_while(|(pointer, ())| pointer.rtype == rtype::NS)
            .map(|(pointer, ())| &pointer.owner)
    }

    /// Returns the owners of the records that point to `host`. A wildcard stands for all names below its parent.
    pub fn leading_to(&self, host: &DnsName) -> Vec<DnsName> {
        let parent = if host.is_wildcard() { host.parent() } else { None };
        let first = parent.as_ref().unwrap_or(host);

        let mut owners = Vec::new();
        for record_type in POINTER_TYPES {
            let following =
                self.0.skipping(|next| (next.rtype, &next.target) < (record_type, first));
            for (pointer, ()) in following {
                let is_in_range = match &parent {
                    Some(parent) => pointer.target.is_in(parent),
                    None => pointer.target == *host,
                };
                if pointer.rtype != record_type || !is_in_range {
                    break;
                }
                // A wildcard does not match its parent.
                if parent.as_ref() != Some(&pointer.target) {
                    owners.push(pointer.owner.clone());
                }
            }
        }
        owners
    }
}

fn pointers_of(
    zone: &DnsName,
    owner: &DnsName,
    records: &Records,
) -> impl Iterator<Item = Pointer> {
    records.iter().filter_map(move |record| {
        let target = DnsName::from_wire(target_of(record.rtype, record.rdata)?).ok()?;
        Some(Pointer { rtype: record.rtype, target, zone: zone.clone(), owner: owner.clone() })
    })
}

#[cfg(test)]
mod tests {
    use crate::bench::Bench;
    use crate::records::Edit;
    use crate::records::update_records::tests::{add, traffic_file, update};
    use crate::{Generation, State};

    fn leading_to(state: &State, host: &str) -> Vec<String> {
        let owners = state.dynamic_records.pointers().leading_to(&host.parse().unwrap());
        owners.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn index_follows_the_records_and_survives_a_snapshot() {
        let mut bench = Bench::new(Generation::NEWEST, 1, &traffic_file());
        bench.done(update(vec![
            add("api.a.example.", "CNAME", "Host.b.example."),
            add("post.a.example.", "MX", "10 host.b.example."),
            add("deep.a.example.", "CNAME", "below.host.b.example."),
            add("lab.a.example.", "NS", "ns.example.net."),
        ]));
        assert_eq!(
            leading_to(&bench.state, "host.b.example"),
            ["api.a.example.", "post.a.example."]
        );
        assert_eq!(leading_to(&bench.state, "*.host.b.example"), ["deep.a.example."]);
        let delegated = bench.state.dynamic_records.pointers().delegated_names();
        assert_eq!(Vec::from_iter(delegated.map(ToString::to_string)), ["lab.a.example."]);

        let name = "api.a.example.".parse().unwrap();
        bench.done(update(vec![
            Edit::Remove { name, rtype: None, data: None },
            add("post.a.example.", "TXT", "x"),
        ]));
        let restored = State::decode(&bench.state.encode()).unwrap();
        for state in [&bench.state, &restored] {
            assert_eq!(leading_to(state, "host.b.example"), ["post.a.example."]);
        }
    }
}
