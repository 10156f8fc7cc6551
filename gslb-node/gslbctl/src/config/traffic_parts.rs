//! Partial uploads of large traffic files. A configuration is divided into parts: large zones, and hash buckets of
//! names, pools and small zones. Only the parts that differ from the committed configuration are sent.

use gslb_api::ConfigSums;
use gslb_model::Config;
use gslb_model::document::parts::{Part, PartChecksums, only};
use gslb_model::document::write_portable;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Minimum number of names, pools and records for a partial upload. For a smaller configuration, fetching the node's
/// checksums first is not worth the extra request.
const LARGE_OBJECT_COUNT: usize = 5_000;

/// Maximum length of the list that names the changed configuration parts, in bytes. If the list is longer, the whole
/// configuration is sent.
const PART_LIST_BYTES_MAX: usize = 4_000;

pub struct SentParts {
    /// The text of the changed configuration parts, in canonical form.
    pub text: String,
    pub parts: String,
    /// The revision of the base configuration. The node takes the unchanged parts from that configuration.
    pub parts_of: String,
}

/// Returns whether a configuration is large enough for a partial upload.
pub fn is_large(config: &Config) -> bool {
    let records: usize = config.zones.values().map(|zone| zone.records.len()).sum();
    config.names.len() + config.pools.len() + records >= LARGE_OBJECT_COUNT
}

/// Returns the parts of `config` whose checksums differ from the node's checksums. Returns `None` if the whole
/// configuration should be sent.
pub fn differing_parts(config: &Arc<Config>, remote: &ConfigSums) -> Option<SentParts> {
    let local = PartChecksums::default().updated_for(config).to_text_map();
    let all: BTreeSet<&String> = local.keys().chain(remote.sums.keys()).collect();
    let differing = all.into_iter().filter(|part| local.get(*part) != remote.sums.get(*part));
    let differing: Vec<&str> = differing.map(String::as_str).collect();
    let list = differing.join(",");
    if differing.len() > local.len() / 2 || list.len() > PART_LIST_BYTES_MAX {
        return None;
    }
    let sent: BTreeSet<Part> =
        differing.iter().map(|part| part.parse()).collect::<Result<_, _>>().ok()?;
    let text = write_portable(&only(config, &sent));
    Some(SentParts { text, parts: list, parts_of: remote.config.clone() })
}
