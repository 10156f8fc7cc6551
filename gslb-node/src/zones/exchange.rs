//! A request to another DNS server, and the verification of its responses (RFC 8945 5.4).

use crate::tsig::keys::Signer;
use gslb_data_path::wire::code::rcode;
use gslb_data_path::wire::header::{OPCODE, QR};
use gslb_data_path::wire::tsig::{Tsig, error};
use gslb_identity::crypto::random;

/// Maximum number of unsigned messages between two signed messages (RFC 8945 5.3.1).
const UNSIGNED_MAX: usize = 99;

pub(crate) struct Exchange<'k> {
    pub(crate) request: Vec<u8>,
    signer: Option<&'k Signer>,
    /// The MAC of the last signed response. Until the first response arrives, it is the MAC of the request.
    signature: Vec<u8>,
    is_answered: bool,
    /// The unsigned responses since the last signed response.
    unsigned: Vec<Vec<u8>>,
}

impl<'k> Exchange<'k> {
    /// Assigns a random ID to `request`, and signs it if there is a signer.
    pub(crate) fn new(mut request: Vec<u8>, signer: Option<&'k Signer>, now_s: u64) -> Self {
        // If no random bytes are available, the ID stays 0 and the response is still accepted.
        let _ = random(request.get_mut(..2).unwrap_or_default());
        let signature = signer.and_then(|signer| {
            let sign = |bytes: &[u8]| signer.sign(bytes);
            Tsig::sign_request(&mut request, signer.name.wire(), &signer.algorithm, now_s, &sign)
        });
        let signature = signature.unwrap_or_default();
        Self { request, signer, signature, is_answered: false, unsigned: Vec::new() }
    }

    /// Returns whether `message` is a response to the request, regardless of its RCODE.
    pub(crate) fn is_answer(&self, message: &[u8]) -> bool {
        match (message.first_chunk::<4>(), self.request.first_chunk::<4>()) {
            (Some([id @ .., flags, _]), Some([own_id @ .., own_flags, _])) => {
                id == own_id && flags & (QR | OPCODE) == QR | (own_flags & OPCODE)
            }
            _ => false,
        }
    }

    /// Verifies the next response.
    ///
    /// # Errors
    /// Fails if the response is a refusal, or lacks a valid signature where one is required.
    pub(crate) fn check(&mut self, message: &[u8], now_s: u64) -> Result<(), String> {
        if !self.is_answer(message) {
            return Err("its response does not match the request".to_owned());
        }
        let tsig = Tsig::find(message);
        if let Some(reason) = refusal(message, tsig.as_ref()) {
            return Err(reason);
        }
        let Some(signer) = self.signer else { return Ok(()) };
        let Some(tsig) = tsig else {
            self.unsigned.push(message.to_vec());
            let is_allowed = self.is_answered && self.unsigned.len() <= UNSIGNED_MAX;
            return if is_allowed { Ok(()) } else { Err("its answer is not signed".to_owned()) };
        };
        let signed = match self.is_answered {
            true => tsig.continuation_mac_input(message, &self.signature, &self.unsigned.concat()),
            false => tsig.response_mac_input(message, &self.signature),
        };
        let is_expected_key =
            tsig.is_well_formed && tsig.key.eq_ignore_ascii_case(signer.name.wire());
        if !is_expected_key || !signer.verifies(&signed, &tsig.mac) {
            return Err(format!("its answer is not signed with the key {}", signer.name));
        }
        if now_s.abs_diff(tsig.time_s) > tsig.fudge_s.into() {
            return Err(CLOCK_SKEW_ERROR.to_owned());
        }
        (self.signature, self.is_answered, self.unsigned) = (tsig.mac, true, Vec::new());
        Ok(())
    }

    /// Checks that the last response was signed.
    ///
    /// # Errors
    /// Fails if no signature covers the last response.
    pub(crate) fn check_end(&self) -> Result<(), String> {
        match self.unsigned.is_empty() {
            true => Ok(()),
            false => Err("the end of its answer is not signed".to_owned()),
        }
    }
}

const CLOCK_SKEW_ERROR: &str = "its clock differs too much from those of the nodes (BADTIME)";

fn refusal(message: &[u8], tsig: Option<&Tsig>) -> Option<String> {
    let code = message.get(3).map_or(0, |low| u16::from(low & 0x0f));
    let reason = match (code, tsig.map_or(error::NONE, Tsig::error)) {
        (rcode::NOERROR, error::NONE) => return None,
        (_, error::BADKEY) => "it does not know the key, or has it with another algorithm (BADKEY)",
        (_, error::BADSIG) => "it has the key with another secret (BADSIG)",
        (_, error::BADTIME) => CLOCK_SKEW_ERROR,
        (rcode::REFUSED, _) => {
            "it answers REFUSED: allow transfers for the key, or for the source addresses of all voters"
        }
        (rcode::NOTAUTH, _) => {
            "it answers NOTAUTH: it does not have the zone, or does not allow this"
        }
        (rcode::SERVFAIL, _) => "it answers SERVFAIL: it has not loaded the zone",
        _ => return Some(format!("it answers with the code {code}")),
    };
    Some(reason.to_owned())
}

impl crate::Fuzzing {
    /// Signs `request` with HMAC-SHA256 and verifies the messages that `respond` returns for it.
    pub fn verify_responses(
        request: Vec<u8>,
        key: &gslb_model::DnsName,
        secret: &[u8],
        now_s: u64,
        respond: &dyn Fn(&[u8]) -> Vec<Vec<u8>>,
    ) -> Result<(), String> {
        let algorithm = gslb_state::tsig::TsigAlgorithm::HmacSha256;
        let signer = Signer::from_secret(key.clone(), algorithm, secret);
        let mut exchange = Exchange::new(request, Some(&signer), now_s);
        for message in respond(&exchange.request) {
            exchange.check(&message, now_s)?;
        }
        exchange.check_end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_data_path::wire::header::write_answer;
    use gslb_data_path::wire::records::request;
    use gslb_state::tsig::TsigAlgorithm;

    const NOW_S: u64 = 1_800_000_000;

    fn signer(secret: &[u8]) -> Signer {
        Signer::from_secret("k.".parse().unwrap(), TsigAlgorithm::HmacSha256, secret)
    }

    /// Returns a request and three responses. The middle response is unsigned, and the signature of the last response
    /// covers it.
    fn answered<'k>(own: &'k Signer, theirs: &Signer) -> (Exchange<'k>, [Vec<u8>; 3]) {
        let exchange = Exchange::new(request(0, 0, &own.name, 252), Some(own), NOW_S);
        let tsig = Tsig::find(&exchange.request).unwrap();
        assert!(own.verifies(&tsig.request_mac_input(&exchange.request), &tsig.mac));
        let mut plain = tsig.without(&exchange.request);
        write_answer(&mut plain, 0, 0, [1, 0, 0, 0]);
        let (mut first, mut last) = (plain.clone(), plain.clone());
        let sign = |bytes: &[u8]| theirs.sign(bytes);
        let mac = tsig.answer(&mut first, 0, NOW_S, Some(&sign), usize::MAX).unwrap();
        let with_middle = |bytes: &[u8]| {
            let (before, rest) = bytes.split_at(2 + mac.len());
            theirs.sign(&[before, &plain, rest].concat())
        };
        tsig.answer_next(&mut last, NOW_S, &with_middle, &mac).unwrap();
        (exchange, [first, plain, last])
    }

    #[test]
    fn rfc8945_section_5_3_1_signatures_cover_unsigned_messages() {
        let key = signer(b"secret");
        let (mut exchange, [first, middle, last]) = answered(&key, &key);
        exchange.check(&first, NOW_S).unwrap();
        exchange.check(&middle, NOW_S).unwrap();
        assert!(exchange.check_end().is_err());
        exchange.check(&last, NOW_S).unwrap();
        exchange.check_end().unwrap();
        let unsigned = (0..100).map(|_| exchange.check(&middle, NOW_S));
        assert_eq!(unsigned.take_while(Result::is_ok).count(), 99);

        let (mut exchange, [first, _, last]) = answered(&key, &key);
        exchange.check(&first, NOW_S).unwrap();
        assert!(exchange.check(&last, NOW_S).unwrap_err().contains("not signed with the key"));
    }

    #[test]
    fn rfc8945_section_5_4_wrong_key_or_time_is_rejected() {
        let (key, other) = (signer(b"secret"), signer(b"other"));
        for (theirs, message, now_s, reason) in [
            (&other, 0, NOW_S, "not signed with the key k."),
            (&key, 1, NOW_S, "is not signed"),
            (&key, 0, NOW_S + 301, "BADTIME"),
        ] {
            let (mut exchange, answers) = answered(&key, theirs);
            let error = exchange.check(&answers[message], now_s).unwrap_err();
            assert!(error.contains(reason), "{error}");
        }
    }
}
