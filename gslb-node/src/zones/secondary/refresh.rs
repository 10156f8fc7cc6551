//! Queries the primaries of a zone for their serials, and transfers the zone from a primary with a newer serial (RFC
//! 1034 4.3.5).

use super::connection::Connection;
use super::received::{ZoneAssembler, answers};
use crate::context::Context;
use crate::probe::TlsSettings;
use crate::tsig::keys::{Signer, now_s};
use crate::zones::exchange::Exchange;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use gslb_data_path::wire::code::rtype;
use gslb_data_path::wire::header::AA;
use gslb_data_path::wire::records::{put, request};
use gslb_model::zone::{Primaries, Soa, is_newer};
use gslb_model::{DnsName, Zone};
use gslb_state::State;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Maximum duration of one transfer, regardless of its size.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1_800);
/// How long to wait for the other primaries once one has confirmed the serial. A primary that is down must not delay
/// every zone.
const OTHER_PRIMARIES_TIMEOUT: Duration = Duration::from_secs(1);

struct Refresh<'a> {
    context: &'a Context,
    apex: &'a DnsName,
    primaries: Primaries,
    signer: Option<Signer>,
    tls: &'a TlsSettings,
    /// Whether the primary may send a signed zone. That is allowed if the cluster signs the zone itself, or if the zone
    /// is a catalog.
    may_be_signed: bool,
}

/// A failed refresh.
pub(super) struct Failure {
    pub(super) reason: String,
    /// Whether a primary has answered with a serial of the zone.
    pub(super) has_answered: bool,
}

/// Returns the new zone from a primary, or `None` if the served or held version in `state` is current. With
/// `expects_change`, as after a NOTIFY, waits for every primary.
///
/// # Errors
/// Returns the reasons if no primary confirmed the serial, or if a newer zone could not be transferred.
pub(super) async fn refresh(
    context: &Context,
    state: &State,
    apex: &DnsName,
    expects_change: bool,
    tls: &TlsSettings,
) -> Result<Option<Zone>, Failure> {
    let (Some(primaries), Some(known)) = (state.primaries(apex), state.secondary_zones.get(apex))
    else {
        return Ok(None);
    };
    let signer = primaries.key.as_ref().map(|key| Signer::for_key(context, key)).transpose();
    let signer = signer.map_err(|reason| Failure { reason, has_answered: false })?;
    let may_be_signed = primaries.is_catalog || state.dnssec.contains_key(apex);
    let refresh = &Refresh { context, apex, primaries, signer, tls, may_be_signed };
    let base = known.last_received().filter(|_| !known.needs_full_transfer);
    let [own, served] = [base, known.zone.as_ref()].map(|zone| Some(zone?.soa()?.serial));
    let query_serial = |at: &SocketAddr| {
        let at = *at;
        async move { (at, refresh.serial(at).await) }
    };
    let mut unanswered = refresh.primaries.addresses.clone();
    let mut queries: FuturesUnordered<_> = unanswered.iter().map(query_serial).collect();
    let (mut is_confirmed, mut is_behind, mut failures) = (false, false, Vec::new());
    let (mut has_answered, mut rolled_back) = (false, None);
    loop {
        let time_limit = if is_confirmed && !is_behind && !expects_change {
            OTHER_PRIMARIES_TIMEOUT
        } else {
            TRANSFER_TIMEOUT
        };
        let Ok(Some((at, serial))) = timeout(time_limit, queries.next()).await else { break };
        unanswered.retain(|other| *other != at);
        has_answered |= serial.is_ok();
        let reason = match (serial, own) {
            (Err(reason), _) => reason,
            (Ok(theirs), Some(own)) if theirs == own => {
                is_confirmed = true;
                continue;
            }
            (Ok(theirs), Some(own)) if !is_newer(theirs, own) => {
                if served.is_some_and(|served| theirs == served || is_newer(theirs, served)) {
                    rolled_back = Some(at);
                }
                format!(
                    "its serial {theirs} is older than {own}: raise it, or run gslbctl zone retransfer {apex}"
                )
            }
            (Ok(_), _) => match refresh.fetch_zone(at, base).await {
                Ok(zone) => return Ok(Some(zone)),
                Err(reason) => {
                    is_behind = true;
                    // Query the remaining primaries again, because their earlier queries may have timed out during the
                    // transfer.
                    queries = unanswered.iter().map(query_serial).collect();
                    reason
                }
            },
        };
        failures.push(format!("{at}: {reason}"));
    }
    failures.sort();
    let failure = |reason| Failure { reason, has_answered };
    match rolled_back {
        _ if is_confirmed && !is_behind => Ok(None),
        // No primary has the held version any more, and this one has returned to a version that may be served.
        Some(at) if !is_behind => refresh.fetch_zone(at, None).await.map(Some).map_err(failure),
        _ => Err(failure(failures.join("; "))),
    }
}

impl Refresh<'_> {
    async fn send_request(
        &self,
        at: SocketAddr,
        request: Vec<u8>,
    ) -> Result<(Connection, Exchange<'_>), String> {
        let mut connection = Connection::open(at, self.primaries.tls.as_ref(), self.tls).await?;
        let exchange = Exchange::new(request, self.signer.as_ref(), now_s(self.context));
        connection.send(&exchange.request).await?;
        Ok((connection, exchange))
    }

    async fn serial(&self, at: SocketAddr) -> Result<u32, String> {
        let (mut connection, mut exchange) =
            self.send_request(at, request(0, 0, self.apex, rtype::SOA)).await?;
        let answer = connection.receive().await?;
        exchange.check(&answer, now_s(self.context))?;
        let is_authoritative = answer.get(2).is_some_and(|flags| flags & AA != 0);
        let records = answers(&answer)?;
        let soa =
            records.iter().find(|record| record.rtype == rtype::SOA && record.owner == *self.apex);
        let soa =
            soa.filter(|_| is_authoritative).and_then(|record| Soa::from_record(record.as_ref()));
        Ok(soa.ok_or("it is not authoritative for the zone")?.serial)
    }

    /// Fetches the zone by IXFR from `base`, and falls back to AXFR (RFC 1995 2).
    async fn fetch_zone(&self, at: SocketAddr, base: Option<&Arc<Zone>>) -> Result<Zone, String> {
        let mut received = self.transfer(at, base).await;
        if let (Err(reason), Some(_)) = (&received, base) {
            tracing::info!(zone = %self.apex, primary = %at, reason, "IXFR failed; trying AXFR");
            received = self.transfer(at, None).await;
        }
        let received = received?;
        if received.has_signatures && !self.may_be_signed {
            let apex = self.apex;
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
            request(0, 0, self.apex, if soa.is_some() { rtype::IXFR } else { rtype::AXFR });
        if let (Some(soa), Some(authorities)) = (soa, query.get_mut(9)) {
            *authorities = 1;
            put(&mut query, soa);
        }
        let receive = async {
            let (mut connection, mut exchange) = self.send_request(at, query).await?;
            let mut received = ZoneAssembler::new(self.apex.clone(), base.cloned());
            while !received.is_done() {
                let message = connection.receive().await?;
                exchange.check(&message, now_s(self.context))?;
                received.add(&message)?;
                // Yield after each message, because the API runs on the same threads.
                tokio::task::yield_now().await;
            }
            exchange.check_end().map(|()| received)
        };
        let too_long =
            |_| format!("the transfer took more than {} minutes", TRANSFER_TIMEOUT.as_secs() / 60);
        timeout(TRANSFER_TIMEOUT, receive).await.map_err(too_long)?
    }
}
