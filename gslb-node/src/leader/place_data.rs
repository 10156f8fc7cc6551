//! Switches all nodes to new place data at once, when all reachable ones have loaded it.

use super::propose;
use crate::control::Api;
use gslb_state::Command;
use gslb_state::places::UsePlaces;
use std::time::Duration;
use tokio::time::sleep;

const LOOK: Duration = Duration::from_secs(1);

pub(super) async fn follow(api: &Api) {
    loop {
        sleep(LOOK).await;
        let places = api.parts.cluster.state().places.clone();
        if let Some(next) = places.next.as_ref().filter(|next| api.have_loaded(next))
            && propose(api, Command::UsePlaces(UsePlaces { index: next.index })).await
        {
            tracing::info!(files = next.files.len(), "all nodes answer by the new place data");
        }
    }
}
