//! Checks that no setting contradicts `expect = "one"`, under which only the probes choose the endpoint.

use crate::error::Faults;
use crate::traffic::host_name::HostName;
use crate::{AllDown, Config, Pool, PoolId, Share, SteeredName, Target};

pub(super) fn check(config: &Config) -> Faults {
    let mut errors = Faults::default();
    let is_elected = |id: &&PoolId| config.pools.get(*id).is_some_and(|it| it.expects_one());
    let mut pools = config.pools.values().filter(|it| it.expects_one()).peekable();
    if pools.peek().is_none() {
        return errors;
    }
    for pool in pools {
        if let Some(problem) = pool_problem(config, pool) {
            errors.add(
                format!("pools[{}].expect", pool.id),
                format!("with expect = \"one\", {problem}"),
            );
        }
    }
    for name in config.names.values() {
        if let Some((pool, problem)) =
            name.pool_ids().find(is_elected).and_then(|id| Some((id, name_problem(config, name)?)))
        {
            let message = format!(
                "pool {pool} has expect = \"one\", so its leader gets all clients: remove {problem}"
            );
            errors.add(format!("names[{}]", name.name), message);
        }
    }
    for policy in config.policies.values() {
        if let Some(pool) = policy.all_down.pool().filter(is_elected) {
            let message = format!("pool {pool} has expect = \"one\", so it cannot be a fallback");
            errors.add(format!("policies[{}].fallback_pool", policy.id), message);
        }
    }
    errors
}

fn pool_problem(config: &Config, pool: &Pool) -> Option<String> {
    let fields = [
        ("min_healthy", pool.min_healthy != 1 || !pool.min_share.is_none()),
        ("weights", !pool.weights.is_empty()),
        ("partial_weight", pool.partial_weight),
        ("slow_start", pool.slow_start_ms > 0),
        ("brake", pool.brake != Share::WHOLE),
    ];
    if let Some((field, _)) = fields.into_iter().find(|(_, is_set)| *is_set) {
        return Some(format!("only the probes choose the endpoint: remove `{field}`"));
    } else if pool.families(None).v4 && pool.families(None).v6 {
        return Some(
            "the IPv4 and the IPv6 address of the leader would both pass: use one address family"
                .to_owned(),
        );
    }
    pool.endpoints.iter().find_map(|it| {
        let monitor = config.monitor_of(pool, it);
        let problem = match &it.target {
            _ if !pool.is_monitored(it) => "needs a monitor that only the leader passes",
            Target::Alias(host) if matches!(config.host_name(host), HostName::Steered(_)) => {
                "cannot be an alias to a steered name: list the servers"
            }
            _ if it.weight == 0 => "cannot have the weight 0, because it may become the leader",
            _ if monitor
                .into_iter()
                .flat_map(|it| config.leaves(it))
                .any(|it| it.degrade.declares_auto() || it.invert) =>
            {
                "needs a monitor without `invert` and without degrade = \"auto\""
            }
            _ => return None,
        };
        Some(format!("endpoint {} {problem}", it.id))
    })
}

fn name_problem(config: &Config, name: &SteeredName) -> Option<String> {
    let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
    Some(match policy {
        _ if name.pool_ids().any(|id| *id != name.pool) => "the other pools".to_owned(),
        _ if name.single_site => "`single_site`".to_owned(),
        Some(policy) if !policy.filters.is_empty() => {
            format!("the filters of policy {}", policy.id)
        }
        Some(policy) if policy.all_down == AllDown::LastGood => {
            format!("all_down = \"last_good\" from policy {}", policy.id)
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use crate::document;

    const FILE: &str = r#"
zones = [{ name = "z.example", records = "@ 60 SOA ns.example. h 1 7200 900 86400 60\n@ 60 NS ns.example." }]
regions = [{ id = "fra" }, { id = "iad" }]
monitors = [{ id = "m", kind = "http" }]
policies = [{ id = "p", all_down = "nodata" }]
names = [{ name = "db.z.example", pool = "db", policy = "p" }]
[[pools]]
id = "db"
monitor = "m"
expect = "one"
endpoints = [{ id = "f", region = "fra", address = "192.0.2.1" }, { id = "i", region = "iad", address = "192.0.2.2" }]
"#;

    #[test]
    fn contradicting_fields_are_refused() {
        let read = |text: &str| document::read(text, None, &|_| Err(String::new()));
        assert!(read(FILE).unwrap().pools["db"].expects_one());
        for (old, new, expected) in [
            ("monitor = \"m\"", "", "needs a monitor"),
            ("expect", "brake = '50%'\nexpect", "remove `brake`"),
            ("expect", "slow_start = '1m'\nexpect", "remove `slow_start`"),
            ("192.0.2.2", "2001:db8::2", "one address family"),
            ("kind =", "degrade = 'auto', kind =", "without `invert`"),
            (
                "all_down =",
                "filters = [{ kind = 'proximity' }], all_down =",
                "the filters of policy p",
            ),
            ("nodata", "last_good", "last_good"),
        ] {
            let error = read(&FILE.replace(old, new)).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
