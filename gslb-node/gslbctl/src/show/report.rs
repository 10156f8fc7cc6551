//! The `gslbctl report` command.

use super::period::Period;
use crate::print::{Cell, Output, Table, Tone, span, utc};
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::operations::GetAvailability;
use gslb_api::{Availability, AvailabilityReply};

/// Report the availability, incidents, failovers and drills of each app and name.
#[derive(Debug, Args)]
#[command(after_help = "\
A name is harmed while some clients get no working endpoint, its requests fail, or its pool has no leader. Otherwise \
it is served. An app has the times of its worst name. The time to fail over runs from the first failed probe until \
the answers change, and excludes the TTL. Time for which no member has data is unknown, and counts as neither.

Examples:
  gslbctl report --since 90d
  gslbctl report --app shop --since 2026-10-01 --until 2027-01-01
  gslbctl report --since 90d --csv > availability.csv")]
pub struct Report {
    #[command(flatten)]
    period: Period,
    /// Print CSV, with times in seconds. The rows of apps have no name.
    #[arg(long, conflicts_with = "json")]
    csv: bool,
}

impl Report {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let reply: AvailabilityReply =
            self.period.fetch(&session.client()?, GetAvailability, None).await?;
        if self.csv {
            let text = csv(&reply).map_err(|error| CtlError::File(error.to_string()))?;
            session.output.file(&String::from_utf8_lossy(&text));
            return Ok(());
        }
        session.output.show(&reply, |o| print(&reply, o))
    }
}

fn print(reply: &AvailabilityReply, o: Output) {
    o.paragraph(Tone::Strong, &format!("From {} to {}", utc(reply.from_ms), utc(reply.to_ms)));
    if reply.unknown_ms >= 1_000 {
        let share = gslb_api::percent(
            100.0 * reply.unknown_ms as f64 / (reply.to_ms - reply.from_ms).max(1) as f64,
        );
        o.paragraph(
            Tone::Warn,
            &format!("Unknown: {} without data ({share} of the period).", span(reply.unknown_ms)),
        );
    }
    if let Some(missing) = &reply.missing {
        o.paragraph(Tone::Warn, missing);
    }
    if !reply.apps.is_empty() {
        o.table_below(&table("APP", &reply.apps));
    }
    o.table_below(&table("NAME", &reply.names));
}

fn table(subject: &'static str, lines: &[Availability]) -> Table {
    let headings = [
        subject,
        "SERVED",
        "HARMED",
        "INCIDENTS",
        "FAILOVERS",
        "MEDIAN",
        "SLOWEST",
        "TOTAL",
        "DRILLS",
    ];
    let mut table =
        Table::new(&headings).optional(&["MEDIAN", "SLOWEST"]).if_empty("no data for that period");
    let seconds = |ms: Option<u64>| {
        ms.map_or_else(|| "-".to_owned(), |ms| format!("{:.1} s", ms as f64 / 1e3))
    };
    for line in lines {
        let subject = line
            .name
            .as_ref()
            .map(ToString::to_string)
            .or(line.app.as_ref().map(ToString::to_string));
        let served =
            line.served_percent.map_or_else(|| "unknown".to_owned(), |it| format!("{it:.3} %"));
        let (tone, harmed) = match line.harmed_ms {
            0 => (Tone::Plain, "-".to_owned()),
            ms => (Tone::Warn, span(ms)),
        };
        table.row(&[
            &subject.unwrap_or_default(),
            &Cell::new(tone, served),
            &harmed,
            &line.incidents,
            &line.failovers,
            &seconds(line.failover_median_ms),
            &seconds(line.failover_max_ms),
            &seconds(line.failover_max_ms.and(Some(line.failover_total_ms))),
            &line.drills,
        ]);
    }
    table
}

fn csv(reply: &AvailabilityReply) -> csv::Result<Vec<u8>> {
    let mut text = Vec::new();
    let mut writer = csv::Writer::from_writer(&mut text);
    let headings = "app name healthy_percent healthy_s unhealthy_s unknown_s incidents failovers failover_median_s \
                    failover_max_s drills failover_total_s served_percent harmed_s";
    writer.write_record(headings.split(' '))?;
    let seconds = |ms: u64| format!("{:.3}", ms as f64 / 1e3);
    for line in reply.apps.iter().chain(&reply.names) {
        let fields = [
            line.app.as_ref().map(|app| as_text(app.to_string())),
            line.name.as_ref().map(|name| as_text(name.to_string())),
            line.healthy_percent.map(|percent| percent.to_string()),
            Some(seconds(line.healthy_ms)),
            Some(seconds(line.unhealthy_ms)),
            Some(seconds(reply.unknown_ms)),
            Some(line.incidents.to_string()),
            Some(line.failovers.to_string()),
            line.failover_median_ms.map(seconds),
            line.failover_max_ms.map(seconds),
            Some(line.drills.to_string()),
            Some(seconds(line.failover_total_ms)),
            line.served_percent.map(|percent| percent.to_string()),
            line.served_percent.map(|_| seconds(line.harmed_ms)),
        ];
        writer.write_record(fields.map(Option::unwrap_or_default))?;
    }
    writer.flush()?;
    drop(writer);
    Ok(text)
}

/// Adds an apostrophe to a text that a spreadsheet could read as a formula, a number or a date.
fn as_text(text: String) -> String {
    let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic() || "*_".contains(c));
    if is_plain { text } else { format!("'{text}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text_in_a_spreadsheet() {
        let line = |app: &str, name: &str| Availability {
            app: app.parse().ok(),
            name: name.parse().ok(),
            healthy_ms: 1_500,
            ..Availability::default()
        };
        let names = vec![line("1e5", "=1+1,x.example"), line("shop", "*.shop.example")];
        let text =
            csv(&AvailabilityReply { names, unknown_ms: 60_000, ..Default::default() }).unwrap();
        let rows =
            Vec::from_iter(csv::Reader::from_reader(text.as_slice()).records().map(Result::unwrap));
        assert!(&rows[0][0] == "'1e5" && rows[0][1].starts_with('\''), "{rows:?}");
        assert_eq!(
            Vec::from_iter(rows[1].iter().take(6)),
            ["shop", "*.shop.example.", "", "1.500", "0.000", "60.000"]
        );
    }
}
