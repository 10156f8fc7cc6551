//! Summarizes the contents of a backup.

use crate::print::{Output, Table, Tone, utc};
use crate::{CtlError, Result};
use gslb_backup::{BackupError, BackupFile};
use serde::Serialize;
use std::path::Path;

#[derive(Debug, Serialize)]
struct Contents {
    cluster: String,
    cluster_uuid: String,
    revision: String,
    format: u8,
    /// Whether the backup contains secrets, which are encrypted with the cluster key.
    sealed: bool,
    made_ms: u64,
    node: String,
    version: String,
    bytes: u64,
    sha256: String,
    zones: usize,
    records: usize,
    regions: usize,
    pools: usize,
    endpoints: usize,
    policies: usize,
    names: usize,
    weights: usize,
    overrides: usize,
    audit: usize,
    nodes: Vec<String>,
    /// Names of the GeoIP files in the backup, including those for a rollback.
    geoip_files: Vec<String>,
    /// Names of the active rollout's files that are not in the backup.
    missing_geoip_files: Vec<String>,
}

/// Opens and verifies a backup that was named on the command line.
pub fn open(file: &Path) -> Result<BackupFile> {
    BackupFile::open(file).map_err(|error| in_file(file, &error))
}

pub(super) fn in_file(file: &Path, error: &BackupError) -> CtlError {
    CtlError::File(match error {
        BackupError::File { .. } => error.to_string(),
        _ => format!("{}: {error}", file.display()),
    })
}

fn contents(file: &BackupFile) -> Contents {
    let backup = &file.backup;
    let (about, state) = (backup.about.clone(), &backup.state);
    let config = &state.config;
    Contents {
        revision: about.revision().to_string(),
        cluster: about.cluster,
        cluster_uuid: about.cluster_uuid,
        format: file.format,
        sealed: backup.is_sealed(),
        made_ms: about.made_ms,
        node: about.node,
        version: about.version,
        bytes: file.bytes,
        sha256: file.sha256.clone(),
        zones: config.zones.len(),
        records: config.zones.values().map(|zone| zone.records.len()).sum(),
        regions: config.regions.len(),
        pools: config.pools.len(),
        endpoints: config.endpoints().count(),
        policies: config.policies.len(),
        names: config.names.len(),
        weights: state.weights.regions.len() + state.weights.pools.len(),
        overrides: state.overrides.len(),
        audit: state.audit.entries.len(),
        nodes: state.nodes.values().map(|node| node.name.clone()).collect(),
        geoip_files: file.geoip_files().map(|file| file.name.clone()).collect(),
        missing_geoip_files: file.missing_geoip_files().map(|file| file.name.clone()).collect(),
    }
}

pub(super) fn tell(file: &BackupFile, output: Output) -> Result<()> {
    let of = contents(file);
    output.show(&of, |o| {
        let mut table = Table::new(&["ITEM", "IN THE BACKUP"]);
        let mut row = |what: &str, says: String| table.row(&[&what, &says]);
        row("cluster", format!("{} ({})", of.cluster, of.cluster_uuid));
        row("revision", of.revision.clone());
        row("made", format!("{} by node {}, version {}", utc(of.made_ms), of.node, of.version));
        row("file", format!("format {}, {} bytes, intact", of.format, of.bytes));
        row("sha256", of.sha256.clone());
        row("zones", format!("{} with {} records", of.zones, of.records));
        row("regions", of.regions.to_string());
        row("pools", format!("{} with {} endpoints", of.pools, of.endpoints));
        row("policies", of.policies.to_string());
        row("names", of.names.to_string());
        row("runtime settings", format!("{} weights, {} overrides", of.weights, of.overrides));
        row("nodes", of.nodes.join(", "));
        if !of.geoip_files.is_empty() {
            row("GeoIP files", of.geoip_files.join(", "));
        }
        if of.sealed {
            row(
                "secrets",
                "encrypted: to restore them you need the cluster.key of this cluster".to_owned(),
            );
        }
        o.table(&table);
        if !of.missing_geoip_files.is_empty() {
            let files = of.missing_geoip_files.join(", ");
            let warning = format!(
                "warning: the backup lacks these rolled-out GeoIP files: {files}. Keep a copy to roll out \
                 after a restore."
            );
            o.say(Tone::Warn, &warning);
        }
    })
}
