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
    /// The ID of the cluster key that decrypts the secrets, if the backup records it.
    key_id: Option<String>,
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
    /// Names of the GeoIP files that belong to the active rollout but are missing from the backup.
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
        key_id: about.key_id,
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

pub(super) fn print_contents(file: &BackupFile, output: Output) -> Result<()> {
    let summary = contents(file);
    output.show(&summary, |o| print_summary(&summary, o))
}

fn print_summary(summary: &Contents, o: Output) {
    let mut table = Table::new(&["ITEM", "IN THE BACKUP"]);
    let mut row = |item: &str, value: String| table.row(&[&item, &value]);
    row("cluster", format!("{} ({})", summary.cluster, summary.cluster_uuid));
    row("revision", summary.revision.clone());
    row(
        "made",
        format!("{} by node {}, version {}", utc(summary.made_ms), summary.node, summary.version),
    );
    row("file", format!("format {}, {} bytes, intact", summary.format, summary.bytes));
    row("sha256", summary.sha256.clone());
    row("zones", format!("{} with {} records", summary.zones, summary.records));
    row("regions", summary.regions.to_string());
    row("pools", format!("{} with {} endpoints", summary.pools, summary.endpoints));
    row("policies", summary.policies.to_string());
    row("names", summary.names.to_string());
    row(
        "runtime settings",
        format!("{} weights, {} overrides", summary.weights, summary.overrides),
    );
    row("nodes", summary.nodes.join(", "));
    if !summary.geoip_files.is_empty() {
        row("GeoIP files", summary.geoip_files.join(", "));
    }
    if summary.sealed || summary.key_id.is_some() {
        let id =
            summary.key_id.as_ref().map(|id| format!(", with the ID {id}")).unwrap_or_default();
        row(
            "secrets",
            format!("encrypted: to restore them you need the cluster.key of this cluster{id}"),
        );
    }
    o.table(&table);

    if !summary.missing_geoip_files.is_empty() {
        let files = summary.missing_geoip_files.join(", ");
        let warning = format!(
            "warning: the backup lacks these rolled-out GeoIP files: {files}. Keep a copy to roll out \
             after a restore."
        );
        o.paragraph(Tone::Warn, &warning);
    }
}
