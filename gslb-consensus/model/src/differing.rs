//! Comparison of two maps of configuration objects.

use std::collections::BTreeMap;

/// Returns the keys that were added, removed or changed, in order.
///
/// The maps can be large, so they are walked side by side. `Arc` compares pointers first for `Eq` types, so shared
/// objects cost nothing.
pub fn differing<'c, K: Ord, V: Eq>(
    old: &'c BTreeMap<K, V>,
    new: &'c BTreeMap<K, V>,
) -> Vec<&'c K> {
    let (mut keys, mut olds) = (Vec::new(), old.iter().peekable());
    for (key, b) in new {
        while let Some((gone, _)) = olds.next_if(|(old, _)| *old < key) {
            keys.push(gone);
        }
        if olds.next_if(|(old, _)| *old <= key).is_none_or(|(_, a)| a != b) {
            keys.push(key);
        }
    }
    keys.extend(olds.map(|(key, _)| key));
    keys
}
