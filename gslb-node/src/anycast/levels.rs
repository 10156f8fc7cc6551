//! The announcement level of each prefix: whether its route is announced, draining or withdrawn.

use super::bgp::Level;
use crate::config::Family;
use geo::Prefix;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// One value for IPv4 and one for IPv6.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ByFamily<T> {
    pub(super) v4: T,
    pub(super) v6: T,
}

impl<T> ByFamily<T> {
    pub(super) fn from_fn(mut make: impl FnMut(Family) -> T) -> Self {
        Self { v4: make(Family::Ipv4), v6: make(Family::Ipv6) }
    }

    pub(super) fn get(&self, family: Family) -> &T {
        match family {
            Family::Ipv4 => &self.v4,
            Family::Ipv6 => &self.v6,
        }
    }

    pub(super) fn get_mut(&mut self, family: Family) -> &mut T {
        match family {
            Family::Ipv4 => &mut self.v4,
            Family::Ipv6 => &mut self.v6,
        }
    }
}

/// The announcement levels for the routers, per address family. Prefixes with an address that this machine lacks are
/// withdrawn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Levels {
    pub(super) families: ByFamily<Level>,
    /// Anycast addresses that are currently not assigned to this machine.
    pub(super) absent: BTreeSet<IpAddr>,
}

impl Levels {
    pub(super) fn all(level: Level) -> Self {
        Self { families: ByFamily { v4: level, v6: level }, absent: BTreeSet::new() }
    }

    /// Returns the level at which a prefix is announced to the routers.
    pub(super) fn for_prefix(&self, prefix: &Prefix) -> Level {
        let level = *self.families.get(Family::from_prefix(prefix));
        let is_absent = self.absent.iter().any(|ip| prefix.contains(*ip));
        if is_absent && level != Level::Closed { Level::Withdrawn } else { level }
    }

    /// Returns the more active of the IPv4 and IPv6 announcement levels. Announced ranks above draining, and draining
    /// ranks above withdrawn.
    pub(super) fn best(&self) -> Level {
        let Self { families: ByFamily { v4, v6 }, .. } = self;
        let is_any = |level| *v4 == level || *v6 == level;
        let known = [Level::Announced, Level::Draining].into_iter().find(|level| is_any(*level));
        known.unwrap_or(*v4)
    }

    /// Returns these levels with every announced route set to draining.
    pub(super) fn drained(mut self) -> Self {
        for level in [&mut self.families.v4, &mut self.families.v6] {
            if *level == Level::Announced {
                *level = Level::Draining;
            }
        }
        self
    }

    /// Returns whether the sessions must close because the node is stopping.
    pub(super) fn are_closed(&self) -> bool {
        self.families.v4 == Level::Closed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_level_depends_on_family_and_addresses() {
        let prefix = |text: &str| text.parse::<Prefix>().unwrap();
        let absent = BTreeSet::from(["192.0.2.54".parse().unwrap()]);
        let families = ByFamily { v4: Level::Announced, v6: Level::Withdrawn };
        let levels = Levels { families, absent };
        for (text, level, drained) in [
            ("192.0.2.53/32", Level::Announced, Level::Draining),
            ("192.0.2.54/32", Level::Withdrawn, Level::Withdrawn),
            ("192.0.2.0/24", Level::Withdrawn, Level::Withdrawn),
            ("2001:db8::/48", Level::Withdrawn, Level::Withdrawn),
        ] {
            assert_eq!(levels.for_prefix(&prefix(text)), level, "{text}");
            assert_eq!(levels.clone().drained().for_prefix(&prefix(text)), drained, "{text}");
        }
        assert_eq!(levels.best(), Level::Announced);
        assert!(!levels.are_closed() && Levels::all(Level::Closed).are_closed());
    }
}
