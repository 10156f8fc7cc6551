//! The cluster's members and observers, with their sites and desired roles.

mod add_node;
mod add_observer;
mod budget;
mod desired_roles;
mod disk;
mod former;
mod put_node;
mod readmit_node;
mod record;
mod remove_node;
mod set_autopilot;
mod set_desired_role;
mod set_site;
mod shortage;
mod witness;

#[cfg(test)]
mod tests;

pub use budget::{Budget, ReportBudget};
pub use desired_roles::{DesiredRole, DesiredRoles};
pub use disk::{DiskPace, Space, SpaceLevel};
pub use former::{FormerNode, FormerNodes};
pub use put_node::PutNode;
pub use readmit_node::ReadmitNode;
pub use record::{KnownNode, NodeRecord, ObserverRecord};
pub use remove_node::RemoveNode;
pub use set_autopilot::SetAutopilot;
pub use set_desired_role::SetDesiredRole;
pub use set_site::SetSite;
pub use shortage::Shortage;
pub use witness::{AddWitness, InviteWitness};
