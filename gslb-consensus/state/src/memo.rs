//! A place for results that other crates derive from the states of one node.

use std::any::Any;
use std::fmt;
use std::sync::{Arc, OnceLock};

/// A slot that a state shares with its clones, and so with every state that is derived from it.
///
/// It is neither stored nor compared, and `apply` never reads it. Since the states differ, the owner of the content must
/// check for which of them a result holds.
#[derive(Clone, Default)]
pub struct Memo(Arc<OnceLock<Box<dyn Any + Send + Sync>>>);

impl Memo {
    /// Returns the content, or `None` if the slot is empty or has another type.
    pub fn get<T: Any>(&self) -> Option<&T> {
        self.0.get()?.downcast_ref()
    }

    /// Like [`Self::get`], but first fills an empty slot with the default.
    pub fn get_or_default<T: Any + Default + Send + Sync>(&self) -> Option<&T> {
        self.0.get_or_init(|| Box::<T>::default()).downcast_ref()
    }
}

impl PartialEq for Memo {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Memo {}

impl fmt::Debug for Memo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Memo")
    }
}
