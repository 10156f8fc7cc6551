//! Single sign-on: OpenID Connect providers, the rules that map their claims to roles, and the people who signed in.
//!
//! ```text
//! verified claims --rules--> SignIn: the matched rules --> Proof of each request --current rules--> Grant
//! ```
//!
//! A [`SignIn`] holds no role. Changing or removing a rule, and removing the person, therefore take effect at once.
//! Only the node that accepts a request checks the expiry and the sign-outs, so neither undoes an accepted change.

mod people;
mod provider;
mod rules;
#[cfg(test)]
mod tests;

pub use people::{EndSignIn, NotePerson, Person, RestorePerson, actor_name, identity_of, is_actor};
pub use provider::{Provider, ProviderUse, SetProvider};
pub use rules::{ProviderRule, SetProviderRule, SignIn};
