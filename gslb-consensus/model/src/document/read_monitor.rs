//! Parses monitors, which define how endpoints are probed.

use super::input::Fields;
use super::read::Sources;
use crate::id::MonitorId;
use crate::limits;
use crate::monitor::{Check, DegradeLimits, Monitor, Quorum};
use std::collections::BTreeSet;

/// Fields that only probing monitors have. They are not allowed in a calculated monitor.
const PROBE_FIELDS: &[&str] = &[
    "interval",
    "timeout",
    "recheck",
    "rise",
    "fall",
    "cooldown",
    "hold",
    "allow",
    "degrade",
    "max_response_time",
    "max_errors",
];

pub(super) fn monitor(fields: &Fields<'_, '_>, sources: Sources<'_>) -> Option<Monitor> {
    let id: Option<MonitorId> = fields.required("id");
    let check = Check::read(fields, sources);
    if let Some(Check::Calculated(_)) = &check {
        for field in PROBE_FIELDS.iter().filter(|field| fields.has(field)) {
            fields.error(
                field,
                "not allowed in a calculated monitor: set it in the monitors that it combines",
            );
        }
    }
    let (min, max) = (limits::INTERVAL_MS_MIN, limits::INTERVAL_MS_MAX);
    let interval_ms = fields.duration_ms("interval", min, max, 10_000);
    let timeout_ms =
        fields.duration_ms("timeout", limits::TIMEOUT_MS_MIN, limits::TIMEOUT_MS_MAX, 3_000);
    let recheck_ms = fields.duration_ms("recheck", min, max, 1_000.min(interval_ms));
    let max_value = i64::from(limits::RISE_FALL_MAX);
    let rise = fields.number("rise", 1, max_value, 2) as u8;
    let fall = fields.number("fall", 1, max_value, 3) as u8;
    if recheck_ms > interval_ms {
        fields.error("recheck", "recheck cannot be longer than interval");
    }
    let cooldown_ms = fields.duration_ms("cooldown", 0, limits::HOLD_MS_MAX, Monitor::COOLDOWN_MS);
    let hold = Monitor::HOLD_MS.max(cooldown_ms);
    let hold_ms = fields.duration_ms("hold", 0, limits::HOLD_MS_MAX, hold);
    if hold_ms < cooldown_ms {
        fields.error(
            "hold",
            "hold must be at least cooldown: it is the longest time that a flapping \
             endpoint is held down",
        );
    }
    let vantages = fields
        .has("vantages")
        .then(|| fields.number("vantages", 1, i64::from(limits::VANTAGES_MAX), 1) as u16);
    // Read all fields before returning early for a missing field, so that none is reported as unknown.
    let (invert, allow) =
        (fields.flag("invert", false), fields.list("allow").into_iter().collect());
    let quorum = quorum(fields, vantages);
    let apps = fields.list("apps").into_iter().collect();
    let degrade = DegradeLimits::read(fields, check.as_ref(), invert, timeout_ms);
    let sites = sites(fields, quorum);
    Some(Monitor {
        id: id?,
        check: check?,
        invert,
        interval_ms,
        timeout_ms,
        recheck_ms,
        rise,
        fall,
        cooldown_ms,
        hold_ms,
        allow,
        vantages,
        quorum,
        degrade,
        apps,
        sites,
    })
}

fn sites(fields: &Fields<'_, '_>, quorum: Quorum) -> BTreeSet<String> {
    let sites =
        BTreeSet::from_iter(fields.list::<String>("sites").iter().map(|it| it.trim().to_owned()));
    let is_name = |it: &String| {
        (1..=limits::SITE_LEN_MAX).contains(&it.len()) && !it.contains(char::is_control)
    };
    if fields.has("sites") && sites.iter().map(is_name).min() != Some(true) {
        fields.error("sites", "expected the `site` of at least one node, such as [\"fra\"]");
    } else if (1..quorum.min_regions.into()).contains(&sites.len()) {
        fields.error(
            "sites",
            "fewer sites than min_regions requires: the endpoint could never be down",
        );
    }
    sites
}

fn quorum(fields: &Fields<'_, '_>, vantages: Option<u16>) -> Quorum {
    let max_value = i64::from(limits::VANTAGES_MAX);
    let rule = fields.parsed("quorum").unwrap_or(Quorum::default().rule);
    let min_vantages = fields.number("min_vantages", 1, max_value, 1) as u16;
    let min_regions = fields.number("min_regions", 1, max_value, 1) as u16;
    if vantages.is_some_and(|vantages| vantages < min_vantages.max(min_regions)) {
        let message = "fewer vantages than min_vantages or min_regions require: the endpoint could never be down";
        fields.error("vantages", message);
    }
    Quorum { rule, min_vantages, min_regions }
}
