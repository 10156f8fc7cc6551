//! Splits the sites of a name into several regions, where one region cannot give the answers of the source.

use super::merge::{Plan, Slot, Source};
use super::shape::{Home, Member};
use gslb_model::record::rtype;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of attempts to rejoin regions of one name.
const ATTEMPTS_MAX: usize = 64;
/// Maximum number of members times clients that these attempts evaluate in total.
const WORK_MAX: usize = 200_000;

/// Returns the best plan with split sites, or `whole` if no split is better.
pub(super) fn plan(source: &Source<'_>, whole: Plan) -> Plan {
    let (mut best, mut assignment) = (whole, None);
    for candidate in candidates(source) {
        let plan = source.plan(&candidate);
        if plan.cost() < best.cost() {
            (best, assignment) = (plan, Some(candidate));
        }
        if best.cost() == 0 {
            break;
        }
    }
    match assignment {
        Some(assignment) => rejoin(source, best, assignment),
        None => best,
    }
}

/// Returns the assignments to try. Only the last one puts a server into several regions.
fn candidates(source: &Source<'_>) -> [Vec<Slot>; 4] {
    let (members, classes) = (&source.shape.members, classes(source));
    // A server that the source lists at several locations stays at its home if possible.
    let mut places = BTreeMap::new();
    for member in members {
        let place = places.entry(member.server).or_insert(member.place);
        if member.place == member.home.place {
            *place = member.place;
        }
    }
    let slot = |member: &Member, number, place| Slot {
        home: member.home,
        is_elsewhere: place != member.home.place,
        number,
        place,
    };
    let class = |member: &Member| classes.get(&member.server).copied().unwrap_or(0);
    let by_server = |number: &dyn Fn(&Member) -> usize| {
        let place = |member: &Member| places.get(&member.server).copied().unwrap_or(member.place);
        members.iter().map(|member| slot(member, number(member), place(member))).collect()
    };
    let family = |member: &Member| usize::from(member.rtype == rtype::AAAA);
    let mut groups = BTreeMap::new();
    let by_group = members.iter().map(|member| {
        let number = class(member) * members.len() + member.endpoint;
        slot(member, *groups.entry((member.home, &member.group)).or_insert(number), member.place)
    });
    [
        by_server(&class),
        by_server(&family),
        by_server(&|member| 2 * class(member) + family(member)),
        by_group.collect(),
    ]
}

/// Numbers the servers of each home and family, most preferred first. Servers that all clients get in the same tier and
/// the same answer have the same number.
fn classes(source: &Source<'_>) -> BTreeMap<usize, usize> {
    let is_single =
        source.preferences.iter().flat_map(|p| &p.tiers).all(|t| t.answers.len() == t.shares.len());
    let mut signatures: BTreeMap<usize, Vec<[usize; 3]>> = BTreeMap::new();
    for (client, preference) in source.preferences.iter().enumerate() {
        for (depth, tier) in preference.tiers.iter().enumerate().take(preference.reach) {
            for (number, answer) in tier.answers.iter().enumerate().filter(|_| !tier.is_unlisted) {
                let entry = [depth, client, if is_single { 0 } else { number }];
                answer.iter().for_each(|server| signatures.entry(*server).or_default().push(entry));
            }
        }
    }
    let mut homes: BTreeMap<(Home, u16), BTreeMap<_, Vec<usize>>> = BTreeMap::new();
    for member in source.shape.members.iter().filter(|member| member.endpoint == member.server) {
        let mut signature = signatures.remove(&member.server).unwrap_or_default();
        signature.sort_unstable();
        let key = (signature.is_empty(), signature, source.shape.records_of(&member.group));
        homes
            .entry((member.home, member.rtype))
            .or_default()
            .entry(key)
            .or_default()
            .push(member.server);
    }
    let numbered = homes.into_values().flat_map(|classes| classes.into_values().enumerate());
    numbered
        .flat_map(|(number, servers)| servers.into_iter().map(move |server| (server, number)))
        .collect()
}

/// Joins regions of the same site for as long as the answers get no worse.
fn rejoin(source: &Source<'_>, mut best: Plan, mut assignment: Vec<Slot>) -> Plan {
    let work = source.shape.members.len() * source.clients.len();
    let mut attempts = (WORK_MAX / work.max(1)).min(ATTEMPTS_MAX);
    let mut homes: BTreeMap<Home, BTreeSet<Slot>> = BTreeMap::new();
    for slot in &assignment {
        homes.entry(slot.home).or_default().insert(*slot);
    }
    let mut try_change = |change: &dyn Fn(Slot) -> Slot| {
        let changed: Vec<Slot> = assignment.iter().copied().map(change).collect();
        if changed == assignment || attempts == 0 {
            return changed == assignment;
        }
        attempts -= 1;
        let plan = source.plan(&changed);
        let is_accepted = plan.cost() <= best.cost();
        if is_accepted {
            (best, assignment) = (plan, changed);
        }
        is_accepted
    };
    homes.retain(|home, _| {
        !try_change(&|slot| if slot.home == *home { Slot::at(*home) } else { slot })
    });
    for slots in homes.into_values().filter(|slots| (3..=ATTEMPTS_MAX).contains(&slots.len())) {
        let mut kept: Vec<Slot> = Vec::new();
        for slot in slots {
            if !kept.iter().any(|into| try_change(&|own| if own == slot { *into } else { own })) {
                kept.push(slot);
            }
        }
    }
    best
}
