//! Why a client gets its answer, step by step.

use super::frame::{Failure, Frame, Page, filled, status};
use super::serve::Console;
use crate::change::quoted;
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
    /// What came of it; none: nothing was asked yet.
    answer: Option<Result<Answer, String>>,
}

#[derive(Clone, Deserialize)]
pub(super) struct Asked {
    #[serde(default)]
    name: String,
    #[serde(default)]
    client: String,
    /// A region that is taken to be down.
    without: Option<String>,
}

struct Answer {
    reply: ExplainReply,
    command: String,
}

pub(super) async fn explain(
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

/// Asks the cluster; what it says of a wrong name or address stands on the page.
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

/// A text that begins a page.
fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}
