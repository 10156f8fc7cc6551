//! Tests for weekly drill schedules.

use super::tests::cluster;
use super::{Plan, ScheduleOutcome, SetSchedule, SkipSchedule};
use crate::bench::{Bench, drain, golden, region};
use crate::{Command, RefusalCode, Reply};

/// Tuesday, 24 November 2026, 10:00 UTC.
const TUESDAY: u64 = 1_795_514_400_000;
const WEEK: u64 = 7 * 86_400_000;

fn schedule(change: impl FnOnce(&mut Plan)) -> Command {
    let mut plan = Plan {
        at: "tue 10:00".parse().unwrap(),
        offset: "+00:00".parse().unwrap(),
        windows: Vec::new(),
        region: "fra".parse().unwrap(),
        pool: None,
        for_ms: 10_000,
        ramp_ms: 3_000,
        abort_if: None,
        reason: "weekly".to_owned(),
        app: None,
    };
    change(&mut plan);
    let (name, reason) = ("w".to_owned(), String::new());
    Command::SetSchedule(SetSchedule { name, plan: Some(plan), reason })
}

#[test]
fn weekly_drill_starts_once_when_due() {
    let mut bench = cluster();
    bench.now_ms = TUESDAY - 60_000;
    bench.done(schedule(|_| {}));
    let due = |bench: &Bench| bench.state.drills.schedules["w"].due_ms(bench.state.time_ms);
    let start = |bench: &Bench, due_ms| {
        Command::StartDrill(bench.state.drills.schedules["w"].start("w", due_ms))
    };
    assert_eq!(due(&bench), None, "last week's drill is not due");
    let early = start(&bench, TUESDAY);
    assert_eq!(bench.refused(early.clone()).0, RefusalCode::Conflict);
    assert!(bench.state.drills.running.is_empty());
    bench.advance_to(TUESDAY);
    assert_eq!(due(&bench), Some(TUESDAY));
    bench.done(early.clone());
    assert_eq!(bench.state.drills.running[&1].owner, "ann");
    assert_eq!(bench.state.drills.running[&1].schedule.as_deref(), Some("w"));
    bench.advance_to(TUESDAY + 20_000);
    // A late or duplicate start for the same week is refused.
    assert_eq!((due(&bench), bench.refused(early).0), (None, RefusalCode::Conflict));
    bench.advance_to(TUESDAY + WEEK + 5);
    assert_eq!(due(&bench), Some(TUESDAY + WEEK));
    bench.done(drain(region("fra")));
    let blocked = start(&bench, TUESDAY + WEEK);
    assert_eq!(bench.refused(blocked).0, RefusalCode::Drill);
    assert_eq!(due(&bench), Some(TUESDAY + WEEK), "a refused drill remains due");
    let (name, reason) = ("w".to_owned(), "a drain stands".to_owned());
    let skip = Command::SkipSchedule(SkipSchedule { name, due_ms: TUESDAY + WEEK, reason });
    bench.done(skip.clone());
    assert_eq!(bench.refused(skip).0, RefusalCode::Conflict);
    let outcome = bench.state.drills.schedules["w"].last_outcome.clone();
    assert_eq!(
        (due(&bench), outcome),
        (None, Some(ScheduleOutcome::Skipped("a drain stands".into())))
    );
}

#[test]
fn weekly_drill_respects_windows_and_start_delay() {
    let mut bench = cluster();
    bench.now_ms = TUESDAY - 60_000;
    let windows = |text: &str| vec![text.parse().unwrap()];
    for (window, fits) in [
        ("tue 09:00-tue 11:00", true),
        ("tue 10:00-tue 10:00:11", true),
        ("tue 10:00-tue 10:00:10", false),
        ("wed 09:00-wed 11:00", false),
    ] {
        let put = schedule(|plan| plan.windows = windows(window));
        let done = matches!(bench.send(put), Reply::Done { .. });
        assert_eq!(done, fits, "{window}");
    }
    bench.done(schedule(|plan| plan.windows = windows("tue 09:00-tue 11:00")));
    let in_time = |bench: &Bench, late_ms| {
        bench.state.drills.schedules["w"].is_in_time(TUESDAY, TUESDAY + late_ms)
    };
    assert!(in_time(&bench, 3_589_999) && !in_time(&bench, 3_590_000));
    bench.done(schedule(|_| {}));
    assert!(in_time(&bench, 600_000) && !in_time(&bench, 600_001));
    let invalid = schedule(|plan| plan.ramp_ms = 6_000);
    assert_eq!(bench.refused(invalid).0, RefusalCode::Invalid);
    let nowhere = schedule(|plan| plan.region = "nowhere".parse().unwrap());
    assert_eq!(bench.refused(nowhere).0, RefusalCode::NotFound);
    let remove = |name: &str| {
        let name = name.to_owned();
        Command::SetSchedule(SetSchedule { name, plan: None, reason: String::new() })
    };
    assert_eq!(bench.refused(remove("x")).0, RefusalCode::NotFound);
    bench.done(remove("w"));
    assert!(bench.state.drills.schedules.is_empty());
}

#[test]
fn schedule_and_window_limits_are_enforced() {
    use gslb_model::limits::{SCHEDULES_MAX, WINDOWS_MAX};
    let mut bench = cluster();
    let with =
        |count| schedule(|plan| plan.windows = vec!["mon 00:00-mon 00:00".parse().unwrap(); count]);
    bench.done(with(WINDOWS_MAX));
    assert_eq!(bench.refused(with(WINDOWS_MAX + 1)).0, RefusalCode::Invalid);
    let named = |name: String| match schedule(|_| {}) {
        Command::SetSchedule(set) => Command::SetSchedule(SetSchedule { name, ..set }),
        other => other,
    };
    for number in 1..SCHEDULES_MAX {
        bench.done(named(number.to_string()));
    }
    assert_eq!(bench.refused(named("x".into())).0, RefusalCode::Limit);
    bench.done(named("1".into()));
}

#[test]
fn the_bytes_of_the_commands_are_golden() {
    let skip = SkipSchedule { name: "w".into(), due_ms: 5, reason: "y".into() };
    golden(Command::SkipSchedule(skip), 88, b"\x01w\x05\x01y");
    let weekly = b"\x01w\x01\x80\xda\xae\x3a\0\0\x03fra\0\x90\x4e\xb8\x17\0\x06weekly\0";
    golden(schedule(|_| {}), 87, weekly);
}
