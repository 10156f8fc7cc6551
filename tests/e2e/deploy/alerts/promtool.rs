//! Checks the alerts of recorded situations. All situations are replayed together as clusters of one job, so the rules
//! must also keep clusters apart.

use super::recording::Situation;
use gslb_tests::alerts::{self, REPLAY_MINUTES, TOLERATED};
use serde_json::{Value, json};

/// Checks that exactly the expected alerts fire in each situation. The error is the output of `promtool`.
pub(super) fn check_alerts(situations: &[Situation]) -> Result<(), String> {
    let input: Vec<Value> = situations
        .iter()
        .flat_map(|situation| situation.scrape.input_series(&situation.earlier, situation.name))
        .collect();
    let checks: Vec<Value> = situations.iter().map(check).collect();
    alerts::replay(&input, &checks)
}

/// Returns the check of the alerts that fired at any time during the replay.
fn check(Situation { name, firing, .. }: &Situation) -> Value {
    let ignored = if firing.contains(TOLERATED) { "" } else { TOLERATED };
    let alerts = format!("ALERTS{{alertstate=\"firing\",cluster={name:?},alertname!={ignored:?}}}");
    let expr = format!("group by (alertname) (max_over_time({alerts}[{REPLAY_MINUTES}m]))");
    let sample = |alert: &&str| json!({ "labels": format!("{{alertname={alert:?}}}"), "value": 1 });
    let samples: Vec<Value> = firing.iter().map(sample).collect();
    json!({ "expr": expr, "eval_time": format!("{REPLAY_MINUTES}m"), "exp_samples": samples })
}
