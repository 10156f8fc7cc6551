//! Refuses to replace the secret of a TSIG key, because the requests of all clients with the old secret would fail.

use super::Case;
use crate::context::text::without_dot;
use crate::control::changes::Changes;
use crate::tsig::keys::secrets_differ;
use gslb_state::Command;
use gslb_state::safety::Risk;
use gslb_state::tsig::SetTsigKey;

pub(super) fn check(changes: &Changes, case: &mut Case) {
    let Command::SetTsigKey(SetTsigKey { name, key: Some(new), .. }) = &case.command else {
        return;
    };
    // A caller who may only preview the change must not learn whether a secret matches.
    if case.is_revert() || case.forbidden.is_some() {
        return;
    }

    if let Some(old) = case.before.tsig_keys.get(name)
        && let Ok(Some(cluster)) = changes.context.identity.cluster_key()
        && secrets_differ(&cluster, &old.sealed, &new.sealed)
    {
        let problem = format!(
            "there is a key {} already, and this replaces its secret: requests with the old secret would fail. To \
             keep the secret, pass its key file with --import",
            without_dot(name)
        );
        case.flag(Risk::LostAnswers, problem);
    }
}
