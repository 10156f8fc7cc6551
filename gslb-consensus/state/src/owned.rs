//! Tables of the state that everybody can read, but only one module can modify.

use std::collections::BTreeMap;

/// Declares a table whose content is private to the calling module and its submodules. Other code reads the table
/// through `Deref`. The table is encoded exactly like its content.
macro_rules! owned_table {
    ($(#[$doc:meta])* pub struct $name:ident($content:ty);) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
        #[serde(transparent)]
        pub struct $name($content);

        impl std::ops::Deref for $name {
            type Target = $content;

            fn deref(&self) -> &$content {
                &self.0
            }
        }

        impl $crate::Replica for $name {
            type Content = $content;

            fn content(&self) -> &$content {
                &self.0
            }

            fn content_of_copy(&mut self) -> &mut $content {
                &mut self.0
            }
        }
    };
}

/// A table whose entries can be copied from another state, as the feed does for an observer.
pub trait Replica: Clone {
    type Content;

    fn content(&self) -> &Self::Content;

    /// Gives access to the entries, bypassing the rules of the table's owner. Use this method only to repeat what the
    /// owner has decided in another state. `.clippy.toml` makes each caller state its reason.
    fn content_of_copy(&mut self) -> &mut Self::Content;
}

/// A table without an owner.
impl<K: Clone, V: Clone> Replica for BTreeMap<K, V> {
    type Content = Self;

    fn content(&self) -> &Self {
        self
    }

    fn content_of_copy(&mut self) -> &mut Self {
        self
    }
}
