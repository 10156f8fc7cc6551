//! Notes on a shift: the resulting shares, the pools that cannot take their share, and the other names of the pools.

use crate::context::finding::Finding;
use gslb_api::shell::quoted;
use gslb_data_path::compile::{Group, pool_shares};
use gslb_model::document::units::format_ms;
use gslb_model::percent::Rounding;
use gslb_model::text::{abbreviated_list, count};
use gslb_model::{PoolId, SteeredName};
use gslb_state::command::{ShiftPool, ShiftTo};
use gslb_state::{Command, State, shifted_groups};
use std::collections::BTreeSet;

/// Maximum number of other names that get a command, and of names in one note.
const LISTED_MAX: usize = 10;

pub(super) fn shift_notes(state: &State, after: &State, command: &Command) -> Vec<Finding> {
    let Command::ShiftPool(shift) = command else { return Vec::new() };
    let Some(name) = state.config.names.get(&shift.name) else {
        return Vec::new();
    };
    let (name, mut notes): (&SteeredName, _) = (name, Vec::new());
    for group in shifted_groups(name, &shift.pool) {
        let shares =
            pool_shares(state, name, &group).into_iter().zip(pool_shares(after, name, &group));
        let pools = Vec::from_iter(group.pool_ids().zip(shares));
        let describe = |(pool, (old, new)): &(&PoolId, (f64, f64))| {
            format!("{pool} gets {} (was {})", percent(*new), percent(*old))
        };
        let clients = group.sources.first().map(|it| format!("for {it}, ")).unwrap_or_default();
        let shares = Vec::from_iter(pools.iter().map(describe)).join(", ");
        notes.push(Finding::reply(format!("{clients}{shares}")));
        let used = pools.iter().filter(|(_, (_, new))| *new > 0.0);
        for pool in used.filter_map(|(id, _)| state.config.pools.get(*id)) {
            if !state.regions_in(pool).values().any(|region| region.is_up()) {
                let id = &pool.id;
                let problem = format!(
                    "no region of pool {id} is up: pools that are up take its share until it recovers"
                );
                notes.push(Finding::reply(problem));
            }
        }
    }
    notes.extend(other_names(state, after, shift, name));
    notes
}

fn percent(share: f64) -> String {
    Rounding::TenthsNearLimits.format((share * 1e3).round() / 10.0)
}

/// Returns the largest share that a pool has in a group of a name, in per mille.
fn share_of(state: &State, name: &SteeredName, pool: &PoolId) -> u16 {
    let shares = Group::all_of(name, false).flat_map(|group| group.shares(state));
    let own = shares.filter(|(id, _)| *id == pool).map(|(_, share)| (share * 1e3).round() as u16);
    own.max().unwrap_or(0)
}

/// Lists the names that do not follow a shift, each with the command that repeats the shift or leaves an emptied pool.
/// Also lists the names that cannot be shifted, and stay on a pool that the shift reduces or empties.
fn other_names(state: &State, after: &State, shift: &ShiftPool, own: &SteeredName) -> Vec<Finding> {
    let pool = &shift.pool;
    let (per_mille, for_ms) = match shift.to {
        ShiftTo::Share { per_mille, for_ms } => (Some(per_mille), for_ms),
        ShiftTo::Declared => (None, None),
        ShiftTo::Earlier(_) => return Vec::new(),
    };
    let limit = for_ms.map(|ms| format!(" --for {}", format_ms(ms))).unwrap_or_default();
    let others = || state.config.names.values().map(|it| &**it).filter(|it| it.name != own.name);
    let can_shift = |name: &SteeredName, pool: &PoolId| {
        name.uses_pool(pool) && !shifted_groups(name, pool).is_empty()
    };
    // Only the names of a pool's owner can use the pool.
    let app = state.apps.owner_of_pool(pool).map(|app| format!(" --app {app}")).unwrap_or_default();
    let reason = (!shift.reason.is_empty()).then(|| format!(" --reason={}", quoted(&shift.reason)));
    let reason = reason.unwrap_or_default();
    let plain = |name: &SteeredName| name.name.to_string().trim_end_matches('.').to_owned();
    let commands = |names: Vec<&SteeredName>, pool: &PoolId, per_mille: Option<u16>| {
        let to = per_mille
            .map_or("--clear".to_owned(), |it| format!("{}%{limit}", f64::from(it) / 10.0));
        let mut notes = Vec::from_iter(names.iter().take(LISTED_MAX).map(|it| {
            let (name, share) = (plain(it), percent(f64::from(share_of(state, it, pool)) / 1e3));
            let command = format!("gslbctl shift {} {pool} {to}{app}{reason}", quoted(&name));
            Finding::reply(format!("{name} still gives pool {pool} {share}")).bare_command(command)
        }));
        let more = names.len().saturating_sub(LISTED_MAX);
        if more > 0 {
            let more = count(more);
            let problem =
                format!("and {more} more with pool {pool}: gslbctl names{app} lists the pools");
            notes.push(Finding::reply(problem));
        }
        notes
    };
    let differing = others().filter(|it| can_shift(it, pool)).filter(|it| match per_mille {
        Some(per_mille) => share_of(state, it, pool) != per_mille,
        None => state.shift_of(&it.name, pool).is_some(),
    });
    let mut notes = commands(differing.collect(), pool, per_mille);
    for left in BTreeSet::from_iter(own.pool_ids()) {
        let (old, new) = (share_of(state, own, left), share_of(after, own, left));
        if new < old && (new == 0 || left == pool) {
            let users = others().filter(|it| it.uses_pool(left) && !can_shift(it, pool));
            let users = users.filter(|it| share_of(state, it, left) > 0);
            let (movable, fixed): (Vec<_>, Vec<_>) = users.partition(|it| can_shift(it, left));
            notes.extend(commands(movable, left, Some(0)));
            let names = abbreviated_list(fixed.into_iter().map(plain), LISTED_MAX);
            if !names.is_empty() {
                let problem = format!(
                    "pool {left} still serves {names}: to move these clients, change the pools in the traffic file"
                );
                notes.push(Finding::reply(problem));
            }
        }
    }
    notes
}

#[cfg(test)]
mod live {
    use crate::control::live::test_node::{TestNode, traffic_file};
    use serde_json::{Value, json};

    /// Returns a cluster whose app has `www`, the given copies of `www`, and a name with only the canary.
    async fn with_copies(copies: impl Iterator<Item = String>) -> TestNode {
        let pool = |id: &str, address: &str| json!({ "id": id, "endpoints": [{ "id": id, "region": "fra", "address": address }] });
        let pools = json!([{ "pool": "blue", "weight": 80 }, { "pool": "canary", "weight": 20 }]);
        let mut names = vec![
            json!({ "name": "www.s.g.example", "pools": pools }),
            json!({ "name": "only.s.g.example", "pool": "canary" }),
        ];
        names.extend(copies.map(|name| json!({ "name": name, "same_as": "www.s.g.example" })));
        let pools = [pool("blue", "192.0.2.7"), pool("canary", "192.0.2.8")];
        let node = TestNode::with_traffic().await;
        let file = json!({ "pools": pools, "names": names });
        node.request_ok("PUT", "/v1/apps/shop", &file.to_string()).await;
        node
    }

    async fn notes(node: &TestNode, path: &str, name: &str, pool: &str, share: Value) -> String {
        let shift = json!({ "shift": { "name": name, "pool": pool, "per_mille": share, "reason": "INC 1" } });
        node.request_ok("POST", path, &shift.to_string()).await["notes"].to_string()
    }

    #[tokio::test]
    async fn other_names_of_the_pool_are_listed_with_their_commands() {
        let node = with_copies(["*.s.g.example".to_owned()].into_iter()).await;
        let (www, only) = ("www.s.g.example", "pool canary still serves only.s.g.example:");
        let found = notes(&node, "/v1/plan", www, "blue", json!(1000)).await;
        assert!(found.contains("'*.s.g.example' blue 100% ") && found.contains(only), "{found}");
        for path in ["/v1/plan", "/v1/changes"] {
            let found = notes(&node, path, www, "canary", json!(0)).await;
            let expected = "*.s.g.example still gives pool canary 20 %: gslbctl shift '*.s.g.example' canary 0% --app \
                            shop --reason='INC 1'";
            assert!(found.contains(expected) && found.contains(only), "{found}");
        }
        let found = notes(&node, "/v1/changes", "*.s.g.example", "canary", json!(0)).await;
        assert!(!found.contains("gslbctl shift"), "{found}");
        let found = notes(&node, "/v1/changes", www, "canary", Value::Null).await;
        assert!(
            found.contains("'*.s.g.example' canary --clear") && !found.contains(only),
            "{found}"
        );
    }

    #[tokio::test]
    async fn name_without_the_target_pool_gets_a_command_for_the_emptied_pool() {
        let file = traffic_file()
            + r#"
            [[pools]]
            id = "green"
            endpoints = [{ id = "g", region = "fra", address = "192.0.2.7" }]
            [[pools]]
            id = "spare"
            endpoints = [{ id = "s", region = "fra", address = "192.0.2.8" }]
            [[names]]
            name = "*.a.g.example"
            pools = [{ pool = "web", weight = 100 }, { pool = "green", weight = 0 }]
            [[names]]
            name = "b.g.example"
            pools = [{ pool = "web", weight = 50 }, { pool = "spare", weight = 50 }]
            "#;
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config", &file).await;
        let found = notes(&node, "/v1/changes", "*.a.g.example", "green", json!(1000)).await;
        assert!(found.contains("gslbctl shift b.g.example web 0% --reason='INC 1'"), "{found}");
        assert!(found.contains("pool web still serves www.g.example:"), "{found}");

        let changed = file.replace("192.0.2.8", "192.0.2.9");
        let found = node.request_ok("PUT", "/v1/config", &changed).await["notes"].to_string();
        assert!(found.contains("gslbctl shift '*.a.g.example.' green --clear"), "{found}");
    }

    #[tokio::test]
    async fn the_number_of_commands_is_limited() {
        for (copies, has_more) in [(10, false), (11, true)] {
            let node = with_copies((0..copies).map(|n| format!("n{n}.s.g.example"))).await;
            let found = notes(&node, "/v1/plan", "www.s.g.example", "canary", json!(0)).await;
            assert_eq!(found.matches("gslbctl shift").count(), 10, "{found}");
            assert_eq!(found.contains("and 1 more with pool canary"), has_more, "{found}");
        }
    }
}
