//! Makes the compiler check each handler against the declaration of its operation in `gslb-api`.

use crate::context::extract::{Read, Text};
use crate::context::reads::{Encoded, Tagged};
use crate::context::{Body, Operator, Params, Result};
use axum::extract::Path;
use axum::handler::Handler;
use axum::http::{HeaderMap, Uri};
use axum::response::Response;
use axum::routing::{MethodFilter, MethodRouter, on};
use axum::{Extension, Json};
use gslb_api::ReadParams;
use gslb_api::operations::{Binary, Method, Operation, TrafficText, Untyped};
use std::sync::Arc;

/// Returns the route of an operation. A handler with other types, or one that ignores an input, does not compile.
pub(crate) fn serve<O, H, T, S>(_: O, handler: H) -> MethodRouter<S>
where
    O: Operation,
    H: Handler<T, S> + Handles<O, T>,
    T: 'static,
    S: Clone + Send + Sync + 'static,
{
    const { assert!(H::INPUTS == O::INPUTS, "the handler must read each input of its operation once") };
    on(method_filter(O::METHOD), handler)
}

pub(crate) fn method_filter(method: Method) -> MethodFilter {
    match method {
        Method::Get => MethodFilter::GET,
        Method::Post => MethodFilter::POST,
        Method::Put => MethodFilter::PUT,
        Method::Delete => MethodFilter::DELETE,
    }
}

/// A function whose arguments and result fit the operation `O`. `T` is axum's list of the argument types.
#[diagnostic::on_unimplemented(
    message = "this handler does not have the types that `{O}` declares"
)]
pub(crate) trait Handles<O, T> {
    /// How many of the path value, the query and the body the function reads.
    const INPUTS: usize;
}

macro_rules! handles {
    ($($argument:ident),*) => {
        impl<O, F, R, Marker, $($argument),*> Handles<O, (Marker, $($argument),*)> for F
        where
            O: Operation,
            F: FnOnce($($argument),*) -> R,
            R: Future<Output: Returns<O::Reply>>,
            $($argument: Argument<O>,)*
        {
            const INPUTS: usize = 0 $(+ $argument::IS_INPUT as usize)*;
        }
    };
}

handles!();
handles!(A);
handles!(A, B);
handles!(A, B, C);
handles!(A, B, C, D);
handles!(A, B, C, D, E);

/// A type that a handler of the operation `O` may have as an argument.
pub(crate) trait Argument<O> {
    /// Whether the argument is the path value, the query or the body.
    const IS_INPUT: bool = true;
}

impl<O: Operation<PathValue = T>, T> Argument<O> for Path<T> {}
impl<O: Operation<Query = T>, T> Argument<O> for Params<T> {}
impl<O: Operation<Query = ReadParams>> Argument<O> for Read {}
impl<O: Operation<Body = T>, T> Argument<O> for Body<T> {}
impl<O: Operation<Body = T>, T> Argument<O> for Result<Body<T>> {}
impl<O: Operation<Body = TrafficText>> Argument<O> for Text {}
impl<O: Operation<Body = Binary>> Argument<O> for axum::body::Body {}

impl<O, T> Argument<O> for Arc<T> {
    const IS_INPUT: bool = false;
}

impl<O, T> Argument<O> for Extension<T> {
    const IS_INPUT: bool = false;
}

impl<O, T> Argument<O> for Option<Extension<T>> {
    const IS_INPUT: bool = false;
}

impl<O> Argument<O> for Operator {
    const IS_INPUT: bool = false;
}

impl<O> Argument<O> for Uri {
    const IS_INPUT: bool = false;
}

impl<O> Argument<O> for HeaderMap {
    const IS_INPUT: bool = false;
}

/// A type that a handler may return if its operation declares the reply `R`.
pub(crate) trait Returns<R> {}

impl<R> Returns<R> for Json<R> {}
impl<R> Returns<R> for Encoded<R> {}
impl<R> Returns<R> for Tagged<R> {}
impl<R: Untyped> Returns<R> for Response {}
impl<R, T: Returns<R>> Returns<R> for Result<T> {}
