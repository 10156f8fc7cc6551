//! Starts the rollout of a GeoIP database, which becomes active once all nodes have loaded it.

use super::{GeoIpRollouts, Rollout, names};
use crate::command::change::{Change, Sender, describe_both};
use crate::feed::GeoIpFileInfo;
use crate::{Command, Generation, OldFeature, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RollOutPlaces {
    /// The database files. If empty, each node uses the files from its own configuration.
    pub files: Vec<GeoIpFileInfo>,
    pub reason: String,
}

impl Change for RollOutPlaces {
    fn summary(&self, generation: Generation) -> String {
        let data =
            if generation.has(OldFeature::GeoIpWording) { "GeoIP data" } else { "place data" };
        format!("roll out {data}: {}", names(&self.files))
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let GeoIpRollouts { active, next, .. } = &*state.places;
            names(&next.as_ref().unwrap_or(active).files)
        })
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let (files, reason) = (self.files.clone(), self.reason.clone());
        let (by, at_ms, index) = (by.name.to_owned(), state.time_ms, state.index);
        let places = Arc::make_mut(&mut state.places);
        let is_active = places.active.files == files;
        if is_active && places.next.is_none() {
            refuse!(Conflict, "the nodes use this place data already");
        }
        // If the requested files are already active, only cancel the pending rollout. The nodes have nothing new to
        // load.
        places.next = (!is_active).then_some(Rollout { files, by, reason, at_ms, index });
        Ok(None)
    }
}

impl RollOutPlaces {
    /// Returns whether this command cancels the pending rollout, or restores the previous files.
    pub fn is_rollback(&self, before: &State) -> bool {
        let GeoIpRollouts { active, before: previous, .. } = &*before.places;
        active.files == self.files || previous.as_ref() == Some(&self.files)
    }

    /// Returns the summary of a cancellation or a rollback. Returns `None` for a rollout, and in the format generations
    /// that record these commands as rollouts.
    pub fn rollback_summary(&self, before: &State) -> Option<String> {
        let files = names(&self.files);
        if before.places.active.files == self.files {
            let pending = names(&before.places.next.as_ref()?.files);
            let summary = format!("cancel the rollout of {pending} and keep {files}");
            return before.has(OldFeature::GeoIpWording).then_some(summary);
        }

        let is_named = self.is_rollback(before) && before.has(OldFeature::GeoIpRollbacks);
        is_named.then(|| format!("roll back GeoIP data to {files}"))
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let files = before.places.active.files.clone();
        Some(Command::RollOutPlaces(Self { files, reason: String::new() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::Bench;
    use crate::geoip::UsePlaces;
    use crate::{RefusalCode, State};

    #[test]
    fn cancelled_rollout_is_audited_as_cancellation() {
        let file = GeoIpFileInfo { sha256: [1; 32], bytes: 1, name: "city.mmdb".to_owned() };
        let roll_out =
            |files| Command::RollOutPlaces(RollOutPlaces { files, reason: String::new() });
        for (generation, expected) in [
            (Generation::FOURTEENTH, "roll out place data: the files of each node"),
            (
                Generation::FIFTEENTH,
                "cancel the rollout of city.mmdb and keep the files of each node",
            ),
        ] {
            let mut bench = Bench::empty(generation);
            bench.done(roll_out(vec![file.clone()]));
            bench.done(roll_out(Vec::new()));
            assert_eq!(bench.state.audit.at(bench.state.revision()).unwrap().change, expected);
        }
    }

    #[test]
    fn rollback_is_audited_as_rollback_from_generation_20() {
        let file = GeoIpFileInfo { sha256: [1; 32], bytes: 1, name: "city.mmdb".to_owned() };
        let roll_out =
            |files| Command::RollOutPlaces(RollOutPlaces { files, reason: String::new() });
        for (generation, expected) in [
            (Generation::NINETEENTH, "roll out GeoIP data: the files of each node"),
            (Generation::TWENTIETH, "roll back GeoIP data to the files of each node"),
        ] {
            let mut bench = Bench::empty(generation);
            bench.done(roll_out(vec![file.clone()]));
            let index = bench.state.index;
            bench.done(Command::UsePlaces(UsePlaces { index }));
            bench.done(roll_out(Vec::new()));
            assert_eq!(bench.state.audit.at(bench.state.revision()).unwrap().change, expected);
        }
    }

    #[test]
    fn geoip_rollout_activates_after_load_and_rolls_back() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let file =
            |byte| GeoIpFileInfo { sha256: [byte; 32], bytes: 1, name: format!("{byte}.mmdb") };
        let roll_out = |files: &[GeoIpFileInfo]| {
            let reason = "new data".to_owned();
            Command::RollOutPlaces(RollOutPlaces { files: files.to_vec(), reason })
        };
        let used = |bench: &mut Bench| {
            let index = bench.state.places.next.as_ref().unwrap().index;
            bench.done(Command::UsePlaces(UsePlaces { index }));
            bench.state.places.active.files.clone()
        };
        assert_eq!(bench.refused(roll_out(&[])).0, RefusalCode::Conflict);
        bench.done(roll_out(&[file(1)]));
        assert!(bench.state.places.active.files.is_empty());
        assert_eq!(used(&mut bench), [file(1)]);
        // A newer rollout replaces the pending one, so activating the replaced rollout is refused.
        bench.done(roll_out(&[file(2)]));
        let index = bench.state.places.next.as_ref().unwrap().index;
        bench.done(roll_out(&[file(3)]));
        let outdated = Command::UsePlaces(UsePlaces { index });
        assert_eq!(bench.refused(outdated).0, RefusalCode::NotFound);
        bench.done(roll_out(&[file(1)]));
        assert_eq!(bench.state.places.next, None);
        let copy = State::decode(&bench.state.encode()).unwrap();
        assert_eq!(copy, bench.state);
        bench.done(roll_out(&[]));
        assert_eq!(used(&mut bench), []);
        assert_eq!(bench.state.places.before, None, "a rollback cannot be rolled back");
        bench.done(roll_out(&[file(2)]));
        assert_eq!(used(&mut bench), [file(2)]);
        assert_eq!(bench.state.places.before, Some(Vec::new()));
    }
}
