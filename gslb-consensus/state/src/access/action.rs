//! The rights for requests that are not commands.

use crate::{Grant, Reply, Role, State};
use gslb_model::{DnsName, PoolId, RegionId};

/// The operation that a request needs rights for. A route declares it with `None` as the object, and the handler checks
/// it again with the actual object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action<'a> {
    /// Reads the caller's own name and rights.
    Identify,
    Read,
    /// Previews a change, which every reader may do, or makes one, which [`State::authorize`] checks.
    Change,
    ReportRtts(Option<&'a RegionId>),
    PushHealth(Option<(&'a PoolId, &'a RegionId)>),
    /// Reads the clients of a name and, if the flag is set, of the names below it. Their addresses are personal data.
    ReadQueries(Option<(&'a DnsName, bool)>),
    SwitchXdp,
    SaveBackup,
    TakeOver,
    TestWebhook,
}

impl State {
    /// Checks that `grant` permits an action.
    pub fn permit(&self, actor: &str, grant: &Grant, action: Action<'_>) -> Result<(), Reply> {
        let has_region = |id| !grant.is_limited() || grant.regions.contains(id);
        let is_operator = grant.role >= Role::Operator;
        let may_report = grant.role != Role::Viewer;
        let for_admins = |what| (grant.is_admin(), format!("{what} needs the role admin"));
        let (is_allowed, needs) = match action {
            Action::Identify | Action::ReportRtts(None) | Action::PushHealth(None) => return Ok(()),
            Action::ReportRtts(Some(id)) => {
                (may_report && has_region(id), format!("this needs the role reporter for {id}"))
            }
            Action::PushHealth(Some((pool, region))) => {
                let is_own =
                    self.apps.owner_of_pool(pool).is_some_and(|app| grant.apps.contains(app));
                (
                    may_report && (is_own || has_region(region)),
                    format!("a heartbeat needs the role reporter for {region}"),
                )
            }
            _ if grant.role == Role::Reporter => refuse!(
                Forbidden,
                "{actor} has the role reporter and may only report RTTs and heartbeats. Reading needs the role \
                 viewer, changing the role operator"
            ),
            Action::Read | Action::Change | Action::ReadQueries(None) => return Ok(()),
            Action::ReadQueries(Some((name, with_below))) => {
                let is_own =
                    self.config.zone_of(name).is_some_and(|zone| grant.zones.contains(&zone.name));
                let mut below =
                    self.config.zones.keys().filter(|zone| with_below && zone.is_in(name));
                let is_covered =
                    !grant.is_limited() || (is_own && below.all(|zone| grant.zones.contains(zone)));
                (
                    is_operator && is_covered,
                    format!(
                        "addresses of clients need the role operator for each zone that {name} covers"
                    ),
                )
            }
            Action::SwitchXdp => (
                grant.covers_whole_config(),
                "switching AF_XDP needs the role operator for the whole cluster".to_owned(),
            ),
            Action::SaveBackup => for_admins("a backup"),
            Action::TakeOver => for_admins("a takeover"),
            Action::TestWebhook => for_admins("testing a webhook"),
        };
        if !is_allowed {
            refuse!(Forbidden, "{actor} is {grant}; {needs}");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn reporter_sends_heartbeats_only_for_its_region_and_changes_nothing() {
        let state = State::default();
        let pool: PoolId = "db".parse().unwrap();
        let [fra, iad] = ["fra", "iad"].map(|id| id.parse::<RegionId>().unwrap());
        let reporter = Grant { regions: [fra.clone()].into(), ..Grant::new(Role::Reporter) };

        for (grant, action, may) in [
            (&reporter, Action::PushHealth(None), true),
            (&reporter, Action::PushHealth(Some((&pool, &fra))), true),
            (&reporter, Action::PushHealth(Some((&pool, &iad))), false),
            (&reporter, Action::Change, false),
            (&Grant::new(Role::Viewer), Action::PushHealth(Some((&pool, &fra))), false),
        ] {
            assert_eq!(state.permit("db", grant, action).is_ok(), may, "{grant} {action:?}");
        }
    }

    #[test]
    fn client_addresses_need_operator_role_for_zone() {
        let mut file = TrafficFile::default();
        for apex in ["a.example", "sub.a.example"] {
            file.zone(apex).records("@ 60 SOA ns.test. h 1 2 3 4 5\n@ 60 NS ns.test.\n");
        }
        let state = State { config: crate::bench::read(&file.finish()), ..State::default() };
        let operator = || Grant::new(Role::Operator);
        let team = Grant { zones: ["a.example".parse().unwrap()].into(), ..operator() };
        let region_operator = Grant { regions: ["fra".parse().unwrap()].into(), ..operator() };
        for (grant, name, below, may) in [
            (&Grant::new(Role::Viewer), "www.a.example", false, false),
            (&Grant::new(Role::Admin), ".", true, true),
            (&operator(), "other.test", false, true),
            (&region_operator, "www.a.example", false, false),
            (&team, "www.a.example", true, true),
            (&team, "a.example", false, true),
            (&team, "a.example", true, false),
            (&team, "www.sub.a.example", false, false),
            (&team, "other.test", false, false),
        ] {
            let permitted = state.permit(
                "ann",
                grant,
                Action::ReadQueries(Some((&name.parse().unwrap(), below))),
            );
            assert_eq!(permitted.is_ok(), may, "{grant} {name} {below}");
        }
    }
}
