//! Status icons. A state is always shown with a shape, a colour and a word, never with a colour alone.

use crate::print::Tone;
use gslb_api::HealthState;

/// The status icon for a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::console) enum Mark {
    Up,
    /// The state needs attention.
    Warn,
    /// The region or endpoint is failing, but clients are still sent to it.
    Failing,
    /// The region, endpoint or node is out of service.
    Down,
    /// An operator set this state manually.
    Hand,
    /// The state is unknown.
    Unknown,
    /// A neutral state that is neither good nor bad.
    Plain,
}

impl Mark {
    /// Returns the icon for the health state of a region or an endpoint.
    pub(in crate::console) fn of(state: HealthState) -> Self {
        match state {
            HealthState::Up => Self::Up,
            HealthState::Partial | HealthState::Degraded => Self::Warn,
            HealthState::Failing => Self::Failing,
            HealthState::Down => Self::Down,
            HealthState::Drained | HealthState::ForcedDown | HealthState::Drill => Self::Hand,
            HealthState::Unknown => Self::Unknown,
            HealthState::Unused => Self::Plain,
        }
    }

    /// Returns the icon for a text that a command prints in `tone`.
    pub(in crate::console) fn of_tone(tone: Tone) -> Self {
        match tone {
            Tone::Good => Self::Up,
            Tone::Warn => Self::Warn,
            Tone::Bad => Self::Down,
            Tone::Faint => Self::Unknown,
            Tone::Plain | Tone::Strong => Self::Plain,
        }
    }

    /// Returns the icon's colour class in the style sheet.
    pub(in crate::console) fn name(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Warn => "warn",
            Self::Failing | Self::Down => "down",
            Self::Hand => "hand",
            Self::Unknown | Self::Plain => "none",
        }
    }

    /// Returns the name of the icon's SVG symbol in `base.html`.
    pub(in crate::console) fn symbol(self) -> &'static str {
        match self {
            Self::Failing => "kept",
            Self::Unknown => "lost",
            other => other.name(),
        }
    }

    /// Returns the icon as SVG markup. The markup contains no external input, so templates may insert it unescaped.
    pub(in crate::console) fn shape(self) -> String {
        let (name, symbol) = (self.name(), self.symbol());
        format!(
            "<svg class=\"mark m-{name}\" aria-hidden=\"true\"><use href=\"#s-{symbol}\"/></svg>"
        )
    }
}
