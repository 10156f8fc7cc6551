//! The section `[outbound]` of `node.toml`: the way to webhooks and identity providers. Probes never use it.

use geo::Prefix;
use gslb_model::document::input::Fields;
use gslb_model::encoding::decode_text;
use reqwest::Url;
use rustls::RootCertStore;
use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject;
use std::net::IpAddr;
use std::path::Path;

#[derive(Clone, Debug, Default)]
pub struct OutboundConfig {
    pub proxy: Option<Url>,
    /// The domains, addresses and prefixes that the node contacts directly.
    pub no_proxy: Vec<String>,
    /// Extra CA certificates in PEM format.
    pub ca: Option<String>,
}

pub(super) fn read(fields: &Fields<'_, '_>, dir: &Path) -> OutboundConfig {
    let proxy = fields.text("proxy").and_then(|text| {
        let url = Url::parse(text)
            .ok()
            .filter(|it| ["http", "https"].contains(&it.scheme()) && it.path() == "/");
        // The text may contain a password, so the error does not quote it.
        url.ok_or_else(|| fields.error("proxy", "expected a URL such as http://proxy.example:3128"))
            .ok()
    });
    let lists = fields.list::<String>("no_proxy");
    let entries =
        lists.iter().flat_map(|it| it.split(',')).map(|it| it.trim().trim_start_matches("*."));
    let no_proxy = Vec::from_iter(
        entries.map(|it| it.trim_matches('.').to_lowercase()).filter(|it| !it.is_empty()),
    );
    for entry in &no_proxy {
        let is_domain = entry.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.".contains(&it));
        if !(is_domain || entry.parse::<IpAddr>().is_ok() || entry.parse::<Prefix>().is_ok()) {
            fields.error(
                "no_proxy",
                format!("{entry:?}: expected a domain, an address or a prefix, without a port"),
            );
        }
    }
    let from_file = |path| {
        std::fs::read(dir.join(path))
            .map(|bytes| decode_text(&bytes))
            .map_err(|error| format!("{path}: {error}"))
    };
    let sources = [
        ("ca", fields.text("ca").map(|it| Ok(it.to_owned()))),
        ("ca_file", fields.text("ca_file").map(from_file)),
    ];
    let texts = sources
        .into_iter()
        .filter_map(|(key, text)| text?.and_then(checked).map_err(|it| fields.error(key, it)).ok());
    let ca = texts.reduce(|first, second| format!("{first}\n{second}"));
    fields.finish();
    OutboundConfig { proxy, no_proxy, ca }
}

fn checked(pem: String) -> Result<String, String> {
    let pem = Vec::from_iter(pem.lines().map(str::trim)).join("\n");
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
    match all.map(|all| RootCertStore::empty().add_parsable_certificates(all)) {
        Ok((1.., 0)) => Ok(pem),
        _ => Err("expected valid certificates in PEM format".to_owned()),
    }
}
