//! Generates the OpenAPI document from the declarations of the operations in `gslb-api`.

use crate::docs::reference::check_or_write;
use gslb_api::ErrorBody;
use gslb_api::operations::schema::{Content, Description, JsonType, descriptions};
use gslb_api::operations::{GetMetrics, GetReadiness, Method, Operation, SwitchXdp};
use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform};
use schemars::{Schema, SchemaGenerator};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// Reduces a derived schema to the keywords that all client generators read alike.
fn simplify(schema: &mut Schema) {
    // A generated client would send each default, and so hide a later change of the node's default.
    schema.remove("default");
    // The width of an integer is no part of the contract.
    schema.remove("format");
    schema.remove("maximum");
    // A set is a plain list for clients, and its field has the description.
    schema.remove("uniqueItems");
    if let Some(Value::Object(items)) = schema.get_mut("items") {
        items.remove("description");
    }
    // A map with numbers as keys is an ordinary map, because generators ignore patterns.
    if let Some(Value::Object(patterns)) = schema.remove("patternProperties") {
        let values = patterns.into_values().next().unwrap();
        schema.insert("additionalProperties".to_owned(), values);
    }

    if let Some(Value::String(text)) = schema.get_mut("description") {
        let first_paragraph = text.split("\n\n").next().unwrap();
        *text = first_paragraph.replace('\n', " ");
    }

    // An enum with documented variants is a list of constants, for which generators create no enum.
    let variants = schema.get("oneOf").and_then(Value::as_array);
    if let Some(values) = variants.and_then(|variants| enum_values(variants)) {
        schema.remove("oneOf");
        schema.insert("type".to_owned(), json!("string"));
        schema.insert("enum".to_owned(), values.into());
    }
}

/// Returns the strings that the variants of an enum permit. Returns `None` if a variant has fields.
fn enum_values(variants: &[Value]) -> Option<Vec<Value>> {
    let mut values = Vec::new();
    for variant in variants {
        match variant.get("const") {
            Some(value) => values.push(value.clone()),
            None => values.extend_from_slice(variant.get("enum")?.as_array()?),
        }
    }
    Some(values)
}

fn simplified(mut schema: Schema) -> Value {
    RecursiveTransform(simplify).transform(&mut schema);
    schema.into()
}

/// Returns the summary of an operation, which starts in lower case.
pub(crate) fn summary(operation: &Description) -> String {
    let (initial, rest) = operation.summary.split_at(1);
    initial.to_lowercase() + rest
}

/// Returns the name of the placeholder in a path.
fn placeholder(path: &str) -> Option<&str> {
    let (_, rest) = path.split_once('{')?;
    Some(rest.split_once('}')?.0)
}

/// Removes the field that the path contains from the schema of a request. Returns whether the schema had that field.
fn remove_path_field(schema: &mut Value, path: &str) -> bool {
    let Some(name) = placeholder(path) else { return false };
    if let Some(Value::Array(required)) = schema.get_mut("required") {
        required.retain(|field| field != name);
    }
    let fields = schema.get_mut("properties").and_then(Value::as_object_mut);
    fields.is_some_and(|fields| fields.remove(name).is_some())
}

fn is_anonymous(path: &str) -> bool {
    !path.starts_with("/v1/") && path != GetMetrics::PATH
}

struct Generator(SchemaGenerator);

impl Generator {
    fn new() -> Self {
        let settings = SchemaSettings::draft2020_12()
            .with(|settings| settings.definitions_path = "/components/schemas".into());
        Self(settings.into_generator())
    }

    fn operation(&mut self, description: &Description) -> Value {
        let path = description.path;
        let error = self.0.subschema_for::<ErrorBody>();
        let mut operation = json!({
            "operationId": operation_id(description.method.as_str(), path),
            "tags": [tag(path)],
            "summary": summary(description),
            "responses": {
                "200": {"description": "Success.", "content": self.reply(description.reply)},
                "default": {
                    "description": "The request was refused or failed.",
                    "content": {"application/json": {"schema": error}},
                },
            },
        });

        let parameters = self.parameters(description);
        if !parameters.is_empty() {
            operation["parameters"] = parameters.into();
        }
        if let Some(content) = self.body(description) {
            operation["requestBody"] = json!({"content": content, "required": true});
        }
        if is_anonymous(path) {
            operation["security"] = json!([]);
        }
        if path == GetReadiness::PATH {
            let content = self.reply(description.reply);
            operation["responses"]["503"] =
                json!({"description": "The node is not ready.", "content": content});
        }
        operation
    }

    fn parameters(&mut self, description: &Description) -> Vec<Value> {
        let path = description.path;
        let mut parameters = Vec::new();
        if let Some(name) = placeholder(path) {
            parameters.push(
                json!({"name": name, "in": "path", "required": true, "schema": {"type": "string"}}),
            );
        }
        if description.method != Method::Get && !is_anonymous(path) && path != SwitchXdp::PATH {
            parameters.push(json!({"$ref": "#/components/parameters/Accept"}));
        }

        let Content::Json(query) = description.query else {
            panic!("{path}: a query needs fields")
        };
        let mut query = self.definition(query);
        remove_path_field(&mut query, path);
        let required = query["required"].as_array().cloned().unwrap_or_default();
        for (name, field) in query["properties"].as_object().into_iter().flatten() {
            let mut schema = field.clone();
            let text = schema.as_object_mut().unwrap().remove("description");
            parameters.push(json!({
                "name": name, "in": "query", "schema": schema, "description": text,
                "required": required.contains(&json!(name)),
            }));
        }
        parameters
    }

    /// Returns the media types of the request body with their schemas, or `None` if the operation has no body.
    fn body(&mut self, description: &Description) -> Option<Value> {
        let body = match description.body {
            Content::Json(body) => body,
            // The node ignores the media type of this body, and client generators do not support TOML.
            Content::TrafficText => {
                return Some(
                    json!({"application/toml": text(), "application/octet-stream": binary()}),
                );
            }
            other => return Some(self.reply(other)),
        };
        let mut schema = self.definition(body);
        if schema["type"] == "null" {
            return None;
        }
        if remove_path_field(&mut schema, description.path) {
            schema.as_object_mut().unwrap().remove("description");
            return Some(json!({"application/json": {"schema": schema}}));
        }
        Some(self.reply(description.body))
    }

    /// Returns the media types of a reply with their schemas.
    fn reply(&mut self, content: Content) -> Value {
        match content {
            Content::Json(reply) => {
                json!({"application/json": {"schema": (reply.reference)(&mut self.0)}})
            }
            Content::JsonObject => json!({"application/json": {"schema": {"type": "object"}}}),
            Content::Binary => json!({"application/octet-stream": binary()}),
            Content::PlainText => json!({"text/plain": text()}),
            // Client generators do not support TOML. With the second type, they read the reply as text.
            Content::TrafficText => json!({"application/toml": text(), "text/plain": text()}),
        }
    }

    fn definition(&mut self, json: JsonType) -> Value {
        simplified((json.definition)(&mut self.0))
    }

    /// Returns the definitions of all types that the operations refer to.
    fn into_schemas(mut self) -> Map<String, Value> {
        let definitions = self.0.take_definitions(false).into_iter();
        definitions.map(|(name, schema)| (name, simplified(schema.try_into().unwrap()))).collect()
    }
}

fn text() -> Value {
    json!({"schema": {"type": "string"}})
}

fn binary() -> Value {
    json!({"schema": {"type": "string", "format": "binary"}})
}

/// Derives an ID such as `delete_keys_by_name` from a route. The IDs become the function names of generated clients, so
/// they must not depend on the names in the code.
fn operation_id(method: &str, path: &str) -> String {
    let words = path.trim_start_matches("/v1").replace('{', "by_").replace('}', "");
    method.to_lowercase() + &words.replace(['/', '-', '.'], "_")
}

/// Returns the first word of a path below `/v1`. Generated clients have one module or class per tag.
fn tag(path: &str) -> &str {
    path.strip_prefix("/v1/").and_then(|rest| rest.split(['/', '.']).next()).unwrap_or("node")
}

mod smoke {
    use super::*;

    #[test]
    fn openapi_document_matches_code() {
        let mut generator = Generator::new();
        let mut paths = json!({});
        let mut ids = BTreeSet::new();
        let mut tags = BTreeSet::new();
        for description in descriptions() {
            let (method, path) = (description.method.as_str(), description.path);
            assert!(
                ids.insert(operation_id(method, path)),
                "{method} {path} has the ID of another route"
            );
            tags.insert(tag(path));
            paths[path][method.to_lowercase()] = generator.operation(&description);
        }
        let schemas = generator.into_schemas();

        let document = json!({
            "openapi": "3.1.0",
            "info": {
                "title": "gslb",
                "version": env!("CARGO_PKG_VERSION"),
                "description": "The API that every node serves. Any node accepts any request. Callers authenticate with a \
                     certificate issued by the cluster or with a bearer token.",
                "license": {"name": "MIT OR Apache-2.0"},
            },
            "servers": [{"url": "https://{node}:8053", "variables": {"node": {"default": "127.0.0.1"}}}],
            "security": [{"token": []}, {"certificate": []}],
            "tags": Value::from_iter(tags.iter().map(|name| json!({"name": name}))),
            "paths": paths,
            "components": {
                "parameters": {"Accept": {
                    "name": "gslb-accept", "in": "header", "required": false, "schema": {"type": "string"},
                    "description": "The findings that the caller accepts, such as `removal=3,lost-answers`. A refusal \
                        lists these values in `findings`.",
                }},
                "schemas": schemas,
                "securitySchemes": {
                    "token": {"type": "http", "scheme": "bearer"},
                    "certificate": {"type": "mutualTLS"},
                },
            },
        });
        let text = serde_json::to_string_pretty(&document).unwrap() + "\n";
        check_or_write("gslb-node/api/src/openapi.json", &text);
    }
}
