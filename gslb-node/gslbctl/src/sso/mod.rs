//! Single sign-on: the commands that manage `providers`, and `login`. The team console shares the `browser` flow.

pub(crate) mod browser;
pub(crate) mod login;
mod providers;

commands! {
    /// Manage OpenID Connect providers, and the rules that give their users a role.
    pub enum SsoCommand {
        Add(providers::Add),
        AddRule(providers::AddRule),
        List(providers::List),
        Remove(providers::Remove),
        RemoveRule(providers::RemoveRule),
    }
}
