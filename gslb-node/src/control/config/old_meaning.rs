//! Notes on a new configuration that switches the meaning of `partial_weight`, `limits.connections` or host names.

use gslb_api::OldMeaning;
use gslb_model::Config;
use gslb_state::State;
use gslb_state::history::RevertTarget;
use gslb_state::legacy::OldSettings;
use std::sync::Arc;

/// Maximum number of pools or regions that a note names.
const LISTED_MAX: usize = 10;

/// Returns notes on the pools and limits whose meaning differs under the configuration `next`. `past` is the undo or
/// rollback that produces `next`.
pub(super) fn meaning_notes(
    state: &State,
    next: &Arc<Config>,
    past: Option<RevertTarget>,
) -> Vec<String> {
    let (before, after) = (state.old_settings(), state.old_settings_after(next, past));
    let mut notes = new_meaning_notes(&before.without(&after), next, LISTED_MAX);
    let restored = OldMeaning::new(&after.without(&before), next).unwrap_or_default();
    notes.extend(restored.describe(LISTED_MAX));
    notes
}

/// Describes the new meaning of the `switched` objects in `config`. Each note names at most `listed_max` objects.
pub(in crate::control) fn new_meaning_notes(
    switched: &OldSettings,
    config: &Config,
    listed_max: usize,
) -> Vec<String> {
    let switched = OldSettings::affected_in(config).common(switched);
    let switched = OldMeaning::new(&switched, config).unwrap_or_default();

    let mut notes = Vec::new();
    if let Some(pools) = OldMeaning::list("pool", &switched.partial_weight, listed_max) {
        let note = format!(
            "partial_weight gets its new meaning in {pools}: a region that is partly up passes traffic to the next \
             regions, under every policy"
        );
        notes.push(note);
    }
    if let Some(regions) = OldMeaning::list("region", &switched.connection_limits, listed_max) {
        let note = format!(
            "limits.connections gets its new meaning in {regions}: it counts HAProxy's client connections, idle ones \
             included, which can be many more than the connections to the backend"
        );
        notes.push(note);
    }
    if let Some(pools) = OldMeaning::list("pool", &switched.host_names, listed_max) {
        let note = format!(
            "host names get their new meaning in {pools}: a host name counts once for min_healthy, and has its whole \
             weight in each address family"
        );
        notes.push(note);
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::declared;
    use gslb_state::command::{PutConfig, SetGeneration};
    use gslb_state::{Command, Generation};
    use gslb_test_traffic::TrafficFile;

    fn config(address: &str, partial_weight: bool, connections: u32) -> Arc<Config> {
        let mut file = TrafficFile::default();
        file.region("fra").value("limits", format!("{{ connections = {connections} }}"));
        file.pool("web").value("partial_weight", partial_weight);
        file.endpoint("f1", "fra").address(address);
        declared(&file.finish()).config
    }

    #[test]
    fn edit_and_undo_report_the_switch() {
        let original = config("192.0.2.1", true, 500);
        let old = State {
            generation: Generation::FOURTEENTH,
            config: Arc::clone(&original),
            ..State::default()
        };
        let raise = Command::SetGeneration(SetGeneration { to: Generation::FIFTEENTH });
        let (state, edited) = (old.dry_run(raise).unwrap(), config("192.0.2.2", true, 600));
        assert!(meaning_notes(&old, &edited, None).is_empty());
        assert!(meaning_notes(&state, &original, None).is_empty());
        assert!(meaning_notes(&state, &config("192.0.2.1", false, 500), None).is_empty());
        let notes = meaning_notes(&state, &edited, None);
        assert!(notes[0].starts_with("partial_weight gets its new meaning in pool web:"));
        assert!(notes[1].starts_with("limits.connections gets its new meaning in region fra:"));
        let state = state.dry_run(Command::PutConfig(PutConfig::new(edited))).unwrap();
        let notes = meaning_notes(&state, &original, Some(RevertTarget::Undo(state.revision())));
        assert!(notes.len() == 2 && notes.iter().all(|note| note.contains("its old meaning")));
    }
}
