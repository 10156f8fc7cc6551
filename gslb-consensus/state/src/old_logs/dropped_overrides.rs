//! The protection of overrides against an app's apply in format generation 16.

use crate::command::PutConfig;
use crate::{OldFeature, Override, State};

impl State {
    /// Describes an override from outside an app that would end because `put` removes its target. From format generation 17
    /// on, `protect_settings` finds it.
    pub(crate) fn dropped_override(&self, put: &PutConfig) -> Option<String> {
        let app = put.app().filter(|_| !self.has(OldFeature::AppSettings))?;
        self.overrides.iter().filter(|(target, _)| !target.exists(&put.config)).find_map(
            |(target, top)| {
                let Override { kind, owner, .. } =
                    top.all().find(|it| it.app.as_ref() != Some(app))?;
                Some(format!(
                    "removing {target} would end the {kind} by {owner}, who has to clear it first"
                ))
            },
        )
    }
}
