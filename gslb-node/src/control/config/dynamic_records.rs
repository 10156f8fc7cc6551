//! Notes on how an `apply` affects dynamic records, which are set outside the traffic file.

use gslb_model::Config;
use gslb_model::zone::{type_word, write};
use gslb_state::State as Agreed;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of RRsets that the notes list by name.
const TOLD: usize = 10;
/// Maximum number of dynamic records that are listed at the top of an exported traffic file.
const LISTED: usize = 1_000;

/// Returns notes on the dynamic records that the configuration `next` hides, and on the hidden records that it serves
/// again.
pub(crate) fn record_notes(state: &Agreed, next: &Config) -> Vec<String> {
    if state.single_records.is_empty() {
        return Vec::new();
    }
    let after = Agreed { config: Arc::new(next.clone()), ..state.clone() };
    let mut sets = BTreeMap::new();
    for (was, is) in state.single_records().zip(after.single_records()) {
        let told = match (was.hidden, is.hidden) {
            (None, Some(why)) => format!("is no longer served: {why}"),
            (Some(_), None) => "is served again".to_owned(),
            _ => continue,
        };
        sets.insert((is.record.owner_name(), is.record.rtype), told);
    }
    let more = sets.len().saturating_sub(TOLD);
    let mut notes: Vec<String> = sets
        .iter()
        .take(TOLD)
        .map(|((name, rtype), told)| {
            format!("{name} {}, which was set beside the file, {told}", type_word(*rtype))
        })
        .collect();
    if more > 0 {
        notes.push(format!("and {more} more records that were set beside the file"));
    }
    notes
}

/// Returns a preview note with the number of dynamic records that are still served under the configuration `next`.
pub(crate) fn staying(state: &Agreed, next: &Arc<Config>) -> Option<String> {
    let after = Agreed { config: Arc::clone(next), ..state.clone() };
    let (records, stay) = match after.single_records().filter(|of| of.hidden.is_none()).count() {
        0 => return None,
        1 => ("1 record that was".to_owned(), "stays"),
        many => (format!("{many} records that were"), "stay"),
    };
    Some(format!("{records} set beside the file {stay}: gslbctl record list"))
}

/// Returns the comment lines that list the dynamic records at the top of an exported traffic file.
pub(crate) fn listed(state: &Agreed) -> Vec<String> {
    let count = state.single_records().count();
    let records = match count {
        0 => return Vec::new(),
        1 => "1 record was".to_owned(),
        many => format!("{many} records were"),
    };
    let mut lines = vec![format!("{records} set beside this file: gslbctl record list")];
    for of in state.single_records().take(LISTED) {
        let mut line = "  ".to_owned();
        write::line(of.record, &mut line);
        let hidden = of.hidden.map(|why| format!(" ; not served: {why}")).unwrap_or_default();
        lines.push(format!("{}{hidden}", line.trim_end()));
    }
    lines.extend((count > LISTED).then(|| format!("  and {} more", count - LISTED)));
    lines
}
