//! Reads and extends the OPT record at the end of a complete message, outside the fast path.

use super::code::rtype;
use super::header::LENGTH;
use super::name;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastOpt {
    /// The largest UDP message that the sender accepts, in bytes.
    pub payload: u16,
    /// Offset of the options in the message. Their total length is in the two preceding bytes.
    options_at: usize,
}

impl LastOpt {
    /// Finds the OPT record at the end of a message. Returns `None` if the message ends with another record, such as
    /// TSIG, or uses a later EDNS version.
    pub fn find(message: &[u8]) -> Option<Self> {
        let (counts, _) = message.get(4..LENGTH)?.as_chunks::<2>();
        let [questions, others @ ..] = counts else { return None };
        let mut rest = message.get(LENGTH..)?;
        for _ in 0..u16::from_be_bytes(*questions) {
            rest = rest.get(name::encoded_length(rest)? + 4..)?;
        }
        let mut last = None;
        for _ in others.iter().flat_map(|count| 0..u16::from_be_bytes(*count)) {
            let record = rest.get(name::encoded_length(rest)?..)?;
            let ([t0, t1, p0, p1, _, version, _, _, l0, l1], data) = record.split_first_chunk()?;
            let is_opt = u16::from_be_bytes([*t0, *t1]) == rtype::OPT && *version == 0;
            let payload = u16::from_be_bytes([*p0, *p1]);
            last = is_opt.then_some(Self { payload, options_at: message.len() - data.len() });
            rest = data.get(usize::from(u16::from_be_bytes([*l0, *l1]))..)?;
        }
        last.filter(|_| rest.is_empty())
    }

    /// Returns the code and data of each option, stopping at the first truncated option. `message` must be the message
    /// in which this record was found.
    pub fn options(self, message: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
        each_option(message.get(self.options_at..).unwrap_or_default())
    }

    /// Appends an option to a message. Does nothing if the message does not end with an OPT record or would exceed
    /// 65,535 bytes.
    pub fn append(message: &mut Vec<u8>, code: u16, data: &[u8]) {
        let Some(Self { options_at, .. }) = Self::find(message) else { return };
        let Ok(total) = u16::try_from(message.len() + 4 + data.len()) else { return };
        // Both lengths are less than `total`, so the casts are lossless.
        let (options, length) = (total - options_at as u16, data.len() as u16);
        if let Some(stated) = message.get_mut(..options_at).and_then(<[u8]>::last_chunk_mut) {
            *stated = options.to_be_bytes();
            message.extend(code.to_be_bytes().into_iter().chain(length.to_be_bytes()));
            message.extend(data);
        }
    }
}

pub(super) fn each_option(mut rest: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let ([c0, c1, l0, l1], after) = rest.split_first_chunk()?;
        let (data, after) = after.split_at_checked(u16::from_be_bytes([*l0, *l1]).into())?;
        rest = after;
        Some((u16::from_be_bytes([*c0, *c1]), data))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    /// A message with a question, an A record and an OPT record without options.
    const MESSAGE: &[u8] = b"\0\x07\x84\0\0\x01\0\x01\0\0\0\x01\x01a\0\0\x01\0\x01\
        \xc0\x0c\0\x01\0\x01\0\0\0\x3c\0\x04\xc0\0\x02\x01\0\0\x29\x04\xd0\0\0\0\0\0\0";

    #[test]
    fn append_skips_signed_or_full_messages() {
        let mut signed = [MESSAGE, b"\0\0\xfa\0\xff\0\0\0\0\0\0"].concat();
        signed[11] = 2;
        assert_eq!(LastOpt::find(&signed), None);
        let room = 65_535 - MESSAGE.len() - 4;
        for (bytes, length) in [(room, 65_535), (room + 1, MESSAGE.len())] {
            let mut message = MESSAGE.to_vec();
            LastOpt::append(&mut message, 12, &vec![0; bytes]);
            assert_eq!(message.len(), length);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: proptest::test_runner::RngSeed::Fixed(6891),
            ..ProptestConfig::default()
        })]

        #[test]
        fn appended_options_round_trip(added in vec((any::<u16>(), vec(any::<u8>(), 0..20)), 0..5)) {
            let mut message = MESSAGE.to_vec();
            added.iter().for_each(|(code, data)| LastOpt::append(&mut message, *code, data));
            let opt = LastOpt::find(&message).unwrap();
            let read: Vec<_> = opt.options(&message).map(|(code, data)| (code, data.to_vec())).collect();
            prop_assert_eq!((opt.payload, read), (1232, added));
        }

        #[test]
        fn append_to_damaged_message_is_all_or_nothing(
            changes in vec((0..MESSAGE.len(), any::<u8>()), 1..4),
            cut in 0..3_usize,
        ) {
            let mut message = MESSAGE.to_vec();
            changes.into_iter().for_each(|(at, byte)| message[at] = byte);
            message.truncate(MESSAGE.len() - cut);
            let (before, has_opt) = (message.clone(), LastOpt::find(&message).is_some());
            LastOpt::append(&mut message, 11, &[0, 1]);
            prop_assert_eq!(LastOpt::find(&message).is_some(), has_opt);
            prop_assert_eq!(message == before, !has_opt);
        }
    }
}
