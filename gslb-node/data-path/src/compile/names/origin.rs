//! Finds the zone and the name that answer a query, for query statistics.

use super::lookup::Names;
use super::record::{Kind, NONE};
use super::slot::{Redirect, Slot, SteeredId};
use crate::wire::name;
use crate::wire::question::Question;
use crate::wire::records::request;
use gslb_model::DnsName;

/// The part of the name table that answers a query. All names are in wire format.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Origin<'n> {
    pub apex: &'n [u8],
    /// The query name if it exists, and otherwise its closest encloser.
    pub encloser: &'n [u8],
    pub owner: Owner<'n>,
    /// The steered name at the end of the CNAME chain, if the answer is such a chain.
    pub alias_of: Option<SteeredId>,
}

/// The name whose records answer a query.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Owner<'n> {
    /// The query name exists.
    QueryName,
    /// This wildcard, zone cut or DNAME owner answers for the query name.
    Covering(&'n [u8]),
    /// The query name is below the apex of a zone that is not served.
    FailedZone,
    /// The query name does not exist.
    Missing,
}

impl Names {
    /// Returns the origin of the answer to a query, or `None` if the name is outside all zones.
    pub fn origin(&self, query_name: &DnsName, qtype: u16) -> Option<Origin<'_>> {
        let mut lower = [0; 256];
        let question = Question::read(&request(0, 0, query_name, qtype), self.seed, &mut lower)?;
        let exact = self.probe(&lower, &question);
        let record = exact.or_else(|| self.encloser(&lower, &question))?;
        let (encloser, slot) = (record.name()?, self.find(&lower, &question)?);
        let redirect = if let Slot::Redirect(id) = slot { self.redirect(id) } else { None };
        let owner = match redirect {
            _ if exact.is_some() => Owner::QueryName,
            _ if [Slot::NO_KEY, Slot::NO_RECORDS].contains(&slot) => Owner::FailedZone,
            Some(Redirect::Below(_)) => Owner::Covering(encloser),
            _ if record.kind == Kind::Cut => Owner::Covering(encloser),
            _ if record.wildcard == NONE => Owner::Missing,
            _ => Owner::Covering(self.name_at(record.wildcard)?),
        };
        let alias_of = match redirect {
            Some(Redirect::Alias(alias)) => Some(alias.to),
            Some(Redirect::Below(_)) | None => None,
        };
        let is_in_zone = |ancestor: &&[u8]| {
            let found = self.offset_of(ancestor).and_then(|at| self.record(at));
            found.is_some_and(|found| found.zone == record.zone)
        };
        let apex = name::ancestry(encloser).take_while(is_in_zone).last()?;
        Some(Origin { apex, encloser, owner, alias_of })
    }
}
