//! Identifies the parts of the state whose build can crash a node: configuration, keys, GeoIP data, latency table and
//! records. The identifiers stay valid across restarts.

use gslb_api::ServingPart;
use gslb_state::State;
use serde::{Deserialize, Serialize};
use std::hash::{DefaultHasher, Hash, Hasher as _};

const PARTS: [ServingPart; 5] = [
    ServingPart::Configuration,
    ServingPart::Keys,
    ServingPart::Geoip,
    ServingPart::Latency,
    ServingPart::Records,
];

/// A hash of each part of the state. The hash function may differ between releases, which at worst retries a failed
/// build.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Versions {
    configuration: u64,
    keys: u64,
    geoip: u64,
    latency: u64,
    records: u64,
}

/// A part of the state that was new when a build began, and may therefore have caused a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Suspect {
    pub(super) part: ServingPart,
    /// Identifies the version of the part. A failed build is tried again when this key changes. See
    /// [`Versions::suspect`].
    key: u64,
}

impl Versions {
    pub(super) fn new(state: &State) -> Self {
        let keys = state.dnssec.iter().map(|(zone, signed)| {
            let second = signed.rollover.as_ref().map(|rollover| &rollover.public);
            let zsk = signed.zone_signing.as_ref().and_then(|keys| keys.current.as_ref());
            (zone, &signed.public, second, zsk.map(|key| &key.public), signed.hides_names)
        });
        let measured = &state.latency.measured;
        Self {
            configuration: hash([state.config_index]),
            keys: hash(keys),
            geoip: hash(state.places.active.files.iter().map(|file| file.sha256)),
            // Hash only the size, because latency tables of the same size cost the same to build.
            latency: hash([(measured.networks, measured.extra.rows().len())]),
            records: hash(state.serials.iter()),
        }
    }

    fn get(&self, part: ServingPart) -> u64 {
        match part {
            ServingPart::Configuration => self.configuration,
            ServingPart::Keys => self.keys,
            ServingPart::Geoip => self.geoip,
            ServingPart::Latency => self.latency,
            ServingPart::Records => self.records,
        }
    }

    pub(super) fn differs(&self, other: &Self, part: ServingPart) -> bool {
        self.get(part) != other.get(part)
    }

    /// Returns the `Suspect` that identifies this version of `part`.
    ///
    /// Latency tables and records are identified by the configuration's hash, so they are only tried again with the
    /// next configuration. They change constantly, and retrying each version would crash the node repeatedly.
    fn suspect(&self, part: ServingPart) -> Suspect {
        let key = match part {
            ServingPart::Latency | ServingPart::Records => self.configuration,
            _ => self.get(part),
        };
        Suspect { part, key }
    }

    pub(super) fn contains(&self, suspect: &Suspect) -> bool {
        self.suspect(suspect.part) == *suspect
    }

    /// Lists the parts of the state that differ from `last_good`. The records are listed only if no other part differs.
    pub(super) fn suspects(&self, last_good: &Self) -> Vec<Suspect> {
        let mut parts: Vec<_> =
            PARTS.into_iter().filter(|part| self.differs(last_good, *part)).collect();
        if parts.len() > 1 {
            parts.retain(|part| *part != ServingPart::Records);
        }
        parts.into_iter().map(|part| self.suspect(part)).collect()
    }
}

fn hash<T: Hash>(items: impl IntoIterator<Item = T>) -> u64 {
    let mut hasher = DefaultHasher::new();
    items.into_iter().for_each(|item| item.hash(&mut hasher));
    hasher.finish()
}
