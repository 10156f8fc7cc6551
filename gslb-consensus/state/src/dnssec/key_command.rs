//! Shared implementation of the commands that change the key of a signed zone.

use super::sign_zone::describe_signing;
use crate::command::change::{Change, Sender, describe_both};
use crate::{Generation, Reply, State};
use gslb_model::DnsName;

/// A command that changes a signed zone's key or the way that key is used.
pub(super) trait KeyCommand {
    fn zone(&self) -> &DnsName;

    fn summary(&self) -> String;

    fn apply(&self, state: &mut State) -> Result<Option<u64>, Reply>;
}

impl<C: KeyCommand> Change for C {
    fn summary(&self, _: Generation) -> String {
        KeyCommand::summary(self)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| describe_signing(state, self.zone()))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        KeyCommand::apply(self, state)
    }
}
