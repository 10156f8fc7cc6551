//! Draws edits of the traffic file that are reverted a little later. None of them may return clients to a stale site.

use super::plan::{Event, Mode, Plan, SITES, Scope};
use gslb_tools::random::{Random, pick};
use serde_json::{Value, json};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileEdit {
    /// Disables the endpoints of a site.
    Disable,
    /// Removes the endpoints of a site.
    RemoveEndpoints,
    RemoveNames,
    RenameNames,
    RenamePools,
    /// Renames the names, the pools and the endpoints at once.
    RenameAll,
    /// Adds a second name and pool for the same servers.
    Copy,
}

impl FileEdit {
    /// Returns whether the edit takes the site of its scope away, so that clients must leave it.
    pub(super) fn takes_site(self) -> bool {
        matches!(self, Self::Disable | Self::RemoveEndpoints)
    }
}

fn items<'v>(object: &'v mut Value, key: &str) -> impl Iterator<Item = &'v mut Value> {
    object.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten()
}

fn rename(object: &mut Value, key: &str) {
    if let Some(Value::String(text)) = object.get_mut(key) {
        text.insert_str(0, "new-");
    }
}

fn rename_names(service: &mut Value) {
    items(service, "names").for_each(|name| rename(name, "name"));
    let endpoints = items(service, "pools").flat_map(|pool| items(pool, "endpoints"));
    let is_nested = |it: &&mut Value| it["alias"].as_str().is_some_and(|it| it.starts_with('n'));
    endpoints.filter(is_nested).for_each(|endpoint| rename(endpoint, "alias"));
}

fn rename_pools(service: &mut Value) {
    items(service, "pools").for_each(|pool| rename(pool, "id"));
    items(service, "policies").for_each(|policy| rename(policy, "fallback_pool"));
    for name in items(service, "names") {
        rename(name, "pool");
        items(name, "pools").for_each(|entry| rename(entry, "pool"));
    }
}

impl Plan {
    /// Adds failures of sites, each followed by an edit at some later time.
    pub(super) fn with_edits(mut self, random: &mut Random) -> Self {
        use FileEdit::*;
        for _ in 0..3 {
            let site = Scope { site: Some(pick(random, &SITES).to_owned()), ..Scope::default() };
            let all =
                [Disable, RemoveEndpoints, RemoveNames, RenameNames, RenamePools, RenameAll, Copy];
            let edit = pick(random, &all);
            let scope = if edit.takes_site() { site.clone() } else { Scope::default() };
            let at = random.below(self.events.len() + 1);
            self.events.insert(at, Event::Edit(edit, scope));
            self.events.insert(random.below(at + 1), Event::Set(site, Mode::Refusing));
        }
        self
    }

    /// Returns the plan with the edited file.
    pub(super) fn edited(&self, edit: FileEdit, scope: &Scope) -> Self {
        let mut service = self.service.clone();
        let is_there = |it: &Value| it["region"].as_str() == scope.site.as_deref();
        match edit {
            FileEdit::Disable => items(&mut service, "pools")
                .flat_map(|pool| items(pool, "endpoints"))
                .filter(|it| is_there(it))
                .for_each(|it| it["enabled"] = json!(false)),
            FileEdit::RemoveEndpoints => items(&mut service, "pools")
                .filter_map(|pool| pool["endpoints"].as_array_mut())
                .for_each(|all| all.retain(|it| !is_there(it))),
            FileEdit::RemoveNames => service["names"] = json!([]),
            FileEdit::RenameNames => rename_names(&mut service),
            FileEdit::RenamePools => rename_pools(&mut service),
            FileEdit::RenameAll | FileEdit::Copy => {
                rename_names(&mut service);
                rename_pools(&mut service);
                let all = items(&mut service, "pools").flat_map(|pool| items(pool, "endpoints"));
                all.for_each(|endpoint| rename(endpoint, "id"));
            }
        }
        for key in ["names", "pools"].into_iter().filter(|_| edit == FileEdit::Copy) {
            let old = self.service[key].as_array().into_iter().flatten().cloned();
            service[key] = old.chain(items(&mut service, key).map(Value::take)).collect();
        }
        Self { service, ..self.clone() }
    }
}
