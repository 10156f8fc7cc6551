//! Describes the operations for the generator of the OpenAPI document. The released binaries omit this module.

use super::{Binary, JsonObject, Method, Operation, PlainText, TrafficText, table};
use crate::{Applied, CHANGE_ROUTES, ChangeRoute};
use schemars::{JsonSchema, Schema, SchemaGenerator};

/// An operation, with its types as values.
#[derive(Clone, Copy, Debug)]
pub struct Description {
    pub method: Method,
    pub path: &'static str,
    pub summary: &'static str,
    /// The query parameters. Fields that the path already contains are no parameters.
    pub query: Content,
    /// The body of the request. Fields that the path already contains are not part of it.
    pub body: Content,
    pub reply: Content,
}

/// The kind of a query or a body.
#[derive(Clone, Copy, Debug)]
pub enum Content {
    Json(JsonType),
    Binary,
    JsonObject,
    PlainText,
    TrafficText,
}

/// The functions that return the schema of a type.
#[derive(Clone, Copy, Debug)]
pub struct JsonType {
    /// Returns the definition of the type. The definition of `()` has the type `null`.
    pub definition: fn(&mut SchemaGenerator) -> Schema,
    /// Returns a reference to the type, and adds its definition to the generator.
    pub reference: fn(&mut SchemaGenerator) -> Schema,
}

/// A type that an operation can declare.
pub trait Described {
    const CONTENT: Content;
}

impl<T: JsonSchema> Described for T {
    const CONTENT: Content = Content::Json(JsonType {
        definition: T::json_schema,
        reference: SchemaGenerator::subschema_for::<T>,
    });
}

impl Described for Binary {
    const CONTENT: Content = Content::Binary;
}

impl Described for JsonObject {
    const CONTENT: Content = Content::JsonObject;
}

impl Described for PlainText {
    const CONTENT: Content = Content::PlainText;
}

impl Described for TrafficText {
    const CONTENT: Content = Content::TrafficText;
}

impl Description {
    pub(super) fn of<O>(summary: &'static str) -> Self
    where
        O: Operation<Query: Described, Body: Described, Reply: Described>,
    {
        Self {
            method: O::METHOD,
            path: O::PATH,
            summary: summary.trim(),
            query: O::Query::CONTENT,
            body: O::Body::CONTENT,
            reply: O::Reply::CONTENT,
        }
    }

    fn of_change(route: &ChangeRoute) -> Self {
        let nothing = <()>::CONTENT;
        let in_query = route.method == Method::Delete;
        Self {
            method: route.method,
            path: route.path,
            summary: route.summary.trim(),
            query: if in_query { route.request } else { nothing },
            body: if in_query { nothing } else { route.request },
            reply: Applied::CONTENT,
        }
    }
}

/// Returns every operation, including the dedicated routes of changes, sorted by path and method.
pub fn descriptions() -> Vec<Description> {
    let mut all = table::describe_all();
    all.extend(CHANGE_ROUTES.iter().map(Description::of_change));
    all.sort_by_key(|operation| (operation.path, operation.method.as_str()));
    all
}
