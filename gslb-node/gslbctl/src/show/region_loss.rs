//! The `gslbctl region-loss` command.

use crate::change::plan::rate;
use crate::print::{Cell, Output, Table, Tone, minute, plural};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::GetRegionLoss;
use gslb_api::{ErrorBody, ErrorCode, LossSummary, LossVerdict, RegionLoss, RegionLossReply};
use gslb_model::RegionId;

/// Forecast the effect of losing each region, now and over the next 24 hours.
#[derive(Debug, Args)]
#[command(after_help = "\
A region can be lost if no other region would exceed its capacity, and all names and fenced clients would keep a \
healthy endpoint. The verdict does not affect the exit code.

Examples:
  gslbctl region-loss        # all regions, weakest case first
  gslbctl region-loss fra    # the load of the other regions without fra
  gslbctl region-loss --json | jq -r '.summary.verdict'")]
pub struct ShowRegionLoss {
    /// Show the details of losing this region.
    region: Option<RegionId>,
}

impl ShowRegionLoss {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let mut reply: RegionLossReply = session.client()?.get(GetRegionLoss).await?;
        if let Some(region) = &self.region {
            keep_only(&mut reply, region.as_str())?;
        }
        session.output.show(&reply, |o| {
            match reply.regions.first().filter(|_| self.region.is_some()) {
                Some(loss) => print_case(loss, reply.summary.at_ms, o),
                None if self.region.is_some() && !reply.out_of_service.is_empty() => {}
                None => print_cases(&reply, o),
            }
            print_exclusions(&reply, o);
        })
    }
}

/// Removes the other regions from the lists of a reply. Fails if a forecast exists, but does not cover the region.
fn keep_only(reply: &mut RegionLossReply, region: &str) -> Result<()> {
    let has_forecast = !reply.regions.is_empty();
    reply.regions.retain(|loss| loss.region == region);
    reply.out_of_service.retain(|id| id == region);
    reply.single_region_pools.retain(|pool| pool.region == region);
    if has_forecast && reply.regions.is_empty() && reply.out_of_service.is_empty() {
        let message = format!(
            "no steered name has an endpoint in region {region}; `gslbctl region-loss` lists the regions"
        );
        let body = ErrorBody::new(ErrorCode::NotFound, message);
        return Err(CtlError::Refused { status: 404, body });
    }
    Ok(())
}

/// Prints the weakest case in one sentence.
pub(super) fn print_summary(summary: &LossSummary, o: Output) {
    let verdict = summary.verdict.describe(summary.until_ms);
    let excluded = match summary.single_region_pools {
        0 => String::new(),
        pools => format!(" This excludes {}.", plural(pools, "single-region pool")),
    };
    let text = format!("Can lose any one region: {verdict} ({}).{excluded}", summary.cause);
    o.paragraph(tone(&summary.verdict), &text);
}

fn tone(verdict: &LossVerdict) -> Tone {
    if matches!(verdict, LossVerdict::No | LossVerdict::Until) { Tone::Warn } else { Tone::Plain }
}

fn print_cases(reply: &RegionLossReply, o: Output) {
    print_summary(&reply.summary, o);
    if reply.regions.is_empty() {
        return;
    }
    let mut table = Table::new(&["REGION", "CAN LOSE", "CAUSE"]);
    for RegionLoss { region, verdict, until_ms, cause, .. } in &reply.regions {
        let verdict = Cell::new(tone(verdict), verdict.describe(*until_ms));
        table.cells([region.as_str().into(), verdict, cause.as_str().into()]);
    }
    o.table_below(&table);
}

fn print_case(loss: &RegionLoss, at_ms: u64, o: Output) {
    let RegionLoss { region, verdict, until_ms, cause, .. } = loss;
    let text = format!("Can lose {region}: {} ({cause}).", verdict.describe(*until_ms));
    o.paragraph(tone(verdict), &text);
    if !loss.loads.is_empty() {
        o.table_below(&loads(loss, at_ms));
    }
    if !loss.unserved.is_empty() {
        let mut table = Table::new(&["NO HEALTHY ENDPOINT", "POOL"]);
        loss.unserved.iter().for_each(|name| table.row(&[&name.to_string(), &name.pool]));
        o.table_below(&table);
    }
    if loss.unserved_names > loss.unserved.len() {
        o.line(&format!("and {}", plural(loss.unserved_names - loss.unserved.len(), "more name")));
    }
}

fn loads(loss: &RegionLoss, at_ms: u64) -> Table {
    let time = |prefix: &str, ms: u64| match ms <= at_ms {
        true => "now".to_owned(),
        false => format!("{prefix} {} UTC", minute(ms)),
    };
    let mut table =
        Table::new(&["REGION", "NOW", "AFTER", "SHARE", "CAPACITY", "PEAK", "OVERLOAD"]);
    for load in &loss.loads {
        let peak = load.peak.zip(load.peak_ms);
        let peak = peak.map(|(peak, ms)| format!("{} {}", rate(peak), time("at", ms)));
        table.cells([
            load.region.as_str().into(),
            rate(load.now).into(),
            rate(load.after).into(),
            format!("{:.1} %", load.share_percent).into(),
            load.answers_max.map_or_else(|| "not declared".into(), |max| rate(max).into()),
            peak.as_deref().unwrap_or("unknown").into(),
            load.overload_ms
                .map_or_else(|| "-".into(), |ms| Cell::new(Tone::Bad, time("from", ms))),
        ]);
    }
    table
}

fn print_exclusions(reply: &RegionLossReply, o: Output) {
    if !reply.out_of_service.is_empty() {
        let regions = reply.out_of_service.join(", ");
        o.line("");
        o.paragraph(Tone::Plain, &format!("Already out of service: {regions}."));
    }
    if !reply.single_region_pools.is_empty() {
        let mut table = Table::new(&["SINGLE-REGION POOL", "REGION"]);
        reply.single_region_pools.iter().for_each(|it| table.row(&[&it.pool, &it.region]));
        o.table_below(&table);
    }
}
