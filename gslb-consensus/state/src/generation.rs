//! Format generations, which ensure that members write only formats that all members can read.
//!
//! ```text
//! generation 1:  command kinds up to 25, state format 3 and before
//! generation 2:  command kinds up to 109, state format 4
//! generation 13: command kinds up to 169, state format 11, texts from [`super::wording`]
//! generation 14: command kinds up to 199, state format 12
//! generation 15: all commands, state format 13, backup format 3
//! ```
//!
//! No release wrote generations 3 to 12.
//!
//! Each member can read every generation up to its newest. The replicated state records which generation is written.
//! The leader raises it once every member has reported support for the next one. It never decreases, so a member can be
//! downgraded only until the generation is raised.

use super::command::UnknownFormat;
use super::command::change::{Change, InLog, Sender, describe_both};
use super::command::codec::from_bytes;
use super::{Reply, State};
use gslb_model::{Config, check};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

/// A set of formats that are introduced together.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Generation(u16);

impl Generation {
    /// The format generation that every release can read. It is assumed for nodes that report no generation.
    pub const FIRST: Self = Self(1);
    pub const SECOND: Self = Self(2);
    pub const THIRTEENTH: Self = Self(13);
    pub const FOURTEENTH: Self = Self(14);
    pub const FIFTEENTH: Self = Self(15);
    /// The newest format generation that this version can read.
    pub const NEWEST: Self = Self::FIFTEENTH;

    pub fn is_known(self) -> bool {
        (Self::FIRST..=Self::NEWEST).contains(&self)
    }

    pub fn number(self) -> u16 {
        self.0
    }

    /// Returns the format generation that introduced a command kind. See `command::table` for the kinds.
    pub(super) fn of_kind(kind: u16) -> Self {
        match kind {
            0..30 => Self::FIRST,
            30..110 => Self::SECOND,
            110..170 => Self::THIRTEENTH,
            170..200 => Self::FOURTEENTH,
            200.. => Self::FIFTEENTH,
        }
    }

    /// Returns the first format generation that supports all settings in `config`.
    pub(super) fn for_config(config: &Config) -> Self {
        Self(check::required_generation(config))
    }
}

impl Default for Generation {
    fn default() -> Self {
        Self::FIRST
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for Generation {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetGeneration {
    /// The new format generation, which must be higher than the current generation.
    pub to: Generation,
}

impl InLog for SetGeneration {
    fn kind(&self) -> u16 {
        60
    }

    /// Decodes the command. An unsupported format generation fails like an unknown command kind, because this node
    /// could not apply the log entries that follow.
    fn read(kind: u16, body: &[u8]) -> Result<Self, UnknownFormat> {
        let set: Self = from_bytes(kind, body)?;
        if set.to.is_known() {
            return Ok(set);
        }
        let (to, newest) = (set.to, Generation::NEWEST);
        Err(UnknownFormat {
            message: format!(
                "the cluster goes on in generation {to}, this version reads up to {newest}"
            ),
        })
    }
}

impl Change for SetGeneration {
    fn summary(&self, _: Generation) -> String {
        format!("generation {}", self.to)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| format!("generation {}", state.generation))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.to <= state.generation {
            refuse!(Conflict, "the cluster is at generation {} already", state.generation);
        }
        let before = state.clone();
        state.raise_generation(self.to);
        state.raise_serials_for_record_rules(&before);
        Ok(None)
    }
}

impl State {
    /// Raises the format generation, and initializes the data that the new generation adds.
    pub(crate) fn raise_generation(&mut self, to: Generation) {
        if to >= Generation::FIFTEENTH {
            self.limit_audit_if_new();
        }
        if self.generation < Generation::FIFTEENTH && to >= Generation::FIFTEENTH {
            self.keep_old_meanings();
        }
        self.generation = to;
        self.update_sticky_salts(&Arc::clone(&self.config));
        // Find the disputed endpoints, for which a node's probe result differs from the committed health. Format
        // generation 1 does not track them.
        let health = Arc::clone(&self.health);
        health.votes.keys().for_each(|endpoint| self.update_dispute(endpoint));
    }
}
