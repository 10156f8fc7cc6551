//! Reads log entries of formats 1 and 2.

use super::codec::with_command;
use crate::{ApplyDetails, Caller, Command, Envelope, LastChange, Proposal, UnknownFormat};
use serde::Deserialize;

const FORMAT: u8 = 2;
/// The previous entry format, whose header lacks the caller's authentication method.
const FORMAT_1: u8 = 1;
/// The version number of command bodies. All commands use the same version.
const BODY_VERSION: u16 = 1;

/// Kind numbers of a proposal's two optional conditions: the precondition and the safety override. In the log, they
/// precede the command.
const EXPECT: u16 = 11;
const OVERRIDE_SAFETY: u16 = 82;
/// Kind number of the details of a configuration change, which also precede the command.
const DETAILS: u16 = 202;

#[derive(Deserialize)]
struct Header {
    client: u128,
    seq: u64,
    actor: String,
    stamp_ms: u64,
}

/// The header of entry format 2: the header of format 1, followed by the caller.
type CallerHeader = (Header, Caller);

impl Envelope {
    /// Decodes a log entry that consists of format, kind, version, header and body.
    pub(crate) fn decode_released(bytes: &[u8]) -> Result<Self, UnknownFormat> {
        let unknown = |message: String| UnknownFormat { message };
        let short = || unknown("a log entry ends early".to_owned());
        let (format, rest) = bytes.split_first().ok_or_else(short)?;
        if !(FORMAT_1..=FORMAT).contains(format) {
            return Err(unknown(format!("a log entry has the unknown format {format}")));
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
        let broken = |error| unknown(format!("a log entry's header: {error}"));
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

impl Proposal {
    /// Decodes a proposal, except for its leading kind number. The details, the safety override and the precondition
    /// come first if they are set, each followed by the kind number of the next item. The command body comes last.
    pub(crate) fn read(mut kind: u16, mut body: &[u8]) -> Result<Self, UnknownFormat> {
        let (mut override_safety, mut expect) = (None, None);
        let mut details = ApplyDetails::default();
        if kind == DETAILS {
            (details, kind, body) = with_command(body)?;
        }
        if kind == OVERRIDE_SAFETY {
            let reason: String;
            (reason, kind, body) = with_command(body)?;
            override_safety = Some(reason);
        }
        if kind == EXPECT {
            let seen: LastChange;
            (seen, kind, body) = with_command(body)?;
            expect = Some(seen);
        }
        Ok(Self { command: Command::read(kind, body)?, expect, override_safety, details })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::weigh;
    use crate::{Proof, Revision};

    fn sample() -> Envelope {
        let (actor, proposal) = ("ann".to_owned(), weigh("fra", 7).into());
        Envelope { client: 1, seq: 2, actor, caller: None, stamp_ms: 300, proposal }
    }

    const FORMAT_1_SAMPLE: [u8; 25] = [
        1, 2, 0, 1, 0, 8, 0, 0, 0, 1, 2, 3, b'a', b'n', b'n', 0xac, 2, 3, b'f', b'r', b'a', 0, 1,
        7, 0,
    ];

    #[test]
    fn the_bytes_of_format_1_are_golden() {
        assert_eq!(Envelope::decode(&FORMAT_1_SAMPLE), Ok(sample()));
    }

    #[test]
    fn conditions_match_golden_bytes_and_cannot_repeat() {
        let mut envelope = sample();
        envelope.proposal.expect = Some(LastChange::At(Revision { history: 1, index: 300 }));
        let header = [8, 0, 0, 0, 1, 2, 3, b'a', b'n', b'n', 0xac, 2];
        let set = [2, 0, 3, b'f', b'r', b'a', 0, 1, 7, 0];
        let compared = [&[1, 1, 0xac, 2], &set[..]].concat();
        let golden = [&[1, 11, 0, 1, 0], &header[..], &compared].concat();
        assert_eq!(Envelope::decode(&golden), Ok(envelope.clone()));
        envelope.proposal.override_safety = Some("x".to_owned());
        let both = [&[1, b'x', 11, 0], &compared[..]].concat();
        let golden = [&[1, 82, 0, 1, 0], &header[..], &both].concat();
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
        assert_eq!(Envelope::decode(&golden), Ok(envelope));
    }

    #[test]
    fn unknown_or_truncated_entries_are_rejected() {
        let good = FORMAT_1_SAMPLE;
        for (at, value) in [(0, 0), (0, 4), (1, 200), (3, 9)] {
            let mut bad = good;
            bad[at] = value;
            assert!(Envelope::decode(&bad).is_err(), "byte {at}");
        }
        for end in 0..good.len() {
            assert!(Envelope::decode(&good[..end]).is_err(), "cut at {end}");
        }
    }
}
