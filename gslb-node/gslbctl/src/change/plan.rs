//! Prints the preview of a change: the query rate of each region before and after, and the clients that would move.

use crate::print::{Cell, Output, Table, Tone, format_timestamps, span};
use gslb_api::{AnswerChanges, AnswerEffect, Forecast, PlanReply, RegionLoad, Settings};
use gslb_model::RegionId;
use std::collections::BTreeMap;

/// Maximum number of countries that are listed by name. The remaining countries are summed up.
const COUNTRIES_MAX: usize = 6;

/// Prints a plan. `answers` are the changes to answers that the caller has printed, if it has compared them.
pub(crate) fn print(reply: &PlanReply, answers: Option<&AnswerChanges>, o: Output) {
    let notes = super::print_harm(reply.harm.as_ref(), &reply.notes, o);
    let notes = super::print_split(reply.split.as_ref(), notes, o);
    let headline = format!("plan: {}; nothing was changed", format_timestamps(&reply.change));
    o.paragraph(Tone::Strong, &headline);
    super::labelled(notes, &reply.stays).for_each(|(tone, line)| o.paragraph(tone, &line));
    if let Some(Settings { now, after }) = &reply.settings {
        o.line(&format!("  now:   {}", format_timestamps(now)));
        o.line(&format!("  after: {}", format_timestamps(after)));
        return;
    }
    if let (None, Some(own)) = (answers, &reply.answers) {
        print_answers(own, o);
    }
    let forecast = &reply.forecast;
    if forecast.queries > 0.0 {
        o.table_below(&regions(forecast, &reply.capacities));
        if !forecast.pools.is_empty() {
            o.table_below(&pools(forecast));
        }
        o.line("");
        if reply.unjudged.is_some() && forecast.moved.is_empty() {
            o.paragraph(
                Tone::Warn,
                "! clients may move: the forecast could not judge the whole change",
            );
        } else {
            o.paragraph(Tone::Plain, &movement(forecast, answers.or(reply.answers.as_ref())));
        }
        let over = |(region, load): (&RegionId, &RegionLoad)| {
            reply.capacities.get(region).is_some_and(|capacity| load.after > *capacity)
        };
        if reply.refused.is_none() && forecast.regions.iter().any(over) {
            let warning = "! more than a region can take: clients that do not fit get other regions (load shedding)";
            o.paragraph(Tone::Warn, warning);
        }
    } else {
        o.line("cannot predict the traffic: the sample has no recent queries for steered names");
    }
    for line in reply.refused.iter().flat_map(|reason| reason.lines().enumerate()) {
        let begin = if line.0 == 0 { "! this would be refused: " } else { "  " };
        o.paragraph(Tone::Bad, &format!("{begin}{}", line.1));
    }
    for node in &reply.missing {
        let warning = format!("! {node} did not answer; its queries are not counted");
        o.paragraph(Tone::Warn, &warning);
    }
    if reply.missing_observers > 0 {
        let warning = "observers have not reported for ten minutes; their queries are not counted";
        o.paragraph(Tone::Warn, &format!("! {} {warning}", reply.missing_observers));
    }
    if forecast.queries > 0.0 {
        o.paragraph(Tone::Faint, &describe_basis(reply));
    }
}

/// Prints the answers that a change affects, worst first.
pub(crate) fn print_answers(answers: &AnswerChanges, o: Output) {
    if answers.is_empty() {
        return;
    }
    o.line("answers:");
    let (shown, more) = answers.shown();
    for change in shown {
        let (tone, mark) = match change.effect.is_loss() || change.effect == AnswerEffect::Dangling
        {
            true if change.is_loss_in_use() => (Tone::Bad, '!'),
            true => (Tone::Warn, '-'),
            false => (Tone::Plain, '~'),
        };
        o.styled_line(tone, &format!("  {mark} {change}"));
    }
    if let Some(more) = more {
        o.line(&format!("  {more}"));
    }
}

/// Describes the clients that would move. Clients that stay in their region may still get other answers.
fn movement(forecast: &Forecast, answers: Option<&AnswerChanges>) -> String {
    let has_other_answers = answers.is_some_and(|answers| !answers.is_empty());
    if has_other_answers && forecast.moved.values().all(|queries| *queries <= 0.0) {
        return "clients stay in their regions, but the answers listed above change".to_owned();
    }
    moved(forecast)
}

pub(crate) fn regions(forecast: &Forecast, capacities: &BTreeMap<RegionId, f64>) -> Table {
    let mut headings = vec!["REGION", "NOW", "SHARE", "AFTER", "SHARE"];
    if !capacities.is_empty() {
        headings.push("OF CAPACITY");
    }
    let mut table = Table::new(&headings);
    let share = |part: f64| format!("{:.1} %", 100.0 * part / forecast.queries);
    for (region, load) in &forecast.regions {
        let tone = if load.after > load.now + forecast.queries / 1_000.0 {
            Tone::Warn
        } else {
            Tone::Plain
        };
        let mut row = vec![
            region.as_str().into(),
            rate(load.now).into(),
            share(load.now).into(),
            Cell::new(tone, rate(load.after)),
            Cell::new(tone, share(load.after)),
        ];
        if !capacities.is_empty() {
            row.push(match capacities.get(region) {
                None => "not declared".into(),
                Some(capacity) => {
                    let tone = if load.after > *capacity { Tone::Bad } else { Tone::Plain };
                    let percent = 100.0 * load.after / capacity;
                    Cell::new(tone, format!("{percent:.0} % of {}", rate(*capacity)))
                }
            });
        }
        table.cells(row);
    }
    table
}

fn pools(forecast: &Forecast) -> Table {
    let mut table = Table::new(&["NAME", "POOL", "NOW", "AFTER"]);
    for line in &forecast.pools {
        let [now, after] = [line.now, line.after].map(|share| format!("{:.1} %", 100.0 * share));
        table.row(&[&line.name.trim_end_matches('.'), &line.pool, &now, &after]);
    }
    table
}

/// Formats a rate in queries per second, with three digits.
pub(crate) fn rate(queries: f64) -> String {
    let digits = if queries < 9.995 { 2 } else { usize::from(queries < 99.95) };
    format!("{queries:.digits$}/s")
}

pub(crate) fn moved(forecast: &Forecast) -> String {
    let percent = |part: f64| format!("{:.1} %", 100.0 * part / forecast.queries);
    let all: f64 = forecast.moved.values().sum();
    if all <= 0.0 {
        return "no client would move to another region".to_owned();
    }
    let mut countries: Vec<(&str, f64)> =
        forecast.moved.iter().map(|(country, part)| (country.as_str(), *part)).collect();
    countries.sort_by(|a, b| b.1.total_cmp(&a.1));
    let named = countries.iter().take(COUNTRIES_MAX).map(|(country, part)| match *country {
        "--" => format!("unknown location {}", percent(*part)),
        country => format!("{country} {}", percent(*part)),
    });
    let mut named: Vec<String> = named.collect();
    let rest: f64 = countries.iter().skip(COUNTRIES_MAX).map(|(_, part)| part).sum();
    if rest > 0.0 {
        named.push(format!("{} others {}", countries.len() - COUNTRIES_MAX, percent(rest)));
    }
    format!("{} of the queries would move: {}", percent(all), named.join(", "))
}

fn describe_basis(reply: &PlanReply) -> String {
    let forecast = &reply.forecast;
    let mut nodes = reply.nodes.join(", ");
    if reply.observers > 0 {
        nodes += &format!(" and {} observers", reply.observers);
    }
    format!(
        "forecast based on {} queries to {nodes} in the last {} ({} sampled), and revision {}; counts answers, not \
         clients: resolvers cache an answer for its TTL",
        forecast.seen,
        span(forecast.covers_s * 1_000),
        forecast.samples,
        reply.revision
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn forecast() -> Forecast {
        let load = |now, after| RegionLoad { now, after };
        Forecast {
            pools: Vec::new(),
            covers_s: 90,
            samples: 9_000,
            seen: 18_000,
            queries: 200.0,
            regions: BTreeMap::from([
                ("fra".parse().unwrap(), load(150.0, 0.0)),
                ("iad".parse().unwrap(), load(50.0, 200.0)),
            ]),
            moved: (0..9).map(|n| (format!("C{n}"), if n == 4 { 70.0 } else { 10.0 })).collect(),
        }
    }

    #[test]
    fn plan_with_an_empty_sample_does_not_deny_that_queries_arrived() {
        let (o, page) = Output::on_page(None);
        print(&PlanReply::default(), None, o);
        let text = page.take();
        assert!(text.contains("the sample has no") && !text.contains("based on"), "{text}");
    }

    #[test]
    fn refusal_is_shown_without_sampled_queries() {
        let (o, page) = Output::on_page(None);
        print(
            &PlanReply { refused: Some("no quorum".to_owned()), ..PlanReply::default() },
            None,
            o,
        );
        assert!(page.take().contains("! this would be refused: no quorum"));
    }

    #[test]
    fn plan_shows_region_table_and_moved_clients() {
        let mut reply = PlanReply { forecast: forecast(), ..PlanReply::default() };
        assert_eq!(
            regions(&reply.forecast, &reply.capacities).render(false),
            "REGION  NOW     SHARE   AFTER   SHARE\n\
             fra     150/s   75.0 %  0.00/s  0.0 %\n\
             iad     50.0/s  25.0 %  200/s   100.0 %\n"
        );
        reply.capacities.insert("iad".parse().unwrap(), 160.0);
        assert_eq!(
            regions(&reply.forecast, &reply.capacities).render(false),
            "REGION  NOW     SHARE   AFTER   SHARE    OF CAPACITY\n\
             fra     150/s   75.0 %  0.00/s  0.0 %    not declared\n\
             iad     50.0/s  25.0 %  200/s   100.0 %  125 % of 160/s\n"
        );
        assert_eq!(
            moved(&forecast()),
            "75.0 % of the queries would move: C4 35.0 %, C0 5.0 %, C1 5.0 %, C2 5.0 %, C3 5.0 %, \
             C5 5.0 %, 3 others 15.0 %"
        );
        let still = Forecast { moved: BTreeMap::new(), ..forecast() };
        assert_eq!(
            movement(&still, Some(&AnswerChanges::default())),
            "no client would move to another region"
        );
        let changed = AnswerChanges { total: 1, ..AnswerChanges::default() };
        assert!(movement(&still, Some(&changed)).ends_with("the answers listed above change"));
        assert_eq!([0.004, 9.99, 10.0, 99.96].map(rate), ["0.00/s", "9.99/s", "10.0/s", "100/s"]);
    }
}
