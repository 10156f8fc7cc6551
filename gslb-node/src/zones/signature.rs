//! Verifies the TSIG signatures of requests, and signs the responses (RFC 8945 5.2, 5.3).

use super::Zones;
use super::refusals::{Cause, Incoming};
use super::requests::reply;
use crate::context::Context;
use crate::tsig::keys::{Signer, now_s};
use aws_lc_rs::constant_time::verify_slices_are_equal;
use gslb_data_path::wire::code::rcode;
use gslb_data_path::wire::opt::PAYLOAD;
use gslb_data_path::wire::tsig::{Tsig, error};
use gslb_model::DnsName;
use gslb_state::tsig::TsigKey;

/// A request with a valid signature from one of the cluster's TSIG keys.
pub(crate) struct Authenticated {
    pub(crate) name: DnsName,
    pub(crate) key: TsigKey,
    /// The bytes that the signature covers.
    pub(crate) signed: Vec<u8>,
    tsig: Tsig,
    signer: Signer,
    now_s: u64,
}

impl Zones {
    /// Verifies the TSIG signature of a request, and records a failure as a refusal.
    ///
    /// # Errors
    /// Returns the error response to send if the signature is missing or invalid.
    pub(super) fn authenticate(&self, request: Incoming<'_>) -> Result<Authenticated, Vec<u8>> {
        match Authenticated::new(&self.context, request.message) {
            Ok(signed) => {
                let state = self.context.cluster.state();
                let mut requests = self.secondary_requests.lock();
                requests.note_verified(&state.secondaries, &signed.name, request.source);
                Ok(signed)
            }
            Err((cause, answer)) => {
                self.note_refusal(request, cause);
                Err(answer)
            }
        }
    }
}

impl Authenticated {
    /// Verifies the TSIG signature of `message`.
    ///
    /// # Errors
    /// Returns the cause and the error response if the signature is missing or invalid.
    fn new(context: &Context, message: &[u8]) -> Result<Self, (Cause, Vec<u8>)> {
        let now_s = now_s(context);
        let Some(tsig) = Tsig::find(message) else {
            return Err((Cause::Unsigned, reply(message, rcode::REFUSED)));
        };
        if !tsig.is_well_formed {
            return Err((Cause::Malformed, reply(message, rcode::FORMERR)));
        }
        let refused = |code: u16, signer: Option<&Signer>| {
            let mut answer = reply(message, rcode::NOTAUTH);
            let sign = |bytes: &[u8]| signer.map_or_else(Vec::new, |signer| signer.sign(bytes));
            let sign = signer.is_some().then_some(&sign as _);
            tsig.answer(&mut answer, code, now_s, sign, PAYLOAD.into());
            let cause = match code {
                error::BADKEY => Cause::BadKey,
                error::BADSIG => Cause::BadSignature,
                error::BADTIME => Cause::BadTime,
                _ => Cause::Malformed,
            };
            (cause, answer)
        };
        let state = context.cluster.state();
        let name = DnsName::from_wire(&tsig.key).ok();
        let found = name.and_then(|name| Some((state.tsig_keys.get(&name)?.clone(), name)));
        let Some((key, name)) = found else { return Err(refused(error::BADKEY, None)) };
        let has_algorithm =
            |signer: &Signer| signer.algorithm.eq_ignore_ascii_case(&tsig.algorithm);
        let Some(signer) = Signer::for_key(context, &name).ok().filter(has_algorithm) else {
            return Err(refused(error::BADKEY, None));
        };
        if !signer.allows_mac_length(tsig.mac.len()) {
            return Err((Cause::Malformed, reply(message, rcode::FORMERR)));
        }
        match signer.tsig_error(message, &tsig, now_s) {
            error::NONE => {
                let signed = tsig.request_mac_input(message);
                Ok(Self { name, key, signed, tsig, signer, now_s })
            }
            // The response to a request with an invalid MAC must not be signed (RFC 8945 5.2.2).
            error::BADSIG => Err(refused(error::BADSIG, None)),
            code => Err(refused(code, Some(&signer))),
        }
    }

    /// Signs `answer`, and returns the MAC.
    pub(crate) fn sign(&self, answer: &mut Vec<u8>) -> Vec<u8> {
        self.sign_within(answer, usize::MAX).unwrap_or_default()
    }

    /// Like `sign`, but returns `None` if the signed response would be longer than `limit`.
    pub(crate) fn sign_within(&self, answer: &mut Vec<u8>, limit: usize) -> Option<Vec<u8>> {
        let sign = |bytes: &[u8]| self.signer.sign(bytes);
        self.tsig.answer(answer, error::NONE, self.now_s, Some(&sign), limit)
    }

    /// Signs a subsequent message of a multi-message response at time `now_s`. `last` is the MAC of the previous
    /// message.
    pub(crate) fn sign_next(&self, message: &mut Vec<u8>, now_s: u64, last: &[u8]) -> Vec<u8> {
        let sign = |bytes: &[u8]| self.signer.sign(bytes);
        self.tsig.answer_next(message, now_s, &sign, last).unwrap_or_default()
    }
}

impl Signer {
    /// Verifies the signature of a message, with the checks in the order that RFC 8945 5.2 prescribes. Returns the TSIG
    /// error code.
    fn tsig_error(&self, message: &[u8], tsig: &Tsig, now_s: u64) -> u16 {
        let own = self.sign(&tsig.request_mac_input(message));
        let Some(start) = own.get(..tsig.mac.len()) else { return error::BADSIG };
        if verify_slices_are_equal(start, &tsig.mac).is_err() {
            error::BADSIG
        } else if now_s.abs_diff(tsig.time_s) > tsig.fudge_s.into() {
            error::BADTIME
        } else if start.len() < own.len() {
            error::BADTRUNC
        } else {
            error::NONE
        }
    }

    /// Returns whether a MAC may have this length (RFC 8945 5.2.2.1).
    fn allows_mac_length(&self, length: usize) -> bool {
        let full = self.sign(&[]).len();
        (full / 2..=full).contains(&length)
    }
}

impl crate::Fuzzing {
    /// Verifies the HMAC-SHA256 signature of a request and returns the TSIG error code.
    ///
    /// Returns `None` if the TSIG record is missing or malformed.
    pub fn verify_request(message: &[u8], key: &DnsName, secret: &[u8], now_s: u64) -> Option<u16> {
        let algorithm = gslb_state::tsig::TsigAlgorithm::HmacSha256;
        let signer = Signer::from_secret(key.clone(), algorithm, secret);
        let tsig = Tsig::find(message)?;
        (tsig.is_well_formed && signer.allows_mac_length(tsig.mac.len()))
            .then(|| signer.tsig_error(message, &tsig, now_s))
    }
}
