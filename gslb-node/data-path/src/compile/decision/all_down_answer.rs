//! The kind of answer that clients get while no region of a pool is up.

use crate::wire::ede::Ede;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AllDownAnswer {
    /// Endpoints are returned even though they are down.
    All,
    /// The answers contain the endpoints from the last time that any region was up.
    LastGood,
    Fallback,
    Nodata,
    Servfail,
}

impl AllDownAnswer {
    /// Returns the keyword used in traffic files, a clause that describes the effect on clients, and the EDE of the
    /// responses.
    fn texts(self) -> (&'static str, &'static str, &'static Ede) {
        match self {
            Self::All => ("all", "clients still get endpoints that are down", &Ede::SERVING_ALL),
            Self::LastGood => (
                "last_good",
                "clients get the endpoints that were up last",
                &Ede::SERVING_LAST_GOOD,
            ),
            Self::Fallback => ("fallback", "clients get the fallback", &Ede::SERVING_FALLBACK),
            Self::Nodata => ("nodata", "queries get no records (NODATA)", &Ede::SERVING_NODATA),
            Self::Servfail => ("servfail", "queries get SERVFAIL", &Ede::SERVING_SERVFAIL),
        }
    }

    pub fn keyword(self) -> &'static str {
        self.texts().0
    }

    pub fn description(self) -> &'static str {
        self.texts().1
    }

    pub fn ede(self) -> &'static Ede {
        self.texts().2
    }
}
