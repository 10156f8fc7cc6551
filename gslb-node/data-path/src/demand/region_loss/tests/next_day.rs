//! Tests the predicted time of an overload against generated load histories.

use super::{MIDNIGHT_S, NOW_S, case, demand, history, world};
use crate::demand::region_loss::history::SLOT_S;
use crate::demand::region_loss::{DAY_S, LossInputs, WeekLoads, forecast_losses};
use crate::tests::state;
use gslb_api::{LossUnknown, LossVerdict, RegionLossReply};

const WEEK_MINUTES: u64 = 7 * 1_440 + 60;
const IAD_CAPACITY: u32 = 3_000;

/// Returns the demand of the clients of each region, which peaks in their evening.
fn daily(at_s: u64) -> [f64; 3] {
    let hour = (at_s % DAY_S) as f64 / 3_600.0;
    [19.0, 1.0, 12.0].map(|peak| 1e3 + 800.0 * ((hour - peak) / 24.0 * std::f64::consts::TAU).cos())
}

fn forecast(history: WeekLoads, rates: [f64; 3]) -> RegionLossReply {
    let state = state(&world([9_000, IAD_CAPACITY, 9_000]).finish());
    forecast_losses(&state, &LossInputs { history, ..demand(&state, "www", rates) })
}

/// Asserts that the forecast is within one slot of the time at which `future` overloads `iad` without `fra`.
#[track_caller]
fn assert_predicts(history: WeekLoads, future: impl Fn(u64) -> [f64; 3]) {
    let is_over = |at_s: &u64| future(*at_s)[0] + future(*at_s)[1] > f64::from(IAD_CAPACITY);
    let actual_s = (NOW_S..NOW_S + DAY_S).step_by(60).find(is_over).unwrap();
    let reply = forecast(history, future(NOW_S));
    let summary = &reply.summary;
    assert_eq!(summary.verdict, LossVerdict::Until, "{summary:?}");
    assert!(summary.cause.starts_with("without fra, iad would peak at 1"), "{summary:?}");
    let error_s = (summary.until_ms.unwrap() / 1_000).abs_diff(actual_s);
    assert!(error_s <= SLOT_S, "off by {error_s} s");
    assert_eq!(case(&reply, "sin").verdict, LossVerdict::Yes);
}

#[test]
fn overload_time_follows_the_curve_of_each_region() {
    assert_predicts(history(1_500, daily), daily);
}

#[test]
fn noise_and_a_past_drain_do_not_shift_the_time() {
    let recorded = |at_s: u64| {
        let noise = 0.95 + (at_s * at_s / 60 % 101) as f64 / 1_000.0;
        let [fra, iad, sin] = daily(at_s).map(|rate| rate * noise);
        let is_drained = (MIDNIGHT_S - DAY_S / 2..MIDNIGHT_S).contains(&at_s);
        if is_drained { [fra + sin, iad, 0.0] } else { [fra, iad, sin] }
    };
    assert_predicts(history(WEEK_MINUTES, recorded), daily);
}

#[test]
fn busy_day_is_overloaded_earlier() {
    assert_predicts(history(1_500, daily), |at_s| daily(at_s).map(|rate| rate * 1.3));
}

#[test]
fn quiet_morning_does_not_hide_the_evening_peak() {
    let level = |at_s| if at_s < NOW_S + 3_600 { 0.5 } else { 1.0 };
    assert_predicts(history(1_500, daily), |at_s| daily(at_s).map(|rate| rate * level(at_s)));
}

#[test]
fn weekly_peak_is_predicted() {
    let weekly = |at_s: u64| {
        let is_sale = at_s / DAY_S % 7 == NOW_S / DAY_S % 7 && at_s % DAY_S >= 15 * 3_600;
        daily(at_s).map(|rate| if is_sale { rate * 1.6 } else { rate })
    };
    assert_predicts(history(WEEK_MINUTES, weekly), weekly);
}

#[test]
fn region_without_history_follows_the_total() {
    let future = |at_s| [daily(at_s)[0]; 3];
    assert_predicts(history(1_500, |at_s| [0.0, 2.0, 1.0].map(|n| n * daily(at_s)[0])), future);
}

#[test]
fn burst_at_night_does_not_multiply_the_peak() {
    let recorded = |at_s| [if at_s % DAY_S < DAY_S / 2 { 5.0 } else { 500.0 }; 3];
    let reply = forecast(history(1_500, recorded), [100.0; 3]);
    assert_eq!(reply.summary.verdict, LossVerdict::Yes, "{:?}", reply.summary);
}

#[test]
fn history_must_cover_a_day_except_for_short_gaps() {
    let reason = |history| forecast(history, daily(NOW_S)).summary.unknown;
    let with_gap = |slots: u64| {
        let mut week = WeekLoads::default();
        for ago in (1..150).filter(|ago| !(50..50 + slots).contains(ago)) {
            week.add_minute(NOW_S - ago * SLOT_S, &[("fra".to_owned(), 60_000)].into());
        }
        week
    };
    assert_eq!(reason(with_gap(3)), None);
    for short in [with_gap(4), history(23 * 60, daily), history(1_500, |_| [0.0; 3])] {
        assert_eq!(reason(short), Some(LossUnknown::NoHistory));
    }
}

#[test]
fn region_without_a_capacity_hides_no_later_overload() {
    let state = state(&world([0, 300, 900]).finish());
    let rates = |at_s| if at_s % DAY_S / 3_600 == 18 { [200.0; 3] } else { [100.0; 3] };
    let inputs = LossInputs { history: history(1_500, rates), ..demand(&state, "www", [100.0; 3]) };
    let reply = forecast_losses(&state, &inputs);
    assert_eq!(reply.summary.verdict, LossVerdict::Until);
    let cause = &reply.summary.cause;
    assert!(
        cause.starts_with("without fra, iad would peak at 133 % of its capacity; fra "),
        "{cause}"
    );
    let cause = &case(&reply, "sin").cause;
    assert!(
        cause.ends_with("fra would take traffic from sin, but declares no capacity"),
        "{cause}"
    );
}
