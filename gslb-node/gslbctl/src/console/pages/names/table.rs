//! The table of steered names, which `names/table.html` renders.

use crate::console::filter::Filter;
use crate::console::widgets::mark::Mark;
use crate::console::widgets::paged::Paged;
use crate::show::names::{state_tone, state_word};
use gslb_api::Basis;
use gslb_api::{AnswerState, NameLine, percent};

/// Maximum number of regions in a table cell.
const CELL_REGIONS_MAX: usize = 3;

pub(in crate::console) struct Share<'r> {
    pub(in crate::console) region: &'r str,
    pub(in crate::console) percent: f64,
}

/// Returns one page of the matching names. The order is alphabetical, so that live updates move no row.
pub(in crate::console) fn rows<'r>(names: &'r [NameLine], filter: &Filter) -> Paged<&'r NameLine> {
    let mut names: Vec<&NameLine> = names.iter().filter(|line| matches(line, filter)).collect();
    names.sort_by_cached_key(|line| line.name.to_string());
    Paged::new(names, "page", filter)
}

pub(in crate::console) fn matches(line: &NameLine, filter: &Filter) -> bool {
    let (name, status) = (line.name.to_string(), &line.status);
    let word = state_word(status);
    let fields = [&name, &word]
        .into_iter()
        .chain(line.pool_ids())
        .chain(&line.policy)
        .chain(&status.regions);
    let fields =
        fields.chain(&line.unused_regions).chain(&status.answers).chain(status.rcodes.keys());
    filter.matches(
        fields
            .map(String::as_str)
            .chain([status.state.as_str()])
            .chain(line.app.iter().map(|app| app.as_str())),
    )
}

pub(in crate::console) fn mark(line: &NameLine) -> Mark {
    let status = &line.status;
    // These clients are still sent to the endpoints that fail them.
    if status.state == AnswerState::Failing || (status.state.is_healthy() && status.is_harmed()) {
        return Mark::Failing;
    }
    Mark::of_tone(state_tone(status))
}

/// Returns the shares of the regions, largest first.
pub(in crate::console) fn shares(line: &NameLine) -> Vec<Share<'_>> {
    let mut shares: Vec<Share<'_>> = (line.shares.iter())
        .map(|(region, share)| Share {
            region: region.as_str(),
            percent: (share * 1e6).round() / 1e4,
        })
        .collect();
    shares.sort_by(|a, b| b.percent.total_cmp(&a.percent));
    shares
}

/// Formats the largest shares, followed by the number of other regions.
pub(in crate::console) fn short_shares(line: &NameLine) -> String {
    let all = shares(line);
    let describe = |share: &Share<'_>| format!("{} {}", share.region, percent(share.percent));
    let mut parts: Vec<String> = all.iter().take(CELL_REGIONS_MAX).map(describe).collect();
    if all.len() > CELL_REGIONS_MAX {
        parts.push(format!("{} more", all.len() - CELL_REGIONS_MAX));
    }
    let is_assumed = line.shares_basis == Basis::Assumed && !all.is_empty();
    parts.join(", ") + if is_assumed { " (assumed)" } else { "" }
}
