//! The `gslbctl drill schedule` commands, which manage weekly drills.

use crate::change::{Preview, SettingArgs};
use crate::print::{Table, ago, span, utc};
use crate::read::{ReadSettings, print_staleness};
use crate::values::{canonical, duration};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::ListSchedules;
use gslb_api::{
    ChangeRequest, RemoveScheduleRequest, ScheduleLine, ScheduleRequest, SchedulesReply,
};
use gslb_model::AppId;
use gslb_model::{PoolId, RegionId};
use gslb_state::drill::Condition;
use gslb_state::safety::week::{Offset, WeekSpan, WeekTime};

commands! {
    /// Manage weekly drills.
    pub enum ScheduleCommand {
        Add(Add),
        List(List),
        Remove(Remove),
    }
}

/// Create or replace a weekly drill.
#[derive(Debug, Args)]
#[command(after_help = "\
Times are in UTC, or in local time if you give --offset. The offset is fixed and does not follow daylight saving \
time.

A drill that cannot start on time may start up to ten minutes late. With --window, it may start at any time that \
lets it finish within a window. The drill is skipped if a safety rule, an override or another drill prevents it; \
`gslbctl status` reports skipped drills.

Examples:
  gslbctl drill schedule add weekly-fra fra --at 'tue 10:00' --for 30m \\
    --ramp 5m --reason \"DR-1\"
  gslbctl drill schedule add weekly-web fra --pool web --at 'wed 14:00' \\
    --offset +01:00 --window 'wed 13:00-wed 17:00' --for 1h --ramp 10m \\
    --abort-if 'share(iad)>60%' --reason \"DR-2\"")]
pub struct Add {
    /// The schedule's name.
    name: String,
    /// The region.
    region: RegionId,
    /// Drill only this pool in the region.
    #[arg(long)]
    pool: Option<PoolId>,
    /// Drill only the pools of this app.
    #[arg(long, conflicts_with = "pool")]
    app: Option<AppId>,
    /// The weekly start time, such as 'tue 10:00'.
    #[arg(long, value_name = "DAY TIME", value_parser = canonical::<WeekTime>)]
    pub(crate) at: String,
    /// The offset of --at and --window from UTC, such as +01:00.
    #[arg(long, value_name = "OFFSET", allow_hyphen_values = true)]
    #[arg(value_parser = canonical::<Offset>)]
    offset: Option<String>,
    /// A weekly window that must contain the whole drill, such as 'mon 08:00-fri 17:00'; repeatable.
    #[arg(long, value_name = "FROM-UNTIL", value_parser = canonical::<WeekSpan>)]
    pub(crate) window: Vec<String>,
    /// The total duration, including both ramps, such as 30m; 1s to 72h.
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    lasts: String,
    /// The time that traffic takes to leave the region, and again to return [default: immediately].
    #[arg(long, value_name = "TIME", value_parser = duration)]
    ramp: Option<String>,
    /// Abort the drill when this condition becomes true, such as 'share(iad)>60%'.
    #[arg(long, value_name = "CONDITION", value_parser = canonical::<Condition>)]
    pub(crate) abort_if: Option<String>,
    /// The reason, for the drill reports.
    #[arg(long)]
    reason: String,
    #[command(flatten)]
    preview: Preview,
}

impl Add {
    async fn run(self, session: &Session) -> Result<()> {
        let schedule = ScheduleRequest {
            name: self.name,
            at: self.at,
            offset: self.offset,
            windows: self.window,
            region: self.region,
            pool: self.pool,
            app: self.app,
            lasts: self.lasts,
            ramp: self.ramp,
            abort_if: self.abort_if,
            reason: self.reason,
        };
        let change = ChangeRequest::Schedule(schedule);
        session.set(&change, self.preview, "").await
    }
}

/// Remove a weekly drill; a running drill continues.
#[derive(Debug, Args)]
#[command(
    alias = "clear",
    after_help = "Examples:\n  gslbctl drill schedule remove weekly-fra --reason \"moved\""
)]
pub struct Remove {
    /// The schedule's name.
    name: String,
    #[command(flatten)]
    setting: SettingArgs,
}

impl Remove {
    async fn run(self, session: &Session) -> Result<()> {
        let Self { name, setting: SettingArgs { reason, preview } } = self;
        let change = ChangeRequest::RemoveSchedule(RemoveScheduleRequest { name, reason });
        session.set(&change, preview, "").await
    }
}

/// List the weekly drills, with their next start and last result.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gslbctl drill schedule list\n  gslbctl drill schedule list --json | jq '.schedules[].next_ms'"
)]
pub struct List {
    #[command(flatten)]
    read: ReadSettings,
}

impl List {
    async fn run(self, session: &Session) -> Result<()> {
        let params = self.read.params();
        let reply: SchedulesReply = session.client()?.get_with(ListSchedules, &params).await?;
        session.output.show(&reply, |o| {
            o.table(&table(&reply));
            print_staleness(o, reply.revision, &reply.read);
        })
    }
}

fn table(reply: &SchedulesReply) -> Table {
    let headings = ["SCHEDULE", "TARGET", "AT", "FOR", "NEXT", "LAST", "WHO", "WHY"];
    let mut table = Table::new(&headings).optional(&["WHO", "FOR"]).if_empty("no weekly drills");
    for schedule in &reply.schedules {
        let target = match &schedule.pool {
            Some(pool) => format!("pool {pool} in {}", schedule.region),
            None if let Some(app) = &schedule.app => format!("app {app} in {}", schedule.region),
            None => format!("region {}", schedule.region),
        };
        let (at, duration) =
            (format!("{} {}", schedule.at, schedule.offset), span(schedule.for_ms));
        let (next, last) = (utc(schedule.next_ms), last_result(schedule, reply.now_ms));
        table.row(&[
            &schedule.name,
            &target,
            &at,
            &duration,
            &next,
            &last,
            &schedule.owner,
            &schedule.reason,
        ]);
    }
    table
}

/// Describes the result of the schedule's last run.
fn last_result(schedule: &ScheduleLine, now_ms: u64) -> String {
    let when = schedule.last_ms.map_or_else(String::new, |at| ago(at, now_ms));
    match (schedule.last_drill, &schedule.skipped) {
        (Some(id), _) => format!("drill {id}, {when}"),
        (None, Some(reason)) => format!("skipped {when}: {reason}"),
        (None, None) => "-".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_result_shows_drill_or_skip_reason() {
        let line = ScheduleLine {
            name: "w".into(),
            at: "tue 10:00".into(),
            offset: "+00:00".into(),
            windows: Vec::new(),
            region: "fra".into(),
            pool: None,
            for_ms: 1,
            ramp_ms: 0,
            abort_if: None,
            owner: "ann".into(),
            reason: "DR".into(),
            next_ms: 0,
            last_ms: Some(60_000),
            last_drill: Some(3),
            skipped: None,
            app: None,
        };
        assert_eq!(last_result(&line, 120_000), "drill 3, 1m ago");
        let skipped = ScheduleLine { last_drill: None, skipped: Some("a drain".into()), ..line };
        assert_eq!(last_result(&skipped, 120_000), "skipped 1m ago: a drain");
        let never = ScheduleLine { last_ms: None, skipped: None, ..skipped };
        assert_eq!(last_result(&never, 0), "-");
    }
}
