//! The incidents.

use clap::ValueEnum;
use std::time::Duration;

/// The TTL of all answers, in seconds.
pub(crate) const TTL_S: u32 = 30;

/// An incident of the preferred region. The variants are in the order of the table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Incident {
    /// The endpoint refuses connections.
    Refuse,
    /// All packets to the endpoint are dropped.
    BlackHole,
    /// 30 % of the requests and probes get status 500.
    Errors30,
    /// 50 % of the requests and probes get status 500.
    Errors50,
    /// The endpoint refuses connections for 20 s, then works for 20 s, and so on.
    Flap,
    /// Two endpoints restart in turn, for 15 s each and 10 s apart.
    Restart,
    /// Responses take 1.5 s instead of 0.15 s.
    Slow,
    /// 20 % of the packets to the endpoint are dropped.
    Loss,
    /// `/health` passes, but all other requests get status 500.
    Hidden,
    /// The endpoint refuses connections, and the next region cannot take all its clients.
    Overload,
    /// The endpoint is unreachable from the clients' site only.
    Continent,
    /// Nothing fails.
    Control,
}

impl Incident {
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Refuse => "endpoint refuses",
            Self::BlackHole => "black hole",
            Self::Errors30 => "30 % errors",
            Self::Errors50 => "50 % errors",
            Self::Flap => "flapping",
            Self::Restart => "rolling restart",
            Self::Slow => "ten times slower",
            Self::Loss => "20 % packet loss",
            Self::Hidden => "errors behind a good `/health`",
            Self::Overload => "failover overloads the next region",
            Self::Continent => "unreachable from one continent",
            Self::Control => "control: no incident",
        }
    }

    /// Returns the requests that fail even with instant detection, because a cached answer lasts half a TTL on average.
    pub(crate) fn ttl_alone(self) -> f64 {
        let failing_share = match self {
            Self::Refuse | Self::BlackHole | Self::Slow | Self::Hidden | Self::Continent => 1.0,
            // The endpoint is back after 20 s, before the last cached answers expire.
            Self::Flap => 8.0 / 9.0,
            // In the overload, half of the clients lose their region.
            Self::Errors50 | Self::Overload => 0.5,
            Self::Errors30 => 0.3,
            Self::Loss => 0.2,
            Self::Restart | Self::Control => 0.0,
        };
        failing_share * f64::from(TTL_S) / 2.0
    }

    /// Returns the time after which a client gives up a request.
    pub(crate) fn deadline(self) -> Duration {
        Duration::from_secs(if matches!(self, Self::Slow | Self::Loss) { 1 } else { 5 })
    }
}
