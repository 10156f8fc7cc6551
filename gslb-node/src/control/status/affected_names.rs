//! Orders the names in the first line of `status` by their query rates, and selects the problem to report.

use crate::context::text::without_dot;
use gslb_data_path::demand::QueryRates;
use gslb_model::DnsName;
use std::collections::BTreeSet;

/// A problem that affects the clients of some steered names.
pub(super) struct Problem<'a> {
    /// The affected names, busiest first.
    pub(super) names: Vec<&'a DnsName>,
    pub(super) sentence: String,
}

/// Sorts names by query rate, highest first. Names with equal rates keep their order.
pub(super) fn busiest_first<'a>(
    names: impl IntoIterator<Item = &'a DnsName>,
    rates: &QueryRates,
) -> Vec<&'a DnsName> {
    let mut rated: Vec<_> = names.into_iter().map(|name| (rates.name_rate(name), name)).collect();
    rated.sort_by(|a, b| b.0.total_cmp(&a.0));
    rated.into_iter().map(|(_, name)| name).collect()
}

/// Lists the first two names, followed by the number of remaining names.
pub(super) fn format_leading(names: &[&DnsName]) -> String {
    match names {
        [] | [_] => format_names(names),
        [first, second] => format!("{} and {}", format_names(&[*first]), format_names(&[*second])),
        [first, rest @ ..] => format!("{}, {}", format_names(&[*first]), format_names(rest)),
    }
}

/// Returns the first name, followed by the number of remaining names.
pub(crate) fn format_names(names: &[&DnsName]) -> String {
    let first = names.first().map_or_else(String::new, |name| without_dot(name));
    match names.len() {
        0 | 1 => first,
        2 => format!("{first} and 1 more name"),
        all => format!("{first} and {} more names", all - 1),
    }
}

/// Describes the problem of the busiest name, and counts the names that have only other problems. If that name has
/// several problems, the first one in `problems` is described.
pub(super) fn describe_busiest(problems: &[Problem<'_>], rates: &QueryRates) -> Option<String> {
    let rate =
        |problem: &Problem<'_>| problem.names.first().map_or(0.0, |name| rates.name_rate(name));
    // `min_by` returns the first of several equal elements.
    let busiest = problems.iter().min_by(|a, b| rate(b).total_cmp(&rate(a)))?;
    let all: BTreeSet<_> = problems.iter().flat_map(|problem| &problem.names).collect();
    let others = match all.len().saturating_sub(busiest.names.len()) {
        0 => return Some(busiest.sentence.clone()),
        1 => "1 other name is".to_owned(),
        count => format!("{count} other names are"),
    };
    Some(format!("{} {others} affected too (gslbctl names).", busiest.sentence))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    #[test]
    fn problem_of_the_busiest_name_is_described_and_other_names_are_counted() {
        let names = ["lb", "api", "pay", "www"].map(|name| name.parse::<DnsName>().unwrap());
        let rates: QueryRates =
            names.iter().zip([1.0, 3.0, 2.0, 4.0]).map(|(name, n)| (name.clone(), 1, n)).collect();
        let describe = |first: Range<usize>, second: Range<usize>| {
            let problems = [("Down", first), ("Frozen", second)].map(|(label, range)| {
                let names = busiest_first(&names[range], &rates);
                Problem { sentence: format!("{label}: {}.", format_leading(&names)), names }
            });
            describe_busiest(&problems, &rates).unwrap()
        };
        assert_eq!(
            describe(0..1, 1..4),
            "Frozen: www, api and 1 more name. 1 other name is affected too (gslbctl names)."
        );
        assert_eq!(
            describe(2..4, 0..4),
            "Down: www and pay. 2 other names are affected too (gslbctl names)."
        );
        assert_eq!(describe(0..4, 3..4), "Down: www, api and 2 more names.");
    }
}
