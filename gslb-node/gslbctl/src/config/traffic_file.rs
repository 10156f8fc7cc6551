//! Reads a traffic file and the files that it refers to, and sends it to the cluster.

use super::traffic_parts::{SentParts, differing_parts, is_large};
use crate::client::Client;
use crate::input::{read_file, read_stream};
use crate::{CtlError, Result};
use gslb_api::operations::{GetConfigSums, PutConfig};
use gslb_api::{ConfigApplied, ConfigParams, EXPORT_HEADER_PREFIX, ErrorCode};
use gslb_model::apps::Owners;
use gslb_model::document::{self, Document, write_portable};
use gslb_model::document::{Base, Extent};
use gslb_model::encoding::decode_text;
use gslb_model::error::{is_summary_line, lines};
use gslb_model::limits::DOCUMENT_BYTES_MAX;
use gslb_model::{Config, DnsName, Fault, Faults};
use std::collections::HashSet;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

/// Maximum size of a traffic file before decoding, in bytes. It is four times the limit for the decoded text, because
/// UTF-16 and the escapes in a JSON export can each double the size.
const ENCODED_BYTES_MAX: u64 = 4 * DOCUMENT_BYTES_MAX as u64;

/// Maximum size of a file that the traffic file refers to, in bytes. The limit is high because a zone file can be much
/// larger than the data that is sent, which omits comments and signatures.
const NAMED_FILE_BYTES_MAX: u64 = 1 << 30;

#[derive(Debug)]
pub(crate) struct TrafficFile {
    /// The revision from which the file was exported, if its header has one.
    exported: Option<String>,
    /// The parsed configuration, including the contents of referenced files.
    config: Arc<Config>,
    /// Problems that are tolerated only if the committed configuration already has them.
    tolerated: Vec<Fault>,
    /// Warnings about zone data that was skipped.
    warnings: Vec<Fault>,
    /// The zone that the file replaces, if it replaces only one.
    pub(super) zone: Option<DnsName>,
}

impl TrafficFile {
    /// Reads and validates a traffic file and the files that it refers to. For a single-zone file, `zone` holds the
    /// current configuration and the name of the zone to replace.
    pub(super) fn read(file: &Path, zone: Option<(&Config, Extent<'_>)>) -> Result<Self> {
        let shown = shown_name(file);
        let text = read_text(file)
            .map_err(|reason| CtlError::Usage(format!("cannot read {shown}: {reason}")))?;

        match parse(file, &text, zone) {
            // An empty file usually comes from a broken pipe or a wrong file name, and applying it would remove every
            // name.
            Ok(document) if document.config == Config::default() => Err(CtlError::Usage(format!(
                "{shown} declares nothing, so it would remove everything; nothing was changed"
            ))),
            Ok(Document { config, strict_errors: tolerated, mut warnings, notes, .. }) => {
                warnings.extend(notes);
                let exported = exported_revision(&text);
                Ok(Self { exported, config: Arc::new(config), tolerated, warnings, zone: None })
            }
            Err(Faults(mut errors)) => {
                if zone.is_none()
                    && !(text.contains("zones") || text.contains("regions"))
                    && text.contains("pools")
                {
                    errors.push(Fault::new(
                        "",
                        "the file has no zones or regions; if it is an app, add --app NAME",
                    ));
                }
                Err(CtlError::InvalidConfig(errors))
            }
        }
    }

    /// Sends the configuration, or previews it if `params` requests a dry run.
    pub(super) async fn send(
        &self,
        client: &Client,
        params: &ConfigParams,
    ) -> Result<ConfigApplied> {
        let applied = self
            .put(client, ConfigParams { exported: self.exported.clone(), ..params.clone() })
            .await;
        let mut applied = applied.map_err(|error| with_file_positions(error, &self.tolerated))?;
        // The node's notes repeat the problems that were found locally, but without their positions in the file.
        // Replace those notes with the local diagnostics.
        let local = self.tolerated.iter().chain(&self.warnings);
        let local: HashSet<String> =
            local.map(|Fault { path, message, .. }| format!("{path}: {message}")).collect();
        let without_line = |note: &str| {
            let rest = note.strip_prefix("line ").and_then(|rest| rest.split_once(": "));
            rest.map_or_else(|| note.to_owned(), |(_, rest)| rest.to_owned())
        };
        applied
            .notes
            .retain(|note| !(local.contains(&without_line(note)) || is_summary_line(note)));
        applied.notes.extend(lines(&self.tolerated));
        applied.notes.extend(lines(&self.warnings));
        Ok(applied)
    }

    /// Sends the smallest form of the configuration: one zone, the parts that differ, or the whole file.
    async fn put(&self, client: &Client, params: ConfigParams) -> Result<ConfigApplied> {
        if let Some(apex) = &self.zone {
            let mut own = Config::default();
            own.zones
                .extend(self.config.zones.get(apex).map(|zone| (apex.clone(), Arc::clone(zone))));
            for name in self.config.steered_names_in(apex) {
                own.names.insert(name.name.clone(), Arc::clone(name));
            }
            let params = ConfigParams { zone: Some(apex.to_string()), ..params };
            return client.put_traffic_file(PutConfig, &params, write_portable(&own)).await;
        }

        if let Some(SentParts { text, parts, parts_of }) = self.parts_for(client).await {
            let params = ConfigParams { parts, parts_of: Some(parts_of), ..params.clone() };
            match client.put_traffic_file(PutConfig, &params, text).await {
                // The other parts have changed meanwhile, so send them too.
                Err(CtlError::Refused { body, .. }) if body.code == ErrorCode::Conflict => {}
                reply => return reply,
            }
        }
        client.put_traffic_file(PutConfig, &params, write_portable(&self.config)).await
    }

    /// Returns the parts of a large configuration that differ from the node's configuration. Returns `None` if the
    /// whole configuration must be sent.
    async fn parts_for(&self, client: &Client) -> Option<SentParts> {
        if !is_large(&self.config) {
            return None;
        }
        differing_parts(&self.config, &client.get(GetConfigSums).await.ok()?)
    }
}

/// Returns the revision in the header of an exported traffic file.
pub(super) fn exported_revision(text: &str) -> Option<String> {
    text.lines().find_map(|line| Some(line.strip_prefix(EXPORT_HEADER_PREFIX)?.trim().to_owned()))
}

/// Parses the value of `--zone`.
pub(super) fn parse_apex(zone: &str) -> Result<DnsName> {
    zone.trim().parse().map_err(|reason| CtlError::Usage(format!("zone {zone}: {reason}")))
}

/// Returns the name of a traffic file in messages.
pub(super) fn shown_name(file: &Path) -> String {
    if file == Path::new("-") { "standard input".to_owned() } else { file.display().to_string() }
}

/// Reads and decodes a traffic file, or standard input for `-`. The error is the reason for the failure.
pub(crate) fn read_text(file: &Path) -> Result<String, String> {
    let bytes = match file == Path::new("-") {
        true => read_stream(std::io::stdin(), ENCODED_BYTES_MAX),
        false => read_file(file, ENCODED_BYTES_MAX),
    };
    let text = bytes.map(|bytes| decode_text(&bytes)).map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => {
            format!("it is larger than the limit of {} MiB", DOCUMENT_BYTES_MAX >> 20)
        }
        _ => error.to_string(),
    })?;
    Ok(unwrap_json_export(&text).unwrap_or(text))
}

/// Parses and checks the text of a traffic file. The files that it refers to are relative to `file`. For the file
/// of a zone or an app, `within` has the main file.
pub(super) fn parse(
    file: &Path,
    text: &str,
    within: Option<(&Config, Extent<'_>)>,
) -> Result<Document, Faults> {
    let shown = shown_name(file);
    let source = |name: &str| read_named(file, name);
    match within {
        Some((config, extent)) => document::read_into(
            text,
            Some(&shown),
            &source,
            Base { config, owners: &Owners::default(), extent },
        ),
        None => document::read_new(text, Some(&shown), &source),
    }
}

/// Reads a file that the traffic file `file` refers to, such as a zone file.
pub(super) fn read_named(file: &Path, name: &str) -> Result<Vec<u8>, String> {
    let dir = file.parent().unwrap_or(Path::new(""));
    read_file(&dir.join(name), NAMED_FILE_BYTES_MAX).map_err(|error| error.to_string())
}

/// Reads the configuration from a traffic file, for commands that do not send it.
pub(crate) fn read_config(file: &Path) -> Result<Config> {
    Ok(Arc::unwrap_or_clone(TrafficFile::read(file, None)?.config))
}

/// Extracts the traffic file from the output of `gslbctl export --json`. Returns `None` for any other text.
fn unwrap_json_export(text: &str) -> Option<String> {
    #[derive(serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Exported {
        toml: String,
    }
    serde_json::from_str(text).ok().map(|Exported { toml }| toml)
}

/// Replaces a node's refusal with the matching local diagnostics, which have file and line. The node only sees the
/// canonical form of the file.
fn with_file_positions(error: CtlError, tolerated: &[Fault]) -> CtlError {
    let CtlError::Refused { body, .. } = &error else { return error };
    let is_refused =
        |diagnostic: &&Fault| body.faults.iter().any(|f| f.message == diagnostic.message);
    let refused: Vec<Fault> = tolerated.iter().filter(is_refused).cloned().collect();
    if refused.is_empty() { error } else { CtlError::InvalidConfig(refused) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::ErrorBody;

    #[test]
    fn zone_file_has_its_own_size_limit() {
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
    fn file_of_one_zone_keeps_its_export() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("zone.toml");
        let zone = "[[zones]]\nname = \"a.example\"\nfile = \"a.zone\"\n";
        std::fs::write(&file, format!("{EXPORT_HEADER_PREFIX}0.7\n{zone}")).unwrap();
        std::fs::write(dir.path().join("a.zone"), "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns.invalid.\n")
            .unwrap();
        let (current, apex) = (Config::default(), parse_apex("a.example").unwrap());
        let read = TrafficFile::read(&file, Some((&current, Extent::OneZone(&apex)))).unwrap();
        assert_eq!(read.exported.as_deref(), Some("0.7"));
    }

    #[test]
    fn json_export_is_read_back() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("traffic.json");
        std::fs::write(&file, r#"{ "toml": "[[regions]]\nid = \"fra\"\n" }"#).unwrap();
        assert_eq!(TrafficFile::read(&file, None).unwrap().config.regions.len(), 1);
        std::fs::write(&file, r#"{ "regions": [{ "id": "fra" }] }"#).unwrap();
        assert_eq!(TrafficFile::read(&file, None).unwrap().config.regions.len(), 1);
    }

    #[test]
    fn errors_include_file_line_and_path() {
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
    fn missing_or_empty_file_is_rejected_locally() {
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
    fn zone_files_are_resolved_relative_and_inlined() {
        let dir = tempfile::tempdir().unwrap();
        let zone = "@ 300 IN SOA ns hostmaster 1 3600 600 86400 60\n@ 300 IN NS ns\nns 300 IN A 192.0.2.1\n";
        std::fs::write(dir.path().join("a.zone"), zone).unwrap();
        let file = dir.path().join("traffic.toml");
        std::fs::write(&file, "[[zones]]\nname = \"a.example\"\nfile = \"a.zone\"\n").unwrap();
        let text = write_portable(&TrafficFile::read(&file, None).unwrap().config);
        assert!(text.contains("records = '''") && !text.contains("a.zone"), "{text}");
    }

    #[test]
    fn windows_encodings_are_read() {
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
    fn node_refusal_includes_line_number() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("traffic.toml");
        let text = "[[places]]\nprefix = \"10.0.0.0/8\"\ncountry = \"UK\"\n";
        std::fs::write(&file, text).unwrap();
        let TrafficFile { tolerated, .. } = TrafficFile::read(&file, None).unwrap();
        let refused = |message: &str| {
            let diagnostic = Fault::new("places[10.0.0.0/8].country", message);
            let body = ErrorBody {
                faults: vec![diagnostic],
                ..ErrorBody::new(ErrorCode::Invalid, "1 fault")
            };
            with_file_positions(CtlError::Refused { status: 422, body }, &tolerated)
        };
        let error = refused("UK is not an ISO 3166-1 code; did you mean GB?");
        assert!(error.to_string().contains("traffic.toml:3: places"), "{error}");
        assert_eq!(error.exit_code(), 2);
        assert_eq!(refused("something else").exit_code(), 1);
    }
}
