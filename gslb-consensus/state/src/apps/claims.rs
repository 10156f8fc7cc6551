//! Checks the new names of a caller who is limited to apps.

use crate::command::PutConfig;
use crate::history::RevertTarget;
use crate::{Grant, State};
use gslb_model::apps::describe_owner;
use gslb_model::record::rtype;
use gslb_model::{AppId, DnsName, differing};
use std::iter::successors;

impl Grant {
    /// Returns whether a `--name` pattern matches. `*.shop.example` matches every name below `shop.example`.
    fn may_claim(&self, name: &DnsName) -> bool {
        self.names.iter().any(|pattern| match pattern.parent().filter(|_| pattern.is_wildcard()) {
            Some(parent) => name.is_in(&parent) && *name != parent,
            None => name == pattern,
        })
    }
}

impl State {
    /// Returns why a caller may not add one of the steered names that are new in `put`, or `None` if it may add all.
    pub(super) fn claim_refusal(
        &self,
        actor: &str,
        grant: &Grant,
        put: &PutConfig,
    ) -> Option<String> {
        let is_own_undo = matches!(put.past, Some(RevertTarget::Undo(at))
            if self.applied.at(at).is_some_and(|applied| applied.actor == actor));
        let (app, old) = (put.app()?, &self.config.names);
        let mut added =
            differing(old, &put.config.names).into_iter().filter(|name| !old.contains_key(*name));
        added.find_map(|name| {
            if !(is_own_undo || grant.may_claim(name)) {
                return Some(format!("the new name {name} matches none of its --name patterns"));
            }
            let hidden = self.hidden_by(name, app)?;
            Some(format!(
                "the new name {name} would hide {hidden}; an operator without limits can apply it"
            ))
        })
    }

    /// Describes the data of another owner that a new steered name would replace, if any.
    fn hidden_by(&self, name: &DnsName, app: &AppId) -> Option<String> {
        let declared = self.config.zone_of(name)?;
        let transferred = self.served_secondary_zone(&declared.name);
        let zone = self.served_zone(transferred.as_ref().unwrap_or(declared));
        // Addresses in the main file are a validation error. Dynamic and transferred records would be replaced silently,
        // and so would records of any type once the name answers with a CNAME.
        let records = zone.records_of(name);
        let is_replaced =
            |rtype: u16| declared.is_secondary() && rtype != rtype::SOA && rtype != rtype::NS;
        let is_dynamic = self.dynamic_records.get(&(declared.name.clone(), name.clone())).is_some();
        if is_dynamic || records.iter().any(|record| is_replaced(record.rtype)) {
            return Some("dynamic or transferred records".to_owned());
        }
        // A wildcard stops matching a name, and the names below it, once that name exists (RFC 4592 2.2.2).
        let exists = |name: &DnsName| zone.all_at_and_below(name).next().is_some();
        let encloser = successors(Some(name.clone()), DnsName::parent).find(exists)?;
        let wildcard = encloser.wildcard_below().filter(|it| encloser != *name && exists(it))?;
        let owner = self.apps.owners.names.get(&wildcard);
        (owner != Some(app))
            .then(|| format!("a part of {wildcard}, which belongs to {}", describe_owner(owner)))
    }
}
