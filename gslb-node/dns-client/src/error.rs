//! The error of a query.

/// The reason why a server provided no usable answer.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("{message}")]
pub struct QueryError {
    pub kind: QueryErrorKind,
    pub message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum QueryErrorKind {
    /// This machine has no route to the server's network.
    NoRoute,
    /// The server responded with an error code.
    Rcode,
    Other,
}

impl From<String> for QueryError {
    fn from(message: String) -> Self {
        Self { kind: QueryErrorKind::Other, message }
    }
}
