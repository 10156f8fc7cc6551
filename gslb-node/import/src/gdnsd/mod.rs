//! Imports a gdnsd configuration directory, which contains `config` and `zones/`.
//!
//! Each DYNA or DYNC line in a zone file refers to a resource in `config`. That resource is resolved through its
//! plugins down to addresses, and becomes a steered name.
//!
//! ```text
//! config --syntax--> tables --maps, services--+
//! zones/ --> DYNA and DYNC lines --> resources (geoip, metafo --> addresses: multifo, simplefo, weighted) --> steered names
//! ```

mod addresses;
mod maps;
mod networks;
mod resolved;
mod resources;
mod services;
mod syntax;

use crate::daemon::{Dialect, Position, Sources, TtlOptions, note_client_subnets, read_zone};
use crate::input::{error_in, sibling_path};
use crate::{Draft, Input, Origin};
use gslb_model::{DnsName, Fault};
use resources::Plugins;
use syntax::{Node, Value};

/// The gdnsd options that the import reads. All other options only control how the gdnsd process runs.
const READ_OPTIONS: [&str; 9] = [
    "zones_default_ttl",
    "min_ttl",
    "max_ttl",
    "max_ncache_ttl",
    "acme_challenge_dns_ttl",
    "disable_text_autosplit",
    "edns_client_subnet",
    "state_dir",
    "run_dir",
];

/// Imports a gdnsd configuration. The first path is the configuration directory or its `config` file. Further paths are
/// zone files or zone directories to use instead of `zones/`.
pub(crate) fn read(input: &Input<'_>, draft: &mut Draft) -> Result<(), Fault> {
    let Some((first, zones)) = input.paths.split_first() else { return Ok(()) };
    let is_directory = input.files.list(first).is_some();
    let main = if is_directory {
        format!("{}/config", first.trim_end_matches('/'))
    } else {
        first.clone()
    };
    let sources = Sources::new(input, &main);
    let config = match is_directory && !sources.exists(&main) {
        true => Node { at: Position::start_of(&main), value: Value::Table(Vec::new()) },
        false => syntax::read(&main, &sources)?,
    };
    let option = |key| config.get("options").and_then(|options| options.get(key));
    note_options(&config, &sources, draft);
    let plugins = Plugins::read(&config, &sources, draft)?;
    let seconds = |key, default: u32| {
        option(key).and_then(|setting| setting.number().ok()).unwrap_or(default)
    };
    let dialect = Dialect::Gdnsd(TtlOptions {
        default: seconds("zones_default_ttl", 86_400),
        min: seconds("min_ttl", 5),
        max: seconds("max_ttl", 3_600_000),
        negative_max: seconds("max_ncache_ttl", 10_800),
        acme_challenge: seconds("acme_challenge_dns_ttl", 0),
    });
    let default_zones = [sibling_path(&main, "zones")];
    if zones.is_empty() && !default_zones.iter().all(|directory| sources.exists(directory)) {
        let message = "there is no zones/ directory next to this file: add the zone files as further arguments";
        return Err(error_in(&main, None, message));
    }
    let zones = if zones.is_empty() { default_zones.as_slice() } else { zones };
    for path in zones.iter().flat_map(|path| sources.matching(path)) {
        // The file name is the zone name, with `@` in place of the slash in RFC 2317 names.
        let name = match path.rsplit('/').next().unwrap_or_default() {
            "ROOT_ZONE" => Ok(DnsName::root()),
            name => name.replace('@', "/").parse(),
        };
        let name = name.map_err(|error| error_in(&path, None, format!("its name: {error}")))?;
        let (apex, lines) = read_zone(&path, &name, &dialect, &sources, draft)?;
        lines.iter().for_each(|line| plugins.add(&apex, line, draft));
    }
    sources.note_ignored(draft);
    Ok(())
}

fn note_options(config: &Node, sources: &Sources<'_>, draft: &mut Draft) {
    let options = config.get("options");
    let option = |key| options.and_then(|options| options.get(key));
    let keys = options.into_iter().flat_map(Node::entries).map(|(key, _)| key);
    let keys: Vec<&str> = keys.filter(|key| !READ_OPTIONS.contains(key)).collect();
    if let Some(options) = options.filter(|_| !keys.is_empty()) {
        let message =
            format!("{}: server settings belong in the node.toml of each node", keys.join(", "));
        draft.harmless_left_out(&options.at.origin("options"), message);
    }
    if let Some(off) = option("edns_client_subnet").filter(|setting| !setting.is_true()) {
        note_client_subnets(draft, &off.at.origin("edns_client_subnet"));
    }
    let directory = option("state_dir").and_then(Node::text).unwrap_or("/var/lib/gdnsd");
    let path = sources.locate(&config.at.file, &format!("{directory}/admin_state"));
    if !sources.exists(&path) {
        return;
    }
    let remedy = "a forced state: after `apply`, use `gslbctl drain` or `gslbctl force`";
    match syntax::read(&path, sources) {
        Ok(states) => states.entries().for_each(|(pattern, state)| {
            let object = format!("{pattern} => {}", state.text().unwrap_or_default());
            draft.left_out(&state.at.origin(object), remedy);
        }),
        Err(_) => draft.left_out(&Origin::new(&path, None, "admin_state"), remedy),
    }
}

#[cfg(test)]
mod tests;
