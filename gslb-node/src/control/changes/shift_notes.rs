//! Notes on a shift: the resulting shares, and the pools that cannot take their share.

use gslb_data_path::compile::pool_shares;
use gslb_model::percent::Rounding;
use gslb_model::{PoolId, SteeredName};
use gslb_state::{Command, State, shifted_groups};

pub(super) fn shift_notes(state: &State, after: &State, command: &Command) -> Vec<String> {
    let Command::ShiftPool(shift) = command else { return Vec::new() };
    let Some(name) = state.config.names.get(&shift.name) else {
        return Vec::new();
    };
    let (name, mut notes): (&SteeredName, _) = (name, Vec::new());
    let percent = |share: f64| Rounding::TenthsNearLimits.format((share * 1e3).round() / 10.0);
    for group in shifted_groups(name, &shift.pool) {
        let shares =
            pool_shares(state, name, &group).into_iter().zip(pool_shares(after, name, &group));
        let pools = Vec::from_iter(group.pool_ids().zip(shares));
        let describe = |(pool, (old, new)): &(&PoolId, (f64, f64))| {
            format!("{pool} gets {} (was {})", percent(*new), percent(*old))
        };
        let clients = group.sources.first().map(|it| format!("for {it}, ")).unwrap_or_default();
        notes.push(clients + &Vec::from_iter(pools.iter().map(describe)).join(", "));
        let used = pools.iter().filter(|(_, (_, new))| *new > 0.0);
        for pool in used.filter_map(|(id, _)| state.config.pools.get(*id)) {
            if !state.regions_in(pool).values().any(|region| region.is_up()) {
                let id = &pool.id;
                notes.push(format!("no region of pool {id} is up: pools that are up take its share until it recovers"));
            }
        }
    }
    notes
}
