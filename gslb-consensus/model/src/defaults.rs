//! The defaults of a traffic file that differ from those of the previous release.
//!
//! ```text
//! the file omits a setting --> the new default --> before `finish-upgrade`: replaced by the previous value
//! a stored previous value ---> written out by `export`, so that applying the export changes nothing
//! ```

use crate::monitor::BalancerKind;
use crate::{Check, Config, FamilyTiers, Monitor, Policy, Share};
use std::sync::Arc;

/// A default that starts with the first apply after `finish-upgrade`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NewDefault {
    AutoDegrade,
    FollowedUpgrade,
    EnvoyStats,
    FamiliesTogether,
}

impl NewDefault {
    pub const ALL: [Self; 4] =
        [Self::AutoDegrade, Self::FollowedUpgrade, Self::EnvoyStats, Self::FamiliesTogether];

    /// Returns the section of the traffic file that has the setting.
    pub fn section(self) -> &'static str {
        match self {
            Self::AutoDegrade | Self::FollowedUpgrade | Self::EnvoyStats => "monitors",
            Self::FamiliesTogether => "policies",
        }
    }

    /// Returns the effect of this default, as the end of a sentence about the objects of its section.
    pub fn effect(self) -> &'static str {
        match self {
            Self::AutoDegrade => {
                "move clients away from slow or partly failing regions, except from an elected leader"
            }
            Self::FollowedUpgrade => "follow a redirect to HTTPS, and fail if the site does",
            Self::EnvoyStats => "also read /stats, and fail if Envoy has no working server",
            Self::FamiliesTogether => {
                "answer AAAA queries with NODATA while a region with clients lacks IPv6"
            }
        }
    }

    /// Returns the line of a traffic file that keeps the previous value.
    pub fn previous_line(self) -> &'static str {
        match self {
            Self::AutoDegrade => "degrade = \"20%\"",
            Self::FollowedUpgrade => "redirects = 0",
            Self::EnvoyStats => "path = \"/ready\"",
            Self::FamiliesTogether => "families = \"separate\"",
        }
    }
}

impl Monitor {
    /// Returns whether this monitor has the value that the previous release used for an omitted setting.
    pub fn has_previous_value(&self, default: NewDefault) -> bool {
        match (default, &self.check) {
            (NewDefault::AutoDegrade, _) => {
                self.is_auto_by_default()
                    && !self.degrade.is_auto
                    && self.degrade.bad_probes == Some(Share::FIFTH)
            }
            (NewDefault::FollowedUpgrade, Check::Http(check)) => {
                check.accepts_upgrade() && check.redirects == 0 && !check.follows_upgrade
            }
            (NewDefault::EnvoyStats, Check::Balancer(check)) => {
                check.program == BalancerKind::Envoy
                    && check.reads_default_page()
                    && !check.adds_stats
            }
            (
                NewDefault::FollowedUpgrade | NewDefault::EnvoyStats | NewDefault::FamiliesTogether,
                _,
            ) => false,
        }
    }
}

impl Policy {
    /// Returns whether `families` has the default of the previous release, and the new default would differ.
    pub fn has_previous_families(&self) -> bool {
        self.families == FamilyTiers::Separate && self.default_families() != FamilyTiers::Separate
    }
}

impl Config {
    /// Returns the IDs of the objects that have the previous value of a default.
    pub fn with_previous_value(&self, default: NewDefault) -> Vec<&str> {
        if default == NewDefault::FamiliesTogether {
            let policies = self.policies.values().filter(|policy| policy.has_previous_families());
            return policies.map(|policy| policy.id.as_str()).collect();
        }
        let monitors = self.monitors.values().filter(|monitor| monitor.has_previous_value(default));
        monitors.map(|monitor| monitor.id.as_str()).collect()
    }

    /// Gives the omitted settings the defaults of the previous release, whose nodes cannot read the new ones.
    pub fn use_previous_defaults(&mut self) {
        for monitor in self.monitors.values_mut() {
            let mut previous = Monitor::clone(monitor);
            previous.degrade = previous.degrade.without_implied_auto();
            match &mut previous.check {
                Check::Http(check) => check.follows_upgrade = false,
                Check::Balancer(check) => check.adds_stats = false,
                _ => {}
            }

            // An unchanged monitor stays shared with the committed configuration.
            if previous != **monitor {
                *monitor = Arc::new(previous);
            }
        }

        for policy in self.policies.values_mut() {
            if policy.families == FamilyTiers::TogetherByDefault {
                Arc::make_mut(policy).families = FamilyTiers::Separate;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::NewDefault::{AutoDegrade, EnvoyStats, FollowedUpgrade};
    use super::*;
    use crate::document;

    fn parse(text: &str) -> Config {
        document::read(text, None, &|_| Err(String::new())).unwrap()
    }

    fn config(lines: &str) -> Config {
        parse(&format!("[[monitors]]\nid = 'm'\n{lines}"))
    }

    fn previous_values(config: &Config) -> Vec<NewDefault> {
        NewDefault::ALL
            .into_iter()
            .filter(|it| !config.with_previous_value(*it).is_empty())
            .collect()
    }

    #[test]
    fn previous_lines_keep_the_previous_defaults_and_exports_change_nothing() {
        for (lines, changed) in [
            ("kind = 'http'", &[AutoDegrade, FollowedUpgrade][..]),
            ("kind = 'http'\nmax_response_time = '1s'", &[AutoDegrade, FollowedUpgrade]),
            ("kind = 'http'\ndegrade = 'auto'", &[FollowedUpgrade]),
            ("kind = 'http'\ninvert = true", &[FollowedUpgrade]),
            ("kind = 'http'\nstatus = ['200-399']", &[AutoDegrade]),
            ("kind = 'http'\nbody = 'ok'", &[AutoDegrade]),
            ("kind = 'http'\nredirects = 2\ndegrade = 'off'", &[]),
            ("kind = 'https'", &[AutoDegrade]),
            ("kind = 'haproxy'", &[AutoDegrade]),
            ("kind = 'envoy'", &[AutoDegrade, EnvoyStats]),
            ("kind = 'envoy'\npath = '/stats'\ndegrade = '30%'", &[]),
            ("kind = 'push'", &[]),
        ] {
            let new = config(lines);
            assert_eq!(previous_values(&new), [], "{lines}");

            let mut previous = new.clone();
            previous.use_previous_defaults();
            assert_eq!(previous_values(&previous), changed, "{lines}");

            let kept = Vec::from_iter(changed.iter().map(|it| it.previous_line())).join("\n");
            assert_eq!(config(&format!("{lines}\n{kept}")), previous, "{lines}");
            for config in [new, previous] {
                assert_eq!(parse(&document::write(&config)), config, "{lines}");
            }
        }
    }

    #[test]
    fn families_are_together_by_default_unless_clients_are_steered_by_location() {
        let failover = "filters = [{ kind = 'failover', order = ['fra'] }]";
        let rule = |clients| {
            format!(
                "filters = [{{ kind = 'weighted', rules = [{{ clients = '{clients}', weights = {{ fra = 1 }} }}] }}]"
            )
        };
        for (lines, is_together, was_together) in [
            ("", true, false),
            (failover, true, false),
            (&rule("192.0.2.0/24"), true, false),
            (&rule("DE"), false, false),
            ("filters = [{ kind = 'proximity' }]", false, false),
            ("filters = [{ kind = 'proximity' }]\nfamilies = 'together'", true, true),
            ("filters = [{ kind = 'failover', order = ['fra'], resume = 'manual' }]", true, true),
            ("families = 'together'", true, true),
            ("families = 'separate'", false, false),
        ] {
            let region = "regions = [{ id = 'fra', location = { lat = 50.0, lon = 8.0 } }]";
            let new = parse(&format!("{region}\n[[policies]]\nid = 'p'\n{lines}"));
            assert_eq!(new.policies["p"].keeps_families_together(), is_together, "{lines}");

            let mut previous = new.clone();
            previous.use_previous_defaults();
            assert_eq!(previous.policies["p"].keeps_families_together(), was_together, "{lines}");
            let stored = serde_json::to_string(&*previous.policies["p"]).unwrap();
            assert_eq!(stored.contains("families"), lines.contains("together"), "{stored}");

            for config in [new, previous] {
                assert_eq!(parse(&document::write(&config)), config, "{lines}");
            }
        }
    }

    #[test]
    fn previous_defaults_store_no_new_field() {
        for kind in ["http", "envoy"] {
            let mut config = config(&format!("kind = '{kind}'"));
            config.use_previous_defaults();
            let stored = serde_json::to_string(&*config.monitors["m"]).unwrap();
            for field in ["degrade", "follows_upgrade", "adds_stats"] {
                assert!(!stored.contains(field), "{stored}");
            }
        }
    }

    #[test]
    fn load_balancers_shed_errors_by_default_if_they_count_them() {
        for (kind, sheds) in [("haproxy", true), ("envoy", true), ("nginx", false)] {
            let config = config(&format!("kind = '{kind}'"));
            assert_eq!(config.monitors["m"].sheds_errors(), sheds, "{kind}");
        }
    }
}
