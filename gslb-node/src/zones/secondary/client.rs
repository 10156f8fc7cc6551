//! Sends the SOA queries and transfer requests of one zone to its primaries.

use super::connection::Connection;
use super::received::{ZoneAssembler, answers};
use super::sources::{TransferSources, describe_attempts};
use crate::context::Context;
use crate::probe::TlsSettings;
use crate::tsig::keys::{Signer, now_s};
use crate::zones::exchange::Exchange;
use gslb_data_path::wire::code::rtype;
use gslb_data_path::wire::header::AA;
use gslb_data_path::wire::records::{put, request};
use gslb_model::monitor::TlsOptions;
use gslb_model::zone::Soa;
use gslb_model::{DnsName, Zone};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};

/// Maximum duration of one transfer, regardless of its size.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1_800);
/// Timeout for each message of a transfer.
const MESSAGE_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for the response to an SOA query.
const SOA_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Client {
    pub(super) context: Arc<Context>,
    pub(super) sources: Arc<TransferSources>,
    pub(super) tls_settings: Arc<TlsSettings>,
    pub(super) apex: DnsName,
    pub(super) tls: Option<TlsOptions>,
    pub(super) signer: Option<Signer>,
    /// Whether the primary may send a signed zone. That is allowed if the cluster signs the zone itself, or if the zone
    /// is a catalog.
    pub(super) may_be_signed: bool,
}

impl Client {
    /// Queries a primary for its serial.
    pub(super) async fn serial(&self, at: SocketAddr) -> Result<u32, String> {
        let read_serial = |response: &[u8]| -> Result<u32, String> {
            let is_authoritative = response.get(2).is_some_and(|flags| flags & AA != 0);
            let records = answers(response)?;
            let soa = records
                .iter()
                .find(|record| record.rtype == rtype::SOA && record.owner == self.apex);
            let soa = soa
                .filter(|_| is_authoritative)
                .and_then(|record| Soa::from_record(record.as_ref()));
            Ok(soa.ok_or("it is not authoritative for the zone")?.serial)
        };
        let query = request(0, 0, &self.apex, rtype::SOA);
        let (_, _, serial) = self.send(at, &query, SOA_TIMEOUT, read_serial).await?;
        Ok(serial)
    }

    /// Fetches the zone by IXFR from `base`, and falls back to AXFR (RFC 1995 2).
    pub(super) async fn fetch_zone(
        &self,
        at: SocketAddr,
        base: Option<&Arc<Zone>>,
    ) -> Result<Zone, String> {
        let mut received = self.transfer(at, base).await;
        if let (Err(reason), Some(_)) = (&received, base) {
            tracing::info!(zone = %self.apex, primary = %at, reason, "IXFR failed; trying AXFR");
            received = self.transfer(at, None).await;
        }
        let received = received?;
        if received.has_signatures && !self.may_be_signed {
            let apex = &self.apex;
            return Err(format!(
                "it signs the zone, and its signatures are not taken over. Have the nodes sign it (gslbctl dnssec enable \
                 {apex}), or have it sent unsigned"
            ));
        }
        spawn_blocking(|| received.finish()).await.map_err(|error| error.to_string())?
    }

    async fn transfer(
        &self,
        at: SocketAddr,
        base: Option<&Arc<Zone>>,
    ) -> Result<ZoneAssembler, String> {
        let soa = base.and_then(|zone| zone.soa_record());
        let mut query =
            request(0, 0, &self.apex, if soa.is_some() { rtype::IXFR } else { rtype::AXFR });
        if let (Some(soa), Some(authorities)) = (soa, query.get_mut(9)) {
            *authorities = 1;
            put(&mut query, soa);
        }
        let receive = async {
            let (mut connection, mut exchange, first) =
                self.send(at, &query, MESSAGE_TIMEOUT, |response| Ok(response.to_vec())).await?;
            let mut received = ZoneAssembler::new(self.apex.clone(), base.cloned());
            received.add(&first)?;
            while !received.is_done() {
                // Yield after each message, because the API runs on the same threads.
                tokio::task::yield_now().await;
                let message = connection.receive().await?;
                exchange.check(&message, now_s(&self.context))?;
                received.add(&message)?;
            }
            exchange.check_end().map(|()| received)
        };
        let too_long =
            |_| format!("the transfer took more than {} minutes", TRANSFER_TIMEOUT.as_secs() / 60);
        timeout(TRANSFER_TIMEOUT, receive).await.map_err(too_long)?
    }

    /// Sends a request from one source address after another, until `read` accepts the first response. Returns the
    /// result of `read`, with the connection and the exchange for further responses.
    async fn send<T>(
        &self,
        at: SocketAddr,
        request: &[u8],
        idle_timeout: Duration,
        read: impl Fn(&[u8]) -> Result<T, String>,
    ) -> Result<(Connection, Exchange<'_>, T), String> {
        let mut failed = Vec::new();
        for source in self.sources.for_primary(at) {
            let (began, tls) = (Instant::now(), self.tls.as_ref());
            let attempt = async {
                let mut connection =
                    Connection::open(source, at, tls, &self.tls_settings, idle_timeout).await?;
                let mut exchange =
                    Exchange::new(request.to_vec(), self.signer.as_ref(), now_s(&self.context));
                connection.send(&exchange.request).await?;
                let response = connection.receive().await?;
                exchange.check(&response, now_s(&self.context))?;
                Ok::<_, String>((connection, exchange, read(&response)?))
            };
            let result = attempt.await;
            self.sources.record(at, source, result.is_err().then(|| began.elapsed()));
            match result {
                Ok(accepted) => return Ok(accepted),
                Err(reason) => failed.push((reason, source)),
            }
        }
        Err(describe_attempts(failed))
    }
}
