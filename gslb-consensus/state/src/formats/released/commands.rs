//! The released layouts of commands. Some commands have several kind numbers, so that an older version sees an unknown
//! number if it does not support the content.

use super::codec::{WriteError, from_bytes, write};
use super::layout_1::PutConfigV1;
use crate::command::{ClearOverride, PutConfig, SetGeneration, SetOverride, SetWeight, TimeLimit};
use crate::formats::check_generation;
use crate::safety::{Rule, SetRule};
use crate::{OverrideTarget, UnknownFormat};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The released layout of a command. By default, this is its kind number and its postcard serialization.
pub(crate) trait InLog: Serialize + DeserializeOwned {
    fn kind(&self) -> u16;

    /// Appends the body to `bytes`. Fails if an optional field is set that the layout lacks.
    fn write(&self, bytes: &mut Vec<u8>) -> Result<(), WriteError> {
        write(self, bytes)
    }

    fn read(kind: u16, body: &[u8]) -> Result<Self, UnknownFormat> {
        from_bytes(kind, body)
    }
}

/// Newer kinds of rules are logged under separate command kinds, so that older versions can detect them as unsupported.
impl InLog for SetRule {
    fn kind(&self) -> u16 {
        match &self.rule {
            Some(Rule::MaxRemoval) => 112,
            Some(Rule::SitesAtLeast(..) | Rule::SitesNeverTogether(_)) => 141,
            Some(Rule::ProtectAnswers | Rule::ProbeFirst) => 203,
            Some(Rule::ProtectRegions) => 297,
            _ => 89,
        }
    }
}

/// Pool overrides use a separate command kind, because format generation 1 does not support them.
impl InLog for SetOverride {
    fn kind(&self) -> u16 {
        if matches!(self.target, OverrideTarget::Pool(..)) { 80 } else { 3 }
    }
}

/// Pool overrides use a separate command kind, because format generation 1 does not support them.
impl InLog for ClearOverride {
    fn kind(&self) -> u16 {
        if matches!(self.target, OverrideTarget::Pool(..)) { 81 } else { 4 }
    }
}

/// Command kind for a configuration that the first binary encoding (layout 1) cannot represent.
const KIND: u16 = 70;
/// Command kind for a configuration in the first binary encoding (layout 1), which every version can read.
const KIND_1: u16 = 1;

impl InLog for PutConfig {
    fn kind(&self) -> u16 {
        if PutConfigV1::from_current(self).is_some() { KIND_1 } else { KIND }
    }

    fn write(&self, bytes: &mut Vec<u8>) -> Result<(), WriteError> {
        match PutConfigV1::from_current(self) {
            Some(old) => write(&old, bytes),
            None => write(self, bytes),
        }
    }

    fn read(kind: u16, body: &[u8]) -> Result<Self, UnknownFormat> {
        match kind {
            KIND_1 => from_bytes::<PutConfigV1>(kind, body).map(Self::from),
            _ => from_bytes(kind, body),
        }
    }
}

/// Command kind for a weight that is a traffic dial. Its body is the same as for a plain weight.
const KIND_DIAL: u16 = 110;
const KIND_SHARE: u16 = 2;
/// Command kind for a temporary weight. Its body ends with `dial` and the time limit.
const KIND_TEMPORARY: u16 = 241;

impl InLog for SetWeight {
    fn kind(&self) -> u16 {
        match self.limit {
            Some(_) => KIND_TEMPORARY,
            None if self.is_dial() => KIND_DIAL,
            None => KIND_SHARE,
        }
    }

    fn write(&self, bytes: &mut Vec<u8>) -> Result<(), WriteError> {
        let plain = Self { dial: false, limit: None, ..self.clone() };
        match &self.limit {
            Some(limit) => write(&(plain, self.dial, limit), bytes),
            None => write(&plain, bytes),
        }
    }

    fn read(kind: u16, body: &[u8]) -> Result<Self, UnknownFormat> {
        if kind == KIND_TEMPORARY {
            let (set, dial, limit): (Self, bool, TimeLimit) = from_bytes(kind, body)?;
            return Ok(Self { dial, limit: Some(limit), ..set });
        }
        Ok(Self { dial: kind == KIND_DIAL, ..from_bytes(kind, body)? })
    }
}

impl InLog for SetGeneration {
    fn kind(&self) -> u16 {
        60
    }

    // Postcard would discard the message about an unsupported generation.
    fn read(kind: u16, body: &[u8]) -> Result<Self, UnknownFormat> {
        Ok(Self { to: check_generation(from_bytes(kind, body)?)? })
    }
}
