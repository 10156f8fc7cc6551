//! Finds endpoints that are declared twice under different IDs, usually a copied line whose address was not changed.

use crate::config::Config;
use crate::error::Fault;
use std::collections::BTreeMap;

/// Returns a warning for each endpoint with the same region, target and probe address as an earlier endpoint of its
/// pool.
pub(super) fn notes(config: &Config) -> Vec<Fault> {
    let mut notes = Vec::new();
    for pool in config.pools.values() {
        let mut seen = BTreeMap::new();
        for endpoint in &pool.endpoints {
            let (target, probe) = (endpoint.target.to_string(), &endpoint.probe);
            let key = (&endpoint.region, target, probe.as_ref().map(ToString::to_string));
            if let Some(first) = seen.get(&key) {
                let what = format!(
                    "{} has the same address as {first}, which clients get only once: is it a copy?",
                    endpoint.id
                );
                let path = format!("pools[{}].endpoints[{}]", pool.id, endpoint.id);
                notes.push(Fault::new(path, what));
                continue;
            }
            seen.insert(key, &endpoint.id);
        }
    }
    notes
}

#[cfg(test)]
mod tests {
    use crate::document;

    #[test]
    fn a_copied_endpoint_is_told_unless_it_is_probed_elsewhere() {
        let told = |more: &str| {
            let text = format!(
                "[[regions]]\nid = \"fra\"\n[[pools]]\nid = \"web\"\nendpoints = [\n\
                 {{ id = \"f1\", region = \"fra\", address = \"192.0.2.1\" }},\n\
                 {{ id = \"f2\", region = \"fra\", address = \"192.0.2.1\"{more} }}]\n"
            );
            document::read_new(&text, None, &|_| Err(String::new())).unwrap().warnings
        };
        let notes = told("");
        assert!(
            notes.len() == 1 && notes[0].message.contains("the same address as f1"),
            "{notes:?}"
        );
        assert_eq!(notes[0].line, Some(7));
        assert!(told(", probe = \"192.0.2.1:81\"").is_empty());
    }
}
