//! How full a region is, as a bar whose upright line is its capacity.

/// The bar reaches so far beyond the capacity.
const BEYOND: f64 = 1.2;

/// Percent of the bar's width.
pub(in crate::console) fn width(used_percent: f64) -> String {
    format!("{:.1}", (used_percent / BEYOND).clamp(0.0, 100.0))
}

/// Whether a region that is so full needs a look.
pub(super) fn is_filling(used_percent: f64) -> bool {
    used_percent >= 80.0
}

/// The colour of a region that is so full; none: it declares no capacity.
pub(in crate::console) fn tone(used_percent: Option<f64>) -> &'static str {
    match used_percent {
        Some(used) if used > 100.0 => "down",
        Some(used) if is_filling(used) => "warn",
        _ => "up",
    }
}
