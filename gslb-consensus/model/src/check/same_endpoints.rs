//! Finds endpoints that are declared twice under different IDs, usually a copied line whose address was not changed.

use crate::config::Config;
use crate::error::Fault;
use std::collections::BTreeMap;

/// Returns a warning for each endpoint with the same region, target and probe address as an earlier endpoint of its
/// pool.
pub(super) fn warnings(config: &Config) -> Vec<Fault> {
    let mut duplicates = Vec::new();
    for pool in config.pools.values() {
        let mut seen = BTreeMap::new();
        for endpoint in &pool.endpoints {
            let key = (&endpoint.region, &endpoint.target, &endpoint.probe);
            if let Some(first) = seen.get(&key) {
                let message = format!(
                    "{} has the same address as {first}, which clients get only once: is it a copy?",
                    endpoint.id
                );
                let path = format!("pools[{}].endpoints[{}]", pool.id, endpoint.id);
                duplicates.push(Fault::new(path, message));
                continue;
            }
            seen.insert(key, &endpoint.id);
        }
    }
    duplicates
}

#[cfg(test)]
mod tests {
    use crate::document;

    #[test]
    fn duplicate_endpoint_warns_unless_probe_differs() {
        let warnings_for = |more: &str| {
            let text = format!(
                "[[regions]]\nid = \"fra\"\n[[pools]]\nid = \"web\"\nendpoints = [\n\
                 {{ id = \"f1\", region = \"fra\", address = \"192.0.2.1\" }},\n\
                 {{ id = \"f2\", region = \"fra\", address = \"192.0.2.1\"{more} }}]\n"
            );
            document::read_new(&text, None, &|_| Err(String::new())).unwrap().warnings
        };
        let found = warnings_for("");
        assert!(
            found.len() == 1 && found[0].message.contains("the same address as f1"),
            "{found:?}"
        );
        assert_eq!(found[0].line, Some(7));
        assert!(warnings_for(", probe = \"192.0.2.1:81\"").is_empty());
    }
}
