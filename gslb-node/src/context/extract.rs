//! Extractors for request bodies and query parameters. Unknown fields and invalid values are rejected with an
//! `ApiError`.

use super::error::ApiError;
use super::{Context, lenient_json};
use axum::extract::{FromRequest, FromRequestParts, Query, Request};
use axum::http::StatusCode;
use axum::http::request::Parts;
use bytes::Bytes;
use gslb_api::{ErrorCode, ReadLabel, ReadParams};
use gslb_model::encoding::decode_text;
use gslb_state::State;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::convert::Infallible;
use std::sync::Arc;

pub(crate) struct Body<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequest<S> for Body<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let bytes = body_bytes(request, state).await?;
        if depth(&bytes) > DEPTH_MAX {
            let message = format!("the body is nested more than {DEPTH_MAX} levels deep");
            return Err(ApiError::bad_request(message));
        }
        let strict: Result<T, _> = serde_json::from_slice(&bytes);
        let parsed = strict.or_else(|error| {
            let value = serde_json::from_slice(&bytes).map_err(|_| error)?;
            lenient_json::from_value(value)
        });
        parsed
            .map(Self)
            .map_err(|error| ApiError::bad_request(format!("cannot read the body: {error}")))
    }
}

/// Deserializes a JSON value strictly, and falls back to lenient parsing if that fails.
pub(crate) fn parse_json_value<T: DeserializeOwned>(value: Value) -> Result<T, serde_json::Error> {
    T::deserialize(&value).or_else(|_| lenient_json::from_value(value))
}

/// Extractor for a text body. Accepts UTF-8, UTF-16 with a byte order mark, and any line endings.
pub(crate) struct Text(pub(crate) String);

impl<S: Send + Sync> FromRequest<S> for Text {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        Ok(Self(decode_text(&body_bytes(request, state).await?)))
    }
}

pub(crate) async fn body_bytes<S: Send + Sync>(
    request: Request,
    state: &S,
) -> Result<Bytes, ApiError> {
    Bytes::from_request(request, state).await.map_err(|rejection| {
        if rejection.status() == StatusCode::PAYLOAD_TOO_LARGE {
            let message = "the body is larger than this path accepts";
            ApiError::new(rejection.status(), ErrorCode::TooLarge, message)
        } else {
            ApiError::bad_request(rejection.body_text())
        }
    })
}

/// Extractor for the parameters in the query string.
pub(crate) struct Params<T>(pub(crate) T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for Params<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, ApiError> {
        let rejection = match Query::from_request_parts(parts, state).await {
            Ok(Query(value)) => return Ok(Self(value)),
            Err(rejection) => ApiError::bad_request(rejection.body_text()),
        };
        let pairs: Result<Query<Vec<(String, String)>>, _> = Query::try_from_uri(&parts.uri);
        let Ok(Query(pairs)) = pairs else { return Err(rejection) };
        let fields = pairs.into_iter().map(|(key, value)| (key, Value::String(value)));
        lenient_json::from_value(fields.collect()).map(Self).map_err(|_| rejection)
    }
}

/// Maximum nesting depth of a JSON body. The API's own request types have a depth of at most 3.
pub(crate) const DEPTH_MAX: usize = 16;

/// Returns the maximum nesting depth of arrays and objects in a JSON text, without parsing the text.
pub(crate) fn depth(json: &[u8]) -> usize {
    let (mut depth, mut deepest) = (0_usize, 0);
    let (mut in_string, mut escaped) = (false, false);
    for byte in json {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if in_string => escaped = true,
            b'"' => in_string = !in_string,
            b'{' | b'[' if !in_string => {
                depth += 1;
                deepest = deepest.max(depth);
            }
            b'}' | b']' if !in_string => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    deepest
}

/// Extractor for the replicated state, read with the `consistency` that the query string requests.
pub(crate) struct Read {
    pub(crate) state: Arc<State>,
    pub(crate) read: ReadLabel,
}

impl<S: Send + Sync> FromRequestParts<S> for Read
where
    Arc<Context>: FromRequestParts<S, Rejection = Infallible>,
{
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, router: &S) -> Result<Self, ApiError> {
        let Ok(context) = Arc::<Context>::from_request_parts(parts, router).await;
        let Params(ReadParams { consistency }) = Params::from_request_parts(parts, router).await?;
        let (state, read) = context.read(consistency).await?;
        Ok(Self { state, read })
    }
}
