//! Notes on how an `apply` affects dynamic records, which are set outside the traffic file.

use gslb_model::Config;
use gslb_model::zone::{type_mnemonic, write};
use gslb_state::State;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of RRsets that the notes list by name.
const NOTES_MAX: usize = 10;
/// Maximum number of dynamic records that are listed at the top of an exported traffic file.
const EXPORTED_MAX: usize = 1_000;

/// Returns notes on the dynamic records that the configuration `next` would stop serving or would serve again.
pub(crate) fn record_notes(state: &State, next: &Config) -> Vec<String> {
    if state.dynamic_records.is_empty() {
        return Vec::new();
    }
    let after = State { config: Arc::new(next.clone()), ..state.clone() };
    let mut rrsets = BTreeMap::new();
    for (old, new) in state.dynamic_records().zip(after.dynamic_records()) {
        let effect = match (old.hidden, new.hidden) {
            (None, Some(reason)) => format!("is no longer served: {reason}"),
            (Some(_), None) => "is served again".to_owned(),
            _ => continue,
        };
        rrsets.insert((new.record.owner_name(), new.record.rtype), effect);
    }
    let more = rrsets.len().saturating_sub(NOTES_MAX);
    let mut notes: Vec<String> = rrsets
        .iter()
        .take(NOTES_MAX)
        .map(|((name, rtype), effect)| {
            format!("dynamic record {name} {} {effect}", type_mnemonic(*rtype))
        })
        .collect();
    if more > 0 {
        notes.push(format!("and {more} more dynamic records"));
    }
    notes
}

/// Returns a preview note with the number of dynamic records that are still served under the configuration `next`.
pub(crate) fn remaining_note(state: &State, next: &Arc<Config>) -> Option<String> {
    let after = State { config: Arc::clone(next), ..state.clone() };
    let (records, stay) =
        match after.dynamic_records().filter(|dynamic| dynamic.hidden.is_none()).count() {
            0 => return None,
            1 => ("1 dynamic record".to_owned(), "stays"),
            many => (format!("{many} dynamic records"), "stay"),
        };
    Some(format!("{records} {stay} in place: gslbctl record list"))
}

/// Returns the comment lines that list the dynamic records at the top of an exported traffic file.
pub(crate) fn export_comments(state: &State) -> Vec<String> {
    let count = state.dynamic_records().count();
    let records = match count {
        0 => return Vec::new(),
        1 => "1 dynamic record is".to_owned(),
        many => format!("{many} dynamic records are"),
    };
    let mut lines = vec![format!("{records} not part of this file: gslbctl record list")];
    for dynamic in state.dynamic_records().take(EXPORTED_MAX) {
        let mut line = "  ".to_owned();
        write::line(dynamic.record, &mut line);
        let hidden =
            dynamic.hidden.map(|reason| format!(" ; not served: {reason}")).unwrap_or_default();
        lines.push(format!("{}{hidden}", line.trim_end()));
    }
    lines.extend((count > EXPORTED_MAX).then(|| format!("  and {} more", count - EXPORTED_MAX)));
    lines
}
