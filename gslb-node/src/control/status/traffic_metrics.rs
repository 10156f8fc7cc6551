//! Metrics of degraded or drained pools, regions and failover tiers. Healthy ones have no time series.

use gslb_model::RegionId;
use gslb_state::{OverrideKind, OverrideTarget, ServedState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::telemetry::{Exposition, Labels};
use gslb_data_path::outlook::shortage::{all_down_names, short_tiers};

pub(crate) fn write(state: &ServedState, out: &mut Exposition<'_>) -> fmt::Result {
    let mut down: BTreeMap<Labels, f64> = BTreeMap::new();
    for group in all_down_names(state) {
        let answer = group.all_down_answer.keyword().to_owned();
        let labels = vec![("pool", group.pool.to_string()), ("all_down", answer)];
        *down.entry(labels).or_default() += group.names.len() as f64;
    }
    let help = "Names whose pool has no region up, by the answer that clients get instead";
    out.gauges("all_down_names", help, down)?;
    let awaiting_failback = state.awaiting_failback.keys().map(|(pool, region)| {
        let known = state.config.pools.get(pool);
        let is_up = known.is_some_and(|pool| state.site(pool, region).is_eligible());
        let labels = vec![("pool", pool.to_string()), ("region", region.to_string())];
        (labels, f64::from(is_up))
    });
    let help = "Regions under manual failback: 1 once recovered and awaiting gslbctl failback, 0 while still down";
    out.gauges("region_left", help, awaiting_failback)?;
    let tiers = short_tiers(state).into_iter().map(|tier| {
        let regions = tier.regions.iter().map(RegionId::as_str).collect::<Vec<_>>().join(",");
        let (policy, pool) = (tier.policy.to_string(), tier.pool.to_string());
        let labels = vec![("policy", policy), ("pool", pool), ("tier", regions)];
        (labels, f64::from(tier.kept) / 1_000.0)
    });
    let help =
        "Failover tiers with too few endpoints up, and the share of their traffic that they keep";
    out.gauges("tier_kept_ratio", help, tiers)
}

/// Counts the drains by region, so that a drain of thousands of endpoints adds only a few time series.
pub(crate) fn write_drains(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    let (mut drains, mut endpoints) = (Vec::new(), BTreeSet::new());
    for (target, _) in state.overrides.iter().filter(|(_, set)| set.kind == OverrideKind::Drain) {
        match target {
            OverrideTarget::Region(region) => drains.push((region, "region")),
            OverrideTarget::Pool(_, region) => drains.push((region, "pool")),
            OverrideTarget::Endpoint(id) => endpoints.extend([id]),
        }
    }
    let drained = state.config.endpoints().filter(|(_, endpoint)| endpoints.contains(&endpoint.id));
    drains.extend(drained.map(|(_, endpoint)| (&endpoint.region, "endpoint")));
    let mut counts: BTreeMap<Labels, f64> = BTreeMap::new();
    for (region, scope) in drains {
        let labels = vec![("region", region.to_string()), ("scope", scope.to_owned())];
        *counts.entry(labels).or_default() += 1.0;
    }
    let help = "Active drains, including emergency changes, by region and by scope: region, pool or endpoint";
    out.gauges("drains", help, counts)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::parse_config;
    use crate::telemetry::{Metrics, Source};
    use gslb_model::EndpointId;
    use gslb_state::Health;
    use gslb_state::Replica;
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    /// Traffic file with three names that have different policies. Its pool `web` has endpoints in the regions `fra`,
    /// `iad` and `sin`.
    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.zone("g.example").records(
            "@ 60 SOA ns1 hostmaster 10 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n",
        );
        for region in ["fra", "iad", "sin"] {
            file.region(region);
        }
        file.monitor("m", "icmp");
        file.pool("web").monitor("m");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.endpoint("f2", "fra").address("192.0.2.2");
        file.endpoint("i1", "iad").address("192.0.2.3");
        file.endpoint("i2", "iad").address("192.0.2.4");
        file.endpoint("s1", "sin").address("192.0.2.5");
        let tiers =
            r#"[{ regions = ["fra", "iad"], min_healthy = "100%" }, { regions = ["sin"] }]"#;
        file.policy("tiers").string("all_down", "nodata");
        file.filter("failover").string("spill", "proportion").value("tiers", tiers);
        file.name("a.g.example", "web").policy("tiers");
        file.name("b.g.example", "web");
        file.name("c.g.example", "web");
        file.finish()
    }

    struct StateSource(ServedState);

    impl Source for StateSource {
        fn read(&self, out: &mut Exposition<'_>) -> fmt::Result {
            write(&self.0, out)
        }
    }

    /// Returns the metric lines while the endpoints in `down` are down. If `awaits_failback` is set, region `fra`
    /// awaits manual failback.
    #[expect(clippy::disallowed_methods, reason = "the test starts from a given failover")]
    fn metric_lines(down: &[&str], awaits_failback: bool) -> Vec<String> {
        let mut state = State { config: parse_config(&traffic_file()), ..State::default() };
        let failed = |id: &&str| (id.parse::<EndpointId>().unwrap(), Health::new(false, 1));
        Arc::make_mut(&mut state.health).agreed.extend(down.iter().map(failed));
        if awaits_failback {
            let key = ("web".parse().unwrap(), "fra".parse().unwrap());
            Arc::make_mut(&mut state.awaiting_failback).content_of_copy().insert(key, 1);
        }
        let metrics = Metrics::default();
        metrics.attach(Box::new(StateSource(ServedState::without_additions(state))));
        let names = ["gslb_all_down_names{", "gslb_region_left{", "gslb_tier_kept_ratio{"];
        let text = metrics.encode();
        let is_ours = |line: &&str| names.iter().any(|name| line.starts_with(name));
        text.lines().filter(is_ours).map(str::to_owned).collect()
    }

    #[test]
    fn only_degraded_objects_have_metrics() {
        let left = |up| format!("gslb_region_left{{pool=\"web\",region=\"fra\"}} {up}.0");
        let tier = |kept| {
            format!("gslb_tier_kept_ratio{{policy=\"tiers\",pool=\"web\",tier=\"fra,iad\"}} {kept}")
        };
        let down = |gets, names| {
            format!("gslb_all_down_names{{pool=\"web\",all_down=\"{gets}\"}} {names}.0")
        };
        assert_eq!(metric_lines(&[], false), [""; 0]);
        assert_eq!(metric_lines(&["s1"], false), [""; 0]);
        assert_eq!(metric_lines(&[], true), [left(1)]);
        assert_eq!(metric_lines(&["f1", "f2"], true), [left(0), tier("0.5")]);
        assert_eq!(metric_lines(&["i1"], false), [tier("0.75")]);
        let all = ["f1", "f2", "i1", "i2", "s1"];
        assert_eq!(metric_lines(&all, false), [down("all", 2), down("nodata", 1)]);
    }
}
