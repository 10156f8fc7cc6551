//! The dedicated route of each kind of change, an alternative to `POST /v1/changes`. `gslb-api` defines the route
//! table.

use super::Changes;
use super::make::change;
use crate::context::extract::parse_json_value;
use crate::context::{ApiError, Body, Operator, Params, Result};
use crate::control::Control;
use crate::control::http::contract::method_filter;
use axum::RequestExt;
use axum::extract::{FromRequest, Path, Request};
use axum::routing::{MethodRouter, on};
use gslb_api::operations::Method;
use gslb_api::{CHANGE_ROUTES, ChangeRequest, ChangeRoute};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(crate) fn routes() -> impl Iterator<Item = (&'static str, MethodRouter<Control>)> {
    CHANGE_ROUTES.iter().map(|route| {
        let make = move |changes: Arc<Changes>,
                         operator: Operator,
                         Path(path_params): Path<BTreeMap<String, String>>,
                         request: Request| async move {
            change(&changes, operator, &parse_change(route, path_params, request).await?).await
        };
        (route.path, on(method_filter(route.method), make))
    })
}

/// Builds a change request from the path parameters and the JSON body, or the query string for DELETE.
async fn parse_change(
    route: &ChangeRoute,
    path_params: BTreeMap<String, String>,
    mut request: Request,
) -> Result<ChangeRequest> {
    let mut fields: Map<String, Value> = if route.method == Method::Delete {
        let Params(fields): Params<BTreeMap<String, String>> = request.extract_parts().await?;
        fields.into_iter().map(|(name, value)| (name, value.into())).collect()
    } else {
        Body::from_request(request, &()).await?.0
    };
    fields.extend(path_params.into_iter().map(|(name, value)| (name, value.into())));
    let change = Map::from_iter([(route.json_name(), fields.into())]);
    parse_json_value(change.into())
        .map_err(|error| ApiError::bad_request(format!("cannot read the request: {error}")))
}
