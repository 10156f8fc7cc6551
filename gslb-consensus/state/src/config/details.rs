//! Data that is committed together with a new configuration, in the same log entry.

use crate::command::change::Sender;
use crate::formats::optional;
use crate::health::FirstProbes;
use crate::history::Rollback;
use crate::hosts::NewHosts;
use crate::safety::{LossDetails, Risk};
use crate::{Reply, Revision, State};
use gslb_model::AppId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The options of an `apply`, and the results of the checks that ran before it was proposed. Any value other than the
/// default requires format generation 15.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyDetails {
    pub losses: LossDetails,

    /// The results of the probes of new and changed endpoints.
    pub probes: FirstProbes,

    pub hosts: NewHosts,
    /// The deadline for confirming the change, or the unconfirmed change that this change rolls back.
    pub rollback: Option<Rollback>,
    /// The risks that the caller has accepted. Any command can have them, from format generation 16 on.
    #[serde(with = "optional")]
    pub accepted: BTreeSet<Risk>,
    /// The app whose objects the configuration replaces. `None` for the main file.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
    /// Whether identical copies of other owners' objects move to this owner.
    #[serde(with = "optional")]
    pub adopts: bool,
    /// The app's document, if it is JSON without secrets.
    #[serde(with = "optional")]
    pub source: Option<Arc<str>>,
    /// The revision from which the file was exported. Requires format generation 21.
    #[serde(with = "optional")]
    pub exported: Option<Revision>,
}

impl ApplyDetails {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Applies the details to `state`, which already has the new configuration. `before` is the state before the
    /// change. From format generation 15 on, runs for every configuration change, even if the details are empty.
    pub(crate) fn apply(
        &self,
        before: &State,
        state: &mut State,
        by: Sender<'_>,
    ) -> Result<(), Reply> {
        self.hosts.apply(before, state);

        self.probes.apply(before, state);

        self.losses.apply(state, by.name);

        if let Some(exported) = self.exported {
            state.record_export(self.app.as_ref(), by.name, exported);
        }

        Ok(())
    }

    /// Returns the flags that the audit trail adds to the summary of the change, such as `--no-probe`.
    pub(crate) fn flags(&self) -> Vec<String> {
        let mut flags = Vec::from_iter(self.adopts.then(|| "--adopt".to_owned()));
        flags.extend(self.losses.is_confirmed.then(|| "--confirm-losses".to_owned()));

        if self.probes == FirstProbes::Skipped {
            flags.push("--no-probe".to_owned());
        }

        flags.extend(self.rollback.and_then(Rollback::flag));
        flags.extend(self.accepted.iter().map(|risk| format!("--accept {}", risk.code())));

        flags
    }
}
