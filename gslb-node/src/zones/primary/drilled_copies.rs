//! Finds the secondaries whose copies keep a region that a drill takes out, for the drill's report.

use super::failover::wanted_answers;
use crate::capacity::projection::with_region_out;
use crate::zones::Zones;
use gslb_api::LagLine;
use gslb_model::Target;
use gslb_model::zone::Records;
use gslb_state::State;
use gslb_state::drill::Drill;
use std::collections::BTreeSet;
use std::net::IpAddr;

impl Zones {
    /// Returns the secondaries that kept the region of a drill for a name whose clients the nodes moved. A secondary
    /// that has lagged for `missed_after_ms` has missed the drill. Blocks while it compiles.
    pub(crate) fn secondaries_keeping_region(
        &self,
        drill: &Drill,
        missed_after_ms: u64,
    ) -> Result<Vec<String>, String> {
        let mut missed = self.secondary_lags();
        // Without a serial, the server may have no copy at all.
        missed.retain(|lag| lag.serial.is_some() && lag.lag_ms >= missed_after_ms);
        keeping_region(self, drill, &missed)
    }
}

fn keeping_region(zones: &Zones, drill: &Drill, missed: &[LagLine]) -> Result<Vec<String>, String> {
    let state = zones.context.cluster.state();
    if state.secondaries.is_empty() {
        return Ok(Vec::new());
    }

    // The copies have changed again when a step is measured, so they are rebuilt.
    let prepared = zones.prepared(&state)?;
    let mut drilled = with_region_out(&state, drill.clone());
    drilled.failover_answers = wanted_answers(zones, &prepared, &drilled)?;
    let at_nodes = prepared.answers_in(zones, &drilled.without_gradual_moves())?;
    let region = RegionData::of(&state, drill);
    let missed: BTreeSet<(&str, &str)> =
        missed.iter().map(|lag| (lag.secondary.as_str(), lag.zone.as_str())).collect();

    let mut keeping = Vec::new();
    for (name, secondary) in state.secondaries.iter() {
        let Some(by_zone) = secondary.steered.and_then(|client| at_nodes.get(&client)) else {
            continue;
        };
        for (zone, answers) in by_zone.iter().filter(|(zone, _)| secondary.has(zone)) {
            let is_kept = if missed.contains(&(name.as_str(), zone.to_string().as_str())) {
                prepared.steered(zone, secondary).is_some_and(|old| region.is_only_in(old, answers))
            } else {
                region.is_only_in(&prepared.steered_records(&drilled, zone, secondary), answers)
            };
            if is_kept {
                keeping.push(name.clone());
                break;
            }
        }
    }
    Ok(keeping)
}

/// The RDATA of the A, AAAA and CNAME records that point to a drilled region.
struct RegionData(BTreeSet<Vec<u8>>);

impl RegionData {
    fn of(state: &State, drill: &Drill) -> Self {
        let mut all = BTreeSet::new();
        for pool in drill.pools(&state.config) {
            for (_, endpoint) in state.endpoints_behind(pool, &drill.region) {
                if let Target::Alias(host) = &endpoint.target {
                    all.insert(host.wire().to_vec());
                }
                for address in state.answer_addresses(endpoint).unwrap_or_default() {
                    all.insert(match address {
                        IpAddr::V4(address) => address.octets().to_vec(),
                        IpAddr::V6(address) => address.octets().to_vec(),
                    });
                }
            }
        }
        Self(all)
    }

    /// Returns whether `copy` has a record that points to the region, and that `answers` lacks.
    fn is_only_in(&self, copy: &Records, answers: &Records) -> bool {
        let answered: BTreeSet<(&[u8], &[u8])> =
            answers.iter().map(|record| (record.owner, record.rdata)).collect();
        copy.iter().any(|record| {
            self.0.contains(record.rdata) && !answered.contains(&(record.owner, record.rdata))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{TestNode, traffic_file};
    use gslb_api::LagState;
    use gslb_test_traffic::TrafficFile;
    use serde_json::json;

    /// Starts a node whose name `www` prefers `fra`, and whose name `solo` has no other region.
    async fn node_with_secondaries() -> TestNode {
        let mut file = TrafficFile::extending(traffic_file());
        file.pool("solo");
        file.endpoint("solo-1", "fra").address("192.0.2.31");
        file.name("solo.g.example", "solo");
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config", &file.finish()).await;

        let notify = ["127.0.0.9:5300"];
        for (name, mut settings) in [
            ("default", json!({ "notify": notify })),
            ("opted-out", json!({ "notify": notify, "follow_health": false })),
            ("static", json!({ "notify": notify, "without_steered": true })),
            ("unnotified", json!({ "follow_health": false })),
        ] {
            settings["from"] = json!(["127.0.0.9"]);
            node.request_ok("PUT", &format!("/v1/secondaries/{name}"), &settings.to_string()).await;
        }
        node
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn only_a_new_secondary_with_steered_names_needs_notify_or_an_opt_out() {
        let node = node_with_secondaries().await;
        for (name, without_steered, expected) in [
            ("new", false, 400),
            ("default", false, 400),
            ("new", true, 200),
            ("unnotified", false, 200),
        ] {
            let settings = json!({ "from": ["127.0.0.10"], "without_steered": without_steered });
            let path = format!("/v1/secondaries/{name}");
            let (status, reply) = node.request("PUT", &path, &settings.to_string()).await;
            assert_eq!(status, expected, "{name}: {reply}");
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn secondaries_keep_a_region_if_they_ignore_health_or_miss_the_transfer() {
        let node = node_with_secondaries().await;
        let keeping = |region: &str, pool: Option<&str>, missed: &[LagLine]| {
            let pool = pool.map(|id| id.parse().unwrap());
            let drill = Drill::minimal(1, region.parse().unwrap(), pool, 0);
            keeping_region(&node.control.features.zones, &drill, missed).unwrap().join(" ")
        };
        assert_eq!(keeping("fra", None, &[]), "opted-out unnotified");
        assert_eq!(keeping("fra", Some("solo"), &[]), "", "the nodes keep the region too");

        let missed = [LagLine {
            secondary: "default".to_owned(),
            zone: "g.example.".to_owned(),
            address: None,
            serial: Some(1),
            lag_ms: 60_000,
            state: LagState::Behind,
        }];
        assert_eq!(keeping("fra", None, &missed), "default opted-out unnotified");
        assert_eq!(keeping("iad", None, &missed), "", "no copy has the standby");
    }
}
