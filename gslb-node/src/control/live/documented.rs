//! Validates every reply that a test receives against the OpenAPI document, and compares the served routes with it.

use super::test_node::TestNode;
use axum::body::Body;
use axum::http::header::ALLOW;
use axum::http::{Request, StatusCode};
use gslb_api::OPENAPI;
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::LazyLock;
use tower::ServiceExt;

static DOCUMENT: LazyLock<Value> = LazyLock::new(|| serde_json::from_str(OPENAPI).unwrap());

/// Panics if a reply does not match its schema in the OpenAPI document.
pub(crate) fn assert_matches_schema(method: &str, path: &str, status: StatusCode, reply: &Value) {
    let path = path.split('?').next().unwrap_or_default();
    let matches_template = |template: &str| {
        let (mut one, mut other) = (template.split('/'), path.split('/'));
        let same = one.by_ref().zip(other.by_ref()).all(|(a, b)| a.starts_with('{') || a == b);
        same && template.split('/').count() == path.split('/').count()
    };
    let paths = DOCUMENT["paths"].as_object().unwrap();
    // An exact path takes precedence over a path template with parameters.
    let exact = paths.get_key_value(path);
    let found = exact.or_else(|| paths.iter().find(|(template, _)| matches_template(template)));
    let Some((_, operation)) = found else { return };
    let Some(operation) = operation.get(method.to_lowercase()) else { return };
    let responses = &operation["responses"];
    let general = if status.is_success() { "200" } else { "default" };
    let response = responses.get(status.as_str()).unwrap_or(&responses[general]);
    let schema = &response["content"]["application/json"]["schema"];
    if !schema.is_null()
        && let Err(reason) = validate(reply, schema)
    {
        panic!(
            "{method} {path} returned {status} with a body that does not match the OpenAPI document: {reason}\n{reply}"
        );
    }
}

/// Validates a value against a schema, and rejects undocumented fields. Supports only the schema features that the
/// document uses.
fn validate(value: &Value, schema: &Value) -> Result<(), String> {
    if let Some(name) = schema["$ref"].as_str() {
        return validate(value, DOCUMENT.pointer(name.trim_start_matches('#')).unwrap());
    }
    if let Some(all) = schema["anyOf"].as_array().or_else(|| schema["oneOf"].as_array()) {
        let tried: Vec<_> = all.iter().map(|variant| validate(value, variant)).collect();
        let failed = || tried.iter().filter_map(|result| result.clone().err()).collect::<Vec<_>>();
        return if tried.iter().any(Result::is_ok) { Ok(()) } else { Err(failed().join("; ")) };
    }
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(number) if number.is_f64() => "number",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    let is_allowed =
        |schema_type: &Value| schema_type == kind || (schema_type == "number" && kind == "integer");
    let allowed = &schema["type"];
    if !(is_allowed(allowed) || allowed.as_array().is_some_and(|all| all.iter().any(is_allowed))) {
        return Err(format!("{value} is not of type {allowed}"));
    }
    if let (Some(all), false) = (schema["enum"].as_array(), value.is_null())
        && !all.contains(value)
    {
        return Err(format!("{value} is not one of {all:?}"));
    }
    for item in value.as_array().into_iter().flatten() {
        validate(item, &schema["items"])?;
    }
    let Some(fields) = value.as_object() else { return Ok(()) };
    let empty = serde_json::Map::new();
    let (properties, others) =
        (schema["properties"].as_object().unwrap_or(&empty), &schema["additionalProperties"]);
    for (name, field) in fields {
        match properties.get(name) {
            Some(schema) => {
                validate(field, schema).map_err(|reason| format!("{name}: {reason}"))?
            }
            None if others.is_object() => validate(field, others)?,
            None if properties.is_empty() => {}
            None => return Err(format!("the field {name} is not documented")),
        }
    }
    let required = schema["required"].as_array().into_iter().flatten();
    let missing = required.filter_map(Value::as_str).find(|name| !fields.contains_key(*name));
    missing.map_or(Ok(()), |name| Err(format!("{name} is missing")))
}

#[test]
#[should_panic(expected = "the field color is not documented")]
fn undocumented_field_is_detected() {
    let reply = serde_json::json!({"code": "x", "message": "y", "color": 1});
    assert_matches_schema("GET", "/v1/status", StatusCode::BAD_REQUEST, &reply);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn served_routes_match_the_document() {
    let node = TestNode::start().await;
    // A router lists its paths only in its debug output, where the paths of the fallback follow the real ones.
    let router = format!("{:?}", node.routes);
    let (router, _) = router.split_once("fallback_router").unwrap();
    let mut served = BTreeSet::new();
    for path in router.split('"').filter(|text| text.starts_with('/')) {
        // The response to an unsupported method lists the supported methods.
        let request = Request::trace(path.replace(['{', '}'], "")).body(Body::empty()).unwrap();
        let response = node.routes.clone().oneshot(request).await.unwrap();
        let methods = response.headers()[ALLOW].to_str().unwrap().split(',');
        served.extend(
            methods.filter(|method| *method != "HEAD").map(|method| format!("{method} {path}")),
        );
    }
    let mut documented = BTreeSet::new();
    for (path, operations) in DOCUMENT["paths"].as_object().unwrap() {
        let methods = operations.as_object().unwrap().keys();
        documented.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
    }
    let differing: Vec<_> = served.symmetric_difference(&documented).collect();
    assert!(differing.is_empty(), "only served or only documented: {differing:?}");
}
