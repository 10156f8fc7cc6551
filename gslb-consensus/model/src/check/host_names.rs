//! Finds names and addresses that are well-formed but useless to clients: a URL, address or list instead of a host
//! name, or an IPv4 address written in IPv6 form.

use crate::config::Config;
use crate::dns::name::DnsName;
use crate::error::{Fault, Faults};
use crate::id::PoolId;
use crate::traffic::endpoint::Target;
use crate::traffic::host_name::HostName;
use std::collections::BTreeSet;

/// Characters that indicate a URL or a list rather than a single host name.
const SEPARATORS: &[u8] = b" \t\r\n,;:/@\"";

/// Reports aliases that are not host names, point back to their own pool, or would bypass a fence.
pub(super) fn check_aliases(config: &Config, errors: &mut Faults) {
    let resolved = flattened_pools(config);
    for (pool, endpoint) in config.endpoints_with_host_names() {
        let Target::Alias(alias) = &endpoint.target else { continue };
        let is_self_alias = || config.names.get(alias).is_some_and(|name| name.uses_pool(&pool.id));
        let message = if alias.depth() == 0 || has_separator(alias) {
            "expected a host name without a scheme, port or path, such as lb.example.net".to_owned()
        } else if alias.labels().last().is_some_and(|label| label.iter().all(u8::is_ascii_digit)) {
            "this is an address: use `address` instead of `alias`".to_owned()
        } else if is_self_alias() {
            format!("{alias} is answered from this pool: it would be an alias of itself")
        } else if resolved.contains(&pool.id) && has_fence(config, alias) {
            format!(
                "{alias} has a fence, which flattening would bypass: use `same_as`, or a CNAME answer"
            )
        } else {
            continue;
        };
        errors.add(format!("pools[{}].endpoints[{}]", pool.id, endpoint.id), message);
    }
}

/// Returns a note for each alias that cannot be flattened, in a pool that only a fallback flattens.
pub(super) fn fenced_fallbacks(config: &Config) -> Vec<Fault> {
    let fallbacks = &config.pools_answered_with_addresses() - &flattened_pools(config);
    let endpoints =
        config.endpoints_with_host_names().filter(|(pool, _)| fallbacks.contains(&pool.id));
    let notes = endpoints.filter_map(|(pool, endpoint)| match &endpoint.target {
        Target::Alias(alias) if has_fence(config, alias) => Some(Fault::new(
            format!("pools[{}].endpoints[{}]", pool.id, endpoint.id),
            format!("{alias} has a fence, so a flattened fallback gets no address from it"),
        )),
        _ => None,
    });
    notes.collect()
}

fn flattened_pools(config: &Config) -> BTreeSet<&PoolId> {
    config.resolved_names().into_iter().flat_map(|name| name.pool_ids()).collect()
}

fn has_fence(config: &Config, host: &DnsName) -> bool {
    let HostName::Steered(name) = config.host_name(host) else { return false };
    let policy =
        config.names.get(&name).and_then(|name| config.policies.get(name.policy.as_ref()?));
    policy.is_some_and(|policy| policy.has_fence())
}

/// Reports IPv4-mapped addresses, which would be returned as AAAA records.
pub(super) fn check_addresses(config: &Config, errors: &mut Faults) {
    for (pool, endpoint) in config.endpoints() {
        let Target::Address(address) = endpoint.target else { continue };
        if address != address.to_canonical() {
            let message = format!("{address} is an IPv4 address: write {}", address.to_canonical());
            errors.add(format!("pools[{}].endpoints[{}]", pool.id, endpoint.id), message);
        }
    }
}

/// Reports steered names that are not single host names.
pub(super) fn check_names(config: &Config, errors: &mut Faults) {
    for name in config.names.keys().filter(|name| has_separator(name)) {
        let message = "expected one host name: write a [[names]] table for each";
        errors.add(format!("names[{name}]"), message);
    }
}

fn has_separator(name: &DnsName) -> bool {
    name.labels().flatten().any(|byte| SEPARATORS.contains(byte))
}

#[cfg(test)]
mod tests {
    use crate::document;
    use gslb_test_traffic::TrafficFile;

    fn alias_errors(alias: &str, name: &str) -> String {
        target_errors(&format!("alias = \"{alias}\""), name)
    }

    fn target_errors(target: &str, name: &str) -> String {
        let text = format!(
            "[[zones]]\nname = \"a.example\"\nrecords = \"\"\"\n@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\n\
             ns1 60 A 192.0.2.53\n\"\"\"\n[[regions]]\nid = \"fra\"\n[[pools]]\nid = \"web\"\n\
             endpoints = [{{ id = \"f1\", region = \"fra\", {target} }}]\n\
             [[names]]\nname = \"{name}\"\npool = \"web\"\n"
        );
        let read = document::read_new(&text, None, &|_| Err(String::new())).unwrap();
        let messages: Vec<String> = read.strict_errors.iter().map(ToString::to_string).collect();
        messages.join("\n")
    }

    #[test]
    fn alias_must_be_another_host_name() {
        for alias in ["lb.example.net", "LB-1.example.net.", "_x.example", "münchen.example"] {
            assert_eq!(alias_errors(alias, "www.a.example"), "", "{alias}");
        }
        for (alias, expected) in [
            ("https://lb.example.net", "line 12: pools[web].endpoints[f1]: expected a host name"),
            ("lb.example.net:443", "expected a host name"),
            ("lb.example.net/", "expected a host name"),
            ("lb example.net", "expected a host name"),
            (".", "expected a host name"),
            ("@", "expected a host name"),
            ("192.0.2.1", "use `address`"),
            ("www.a.example", "an alias of itself"),
        ] {
            let errors = alias_errors(alias, "www.a.example");
            assert!(errors.contains(expected) && errors.lines().count() == 1, "{alias}: {errors}");
        }
    }

    #[test]
    fn steered_name_with_a_fence_is_not_flattened() {
        for (flatten, errors) in [(false, 0), (true, 1)] {
            let mut file = TrafficFile::default();
            file.zone("a.example")
                .records("@ 60 SOA ns1 h 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
            file.region("fra");
            file.policy("eu");
            file.filter("fence").value("rules", r#"[{ continent = "EU", regions = ["fra"] }]"#);
            file.pool("eu");
            file.endpoint("eu-1", "fra").address("192.0.2.1");
            file.pool("top").value("flatten", flatten);
            file.endpoint("top-1", "fra").alias("eu.a.example");
            file.name("eu.a.example", "eu").policy("eu");
            file.name("www.a.example", "top");
            let read = document::read_new(&file.finish(), None, &|_| Err(String::new())).unwrap();
            assert_eq!(read.strict_errors.len(), errors, "{:?}", read.strict_errors);
        }
    }

    #[test]
    fn ipv4_mapped_address_is_rejected() {
        let errors = target_errors("address = \"::ffff:192.0.2.1\"", "www.a.example");
        assert!(errors.contains("is an IPv4 address: write 192.0.2.1"), "{errors}");
        assert_eq!(target_errors("address = \"2001:db8::1\"", "www.a.example"), "");
    }

    #[test]
    fn steered_name_must_be_one_host_name() {
        for name in ["*.a.example", "_dmarc.a.example", "x\\\\.y.a.example"] {
            assert_eq!(alias_errors("lb.example.net", name), "", "{name}");
        }
        for name in ["www.a.example, b.a.example", "www.a.example;b.a.example", "w b.a.example"] {
            let errors = alias_errors("lb.example.net", name);
            assert!(errors.contains("expected one host name"), "{name}: {errors}");
        }
    }
}
