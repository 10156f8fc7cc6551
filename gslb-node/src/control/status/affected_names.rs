//! Orders the names in the first line of `status` by their query rates, and lists them.

use crate::context::text::without_dot;
use gslb_data_path::demand::QueryRates;
use gslb_model::DnsName;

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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busiest_names_are_listed_and_other_names_are_counted() {
        let names = ["lb", "api", "pay", "www"].map(|name| name.parse::<DnsName>().unwrap());
        let rates: QueryRates =
            names.iter().zip([1.0, 3.0, 2.0, 4.0]).map(|(name, n)| (name.clone(), 1, n)).collect();
        let list = |names: &[DnsName]| format_leading(&busiest_first(names, &rates));
        assert_eq!(list(&names[2..]), "www and pay");
        assert_eq!(list(&names[1..]), "www, api and 1 more name");
        assert_eq!(list(&names), "www, api and 2 more names");
    }
}
