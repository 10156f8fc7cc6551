//! Lets names share a long list of networks. A source may steer thousands of names by the same thousands of networks,
//! but treats most of the networks alike. Each name is therefore converted for one network of each class, and its rules
//! then get the complete lists.

use crate::draft::{ClientList, Filter};
use geo::Prefix;
use std::cell::RefCell;
use std::collections::HashMap;
use std::hash::Hash;

#[derive(Default)]
pub(crate) struct Networks {
    /// The networks of each class, keyed by the first one.
    classes: HashMap<Prefix, Vec<Prefix>>,
    /// The complete list for each list of first networks.
    lists: RefCell<HashMap<Vec<Prefix>, ClientList<Prefix>>>,
}

impl Networks {
    /// Puts the networks that have equal keys into one class.
    pub(crate) fn new<Key: Eq + Hash>(networks: impl IntoIterator<Item = (Prefix, Key)>) -> Self {
        let (mut firsts, mut result) = (HashMap::new(), Self::default());
        for (prefix, key) in networks {
            let first = *firsts.entry(key).or_insert(prefix);
            result.classes.entry(first).or_default().push(prefix);
        }
        result
    }

    /// Returns whether `prefix` is the network that represents its class.
    pub(crate) fn is_first(&self, prefix: &Prefix) -> bool {
        self.classes.contains_key(prefix)
    }

    /// Replaces each network in the `subnet` rules with all networks of the class that it represents.
    pub(crate) fn complete(&self, filters: &mut [Filter]) {
        let mut lists = self.lists.borrow_mut();
        for filter in filters {
            let Filter::Subnet(rules) = filter else { continue };
            for rule in rules {
                let list = lists.entry(rule.clients.to_vec()).or_insert_with_key(|firsts| {
                    let classes = firsts.iter().filter_map(|first| self.classes.get(first));
                    let mut all: Vec<Prefix> = classes.flatten().chain(firsts).copied().collect();
                    all.sort_unstable();
                    all.dedup();
                    all.into()
                });
                rule.clients = list.clone();
            }
        }
    }
}
