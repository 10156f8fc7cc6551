//! Checks the changes that switch a name with manual failback, or that let other pools switch it.

use super::Case;
use crate::context::finding::Finding;
use crate::context::text::without_dot;
use gslb_model::text::abbreviated_list;
use gslb_model::{Pool, RegionId, SteeredName};
use gslb_state::command::Switchover;
use gslb_state::safety::{Risk, Rule};
use gslb_state::traffic::{Inheritance, SiteRole};
use gslb_state::{Command, RefusalCode, Reply, State};
use std::sync::Arc;

const LISTED_POOLS_MAX: usize = 3;

pub(super) fn check(case: &mut Case) {
    let before = Arc::clone(&case.before);
    if let Some(problem) = forced_switches(case) {
        case.flag_by_rule(&Rule::ProtectRegions, Risk::SwitchesSite, problem, "");
    }
    let inherited = inherited_sites(case).unwrap_or_default();
    case.add_notes(inherited);
    let Some((region, mut pools)) = destination(&before, case) else { return };
    pools.retain(|pool| !before.site(pool, &region).is_eligible());
    if pools.is_empty() {
        return;
    } else if matches!(&case.command, Command::Resume(it) if it.as_standby) {
        let note = format!(
            "{region} takes over automatically only once it is in service and passes its probes, even if it is forced up"
        );
        return case.add_note(Finding::reply(note));
    }
    let problem = format!(
        "region {region} fails its probes in {} {}, so its clients may get failed endpoints. Unless the probes pass \
         by then, it fails over again when it is no longer forced up or frozen",
        if pools.len() == 1 { "pool" } else { "pools" },
        abbreviated_list(pools.iter().map(|it| &it.id), LISTED_POOLS_MAX)
    );
    // With `force up`, an operator has already declared the check wrong.
    let is_vouched_for = |pool: &&Pool| {
        let mut endpoints = before.endpoints_behind(pool, &region).into_iter();
        !before.may_have_stale_sites(&pool.id)
            && endpoints.any(|(pool, it)| before.is_forced_up(pool, it))
    };
    let is_permitted =
        matches!(case.command, Command::Resume(_)) && pools.iter().all(is_vouched_for);
    match is_permitted || case.accepts(Risk::FailingEndpoints) {
        true => case.add_note(Finding::reply(problem)),
        false => case.flag(Risk::FailingEndpoints, problem),
    }
}

/// Describes the new names with `single_site` that continue an earlier name in another pool.
fn inherited_sites(case: &Case) -> Option<Vec<Finding>> {
    let (before, after) = (&case.before, case.after.as_ref().filter(|_| case.put().is_some())?);
    let (mut starts, mut copies) = (Vec::new(), Vec::new());
    for (name, Inheritance { origin, sites }) in before.inheritances(&after.config) {
        let steered = after.config.names.get(&name)?;
        if before.config.names.contains_key(&name) || before.is_single_site(&steered.pool) {
            continue;
        }
        let site = after.single_site(after.config.pools.get(&steered.pool)?)?;
        let is_first = after.config.manual_order(steered)?.regions().next() == Some(site);
        let is_copy = origin != name && after.config.names.contains_key(&origin);
        let [name, origin] = [&name, &origin].map(without_dot);
        if !is_first && sites.get(site).is_some_and(|it| it.role == SiteRole::Active) {
            starts.push(format!("{name} starts at {site}, the last active site of {origin}"));
        }
        copies.extend(is_copy.then(|| format!("{name} has the servers of {origin}")));
    }

    let mut notes = Vec::new();
    if !starts.is_empty() {
        notes.push(Finding::reply(abbreviated_list(&starts, LISTED_POOLS_MAX)));
    }
    if !copies.is_empty() {
        let copies = abbreviated_list(&copies, LISTED_POOLS_MAX);
        let problem = format!("{copies}, but another pool, so they switch separately");
        notes.push(Finding::reply(problem).advice("Give the names of one database the same pool"));
    }
    Some(notes)
}

/// Describes the names with `single_site` that an ordinary `force down` takes away from a working site.
fn forced_switches(case: &Case) -> Option<String> {
    let is_ordinary = !(case.is_emergency || case.is_urgent);
    let before = &case.before;
    let after = case.after.as_ref().filter(|_| is_ordinary && case.command.changes_overrides())?;
    let switches = before.config.names.values().filter(|it| it.single_site).filter_map(|name| {
        let pool = before.config.pools.get(&name.pool)?;
        let from = before.single_site(pool).filter(|it| !before.site(pool, it).has_failed())?;
        let to = after.single_site(pool).filter(|it| *it != from)?;
        Some(format!("{} from {from} to {to}", name.name.to_string().trim_end_matches('.')))
    });
    let switches = Vec::from_iter(switches);
    if switches.is_empty() {
        return None;
    }
    Some(format!(
        "this switches a working single site, and clear does not switch it back: {}. A drain leaves such names \
         in place",
        abbreviated_list(switches.iter(), LISTED_POOLS_MAX)
    ))
}

/// Refuses an apply that links a further pool to a name with `single_site`, unless the caller may switch that name. A
/// failure in that pool would switch the name.
pub(super) fn forbidden_link(case: &Case) -> Option<Reply> {
    case.put()?;
    let after = case.after.as_ref()?;
    let mut names = case.before.config.names.values().filter(|name| name.single_site);
    names.find_map(|name| forbidden_link_to(case, after, name))
}

/// Returns the refusal if `after` links a further pool to `name`, and the caller may not switch that name.
fn forbidden_link_to(case: &Case, after: &State, name: &SteeredName) -> Option<Reply> {
    let before = &case.before;
    let known = before.linked_pools(&name.pool).pools;
    let pool = &after.config.names.get(&name.name).filter(|next| next.single_site)?.pool;
    let mut linked = after.linked_pools(pool).pools.into_iter();
    let new =
        linked.find(|other| other.id != *pool && known.iter().all(|old| old.id != other.id))?;

    let actor = &case.operator.principal.name;
    let region = before.single_site(known.first()?)?.clone();
    let switch =
        Command::Switchover(Switchover { name: name.name.clone(), region, reason: String::new() });
    before.authorize(actor, &case.operator.principal.grant, &switch.into()).err()?;

    let message = format!(
        "this links pool {} to {}, which has single_site. A failure in that pool would switch the name, so \
         {actor} needs the rights for its switchover",
        new.id, name.name
    );
    Some(Reply::Refused { code: RefusalCode::Forbidden, message, faults: Default::default() })
}

/// Returns the region that a change makes active or readmits, and its pools. Returns `None` for other changes.
fn destination<'s>(before: &'s State, case: &Case) -> Option<(RegionId, Vec<&'s Pool>)> {
    let after = case.after.as_ref()?;
    match &case.command {
        Command::Resume(resume) => {
            let ended = before.awaiting_failback.keys().filter(|(pool, region)| {
                *region == resume.region && !after.awaits_failback(pool, region)
            });
            let pools = ended.filter_map(|(id, _)| Some(&**before.config.pools.get(id)?));
            Some((resume.region.clone(), pools.collect()))
        }
        Command::Switchover(switch) => {
            let name = before.config.names.get(&switch.name)?;
            Some((switch.region.clone(), before.linked_pools(&name.pool).pools))
        }
        _ => None,
    }
}
