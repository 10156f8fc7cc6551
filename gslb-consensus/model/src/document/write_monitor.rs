//! Writes monitors in their canonical TOML form.

use super::units::format_ms;
use crate::monitor::fields::{field, list};
use crate::monitor::{Check, DegradeLimits, Monitor, Quorum};
use std::fmt::Write as _;

pub(super) fn monitor(out: &mut String, monitor: &Monitor) {
    out.push_str("[[monitors]]\n");
    field(out, "id", &monitor.id);
    field(out, "kind", &monitor.check.keyword());
    monitor.check.write(out);
    if monitor.invert {
        out.push_str("invert = true\n");
    }
    if !matches!(monitor.check, Check::Calculated(_)) {
        thresholds(out, monitor);
    }
    if !monitor.apps.is_empty() {
        list(out, "apps", monitor.apps.iter());
    }
    if !monitor.sites.is_empty() {
        list(out, "sites", monitor.sites.iter());
    }
    if let Some(vantages) = monitor.vantages {
        let _ = writeln!(out, "vantages = {vantages}");
    }
    if monitor.quorum != Quorum::default() {
        let Quorum { rule, min_vantages, min_regions } = monitor.quorum;
        field(out, "quorum", &rule);
        let _ = writeln!(out, "min_vantages = {min_vantages}\nmin_regions = {min_regions}");
    }
    out.push('\n');
}

/// Writes the timing, threshold and `allow` settings of a monitor that sends probes.
fn thresholds(out: &mut String, monitor: &Monitor) {
    for (key, ms) in [
        ("interval", monitor.interval_ms),
        ("timeout", monitor.timeout_ms),
        ("recheck", monitor.recheck_ms),
    ] {
        field(out, key, &format_ms(ms));
    }
    let _ = writeln!(out, "rise = {}\nfall = {}", monitor.rise, monitor.fall);
    field(out, "cooldown", &format_ms(monitor.cooldown_ms));
    field(out, "hold", &format_ms(monitor.hold_ms));
    DegradeLimits::write(monitor, out);
    if !monitor.allow.is_empty() {
        list(out, "allow", monitor.allow.iter());
    }
}
