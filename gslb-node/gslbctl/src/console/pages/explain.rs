//! The explain page: shows step by step why a client gets its answer.

use crate::change::quoted;
use crate::console::failure::Failure;
use crate::console::filter::Filter;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::console::serve::Console;
use crate::console::widgets::addresses::{AddressRow, address_rows};
use crate::console::widgets::link::{label, segment};
use crate::console::widgets::paged::Paged;
use crate::show::explain;
use askama::Template;
use axum::extract::Query;
use gslb_api::operations::ExplainAnswer;
use gslb_api::{ErrorCode, ExplainParams, ExplainReply, ExplainedRegion};
use serde::Deserialize;
use std::collections::BTreeSet;

/// Maximum number of regions in each step of the decision.
const LANES_MAX: usize = 12;
const WHAT_IF_BUTTONS_MAX: usize = 4;

#[derive(Template)]
#[template(path = "explain.html")]
struct ExplainPage<'s> {
    frame: Frame<'s>,
    asked: ExplainForm,
    /// The explanation or an error message. `None` before the form is submitted.
    answer: Option<Result<Answer, String>>,
}

#[derive(Clone, Deserialize)]
pub(in crate::console) struct ExplainForm {
    #[serde(default)]
    name: String,
    #[serde(default)]
    client: String,
    /// The query type. If empty, it follows the family of the client's address.
    #[serde(default, rename = "type")]
    rtype: String,
    /// A region to treat as down.
    without: Option<String>,
}

struct Answer {
    reply: ExplainReply,
    command: String,
}

impl Answer {
    /// Returns the addresses that the client gets. The filter does not apply, because a partial answer would mislead.
    fn addresses(&self, filter: &Filter) -> Paged<AddressRow<'_>> {
        Paged::new(address_rows(&self.reply), "page", filter)
    }

    /// Returns the regions that match the filter, or all regions if none matches. The client's regions come first, and
    /// the others follow by their rank.
    fn regions(&self, filter: &Filter) -> Vec<&ExplainedRegion> {
        let Some(decision) = &self.reply.decision else { return Vec::new() };
        let mut regions = explain::by_share(&decision.regions);
        if filter.matches(regions.iter().map(|region| &region.id)) {
            regions.retain(|region| filter.matches([&region.id]));
        }
        let tiers = decision.steps.last().map_or(&[][..], |step| &step.tiers);
        regions.sort_by_cached_key(|region| {
            let is_assigned =
                decision.sticky.as_ref().is_some_and(|sticky| sticky.region == region.id);
            let rank = tiers.iter().position(|tier| tier.contains(&region.id));
            (!is_assigned, region.share <= 0.0, rank.unwrap_or(usize::MAX))
        });
        regions
    }

    fn lane_regions(&self, filter: &Filter) -> BTreeSet<&str> {
        self.regions(filter).into_iter().take(LANES_MAX).map(|region| &*region.id).collect()
    }

    fn what_if_regions(&self, filter: &Filter) -> Vec<&str> {
        let used = self.regions(filter).into_iter().filter(|region| region.share > 0.0);
        used.take(WHAT_IF_BUTTONS_MAX).map(|region| &*region.id).collect()
    }
}

pub(in crate::console) async fn explain(visit: Visit, Query(form): Query<ExplainForm>) -> Page {
    let status = visit.status().await?;
    let answer = if form.name.trim().is_empty() || form.client.trim().is_empty() {
        None
    } else {
        Some(fetch_explanation(&visit.console, &form).await?)
    };
    let frame = visit.frame("explain", &status);
    render(&ExplainPage { frame, asked: form, answer })
}

/// Requests an explanation from the cluster. The outer result fails only if the cluster is unreachable. Any other error
/// is returned as a message in the inner result, to be shown on the page.
async fn fetch_explanation(
    console: &Console,
    form: &ExplainForm,
) -> Result<Result<Answer, String>, Failure> {
    let (name, client) = (form.name.trim().to_owned(), form.client.trim().to_owned());
    let mut command = format!("gslbctl explain {} --client {}", quoted(&name), quoted(&client));
    let without = form.without.clone().filter(|region| !region.is_empty());
    if let Some(region) = &without {
        command.push_str(&format!(" --without {}", quoted(region)));
    }
    let rtype = Some(form.rtype.clone()).filter(|rtype| !rtype.is_empty());
    if let Some(rtype) = &rtype {
        command.push_str(&format!(" --type {}", quoted(rtype)));
    }
    let params = ExplainParams { name, client, resolver: None, rtype, without };
    match console.client.get_with(ExplainAnswer, &params).await {
        Ok(reply) => Ok(Ok(Answer { reply, command })),
        Err(error) => match error.body() {
            body if body.code == ErrorCode::Unreachable => Err(error.into()),
            body => Ok(Err(body.message)),
        },
    }
}

/// Capitalizes the first letter of `text`, for use as a headline. A DNS name keeps its spelling.
fn sentence(text: &str) -> String {
    if text.split(' ').next().is_some_and(|word| word.contains('.')) {
        return text.to_owned();
    }
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}
