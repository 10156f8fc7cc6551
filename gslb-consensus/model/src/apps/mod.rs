//! Apps: traffic files of single teams, which are merged with the main file into one configuration.
//!
//! ```text
//! main file --+
//! app shop ---+--> Owners::merge --> one configuration, and the owner of each object
//! app pay ----+        `-> clashes, and references that cross owners
//! ```
//!
//! An owner is an `Option<AppId>`, where `None` is the main file. Only monitors, pools, policies and steered names can
//! belong to an app.

mod owners;
pub mod records;
mod references;
mod rules;

pub use owners::{Merged, Owners, describe_owner};
pub use rules::{app_errors, contains_only_app_objects};
