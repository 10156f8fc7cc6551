//! Answers requests for a zone transfer (AXFR, RFC 5936; IXFR, RFC 1995).

use super::messages::Messages;
use crate::context::now_ms;
use crate::zones::refusals::{Cause, Incoming, RequestKind};
use crate::zones::signature::Authenticated;
use crate::zones::{Recipient, Zones};
use gslb_data_path::compile::ZoneCopy;
use gslb_data_path::wire::code::{class, rcode, rtype};
use gslb_data_path::wire::records::Reader;
use gslb_data_path::wire::tsig::Tsig;
use gslb_model::zone::{Records, Soa, is_newer};
use gslb_model::{DnsName, RecordRef, Zone};
use gslb_serve::Protocol;
use gslb_state::State;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::Sender;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout, timeout_at};

/// How long a transfer waits for a free slot while other transfers run.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a transfer waits for the leader to raise the serial after steered answers have changed.
const NEW_SERIAL_TIMEOUT: Duration = Duration::from_secs(3);
/// How long after the last change a node without a leader refuses to send new answers under the old serial.
const RECENT_CHANGE_MS: u64 = 300_000;

/// An unparsed transfer request.
pub(crate) struct Request {
    pub(crate) message: Vec<u8>,
    pub(crate) source: IpAddr,
    pub(crate) protocol: Protocol,
}

/// The parsed contents of a transfer request.
struct TransferQuery {
    apex: DnsName,
    /// The serial that the client has, for an IXFR. `None` for an AXFR.
    since: Option<u32>,
    has_edns: bool,
}

/// The cause, which determines the RCODE of the response, and the reason for the log.
type Refusal = (Cause, String);

pub(crate) async fn answer(
    zones: &Arc<Zones>,
    request: Request,
    running: &Semaphore,
    sender: Sender<Vec<u8>>,
) {
    let message = &request.message;
    let incoming = Incoming { kind: RequestKind::Transfer, message, source: request.source };
    let signed = Tsig::find(message).map(|_| zones.authenticate(incoming)).transpose();
    let signed = match signed {
        Ok(signed) => signed,
        Err(refused) => return drop(sender.send(refused).await),
    };
    let query = TransferQuery::read(message);
    let has_edns = query.as_ref().is_some_and(|query| query.has_edns);
    let mut messages = Messages::new(&zones.context, message, has_edns, signed.as_ref(), &sender);
    let Some(query) = query else {
        zones.note_refusal(incoming, Cause::Malformed);
        return messages.refuse(rcode::FORMERR).await;
    };
    let transfer =
        Transfer { zones, state: zones.context.cluster.state(), request: &request, query };
    if let Err((cause, reason)) = transfer.send(signed.as_ref(), running, &mut messages).await {
        zones.note_refusal_with(incoming, cause, &reason);
        let code = match cause {
            Cause::NoZone => rcode::NOTAUTH,
            Cause::Failed => rcode::SERVFAIL,
            _ => rcode::REFUSED,
        };
        messages.refuse(code).await;
    }
}

impl TransferQuery {
    fn read(message: &[u8]) -> Option<Self> {
        let mut reader = Reader::new(message)?;
        let [1, 0, authorities, additionals] = reader.counts else { return None };
        let question = reader.question().filter(|question| question.class == class::IN)?;
        let since = match (question.rtype, authorities) {
            (rtype::AXFR, 0) => None,
            // An IXFR request has the client's SOA record in its authority section (RFC 1995 3).
            (rtype::IXFR, 1) => {
                let rdata =
                    reader.record().filter(|record| record.rtype == rtype::SOA)?.data().ok()?;
                Some(
                    Soa::from_record(RecordRef {
                        owner: &[0],
                        rtype: rtype::SOA,
                        ttl: 0,
                        rdata: &rdata,
                    })?
                    .serial,
                )
            }
            _ => return None,
        };
        let mut others = (0..additionals).map_while(|_| reader.record());
        Some(Self {
            apex: question.name,
            since,
            has_edns: others.any(|record| record.rtype == rtype::OPT),
        })
    }
}

struct Transfer<'a> {
    zones: &'a Arc<Zones>,
    state: Arc<State>,
    request: &'a Request,
    query: TransferQuery,
}

impl Transfer<'_> {
    async fn send(
        &self,
        signed: Option<&Authenticated>,
        running: &Semaphore,
        messages: &mut Messages<'_>,
    ) -> Result<(), Refusal> {
        let apex = &self.query.apex;
        let recipient = self.authorize(signed)?;
        if let Some(Recipient { secondary, address, .. }) = &recipient {
            self.zones.secondary_requests.lock().note_authorized(secondary, *address);
        }
        let failed = |reason: &str| (Cause::Failed, reason.to_owned());
        let zone = self.state.zone(apex).ok_or_else(|| failed("the zone has no records"))?;
        let serial = self.state.serials.get(apex).copied().unwrap_or_default();
        // Send only the SOA record if the client is up to date or uses UDP. An outdated UDP client then retries over
        // TCP (RFC 1995 2).
        let is_current = self.query.since.is_some_and(|since| !is_newer(serial, since));
        if is_current || self.request.protocol == Protocol::Udp {
            let soa = zone.soa_record().zip(zone.soa_rdata_with_serial(serial));
            let (soa, rdata) = soa.ok_or_else(|| failed("the zone has no SOA record"))?;
            messages.send([RecordRef { rdata: &rdata, ..soa }].into_iter()).await;
            return Ok(());
        }
        let turn = timeout(QUEUE_TIMEOUT, running.acquire()).await;
        let _turn = turn.map_err(|_| failed("too many transfers are running"))?;
        let copy = Arc::new(self.copy(recipient.as_ref()).await.map_err(|reason| failed(&reason))?);
        let serial = copy.serial;
        let before = recipient.as_ref().zip(self.query.since);
        let before = before.and_then(|(recipient, since)| self.zones.sent_copy(recipient, since));
        let soa = [copy.soa.as_ref()];
        let (form, is_complete) = match &before {
            Some(old) => {
                let removed = [old.soa.as_ref()].into_iter().chain(old.missing_in(&copy));
                let new = soa.into_iter().chain(copy.missing_in(old));
                ("IXFR", messages.send(soa.into_iter().chain(removed).chain(new).chain(soa)).await)
            }
            None => ("AXFR", messages.send(soa.into_iter().chain(copy.records()).chain(soa)).await),
        };
        let source = self.request.source;
        if !is_complete {
            tracing::warn!(zone = %apex, %source, form, "a zone transfer was interrupted");
        } else if let Some(recipient) = recipient {
            tracing::info!(zone = %apex, %source, secondary = recipient.secondary, form, serial, "zone transferred");
            self.zones.note_sent(recipient, copy, before);
        }
        Ok(())
    }

    /// Authorizes the request, and returns the configured secondary that sent it. Returns `None` if the client is not a
    /// secondary but its TSIG key may read the zone.
    fn authorize(&self, signed: Option<&Authenticated>) -> Result<Option<Recipient>, Refusal> {
        let (apex, Request { source, protocol, .. }) = (&self.query.apex, self.request);
        if !self.state.has_zone(apex) || self.state.is_catalog(apex) {
            return Err((Cause::NoZone, "there is no such zone".to_owned()));
        }
        let key = signed.map(|signed| &signed.name);
        let all = self.state.secondaries.iter().filter(|(_, secondary)| {
            secondary.has(apex) && secondary.matches_request(key, *source)
        });
        let may_read = signed
            .is_some_and(|auth| auth.key.may.allows_transfer && auth.key.may.zones.contains(apex));
        // A secondary that matches by TSIG key takes precedence over one that matches by address alone.
        match all.min_by_key(|(_, secondary)| secondary.key.is_none()) {
            Some((_, secondary)) if secondary.key.is_none() && may_read => Ok(None),
            Some((name, secondary)) if secondary.needs_tls && *protocol != Protocol::Tls => Err((
                Cause::NeedsTls,
                format!("secondary {name} must use TLS 1.3 with ALPN \"dot\""),
            )),
            Some((name, _)) => Ok(Some(Recipient {
                secondary: name.clone(),
                zone: apex.clone(),
                address: *source,
            })),
            None if may_read => Ok(None),
            None => Err((
                Cause::NotAllowed,
                "no secondary has this zone with this key and address".to_owned(),
            )),
        }
    }

    async fn copy(&self, recipient: Option<&Recipient>) -> Result<ZoneCopy, String> {
        let (zones, apex) = (self.zones.clone(), self.query.apex.clone());
        let secondary = recipient
            .and_then(|recipient| self.state.secondaries.get(&recipient.secondary))
            .cloned();
        let state = match secondary {
            Some(_) => self.state_with_current_serial().await?,
            None => Arc::clone(&self.state),
        };
        let copy = move || {
            let zone = state.zone(&apex).ok_or("the zone has no records")?;
            if let Some(secondary) = secondary {
                return zones.prepared(&state)?.copy(&state, &apex, &secondary);
            }
            // A client that is not a secondary gets only the records that it can update, without steered names or
            // signatures.
            let serial = state.serials.get(&apex).copied().unwrap_or_default();
            let zone = Zone::new(apex, state.records_of_zone(zone));
            ZoneCopy::new(&zone, serial, &Records::default(), None, false)
                .map_err(|error| error.to_string())
        };
        // Copying a large zone is slow, so keep it off the threads that Raft needs.
        spawn_blocking(copy).await.map_err(|error| error.to_string())?
    }

    /// Waits briefly until the zone's serial has been raised for the current steered answers, and returns that state.
    ///
    /// New answers should not be sent under the old serial. If the change were undone immediately, the serial would
    /// never rise, and the secondary would keep the undone answers.
    ///
    /// # Errors
    /// Fails if the leader was lost before it raised the serial for a recent change. The secondary then retries.
    async fn state_with_current_serial(&self) -> Result<Arc<State>, String> {
        let (mut states, deadline) =
            (self.zones.context.cluster.watch(), Instant::now() + NEW_SERIAL_TIMEOUT);
        loop {
            let state = Arc::clone(&states.borrow_and_update());
            let (zones, snapshot, apex) =
                (self.zones.clone(), Arc::clone(&state), self.query.apex.clone());
            let is_behind = move || {
                let known = snapshot.transfer_digests.get(&apex);
                zones.prepared(&snapshot).is_ok_and(|now| now.digest(&apex).as_ref() != known)
            };
            if !spawn_blocking(is_behind).await.unwrap_or_default() {
                return Ok(state);
            }
            // The leader may have raised the serial for a clock correction that this node has not noticed yet.
            self.zones.serving.keys.clock().request_reading();
            if Instant::now() >= deadline
                || !matches!(timeout_at(deadline, states.changed()).await, Ok(Ok(())))
            {
                // The digest also differs if this node has other GeoIP data than the leader, or renews its signatures
                // during a long outage. Waiting would not resolve these differences, so the zone is sent.
                let is_recent = now_ms(&state) - state.time_ms < RECENT_CHANGE_MS;
                if is_recent && self.zones.context.cluster.linearizable().await.is_err() {
                    return Err("the zone has changed, and no leader has raised its serial".into());
                }
                return Ok(state);
            }
        }
    }
}
