//! Notes on a new configuration: problems that already exist, and runtime settings that stay or end.

use crate::control::admission::Case;
use gslb_api::shell::quoted;
use gslb_data_path::compile::Group;
use gslb_model::AppId;
use gslb_model::PoolId;
use gslb_model::check::idle_rules;
use gslb_model::document::ToleratedErrors;
use gslb_model::percent::format_per_mille;
use gslb_model::{Config, DnsName, Fault, Faults};
use gslb_model::{SteeredName, differing};
use gslb_state::OverrideTarget;
use gslb_state::command::PutConfig;
use gslb_state::history::RevertTarget;
use gslb_state::settings::{Setting, SettingTarget, SettingValue};
use gslb_state::{RuntimeWeight, Shift, State, WeightKey};
use gslb_state::{Split, format_weights};
use std::collections::BTreeSet;

/// Maximum number of notes of one kind.
const LISTED_MAX: usize = 20;

/// Turns diagnostics that the current configuration also has into notes, so that an existing problem does not block
/// unrelated changes. Fails if any diagnostic is new. With `only_own`, omits the notes on objects outside the file.
pub(super) fn existing_problem_notes(
    diagnostics: Vec<Fault>,
    current: &Config,
    only_own: bool,
) -> Result<Vec<String>, Faults> {
    if diagnostics.is_empty() {
        return Ok(Vec::new());
    }
    let existing = ToleratedErrors::from_config(current);
    let (known, new): (Vec<Fault>, _) =
        diagnostics.into_iter().partition(|diagnostic| existing.contains(diagnostic));
    let note = |Fault { path, message, .. }: &Fault| format!("{path}: {message}");
    Faults(new).or(known.iter().filter(|it| !only_own || it.line.is_some()).map(note).collect())
}

/// Returns the notes on a checked configuration that need the resulting state.
pub(super) fn resulting_notes(case: &Case) -> Vec<String> {
    let (Some(put), Some(after), before) = (case.put(), &case.after, &*case.before) else {
        return Vec::new();
    };
    [
        runtime_notes(before, after, put.app()),
        setting_notes(before, after, put),
        share_notes(before, after),
        leftover_notes(after, put.app()),
        if case.params.zone.is_none() { idle_rule_notes(after, put.app()) } else { Vec::new() },
    ]
    .concat()
}

/// Names the settings that new pools get, and the newer settings that an undo leaves in place.
fn setting_notes(before: &State, after: &State, put: &PutConfig) -> Vec<String> {
    let whole = |it: &Setting<'_>| Setting { target: it.whole_target(), ..it.clone() }.to_string();
    let known =
        BTreeSet::from_iter(before.settings().into_iter().map(|it| (it.target, it.changed)));
    let mut notes = BTreeSet::new();
    for setting in after
        .settings()
        .iter()
        .filter(|it| put.app().is_none_or(|app| it.target.concerns(app, after)))
    {
        let is_newer = |undone| undone < setting.changed && setting.changed < after.revision();
        if matches!(put.past, Some(RevertTarget::Undo(undone)) if is_newer(undone)) {
            notes.insert(format!(
                "{} is newer ({}), and stays in place",
                whole(setting),
                setting.changed
            ));
        } else if setting.origin.for_app.is_some()
            && !known.contains(&(setting.target.clone(), setting.changed))
        {
            notes.insert(format!("{} also covers {}", whole(setting), setting.target));
        } else if let SettingTarget::App(app, region) = &setting.target {
            let own = after
                .config
                .pools
                .values()
                .filter(|it| after.apps.owner_of_pool(&it.id) == Some(app));
            let new =
                own.filter(|it| it.reaches(region) && !before.config.pool_reaches(&it.id, region));
            notes.extend(new.map(|it| format!("{setting} also covers pool {}", it.id)));
        }
    }
    abbreviated(notes, "gslbctl overrides --all lists all settings")
}

fn abbreviated(notes: BTreeSet<String>, hint: &str) -> Vec<String> {
    let more = notes.len().saturating_sub(LISTED_MAX);
    notes
        .into_iter()
        .take(LISTED_MAX)
        .chain((more > 0).then(|| format!("and {more} more: {hint}")))
        .collect()
}

/// Describes the new shares of each name with several pools.
fn share_notes(before: &State, after: &State) -> Vec<String> {
    let describe = |state: &State, name: &SteeredName| {
        let groups = Group::all_of(name, false).map(|group| {
            let used = group.shares(state).into_iter().filter(|(_, share)| *share > 0.0);
            Vec::from_iter(used.map(|(pool, share)| {
                format!("{pool} {}", format_per_mille((share * 1e3).round() as u16))
            }))
            .join(", ")
        });
        Vec::from_iter(groups).join("; ")
    };
    let names =
        differing(&before.config.names, &after.config.names).into_iter().filter_map(|name| {
            let (old, new) = (before.config.names.get(name)?, after.config.names.get(name)?);
            let (was, is) = (!(old.pools.is_empty() && new.pools.is_empty()))
                .then(|| (describe(before, old), describe(after, new)))?;
            (was != is).then(|| format!("the pools of {name} get {is} (was {was})"))
        });
    abbreviated(names.collect(), "gslbctl names lists the pools")
}

/// Names the rules that cannot act in the pools of an app, or in any pool.
fn idle_rule_notes(state: &State, app: Option<&AppId>) -> Vec<String> {
    let is_own = |pool: &PoolId| app.is_none() || state.apps.owner_of_pool(pool) == app;
    let notes = idle_rules(&state.config, &|pool| state.weights_by_region(pool), &is_own);
    let lines = notes.iter().map(|Fault { path, message, .. }| format!("{path}: {message}"));
    abbreviated(lines.collect(), "gslbctl validate lists all rules without effect")
}

/// Lists the credentials and webhooks of a removed app.
fn leftover_notes(state: &State, app: Option<&AppId>) -> Vec<String> {
    let Some(app) = app.filter(|app| !state.apps.owners.has(app)) else { return Vec::new() };
    let note = |kind: &str, name: &str, command: &str| {
        format!("the {kind} {name} of app {app} remains: gslbctl {command}")
    };
    let tokens = state.access.tokens.iter().filter(|(_, it)| it.grant.apps.contains(app));
    let mut notes = Vec::from_iter(
        tokens.map(|(name, _)| note("token", name, &format!("token remove {name}"))),
    );
    let users = state
        .access
        .users
        .iter()
        .filter(|(_, it)| it.grant.iter().any(|grant| grant.apps.contains(app)));
    notes.extend(users.map(|(name, _)| note("user", name, "user list")));
    let rules = state
        .providers
        .values()
        .flat_map(|it| &it.rules)
        .filter(|(_, it)| it.grant.apps.contains(app));
    notes.extend(rules.map(|(name, _)| note("sign-in rule", name, "sso list")));
    let webhooks = state.webhooks.iter().filter(|(_, it)| it.app.as_ref() == Some(app));
    notes.extend(webhooks.map(|(name, _)| note("webhook", name, &format!("notify remove {name}"))));
    notes
}

/// Returns a note for each of an owner's runtime weights, splits and shifts that stays, and for each setting that ends.
pub(super) fn runtime_notes(state: &State, after: &State, owner: Option<&AppId>) -> Vec<String> {
    let (owners, next) = (&state.apps.owners, &after.config);
    let weights = state
        .weights
        .iter()
        .filter(|((pool, _), _)| pool.as_ref().is_none_or(|pool| owners.pools.get(pool) == owner));
    let weights = weights
        .filter(|((pool, region), _)| pool.as_ref().is_none_or(|it| next.pool_reaches(it, region)));
    let weights = weights.map(|(key, runtime)| weight_note(after, &key, runtime));
    let lost = state.settings_missing_in(after).into_iter().filter_map(|it| {
        match (&it.target, it.value) {
            (SettingTarget::Endpoints(OverrideTarget::Region(_)), SettingValue::Weight(_)) => None,
            (SettingTarget::Endpoints(target), _) if !target.exists(next) => {
                Some(format!("{it} ends, because {target} is no longer declared"))
            }
            (_, SettingValue::Drill { .. }) => Some(format!("{it} ends")),
            _ => None,
        }
    });
    let shifts = state.shifts.iter().filter(|(name, _)| owners.names.get(*name) == owner);
    let shifts = shifts.flat_map(|(name, all)| all.iter().map(move |it| (name, it)));
    let shifts = shifts.map(|(name, shift)| shift_note(after, owner, name, shift));
    let splits = state.splits.iter().filter(|(pool, _)| owners.pools.get(*pool) == owner);
    let splits =
        splits.flat_map(|(pool, all)| all.iter().map(|split| split_note(after, pool, split)));
    weights.chain(splits).chain(shifts).chain(lost).collect()
}

/// Describes whether a runtime weight stays or ends in the state `after`.
fn weight_note(after: &State, key: &WeightKey, runtime: &RuntimeWeight) -> String {
    let (pool, region) = key;
    let stays = after.weights.get(key).is_some();
    let flag = pool.as_ref().map_or_else(String::new, |pool| format!(" --pool {pool}"));
    let scope = pool.as_ref().map_or_else(String::new, |pool| format!(" in pool {pool}"));
    let RuntimeWeight { weight, actor, .. } = runtime;
    match after.config.regions.get(region).map(|region| region.weight) {
        Some(declared) if stays => format!(
            "region {region}{scope} has the runtime weight {weight} (by {actor}) instead of the declared \
             {declared}; to clear it: gslbctl set-weight {region} --clear{flag}"
        ),
        Some(declared) => format!(
            "the runtime weight {weight} of region {region}{scope} ends: the file now declares {declared}"
        ),
        None => format!(
            "the runtime weight {weight} of region {region}{scope} ends, because the region is removed"
        ),
    }
}

/// Describes whether a split stays or ends in the state `after`.
fn split_note(after: &State, pool: &PoolId, split: &Split) -> String {
    let Some(kept) = after.splits_of(pool).iter().find(|kept| kept.changed == split.changed) else {
        let weights = format_weights(&split.weights);
        return format!(
            "the split {weights} of pool {pool} ends: the file changes its weights or regions"
        );
    };

    let (weights, actor) = (format_weights(&kept.weights), &kept.actor);
    if after.split_of(pool).is_some_and(|current| current.changed == kept.changed) {
        format!(
            "pool {pool} has the split {weights} (by {actor}) instead of the declared weights; to clear it: gslbctl \
             set-weight --pool {pool} --clear"
        )
    } else {
        format!(
            "pool {pool} returns to the split {weights} (by {actor}) when a temporary split ends"
        )
    }
}

/// Describes whether a shift stays or ends in the state `after`.
fn shift_note(after: &State, owner: Option<&AppId>, name: &DnsName, shift: &Shift) -> String {
    let Shift { pool, actor, .. } = shift;
    let share = format_per_mille(shift.per_mille);
    if !after.shifts_of(name).contains(shift) {
        format!("the shift of pool {pool} of {name} to {share} ends: the file changes these pools")
    } else if owner.is_some() && shift.origin.is_protected {
        format!("pool {pool} of {name} is shifted to {share} (by {actor}, from outside the app)")
    } else {
        format!(
            "pool {pool} of {name} is shifted to {share} (by {actor}); to clear it: gslbctl shift {} {pool} --clear",
            quoted(&name.to_string())
        )
    }
}
