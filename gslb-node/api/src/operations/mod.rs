//! The contract of the API. Each operation is declared once, with its method, path, request and reply.
//!
//! ```text
//! table --+--> the router of the node, which accepts only a handler with the declared types
//!         +--> the client of gslbctl
//!         +--> schema --> openapi.json and docs/reference/api.md
//! ```

use std::fmt::Display;
use std::marker::PhantomData;

/// Declares one unit struct for each operation, and implements [`Operation`] for it.
macro_rules! operations {
    ($(
        $(#[doc = $doc:literal])+
        $name:ident: $method:ident $path:literal
        $(, path $value:ty)? $(, query $query:ty)? $(, body $body:ty)? => $reply:ty;
    )+) => {
        $(
            $(#[doc = $doc])+
            #[derive(Clone, Copy, Debug)]
            pub struct $name;

            impl Operation for $name {
                const METHOD: Method = Method::$method;
                const PATH: &str = $path;
                const INPUTS: usize = <[&str]>::len(&[
                    $(stringify!($value),)? $(stringify!($query),)? $(stringify!($body),)?
                ]);
                type PathValue = operations!(@or_unit $($value)?);
                type Query = operations!(@or_unit $($query)?);
                type Body = operations!(@or_unit $($body)?);
                type Reply = $reply;
            }
        )+

        #[cfg(feature = "schema")]
        pub(super) fn describe_all() -> Vec<super::schema::Description> {
            vec![$(super::schema::Description::of::<$name>(concat!($($doc),+)),)+]
        }
    };
    (@or_unit) => { () };
    (@or_unit $type:ty) => { $type };
}

#[cfg(feature = "schema")]
pub mod schema;
mod table;

pub use table::*;

/// One method on one path of the API. An input that the operation does not have is `()`.
pub trait Operation: Sized {
    const METHOD: Method;
    /// The URL path, with at most one placeholder such as `{app}`.
    const PATH: &str;
    /// How many of the path value, the query and the body the operation has.
    const INPUTS: usize;

    /// The value of the placeholder in the path.
    type PathValue;
    /// The parameters in the query string.
    type Query;
    /// The body of the request: a type that is sent as JSON, or an [`Untyped`] one.
    type Body;
    /// The body of a successful response: a type that is sent as JSON, or an [`Untyped`] one.
    type Reply;

    /// Returns the operation with a value for the placeholder in its path.
    fn at(self, value: impl Display) -> Target<Self>
    where
        Self: Operation<PathValue = String>,
    {
        Target { value: value.to_string(), operation: PhantomData }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Method {
    Get,
    Post,
    Put,
    Delete,
}

impl Method {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Get => "GET",
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Delete => "DELETE",
        }
    }
}

/// An operation whose path is complete.
#[derive(Clone, Debug)]
pub struct Target<O> {
    value: String,
    operation: PhantomData<O>,
}

impl<O: Operation<PathValue = ()>> From<O> for Target<O> {
    fn from(_: O) -> Self {
        Self { value: String::new(), operation: PhantomData }
    }
}

impl<O: Operation> Target<O> {
    /// Returns the segments of the path, without escapes. The value is always one segment, even if it has a slash.
    pub fn segments(&self) -> impl Iterator<Item = &str> {
        let segments = O::PATH.split('/').skip(1);
        segments.map(|segment| if segment.starts_with('{') { &self.value } else { segment })
    }
}

/// A kind of body that has no Rust type.
pub trait Untyped {}

/// The contents of one or more files.
#[derive(Debug)]
pub enum Binary {}

/// A JSON object whose fields the API does not define.
#[derive(Debug)]
pub enum JsonObject {}

/// Text for people or for a monitoring system.
#[derive(Debug)]
pub enum PlainText {}

/// The text of a traffic file.
#[derive(Debug)]
pub enum TrafficText {}

impl Untyped for Binary {}
impl Untyped for JsonObject {}
impl Untyped for PlainText {}
impl Untyped for TrafficText {}
