//! The audit texts of monitors before `Feature::SafeDefaults`, which omit the values that were the defaults then.

use gslb_model::monitor::NewDefault;
use gslb_model::{Check, Config};
use std::sync::Arc;

/// Changes the monitors so that their canonical text has neither `degrade = "20%"` nor `redirects = 0`.
pub(crate) fn omit_previous_defaults(config: &mut Config) {
    for monitor in config.monitors.values_mut().map(Arc::make_mut) {
        if monitor.has_previous_value(NewDefault::AutoDegrade) {
            monitor.degrade.is_implied = true;
        }
        if let Check::Http(check) = &mut monitor.check {
            check.follows_upgrade = true;
        }
    }
}
