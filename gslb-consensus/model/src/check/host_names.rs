//! Finds names and addresses that are well-formed but useless to clients: a URL, address or list instead of a host
//! name, or an IPv4 address written in IPv6 form.

use crate::config::Config;
use crate::dns::name::DnsName;
use crate::error::Faults;
use crate::traffic::endpoint::Target;
use crate::traffic::host_name::HostName;
use std::collections::BTreeSet;

/// Characters that indicate a URL or a list rather than a single host name.
const SEPARATORS: &[u8] = b" \t\r\n,;:/@\"";

/// Reports aliases that are not host names, point back to their own pool, or have no address.
pub(super) fn check_aliases(config: &Config, errors: &mut Faults) {
    let resolved: BTreeSet<_> =
        config.resolved_names().into_iter().flat_map(|name| name.pool_ids()).collect();
    for (pool, endpoint) in config.endpoints() {
        let Target::Alias(alias) = &endpoint.target else { continue };
        let is_self_alias = || config.names.get(alias).is_some_and(|name| name.uses_pool(&pool.id));
        let has_no_address =
            || resolved.contains(&pool.id) && config.host_name(alias) == HostName::Own(Vec::new());
        let message = if alias.depth() == 0 || has_separator(alias) {
            "expected a host name without a scheme, port or path, such as lb.example.net".to_owned()
        } else if alias.labels().last().is_some_and(|label| label.iter().all(u8::is_ascii_digit)) {
            "this is an address: use `address` instead of `alias`".to_owned()
        } else if is_self_alias() {
            format!("{alias} is answered from this pool: it would be an alias of itself")
        } else if has_no_address() {
            format!(
                "{alias} has no address in its zone: to answer as a steered name does, use `same_as`"
            )
        } else {
            continue;
        };
        errors.add(format!("pools[{}].endpoints[{}]", pool.id, endpoint.id), message);
    }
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
