//! The explain page: shows step by step why a client gets its answer.

use crate::change::quoted;
use crate::console::filter::Filter;
use crate::console::frame::{Failure, Frame, Page, render, status};
use crate::console::serve::Console;
use askama::Template;
use axum::extract::{Query, State};
use gslb_api::{ErrorCode, ExplainParams, ExplainReply};
use serde::Deserialize;
use std::sync::Arc;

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
    /// A region to treat as down.
    without: Option<String>,
}

struct Answer {
    reply: ExplainReply,
    command: String,
}

pub(in crate::console) async fn explain(
    State(console): State<Arc<Console>>,
    filter: Filter,
    Query(form): Query<ExplainForm>,
) -> Page {
    let status = status(&console).await?;
    let answer = if form.name.trim().is_empty() || form.client.trim().is_empty() {
        None
    } else {
        Some(fetch_explanation(&console, &form).await?)
    };
    let frame = Frame { console: &console, page: "explain", status: &status, filter: &filter };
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
    let params = ExplainParams { name, client, resolver: None, rtype: None, without };
    match console.client.get::<ExplainReply>("/v1/explain", &params).await {
        Ok(reply) => Ok(Ok(Answer { reply, command })),
        Err(error) => match error.body() {
            body if body.code == ErrorCode::Unreachable => Err(error.into()),
            body => Ok(Err(body.message)),
        },
    }
}

/// Capitalizes the first letter of `text`, for use as a headline.
fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}
