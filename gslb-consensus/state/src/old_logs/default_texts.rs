//! The audit texts before `Feature::SafeDefaults`, which omit the values that were the defaults then.

use gslb_model::{Check, Config, NewDefault};
use std::sync::Arc;

/// Changes the objects so that their text omits `degrade = "20%"`, `redirects = 0` and `families = "separate"`.
pub(crate) fn omit_previous_defaults(config: &mut Config) {
    for monitor in config.monitors.values_mut().map(Arc::make_mut) {
        if monitor.has_previous_value(NewDefault::AutoDegrade) {
            monitor.degrade.is_implied = true;
        }
        if let Check::Http(check) = &mut monitor.check {
            check.follows_upgrade = true;
        }
    }
    for policy in config.policies.values_mut().map(Arc::make_mut) {
        if policy.has_previous_families() {
            policy.families = policy.default_families();
        }
    }
}
