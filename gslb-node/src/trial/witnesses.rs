//! Warns about a witness whose memory is too small for the state. A witness builds nothing, so it has no trial and never
//! causes a refusal.

use crate::context::finding::Finding;
use gslb_api::WarningCode;
use gslb_model::Config;
use gslb_state::State;

/// Memory of a witness without zones, in bytes.
const BASE_BYTES: u64 = 24 << 20;

/// Number of copies of a large change that a witness holds at once: in the log, staged, assembled, decoded and in a
/// snapshot.
const COPIES: u64 = 5;

/// Approximate stored size of a steered name or an endpoint, in bytes.
const OBJECT_BYTES: usize = 200;

/// Returns a note for each witness whose budget is too small for `state` with the configuration `config`.
pub(crate) fn memory_notes(state: &State, config: &Config) -> Vec<Finding> {
    let mut notes = Vec::new();
    for id in state.witnesses.iter() {
        let Some(node) = state.nodes.get(id) else { continue };
        let Some(budget) = state.budgets.get(id) else { continue };
        let allowed = budget.memory_bytes;
        let needed = BASE_BYTES + COPIES * stored_bytes(state, config);
        if needed > allowed {
            let name = &node.name;
            let problem = format!(
                "witness {name} may run out of memory: it needs about {} MiB to store the cluster's state, and its \
                 budget is {} MiB",
                needed.div_ceil(1 << 20),
                allowed >> 20
            );
            let note = Finding::note(WarningCode::WitnessMemory, "too_small", problem);
            let advice =
                "While it is down, the loss of a site can cost the quorum. Give it more memory";
            notes.push(note.node(name).advice(advice));
        }
    }
    notes
}

fn stored_bytes(state: &State, config: &Config) -> u64 {
    let zones: usize = config.zones.values().map(|zone| zone.stored_records().packed().len()).sum();
    let objects = (config.names.len() + config.endpoints().count()) * OBJECT_BYTES;
    (zones + objects + state.secondary_zones.total().bytes + state.dynamic_records.bytes()) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::declared;
    use gslb_api::Budget;
    use gslb_state::NodeRecord;
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    #[test]
    fn only_a_witness_below_the_estimate_is_reported() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.pool("web");
        file.endpoint("a", "fra").address("192.0.2.1");
        let mut state = declared(&file.finish());
        let needed = BASE_BYTES + COPIES * stored_bytes(&state, &state.config);
        for (id, memory_bytes, is_witness) in
            [(1, 1, false), (2, needed, true), (3, needed - 1, true)]
        {
            let (name, raft, api) = (format!("n{id}"), String::new(), String::new());
            Arc::make_mut(&mut state.nodes).insert(id, NodeRecord { name, raft, api });
            Arc::make_mut(&mut state.budgets)
                .insert(id, Budget { memory_bytes, ..Budget::default() });
            Arc::make_mut(&mut state.witnesses).extend(is_witness.then_some(id));
        }
        let notes = memory_notes(&state, &state.config);
        assert!(
            matches!(&notes[..], [only] if only.problem.starts_with("witness n3 ")),
            "{notes:?}"
        );
        assert!(memory_notes(&state, &Config::default()).is_empty());
    }
}
