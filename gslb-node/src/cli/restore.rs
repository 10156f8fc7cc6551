//! `gslbctl snapshot restore`: recreates a cluster from a backup, in the data directory of a node on this machine.

use crate::config;
use gslb_backup::About;
use gslb_backup::{Backup, BackupFile};
use gslb_consensus::follow::PlaceStore;
use gslb_consensus::raft::{Restore, RestoreError, Restored, restore as restore_data};
use gslb_consensus::trail::Trail;
use gslb_identity::{ClusterKey, Identity, ZoneKey};
use gslb_model::SigningAlgorithm;
use gslb_state::{NodeRecord, State};
use gslbctl::print::{Output, Tone, paint};
use gslbctl::snapshot::open;
use gslbctl::{CtlError, SnapshotRestore};
use std::collections::BTreeSet;
use std::io::{BufRead, IsTerminal, Write};
use std::path::Path;
use std::sync::Arc;

/// Loads the settings and the identity of the node on which the backup is restored.
fn load_node(file: &Path) -> Result<(config::NodeConfig, Identity), CtlError> {
    let config = config::load(file).map_err(|errors| CtlError::InvalidConfig(errors.0))?;
    let identity = Identity::load(&config.identity)?;
    if identity.witness {
        let message =
            "this node is a witness, which answers no queries: restore the backup on another node";
        return Err(CtlError::Usage(message.to_owned()));
    }
    Ok((config, identity))
}

pub(super) fn restore(args: SnapshotRestore, output: Output) -> Result<(), CtlError> {
    let file = open(&args.file)?;
    let (config, identity) = load_node(&args.config)?;
    let (backup, lost) = reseal_secrets(file.backup.clone(), &identity, &args)?;
    let about = backup.about.clone();
    let is_same_cluster = about.cluster_uuid == identity.cluster_uuid;
    let known = identity.founders.iter().chain(&identity.members);
    let known = known.map(|node| (node.id, node.name.as_str()));
    let others = other_nodes(&identity.name, known, is_same_cluster.then_some(&backup.state));
    let unconfirmed = backup.state.pending_rollbacks().map(|(_, pending)| pending.revision).max();
    let record = NodeRecord {
        name: identity.name.clone(),
        raft: config.raft.advertise.clone(),
        api: config.api.advertise.clone(),
    };
    let (reason, from) = (args.reason.trim(), host_name());
    if reason.is_empty() {
        return Err(CtlError::Usage("--reason is empty: the audit trail needs one".to_owned()));
    }
    let request = Restore {
        data_dir: &config.data,
        identity: &identity,
        record,
        backup,
        above: args.above,
        confirmed: args.confirm.as_ref() == Some(&identity.cluster),
        by: args.by.unwrap_or_else(login_name),
        from,
        reason: reason.to_owned(),
        at_ms: gslb_clock::unix_ms(),
    };
    let done = restore_if_confirmed(request, args.confirm.as_deref())?;
    let missing_geoip = restore_files(&file, &config.data, done.before.as_deref())?;
    let summary = serde_json::json!({
        "cluster": identity.cluster,
        "node": identity.name,
        "revision": done.revision.to_string(),
        "from": { "cluster": about.cluster, "revision": about.revision().to_string() },
        "before": done.before,
        "others": others,
        "new_cluster": done.new_cluster,
        "without_secrets": lost.headers,
        "without_zone_key": lost.zones,
        "without_secret": lost.keys,
        "missing_geoip_files": missing_geoip,
        "active_sites": done.active_sites,
        "kept_from": done.kept_from.map(|revision| revision.to_string()),
    });
    output.show(&summary, |o| {
        let (from, now) = (about.revision(), done.revision);
        o.line(&format!(
            "node {} is restored to revision {from} of cluster {}; it continues as revision {now}",
            identity.name, about.cluster
        ));
        if let Some(before) = &done.before {
            o.line(&format!("the old contents of its data directory are in {}", before.display()));
        }
        print_lost_headers(&lost.headers, o);
        print_lost_keys(&lost.zones, &lost.keys, o);
        print_missing_geoip(&missing_geoip, o);
        print_cancelled_rollback(unconfirmed, o);
        print_active_sites(&done, o);
        print_next_steps(&others, done.new_cluster, o);
        print_address_hint(o);
    })
}

fn print_address_hint(o: Output) {
    let lines = [
        "If the nodes have new addresses, then change the address records of the name servers with",
        "gslbctl apply, and the glue in the parent zones. gslbctl zone check-delegation ZONE compares them.",
    ];
    for line in lines {
        o.line(line);
    }
}

/// Restores the data directory. A cluster that has already run needs a confirmation first.
fn restore_if_confirmed(request: Restore<'_>, answer: Option<&str>) -> Result<Restored, CtlError> {
    let done = match restore_data(request.clone()) {
        Err(RestoreError::NeedsConfirmation) => {
            let is_new = !request.identity.founder && !request.data_dir.join("data.toml").exists();
            confirm(&request.identity.cluster, is_new, answer)?;
            restore_data(Restore { confirmed: true, ..request })
        }
        done => done,
    };
    done.map_err(|error| CtlError::File(error.to_string()))
}

/// Restores the files that are kept outside the Raft log. Returns the names of the active GeoIP files that are missing.
fn restore_files(
    file: &BackupFile,
    data: &Path,
    before: Option<&Path>,
) -> Result<Vec<String>, CtlError> {
    let (state, store) = (&file.backup.state, PlaceStore::new(data));
    let failed = |item: &str, error: std::io::Error| {
        CtlError::File(format!(
            "the state is restored, but not {item} in {}: {error}. Fix this and restore again",
            data.display()
        ))
    };
    if let Some(before) = before {
        Trail::move_if_newer(&data.join("audit"), &state.audit, &before.join("audit"))
            .map_err(|error| failed("the audit trail", error))?;
    }
    file.extract_geoip_files(|geoip, content| store.insert(geoip, content))
        .and_then(|()| store.adopt(&state.places))
        .map_err(|error| failed("the GeoIP files", error))?;
    // Report a GeoIP file that is missing from the backup only if this node lacks it too. A node that has run before
    // may still have the file.
    let missing = file.missing_geoip_files().filter(|geoip| store.open(geoip).is_none());
    Ok(missing.map(|geoip| geoip.name.clone()).collect())
}

fn print_active_sites(done: &Restored, o: Output) {
    if let Some(revision) = done.kept_from {
        let line = format!(
            "the data directory had the newer revision {revision}: its active sites are kept, and so are its \
             removals of tokens, users and keys"
        );
        o.line(&line);
    } else if !done.active_sites.is_empty() {
        let warning = "warning: the data directory had no newer state. If a name has switched since the backup, \
                       stop its servers at the listed site before you start the node, and run gslbctl switchover:";
        o.paragraph(Tone::Warn, warning);
    }
    done.active_sites.iter().for_each(|site| o.line(&format!("active site {site}")));
}

fn print_missing_geoip(files: &[String], o: Output) {
    if !files.is_empty() {
        let warning = format!(
            "warning: the backup lacks these rolled-out GeoIP files: {}. The nodes steer by their own \
             data, and clients may get other answers, until you run gslbctl geo rollout with these or \
             newer files.",
            files.join(", ")
        );
        o.paragraph(Tone::Warn, &warning);
    }
}

fn print_cancelled_rollback(unconfirmed: Option<gslb_state::Revision>, o: Output) {
    if let Some(revision) = unconfirmed {
        let warning = format!(
            "warning: the apply of {revision} was not confirmed yet when the backup was saved. It stays in effect, \
             and its automatic rollback is cancelled. To go back: gslbctl undo {revision}"
        );
        o.paragraph(Tone::Warn, &warning);
    }
}

fn print_lost_headers(monitors: &[String], o: Output) {
    if !monitors.is_empty() {
        let monitors = monitors.join(", ");
        o.line(&format!(
            "these monitors have lost `send`, a query string or secret headers: {monitors}."
        ));
        let advice = "Apply their values again. Until then, an HTTP check that lacks only headers may report \
                      healthy endpoints as down. The endpoints of the other monitors are not probed, and count as up.";
        o.paragraph(Tone::Warn, advice);
    }
}

/// Objects whose secrets were lost, because no available key decrypts them.
struct LostSecrets {
    /// Monitors that lost their secret values.
    headers: Vec<String>,
    /// Signed zones that lost their DNSSEC keys.
    zones: Vec<String>,
    /// TSIG keys that lost their secrets.
    keys: Vec<String>,
}

/// Re-encrypts the backup's secrets with the key of this node's cluster. Returns the backup and the secrets that were
/// lost.
fn reseal_secrets(
    backup: Backup,
    identity: &Identity,
    args: &SnapshotRestore,
) -> Result<(Backup, LostSecrets), CtlError> {
    // The cluster key counts as correct if it decrypts the monitors' secrets or the keys of at least one zone.
    let is_sealed = backup.is_sealed();
    let (mut backup, headers) = open_monitor_secrets(backup, identity, args)?;
    let (zones, keys) = seal_keys(&mut backup, identity, args)?;
    let is_correct_key = is_sealed || zones.len() < backup.state.dnssec.len();
    if !(zones.is_empty() || is_correct_key || args.without_secrets) {
        return Err(wrong_key_error(&backup.about, &available_keys(identity, args)?));
    }
    Ok((backup, LostSecrets { headers, zones, keys }))
}

/// Decrypts the monitors' secret values in the backup, or drops them if `--without-secrets` is set. Returns the backup
/// and the monitors that lost their values.
fn open_monitor_secrets(
    backup: Backup,
    identity: &Identity,
    args: &SnapshotRestore,
) -> Result<(Backup, Vec<String>), CtlError> {
    if args.without_secrets {
        let (backup, affected) = backup.without_secrets();
        return Ok((backup, affected.iter().map(ToString::to_string).collect()));
    }
    if !backup.is_sealed() {
        return Ok((backup, Vec::new()));
    }
    let keys = available_keys(identity, args)?;
    let opened = keys.iter().find_map(|key| backup.clone().open(key).ok());
    opened.map(|backup| (backup, Vec::new())).ok_or_else(|| wrong_key_error(&backup.about, &keys))
}

/// Returns the given cluster key and this node's, and the older keys beside them.
fn available_keys(
    identity: &Identity,
    args: &SnapshotRestore,
) -> Result<Vec<ClusterKey>, CtlError> {
    let given = args.cluster_key.as_deref().map(ClusterKey::read).transpose()?;
    let beside = args.cluster_key.iter().filter_map(|file| std::path::absolute(file).ok());
    let beside = beside.filter_map(|file| file.parent().map(ClusterKey::all_in)).flatten();
    let own = identity.cluster_key()?.into_iter().chain(ClusterKey::all_in(identity.dir()));
    Ok(given.into_iter().chain(beside).chain(own).collect())
}

/// Returns the error for a backup whose secrets none of the `tried` keys decrypts.
fn wrong_key_error(About { cluster, key_id, .. }: &About, tried: &[ClusterKey]) -> CtlError {
    let tried = Vec::from_iter(BTreeSet::from_iter(tried.iter().map(ClusterKey::id))).join(", ");
    let ids = key_id
        .as_ref()
        .map(|id| format!(" It has the ID {id}; the keys that were tried have {tried}."));
    CtlError::Usage(format!(
        "nothing was restored: this key does not decrypt the secrets in the backup. Use --cluster-key with the \
         cluster.key that cluster {cluster} had when the backup was saved.{} Look in the identity directory of each \
         node, and for cluster.key.old* in the cluster directory. If it is lost: --without-secrets, but signed zones \
         then get SERVFAIL",
        ids.unwrap_or_default()
    ))
}

/// Prints the steps that bring the other nodes into the restored cluster.
fn print_next_steps(others: &BTreeSet<String>, new_cluster: bool, o: Output) {
    let names = others.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
    match (new_cluster, others.is_empty()) {
        (true, true) => {
            o.line("next: start the node, then add others with gslbctl node add.");
        }
        (true, false) => {
            let line = format!(
                "next: start the node, then the others ({names}): they join by themselves if their data \
                 directories are empty."
            );
            o.line(&line);
        }
        (false, _) => {
            let names = if names.is_empty() { "none known" } else { &names };
            o.line("next: start the node. It is the only node now. Add each of the others again");
            o.line(&format!("({names}):"));
            o.line("  1. stop it, and empty its data directory and its identity directory;");
            o.line("  2. create a new identity directory with gslbctl node add; then start it.");
            o.line("Never start one of them with its old data.");
        }
    }
}

/// Prints the signed zones and TSIG keys that lost their secrets, and how to recover them.
fn print_lost_keys(zones: &[String], keys: &[String], o: Output) {
    if !keys.is_empty() {
        let keys = keys.join(", ");
        let line = format!(
            "these keys for DNS updates or other services are lost: {keys}. Add them again (gslbctl key add, notify add, sso add), or restore"
        );
        o.line(&line);
        o.line("again with --cluster-key, if you have the cluster.key that the cluster had then.");
    }
    if !zones.is_empty() {
        let zones: Vec<&str> = zones.iter().map(|zone| zone.trim_end_matches('.')).collect();
        let zones = zones.join(", ");
        o.line(&format!(
            "the keys of these signed zones are lost, and they get SERVFAIL: {zones}."
        ));
        let with_key = "If you have the cluster.key that the cluster had then, restore again with --cluster-key.";
        let without_key = "Else: gslbctl dnssec disable ZONE --force --reason \"...\", then have the DS record removed.";
        o.line(with_key);
        o.line(without_key);
    }
}

/// Re-encrypts the DNSSEC keys and TSIG secrets with the key of this node's cluster. Returns the zones and the TSIG
/// keys whose secrets no available key decrypts.
fn seal_keys(
    backup: &mut Backup,
    identity: &Identity,
    args: &SnapshotRestore,
) -> Result<(Vec<String>, Vec<String>), CtlError> {
    let own = identity.cluster_key()?;
    let keys = available_keys(identity, args)?;
    let lost = backup.state.seal_zone_secrets(|public, sealed| {
        let algorithm = SigningAlgorithm::from_public_key(public);
        let open = |key: &ClusterKey| ZoneKey::open(key, algorithm, sealed).ok();
        keys.iter().find_map(open)?.seal(own.as_ref()?).ok()
    });
    let mut lost_keys = Vec::new();
    // Returns whether the secret can be kept.
    let mut reseal = |name: String, purpose: &str, sealed: &mut Vec<u8>| {
        let secret = keys.iter().find_map(|known| known.open(purpose, sealed).ok());
        let new =
            secret.zip(own.as_ref()).and_then(|(secret, own)| own.seal(purpose, &secret).ok());
        lost_keys.extend(new.is_none().then_some(name));
        new.map(|new| *sealed = new).is_some()
    };
    Arc::make_mut(&mut backup.state.tsig_keys)
        .retain(|name, key| reseal(name.to_string(), ClusterKey::TSIG_SECRET, &mut key.sealed));
    backup
        .state
        .update_service_secrets(|owner, sealed| reseal(owner, ClusterKey::SERVICE_SECRET, sealed));
    Ok((lost.iter().map(ToString::to_string).collect(), lost_keys))
}

/// Returns the names of the nodes other than `own`: the members in the backup, and the nodes that were added later.
///
/// `known` holds the IDs and names from the identity directory, which may include nodes that were removed before the
/// backup. `saved` is the state in the backup, or `None` if the backup is from another cluster.
fn other_nodes<'a>(
    own: &str,
    known: impl Iterator<Item = (u64, &'a str)>,
    saved: Option<&'a State>,
) -> BTreeSet<String> {
    let last_saved_id = saved.map_or(0, |state| state.last_node_id);
    let added_later = known.filter(|(id, _)| *id > last_saved_id).map(|(_, name)| name);
    let members = saved.into_iter().flat_map(|state| state.nodes.values());
    let names = added_later.chain(members.map(|node| node.name.as_str()));
    names.filter(|name| *name != own).map(str::to_owned).collect()
}

/// Returns the login name of the invoking user, also when run through sudo.
///
/// Anyone with write access to the data directory can forge this name, so the audit record only identifies honest
/// operators.
fn login_name() -> String {
    let env_var = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    let found = ["SUDO_USER", "USER", "LOGNAME"].into_iter().find_map(env_var);
    found.unwrap_or_else(|| format!("uid {}", rustix::process::getuid()))
}

/// Returns the host name of this machine, or an empty string if it is unavailable.
fn host_name() -> String {
    let name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    name.trim().to_owned()
}

/// Requires the operator to confirm by entering the name of the cluster whose state will be replaced.
fn confirm(cluster: &str, is_new: bool, given: Option<&str>) -> Result<(), CtlError> {
    let typed = match given {
        Some(given) => given.to_owned(),
        None => prompt_for_name(cluster, is_new)?,
    };
    if typed.trim() == cluster {
        return Ok(());
    }
    let message = "nothing was restored: this node belongs to an existing cluster, which would lose \
                every change since the backup. To confirm, type the cluster's name";
    let hint = if is_new { NOT_FOUNDER_HINT } else { "" };
    Err(CtlError::Usage(format!("{message}, or use --confirm {cluster}{hint}")))
}

/// The hint for a node that has no data and is not the founder of its cluster.
const NOT_FOUNDER_HINT: &str =
    ". If the cluster is new, restore on its first node instead: the others then join";

fn prompt_for_name(cluster: &str, is_new: bool) -> Result<String, CtlError> {
    let hint = if is_new { NOT_FOUNDER_HINT } else { "" };
    let prompt = format!(
        "This node belongs to an existing cluster. Every change since the backup will be lost,\nand \
         you have to empty every other node and add it again. If the quorum is lost but a\nmember \
         still runs, use gslbctl cluster take-over instead{hint}.\nType the name of the cluster ({cluster}) to continue: "
    );
    if std::io::stdin().is_terminal() {
        let _ = write!(std::io::stderr(), "{}", paint(false, Tone::Warn, &prompt));
    }
    let mut line = String::new();
    let read = std::io::stdin().lock().read_line(&mut line);
    read.map(|_| line).map_err(|error| CtlError::File(format!("standard input: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_removed_before_the_backup_is_not_listed() {
        let record =
            |name: &str| NodeRecord { name: name.into(), raft: String::new(), api: String::new() };
        let nodes = Arc::new([(1, record("own")), (2, record("member"))].into());
        let saved = State { nodes, last_node_id: 3, ..State::default() };
        let known = [(1, "own"), (3, "removed"), (4, "new")];
        let others = |saved| Vec::from_iter(other_nodes("own", known.into_iter(), saved));
        assert_eq!(others(Some(&saved)), ["member", "new"]);
        assert_eq!(others(None), ["new", "removed"]);
    }
}
