//! Explains why a change makes names answer AAAA queries with NODATA.

use crate::context::finding::Finding;
use crate::context::text::format_list;
use crate::control::status::affected_names::format_names;
use gslb_data_path::outlook::newly_denied_ipv6;
use gslb_state::State;

/// Maximum number of notes, each about another set of regions.
const NOTES_MAX: usize = 5;

/// Returns the notes on the names that start to deny AAAA queries when `before` becomes `after`.
pub(crate) fn denied_ipv6_notes(before: &State, after: &State) -> Vec<Finding> {
    let denials = newly_denied_ipv6(before, after);
    let mut notes = Vec::new();
    for (regions, names) in denials.iter().take(NOTES_MAX) {
        let names = format_names(&Vec::from_iter(names.iter().copied()));
        let regions =
            Vec::from_iter(regions.iter().map(|(pool, id)| format!("{id} of pool {pool}")));
        let regions = format_list(&regions, "and", "regions");
        let problem = format!(
            "AAAA queries for {names} get NODATA, because clients are sent to {regions} without a healthy IPv6 \
             address. Dual-stack clients then use IPv4, and keep to the weights and the failover order"
        );
        let advice = "If some clients have only IPv6, add IPv6 there, or set families = \"separate\" in the policy";
        notes.push(Finding::reply(problem).advice(advice));
    }

    let others: usize = denials.values().skip(NOTES_MAX).map(|names| names.len()).sum();
    if others > 0 {
        notes.push(Finding::reply(format!(
            "AAAA queries for {others} more name(s) get NODATA likewise"
        )));
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::finding::texts;
    use gslb_model::document;
    use gslb_state::command::PutConfig;
    use gslb_state::{Command, Generation};
    use std::sync::Arc;

    /// Applies a file in which only `iad` has IPv6.
    fn applied(state: &State, fra_weight: u16) -> State {
        let text = format!(
            r#"
regions = [{{ id = "fra", weight = {fra_weight} }}, {{ id = "iad" }}]
zones = [{{ name = "z.example", records = "@ 60 SOA ns h 1 2 3 4 60\n@ 60 NS ns.example.net." }}]
names = [{{ name = "www.z.example", pool = "web" }}]
pools = [{{ id = "web", endpoints = [
    {{ id = "f4", region = "fra", address = "192.0.2.1" }},
    {{ id = "i4", region = "iad", address = "192.0.2.2" }},
    {{ id = "i6", region = "iad", address = "2001:db8::2" }},
] }}]
"#
        );
        let config = document::read(&text, None, &|_| Err(String::new())).unwrap();
        state.dry_run(Command::PutConfig(PutConfig::new(Arc::new(config)))).unwrap()
    }

    #[test]
    fn only_the_change_that_starts_a_denial_gets_a_note() {
        let empty = State { generation: Generation::NEWEST, ..State::default() };
        let idle = applied(&empty, 0);
        assert!(denied_ipv6_notes(&empty, &idle).is_empty());

        let tied = applied(&idle, 1);
        let notes = texts(&denied_ipv6_notes(&idle, &tied));
        let expected =
            "www.z.example get NODATA, because clients are sent to fra of pool web without";
        assert!(notes.len() == 1 && notes[0].contains(expected), "{notes:?}");

        assert!(denied_ipv6_notes(&tied, &applied(&tied, 50)).is_empty());
    }
}
