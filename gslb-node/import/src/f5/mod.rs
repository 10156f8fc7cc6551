//! Imports F5 BIG-IP DNS (GTM) from `bigip_gtm.conf` or from the output of `tmsh list gtm`.
//!
//! The text is parsed into objects, which are indexed by kind and name. Each wide IP is then converted with its pools,
//! members and monitors. Topology records determine how pools and members are ranked for each client group.
//!
//! ```text
//! text -> tmsh: objects -> gtm: by kind and name -> wide_ip -> pool -> members with their monitor
//!                                                       +--------+---> topology, scores -> rankings
//! ```

mod gtm;
mod monitor;
mod pool;
mod probers;
mod rankings;
mod records;
mod scores;
mod tmsh;
mod topology;
mod wide_ip;

use crate::input::error_in;
use crate::{Draft, Input, Origin};
use gslb_model::Fault;
use gtm::Gtm;
use rankings::Ranking;
use std::collections::HashMap;
use std::rc::Rc;
use topology::Candidate;

pub(crate) fn read(input: &Input<'_>, draft: &mut Draft) -> Result<(), Fault> {
    let mut files = Vec::new();
    for file in input.texts(&["gtm.conf"])? {
        let parsed = tmsh::parse(&file.text);
        let objects = parsed.map_err(|error| file.error(Some(error.line), error.message))?;
        files.push((file.path, objects));
    }
    let gtm = Gtm::new(&files, draft);
    if gtm.wide_ips.is_empty() {
        let message = "no wide IP found: specify /config/bigip_gtm.conf and the bigip_gtm.conf of each partition, or the \
             output of `tmsh list gtm`";
        return Err(error_in(input.paths.first().map_or("", String::as_str), None, message));
    }
    let topology = topology::Topology::new(&gtm, draft);
    let (rankings, origin, status_codes) = Default::default();
    Reader { gtm: &gtm, topology, rankings, draft, origin, status_codes }.wide_ips();
    Ok(())
}

struct Reader<'r> {
    gtm: &'r Gtm<'r>,
    topology: topology::Topology<'r>,
    rankings: rankings::Rankings,
    draft: &'r mut Draft,
    /// Source position of the wide IP that is being read. Notes with this origin appear above the wide IP's name in the
    /// traffic file.
    origin: Origin,
    /// Cache of the HTTP status codes that each receive string matches. Many monitors share the same receive string.
    status_codes: HashMap<&'r str, Option<Vec<u16>>>,
}

impl<'r> Reader<'r> {
    fn guess(&mut self, text: impl Into<String>) {
        self.draft.guess(&self.origin, text);
    }

    fn left_out(&mut self, text: impl Into<String>) {
        self.draft.left_out(&self.origin, text);
    }

    fn harmless_left_out(&mut self, text: impl Into<String>) {
        self.draft.harmless_left_out(&self.origin, text);
    }

    /// Ranks pools or members by their topology scores.
    fn ranked_by_topology(&mut self, candidates: &[Candidate<'r>]) -> Rc<Ranking> {
        let scores: Vec<_> =
            candidates.iter().map(|candidate| self.topology.scores_of(candidate)).collect();
        self.rankings.scored(&scores, || self.topology.ranks(&scores))
    }
}

#[cfg(test)]
mod tests;
