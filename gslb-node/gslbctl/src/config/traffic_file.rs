//! Reads a traffic file and the files that it refers to, and sends it to the cluster.

use super::traffic_parts::{SentParts, differing_parts, is_large};
use crate::client::Client;
use crate::input::{read_file, read_stream};
use crate::{CtlError, Result};
use gslb_api::{ConfigApplied, ConfigParams, EXPORTED, ErrorCode};
use gslb_model::document::input::text_of;
use gslb_model::document::{self, Document, write_portable};
use gslb_model::fault::{is_rest, lines};
use gslb_model::limits::DOCUMENT_BYTES_MAX;
use gslb_model::{Config, DnsName, Fault};
use std::collections::HashSet;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

/// The limit of a traffic file applies to its decoded text. UTF-16 and the escapes of an export in JSON can each double the size.
const ENCODED_BYTES_MAX: u64 = 4 * DOCUMENT_BYTES_MAX as u64;

/// A zone file can be much larger than its records, which are sent without comments and signatures.
const NAMED_FILE_BYTES_MAX: u64 = 1 << 30;

#[derive(Debug)]
pub(super) struct TrafficFile {
    /// The revision from which the file was exported, if its header has one.
    exported: Option<String>,
    /// The parsed configuration, including the contents of referenced files.
    config: Arc<Config>,
    /// Problems that are tolerated only if the committed configuration already has them.
    doubts: Vec<Fault>,
    /// Warnings about zone data that was skipped.
    warnings: Vec<Fault>,
}

impl TrafficFile {
    /// Reads and validates a traffic file and the files that it refers to. For a single-zone file, `zone` holds the
    /// current configuration and the name of the zone to replace.
    pub(super) fn read(file: &Path, zone: Option<(&Config, &DnsName)>) -> Result<Self> {
        let (shown, bytes) = if file == Path::new("-") {
            ("standard input".to_owned(), read_stream(std::io::stdin(), ENCODED_BYTES_MAX))
        } else {
            (file.display().to_string(), read_file(file, ENCODED_BYTES_MAX))
        };
        let text = bytes.map(text_of).map_err(|error| {
            let reason = match error.kind() {
                ErrorKind::FileTooLarge => {
                    format!("it is larger than the limit of {} MiB", DOCUMENT_BYTES_MAX >> 20)
                }
                _ => error.to_string(),
            };
            CtlError::Usage(format!("cannot read {shown}: {reason}"))
        })?;
        let text = in_json(&text).unwrap_or(text);
        let exported = text.lines().find_map(|line| line.strip_prefix(EXPORTED));
        let exported = exported.map(|revision| revision.trim().to_owned());
        let folder = file.parent().unwrap_or(Path::new(""));
        let source = |name: &str| {
            read_file(&folder.join(name), NAMED_FILE_BYTES_MAX).map_err(|error| error.to_string())
        };
        let read = match zone {
            Some((current, zone)) => {
                document::read_one_zone(&text, Some(&shown), &source, current, zone)
            }
            None => document::read_new(&text, Some(&shown), &source),
        };
        match read {
            // An empty file usually comes from a broken pipe or a wrong file name, and applying it would remove every
            // name.
            Ok(document) if document.config == Config::default() => Err(CtlError::Usage(format!(
                "{shown} declares nothing, so it would remove everything; nothing was changed"
            ))),
            Ok(Document { config, doubts, warnings }) => {
                let exported = exported.filter(|_| zone.is_none());
                Ok(Self { exported, config: Arc::new(config), doubts, warnings })
            }
            Err(faults) => Err(CtlError::Faults(faults.0)),
        }
    }

    /// Sends the configuration, or previews it if `params` requests a dry run.
    pub(super) async fn send(
        &self,
        client: &Client,
        params: &ConfigParams,
    ) -> Result<ConfigApplied> {
        let params = &ConfigParams { exported: self.exported.clone(), ..params.clone() };
        let applied = match self.parts_for(client).await {
            Some(SentParts { text, parts, parts_of }) => {
                let params = ConfigParams { parts, parts_of: Some(parts_of), ..params.clone() };
                match client.put_toml("/v1/config", &params, text).await {
                    // Fall back to the whole file: another configuration was applied meanwhile, or the node is too old
                    // for partial uploads.
                    Err(CtlError::Refused { body, .. })
                        if matches!(body.code, ErrorCode::Conflict | ErrorCode::BadRequest) =>
                    {
                        None
                    }
                    applied => Some(applied),
                }
            }
            None => None,
        };
        let applied = match applied {
            Some(applied) => applied,
            None => {
                let text = write_portable(&self.config);
                match client.put_toml("/v1/config", params, text.clone()).await {
                    // Older nodes reject the `exported` parameter, so retry without it.
                    Err(CtlError::Refused { body, .. })
                        if body.code == ErrorCode::BadRequest && self.exported.is_some() =>
                    {
                        let params = ConfigParams { exported: None, ..params.clone() };
                        client.put_toml("/v1/config", &params, text).await
                    }
                    applied => applied,
                }
            }
        };
        let mut applied: ConfigApplied =
            applied.map_err(|error| in_the_file(error, &self.doubts))?;
        // The node reports the same problems without their positions in the file. Replace those notes with the local
        // ones.
        let here = self.doubts.iter().chain(&self.warnings);
        let here: HashSet<String> =
            here.map(|Fault { path, message, .. }| format!("{path}: {message}")).collect();
        let without_line = |note: &str| {
            let rest = note.strip_prefix("line ").and_then(|rest| rest.split_once(": "));
            rest.map_or_else(|| note.to_owned(), |(_, rest)| rest.to_owned())
        };
        applied.notes.retain(|note| !(here.contains(&without_line(note)) || is_rest(note)));
        applied.notes.extend(lines(&self.doubts));
        applied.notes.extend(lines(&self.warnings));
        Ok(applied)
    }

    /// Returns the parts of a large configuration that differ from the node's. Returns `None` if the whole
    /// configuration must be sent, as for older nodes.
    async fn parts_for(&self, client: &Client) -> Option<SentParts> {
        if !is_large(&self.config) {
            return None;
        }
        differing_parts(&self.config, &client.get("/v1/config/sums", &()).await.ok()?)
    }
}

/// Reads the configuration from a traffic file, for commands that do not send it.
pub(crate) fn read_config(file: &Path) -> Result<Config> {
    Ok(Arc::unwrap_or_clone(TrafficFile::read(file, None)?.config))
}

/// Extracts the traffic file from the output of `gslbctl export --json`. Returns `None` for any other text.
fn in_json(text: &str) -> Option<String> {
    #[derive(serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Exported {
        toml: String,
    }
    serde_json::from_str(text).ok().map(|Exported { toml }| toml)
}

/// Replaces a node's refusal with the matching local diagnostics, which have file and line. The node only sees the
/// canonical form of the file.
fn in_the_file(error: CtlError, doubts: &[Fault]) -> CtlError {
    let CtlError::Refused { body, .. } = &error else { return error };
    let is_refused = |doubt: &&Fault| body.faults.iter().any(|f| f.message == doubt.message);
    let refused: Vec<Fault> = doubts.iter().filter(is_refused).cloned().collect();
    if refused.is_empty() { error } else { CtlError::Faults(refused) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::ErrorBody;

    #[test]
    fn a_zone_file_may_exceed_the_limit_of_a_traffic_file_but_not_its_own() {
        let dir = tempfile::tempdir().unwrap();
        let (file, zone) = (dir.path().join("traffic.toml"), dir.path().join("a.zone"));
        std::fs::write(&file, "[[zones]]\nname = \"a.example\"\nfile = \"a.zone\"\n").unwrap();
        let mut text = b"@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns.invalid.\n;".to_vec();
        text.resize(DOCUMENT_BYTES_MAX + 1, b'x');
        std::fs::write(&zone, text).unwrap();
        assert_eq!(TrafficFile::read(&file, None).unwrap().config.zones.len(), 1);
        for (path, limit, expected) in
            [(&zone, NAMED_FILE_BYTES_MAX, "1024 MiB"), (&file, ENCODED_BYTES_MAX, "64 MiB")]
        {
            std::fs::File::create(path).unwrap().set_len(limit + 1).unwrap();
            let error = format!("{:?}", TrafficFile::read(&file, None).unwrap_err());
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn what_was_exported_as_json_is_read_again() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("traffic.json");
        std::fs::write(&file, r#"{ "toml": "[[regions]]\nid = \"fra\"\n" }"#).unwrap();
        assert_eq!(TrafficFile::read(&file, None).unwrap().config.regions.len(), 1);
        std::fs::write(&file, r#"{ "regions": [{ "id": "fra" }] }"#).unwrap();
        assert_eq!(TrafficFile::read(&file, None).unwrap().config.regions.len(), 1);
    }

    #[test]
    fn a_broken_file_names_every_fault_with_file_line_and_path() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("traffic.toml");
        std::fs::write(&file, "[[regions]]\nid = \"fra\"\nweight = 5000\n\n[[zones]]\nname = \"a.example\"\nfile = \"gone.zone\"\n").unwrap();
        let error = TrafficFile::read(&file, None).unwrap_err();
        assert_eq!(error.exit_code(), 2);
        let text = error.to_string().replace(&format!("{}/", dir.path().display()), "");
        assert!(text.contains("traffic.toml:3: regions[fra].weight: "), "{text}");
        assert!(
            text.contains("traffic.toml:7: zones[a.example].file: gone.zone: No such file"),
            "{text}"
        );
        assert!(text.ends_with("2 errors; nothing was changed"), "{text}");
    }

    #[test]
    fn a_file_that_is_not_there_or_declares_nothing_is_refused_before_a_node_is_asked() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("traffic.toml");
        let error = TrafficFile::read(&file, None).unwrap_err();
        assert!(error.exit_code() == 2 && error.to_string().contains("cannot read"), "{error}");
        std::fs::write(&file, "# all of it is gone\n").unwrap();
        let error = TrafficFile::read(&file, None).unwrap_err();
        assert!(
            error.exit_code() == 2 && error.to_string().contains("declares nothing"),
            "{error}"
        );
    }

    #[test]
    fn zone_files_are_read_relative_to_the_traffic_file_and_sent_along() {
        let dir = tempfile::tempdir().unwrap();
        let zone = "@ 300 IN SOA ns hostmaster 1 3600 600 86400 60\n@ 300 IN NS ns\nns 300 IN A 192.0.2.1\n";
        std::fs::write(dir.path().join("a.zone"), zone).unwrap();
        let file = dir.path().join("traffic.toml");
        std::fs::write(&file, "[[zones]]\nname = \"a.example\"\nfile = \"a.zone\"\n").unwrap();
        let text = write_portable(&TrafficFile::read(&file, None).unwrap().config);
        assert!(text.contains("records = '''") && !text.contains("a.zone"), "{text}");
    }

    #[test]
    fn files_as_windows_saves_them_are_read() {
        let dir = tempfile::tempdir().unwrap();
        let zone = "; B\u{fc}ro\r\n@ 300 IN SOA ns hostmaster 1 3600 600 86400 60\r\n@ 300 IN NS ns\r\n\
                    ns 300 IN A 192.0.2.1\r\n";
        let latin: Vec<u8> = zone.chars().map(|c| u32::from(c) as u8).collect();
        std::fs::write(dir.path().join("a.zone"), latin).unwrap();
        let file = dir.path().join("traffic.toml");
        let text = "[[zones]]\r\nname = \"a.example\"\r\nfile = \"a.zone\"\r\n";
        let utf16 = text.encode_utf16().flat_map(u16::to_le_bytes);
        std::fs::write(&file, [0xff, 0xfe].into_iter().chain(utf16).collect::<Vec<u8>>()).unwrap();
        let text = write_portable(&TrafficFile::read(&file, None).unwrap().config);
        assert!(text.contains("ns.a.example. 300 IN A 192.0.2.1"), "{text}");
    }

    #[test]
    fn what_a_node_refuses_of_a_file_is_told_with_its_line() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("traffic.toml");
        let text = "[[places]]\nprefix = \"10.0.0.0/8\"\ncountry = \"UK\"\n";
        std::fs::write(&file, text).unwrap();
        let TrafficFile { doubts, .. } = TrafficFile::read(&file, None).unwrap();
        let refused = |message: &str| {
            let fault = Fault::new("places[10.0.0.0/8].country", message);
            let body =
                ErrorBody { faults: vec![fault], ..ErrorBody::new(ErrorCode::Invalid, "1 fault") };
            in_the_file(CtlError::Refused { status: 422, body }, &doubts)
        };
        let told = refused("UK is not an ISO 3166-1 code; did you mean GB?");
        assert!(told.to_string().contains("traffic.toml:3: places"), "{told}");
        assert_eq!(told.exit_code(), 2);
        assert_eq!(refused("something else").exit_code(), 1);
    }
}
