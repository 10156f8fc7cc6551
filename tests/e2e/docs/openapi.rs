//! Generates the OpenAPI document from the code: the routes, the signatures of their handlers, and the types of
//! `gslb-api` with their serde attributes.

use crate::docs::reference::{check_or_write, routes, source_of, table_of_changes};
use gslb_tests::tree;
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};
use syn::{
    Attribute, Expr, Fields, FnArg, GenericArgument, Item, ItemFn, Lit, LitStr, Meta,
    PathArguments, ReturnType, Type,
};

/// The source paths that define the types of bodies and parameters.
const SOURCES: [&str; 10] = [
    "gslb-consensus/state/src/revision.rs",
    "gslb-consensus/state/src/nodes/budget.rs",
    "gslb-consensus/state/src/nodes/disk.rs",
    "gslb-consensus/state/src/nodes/record.rs",
    "gslb-consensus/state/src/nodes/shortage.rs",
    "gslb-consensus/state/src/trail.rs",
    "gslb-node/api/src",
    "geo/src/location/place.rs",
    "gslb-consensus/model/src/error.rs",
    "gslb-consensus/state/src/drill/record.rs",
];

/// The types that are serialized as JSON strings.
const STRING_TYPES: [&str; 17] = [
    "String",
    "str",
    "char",
    "AppId",
    "RegionId",
    "PoolId",
    "EndpointId",
    "Prefix",
    "MonitorId",
    "PolicyId",
    "DnsName",
    "IpAddr",
    "SocketAddr",
    "Continent",
    "Country",
    "Subdivision",
    "AuditHash",
];

const BINARY: &str = "application/octet-stream";
const JSON: &str = "application/json";
const TEXT: &str = "text/plain";
const TOML: &str = "application/toml";

#[derive(Default)]
struct SerdeAttributes(BTreeMap<String, Option<String>>);

impl SerdeAttributes {
    fn parse(attributes: &[Attribute]) -> Self {
        let mut options = BTreeMap::new();
        for attribute in attributes.iter().filter(|a| a.path().is_ident("serde")) {
            attribute
                .parse_nested_meta(|meta| {
                    let name = meta.path.get_ident().unwrap().to_string();
                    let value = match meta.input.peek(syn::Token![=]) {
                        true => Some(meta.value()?.parse::<LitStr>()?.value()),
                        false => None,
                    };
                    options.insert(name, value);
                    Ok(())
                })
                .unwrap();
        }
        Self(options)
    }

    fn has(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    fn variant(&self, own: &Self, name: &str) -> String {
        if let Some(Some(renamed)) = own.0.get("rename") {
            return renamed.clone();
        }
        let separator = match self.0.get("rename_all").and_then(Option::as_deref) {
            Some("snake_case") => "_",
            Some("kebab-case") => "-",
            Some("lowercase") => "",
            None => return name.to_owned(),
            Some(other) => panic!("this generator does not support rename_all = {other:?}"),
        };
        let mut text = String::new();
        for (index, letter) in name.char_indices() {
            if letter.is_uppercase() && index > 0 {
                text.push_str(separator);
            }
            text.extend(letter.to_lowercase());
        }
        text
    }
}

/// Returns the first paragraph of an item's doc comment.
pub(crate) fn doc_summary(attributes: &[Attribute]) -> Option<String> {
    let line = |attribute: &Attribute| match &attribute.meta {
        Meta::NameValue(pair) if pair.path.is_ident("doc") => match &pair.value {
            Expr::Lit(literal) => match &literal.lit {
                Lit::Str(text) => Some(text.value().trim().to_owned()),
                _ => None,
            },
            _ => None,
        },
        _ => None,
    };
    let lines = attributes.iter().filter_map(line).take_while(|line| !line.is_empty());
    let text = lines.collect::<Vec<_>>().join(" ");
    (!text.is_empty()).then_some(text)
}

fn described(mut schema: Value, attributes: &[Attribute]) -> Value {
    if let Some(text) = doc_summary(attributes) {
        schema["description"] = text.into();
    }
    schema
}

/// Returns the last path segment of a type, and its generic arguments.
fn split_type(ty: &Type) -> (String, Vec<&Type>) {
    match ty {
        Type::Path(path) => {
            let last = path.path.segments.last().unwrap();
            let inner = match &last.arguments {
                PathArguments::AngleBracketed(inner) => inner.args.iter().collect(),
                _ => Vec::new(),
            };
            let types = inner.into_iter().filter_map(|argument| match argument {
                GenericArgument::Type(ty) => Some(ty),
                _ => None,
            });
            (last.ident.to_string(), types.collect())
        }
        Type::Tuple(tuple) => (String::new(), tuple.elems.iter().collect()),
        Type::Reference(reference) => split_type(&reference.elem),
        _ => (String::new(), Vec::new()),
    }
}

/// The type definitions found in the sources, and the names of the types that the document refers to.
struct Types {
    items: BTreeMap<String, Item>,
    /// The enums defined with `string_enum!`. They are plain strings, because newer nodes may add values.
    string_enums: BTreeSet<String>,
    needed: BTreeSet<String>,
}

impl Types {
    fn read() -> Self {
        let files = SOURCES.iter().flat_map(|source| match source.ends_with(".rs") {
            true => vec![tree::root().join(source)],
            false => tree::files(source, ".rs"),
        });
        let mut items = BTreeMap::new();
        let mut string_enums = BTreeSet::new();
        for file in files {
            let source = syn::parse_file(&std::fs::read_to_string(file).unwrap()).unwrap();
            for item in source.items {
                let name = match &item {
                    Item::Struct(item) => item.ident.to_string(),
                    Item::Enum(item) => item.ident.to_string(),
                    Item::Macro(call) if call.mac.path.is_ident("string_enum") => {
                        let definition: syn::ItemEnum = call.mac.parse_body().unwrap();
                        string_enums.insert(definition.ident.to_string());
                        continue;
                    }
                    _ => continue,
                };
                items.insert(name, item);
            }
        }
        let changes = table_of_changes();
        items.insert(changes.ident.to_string(), Item::Enum(changes));
        Self { items, string_enums, needed: BTreeSet::new() }
    }

    fn schema(&mut self, ty: &Type) -> Value {
        let (name, inner) = split_type(ty);
        match name.as_str() {
            text if STRING_TYPES.contains(&text) || self.string_enums.contains(text) => {
                json!({"type": "string"})
            }
            "bool" => json!({"type": "boolean"}),
            "u8" | "u16" | "u32" | "u64" | "usize" | "Generation" => {
                json!({"type": "integer", "minimum": 0})
            }
            "i32" | "i64" => json!({"type": "integer"}),
            "f32" | "f64" => json!({"type": "number"}),
            "Option" => {
                let schema = self.schema(inner[0]);
                match schema["type"].as_str() {
                    Some(kind) => {
                        let mut schema = schema.clone();
                        schema["type"] = json!([kind, "null"]);
                        schema
                    }
                    None => json!({"anyOf": [schema, {"type": "null"}]}),
                }
            }
            "Vec" | "BTreeSet" => json!({"type": "array", "items": self.schema(inner[0])}),
            "BTreeMap" => {
                json!({"type": "object", "additionalProperties": self.schema(inner[1])})
            }
            "Box" | "Arc" => self.schema(inner[0]),
            "Point" | "Value" => json!({"type": "object"}),
            name => {
                assert!(
                    self.items.contains_key(name),
                    "this generator does not know the type {name:?}"
                );
                self.needed.insert(name.to_owned());
                json!({"$ref": format!("#/components/schemas/{name}")})
            }
        }
    }

    /// Returns the object schema of a struct or variant, with its properties and required fields.
    fn object(&mut self, fields: &Fields, is_closed: bool) -> Value {
        let (mut properties, mut required) = (Map::new(), Vec::new());
        for field in fields.iter().filter(|it| !SerdeAttributes::parse(&it.attrs).has("skip")) {
            let serde_attributes = SerdeAttributes::parse(&field.attrs);
            let name = field.ident.as_ref().unwrap().to_string();
            let name = serde_attributes.0.get("rename").cloned().flatten().unwrap_or(name);
            if serde_attributes.has("flatten") {
                let Some(Item::Struct(item)) = self.items.get(&split_type(&field.ty).0).cloned()
                else {
                    panic!("{name}: only structs are flattened");
                };
                let inner = self.object(&item.fields, false);
                properties.extend(inner["properties"].as_object().unwrap().clone());
                required.extend(inner["required"].as_array().into_iter().flatten().cloned());
                continue;
            }
            // Fields with a custom serializer are strings.
            let schema = match serde_attributes.has("with") {
                true => json!({"type": "string"}),
                false => self.schema(&field.ty),
            };
            if !serde_attributes.has("default") && split_type(&field.ty).0 != "Option" {
                required.push(name.clone().into());
            }
            properties.insert(name, described(schema, &field.attrs));
        }
        let mut object = json!({"type": "object", "properties": properties});
        if !required.is_empty() {
            object["required"] = required.into();
        }
        if is_closed {
            object["additionalProperties"] = false.into();
        }
        object
    }

    fn definition(&mut self, name: &str) -> Value {
        match self.items[name].clone() {
            Item::Struct(item) => {
                let is_closed = SerdeAttributes::parse(&item.attrs).has("deny_unknown_fields");
                described(self.object(&item.fields, is_closed), &item.attrs)
            }
            Item::Enum(item) => {
                let serde_attributes = SerdeAttributes::parse(&item.attrs);
                let named = |variant: &syn::Variant| {
                    serde_attributes.variant(
                        &SerdeAttributes::parse(&variant.attrs),
                        &variant.ident.to_string(),
                    )
                };
                if item.variants.iter().all(|variant| variant.fields.is_empty()) {
                    let all: Vec<String> = item.variants.iter().map(named).collect();
                    return described(json!({"type": "string", "enum": all}), &item.attrs);
                }
                let mut all = Vec::new();
                for variant in &item.variants {
                    let name = named(variant);
                    let inner = match &variant.fields {
                        Fields::Unnamed(fields) => self.schema(&fields.unnamed[0].ty),
                        fields => self.object(fields, false),
                    };
                    let one = json!({
                        "type": "object", "properties": {&name: inner}, "required": [&name],
                        "additionalProperties": false,
                    });
                    all.push(described(one, &variant.attrs));
                }
                described(json!({"oneOf": all}), &item.attrs)
            }
            _ => unreachable!("only structs and enums are kept"),
        }
    }

    /// Builds the operation for one path and method from its handler, which `source` contains.
    fn operation(&mut self, method: &str, path: &str, handler: &ItemFn, source: &str) -> Value {
        let text = doc_summary(&handler.attrs).unwrap();
        let summary = text.split_once("`: ").map_or(&*text, |(_, summary)| summary);
        let mut parameters = Vec::new();
        for name in path.split('{').skip(1).filter_map(|part| part.split('}').next()) {
            parameters.push(json!({
                "name": name, "in": "path", "required": true, "schema": {"type": "string"},
            }));
        }
        let mut body = None;
        for argument in &handler.sig.inputs {
            let FnArg::Typed(argument) = argument else { continue };
            let (name, inner) = match split_type(&argument.ty) {
                // The handler reports the extractor's error itself.
                (name, inner) if name == "Result" => split_type(inner[0]),
                other => other,
            };
            match name.as_str() {
                "Params" => {
                    let all = self.parameters(inner[0]);
                    parameters.extend(
                        all.into_iter().filter(|parameter| !is_in_path(path, &parameter["name"])),
                    );
                }
                "Read" => parameters.extend(self.parameters(&syn::parse_quote!(ReadParams))),
                "Body" => {
                    let schema = self.body(path, inner[0]);
                    body = Some(json!({"application/json": {"schema": schema}}));
                }
                "Upload" => body = Some(untyped_content(&[BINARY])),
                // The node ignores the media type of this body, and client generators do not support TOML.
                "Text" => body = Some(untyped_content(&[TOML, BINARY])),
                "Operator" if method != "GET" => {
                    parameters.push(json!({"$ref": "#/components/parameters/Accept"}));
                }
                _ => {}
            }
        }
        let reply = match &handler.sig.output {
            ReturnType::Type(_, ty) => json_in(ty).map(|ty| self.schema(ty)),
            ReturnType::Default => None,
        };
        let content = match reply {
            Some(schema) => json!({"application/json": {"schema": schema}}),
            None => untyped_reply(source, &handler.sig.ident.to_string()),
        };
        let error = json!({"$ref": "#/components/schemas/ErrorBody"});
        let mut operation = json!({
            "operationId": operation_id(method, path),
            "tags": [tag(path)],
            "summary": summary,
            "responses": {
                "200": {"description": "Success.", "content": content},
                "default": {
                    "description": "The request was refused or failed.",
                    "content": {"application/json": {"schema": error}},
                },
            },
        });
        if !parameters.is_empty() {
            operation["parameters"] = parameters.into();
        }
        if let Some(content) = body {
            operation["requestBody"] = json!({"content": content, "required": true});
        }
        operation
    }

    /// Returns the schema of a request body, without the fields that are path parameters.
    fn body(&mut self, path: &str, ty: &Type) -> Value {
        let mut schema = self.schema(ty);
        if let Some(Item::Struct(item)) = self.items.get(&split_type(ty).0).cloned() {
            let mut object = self.object(&item.fields, true);
            let properties = object["properties"].as_object_mut().unwrap();
            let all = properties.len();
            properties.retain(|name, _| !is_in_path(path, &json!(name)));
            if properties.len() < all {
                let required = object["required"].as_array_mut().unwrap();
                required.retain(|name| !is_in_path(path, name));
                schema = object;
            }
        }
        schema
    }

    /// Returns the fields of a struct as query parameters.
    fn parameters(&mut self, ty: &Type) -> Vec<Value> {
        let Item::Struct(item) = self.items[&split_type(ty).0].clone() else { panic!("a struct") };
        let object = self.object(&item.fields, false);
        let required = object["required"].as_array().cloned().unwrap_or_default();
        let all = object["properties"].as_object().unwrap();
        let parameter = |(name, schema): (&String, &Value)| {
            let mut schema = schema.clone();
            let description = schema.as_object_mut().unwrap().remove("description");
            json!({
                "name": name, "in": "query", "schema": schema, "description": description,
                "required": required.contains(&name.clone().into()),
            })
        };
        all.iter().map(parameter).collect()
    }
}

/// Derives an ID such as `delete_keys_by_name` from a route. The IDs become the function names of generated clients, so
/// they must not depend on the names of the handlers.
fn operation_id(method: &str, path: &str) -> String {
    let words = path.trim_start_matches("/v1").replace('{', "by_").replace('}', "");
    method.to_lowercase() + &words.replace(['/', '-', '.'], "_")
}

/// Returns the first word of a path below `/v1`. Generated clients have one module or class per tag.
fn tag(path: &str) -> &str {
    path.strip_prefix("/v1/").and_then(|rest| rest.split(['/', '.']).next()).unwrap_or("node")
}

/// Describes a body that has no Rust type in each of these media types.
fn untyped_content(media_types: &[&str]) -> Value {
    let schema = |media_type| match media_type {
        BINARY => json!({"type": "string", "format": "binary"}),
        JSON => json!({"type": "object"}),
        _ => json!({"type": "string"}),
    };
    let entry = |media_type| (media_type, json!({"schema": schema(media_type)}));
    media_types.iter().copied().map(entry).collect()
}

/// Describes the reply of a handler that does not return `Json`, by the media type that the handler's code sets.
fn untyped_reply(source: &str, function: &str) -> Value {
    let code = source.split_once(&format!(" fn {function}(")).unwrap().1;
    let code = code.split_once("\n}\n").unwrap().0;
    match [BINARY, JSON, TOML].into_iter().find(|media_type| code.contains(media_type)) {
        // Client generators do not support TOML. With the second type, they read the reply as text.
        Some(TOML) => untyped_content(&[TOML, TEXT]),
        Some(media_type) => untyped_content(&[media_type]),
        None => untyped_content(&[TEXT]),
    }
}

fn is_in_path(path: &str, name: &Value) -> bool {
    path.contains(&format!("{{{}}}", name.as_str().unwrap()))
}

/// Returns the type of the JSON body in a handler's return type, if there is one.
fn json_in(ty: &Type) -> Option<&Type> {
    let (name, inner) = split_type(ty);
    match name.as_str() {
        "Json" => inner.first().copied(),
        "Result" => json_in(inner.first()?),
        "" => inner.into_iter().find_map(json_in),
        _ => None,
    }
}

#[test]
fn openapi_document_matches_code() {
    let mut types = Types::read();
    let error: Type = syn::parse_str("ErrorBody").unwrap();
    types.schema(&error);
    let (mut paths, mut ids, mut tags) = (Map::new(), BTreeSet::new(), BTreeSet::new());
    let mut all = routes();
    all.sort();
    for (path, method, handler) in all {
        let (source, function) = source_of(&handler);
        let items = syn::parse_file(&source).unwrap().items;
        let found = items.into_iter().find_map(|item| match item {
            Item::Fn(item) if item.sig.ident == *function => Some(item),
            _ => None,
        });
        let mut operation = types.operation(&method, &path, &found.unwrap(), &source);
        assert!(
            ids.insert(operation_id(&method, &path)),
            "{method} {path} has the ID of another route"
        );
        tags.insert(tag(&path).to_owned());
        if ["/join", "/livez", "/readyz"].contains(&path.as_str()) || path.starts_with("/sign-in") {
            operation["security"] = json!([]);
        }
        if path == "/readyz" {
            operation["responses"]["503"] = json!({"description": "The node is not ready.", "content": untyped_content(&[TEXT])});
        }
        let entry = paths.entry(path).or_insert_with(|| json!({}));
        entry[method.to_lowercase()] = operation;
    }
    let mut schemas = Map::new();
    // Repeat until every referenced type has a schema, because a new schema can refer to further types.
    while let Some(name) = types.needed.iter().find(|name| !schemas.contains_key(*name)).cloned() {
        let definition = types.definition(&name);
        schemas.insert(name, definition);
    }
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
