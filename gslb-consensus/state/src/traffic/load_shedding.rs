//! Load shedding, which reduces the traffic of regions whose demand would exceed their capacity. The leader computes
//! the shares from measured demand, and every node applies them.

use crate::State;
use gslb_model::{PoolId, RegionId};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The share of traffic that a region keeps without load shedding, per mille.
pub(super) const FULL_SHARE: u16 = 1_000;

impl State {
    /// Returns the share of its traffic that a region keeps after load shedding, per mille.
    pub fn load_shedding_share(&self, region: &RegionId) -> u16 {
        self.load_shedding.get(region).copied().unwrap_or(FULL_SHARE)
    }

    /// Like [`Self::load_shedding_share`], for one pool. A pool with manual failback may keep more.
    pub(super) fn load_shedding_share_in(&self, pool: &PoolId, region: &RegionId) -> u16 {
        let Some(kept) = self.load_shedding.get(region) else { return FULL_SHARE };
        match self.manual_shares.get(region) {
            Some(manual_share) if self.has_manual_failback(pool) => *manual_share,
            _ => *kept,
        }
    }

    /// Returns the shares that apply in pools with manual failback, for the regions that shed load there.
    pub fn manual_load_shedding(&self) -> BTreeMap<RegionId, u16> {
        let mut shares = BTreeMap::clone(&self.load_shedding);
        shares.extend(BTreeMap::clone(&self.manual_shares));
        shares.retain(|_, kept| *kept < FULL_SHARE);
        shares
    }

    /// Returns a copy of the state with the given load shedding shares in all pools.
    pub fn with_load_shedding(&self, kept: BTreeMap<RegionId, u16>) -> Self {
        Self { load_shedding: Arc::new(kept), manual_shares: Arc::default(), ..self.clone() }
    }

    /// Ends load shedding for regions that no longer have a capacity or limits configured.
    pub(crate) fn forget_load_shedding(&mut self) {
        if self.load_shedding.keys().all(|region| self.can_shed_load(region)) {
            return;
        }

        let mut shares = BTreeMap::clone(&self.load_shedding);
        shares.retain(|region, _| self.can_shed_load(region));
        Arc::make_mut(&mut self.manual_shares).retain(|region, _| shares.contains_key(region));
        self.load_shedding = Arc::new(shares);
    }

    pub(super) fn can_shed_load(&self, region: &RegionId) -> bool {
        let region = self.config.regions.get(region);
        region.is_some_and(|region| region.capacity.is_some() || region.limits.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::{golden, put};
    use crate::{Command, Drill, RefusalCode, Reply, SetLoadShedding};
    use gslb_test_traffic::TrafficFile;
    use std::assert_matches;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.region("fra").value("capacity", 500).value("clients_per_answer", 10);
        file.region("iad");
        file.finish()
    }

    fn shed(kept: &[(&str, u16)]) -> Command {
        let kept = kept.iter().map(|(region, kept)| (region.parse().unwrap(), *kept));
        let (kept, reason, manual_shares) = (kept.collect(), "x".to_owned(), BTreeMap::new());
        Command::SetLoadShedding(SetLoadShedding { kept, reason, manual_shares })
    }

    fn kept(state: &State) -> u16 {
        state.kept_share(&"web".parse().unwrap(), &"fra".parse().unwrap())
    }

    #[test]
    fn shedding_combines_with_drills_until_capacity_is_removed() {
        let state = State::default().dry_run(put(&traffic_file())).unwrap();
        let fra: RegionId = "fra".parse().unwrap();
        let region = &state.config.regions[&fra];
        assert_eq!((kept(&state), region.answers_max()), (1_000, Some(50.0)));
        let mut shedding = state.dry_run(shed(&[("fra", 400)])).unwrap();
        assert_eq!(kept(&shedding), 400);
        for (drill, both) in [(500, 200), (1, 1), (0, 0)] {
            let drill = Drill::minimal(1, "fra".parse().unwrap(), None, drill);
            Arc::make_mut(&mut shedding.drills).running.insert(1, drill);
            assert_eq!(kept(&shedding), both);
        }
        shedding.drills = Arc::default();
        assert_eq!(kept(&shedding.dry_run(shed(&[])).unwrap()), 1_000);
        let without = traffic_file().replace("capacity = 500\n", "");
        assert_eq!(kept(&shedding.dry_run(put(&without)).unwrap()), 1_000);
    }

    #[test]
    fn shedding_requires_capacity_and_partial_share() {
        let state = State::default().dry_run(put(&traffic_file())).unwrap();
        for (kept, code) in [
            (("fra", 0), RefusalCode::Invalid),
            (("fra", 1_000), RefusalCode::Invalid),
            (("iad", 500), RefusalCode::NotFound),
            (("sin", 500), RefusalCode::NotFound),
        ] {
            let refused = state.dry_run(shed(&[kept])).unwrap_err();
            assert_matches!(refused, Reply::Refused { code: c, .. } if c == code);
        }
    }

    #[test]
    fn pools_with_manual_failback_keep_their_own_share() {
        let mut file = TrafficFile::extending(traffic_file());
        file.zone("g.example").records(
            "@ 60 SOA ns.example. host.example. 1 7200 900 1209600 60\n@ 60 NS ns.example.",
        );
        for (pool, resume, net) in [("web", "auto", 1), ("db", "manual", 2)] {
            file.pool(pool);
            file.endpoint(format!("{pool}-1"), "fra").address(format!("192.0.2.{net}1"));
            file.endpoint(format!("{pool}-2"), "iad").address(format!("192.0.2.{net}2"));
            file.policy(pool);
            file.filter("failover").strings("order", ["fra", "iad"]).string("resume", resume);
            file.name(format!("{pool}.g.example"), pool).policy(pool);
        }
        let state = State { generation: crate::Generation::NEWEST, ..State::default() };
        let (state, fra) = (state.dry_run(put(&file.finish())).unwrap(), "fra".parse().unwrap());
        let shares = [49, 50, 1_000, 1_001].map(|manual| {
            let [kept, manual_shares] = [50, manual].map(|it| [(RegionId::clone(&fra), it)].into());
            let shed = SetLoadShedding { kept, reason: "x".to_owned(), manual_shares };
            let state = state.dry_run(Command::SetLoadShedding(shed)).ok()?;
            Some(["web", "db"].map(|pool| state.kept_share(&pool.parse().unwrap(), &fra)))
        });
        assert_eq!(shares, [None, Some([50, 50]), Some([50, 1_000]), None]);
    }

    #[test]
    fn shedding_summary_and_bytes_are_golden() {
        let command = shed(&[("fra", 405)]);
        assert_eq!(command.summary(), "load shedding: fra sheds 59.5 %");
        assert_eq!(shed(&[]).summary(), "load shedding has ended");
        golden(command, 100, b"\x01\x03fra\x95\x03\x01x");
    }
}
