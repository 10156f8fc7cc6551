//! Records the percentage of each load balancer's servers that are up.

use crate::command::change::{Change, Sender};
use crate::{Generation, Reply, State};
use gslb_model::EndpointId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PutServerShares {
    /// The new percentage for each endpoint whose percentage changed. `None` means that all servers behind the endpoint
    /// are up.
    pub shares: BTreeMap<EndpointId, Option<u8>>,
}

impl Change for PutServerShares {
    fn summary(&self, _: Generation) -> String {
        "servers behind load balancers went down or came back".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let all = Arc::make_mut(&mut state.server_shares);
        for (endpoint, share) in &self.shares {
            match share {
                Some(share) => drop(all.insert(endpoint.clone(), *share)),
                None => drop(all.remove(endpoint)),
            }
        }
        Ok(None)
    }
}
