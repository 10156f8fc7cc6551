//! What differs between two sets of declared objects.

use std::collections::BTreeMap;

/// Returns the keys whose values differ, in order. There may be very many, so both maps are walked side by side. `Arc`
/// compares its pointers first for `Eq` types, so shared objects cost nothing.
pub fn differing<'c, K: Ord, V: Eq>(
    old: &'c BTreeMap<K, V>,
    new: &'c BTreeMap<K, V>,
) -> Vec<&'c K> {
    let (mut keys, mut olds) = (Vec::new(), old.iter().peekable());
    for (key, b) in new {
        while let Some((gone, _)) = olds.next_if(|(old, _)| *old < key) {
            keys.push(gone);
        }
        if olds.next_if(|(old, _)| *old == key).is_none_or(|(_, a)| a != b) {
            keys.push(key);
        }
    }
    keys.extend(olds.map(|(key, _)| key));
    keys
}
