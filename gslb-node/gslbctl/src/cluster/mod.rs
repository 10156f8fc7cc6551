//! Commands for the cluster as a whole: its directory, which holds the CA, the cluster's keys and the operator's
//! certificate, its upgrades, and its recovery from a lost quorum (`takeover`).

mod add_admin;
mod authority;
mod finish_upgrade;
mod first_nodes;
mod init;
mod issuer;
mod rotate_ca;
mod rotate_key;
mod takeover;

pub use add_admin::add_admin;
pub(crate) use add_admin::{copy_context, issue_user};
pub(crate) use authority::load as load_authority;
pub use init::init;
pub(crate) use issuer::install_issuer;

commands! {
    /// Create a cluster, manage its CA and keys, finish an upgrade, and take over after a lost quorum.
    pub enum ClusterCommand {
        Init(init::Init),
        Issuer(issuer::Issuer),
        RotateKey(rotate_key::RotateKey),
        RotateCa(rotate_ca::RotateCa),
        AddAdmin(add_admin::AddAdmin),
        FinishUpgrade(finish_upgrade::FinishUpgrade),
        TakeOver(takeover::TakeOver),
        Choose(takeover::Choose),
        Takeovers(takeover::Takeovers),
    }
}
