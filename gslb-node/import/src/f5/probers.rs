//! Reports restrictions of the BIG-IP systems that probe a server. The closest setting is `sites` of a monitor, which
//! needs the site names of the nodes. The source does not contain those names.

use super::gtm::{Gtm, base_name, short_name};
use super::tmsh::Block;
use std::collections::BTreeSet;

/// Returns a note about the restricted probers of `server`, or `None` if the probers are not restricted.
pub(super) fn restriction<'g>(gtm: &Gtm<'g>, server: &'g Block) -> Option<String> {
    let home = server.text("datacenter").map(short_name)?;
    let levels = || [server].into_iter().chain(gtm.datacenters.get(home).copied());
    let inherited = |key: &str, default: &'g str| {
        levels().find_map(|body| Some((setting(body, key)?, body))).unwrap_or((default, server))
    };
    let preference = inherited("prober-preference", "inside-datacenter");
    let fallback = inherited("prober-fallback", "any-available");
    let (cause, mut sites): (_, BTreeSet<&str>) = match (preference.0, fallback.0) {
        ("pool", _) => ("prober-pool", BTreeSet::new()),
        ("outside-datacenter", _) => {
            let others = gtm.datacenters.keys().copied().filter(|name| *name != home);
            ("prober-preference", others.collect())
        }
        (_, "none" | "inside-datacenter" | "pool") => ("prober-fallback", BTreeSet::from([home])),
        _ => return None,
    };
    if let Some((_, body)) = [preference, fallback].into_iter().find(|(mode, _)| *mode == "pool") {
        let name = [body].into_iter().chain(levels()).find_map(|body| body.text("prober-pool"));
        let pool = name.and_then(|name| gtm.prober_pools.get(short_name(name)).copied());
        let members = pool.into_iter().flat_map(|pool| pool.block("members").entries());
        let enabled = members.filter(|(_, member)| !member.has("disabled"));
        let servers = enabled.filter_map(|(name, _)| gtm.servers.get(short_name(name)).copied());
        sites.extend(servers.filter_map(|body| body.text("datacenter")).map(short_name));
    }
    let sites: Vec<&str> = sites.into_iter().map(base_name).collect();
    let list = if sites.is_empty() { "[...]".to_owned() } else { format!("{sites:?}") };
    Some(format!(
        "nodes at all sites probe, and those that cannot reach an endpoint outvote those that can; to replace \
         {cause}, give the endpoint a monitor with `sites = {list}`, using the `site` names in node.toml"
    ))
}

/// Returns the value of `prober-preference` or `prober-fallback`, or `None` if the value is inherited. A `prober-pool`
/// that is not the fallback implies the preference `pool`, because older BIG-IP versions have neither key.
fn setting<'g>(body: &'g Block, key: &str) -> Option<&'g str> {
    let implies_pool = key == "prober-preference"
        && body.text("prober-pool").is_some_and(|name| name != "inherit")
        && body.word("prober-fallback") != Some("pool");
    body.word(key).or(implies_pool.then_some("pool")).filter(|value| *value != "inherit")
}
