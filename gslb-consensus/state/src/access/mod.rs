//! Access control: users, tokens, roles and the authorization of commands.

mod action;
mod authorize;
mod non_admins;
mod note_credentials;
mod put_token;
mod put_user;
mod remove_token;
mod remove_user;
mod secret_headers;
mod users;

#[cfg(test)]
mod authorize_tests;

pub use action::Action;
pub use non_admins::UserHash;
pub use note_credentials::{Credential, Credentials, NoteCredentials};
pub use put_token::PutToken;
pub use put_user::PutUser;
pub use remove_token::RemoveToken;
pub use remove_user::RemoveUser;
pub(crate) use users::check_name;
pub use users::{Access, Grant, Role, Token, User};
