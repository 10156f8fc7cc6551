//! Reloads the node's certificate and the certificate for DNS over TLS when their files are replaced, or on SIGHUP.
//!
//! ```text
//!   files change, SIGHUP --> Identity::reload --> new connections use the new certificates
//!                                 | invalid: keep the old ones; report in log, status and metrics
//! ```

use crate::config::NodeConfig;
use gslb_identity::{Identity, Validity};
use gslb_serve::Tls;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::watch;

use super::dns_over_tls::DnsCertificate;
use crate::watched_files::WatchedFiles;
use gslb_api::CertificateReport;
use gslb_clock as clock;

/// Interval at which the files are checked for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct Certificates {
    identity: Arc<Identity>,
    files: WatchedFiles,
    dns: Option<DnsCertificate>,
    /// The client certificate for probes, which read it for each handshake.
    probe: Option<PathBuf>,
    pub(crate) reports: watch::Sender<CertificateReport>,
}

impl Certificates {
    pub(crate) fn new(identity: Arc<Identity>, dns: Option<DnsCertificate>) -> Self {
        let files = WatchedFiles::new(identity.files());
        let mut report = CertificateReport {
            dns: dns.as_ref().map(|dns| dns.report.clone()),
            ..Default::default()
        };
        update(&mut report, &identity, None);
        Self { identity, files, dns, probe: None, reports: watch::Sender::new(report) }
    }

    /// Also reports the expiry of the other certificates in `node.toml`.
    pub(crate) fn with_supplied(self, config: &NodeConfig) -> Self {
        let ca = config.outbound.ca.as_ref().and_then(|pem| Validity::from_pem(pem.as_bytes()));
        self.reports
            .send_modify(|report| report.outbound_ca_ends_s = ca.map(|it| it.authority_ends_s));
        Self { probe: config.probe_certificate.clone().map(|files| files.certificate), ..self }
    }

    pub(crate) fn tls(&self) -> Option<Tls> {
        self.dns.as_ref().map(|dns| dns.tls.clone())
    }

    pub(crate) async fn watch_files(mut self) {
        let mut hangups = signal(SignalKind::hangup()).ok();
        let mut ticks = clock::ticks(POLL_INTERVAL);
        loop {
            let got_sighup = tokio::select! {
                _ = ticks.tick() => false,
                () = next_hangup(&mut hangups) => true,
            };
            if self.files.poll_replaced() || got_sighup {
                self.load().await;
            }
            if let Some(path) = self.probe.clone() {
                let read =
                    tokio::task::spawn_blocking(|| Validity::from_pem(&std::fs::read(path).ok()?));
                let ends_s = read.await.ok().flatten().map(|it| it.ends_s);
                self.reports.send_modify(|report| report.probe_ends_s = ends_s);
            }
            if let Some(dns) = &mut self.dns
                && (dns.watched.poll_replaced() || got_sighup)
            {
                dns.reload().await;
                self.reports.send_modify(|report| report.dns = Some(dns.report.clone()));
            }
        }
    }

    /// Reloads the node's certificate files, and switches to them if they are valid.
    async fn load(&mut self) {
        let identity = Arc::clone(&self.identity);
        let reload = move || identity.reload(SystemTime::now());
        let reason = match tokio::task::spawn_blocking(reload).await {
            Ok(Ok(())) => None,
            Ok(Err(error)) => Some(error.to_string()),
            Err(error) => Some(error.to_string()),
        };
        if !self.files.note_read() && reason.is_some() {
            return;
        }
        match &reason {
            None => {
                let ends_s = self.identity.validity().ends_s;
                tracing::info!(ends_s, "new certificate loaded");
            }
            Some(reason) => {
                tracing::error!(%reason, "new certificate files rejected; still using the old ones");
            }
        }
        self.reports.send_modify(|report| update(report, &self.identity, reason));
    }
}

async fn next_hangup(hangups: &mut Option<Signal>) {
    match hangups {
        Some(hangups) => drop(hangups.recv().await),
        None => std::future::pending().await,
    }
}

fn update(report: &mut CertificateReport, identity: &Identity, refused: Option<String>) {
    let validity = identity.validity();
    (report.ends_s, report.authority_ends_s) = (validity.ends_s, validity.authority_ends_s);
    (report.renews, report.refused) = (identity.is_signed_by_nodes(), refused);
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_identity::Authority;
    use std::fs;

    #[tokio::test(start_paused = true)]
    async fn reload_accepts_only_matching_key_and_certificate() {
        let dir = tempfile::tempdir().unwrap();
        let ca = Authority::create("lab").unwrap();
        let own = dir.path().join("n1");
        ca.issue_node(1, "n1", true, &[]).unwrap().save(&own).unwrap();
        let identity = Arc::new(Identity::load(&own).unwrap());
        let certificates = Certificates::new(Arc::clone(&identity), None);
        let mut reports = certificates.reports.subscribe();
        let task = tokio::spawn(certificates.watch_files());
        let (before, key) = (identity.server_config(), fs::read(own.join("node.key")).unwrap());
        // A key that does not match the certificate is rejected.
        let other = dir.path().join("other");
        ca.issue_node(1, "n1", true, &[]).unwrap().save(&other).unwrap();
        fs::copy(other.join("node.key"), own.join("node.key")).unwrap();
        let refused = |r: &CertificateReport| r.refused.is_some();
        let report = reports.wait_for(refused).await.unwrap().clone();
        assert!(report.refused.unwrap().contains("node.pem"));
        assert!(Arc::ptr_eq(&before, &identity.server_config()));
        // The key is accepted once its certificate has been copied too.
        fs::copy(other.join("node.pem"), own.join("node.pem")).unwrap();
        reports.wait_for(|r| r.refused.is_none()).await.unwrap();
        assert!(!Arc::ptr_eq(&before, &identity.server_config()));
        assert_ne!(fs::read(own.join("node.key")).unwrap(), key);
        task.abort();
    }
}
