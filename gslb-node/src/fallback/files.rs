//! Stores the last working serving state in the data directory.
//!
//! ```text
//! serving          format (1), revision and versions, then a state with the structure only
//! serving-traffic  a state with the traffic state only
//! ```
//!
//! The file `serving` holds the structure, which is the slow-to-compile part of the state: configuration, records,
//! keys, latency table and GeoIP data. The file `serving-traffic` holds the traffic state, such as health, overrides
//! and weights. A node writes `serving-traffic` before it builds a new configuration, and an observer also writes it
//! after each traffic change.
//!
//! Neither file is synced to disk, because an unreadable file only means that there is no state to fall back to.

use gslb_consensus::disk_watch::DiskWatch;
use gslb_data_path::compile::pending_change::with_structure_of;
use gslb_state::{Generation, HealthTable, Revision, State};
use serde::{Deserialize, Serialize};
use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;

use super::parts::Versions;

const FORMAT: u8 = 1;
const STRUCTURE: &str = "serving";
const TRAFFIC: &str = "serving-traffic";
const HEADER_BYTES_MAX: u64 = 128;
/// The size of one write. It is small enough that a slow disk does not count as hanging.
const WRITE_BYTES: usize = 1 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Header {
    /// The revision up to which every change was served.
    pub(super) revision: Revision,
    pub(super) versions: Versions,
}

impl Header {
    /// Returns the header of a node that has served nothing.
    pub(super) fn empty() -> Self {
        Self { revision: Revision::default(), versions: Versions::new(&State::default()) }
    }
}

pub(super) fn read_header(data: &Path) -> Option<Header> {
    let mut bytes = Vec::new();
    File::open(data.join(STRUCTURE)).ok()?.take(HEADER_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    split(&bytes).map(|(header, _)| header)
}

pub(super) fn read_state(data: &Path) -> Option<State> {
    let structure = State::decode(split(&fs::read(data.join(STRUCTURE)).ok()?)?.1).ok()?;
    let structure = Arc::new(structure).raised_serving_copy();
    let traffic = fs::read(data.join(TRAFFIC)).ok().and_then(|bytes| State::decode(&bytes).ok());
    let traffic = State { config: Arc::clone(&structure.config), ..traffic.unwrap_or_default() };
    Some(with_structure_of(&traffic, &structure).state)
}

fn split(bytes: &[u8]) -> Option<(Header, &[u8])> {
    let (_, rest) = bytes.split_first().filter(|(format, _)| **format == FORMAT)?;
    postcard::take_from_bytes(rest).ok()
}

pub(super) fn write_structure(
    data: &Path,
    disk: &DiskWatch,
    header: Header,
    state: &State,
) -> io::Result<()> {
    let (generation, config_index) = (state.generation.max(Generation::FLOOR), state.config_index);
    let mut structure =
        State { generation, config_index, ..State::default() }.with_structure(state.structure());
    let latency = Arc::make_mut(&mut structure.latency);
    (latency.next, latency.before) = (None, Arc::default());
    Arc::make_mut(&mut structure.places).next = None;
    let bytes = postcard::serialize_with_flavor(&header, vec![FORMAT]).map_err(io::Error::other)?;
    replace(data, disk, STRUCTURE, &structure.encode_after(bytes))
}

pub(super) fn write_traffic(data: &Path, disk: &DiskWatch, state: &State) -> io::Result<()> {
    let traffic = State {
        health: Arc::new(HealthTable {
            agreed: state.health.agreed.clone(),
            ..HealthTable::default()
        }),
        generation: state.generation.max(Generation::FLOOR),
        ..State::default().with_traffic(state.traffic())
    };
    replace(data, disk, TRAFFIC, &traffic.encode())
}

fn replace(data: &Path, disk: &DiskWatch, name: &str, bytes: &[u8]) -> io::Result<()> {
    let temporary = data.join(format!("{name}.new"));
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600);
    let mut file = disk.timed(|| options.open(&temporary))?;

    let written = bytes
        .chunks(WRITE_BYTES)
        .try_for_each(|part| disk.timed(|| file.write_all(part)))
        .and_then(|()| disk.timed(|| fs::rename(&temporary, data.join(name))));
    if written.is_err() {
        // Remove the temporary file, because the Raft log needs the disk space more urgently.
        let _ = disk.timed(|| fs::remove_file(&temporary));
    }
    written
}
