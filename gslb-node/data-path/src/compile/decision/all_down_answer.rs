//! The fallback while no region of a pool is up.

use crate::wire::ede::Ede;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AllDownAnswer {
    /// Sick endpoints are given all the same.
    All,
    /// What was given when a region was last up.
    LastGood,
    Fallback,
    Nodata,
    Servfail,
}

impl AllDownAnswer {
    /// Its word as in files, what clients get as part of a sentence, and what the answers say of themselves.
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

    pub fn word(self) -> &'static str {
        self.texts().0
    }

    pub fn told(self) -> &'static str {
        self.texts().1
    }

    pub fn ede(self) -> &'static Ede {
        self.texts().2
    }
}
