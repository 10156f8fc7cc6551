//! The nodes of the cluster: members and observers, where they are, and what role an operator wants each to have.

mod add_node;
mod add_observer;
mod desired_roles;
mod disk;
mod put_node;
mod record;
mod remove_node;
mod set_autopilot;
mod set_desired_role;
mod set_site;

#[cfg(test)]
mod tests;

pub use desired_roles::{DesiredRole, DesiredRoles};
pub use disk::{DiskPace, Space, SpaceLevel};
pub use put_node::PutNode;
pub use record::{KnownNode, NodeRecord, ObserverRecord};
pub use remove_node::RemoveNode;
pub use set_autopilot::SetAutopilot;
pub use set_desired_role::SetDesiredRole;
pub use set_site::SetSite;
