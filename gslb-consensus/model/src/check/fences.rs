//! Checks `fence` filters, which restrict clients to certain regions, against the pools that use them.

use crate::config::Config;
use crate::error::Faults;
use crate::filter::{Fence, Filter};
use crate::traffic::pool::Families;
use std::collections::BTreeSet;

/// Checks that each `fence` rule leaves its clients an endpoint for every address family of a group of pools.
pub(super) fn check(config: &Config, errors: &mut Faults) {
    let mut used = BTreeSet::new();
    for name in config.names.values() {
        let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
        if let Some(policy) = policy.filter(|policy| policy.has_fence()) {
            used.extend(name.pools_by_group().into_iter().map(|pools| (pools, &policy.id)));
        }
    }
    for (pools, id) in used {
        let filters = config.policies.get(id).into_iter().flat_map(|policy| &policy.filters);
        let fences = filters.filter_map(|filter| match filter {
            Filter::Fence(Fence { rules }) => Some(rules),
            _ => None,
        });
        let targets = |region| config.targets_in(pools.iter().copied(), region);
        let all = targets(None);
        for rule in fences.flatten() {
            let has: Families = rule.regions.iter().map(|region| targets(Some(region))).sum();
            // In a pool that also has addresses, an alias is resolved and can provide both families.
            if has.alias || (has.v4 && has.v6) {
                continue;
            }
            let missing =
                [(all.v4 && !has.v4, "IPv4"), (all.v6 && !has.v6, "IPv6"), (all.alias, "alias")];
            for (_, kind) in missing.iter().filter(|(is_missing, _)| *is_missing) {
                let pools = Vec::from_iter(pools.iter().map(|id| id.as_str())).join(" or ");
                let message = format!(
                    "pool {pools} has no {kind} endpoint in the regions that clients in {} may get",
                    rule.places
                );
                errors.add(format!("policies[{id}]"), message);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::document::read_new;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn fence_must_cover_each_address_family() {
        let errors_for = |region: &str| {
            let mut file = TrafficFile::default();
            file.zone("a.example")
                .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
            for id in ["fra", "iad", "sin"] {
                file.region(id);
            }
            file.pool("web");
            file.endpoint("f4", "fra").address("192.0.2.1");
            file.endpoint("f6", "fra").address("2001:db8::1");
            file.endpoint("i4", "iad").address("192.0.2.2");
            file.policy("eu");
            file.filter("fence")
                .value("rules", format!(r#"[{{ continent = "EU", regions = ["{region}"] }}]"#));
            file.name("www.a.example", "web").policy("eu");
            let read = read_new(&file.finish(), None, &|_| Err(String::new()));
            let errors = read.unwrap_or_else(|failure| panic!("{failure}")).strict_errors;
            errors.iter().map(|error| error.message.clone()).collect::<Vec<_>>()
        };
        assert!(errors_for("fra").is_empty());
        assert!(
            errors_for("iad")[0]
                .contains("no IPv6 endpoint in the regions that clients in continent EU")
        );
        assert_eq!(errors_for("sin").len(), 2);
    }

    #[test]
    fn alias_covers_both_address_families() {
        let mut file = TrafficFile::default();
        file.zone("a.example")
            .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
        file.region("fra");
        file.region("iad");
        file.region("sin");
        file.pool("web");
        file.endpoint("f", "fra").alias("lb.example.net");
        file.endpoint("i", "iad").address("192.0.2.2");
        file.endpoint("s", "sin").address("2001:db8::1");
        file.policy("eu");
        file.filter("fence").value("rules", r#"[{ continent = "EU", regions = [ALLOWED] }]"#);
        file.name("www.a.example", "web").policy("eu");
        let file = file.finish();
        for (allowed, errors) in [(r#""fra""#, 0), (r#""iad", "sin""#, 0), (r#""iad""#, 2)] {
            let read = read_new(&file.replace("ALLOWED", allowed), None, &|_| Err(String::new()));
            let found = read.unwrap_or_else(|failure| panic!("{failure}")).strict_errors;
            assert_eq!(found.len(), errors, "{allowed}");
        }
    }
}
