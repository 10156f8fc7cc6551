//! Situations that depend on the order of events or on a long history. Their series are written by hand.

use gslb_tests::alerts::{self, REPLAY_MINUTES};
use serde_json::{Value, json};

pub(super) struct Timeline {
    name: &'static str,
    /// Each series with its values in the notation of `promtool`, one per minute. Its default `instance` is `iad:8053`.
    series: &'static [(&'static str, &'static str)],
    /// The alerts that fire in the last minute.
    pub(super) firing: &'static [&'static str],
}

const FRA_DOWN: (&str, &str) = (r#"gslb_region_up{pool="web",region="fra"}"#, "1x9 0x60");
const FRA_FLAPS: (&str, &str) = (r#"gslb_region_flapping{pool="web",region="fra"}"#, "1x70");
const FRA_SHEDS: (&str, &str) =
    (r#"gslb_pool_kept_ratio{pool="web",region="fra",cause="errors"}"#, "0.4x70");
const FRA_FAILS: (&str, &str) =
    (r#"gslb_pool_failing_requests_ratio{pool="web",region="fra"}"#, "0.3x70");
const FRA_ENDPOINT_DOWN: (&str, &str) =
    (r#"gslb_endpoint_up{endpoint="a",pool="web",region="fra"}"#, "0x70");
const SIN_ENDPOINT_UP: (&str, &str) =
    (r#"gslb_endpoint_up{endpoint="b",pool="web",region="sin"}"#, "1x70");
const ALL_DRAINED: &str = r#"gslb_region_maintenance{pool="web",region="fra",endpoints="all"}"#;
const SOME_DRAINED: &str = r#"gslb_region_maintenance{pool="web",region="fra",endpoints="some"}"#;

const NODE_DOWN: (&str, &str) = (r#"up{instance="fra:8053"}"#, "1x9 0x60");
const NODE_INFO: (&str, &str) = (r#"gslb_node_info{instance="fra:8053",node="fra-1"}"#, "1x9");
const NODE_DRAINED: &str = r#"gslb_node_drained{node="fra-1",api="10.0.0.1:8053"}"#;

const HARMED: (&str, &str) = (r#"gslb_name_harmed_ratio{name="www",cause="fallback"}"#, "0.5x70");
const FAILED_RATIO: &str = r#"gslb_name_failed_requests_ratio{name="www"}"#;
const COUNTED: &str = r#"gslb_name_counted_requests{name="www"}"#;
const ABANDONED: &str = r#"gslb_region_abandoned_ratio{region="fra"}"#;

pub(super) const TIMELINES: &[Timeline] = &[
    Timeline {
        name: "failing requests",
        series: &[
            (FAILED_RATIO, "0.3x70"),
            (COUNTED, "500x70"),
            (r#"gslb_name_harmed_ratio{name="www",cause="failing_requests"}"#, "0.3x70"),
        ],
        firing: &["GslbNameFailsRequests"],
    },
    Timeline {
        name: "a few failed requests",
        series: &[(FAILED_RATIO, "0.3x70"), (COUNTED, "20x70")],
        firing: &[],
    },
    Timeline {
        name: "harmed name beside another failure",
        series: &[HARMED, (r#"gslb_name_harmed_by_pool{name="www",pool="api"}"#, "1x70"), FRA_DOWN],
        firing: &["GslbNameHarmed", "GslbRegionDown"],
    },
    Timeline {
        name: "harmed name whose pool pages",
        series: &[HARMED, (r#"gslb_name_harmed_by_pool{name="www",pool="web"}"#, "1x70"), FRA_DOWN],
        firing: &["GslbRegionDown"],
    },
    Timeline {
        name: "lost IPv6",
        series: &[(r#"gslb_name_family_lost{name="www",family="ipv6"}"#, "1x70")],
        firing: &["GslbIpv6Lost"],
    },
    Timeline { name: "long polling", series: &[(ABANDONED, "0.6x70")], firing: &[] },
    Timeline {
        name: "hanging requests",
        series: &[(ABANDONED, "0.2x49 0.5x20")],
        firing: &["GslbRequestsAbandoned"],
    },
    Timeline {
        name: "trouble beside a drained endpoint",
        series: &[FRA_FLAPS, FRA_SHEDS, FRA_FAILS, (SOME_DRAINED, "1x70")],
        firing: &["GslbRegionFlapping", "GslbRequestsFail"],
    },
    Timeline {
        name: "trouble in a drained region",
        series: &[FRA_DOWN, FRA_FLAPS, FRA_SHEDS, (ALL_DRAINED, "1x70")],
        firing: &["GslbDrainedRegionDown"],
    },
    Timeline {
        name: "trouble beside a drained region",
        series: &[
            FRA_DOWN,
            FRA_FLAPS,
            FRA_SHEDS,
            FRA_FAILS,
            (r#"gslb_move_undone{pool="web",region="fra"}"#, "1x70"),
            (r#"gslb_region_maintenance{pool="web",region="sin",endpoints="all"}"#, "1x70"),
            (r#"gslb_region_maintenance{pool="api",region="fra",endpoints="all"}"#, "1x70"),
        ],
        firing: &["GslbRegionDown", "GslbRegionFlapping", "GslbRequestsFail", "GslbMoveUndone"],
    },
    Timeline {
        name: "failed endpoints beside a healthy region",
        series: &[FRA_ENDPOINT_DOWN, SIN_ENDPOINT_UP],
        firing: &["GslbRegionDown"],
    },
    Timeline {
        name: "failed endpoints of a drained region",
        series: &[FRA_ENDPOINT_DOWN, SIN_ENDPOINT_UP, (ALL_DRAINED, "1x70")],
        firing: &["GslbDrainedRegionDown"],
    },
    Timeline {
        name: "node that fails beside a drained node",
        series: &[
            (r#"up{instance="iad:8053"}"#, "1x9 0x60"),
            (r#"gslb_node_info{instance="iad:8053",node="iad-1"}"#, "1x9"),
            (NODE_DRAINED, "1x70"),
        ],
        firing: &["GslbNodeDown"],
    },
    Timeline {
        name: "expired drain",
        series: &[FRA_DOWN, (ALL_DRAINED, "1x58 stale")],
        firing: &["GslbRegionDown"],
    },
    Timeline {
        name: "drained node with a host name",
        series: &[NODE_DOWN, NODE_INFO, (NODE_DRAINED, "1x70")],
        firing: &["GslbDrainedNodeDown"],
    },
    Timeline {
        name: "drained node that was never scraped",
        series: &[(r#"up{instance="10.0.0.1:8053"}"#, "0x70"), (NODE_DRAINED, "1x70")],
        firing: &["GslbDrainedNodeDown"],
    },
    Timeline {
        name: "drained node that is cut off",
        series: &[
            (r#"gslb_stale{instance="fra-1"}"#, "1x70"),
            (r#"gslb_clients_ratio{instance="fra-1",get="failing"}"#, "1x70"),
            (NODE_DRAINED, "1x70"),
        ],
        firing: &["GslbDrainedNodeDown"],
    },
    Timeline {
        name: "node that failed before its drain",
        series: &[NODE_DOWN, NODE_INFO, (NODE_DRAINED, "_x20 1x50")],
        firing: &["GslbNodeDown", "GslbDrainedNodeDown"],
    },
    Timeline {
        name: "drained node after the loss of the quorum",
        series: &[NODE_DOWN, NODE_INFO, (NODE_DRAINED, "1x58 stale")],
        firing: &["GslbNodeDown"],
    },
];

impl Timeline {
    pub(super) fn input_series(&self) -> Vec<Value> {
        let mut input = Vec::new();
        for (series, values) in self.series {
            let instance = if series.contains("instance=") { "" } else { "instance=\"iad:8053\"," };
            let labels = format!("{{job=\"gslb\",cluster={:?},{instance}", self.name);
            input.push(json!({ "series": series.replacen('{', &labels, 1), "values": values }));
        }
        input
    }

    pub(super) fn check(&self) -> Value {
        let name = self.name;
        let expr =
            format!("group by (alertname) (ALERTS{{alertstate=\"firing\",cluster={name:?}}})");
        let sample =
            |alert: &&str| json!({ "labels": format!("{{alertname={alert:?}}}"), "value": 1 });
        let samples: Vec<Value> = self.firing.iter().map(sample).collect();
        json!({ "expr": expr, "eval_time": format!("{REPLAY_MINUTES}m"), "exp_samples": samples })
    }
}

#[test]
fn each_timeline_ends_with_its_alerts() {
    gslb_tests::programs::need(&["promtool"]);
    let input: Vec<Value> = TIMELINES.iter().flat_map(Timeline::input_series).collect();
    let checks: Vec<Value> = TIMELINES.iter().map(Timeline::check).collect();
    alerts::replay(&input, &checks).unwrap_or_else(|output| panic!("{output}"));
}
