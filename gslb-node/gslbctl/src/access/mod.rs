//! Commands for users and tokens: their replicated roles, and the credentials that are issued to them.

mod add_user;
pub(crate) mod grant;
mod renew_user;
pub(crate) mod tokens;
mod users;
pub(crate) mod whoami;

commands! {
    /// Manage users and their roles (viewer, operator, admin).
    pub enum UserCommand {
        Add(add_user::Add),
        Set(users::Set),
        Renew(renew_user::Renew),
        List(users::List),
        Remove(users::Remove),
        Restore(users::Restore),
    }
}
