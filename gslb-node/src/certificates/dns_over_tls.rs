//! The certificate for DNS over TLS.

use crate::config::TlsConfig;
use crate::watched_files::WatchedFiles;
use gslb_api::DnsCertificateReport;
use gslb_identity::crypto::provider;
use gslb_identity::{CertificateFiles, Validity};
use gslb_serve::Tls;
use rustls::sign::CertifiedKey;
use tokio::task::spawn_blocking;

pub(crate) struct DnsCertificate {
    pub(crate) tls: Tls,
    pub(crate) report: DnsCertificateReport,
    pub(crate) watched: WatchedFiles,
    files: CertificateFiles,
}

impl DnsCertificate {
    pub(crate) fn load(config: &TlsConfig) -> Result<Self, String> {
        let files = config.files.clone();
        let watched = WatchedFiles::new(vec![files.certificate.clone(), files.key.clone()]);
        let certificate = files.load()?;
        let report = report_of(&certificate);
        let tls = Tls::new(config.listen.clone(), certificate, provider());
        let tls = tls.map_err(|error| error.to_string())?;
        Ok(Self { tls, report, watched, files })
    }

    /// Reloads the certificate files. If they are valid, new connections use the new certificate.
    pub(crate) async fn reload(&mut self) {
        let files = self.files.clone();
        let loaded = spawn_blocking(move || files.load()).await;
        let were_unchanged = self.watched.note_read();
        match loaded.unwrap_or_else(|error| Err(error.to_string())) {
            Ok(certificate) => {
                self.report = report_of(&certificate);
                self.tls.replace_certificate(certificate);
                let ends_s = self.report.ends_s;
                tracing::info!(ends_s, "new certificate for DNS over TLS loaded");
            }
            Err(reason) if were_unchanged => {
                tracing::error!(%reason, "new files for DNS over TLS rejected; still using the old ones");
                self.report.refused = Some(reason);
            }
            Err(_) => {}
        }
    }
}

fn report_of(certificate: &CertifiedKey) -> DnsCertificateReport {
    let leaf = certificate.cert.get(..1).unwrap_or_default();
    let ends_s = Validity::from_chain(leaf, &[]).map_or(0, |validity| validity.ends_s);
    DnsCertificateReport { ends_s, refused: None }
}
