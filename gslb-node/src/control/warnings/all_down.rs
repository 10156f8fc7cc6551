//! Pools of which no region is up, and what clients get instead.

use crate::control::status::summary::name_words;
use gslb_data_path::compile::shortage::all_down_names;
use gslb_state::State;

pub(crate) fn all_down_warnings(state: &State) -> Vec<String> {
    let told = all_down_names(state).into_iter().map(|down| {
        let by = down.policy.map_or_else(
            || "no policy: all_down = \"all\"".to_owned(),
            |policy| format!("policy {}: all_down = {:?}", policy.id, policy.all_down.word()),
        );
        let names = name_words(&down.names.iter().map(|name| &name.name).collect::<Vec<_>>());
        let (pool, gets) = (down.pool, down.all_down_answer.told());
        format!("no region of pool {pool} is up; for {names} {gets} ({by})")
    });
    told.collect()
}
