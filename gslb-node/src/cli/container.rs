//! Helper commands for containers without a shell: copying the node's files, and a readiness check.

use crate::config;
use gslb_identity::{Identity, create_private_dir, with_causes, write_atomic};
use gslb_model::encoding::decode_text;
use std::fs;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;
use std::time::Duration;

const READY_TIMEOUT: Duration = Duration::from_secs(3);

/// Copies a node's files and makes the copies readable only by the current user. Files in a Kubernetes Secret belong to
/// root and are group-readable, and a node rejects key files with such permissions. `settings` are appended to `node.toml`.
pub(super) fn copy(
    from: &Path,
    to: &Path,
    settings: &[String],
    continent: Option<geo::Continent>,
) -> Result<(), String> {
    let failed = |verb: &str, path: &Path, error: io::Error| {
        format!("cannot {verb} {}: {error}", path.display())
    };
    let identity = Identity::load(from).map_err(|error| error.to_string())?;
    if let Ok(existing) = Identity::load(to)
        && (&existing.cluster_uuid, existing.node_id) != (&identity.cluster_uuid, identity.node_id)
    {
        return Err(format!(
            "{} belongs to another node ({}, number {}): give {} an empty directory. In Kubernetes, delete its volume claim",
            to.display(),
            existing.name,
            existing.node_id,
            identity.name
        ));
    }
    create_private_dir(to).map_err(|error| failed("create", to, error))?;
    Identity::mark_as_copy(to).map_err(|error| error.to_string())?;
    for entry in fs::read_dir(from).map_err(|error| failed("read", from, error))? {
        let entry = entry.map_err(|error| failed("read", from, error))?;
        let (source, target) = (entry.path(), to.join(entry.file_name()));
        // `is_file` follows symlinks, which matters because every file in a Kubernetes Secret is a symlink.
        if source.is_file() {
            let mut content = fs::read(&source).map_err(|error| failed("read", &source, error))?;
            if entry.file_name() == "node.toml" && (continent.is_some() || !settings.is_empty()) {
                let text = decode_text(&content);
                let is_declared =
                    text.parse::<toml::Table>().is_ok_and(|it| it.contains_key("continent"));
                let head =
                    continent.filter(|_| !is_declared).map(|it| format!("continent = \"{it}\"\n"));
                content = format!("{}{text}\n{}\n", head.unwrap_or_default(), settings.join("\n"))
                    .into_bytes();
            }
            write_atomic(&target, &content, 0o600).map_err(|e| failed("write", &target, e))?;
        }
    }
    Ok(())
}

/// Requests `/readyz` from the local node that `file` configures. Returns the response body, or an error if the node is
/// not ready.
pub(super) async fn ready(file: &Path) -> Result<String, String> {
    let config = config::load(file).map_err(|errors| errors.to_string())?;
    let identity = Identity::load(&config.identity).map_err(|error| error.to_string())?;
    let mut address = config.api.listen;
    match address.ip() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    // Request the host name in the node's certificate, so that TLS verification succeeds for any listen address.
    let kind = if identity.observer { 'o' } else { 'n' };
    let host = format!("{kind}{}.{}.gslb.internal", identity.node_id, identity.cluster);
    let tls = identity.self_check_config().map_err(|error| error.to_string())?;
    let client = reqwest::Client::builder().tls_backend_preconfigured(tls).no_proxy();
    let request = async {
        let client = client.resolve(&host, address).timeout(READY_TIMEOUT).build()?;
        let answer = client.get(format!("https://{host}:{}/readyz", address.port())).send().await?;
        Ok::<_, reqwest::Error>((answer.status().is_success(), answer.text().await?))
    };
    match request.await {
        Ok((true, lines)) => Ok(lines),
        Ok((false, lines)) => Err(format!("not ready:\n{}", lines.trim_end())),
        Err(error) => Err(format!("no answer from {address}: {}", with_causes(&error))),
    }
}
