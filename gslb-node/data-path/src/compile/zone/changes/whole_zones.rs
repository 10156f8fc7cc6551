//! Recompiles whole zones into the overlay of changed names. This happens after a zone's first transfer, when the zone
//! expires, and when SOA fields other than the serial change.

use crate::compile::names::{Names, NamesBuilder};
use crate::compile::zone::build::{self, Job};
use crate::compile::zone::inputs::Inputs;
use crate::compile::zone::steered_ids::SteeredIds;
use crate::compile::zone::tree::Tree;
use crate::compile::zone::zone_compiler::add_failing;
use gslb_model::DnsName;

/// Returns `names` with the zones at `apexes` recompiled from `new`. These zones must have no dynamic records.
///
/// Each zone is compiled without its parent, so the caller has to compile the [`linked_apexes`] again. Returns `None` if
/// the zones are too large for the overlay, or cannot be compiled.
pub(super) fn replace(
    names: &Names,
    apexes: &[&DnsName],
    old: &Inputs,
    new: &Inputs,
    ids: &SteeredIds,
) -> Option<Names> {
    let mut size = 0;
    for apex in apexes {
        size += old.records(apex)?.records.len().max(new.records(apex)?.records.len());
        size += new.config.steered_names_in(apex).count() + new.zones_below(apex).count();
        if size > names.overlay_limit() {
            return None;
        }
    }
    let mut builder = NamesBuilder::over(names);
    for apex in apexes {
        builder.remove_soa(apex.wire());
        if old.is_answered(apex) {
            with_job(old, apex, ids, |job| remove_names(job, &mut builder))?;
        }
        match new.signing(new.records(apex)?).failure() {
            Some(failure) => add_failing(apex.wire(), failure, &mut builder).ok()?,
            None => with_job(new, apex, ids, |job| build::compile(&[job], &mut builder).ok())?,
        }
    }
    builder.finish_over(names).ok()
}

/// Returns the zone apexes whose DS answers depend on the zone `apex`. These are the apexes of all zones below it, and
/// `apex` itself if a parent zone is served.
pub(super) fn linked_apexes<'i>(
    inputs: &'i Inputs,
    apex: &'i DnsName,
) -> impl Iterator<Item = &'i DnsName> {
    let has_parent = apex.parent().is_some_and(|above| inputs.config.zone_of(&above).is_some());
    has_parent.then_some(apex).into_iter().chain(inputs.zones_below(apex))
}

/// Calls `work` with the compiler's input for the whole zone `apex`.
fn with_job(
    inputs: &Inputs,
    apex: &DnsName,
    ids: &SteeredIds,
    work: impl FnOnce(Job<'_>) -> Option<()>,
) -> Option<()> {
    let (config, zone) = (&inputs.config, inputs.zone(apex)?);
    let steered = config.steered_names_in(apex).filter_map(|name| ids.get(&name.name));
    let source = zone.source(zone.served.zone.records.iter(), steered.collect());
    let is_child = |below: &&DnsName| {
        let parent = below.parent().and_then(|above| config.zone_of(&above));
        parent.is_some_and(|parent| parent.name == *apex)
    };
    let children = inputs.zones_below(apex).filter(is_child).map(DnsName::wire).collect();
    work(Job { source: &source, children, part: None })
}

/// Removes every name that compiling `job` has added.
fn remove_names(job: Job<'_>, builder: &mut NamesBuilder) -> Option<()> {
    let tree = Tree::new(job.source, &job.children).ok()?;
    for node in tree.nodes.iter().filter(|node| !node.occluded) {
        builder.remove(node.owner);
        if tree.dname(node).is_some() {
            builder.remove(&[b"\x01*", node.owner].concat());
        }
    }
    Some(())
}
