//! The one encoding that degradations, the causes of votes and the marks of release 0.9 share.

use super::{Degradation, DownCause, RoughTime, VoteCause};
use serde::{Deserialize, Serialize};

/// The names and the order of the variants are part of the stored formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StoredCause {
    Cooldown,
    RequestErrors,
    SlowProbes,
    FailedProbes,
    NoVerdict,
    SlowerThanUsual { usual: RoughTime, took: RoughTime, monitor: [u8; 2] },
    RareErrors,
    Unreachable,
    NeverReached,
    Standby,
    MarkedFailure,
}

impl From<Degradation> for StoredCause {
    fn from(degradation: Degradation) -> Self {
        match degradation {
            Degradation::Cooldown => Self::Cooldown,
            Degradation::RequestErrors => Self::RequestErrors,
            Degradation::SlowProbes => Self::SlowProbes,
            Degradation::FailedProbes => Self::FailedProbes,
            Degradation::NoVerdict => Self::NoVerdict,
            Degradation::SlowerThanUsual { usual, took, monitor } => {
                Self::SlowerThanUsual { usual, took, monitor }
            }
            Degradation::RareErrors => Self::RareErrors,
            Degradation::StandbyVotes => Self::Standby,
        }
    }
}

impl From<StoredCause> for Degradation {
    fn from(stored: StoredCause) -> Self {
        match stored {
            StoredCause::Cooldown => Self::Cooldown,
            StoredCause::RequestErrors => Self::RequestErrors,
            StoredCause::SlowProbes => Self::SlowProbes,
            StoredCause::FailedProbes => Self::FailedProbes,
            StoredCause::NoVerdict => Self::NoVerdict,
            StoredCause::SlowerThanUsual { usual, took, monitor } => {
                Self::SlowerThanUsual { usual, took, monitor }
            }
            StoredCause::RareErrors => Self::RareErrors,
            StoredCause::Standby => Self::StandbyVotes,
            // Only a mark stores a failure in place of a degradation. `served/previous_release.rs` keeps its kind.
            StoredCause::Unreachable | StoredCause::NeverReached | StoredCause::MarkedFailure => {
                Self::FailedProbes
            }
        }
    }
}

impl From<VoteCause> for StoredCause {
    fn from(cause: VoteCause) -> Self {
        match cause {
            VoteCause::Degraded(degradation) => degradation.into(),
            VoteCause::Standby => Self::Standby,
            VoteCause::Down(DownCause::Unreachable) => Self::Unreachable,
            VoteCause::Down(DownCause::NeverReached) => Self::NeverReached,
        }
    }
}

impl From<StoredCause> for VoteCause {
    fn from(stored: StoredCause) -> Self {
        match stored {
            StoredCause::Unreachable => Self::Down(DownCause::Unreachable),
            StoredCause::NeverReached => Self::Down(DownCause::NeverReached),
            other => Degradation::from(other).into(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::formats::{decode_message, encode_message, extensible};
    use serde::de::DeserializeOwned;
    use std::fmt::Debug;

    /// The degradations with their bytes, in the order of the variants.
    const DEGRADATIONS: [(Degradation, &[u8]); 8] = [
        (Degradation::Cooldown, &[0]),
        (Degradation::RequestErrors, &[1]),
        (Degradation::SlowProbes, &[2]),
        (Degradation::FailedProbes, &[3]),
        (Degradation::NoVerdict, &[4]),
        (
            Degradation::SlowerThanUsual {
                usual: RoughTime::from_ms(11),
                took: RoughTime::from_ms(12),
                monitor: [13, 14],
            },
            &[5, 11, 12, 13, 14],
        ),
        (Degradation::RareErrors, &[6]),
        (Degradation::StandbyVotes, &[9]),
    ];

    fn assert_bytes<T: Serialize + DeserializeOwned + Debug + PartialEq>(value: &T, bytes: &[u8]) {
        assert_eq!(encode_message(value), bytes, "{value:?}");
        assert_eq!(decode_message::<T>(bytes).unwrap(), *value);

        // The extensible encoding ends the fields of a variant with a zero.
        let mut expected = bytes.to_vec();
        if bytes.len() > 1 {
            expected.push(0);
        }
        let mut written = Vec::new();
        extensible::append(value, &mut written);
        assert_eq!(written, expected, "{value:?}");
        assert_eq!(extensible::take::<T>(&mut written.as_slice()).unwrap(), *value);
    }

    #[test]
    fn every_cause_keeps_its_bytes() {
        for (degradation, bytes) in DEGRADATIONS {
            assert_bytes(&degradation, bytes);
            assert_bytes(&VoteCause::from(degradation), bytes);
        }
        assert_bytes(&VoteCause::Down(DownCause::Unreachable), &[7]);
        assert_bytes(&VoteCause::Down(DownCause::NeverReached), &[8]);
        assert_bytes(&VoteCause::Standby, &[9]);
        assert_bytes(&StoredCause::MarkedFailure, &[10]);
    }

    #[test]
    fn degradations_are_ordered_like_their_bytes() {
        assert!(DEGRADATIONS.is_sorted_by_key(|(degradation, _)| degradation));
    }
}
