//! The log entry that wraps a command with its sender, timestamp and sequence number.

use super::codec::{UnknownFormat, append};
use crate::{Caller, Proposal};
use serde::{Deserialize, Serialize};

const FORMAT: u8 = 2;
/// The previous entry format, whose header lacks the caller's authentication method.
const FORMAT_1: u8 = 1;
/// The version number of command bodies. All commands use the same version.
const BODY_VERSION: u16 = 1;

/// A command with its sender, the leader's timestamp and a unique sequence number.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Envelope {
    /// The sender's session ID. A retry uses the same ID, so that the command is not applied twice.
    pub client: u128,
    /// Sequence number that increases with each command of a sender.
    pub seq: u64,
    pub actor: String,
    /// The caller's authentication method and source address. `None` for log entries of format 1, which do not record
    /// them.
    pub caller: Option<Caller>,
    /// The leader's clock, in ms since 1970. The largest value seen becomes the cluster time.
    pub stamp_ms: u64,
    pub proposal: Proposal,
}

#[derive(Serialize, Deserialize)]
struct Header {
    client: u128,
    seq: u64,
    actor: String,
    stamp_ms: u64,
}

/// The header of entry format 2: the header of format 1, followed by the caller.
type CallerHeader = (Header, Caller);

impl Envelope {
    /// Encodes the log entry as format, kind, version, header and body.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![if self.caller.is_some() { FORMAT } else { FORMAT_1 }];
        bytes.extend(self.proposal.kind().to_le_bytes());
        bytes.extend(BODY_VERSION.to_le_bytes());
        let header = Header {
            client: self.client,
            seq: self.seq,
            actor: self.actor.clone(),
            stamp_ms: self.stamp_ms,
        };
        let header = match &self.caller {
            Some(caller) => append(&(header, caller), Vec::new()),
            None => append(&header, Vec::new()),
        };
        bytes.extend(u32::try_from(header.len()).unwrap_or(u32::MAX).to_le_bytes());
        bytes.extend(header);
        // Append the body in place to avoid copying a large configuration.
        self.proposal.append_to(bytes)
    }

    /// Decodes an entry written by [`Envelope::encode`].
    ///
    /// # Errors
    /// Fails if the format, kind or version is unknown, or if the bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, UnknownFormat> {
        let unknown = |message: String| UnknownFormat { message };
        let short = || unknown("a log entry ends early".to_owned());
        let (format, rest) = bytes.split_first().ok_or_else(short)?;
        if !(FORMAT_1..=FORMAT).contains(format) {
            let message =
                format!("a log entry has format {format}, known are {FORMAT_1} to {FORMAT}");
            return Err(unknown(message));
        }
        let (kind, rest) = rest.split_first_chunk::<2>().ok_or_else(short)?;
        let (version, rest) = rest.split_first_chunk::<2>().ok_or_else(short)?;
        let (length, rest) = rest.split_first_chunk::<4>().ok_or_else(short)?;
        let (kind, version) = (u16::from_le_bytes(*kind), u16::from_le_bytes(*version));
        if version != BODY_VERSION {
            return Err(unknown(format!("a command of kind {kind} has version {version}")));
        }
        let (header, body) =
            rest.split_at_checked(u32::from_le_bytes(*length) as usize).ok_or_else(short)?;
        let broken = |e: postcard::Error| unknown(format!("a log entry's header: {e}"));
        let (header, caller) = if *format == FORMAT_1 {
            (postcard::from_bytes::<Header>(header).map_err(broken)?, None)
        } else {
            let (header, caller) = postcard::from_bytes::<CallerHeader>(header).map_err(broken)?;
            (header, Some(caller))
        };
        Ok(Self {
            client: header.client,
            seq: header.seq,
            actor: header.actor,
            caller,
            stamp_ms: header.stamp_ms,
            proposal: Proposal::read(kind, body)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::weigh;
    use crate::{LastChange, Proof, Revision};

    fn sample() -> Envelope {
        let (actor, proposal) = ("ann".to_owned(), weigh("fra", 7).into());
        Envelope { client: 1, seq: 2, actor, caller: None, stamp_ms: 300, proposal }
    }

    #[test]
    fn the_bytes_of_format_1_are_golden() {
        let golden = [
            1, 2, 0, 1, 0, 8, 0, 0, 0, 1, 2, 3, b'a', b'n', b'n', 0xac, 2, 3, b'f', b'r', b'a', 0,
            1, 7, 0,
        ];
        assert_eq!(sample().encode(), golden);
        assert_eq!(Envelope::decode(&golden), Ok(sample()));
    }

    #[test]
    fn conditions_match_golden_bytes_and_cannot_repeat() {
        let mut envelope = sample();
        envelope.proposal.expect = Some(LastChange::At(Revision { history: 1, index: 300 }));
        let header = [8, 0, 0, 0, 1, 2, 3, b'a', b'n', b'n', 0xac, 2];
        let set = [2, 0, 3, b'f', b'r', b'a', 0, 1, 7, 0];
        let compared = [&[1, 1, 0xac, 2], &set[..]].concat();
        let golden = [&[1, 11, 0, 1, 0], &header[..], &compared].concat();
        assert_eq!(envelope.encode(), golden);
        assert_eq!(Envelope::decode(&golden), Ok(envelope.clone()));
        envelope.proposal.override_safety = Some("x".to_owned());
        let both = [&[1, b'x', 11, 0], &compared[..]].concat();
        let golden = [&[1, 82, 0, 1, 0], &header[..], &both].concat();
        assert_eq!(envelope.encode(), golden);
        assert_eq!(Envelope::decode(&golden), Ok(envelope));
        for twice in
            [(11, [&[0, 11, 0], &compared[..]].concat()), (82, [&[0, 82, 0], &both[..]].concat())]
        {
            let bytes = [&[1, twice.0, 0, 1, 0], &header[..], &twice.1].concat();
            assert!(Envelope::decode(&bytes).is_err());
        }
    }

    #[test]
    fn the_bytes_of_format_2_are_golden() {
        let caller = Caller {
            proof: Proof::UserCertificate,
            certificate: "3f".to_owned(),
            from: "::1".to_owned(),
        };
        let envelope = Envelope { caller: Some(caller), ..sample() };
        let golden = [
            2, 2, 0, 1, 0, 16, 0, 0, 0, 1, 2, 3, b'a', b'n', b'n', 0xac, 2, 2, 2, b'3', b'f', 3,
            b':', b':', b'1', 3, b'f', b'r', b'a', 0, 1, 7, 0,
        ];
        assert_eq!(envelope.encode(), golden);
        assert_eq!(Envelope::decode(&golden), Ok(envelope));
    }

    #[test]
    fn unknown_or_truncated_entries_are_rejected() {
        let good = sample().encode();
        for (at, value) in [(0, 0), (0, 3), (1, 200), (3, 9)] {
            let mut bad = good.clone();
            bad[at] = value;
            assert!(Envelope::decode(&bad).is_err(), "byte {at}");
        }
        for end in 0..good.len() {
            assert!(Envelope::decode(&good[..end]).is_err(), "cut at {end}");
        }
    }
}
