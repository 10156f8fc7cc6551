//! A state as a shape, a colour and a word: never as a colour alone.

use gslb_api::HealthState;

/// What a state means to the reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::console) enum Mark {
    Up,
    /// Worth a look.
    Warn,
    /// It fails, and clients are sent there all the same.
    Failing,
    /// Out of service.
    Down,
    /// A person did this.
    Hand,
    /// Nobody knows.
    Unknown,
    /// There is nothing to judge.
    Plain,
}

impl Mark {
    /// That of a region or an endpoint.
    pub(in crate::console) fn of(state: HealthState) -> Self {
        match state {
            HealthState::Up => Self::Up,
            HealthState::Partial => Self::Warn,
            HealthState::Failing => Self::Failing,
            HealthState::Down => Self::Down,
            HealthState::Drained | HealthState::ForcedDown | HealthState::Drill => Self::Hand,
            HealthState::Unknown => Self::Unknown,
            HealthState::Unused => Self::Plain,
        }
    }

    /// Its colour, as the style sheet names it.
    pub(in crate::console) fn name(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Warn => "warn",
            Self::Failing | Self::Down => "down",
            Self::Hand => "hand",
            Self::Unknown | Self::Plain => "none",
        }
    }

    /// Its shape in `base.html`.
    pub(in crate::console) fn symbol(self) -> &'static str {
        match self {
            Self::Failing => "kept",
            Self::Unknown => "lost",
            other => other.name(),
        }
    }

    /// The shape. Nothing of it comes from outside, so that templates may take it as it is.
    pub(in crate::console) fn shape(self) -> String {
        let (name, symbol) = (self.name(), self.symbol());
        format!(
            "<svg class=\"mark m-{name}\" aria-hidden=\"true\"><use href=\"#s-{symbol}\"/></svg>"
        )
    }
}
