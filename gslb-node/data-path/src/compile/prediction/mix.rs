//! The mix of A and AAAA queries, which decides how much each address family counts in shares and forecasts.

use crate::wire::code::rtype;
use serde::{Deserialize, Serialize};

/// The unit of a mix is one in this many queries.
const SCALE: u16 = 10_000;

/// The share of AAAA queries among the queries of some clients. All other types are steered like A queries.
///
/// Predictions without a sample assume half of each, because most clients query both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QueryMix(u16);

impl Default for QueryMix {
    fn default() -> Self {
        Self(SCALE / 2)
    }
}

impl QueryMix {
    pub const ONLY_A: Self = Self(0);
    pub const ONLY_AAAA: Self = Self(SCALE);

    /// Returns the mix of a single query.
    pub(crate) fn of_type(qtype: u16) -> Self {
        if qtype == rtype::AAAA { Self::ONLY_AAAA } else { Self::ONLY_A }
    }

    fn aaaa_share(self) -> f64 {
        f64::from(self.0.min(SCALE)) / f64::from(SCALE)
    }

    /// Returns the factors for the shares in the A answers and in the AAAA answers. `denied` is the fraction of the
    /// AAAA queries that get no records. Their clients use the A answer instead.
    pub(crate) fn factors(self, denied: f64) -> [f64; 2] {
        let aaaa = self.aaaa_share();
        [1.0 - aaaa + aaaa * denied, aaaa]
    }
}

/// A sum of query rates that keeps their mix.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MixedRate {
    /// Queries per second.
    pub(crate) total: f64,
    aaaa: f64,
}

impl MixedRate {
    pub(crate) fn add(&mut self, rate: f64, mix: QueryMix) {
        self.total += rate;
        self.aaaa += rate * mix.aaaa_share();
    }

    pub(crate) fn mix(self) -> QueryMix {
        if self.total > 0.0 {
            QueryMix((self.aaaa / self.total * f64::from(SCALE)).round() as u16)
        } else {
            QueryMix::default()
        }
    }
}
