//! Makes each form one change, however often it is submitted.
//!
//! A rendered form has a new ID, under which its change is sent. The cluster recognizes a repeat by that ID, and returns
//! its first reply.

use super::failure::Failure;
use crate::client::Client;
use gslb_identity::crypto::unique_number;
use serde::Deserialize;
use std::fmt;
use std::num::ParseIntError;

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct FormId(u128);

impl FormId {
    pub(super) fn new() -> Self {
        Self(u128::from(unique_number()) << 64 | u128::from(unique_number()))
    }
}

impl TryFrom<String> for FormId {
    type Error = ParseIntError;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        u128::from_str_radix(&text, 16).map(Self)
    }
}

impl fmt::Display for FormId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

/// A submitted form with the fields `F`.
#[derive(Deserialize)]
pub(super) struct Submitted<F> {
    #[serde(default = "FormId::new")]
    pub(super) form_id: FormId,
    #[serde(flatten)]
    pub(super) fields: F,
}

impl<F> Submitted<F> {
    /// Returns the client that sends the change of this form.
    pub(super) fn client(&self, client: &Client) -> Client {
        client.with_change_id(self.form_id.0)
    }

    /// Returns what the form shows after its change has failed.
    pub(super) fn refusal(&self, failure: &Failure) -> Refusal {
        // The cluster remembers a refusal under its ID. After a timeout, however, the change may have been committed.
        let is_unknown = failure.status.is_server_error();
        Refusal {
            reason: failure.message.clone(),
            is_unknown,
            next_id: if is_unknown { self.form_id } else { FormId::new() },
        }
    }
}

/// The failure of a submitted form.
pub(super) struct Refusal {
    pub(super) reason: String,
    /// Whether the change may have been made nevertheless.
    pub(super) is_unknown: bool,
    /// The ID under which the form is submitted again.
    pub(super) next_id: FormId,
}

/// The fields of a form that has at most a reason.
#[derive(Deserialize)]
pub(super) struct Reason {
    #[serde(default)]
    pub(super) reason: String,
}
