//! The `gslbctl secondary` commands, which manage the servers that transfer zones from the nodes.

mod add;
pub(crate) mod lag;
mod list;
mod remove;

commands! {
    /// Manage secondary servers, which receive zones by zone transfer (AXFR, IXFR).
    pub enum SecondaryCommand {
        Add(add::Add),
        List(list::List),
        Remove(remove::Remove),
    }
}
