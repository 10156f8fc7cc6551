//! The `gslbctl key` commands, which manage TSIG keys for DNS updates.

mod add;
mod key_file;
mod list;
mod remove;

commands! {
    /// Manage the TSIG keys with which programs such as ACME clients and external-dns sign DNS updates.
    pub enum KeyCommand {
        Add(add::Add),
        List(list::List),
        Remove(remove::Remove),
    }
}
