//! TSIG records, which authenticate a message with a shared secret (RFC 8945).

use super::code::{class, rtype};
use super::header::LENGTH;
use super::name;

/// TSIG error codes (RFC 8945 5.2).
pub mod error {
    pub const NONE: u16 = 0;
    pub const BADSIG: u16 = 16;
    pub const BADKEY: u16 = 17;
    pub const BADTIME: u16 = 18;
    /// The MAC was truncated too much.
    pub const BADTRUNC: u16 = 22;
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tsig {
    /// The key name in wire format, in its original case.
    pub key: Vec<u8>,
    /// The algorithm name in wire format.
    pub algorithm: Vec<u8>,
    /// The signing time, in seconds since the Unix epoch.
    pub time_s: u64,
    /// The permitted difference between the signing time and the receiver's clock, in seconds.
    pub fudge_s: u16,
    pub mac: Vec<u8>,
    original_id: [u8; 2],
    error: u16,
    other: Vec<u8>,
    /// Whether the record is well-formed and is the last record of the message, as RFC 8945 5.1 requires.
    pub is_well_formed: bool,
    /// Offset of the record in the message.
    start: usize,
}

/// The clock skew that signed requests permit, in seconds (RFC 8945 10).
const FUDGE_S: u16 = 300;

/// A function that computes the MAC of some bytes with a key's secret.
pub type Sign<'a> = &'a dyn Fn(&[u8]) -> Vec<u8>;

impl Tsig {
    /// Returns the TSIG record of a message, if it has one.
    pub fn find(message: &[u8]) -> Option<Self> {
        let (counts, _) = message.get(4..LENGTH)?.as_chunks::<2>();
        let [questions, others @ ..] = counts else { return None };
        let mut rest = message.get(LENGTH..)?;
        for _ in 0..u16::from_be_bytes(*questions) {
            rest = rest.get(name::encoded_length(rest)? + 4..)?;
        }
        let records: usize =
            others.iter().map(|count| usize::from(u16::from_be_bytes(*count))).sum();
        for after in (0..records).rev() {
            let (_, record) = rest.split_at_checked(name::encoded_length(rest)?)?;
            let (head, data) = record.split_first_chunk::<10>()?;
            let [t0, t1, .., l0, l1] = *head;
            let length = usize::from(u16::from_be_bytes([l0, l1]));
            let (data, next) = data.split_at_checked(length)?;
            if u16::from_be_bytes([t0, t1]) == rtype::TSIG {
                let start = message.len() - rest.len();
                let key = name::uncompressed(message, start)?;
                let read = Self::read(data);
                let is_last = after == 0 && next.is_empty() && others.last() != Some(&[0, 0]);
                // The class must be ANY and the TTL must be 0 (RFC 8945 4.2).
                let is_plain = matches!(head, [_, _, 0, 255, 0, 0, 0, 0, _, _]);
                let is_well_formed = read.is_some() && is_last && is_plain;
                return Some(Self { key, is_well_formed, start, ..read.unwrap_or_default() });
            }
            rest = next;
        }
        None
    }

    fn read(data: &[u8]) -> Option<Self> {
        let (length, _) = name::length_at_start(data)?;
        let (algorithm, rest) = data.split_at_checked(length)?;
        let ([t0, t1, t2, t3, t4, t5], rest) = rest.split_first_chunk::<6>()?;
        let (fudge, rest) = rest.split_first_chunk()?;
        let (size, rest) = rest.split_first_chunk()?;
        let (mac, rest) = rest.split_at_checked(u16::from_be_bytes(*size).into())?;
        let (original_id, rest) = rest.split_first_chunk()?;
        let (error, rest) = rest.split_first_chunk()?;
        let (length, other) = rest.split_first_chunk()?;
        (usize::from(u16::from_be_bytes(*length)) == other.len()).then(|| Self {
            algorithm: algorithm.into(),
            time_s: u64::from_be_bytes([0, 0, *t0, *t1, *t2, *t3, *t4, *t5]),
            fudge_s: u16::from_be_bytes(*fudge),
            mac: mac.into(),
            original_id: *original_id,
            error: u16::from_be_bytes(*error),
            other: other.into(),
            ..Self::default()
        })
    }

    /// Returns the data that a request's MAC covers: the message without the TSIG record, and the TSIG variables (RFC
    /// 8945 4.3.3).
    pub fn request_mac_input(&self, message: &[u8]) -> Vec<u8> {
        let mut bytes = self.without(message);
        if let Some([i0, i1]) = bytes.first_chunk_mut() {
            [*i0, *i1] = self.original_id;
        }
        bytes.extend(self.variables());
        bytes
    }

    /// Signs a request and returns its MAC.
    pub fn sign_request(
        message: &mut Vec<u8>,
        key: &[u8],
        algorithm: &[u8],
        now_s: u64,
        sign: Sign<'_>,
    ) -> Option<Vec<u8>> {
        let (key, algorithm) = (key.to_vec(), algorithm.to_vec());
        let mut tsig = Self { key, algorithm, time_s: now_s, fudge_s: FUDGE_S, ..Self::default() };
        tsig.mac = sign(&[&message[..], &tsig.variables()].concat());
        tsig.append(message, usize::MAX)
    }

    /// Returns the data that a response's MAC covers. `request` is the MAC of the request (RFC 8945 4.3.1).
    pub fn response_mac_input(&self, message: &[u8], request: &[u8]) -> Vec<u8> {
        [with_length(request), self.request_mac_input(message)].concat()
    }

    /// Returns the data that the MAC of a subsequent response message covers. `between` holds the unsigned messages
    /// since the `last` MAC (RFC 8945 5.3.1).
    pub fn continuation_mac_input(&self, message: &[u8], last: &[u8], between: &[u8]) -> Vec<u8> {
        [&with_length(last), between, &self.without(message), &self.times()].concat()
    }

    /// Returns the TSIG error code that the peer reported.
    pub fn error(&self) -> u16 {
        self.error
    }

    /// Returns the message without this TSIG record.
    pub fn without(&self, message: &[u8]) -> Vec<u8> {
        let mut bytes = message.get(..self.start).unwrap_or_default().to_vec();
        if let Some([.., high, low]) = bytes.first_chunk_mut::<LENGTH>() {
            [*high, *low] = u16::from_be_bytes([*high, *low]).wrapping_sub(1).to_be_bytes();
        }
        bytes
    }

    fn times(&self) -> Vec<u8> {
        let [_, _, time @ ..] = self.time_s.to_be_bytes();
        [&time[..], &self.fudge_s.to_be_bytes()].concat()
    }

    fn end(&self) -> Vec<u8> {
        let length = self.other.len() as u16;
        [&self.error.to_be_bytes()[..], &length.to_be_bytes(), &self.other].concat()
    }

    fn variables(&self) -> Vec<u8> {
        let head = [&class::ANY.to_be_bytes()[..], &[0; 4]].concat();
        let names = [self.key.to_ascii_lowercase(), head, self.algorithm.to_ascii_lowercase()];
        [names.concat(), self.times(), self.end()].concat()
    }

    /// Appends a TSIG record to the response `answer`, and returns the MAC. `self` is the TSIG record of the request.
    /// Without `sign`, the appended record is unsigned and only reports the error (RFC 8945 5.3).
    ///
    /// If the response would exceed `limit` bytes, the record is omitted and `None` is returned.
    pub fn answer(
        &self,
        answer: &mut Vec<u8>,
        error: u16,
        now_s: u64,
        sign: Option<Sign<'_>>,
        limit: usize,
    ) -> Option<Vec<u8>> {
        let mut tsig = Self { error, other: Vec::new(), ..self.clone() };
        if error == error::BADTIME {
            // Keep the request's time, and put the server's time in the Other Data field (RFC 8945 5.2.3).
            let [_, _, now @ ..] = now_s.to_be_bytes();
            tsig.other = now.into();
        } else if sign.is_some() {
            tsig.time_s = now_s;
        }
        tsig.mac = sign.map_or_else(Vec::new, |sign| {
            sign(&[&with_length(&self.mac), &answer[..], &tsig.variables()].concat())
        });
        tsig.append(answer, limit)
    }

    /// Signs a subsequent message of a multi-message response. `last` is the MAC of the previous message (RFC 8945
    /// 5.3.1).
    pub fn answer_next(
        &self,
        message: &mut Vec<u8>,
        now_s: u64,
        sign: Sign<'_>,
        last: &[u8],
    ) -> Option<Vec<u8>> {
        let mut tsig = Self { time_s: now_s, other: Vec::new(), ..self.clone() };
        tsig.mac = sign(&[&with_length(last), &message[..], &tsig.times()].concat());
        tsig.append(message, usize::MAX)
    }

    fn append(self, answer: &mut Vec<u8>, limit: usize) -> Option<Vec<u8>> {
        let original_id: [u8; 2] = *answer.first_chunk()?;
        let mac = with_length(&self.mac);
        let data = [&self.algorithm, &self.times(), &mac, &original_id[..], &self.end()].concat();
        if answer.len() + self.key.len() + 10 + data.len() > limit {
            return None;
        }
        let [.., high, low] = answer.first_chunk_mut::<LENGTH>()?;
        [*high, *low] = (u16::from_be_bytes([*high, *low]) + 1).to_be_bytes();
        answer.extend(&self.key);
        answer.extend(rtype::TSIG.to_be_bytes());
        answer.extend(class::ANY.to_be_bytes());
        answer.extend([0; 4]);
        answer.extend(with_length(&data));
        Some(self.mac)
    }
}

/// Returns `bytes` with a two-byte length prefix.
fn with_length(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u16).to_be_bytes()[..], bytes].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proptest::sample::Index;
    use proptest::test_runner::RngSeed;

    /// Returns a fake MAC that depends on every byte.
    fn sign(bytes: &[u8]) -> Vec<u8> {
        name::hash(bytes, 7).to_be_bytes().into()
    }

    fn request() -> Vec<u8> {
        let head = [&[0xab, 0xcd, 0x28, 0, 0, 1][..], &[0; 6], b"\x01a\0\0\x06\0\x01"].concat();
        let tsig = Tsig {
            key: b"\x03Key\0".into(),
            algorithm: b"\x0bhmac-sha256\0".into(),
            time_s: 1_000,
            fudge_s: 300,
            ..Tsig::default()
        };
        let mut message = head;
        // Sign the request by reusing the function that signs responses. That function puts the request MAC, which is
        // empty here, and its two-byte length before the signed data. Skipping those two bytes gives a valid request
        // signature.
        let signed = |bytes: &[u8]| sign(&bytes[2..]);
        tsig.answer(&mut message, 0, 1_000, Some(&signed), 512).unwrap();
        message
    }

    #[test]
    fn signed_request_verifies_and_response_is_signed() {
        let request = request();
        let tsig = Tsig::find(&request).unwrap();
        assert!(tsig.is_well_formed);
        assert_eq!(sign(&tsig.request_mac_input(&request)), tsig.mac);
        let mut changed = request.clone();
        changed[13] ^= 1;
        assert_ne!(sign(&tsig.request_mac_input(&changed)), tsig.mac);
        let mut answer = request[..19].to_vec();
        answer[11] = 0;
        tsig.answer(&mut answer, error::BADTIME, 9_000, Some(&sign), 512).unwrap();
        let parsed = Tsig::find(&answer).unwrap();
        assert_eq!(
            (parsed.time_s, parsed.error, &parsed.other[..]),
            (1_000, 18, &[0, 0, 0, 0, 35, 40][..])
        );
        assert_eq!(parsed.mac.len(), 8);
        let mut answer = request[..19].to_vec();
        assert_eq!(tsig.answer(&mut answer, error::BADKEY, 0, None, 60), None);
        assert_eq!(answer.len(), 19);
    }

    #[test]
    fn truncated_or_misplaced_tsig_is_malformed() {
        let request = request();
        let mut two = request.clone();
        two[11] = 2;
        two.extend([0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 0]);
        assert!(!Tsig::find(&two).unwrap().is_well_formed);
        let mut longer = request.clone();
        longer.push(0);
        assert!(!Tsig::find(&longer).unwrap().is_well_formed);
        // Parsing must terminate for a name that points to itself.
        let at = 19;
        let mut endless = [&request[..at], &[0xc0, at as u8], &request[at + 5..]].concat();
        assert_eq!(Tsig::find(&endless), None);
        endless.truncate(at + 1);
        assert_eq!(Tsig::find(&endless), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2_000, rng_seed: RngSeed::Fixed(8_945), ..ProptestConfig::default() })]

        #[test]
        fn tampering_is_detected_except_id_and_case(
            changes in prop::collection::vec(any::<(Index, u8)>(), 1..3),
            cut in prop::option::weighted(0.2, any::<Index>()),
        ) {
            let (request, mut message) = (request(), request());
            for (at, byte) in changes {
                *at.get_mut(&mut message) = byte;
            }
            message.truncate(cut.map_or(usize::MAX, |at| at.index(message.len())));
            if Tsig::find(&message).is_some_and(|tsig| tsig.is_well_formed && sign(&tsig.request_mac_input(&message)) == tsig.mac) {
                prop_assert!(message[2..].eq_ignore_ascii_case(&request[2..]), "{message:?}");
            }
        }
    }
}
