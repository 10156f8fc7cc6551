//! Encodes and decodes snapshots of the state. The first byte is the format, which follows from the generation.
//!
//! ```text
//! format 14:  14 | generation | (tag, value) of each section that differs from its default | 0
//! ```
//!
//! The table in `replicated` assigns the tags. Older formats are in [`released`].

use super::{extensible, released};
use crate::{Generation, OldFeature, State, UnknownFormat};

const TAGGED: u8 = OldFeature::ExtensibleFormats.generation().formats().state;
const END: u16 = 0;

impl State {
    /// Encodes the whole state in the snapshot format of its format generation. Equal states produce equal bytes.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_after(Vec::new())
    }

    /// Like `encode`, but appends to `bytes` to avoid a copy.
    pub fn encode_after(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        let start = bytes.len();
        // If a bug sets an optional field too early, keeping the data matters more than a downgrade.
        if self.has(OldFeature::ExtensibleFormats)
            || released::snapshot::write(self, &mut bytes).is_err()
        {
            bytes.truncate(start);
            extensible::append(&(TAGGED, self.generation), &mut bytes);
            // A node also stores its served state, whose local fields older versions cannot read.
            let (rescued, lone_voter) = Default::default();
            Self {
                held: self.stored_held(),
                rescued,
                lone_voter,
                holds: Default::default(),
                ..self.clone()
            }
            .write_sections(&mut bytes);
            extensible::append(&END, &mut bytes);
        }
        bytes
    }

    /// Decodes a snapshot of any format.
    ///
    /// # Errors
    /// Fails if the format, the generation or a field is unknown, or if the bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, UnknownFormat> {
        let unreadable =
            |reason| UnknownFormat { message: format!("a snapshot cannot be read: {reason}") };
        let Some((&format, mut body)) = bytes.split_first() else {
            return Err(UnknownFormat { message: "a snapshot is empty".to_owned() });
        };
        let state = match format {
            TAGGED => read_tagged(&mut body),
            _ => released::snapshot::read(format, &mut body),
        };
        let mut state = state.map_err(|error| unreadable(error.message))?;
        state.settle_after_decoding();
        match body.len() {
            0 => check_generation(state.generation).map(|_| state),
            more => Err(unreadable(format!("it has {more} bytes too many"))),
        }
    }
}

fn read_tagged(body: &mut &[u8]) -> Result<State, UnknownFormat> {
    let mut state =
        State { generation: check_generation(extensible::take(body)?)?, ..State::default() };
    loop {
        match extensible::take(body)? {
            END => return Ok(state),
            tag => state.read_section(tag, body)?,
        }
    }
}

/// Refuses a format generation that this version does not support.
pub(crate) fn check_generation(generation: Generation) -> Result<Generation, UnknownFormat> {
    if generation.is_known() {
        return Ok(generation);
    }
    let newest = Generation::NEWEST;
    let message =
        format!("the cluster is at generation {generation}, this version reads up to {newest}");
    Err(UnknownFormat { message })
}
