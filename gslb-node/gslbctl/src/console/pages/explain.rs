//! The explain page: shows step by step why a client gets its answer.

use crate::change::quoted;
use crate::console::frame::{Failure, Frame, Page, filled, status};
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
    asked: Asked,
    /// The explanation or an error message. `None` before the form is submitted.
    answer: Option<Result<Answer, String>>,
}

#[derive(Clone, Deserialize)]
pub(in crate::console) struct Asked {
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
    Query(asked): Query<Asked>,
) -> Page {
    let status = status(&console).await?;
    let answer = if asked.name.trim().is_empty() || asked.client.trim().is_empty() {
        None
    } else {
        Some(ask(&console, &asked).await?)
    };
    let frame = Frame { console: &console, page: "explain", status: &status };
    filled(&ExplainPage { frame, asked, answer })
}

/// Requests an explanation from the cluster. An error about invalid input is returned in the inner result, to be shown
/// on the page.
async fn ask(console: &Console, asked: &Asked) -> Result<Result<Answer, String>, Failure> {
    let (name, client) = (asked.name.trim().to_owned(), asked.client.trim().to_owned());
    let mut command = format!("gslbctl explain {} --client {}", quoted(&name), quoted(&client));
    let without = asked.without.clone().filter(|region| !region.is_empty());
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
