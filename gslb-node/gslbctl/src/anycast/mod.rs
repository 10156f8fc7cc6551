//! Commands for the sites that announce anycast addresses.

mod min_sites;
mod route;
mod status;

pub(crate) use status::describe_unknown;

commands! {
    /// Show, drain and withdraw the sites that announce anycast addresses.
    pub enum AnycastCommand {
        #[command(visible_alias = "show")]
        Status(status::Status),
        Drain(route::Drain),
        Withdraw(route::Withdraw),
        Drill(route::Drill),
        Announce(route::Announce),
        MinSites(min_sites::MinSites),
    }
}
