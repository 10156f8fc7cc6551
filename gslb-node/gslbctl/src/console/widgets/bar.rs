//! The utilization bar of a region, with a vertical line at the region's capacity.

use gslb_api::NEARLY_FULL_PERCENT;

/// The full width of the bar, as a multiple of the capacity.
const FULL_SCALE: f64 = 1.2;

/// Converts a utilization in percent to a percentage of the bar's width.
pub(in crate::console) fn width(used_percent: f64) -> String {
    format!("{:.1}", (used_percent / FULL_SCALE).clamp(0.0, 100.0))
}

/// Returns whether a region's utilization is high enough to need attention.
pub(super) fn is_nearly_full(used_percent: f64) -> bool {
    used_percent >= NEARLY_FULL_PERCENT
}

/// Returns the colour class for a utilization. `used_percent` is `None` if the region declares no capacity.
pub(in crate::console) fn tone(used_percent: Option<f64>) -> &'static str {
    match used_percent {
        Some(used) if used > 100.0 => "down",
        Some(used) if is_nearly_full(used) => "warn",
        _ => "up",
    }
}
