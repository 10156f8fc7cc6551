//! Checks that no setting of a name with `single_site` calls for a second site.

use crate::error::Faults;
use crate::traffic::host_name::HostName;
use crate::{AllDown, Config, Failover, Filter, Policy, Pool, SteeredName, Target};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn check(config: &Config) -> Faults {
    let (mut errors, mut owners) = (Faults::default(), BTreeMap::new());
    for name in config.names.values().filter(|it| it.single_site) {
        owners.extend(name.pool_ids().map(|id| (id, name)));
        if let Some(problem) = problem(config, name) {
            errors.add(format!("names[{}].single_site", name.name), problem);
        }
    }
    for name in config.names.values().take_while(|_| !owners.is_empty()) {
        let Some(order) = config.manual_order(name) else { continue };
        let mut linked = name.pool_ids().filter_map(|id| owners.get_key_value(id));
        if let Some((pool, other)) = linked.find(|(_, it)| {
            !name.single_site || config.manual_order(it).is_some_and(|it| it != order)
        }) {
            let message = format!(
                "this name switches together with {}, because both use pool {pool} with manual failback: give both \
                 `single_site = true` and the same `order`, or separate pools",
                other.name
            );
            errors.add(format!("names[{}]", name.name), message);
        }
    }
    errors
}

fn problem(config: &Config, name: &SteeredName) -> Option<String> {
    let Some(order) = config.manual_order(name) else {
        return Some(
            "`single_site` needs a `policy` whose failover filter has resume = \"manual\""
                .to_owned(),
        );
    };
    let policy = config.policies.get(name.policy.as_ref()?)?;
    if let Some(setting) = splitting_setting(policy, order) {
        return Some(format!(
            "policy {} has {setting}, which would send clients to another site: remove it",
            policy.id
        ));
    }
    let sites = BTreeSet::from_iter(config.pools_of(name).flat_map(|it| it.regions()));
    if let Some(region) = sites.iter().find(|id| order.regions().all(|it| it != **id)) {
        return Some(format!("add region {region} to the `order` of policy {}", policy.id));
    }
    let needs_ipv4 = config.families_of(name).v4;
    config.pools_of(name).find_map(|pool| {
        let lacking = sites.iter().find(|id| {
            let has = pool.families(Some(id));
            !(has.v4 || has.alias || (has.v6 && !needs_ipv4))
        });
        let kind = if needs_ipv4 { "an IPv4" } else { "an" };
        let lack = lacking.map(|id| {
            format!(
                "pool {} needs {kind} endpoint in {id}, because each site must serve all clients",
                pool.id
            )
        });
        lack.or_else(|| endpoint_problem(config, pool))
    })
}

fn splitting_setting(policy: &Policy, order: &Failover) -> Option<String> {
    let mut filters = policy.filters.iter().enumerate();
    let other = filters.find(|it| {
        !matches!(it, (0, Filter::Failover(_)) | (1.., Filter::Sticky | Filter::Weighted))
    });
    Some(match other {
        Some((_, filter)) => format!("the filter `{}`", filter.keyword()),
        None if order.trickle > 0 => "`trickle`".to_owned(),
        None if order.order().is_none() => {
            "a tier with several regions or `min_healthy`".to_owned()
        }
        None if policy.all_down == AllDown::LastGood => "all_down = \"last_good\"".to_owned(),
        None => return None,
    })
}

fn endpoint_problem(config: &Config, pool: &Pool) -> Option<String> {
    let mut sites = BTreeMap::new();
    for endpoint in &pool.endpoints {
        let site = endpoint.physical_region();
        let problem = match &endpoint.target {
            Target::Alias(host) if matches!(config.host_name(host), HostName::Steered(_)) => {
                "is an alias to a steered name, which chooses its own site: list the servers, or use `same_as`"
            }
            _ if *sites.entry(&endpoint.region).or_insert(site) != site => {
                "needs the same `site` as the other endpoints of its region"
            }
            _ => continue,
        };
        return Some(format!("endpoint {} {problem}", endpoint.id));
    }
    None
}

#[cfg(test)]
mod tests {
    use crate::document;

    const FILE: &str = r#"
zones = [{ name = "z.example", records = "@ 60 SOA ns.example. h.example. 1 7200 900 1209600 60\n@ 60 NS ns.example." }]
regions = [{ id = "fra" }, { id = "iad" }]
pools = [
    { id = "db", endpoints = [
        { id = "a", region = "fra", address = "192.0.2.1" },
        { id = "b", region = "fra", address = "192.0.2.2" },
        { id = "c", region = "iad", address = "192.0.2.3" },
    ] },
    { id = "lan", endpoints = [{ id = "d", region = "fra", address = "10.0.0.1" }] },
]
policies = [
    { id = "one", filters = [{ kind = "failover", order = ["fra", "iad"], resume = "manual" }] },
    { id = "two", filters = [{ kind = "failover", order = ["iad", "fra"], resume = "manual" }] },
]
names = [
    { name = "db.z.example", pool = "db", policy = "one", single_site = true },
    { name = "copy.z.example", same_as = "db.z.example" },
    { name = "read.z.example", pool = "db" },
    { name = "lan.z.example", pool = "lan" },
]
"#;

    #[test]
    fn settings_that_call_for_a_second_site_are_refused() {
        let read = |text: &str| document::read(text, None, &|_| Err(String::new()));
        let config = read(FILE).unwrap();
        assert_eq!(config.names.values().filter(|it| it.single_site).count(), 2);
        assert_eq!(read(&document::write(&config)).unwrap().names, config.names);
        for row in [
            "policy = 'one', ||needs a `policy`",
            "'manual'|'auto'|needs a `policy`",
            "'manual'|'manual', trickle = 10|`trickle`",
            "'manual' }|'manual' }, { kind = 'all' }|filter `all`",
            "filters = [|filters = [{ kind = 'geo', rules = [{ continent = 'EU', regions = ['fra'] }] }, |filter `geo`",
            "order = ['fra', 'iad']|tiers = [{ regions = ['fra', 'iad'] }]|a tier",
            "id = 'one'|id = 'one', all_down = 'last_good'|last_good",
            "['fra', 'iad']|['fra']|add region iad",
            "192.0.2.3|2001:db8::3|an IPv4 endpoint in iad",
            "pool = 'db',|pools = [{ pool = 'db' }, { pool = 'lan', sources = ['10.0.0.0/8'] }],|pool lan needs",
            "address = '192.0.2.3'|alias = 'lan.z.example'|alias to a steered name",
            "id = 'b'|id = 'b', site = 'iad'|same `site`",
            "pool = 'db' }|pool = 'db', policy = 'one' }|switches together",
            "pool = 'db' }|pool = 'db', policy = 'two', single_site = true }|switches together",
        ] {
            let row = row.replace('\'', "\"");
            let parts = Vec::from_iter(row.split('|'));
            let errors = read(&FILE.replacen(parts[0], parts[1], 1)).unwrap_err().to_string();
            assert!(errors.contains(parts[2]), "{row}: {errors}");
        }
    }
}
