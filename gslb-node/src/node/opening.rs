//! Opens the identity, the data directory and the GeoIP data before the node's components start.

use super::open_files;
use super::sockets::Sockets;
use super::start_error::StartError;
use crate::config::{NodeConfig, ensure_writable};
use crate::control;
use crate::dnssec::signatures::Signatures;
use crate::geoip::files::GeoipFiles;
use crate::table_cache::TableCache;
use crate::telemetry::{Metrics, start_log};
use gslb_consensus::follow;
use gslb_consensus::raft::{Cluster, ClusterConfig, FeedConfig, Gate};
use gslb_consensus::trail::Trail;
use gslb_data_path::compile::pending_change::with_structure_of;
use gslb_identity::Identity;
use gslb_identity::crypto::random;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::spawn_blocking;

/// Starts logging, loads the identity, checks that the data directory is writable, and opens the sockets.
pub(super) fn prepare(
    config: NodeConfig,
) -> Result<(Arc<NodeConfig>, Arc<Identity>, Sockets), StartError> {
    start_log(&config.log.filter, config.log.is_json).map_err(StartError::Log)?;
    let identity = load_identity(&config)?;
    let config =
        if identity.witness { config.for_witness().map_err(StartError::Witness)? } else { config };
    ensure_writable(&config.data)
        .map_err(|error| StartError::Directory(config.data.clone(), error))?;
    open_files::raise_limit();
    let sockets = Sockets::open(&config)?;
    Ok((Arc::new(config), Arc::new(identity), sockets))
}

/// Loads the identity, and checks that the configured name and role match it.
fn load_identity(config: &NodeConfig) -> Result<Identity, StartError> {
    let identity = Identity::load(&config.identity).map_err(StartError::Identity)?;
    match &config.name {
        Some(name) if *name != identity.name => {
            Err(StartError::Name { file: name.clone(), identity: identity.name })
        }
        _ if identity.observer && config.observe_from.is_empty() => Err(StartError::Role(
            "this node is an observer, but no nodes to follow are set: add [observe] from = [\"HOST:PORT\"]",
        )),
        _ if identity.observer && config.backup.is_declared() => Err(StartError::Role(
            "this node is an observer, which makes no backups: remove [backup]",
        )),
        _ if !identity.observer && (!config.observe_from.is_empty() || config.geoip_from_feed) => {
            Err(StartError::Role(
                "this node is a member, not an observer: remove [observe] and [place] from",
            ))
        }
        _ => Ok(identity),
    }
}

/// Returns a random seed that clients cannot predict.
pub(super) fn seed() -> Result<u64, StartError> {
    let mut bytes = [0; 8];
    random(&mut bytes).map_err(|error| StartError::System(error.to_string()))?;
    Ok(u64::from_le_bytes(bytes))
}

/// Returns the watcher of the node's GeoIP files, which are either configured or downloaded from the upstream node.
/// Also returns the sender for the paths of new downloads.
pub(super) fn geoip_files(
    config: &NodeConfig,
    metrics: &Metrics,
) -> (GeoipFiles, watch::Sender<Vec<PathBuf>>) {
    let files = if config.geoip_from_feed {
        follow::stored_places(&config.data)
    } else {
        config.databases.clone()
    };
    let mut geoip = GeoipFiles::new(&files, metrics);
    geoip.cache = TableCache::new(&config.data);
    let fetched = watch::Sender::new(files);
    if config.geoip_from_feed {
        (geoip.with_source(fetched.subscribe()), fetched)
    } else {
        (geoip, fetched)
    }
}

/// Builds the configuration of the node's Raft and replication layer.
pub(super) fn cluster_config(
    config: &NodeConfig,
    identity: &Arc<Identity>,
    slot: &control::ControlSlot,
    gate: Gate,
    signatures: &Signatures,
) -> ClusterConfig {
    ClusterConfig {
        data_dir: config.data.clone(),
        identity: Arc::clone(identity),
        advertise: config.raft.advertise.clone(),
        peers: config.raft.peers.clone(),
        api: config.api.advertise.clone(),
        site: config.site.clone(),
        continent: config.continent,
        timers: config.raft.timers,
        extra: control::peer_routes(Arc::clone(slot)),
        space: config.space,
        clock: signatures.keys.clock(),
        gate: Some(gate),
        feed: FeedConfig {
            upstreams: config.observe_from.clone(),
            geoip_files: Arc::default(),
            signatures: Arc::clone(&signatures.store),
            cookies: Arc::default(),
            probes: watch::Sender::default(),
            combine: Some(|latest, active| {
                let combined = with_structure_of(latest, active);
                (combined.state, combined.defers_override)
            }),
        },
    }
}

/// Opens the data directory and its audit trail, starts Raft, and loads the GeoIP data. Raft and the GeoIP data load
/// concurrently on the blocking pool, because both read whole files and the node cannot answer until they finish.
pub(super) async fn open_all(
    config: ClusterConfig,
    listener: std::net::TcpListener,
    mut geoip: GeoipFiles,
) -> Result<(Cluster, GeoipFiles, Trail), StartError> {
    let audit = config.data_dir.join("audit");
    let join_error = |error: tokio::task::JoinError| StartError::System(error.to_string());
    let is_witness = config.identity.witness;
    let loading = spawn_blocking(move || {
        if !is_witness {
            geoip.load_first();
        }
        geoip
    });
    let started =
        spawn_blocking(move || Cluster::start(config, listener)).await.map_err(join_error)?;
    let cluster = started.map_err(StartError::Cluster)?;
    // Open the audit trail only after Raft has locked the data directory.
    let trail = Trail::open(&audit).map_err(|error| StartError::Directory(audit, error))?;
    Ok((cluster, loading.await.map_err(join_error)?, trail))
}
