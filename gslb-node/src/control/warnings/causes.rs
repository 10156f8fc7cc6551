//! Assigns each warning to the incident that explains it, so that `status` shows them as one block.

use crate::context::finding::{Finding, Subject};
use crate::incidents::grouping::{Incident, incidents_by_subject};
use gslb_api::NodeStatus;
use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use gslb_state::webhooks::Cause;
use std::collections::BTreeMap;

/// The incidents, indexed by the subjects that a finding can have.
pub(super) struct Causes<'a> {
    by_place: BTreeMap<(Option<&'a PoolId>, Option<&'a RegionId>), &'a Incident>,
    /// The incident of the site at which a silent node runs, by the node's name.
    by_node: BTreeMap<&'a str, &'a Incident>,
}

impl<'a> Causes<'a> {
    pub(super) fn new(state: &State, nodes: &'a [NodeStatus], incidents: &'a [Incident]) -> Self {
        let mut by_node = BTreeMap::new();
        // The problems of a node that still reports have other causes than the failure of its site.
        for NodeStatus { node, .. } in nodes.iter().filter(|status| !status.heard) {
            let Some(site) = state.sites.get(&node.id) else { continue };
            if let Some(incident) = incidents.iter().find(|incident| is_at(state, incident, site)) {
                by_node.insert(node.name.as_str(), incident);
            }
        }
        Self { by_place: incidents_by_subject(incidents), by_node }
    }

    /// Returns the incident to which a warning belongs. A note belongs to none.
    pub(super) fn incident_of<'s>(&'s self, finding: &'s Finding) -> Option<&'s Incident> {
        if finding.is_note() {
            return None;
        }
        self.of_place(&finding.subject).or_else(|| self.of_nodes(&finding.subject.nodes))
    }

    /// Returns the incident in which the subject's pool fails in its region, or else that of the region's site.
    fn of_place<'s>(&'s self, subject: &'s Subject) -> Option<&'s Incident> {
        let (pool, region) = (subject.pool.as_ref(), subject.region.as_ref());
        if let Some(incident) = self.by_place.get(&(pool, region)).copied() {
            return Some(incident);
        }
        self.by_place.get(&(None, region)).copied().filter(|incident| incident.is_of_site())
    }

    /// Returns the incident of the site at which all of the nodes run.
    fn of_nodes(&self, names: &[String]) -> Option<&Incident> {
        let mut incidents = names.iter().map(|name| self.by_node.get(name.as_str()).copied());
        let first = incidents.next().flatten()?;
        let is_same = |other: Option<&Incident>| other.is_some_and(|it| it.cause == first.cause);
        incidents.all(is_same).then_some(first)
    }
}

/// Returns whether the cause of an incident is a region at a site of nodes.
fn is_at(state: &State, incident: &Incident, site: &str) -> bool {
    let Cause::Site(id) = &incident.cause else { return false };
    state.site_of_region(id) == site
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incidents::scene::Scene;
    use gslb_api::{NodeLine, WarningCode};
    use std::sync::Arc;

    #[test]
    fn warning_about_the_nodes_of_a_lost_site_joins_its_incident() {
        let mut scene = Scene::new(3);
        scene.fail(0..3, "fra");
        let nodes = [(1, "fra"), (2, "iad")].map(|(id, site)| {
            Arc::make_mut(&mut scene.0.sites).insert(id, site.to_owned());
            let node = NodeLine { id, name: format!("{site}-1"), ..NodeLine::default() };
            NodeStatus { node, heard: false, heard_ms_ago: None, report: None }
        });
        let incidents = scene.incidents();
        let causes = Causes::new(&scene.0, &nodes, &incidents);
        let incident_of = |finding: Finding| causes.incident_of(&finding).map(Incident::id);

        let warning = || Finding::warning(WarningCode::Node, "unreachable", "no contact");
        assert_eq!(incident_of(warning().node("fra-1")), Some(incidents[0].id()));
        assert_eq!(incident_of(warning().node("iad-1")), None);
        assert_eq!(incident_of(warning().nodes(["fra-1", "iad-1"])), None);
        assert_eq!(incident_of(warning()), None);

        let note = Finding::note(WarningCode::Node, "unreachable", "no contact");
        assert_eq!(incident_of(note.node("fra-1")), None);
    }
}
