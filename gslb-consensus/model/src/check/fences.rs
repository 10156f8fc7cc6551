//! Checks `fence` filters, which restrict clients to certain regions, against the pools that use them.

use crate::config::Config;
use crate::error::Faults;
use crate::filter::{Fence, Filter};

/// Checks that each `fence` rule leaves its clients an endpoint for every address family of the pool.
pub(super) fn check(config: &Config, errors: &mut Faults) {
    for (id, policies) in config.names.index().iter() {
        let Some(pool) = config.pools.get(id) else { continue };
        let policies = policies.iter().filter_map(|policy| config.policies.get(policy));
        for policy in policies {
            let fences = policy.filters.iter().filter_map(|filter| match filter {
                Filter::Fence(Fence { rules }) => Some(rules),
                _ => None,
            });
            let all = pool.families(None);
            for rule in fences.flatten() {
                let path = format!("policies[{}]", policy.id);
                let here = rule.regions.iter().map(|region| pool.families(Some(region)));
                let has = here.fold((false, false, false), |has, families| {
                    (has.0 || families.v4, has.1 || families.v6, has.2 || families.alias)
                });
                // In a pool that also has addresses, an alias is resolved and can provide both families.
                if has.2 || (has.0 && has.1) {
                    continue;
                }
                let missing =
                    [(all.v4 && !has.0, "IPv4"), (all.v6 && !has.1, "IPv6"), (all.alias, "alias")];
                for (_, kind) in missing.iter().filter(|(is_missing, _)| *is_missing) {
                    let message = format!(
                        "pool {id} has no {kind} endpoint in the regions that clients in {} may get",
                        rule.places
                    );
                    errors.add(&path, message);
                }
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
