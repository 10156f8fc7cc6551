//! Rolls back to the previous table of measured RTTs and pins it.

use super::{Latency, LatencyHold};
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Generation, OldFeature, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HoldLatency {
    /// `true` rolls back and pins the table. `false` accepts new tables again.
    pub is_held: bool,
    pub reason: String,
}

impl Change for HoldLatency {
    fn summary(&self, _: Generation) -> String {
        match self.is_held {
            true => "roll measured round trips back".to_owned(),
            false => "take new measured round trips again".to_owned(),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| {
            let held = state.latency.held.as_ref();
            or_none(held.map(|hold| format!("rolled back by {}: {}", hold.by, hold.reason)))
        })
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Latency { measured, before, at_ms, held, rolled_back_ms, .. } =
            Latency::clone(&state.latency);
        let (by, reason) = (by.name.to_owned(), self.reason.clone());
        let latency = match (self.is_held, held) {
            (true, Some(_)) => refuse!(Conflict, "measured round trips were rolled back already"),
            (true, None) if measured.is_empty() => {
                refuse!(
                    NotFound,
                    "no load balancer has measured round trips: see gslbctl latency status"
                )
            }
            // Forget the bad table, so that a second rollback cannot restore it.
            (true, None) if state.has(OldFeature::LatencyRollbackTime) => Latency {
                measured: Arc::clone(&before),
                next: None,
                before,
                at_ms,
                held: Some(LatencyHold { by, reason }),
                rolled_back_ms: state.time_ms,
            },
            (true, None) => Latency {
                measured: before,
                next: None,
                before: measured,
                at_ms,
                held: Some(LatencyHold { by, reason }),
                rolled_back_ms,
            },
            (false, None) => refuse!(NotFound, "measured round trips were not rolled back"),
            (false, Some(_)) => {
                Latency { measured, next: None, before, at_ms, held: None, rolled_back_ms }
            }
        };
        state.latency = Arc::new(latency);
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::Bench;
    use crate::command::StageChunk;
    use crate::latency::{PutMeasured, UseMeasured};
    use crate::{Command, RefusalCode};
    use gslb_model::latency::Measured;

    fn put(bench: &mut Bench, networks: u32) -> Command {
        let (chunks, put) = PutMeasured::with_chunks(&Measured { networks, ..Measured::default() });
        for bytes in chunks {
            bench.done(Command::StageChunk(StageChunk { bytes }));
        }
        Command::PutMeasured(put)
    }

    #[test]
    fn rollback_is_recorded_and_final_from_generation_15() {
        for (generation, expected) in
            [(Generation::FOURTEENTH, (2, false)), (Generation::FIFTEENTH, (1, true))]
        {
            let mut bench = Bench::empty(generation);
            for count in [1, 2] {
                let put = put(&mut bench, count);
                bench.done(put);
                bench.done(Command::UseMeasured(UseMeasured {}));
            }
            for is_held in [true, false, true] {
                let reason = "INC-7".to_owned();
                bench.done(Command::HoldLatency(HoldLatency { is_held, reason }));
            }
            let latency = State::decode(&bench.state.encode()).unwrap().latency;
            assert_eq!((latency.measured.networks, latency.rolled_back_ms > 0), expected);
        }
    }

    #[test]
    fn rollback_pins_previous_table_until_released() {
        let mut bench = Bench::empty(Generation::NEWEST);
        let hold = |is_held| {
            let reason = "INC-7".to_owned();
            Command::HoldLatency(HoldLatency { is_held, reason })
        };
        assert_eq!(bench.refused(hold(true)).0, RefusalCode::NotFound);
        let networks = |bench: &Bench| bench.state.latency.measured.networks;
        for count in [1, 2] {
            let put = put(&mut bench, count);
            bench.done(put.clone());
            assert_eq!(networks(&bench), count - 1);
            bench.done(Command::UseMeasured(UseMeasured {}));
            assert_eq!(networks(&bench), count);
            // Applying a table removes its staged chunks, so repeating the command is refused.
            assert!(bench.state.staged.is_empty());
            assert_eq!(bench.refused(put).0, RefusalCode::NotStaged);
        }
        bench.done(hold(true));
        let new = put(&mut bench, 3);
        assert!(networks(&bench) == 1 && matches!(bench.send(new), Reply::Refused { .. }));
        assert_eq!(bench.refused(hold(true)).0, RefusalCode::Conflict);
        let copy = State::decode(&bench.state.encode()).unwrap();
        assert_eq!(copy, bench.state);
        bench.done(hold(false));
        let new = put(&mut bench, 4);
        bench.done(new);
        bench.done(Command::UseMeasured(UseMeasured {}));
        assert_eq!(networks(&bench), 4);
        bench.done(hold(true));
        assert_eq!(networks(&bench), 1);
    }
}
