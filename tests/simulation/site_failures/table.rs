//! The layouts, the events, and the expected outcome of each combination. `docs/two-sites.md` has the same table.

use Site::{Fra, Iad, Lon};
use clap::ValueEnum;
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(super) enum Site {
    Fra,
    Iad,
    Lon,
}

impl Site {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Fra => "fra",
            Iad => "iad",
            Lon => "lon",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Layout {
    TwoOne,
    OneOneWitness,
    TwoTwoWitness,
    ThreeSites,
}

impl Layout {
    pub(super) fn nodes(self) -> impl Iterator<Item = (u64, Site)> {
        let sites: &[Site] = match self {
            Self::TwoOne => &[Fra, Fra, Iad],
            Self::OneOneWitness | Self::ThreeSites => &[Fra, Iad, Lon],
            Self::TwoTwoWitness => &[Fra, Fra, Iad, Iad, Lon],
        };
        (1..).zip(sites.iter().copied())
    }

    pub(super) fn nodes_at(self, site: Site) -> impl Iterator<Item = u64> {
        self.nodes().filter(move |node| node.1 == site).map(|node| node.0)
    }

    pub(super) fn has_witness_at(self, site: Site) -> bool {
        site == Lon && self != Self::ThreeSites
    }

    pub(super) fn serving_nodes(self) -> impl Iterator<Item = (u64, Site)> {
        self.nodes().filter(move |node| !self.has_witness_at(node.1))
    }
}

/// A failure. Unless stated otherwise, it hits the active site, or its link to the standby.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Event {
    Power,
    StandbyPower,
    /// The standby's server returns only after the active site has lost power.
    PowerWhileStandbyRestarts,
    PowerWhileStandbyDrained,
    PowerWhileDrained,
    PowerAndTakeover,
    /// The standby's nodes restart during the outage, and again as the active site returns.
    PowerAndRestart,
    /// Both sites lose power, and only the standby starts.
    ColdStart,
    Link,
    /// The leader's site can send to the other site, but receives nothing from it.
    OneWayLoss,
    FlappingLink,
    LinkThenServer,
    Uplink,
    /// Only clients and references can reach the site.
    ActiveIsolated,
    StandbyIsolated,
    /// The check fails at both sites.
    BrokenCheck,
    /// A new monitor fails at both sites from its first probe.
    BrokenMonitor,
    /// The standby's server fails for some seconds right after it has taken over.
    Promotion,
}

impl Event {
    pub(super) const fn hits_only_servers(self) -> bool {
        matches!(self, Self::BrokenCheck | Self::BrokenMonitor | Self::Promotion)
    }

    pub(super) const fn cuts_one_link(self) -> bool {
        matches!(self, Self::Link | Self::OneWayLoss | Self::FlappingLink | Self::LinkThenServer)
    }
}

/// The sites that a node's answers name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Answers {
    pub(super) db: Site,
    pub(super) www: Site,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Stays,
    FailsOver,
    /// The isolated standby answers `www` with itself, and leaves `db` alone.
    ManualStays,
    /// Each side answers with itself. After the repair, all follow the given site, which had the majority.
    Splits(Site),
}

impl Outcome {
    pub(super) fn answers_at(self, site: Site) -> Answers {
        match (self, site) {
            (Self::ManualStays, Iad) => Answers { db: Fra, www: Iad },
            (Self::Stays | Self::ManualStays, _) | (Self::Splits(_), Fra) => {
                Answers { db: Fra, www: Fra }
            }
            (Self::FailsOver | Self::Splits(_), _) => Answers { db: Iad, www: Iad },
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Cell {
    pub(super) layout: Layout,
    pub(super) event: Event,
    pub(super) leader: Site,
    pub(crate) seed: u64,
}

impl Cell {
    pub(crate) fn all(seed: u64) -> Vec<Self> {
        let mut cells = Vec::new();
        for &layout in Layout::value_variants() {
            for &event in Event::value_variants() {
                cells.extend([Fra, Iad].map(|leader| Self { layout, event, leader, seed }));
            }
        }
        // A takeover needs a lost quorum, and a failover across a failed link needs a third site.
        cells.retain(|cell| {
            cell.event
                != if cell.layout == Layout::TwoOne {
                    Event::LinkThenServer
                } else {
                    Event::PowerAndTakeover
                }
        });
        cells.retain(|cell| !cell.event.hits_only_servers() || cell.leader == Fra);
        cells
    }

    pub(super) fn outcome(self) -> Outcome {
        use Event::{ActiveIsolated, FlappingLink, Link, OneWayLoss, StandbyIsolated};
        match (self.event, self.layout) {
            (OneWayLoss, Layout::TwoOne) if self.leader == Fra => Outcome::ManualStays,
            (
                Link | OneWayLoss | FlappingLink | ActiveIsolated | StandbyIsolated,
                Layout::TwoOne,
            ) => Outcome::Splits(Fra),
            (
                Link
                | OneWayLoss
                | FlappingLink
                | Event::StandbyPower
                | Event::BrokenCheck
                | Event::BrokenMonitor,
                _,
            ) => Outcome::Stays,
            (ActiveIsolated, _) => Outcome::Splits(Iad),
            (StandbyIsolated, _) => Outcome::ManualStays,
            _ => Outcome::FailsOver,
        }
    }

    pub(super) const fn site_without_quorum(self) -> Option<Site> {
        match (self.event, self.layout) {
            (Event::OneWayLoss, _) if matches!(self.leader, Fra) => None,
            (Event::Uplink, _) => None,
            _ if self.event.hits_only_servers() => None,
            (Event::StandbyIsolated, _) | (_, Layout::TwoOne) => Some(Iad),
            (Event::ActiveIsolated, _) => Some(Fra),
            _ => None,
        }
    }

    /// Returns the monitor's `interval` and `timeout` in seconds. An even seed detects failures before an election
    /// ends, and an odd seed has the default settings.
    pub(super) const fn monitor_s(self) -> (u64, u64) {
        if self.seed.is_multiple_of(2) { (2, 1) } else { (10, 3) }
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}_{:?}_led_by_{}_{}", self.layout, self.event, self.leader.name(), self.seed)
    }
}
