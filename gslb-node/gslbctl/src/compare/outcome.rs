//! Normalizes a DNS answer to the parts that matter to a client, so that different servers can be compared.

use crate::message::{Answer, Record, describe_empty_answer};
use gslb_data_path::wire::code::rtype;
use gslb_model::DnsName;
use std::collections::BTreeSet;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Outcome {
    /// The data of each record, or the reason why the answer has no records. Never empty.
    pub(super) items: BTreeSet<String>,
    /// The highest TTL of the records, in seconds. `None` if the answer has no records.
    pub(super) ttl: Option<u32>,
    pub(super) alias: Option<DnsName>,
}

impl Outcome {
    /// Builds the outcome from the records owned by `name`, or from all records of a referral. Other records are
    /// ignored, because servers differ in how far they follow CNAMEs.
    pub(super) fn from_answer(answer: &Answer, name: &DnsName) -> Self {
        let is_own = |record: &&Record| answer.is_referral || record.owner == *name;
        let records = answer.records.iter().filter(is_own);
        let item = |record: &Record| record.describe(answer.is_referral);
        let mut items: BTreeSet<String> = records.clone().map(item).collect();
        if items.is_empty() {
            items.insert(describe_empty_answer(answer.code));
        }
        let alias = records.clone().find(|record| record.rtype == rtype::CNAME);
        let alias = alias.and_then(|record| record.data.parse().ok());
        Self { items, ttl: records.map(|record| record.ttl).max(), alias }
    }
}
