//! Dynamic updates (RFC 2136).
//!
//! ```text
//! message -> signature -> read -> permissions of the key -> names_in_use -> Raft -> signed response
//!        `-> forward, on an observer -> a member
//! ```

pub(crate) mod forward;
mod names_in_use;
mod read;

use super::Zones;
use super::refusals::{Cause, Incoming, RequestKind};
use super::requests::reply;
use super::signature::Authenticated;
use gslb_consensus::raft::Origin;
use gslb_data_path::wire::code::{option, rcode};
use gslb_data_path::wire::edns::Edns;
use gslb_data_path::wire::header::{LENGTH, TC};
use gslb_data_path::wire::opt::{OptReply, PAYLOAD};
use gslb_data_path::wire::tsig::Tsig;
use gslb_model::digest::sha256;
use gslb_state::records::{Edit, UpdateRcode};
use gslb_state::tsig::KEY_ACTOR;
use gslb_state::{Caller, Command, Reply, Revision};
use read::{edns_of, read};
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::time::timeout;

/// How long a response waits for this node to serve the update. The update is committed even if the wait times out.
const SERVE_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum length of the reason in a response, in bytes, so that the response fits into 512 bytes with names of typical
/// length.
const REASON_MAX: usize = 200;

#[derive(Serialize, Deserialize)]
pub(crate) struct UpdateOutcome {
    pub(crate) answer: Vec<u8>,
    /// The revision at which the update was applied. `None` if it was refused.
    pub(crate) revision: Option<Revision>,
}

/// The RCODE of the response, and a human-readable reason.
#[derive(Debug)]
pub(crate) struct Refusal {
    pub(crate) code: u16,
    pub(crate) reason: String,
}

pub(crate) async fn answer(zones: &Zones, message: &[u8], source: SocketAddr) -> Vec<u8> {
    let UpdateOutcome { answer, revision } = process(zones, message, source.ip()).await;
    // Wait until the update is served. Clients such as Terraform query their records immediately, and treat missing
    // records as deleted.
    if let Some(revision) = revision {
        let mut served = zones.context.served.clone();
        let _ = timeout(SERVE_TIMEOUT, served.wait_for(|served| *served >= revision)).await;
    }
    answer
}

pub(crate) async fn process(zones: &Zones, message: &[u8], source: IpAddr) -> UpdateOutcome {
    let context = &*zones.context;
    let request = Incoming { kind: RequestKind::Update, message, source: source.to_canonical() };
    let refused = |answer| UpdateOutcome { answer, revision: None };
    let Ok(edns) = edns_of(message) else {
        zones.note_refusal(request, Cause::Malformed);
        return refused(format_error_response(message));
    };
    if Tsig::find(message).is_none() {
        zones.note_refusal(request, Cause::Unsigned);
        return refused(reply_with(message, edns, rcode::REFUSED, Cause::Unsigned.description()));
    }
    if context.cluster.is_observer() {
        return forward::to_member(zones, request).await;
    }
    let authenticated = match zones.authenticate(request) {
        Ok(authenticated) => authenticated,
        Err(answer) => return refused(answer),
    };
    let done = match edns {
        Some(edns) if edns.version > 0 => Err(Refusal::new(rcode::BADVERS, "only EDNS 0 is known")),
        _ => commit(zones, &authenticated, message, source).await,
    };
    let mut answer = match &done {
        Ok(_) => reply_with(message, edns, rcode::NOERROR, ""),
        Err(Refusal { code, reason }) => {
            zones.note_refusal_with(request, Cause::from_rcode(*code), reason);
            reply_with(message, edns, *code, reason)
        }
    };
    authenticated.sign(&mut answer);
    UpdateOutcome { answer, revision: done.ok() }
}

/// Checks the permissions of the key and the names in use, and commits the update in `message`.
async fn commit(
    zones: &Zones,
    authenticated: &Authenticated,
    message: &[u8],
    source: IpAddr,
) -> Result<Revision, Refusal> {
    let context = &zones.context;
    let (name, may) = (&authenticated.name, &authenticated.key.may);
    let mut update = read(message, &context.cluster.state().config)?;
    // The TSIG key must be allowed for the zone even if the update has no edits, because prerequisites alone would
    // reveal the zone's contents.
    let forbidden = if may.zones.contains(&update.zone) {
        let is_allowed = |edit: &&Edit| may.permits(&update.zone, edit.name(), edit.rtype());
        update.edits.iter().find(|edit| !is_allowed(edit)).map(Edit::name)
    } else {
        Some(&update.zone)
    };
    if let Some(forbidden) = forbidden {
        let reason = format!("the key may not change this at {forbidden}: it is for {may}");
        return Err(Refusal::new(rcode::REFUSED, reason));
    }
    names_in_use::check(zones, &update).await?;
    update.reason = format!("DNS update with key {name}");
    // Derive the client ID from the message, so that a retransmission is applied only once, whichever node receives it.
    let digest = sha256(&authenticated.signed);
    let client = digest.first_chunk().map_or(0, |half| u128::from_be_bytes(*half));
    let caller = Caller { from: source.to_string(), ..Caller::default() };
    let origin = Origin { client, caller, ..Origin::new(format!("{KEY_ACTOR}{name}")) };
    match context.cluster.propose(Command::UpdateRecords(update), origin).await {
        Ok(Reply::Done { revision, .. }) => Ok(revision),
        Ok(Reply::Refused { message, .. }) => {
            Err(Refusal::new(rcode_for_refusal(&message), message))
        }
        Err(error) => Err(Refusal::new(rcode::SERVFAIL, error.to_string())),
    }
}

impl Refusal {
    pub(crate) fn new(code: u16, reason: impl Into<String>) -> Self {
        Self { code, reason: reason.into() }
    }
}

/// Returns the RCODE (RFC 2136 2.2) that is named at the start of a refusal message. Returns REFUSED if the message
/// names no RCODE.
fn rcode_for_refusal(message: &str) -> u16 {
    match UpdateRcode::from_refusal(message) {
        Some(UpdateRcode::NxDomain) => rcode::NXDOMAIN,
        Some(UpdateRcode::YxDomain) => rcode::YXDOMAIN,
        Some(UpdateRcode::YxRrset) => rcode::YXRRSET,
        Some(UpdateRcode::NxRrset) => rcode::NXRRSET,
        Some(UpdateRcode::NotZone) => rcode::NOTZONE,
        None => rcode::REFUSED,
    }
}

/// Builds the FORMERR response to a malformed message. Sets TC for a long message, which may have been truncated by the
/// receive buffer, so that the client retries over TCP.
fn format_error_response(message: &[u8]) -> Vec<u8> {
    let mut answer = reply(message, rcode::FORMERR);
    if let Some(flags) = answer.get_mut(2).filter(|_| message.len() > PAYLOAD.into()) {
        *flags |= TC;
    }
    answer
}

/// Builds the unsigned response. If the request had an OPT record, the response includes the reason as an Extended DNS
/// Error (RFC 8914).
fn reply_with(message: &[u8], edns: Option<Edns>, code: u16, reason: &str) -> Vec<u8> {
    const OTHER: u16 = 0;
    const PROHIBITED: u16 = 18;
    let mut answer = reply(message, code);
    let (Some(edns), mut opt) = (edns, [0; 11]) else { return answer };
    OptReply { dnssec_ok: edns.dnssec_ok, ..OptReply::bare(code) }.write(&mut opt);
    let reason = reason.get(..reason.floor_char_boundary(REASON_MAX)).unwrap_or_default();
    let mut options = Vec::new();
    if !reason.is_empty() {
        let error = if code == rcode::REFUSED { PROHIBITED } else { OTHER };
        options
            .extend([option::EDE, 2 + reason.len() as u16, error].map(u16::to_be_bytes).concat());
        options.extend(reason.as_bytes());
    }
    let [head @ .., _, _] = opt;
    answer.extend([&head[..], &(options.len() as u16).to_be_bytes(), &options].concat());
    if let Some(additionals) = answer.get_mut(LENGTH - 1) {
        *additionals = 1;
    }
    answer
}
