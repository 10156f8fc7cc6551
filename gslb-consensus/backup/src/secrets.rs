//! Separates the secrets in a state from the rest. The secrets are the secret headers of probes, and from format
//! generation 21 everything else that probes send and that can be a password.
//!
//! They occur in monitors, in the documents of apps, in the undo data of applied configurations, and in audit records
//! of older generations. A backup encrypts them with the cluster key. The rest of the backup is readable without that
//! key, so a cluster can be restored even if all nodes and their keys are lost.

use gslb_model::MonitorId;
use gslb_model::document::{HIDDEN, Secrecy, hide, remove_hidden, text_before_request};
use gslb_state::{AuditEntry, State};
use std::sync::Arc;

/// Moves the parts that contain secrets out of `state` into a separate state. Returns `None` if there are no secrets.
pub(super) fn take(state: &mut State) -> Option<State> {
    let mut secrets = State { generation: state.generation, ..State::default() };
    let secrecy = state.stored_secrecy();
    if state.had_monitor(|monitor| secrecy.applies_to(monitor)) {
        secrets.applied = std::mem::take(&mut state.applied);
    }

    for (id, monitor) in &state.config.monitors {
        if !secrecy.applies_to(monitor) {
            continue;
        }
        Arc::make_mut(&mut secrets.config).monitors.insert(id.clone(), Arc::clone(monitor));
        if let Some(app) = state.apps.owners.monitors.get(id).cloned()
            && let Some(source) = Arc::make_mut(&mut state.apps).sources.remove(&app)
        {
            Arc::make_mut(&mut secrets.apps).sources.insert(app, source);
        }
    }
    if !secrets.config.monitors.is_empty() {
        hide(Arc::make_mut(&mut state.config), |_| secrecy);
    }

    // Move the newest audit entry that may contain a secret, and all older entries, into `secrets`. The entries that
    // stay in the state then still form a hash chain without gaps.
    let last_with_secret =
        state.audit.entries.iter().rposition(|entry| may_contain_secret(entry, secrecy));
    if let Some(newest) = last_with_secret {
        let audit = Arc::make_mut(&mut state.audit);
        Arc::make_mut(&mut secrets.audit).entries = audit.entries.drain(..=newest).collect();
    }
    let is_empty = secrets == State { generation: state.generation, ..State::default() };
    (!is_empty).then_some(secrets)
}

/// Removes the secrets from `state` permanently.
pub(super) fn discard(state: &mut State) {
    if take(state).is_some() {
        continue_without(state);
    }
}

pub(super) fn put_back(state: &mut State, secrets: State) {
    if !secrets.config.monitors.is_empty() {
        let monitors =
            secrets.config.monitors.iter().map(|(id, monitor)| (id.clone(), Arc::clone(monitor)));
        Arc::make_mut(&mut state.config).monitors.extend(monitors);
    }
    Arc::make_mut(&mut state.apps).sources.extend(secrets.apps.sources.clone());
    if secrets.applied.iter().next().is_some() {
        state.applied = secrets.applied;
    }
    let audit = Arc::make_mut(&mut state.audit);
    for entry in secrets.audit.entries.iter().rev() {
        audit.entries.push_front(Arc::clone(entry));
    }
}

/// Adapts a state to the loss of the secrets that were taken from it, and returns the monitors that had any.
pub(super) fn continue_without(state: &mut State) -> Vec<MonitorId> {
    let affected_monitors = remove_hidden(Arc::make_mut(&mut state.config));
    if !affected_monitors.is_empty() {
        // Drop the undo data, because it is valid only for the exact configuration that was applied.
        state.applied = Arc::default();
        state.assume_unprobed_endpoints_up();
    }
    affected_monitors
}

/// Returns whether an audit record may contain a secret. Newer versions write `(hidden)` instead of the value.
fn may_contain_secret(entry: &AuditEntry, secrecy: Secrecy) -> bool {
    [&entry.before, &entry.after].into_iter().any(|text| {
        let has_headers = text.contains("headers") && !text.contains(HIDDEN);
        has_headers || (secrecy == Secrecy::Requests && text_before_request(text).is_some())
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use crate::{About, Backup};
    use gslb_identity::ClusterKey;
    use gslb_model::document::read;
    use gslb_state::{AuditEntry, Generation, State};
    use std::sync::Arc;

    /// Returns a state with a monitor that sends a secret header. One audit record also contains the secret.
    pub(crate) fn with_secret() -> State {
        let text = "[[monitors]]\nid = \"m\"\nkind = \"http\"\nhost = \"x\"\n\
                    headers = [\"authorization: Basic YTpi\", \"x-probe: yes\"]\n";
        let mut state = State { history: 1, index: 7, ..State::default() };
        state.config = Arc::new(read(text, None, &|_| Err(String::new())).unwrap());
        for after in ["weight 1", text, "weight 2"] {
            let entry = AuditEntry { after: after.to_owned(), ..AuditEntry::default() };
            Arc::make_mut(&mut state.audit).add(entry);
        }
        state
    }

    pub(crate) fn backup(state: State) -> Backup {
        let [cluster, cluster_uuid, node, version] = ["lab", "0123", "n1", "1"].map(str::to_owned);
        let (history, index) = (state.history, state.index);
        let about = About {
            cluster,
            cluster_uuid,
            node,
            version,
            made_ms: 0,
            history,
            index,
            key_id: None,
        };
        Backup::new(about, state)
    }

    pub(crate) fn contains_secret(bytes: &[u8]) -> bool {
        bytes.windows(4).any(|part| part == b"YTpi")
    }

    #[test]
    fn secrets_are_restored_only_with_cluster_key() {
        let (state, key) = (with_secret(), ClusterKey::create().unwrap());
        assert!(contains_secret(&state.encode()));
        let bytes = backup(state.clone()).seal(&key).unwrap().encode().unwrap();
        assert!(!contains_secret(&bytes) && bytes.starts_with(b"GSLBBAK2"));
        let read = Backup::decode(&bytes).unwrap();
        assert_eq!((read.is_sealed(), read.state.audit.entries.len()), (true, 1));
        assert_eq!(read.state.audit.verify(), Ok(()));
        let error = read.clone().open(&ClusterKey::create().unwrap()).unwrap_err();
        assert!(error.to_string().contains("another cluster.key"), "{error}");
        assert_eq!(read.open(&key).unwrap(), backup(state));
    }

    #[test]
    fn restore_without_key_lists_affected_monitors() {
        let key = ClusterKey::create().unwrap();
        let (rest, affected_monitors) = backup(with_secret()).seal(&key).unwrap().without_secrets();
        assert_eq!(affected_monitors, ["m".parse().unwrap()]);
        let text = gslb_model::document::write(&rest.state.config);
        assert!(text.contains(r#"headers = ["x-probe: yes"]"#), "{text}");
        assert!(!rest.is_sealed());
    }

    /// Returns a state with a password in a monitor, in the document of the monitor's app, and in an old audit record.
    fn with_request(generation: Generation) -> State {
        let text = "[[monitors]]\nid = \"m\"\nkind = \"tcp\"\nport = 1\nsend = \"AUTH YTpi\"\n";
        let mut state = State { generation, history: 1, index: 7, ..State::default() };
        state.config = Arc::new(read(text, None, &|_| Err(String::new())).unwrap());
        let apps = Arc::make_mut(&mut state.apps);
        let owners = Arc::make_mut(&mut apps.owners);
        owners.monitors.insert("m".parse().unwrap(), "shop".parse().unwrap());
        apps.sources.insert("shop".parse().unwrap(), text.into());
        let after = format!("monitors[m]: {text}");
        Arc::make_mut(&mut state.audit).add(AuditEntry { after, ..AuditEntry::default() });
        state
    }

    #[test]
    fn requests_are_sealed_from_generation_21() {
        let key = ClusterKey::create().unwrap();
        assert!(!backup(with_request(Generation::TWENTIETH)).seal(&key).unwrap().is_sealed());

        let state = with_request(Generation::NEWEST);
        let bytes = backup(state.clone()).seal(&key).unwrap().encode().unwrap();
        assert!(!contains_secret(&bytes));
        let read = Backup::decode(&bytes).unwrap();
        assert_eq!(read.clone().open(&key).unwrap(), backup(state));

        let (rest, affected_monitors) = read.without_secrets();
        assert_eq!(affected_monitors, ["m".parse().unwrap()]);
        assert!(gslb_model::document::has_lost_request(&rest.state.config.monitors["m"]));
    }

    #[test]
    fn backup_with_only_a_tsig_key_names_the_cluster_key() {
        let (algorithm, sealed, may, by, at_ms) = Default::default();
        let tsig = gslb_state::tsig::TsigKey { algorithm, sealed, may, by, at_ms };
        let (mut state, key) = (State::default(), ClusterKey::create().unwrap());
        Arc::make_mut(&mut state.tsig_keys).insert("acme.".parse().unwrap(), tsig);
        let sealed = backup(state).seal(&key).unwrap();
        assert_eq!((sealed.is_sealed(), sealed.about.key_id), (false, Some(key.id())));
    }

    #[test]
    fn backup_without_secrets_uses_format_1() {
        let key = ClusterKey::create().unwrap();
        let plain = backup(State { history: 1, index: 7, ..State::default() });
        assert_eq!(plain.clone().seal(&key).unwrap(), plain);
        assert!(!plain.is_sealed());
    }
}
