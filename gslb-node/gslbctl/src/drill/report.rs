//! The `gslbctl drill report` command.

use super::traffic::{Grade, outcome, periods};
use crate::print::{Cell, Output, Table, Tone, ago, span, utc};
use crate::read::{ReadSettings, print_staleness};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::ListDrills;
use gslb_api::{DrillReport, DrillsReply};
use gslb_model::percent::format_per_mille;
use gslb_state::drill::End;

const CHART_WIDTH: usize = 50;

/// Show the report of a drill: how much traffic left the region, the steps, and the counted answers.
#[derive(Debug, Args)]
#[command(after_help = "\
The TRAFFIC column shows the share of its traffic that a step allowed the region. The SERVED column shows how long \
it took until all reachable nodes served the step. The cluster keeps the last 20 \
reports. The audit trail contains the hash of each report, so `gslbctl audit verify` detects a modified report.

Examples:
  gslbctl drill report
  gslbctl drill report 3
  gslbctl drill report 3 --json | jq '.steps[] | .at_ms, .shares'")]
pub struct Report {
    /// The drill's number [default: list the drills that have ended].
    id: Option<u64>,
    #[command(flatten)]
    read: ReadSettings,
}

impl Report {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: DrillsReply =
            session.client()?.get_with(ListDrills, &self.read.params()).await?;
        let Some(id) = self.id else {
            return session.output.show(&reply.ended, |o| print_list(&reply, o));
        };
        let mut all = reply.running.iter().chain(&reply.ended);
        let found = all.find(|drill| drill.id == id).ok_or_else(|| {
            CtlError::Usage(format!(
                "there is no drill {id}, or its report has been deleted (the last 20 are kept)"
            ))
        })?;
        session.output.show(found, |o| print_report(found, o))
    }
}

fn print_list(reply: &DrillsReply, o: Output) {
    let headings = ["DRILL", "TARGET", "STARTED", "LASTED", "ENDED", "WHO", "WHY"];
    let mut table =
        Table::new(&headings).optional(&["WHO", "LASTED"]).if_empty("no drill has ended yet");
    for drill in &reply.ended {
        let Some(end) = &drill.ended else { continue };
        let (grade, outcome) = outcome(drill, end.how);
        let (at, started) = (drill.started_ms, ago(drill.started_ms, reply.now_ms));
        let (lasted, target) = (span(end.at_ms.saturating_sub(at)), describe_target(drill));
        let ended = match end.how {
            End::Completed => Cell::new(tone(grade), outcome),
            End::Stopped | End::Aborted => {
                Cell::new(tone(grade), format!("{}: {}", end.how, end.why))
            }
        };
        table.row(&[&drill.id, &target, &started, &lasted, &ended, &drill.owner, &drill.reason]);
    }
    o.table(&table);
    print_staleness(o, reply.revision, &reply.read);
}

fn tone(grade: Grade) -> Tone {
    match grade {
        Grade::Success => Tone::Good,
        Grade::Unknown => Tone::Plain,
        Grade::Problem => Tone::Warn,
    }
}

fn print_report(drill: &DrillReport, o: Output) {
    let title = format!("drill {} on {}", drill.id, describe_target(drill));
    match &drill.result {
        Some(result) => {
            let grade =
                drill.ended.as_ref().map_or(Grade::Unknown, |end| outcome(drill, end.how).0);
            o.paragraph(tone(grade), &format!("{title}: {}", result.summary));
            result.notes.iter().for_each(|note| o.indented(Tone::Plain, "  ", note));
            o.line("");
        }
        None => o.styled_line(Tone::Strong, &title),
    }
    facts(drill).iter().for_each(|line| o.line(line));
    if !drill.steps.is_empty() {
        o.table_below(&steps(drill));
    }
    for period in periods(drill) {
        o.line("");
        o.paragraph(Tone::Strong, &format!("{}, {}", period.title, period.basis));
        bars(&period.shares).iter().for_each(|line| o.line(line));
    }
    if !drill.refused.is_empty() {
        o.heading("refused during the drill");
        for refusal in &drill.refused {
            o.line(&format!(
                "  {} {} by {}: {}",
                utc(refusal.at_ms),
                refusal.change,
                refusal.actor,
                refusal.why
            ));
        }
        if drill.refused_more > 0 {
            o.line(&format!("  and {} more", drill.refused_more));
        }
    }
}

fn facts(drill: &DrillReport) -> Vec<String> {
    let mut lines = vec![
        format!("who      {}", drill.owner),
        format!("why      {}", drill.reason),
        format!(
            "plan     {} with ramps of {}, from {} (revision {})",
            span(drill.for_ms),
            span(drill.ramp_ms),
            utc(drill.started_ms),
            drill.started
        ),
    ];
    lines.extend(drill.schedule.iter().map(|name| format!("schedule {name}")));
    lines.extend(drill.abort_if.iter().map(|condition| format!("abort if {condition}")));
    lines.push(match &drill.ended {
        Some(end) => format!(
            "ended    {} (revision {}) {}: {}",
            utc(end.at_ms),
            end.revision,
            end.how,
            end.why
        ),
        None => format!(
            "now      {}, traffic at {}",
            drill.phase,
            format_per_mille(drill.kept_per_mille)
        ),
    });
    if drill.record > 0 {
        lines.push(format!("audit    record {} of the audit trail has its hash", drill.record));
    }
    lines
}

fn steps(drill: &DrillReport) -> Table {
    let mut table = Table::new(&["STEP", "AFTER", "TRAFFIC", "REVISION", "SERVED", "BY"])
        .optional(&["REVISION"]);
    for (number, step) in drill.steps.iter().enumerate() {
        let after = span(step.at_ms.saturating_sub(drill.started_ms));
        let traffic = format_per_mille(step.kept_per_mille);
        let slowest = step.served_ms.values().max();
        let served = slowest.map_or_else(|| "-".to_owned(), |ms| format!("+{ms} ms"));
        let by = step.served_ms.keys().map(String::as_str).collect::<Vec<_>>().join(" ");
        table.row(&[&(number + 1), &after, &traffic, &step.revision, &served, &by]);
    }
    table
}

/// Draws one ASCII bar for each region.
fn bars(shares: &[(String, u16)]) -> Vec<String> {
    let width = shares.iter().map(|(region, _)| region.len()).max().unwrap_or(0);
    let line = |(region, share): &(String, u16)| {
        let bar = "#".repeat((usize::from(*share) * CHART_WIDTH).div_ceil(1_000));
        format!("  {region:width$} |{bar:CHART_WIDTH$}| {}", format_per_mille(*share))
    };
    shares.iter().map(line).collect()
}

pub(super) fn describe_target(drill: &DrillReport) -> String {
    match (&drill.site, &drill.pool) {
        (Some(site), _) => format!("site {site}"),
        (None, Some(pool)) => format!("pool {pool} in {}", drill.region),
        (None, None) if let Some(app) = &drill.app => format!("app {app} in {}", drill.region),
        (None, None) => format!("region {}", drill.region),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{Basis, DrillStep, DrillTraffic, TrafficShares};

    fn step(kept_per_mille: u16, shares: &[(&str, u16)]) -> DrillStep {
        let shares = shares.iter().map(|(id, share)| ((*id).to_owned(), *share)).collect();
        DrillStep {
            kept_per_mille,
            at_ms: 30_000,
            revision: "1.40".parse().unwrap(),
            served_ms: [("n1".to_owned(), 3), ("n2".to_owned(), 12)].into(),
            traffic: DrillTraffic {
                shares: TrafficShares::new(Basis::Forecast, shares),
                counted: None,
            },
        }
    }

    fn drill() -> DrillReport {
        DrillReport {
            id: 3,
            region: "fra".into(),
            site: None,
            pool: None,
            owner: "ann".into(),
            reason: "Q3".into(),
            schedule: None,
            phase: "holding".into(),
            kept_per_mille: 0,
            for_ms: 1_800_000,
            ramp_ms: 300_000,
            abort_if: Some("share(iad)>60%".into()),
            started_ms: 0,
            started: "1.39".parse().unwrap(),
            next_ms: None,
            ends_ms: None,
            result: None,
            before: None,
            steps: vec![step(500, &[("fra", 250), ("us-iad", 750)]), step(0, &[])],
            refused: Vec::new(),
            refused_more: 0,
            ended: None,
            record: 0,
            seal: None,
            app: None,
        }
    }

    #[test]
    fn report_shows_steps_and_share_bars() {
        let expected = "\
STEP  AFTER  TRAFFIC  REVISION  SERVED  BY
1     30s    50.0 %   1.40      +12 ms  n1 n2
2     30s    0.0 %    1.40      +12 ms  n1 n2
";
        assert_eq!(steps(&drill()).render(false), expected);
        let bar = |count: usize| format!("{:50}", "#".repeat(count));
        let expected =
            [format!("  fra    |{}| 25.0 %", bar(13)), format!("  us-iad |{}| 75.0 %", bar(38))];
        let periods = periods(&drill());
        let [period] = periods.as_slice() else { panic!("only one step has shares") };
        assert_eq!(bars(&period.shares), expected);
        assert!(period.basis.starts_with("forecast"), "{}", period.basis);
    }
}
