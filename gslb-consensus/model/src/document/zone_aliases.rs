//! Converts ANAME and ALIAS lines of zone files into steered names, each with the target host as its endpoint.

use crate::config::Config;
use crate::digest::{hex, sha256};
use crate::dns::name::DnsName;
use crate::error::Fault;
use crate::id::{PoolId, RegionId};
use crate::limits::{TTL_MAX, TTL_MIN};
use crate::traffic::endpoint::{Endpoint, EndpointMonitor, Target};
use crate::traffic::pool::Pool;
use crate::traffic::region::Region;
use crate::traffic::steered::SteeredName;
use crate::zone::read::AliasLine;
use std::collections::VecDeque;
use std::sync::Arc;

/// The ID of the region that is assigned to endpoints created from ANAME and ALIAS lines. These lines do not specify a
/// region.
const REGION: &str = "aliases";

/// Adds a steered name to `config` for each ANAME or ALIAS line. Returns an error for each name that is already
/// declared.
pub(super) fn declare(lines: Vec<(DnsName, AliasLine)>, config: &mut Config) -> Vec<Fault> {
    let mut errors = Vec::new();
    let mut lines = VecDeque::from(lines);
    // An ANAME or ALIAS line can point to a name that another such line declares. Defer the line until its target has
    // been declared. Count the deferrals, so that lines in a cycle are not deferred forever.
    let mut deferred = 0;
    while let Some((apex, line)) = lines.pop_front() {
        if deferred < lines.len() && lines.iter().any(|(_, other)| other.owner == line.target) {
            deferred += 1;
            lines.push_back((apex, line));
            continue;
        }
        deferred = 0;
        if config.names.contains_key(&line.owner) {
            let message = "this name has an ANAME or ALIAS line and is also declared elsewhere";
            errors.push(Fault::new(format!("zones[{apex}].{} ANAME", line.owner), message));
            continue;
        }
        let Some(name) = steered_name_for(&line, config) else { continue };
        config.names.insert(line.owner, Arc::new(name));
    }
    errors
}

/// Builds the steered name for an ANAME or ALIAS line. If the target is a steered name, its settings are copied.
/// Otherwise the name gets a new pool.
fn steered_name_for(line: &AliasLine, config: &mut Config) -> Option<SteeredName> {
    let (name, ttl) = (line.owner.clone(), line.ttl.clamp(TTL_MIN, TTL_MAX));
    if let Some(other) = config.names.get(&line.target) {
        return Some(SteeredName { name, ttl, ttl_min: None, ..(**other).clone() });
    }
    let (id, region) = (pool_id_for(&line.owner)?, REGION.parse::<RegionId>().ok()?);
    let endpoint = Endpoint {
        id: id.as_str().parse().ok()?,
        region: region.clone(),
        target: Target::Alias(line.target.clone()),
        weight: 100,
        probe: None,
        monitor: EndpointMonitor::Inherited,
        site: None,
    };
    config.pools.insert(id.clone(), Arc::new(Pool::new(id.clone(), None, vec![endpoint])));
    let new = || Arc::new(Region::new(region.clone(), None));
    config.regions.entry(region.clone()).or_insert_with(new);
    Some(SteeredName::new(name, id, None, ttl))
}

/// Returns the pool ID for an alias, such as `alias-www.example.com`. Uses a hash if the name is too long or has
/// characters that an ID may not contain.
fn pool_id_for(owner: &DnsName) -> Option<PoolId> {
    let text = format!("alias-{}", owner.to_string().trim_end_matches('.'));
    text.parse().ok().or_else(|| {
        let digest = hex(&sha256(owner.wire()));
        format!("alias-{}", digest.get(..16)?).parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use crate::document;

    fn zone(lines: &str) -> String {
        let top = "@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n@ 60 MX 10 mail.example.net.";
        format!("[[zones]]\nname = \"a.example\"\nrecords = \"\"\"\n{top}\n{lines}\n\"\"\"\n")
    }

    #[test]
    fn alias_line_becomes_an_endpoint() {
        let read = |text: &str| document::read(text, None, &|_| Err(String::new()));
        let lines = "@ 300 ANAME lb.cloud.example.\n*.w 5 IN alias lb\n";
        let config = read(&zone(lines)).unwrap();
        let summaries: Vec<String> = config
            .names
            .values()
            .map(|name| {
                let endpoint = &config.pools[&name.pool].endpoints[0];
                format!("{} {} {} {:?}", name.name, name.ttl, name.pool, endpoint.target)
            })
            .collect();
        assert!(summaries[0].starts_with("a.example. 300 alias-a.example Alias"), "{summaries:?}");
        assert!(summaries[0].contains("lb.cloud.example."), "{summaries:?}");
        assert!(summaries[1].starts_with("*.w.a.example. 5 alias-"), "{summaries:?}");
        assert!(summaries[1].contains("lb.a.example."), "{summaries:?}");
        assert_eq!(
            read(&document::write(&config)).unwrap(),
            config,
            "the export reads back unchanged"
        );
        let config = read(&zone("@ 60 ALIAS www\nwww 5 ANAME lb.cloud.example.")).unwrap();
        let pools: Vec<&str> = config.names.values().map(|name| name.pool.as_str()).collect();
        assert_eq!(pools, ["alias-www.a.example"; 2], "one alias points to the other");
        for (lines, reason) in [
            ("@ 60 ANAME x.example.\n@ 60 ALIAS y.example.", "also declared elsewhere"),
            ("@ 60 ANAME", "name of a host"),
            ("@ 60 ANAME a..b", "empty label"),
            ("@ 60 ANAME x.example. y", "name of a host"),
        ] {
            let errors = read(&zone(lines)).unwrap_err().to_string();
            assert!(errors.contains(reason) && errors.contains("line 8"), "{lines}: {errors}");
        }
    }
}
