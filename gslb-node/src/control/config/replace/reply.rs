//! Builds the reply that describes a change of the configuration.

use crate::context::Result;
use crate::context::budget::run_low_priority;
use crate::control::changes::staying::staying_after_config;
use crate::control::config::diff::diff;
use crate::control::config::dynamic_records::record_notes;
use crate::control::config::notes::runtime_notes;
use crate::control::config::old_meaning::meaning_notes;
use crate::control::config::taken_back::reverted_changes;
use crate::health::site_warnings::site_loss_notes;
use crate::zones::HiddenReport;
use gslb_api::{ConfigApplied, ConfigParams, ObjectChange, StayingNames, TakenBack};
use gslb_model::Config;
use gslb_model::check::risks;
use gslb_model::error::lines;
use gslb_state::command::PutConfig;
use gslb_state::{Command, State};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The parts of a reply that can take much longer to compute than the diff of two configurations.
pub(super) struct Consequences {
    stays: Vec<StayingNames>,
    takes_back: Result<Vec<TakenBack>, String>,
}

impl Consequences {
    pub(super) fn add_to(self, reply: &mut ConfigApplied) {
        reply.notes.extend(StayingNames::describe(&self.stays));
        reply.stays = self.stays;
        match self.takes_back {
            Ok(takes_back) => reply.takes_back = takes_back,
            Err(reason) => reply.notes.push(reason),
        }
    }
}

/// Returns a closure that computes two consequences of a new configuration. It finds the names that would stay on an
/// out-of-service region, and the changes by other users that would be reverted.
pub(super) fn consequences(
    before: &Arc<State>,
    put: &PutConfig,
    actor: &str,
    params: &ConfigParams,
    changes: &[ObjectChange],
) -> impl FnOnce() -> Consequences + use<> {
    let (state, put) = (Arc::clone(before), Command::PutConfig(put.clone()));
    let (actor, exported) = (actor.to_owned(), params.exported.clone());
    let changed: BTreeSet<String> = changes.iter().map(|change| change.path.clone()).collect();
    move || Consequences {
        stays: staying_after_config(&state, &put),
        takes_back: reverted_changes(&state, &actor, exported.as_deref(), &changed),
    }
}

/// Builds the first part of a reply: the objects that a configuration changes, its risks, and notes on runtime
/// settings.
pub(super) async fn diff_reply(
    before: &Arc<State>,
    put: &PutConfig,
    params: &ConfigParams,
    mut notes: Vec<String>,
) -> Result<ConfigApplied> {
    let (state, next, past) = (Arc::clone(before), Arc::clone(&put.config), put.past);
    let work = move || {
        let risks = lines(&risks(&state.config, &next));
        let meanings = meaning_notes(&state, &next, past);
        let (runtime, records) = (runtime_notes(&state, &next), record_notes(&state, &next));
        let notes = [
            hidden_notes(&state, &next),
            risks,
            site_loss_notes(&state, &next),
            meanings,
            runtime,
            records,
        ]
        .concat();
        (diff(&state.config, &next), notes)
    };
    let failed = "cannot compare the configurations";
    let (changes, runtime) = run_low_priority(failed, work).await?;
    notes.extend(runtime);
    let reply = base_reply(before, params, Description { changes, notes, stays: Vec::new() });
    Ok(ConfigApplied { compared: Some(before.config_revision().to_string()), ..reply })
}

/// Returns notes on the names that transferred zones would hide under the configuration `next`.
fn hidden_notes(state: &State, next: &Arc<Config>) -> Vec<String> {
    if state.secondary_zones.is_empty() {
        return Vec::new();
    }
    let hidden = HiddenReport::new(&state.with_config(Arc::clone(next)));
    [hidden.steered_warnings(), hidden.record_warnings()].concat()
}

/// The parts of a reply that describe a change.
#[derive(Default)]
pub(super) struct Description {
    pub(super) changes: Vec<ObjectChange>,
    pub(super) notes: Vec<String>,
    pub(super) stays: Vec<StayingNames>,
}

/// Builds the reply to a change. The reply initially holds the revision from before the change.
pub(super) fn base_reply(
    before: &State,
    params: &ConfigParams,
    Description { changes, mut notes, stays }: Description,
) -> ConfigApplied {
    notes.extend(StayingNames::describe(&stays));
    ConfigApplied {
        dry_run: params.dry_run || params.plan,
        revision: before.revision(),
        changes,
        notes,
        stays,
        plan: None,
        removal: None,
        answers: None,
        probes: None,
        refused: None,
        rollback: None,
        takes_back: Vec::new(),
        compared: None,
    }
}
