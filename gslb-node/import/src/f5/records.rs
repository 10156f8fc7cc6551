//! Converts wide IPs of type MX and SRV to static records. The clients of these records fail over by priority.

use super::Reader;
use super::gtm::{Declared, base_name, short_name};
use super::tmsh::Block;
use gslb_model::DnsName;
use gslb_model::limits::TTL_DEFAULT;
use std::collections::BTreeSet;

/// The priority of an MX member whose configuration omits the field.
const MX_PRIORITY_DEFAULT: u32 = 10;

impl<'r> Reader<'r> {
    /// Adds one record for each enabled member of the pools of a wide IP. The zones must already be declared.
    pub(super) fn static_records(&mut self, wide_ip: &Declared<'r>) {
        let (mut records, mut ttls) = (BTreeSet::new(), BTreeSet::new());
        for (name, _) in wide_ip.body.block("pools").entries() {
            let name = short_name(name);
            let Some(pool) = self.gtm.pools.get(&(wide_ip.kind, name)).map(|pool| pool.body) else {
                self.left_out(format!("pool {name}: it is not in these files"));
                continue;
            };
            for (member, settings) in pool.block("members").entries() {
                let host = base_name(member);
                if pool.has("disabled") || settings.has("disabled") {
                    self.harmless_left_out(format!("member {host}: it or its pool is disabled"));
                } else if let Some(fields) = fields(wide_ip.kind, settings) {
                    records.insert(format!("{fields} {host}"));
                    ttls.insert(pool.number("ttl").unwrap_or(TTL_DEFAULT));
                } else {
                    self.left_out(format!("member {host}: it lacks its priority, weight or port; import the output of `tmsh list gtm all-properties`"));
                }
            }
        }
        let Some(ttl) = ttls.first().copied() else {
            return self.left_out("it has no pool with a member to answer with");
        };
        let names = [base_name(wide_ip.name)].into_iter().chain(wide_ip.body.words("aliases"));
        let owners: Vec<DnsName> = names.filter_map(|name| self.owner(name)).collect();
        for owner in owners {
            let Some(apex) = self.draft.zone_of(&owner) else {
                self.left_out(format!(
                    "the name {owner}: it is in no zone; specify its zone with --zone"
                ));
                continue;
            };
            for record in &records {
                self.draft.add_record_text(&self.origin, &apex, &owner, ttl, record);
            }
            self.guess(
                "it is now static: every answer lists all members, including those that are down",
            );
        }
    }
}

/// Returns the type of a member's record, and the fields that precede its host name.
fn fields(kind: &str, member: &Block) -> Option<String> {
    let priority = member.number("priority");
    Some(match kind {
        "mx" => format!("MX {}", priority.unwrap_or(MX_PRIORITY_DEFAULT)),
        _ => format!("SRV {} {} {}", priority?, member.number("weight")?, member.number("port")?),
    })
}
