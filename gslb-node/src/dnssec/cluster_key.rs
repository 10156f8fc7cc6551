//! Checks that the nodes can decrypt the secrets in the replicated state. A zone is signed only if every member can
//! decrypt them.

use crate::certificates::issuing::issuing_key;
use crate::context::Context;
use crate::tsig;
use gslb_identity::ZoneKey;
use gslb_state::State;

/// Returns the reason why this node cannot decrypt the secrets in the replicated state. Returns `None` if it can, or if
/// there are no secrets.
pub(crate) fn decryption_error(context: &Context, state: &State) -> Option<String> {
    let issuer = state.joining.issuer.as_ref().map(|_| issuing_key(context, state).map(drop));
    if let Some(Err(error)) = issuer {
        return Some(error.body.message);
    }
    if let Some(name) = state.tsig_keys.keys().next()
        && tsig::keys::Signer::for_key(context, name).is_err()
    {
        return Some("this node cannot decrypt the keys for DNS updates".to_owned());
    }
    // Observers only have the public keys.
    let signed = state.dnssec.values().find(|signed| !signed.sealed.is_empty())?;
    let cluster_key = context.identity.cluster_key().ok().flatten();
    let Some(cluster_key) = cluster_key else {
        return Some("this node has no cluster.key, and zones are signed".to_owned());
    };
    let opened = ZoneKey::open(&cluster_key, signed.algorithm, &signed.sealed);
    opened.err().map(|error| error.to_string())
}

/// Finds a member that cannot decrypt the replicated secrets, according to its latest report. Returns the member's name
/// and the reason.
pub(crate) fn member_unable_to_decrypt(context: &Context) -> Option<(String, String)> {
    let state = context.cluster.state();
    state.nodes.iter().find_map(|(id, node)| {
        let reason = if *id == context.node_id() {
            decryption_error(context, &state)
        } else {
            context.heartbeats.last(*id)?.report.sealed
        };
        Some((node.name.clone(), reason?))
    })
}
