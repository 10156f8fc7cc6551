//! Caches the last reply to each sender, so that a retried command is not applied twice.

use crate::Reply;
use gslb_model::limits::SESSIONS_MAX;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Number of shards of the session table. A change copies only one shard.
const SHARDS: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sessions(Vec<Arc<BTreeMap<u128, Session>>>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Session {
    seq: u64,
    index: u64,
    reply: Reply,
}

impl Default for Sessions {
    fn default() -> Self {
        Self(vec![Arc::default(); SHARDS])
    }
}

impl Sessions {
    pub fn cached_reply(&self, client: u128, seq: u64) -> Option<&Reply> {
        let session = self.0.get(shard(client))?.get(&client)?;
        (seq <= session.seq).then_some(&session.reply)
    }

    /// Stores a reply. If the shard exceeds its share of the limit, its least recently active sender is evicted.
    pub fn store(&mut self, client: u128, seq: u64, index: u64, reply: Reply) {
        let Some(part) = self.0.get_mut(shard(client)) else { return };
        let part = Arc::make_mut(part);
        part.insert(client, Session { seq, index, reply });
        if part.len() > SESSIONS_MAX / SHARDS
            && let Some(oldest) =
                part.iter().min_by_key(|(_, s)| s.index).map(|(client, _)| *client)
        {
            part.remove(&oldest);
        }
    }
}

/// Returns the shard of a sender. The ID is hashed because IDs need not be random.
fn shard(client: u128) -> usize {
    let folded = (client as u64) ^ ((client >> 64) as u64);
    (folded.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 58) as usize % SHARDS
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Revision;

    #[test]
    fn least_recent_sessions_are_evicted_at_limit() {
        let mut sessions = Sessions::default();
        let reply = |index| Reply::Done { revision: Revision { history: 0, index }, id: None };
        let count = 3 * SESSIONS_MAX as u64;
        for index in 0..count {
            sessions.store(u128::from(index), 1, index, reply(index));
        }
        assert!(sessions.0.iter().map(|part| part.len()).sum::<usize>() <= SESSIONS_MAX);
        assert_eq!(sessions.cached_reply(u128::from(count - 1), 1), Some(&reply(count - 1)));
        assert_eq!(sessions.cached_reply(u128::from(count - 1), 2), None);
        assert_eq!(sessions.cached_reply(0, 1), None);
    }
}
