//! Expiry of timed objects in cluster time, with one table row per kind of object.

use super::State;
use super::audit::own_act;

pub(crate) type Ended = (String, String);

struct Kind {
    /// Returns the earliest expiry of this kind, in cluster time (ms since 1970).
    first_ms: fn(&State) -> Option<u64>,
    /// Removes and returns the expired objects of this kind.
    end: fn(&mut State) -> Vec<Ended>,
}

const KINDS: [Kind; 5] = [
    Kind { first_ms: State::first_override_end, end: State::end_overrides },
    Kind { first_ms: State::first_token_end, end: State::end_tokens },
    Kind { first_ms: State::first_invite_end, end: State::end_invites },
    Kind { first_ms: State::first_site_override_end, end: State::end_site_overrides },
    Kind { first_ms: State::first_probe_pause_end, end: State::end_probe_pauses },
];

impl State {
    /// Returns the time of the next expiry or ramp step, in cluster time (ms since 1970).
    pub fn next_expiry(&self) -> Option<u64> {
        KINDS
            .iter()
            .filter_map(|kind| (kind.first_ms)(self))
            .chain(self.staged.next_expiry())
            .chain(self.drills.next_ms())
            .chain(self.next_start_ms())
            .chain(self.next_release_ms())
            .min()
    }

    /// Removes expired objects and executes the due steps of drills, slow starts and brakes. Expiries other than those
    /// of staged chunks are audited if `is_audited` is set.
    pub(crate) fn end_what_has_expired(&mut self, is_told: bool) {
        if self.next_expiry().is_none_or(|at| at > self.time_ms) {
            return;
        }
        self.end_staged();
        let ended: Vec<Ended> = KINDS.iter().flat_map(|kind| (kind.end)(self)).collect();
        for (what, was) in ended.into_iter().filter(|_| is_told) {
            let change = worded!(self.generation, "{what} has expired", "{what} has ended by time");
            self.tell_act(own_act(change, was));
        }
        self.advance_drills();
        self.advance_starts();
        self.release_brakes();
        // Evaluate drills here, because the command that advanced the time may be refused or may be a retry.
        self.judge_drills();
    }
}
