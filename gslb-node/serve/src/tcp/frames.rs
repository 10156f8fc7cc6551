//! Framing of DNS messages in a stream. Each message is preceded by a two-byte length (RFC 1035 4.2.2).

use std::io;
use std::ops::Range;
use tokio::io::{AsyncRead, AsyncReadExt};

/// Maximum number of bytes per read.
const READ_BYTES: usize = 4096;

/// Buffer of received data that is not answered yet. It grows only with the data that arrives, never by the length that
/// the client announces.
#[derive(Default)]
pub(super) struct Frames {
    bytes: Vec<u8>,
    consumed: usize,
}

impl Frames {
    /// Reads the available data. Returns `false` at the end of the stream. This method is cancel safe.
    pub(super) async fn fill(&mut self, stream: &mut (impl AsyncRead + Unpin)) -> io::Result<bool> {
        self.bytes.drain(..std::mem::take(&mut self.consumed));
        if self.bytes.is_empty() {
            self.bytes.shrink_to(READ_BYTES);
        }
        self.bytes.reserve(READ_BYTES);
        Ok(stream.take(READ_BYTES as u64).read_buf(&mut self.bytes).await? > 0)
    }

    pub(super) fn has_message(&self) -> bool {
        self.first().is_some()
    }

    /// Removes and returns the next message, or returns `None` if that message is still incomplete.
    pub(super) fn take(&mut self) -> Option<&[u8]> {
        let message = self.first()?;
        self.consumed = message.end;
        self.bytes.get(message)
    }

    fn first(&self) -> Option<Range<usize>> {
        let (length, rest) = self.bytes.get(self.consumed..)?.split_first_chunk()?;
        let (start, length) = (self.consumed + 2, usize::from(u16::from_be_bytes(*length)));
        (length <= rest.len()).then_some(start..start + length)
    }
}

/// Appends a message with its length prefix.
pub(super) fn put(out: &mut Vec<u8>, message: &[u8]) -> io::Result<()> {
    out.extend(u16::try_from(message.len()).map_err(io::Error::other)?.to_be_bytes());
    out.extend(message);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use proptest::collection::vec;
    use proptest::prelude::*;

    fn feed(frames: &mut Frames, mut bytes: &[u8]) -> Vec<Vec<u8>> {
        let mut messages = Vec::new();
        while frames.fill(&mut bytes).now_or_never().unwrap().unwrap() {
            messages.extend(std::iter::from_fn(|| frames.take().map(<[u8]>::to_vec)));
        }
        messages
    }

    #[test]
    fn buffer_ignores_announced_length() {
        let mut frames = Frames::default();
        assert!(feed(&mut frames, &[0xff, 0xff, 1, 2, 3]).is_empty());
        assert!(frames.bytes.capacity() <= 2 * READ_BYTES, "{}", frames.bytes.capacity());
        assert_eq!(feed(&mut frames, &vec![7; 65_532])[0].len(), 65_535);
        assert!(frames.bytes.capacity() <= READ_BYTES, "the buffer shrinks again");
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            cases: 64,
            rng_seed: proptest::test_runner::RngSeed::Fixed(7766),
            ..ProptestConfig::default()
        })]

        #[test]
        fn framing_is_independent_of_segment_size(
            messages in vec(vec(any::<u8>(), 0..300), 0..20),
            segment in 1..700_usize,
        ) {
            let (mut stream, mut frames) = (Vec::new(), Frames::default());
            messages.iter().for_each(|message| put(&mut stream, message).unwrap());
            let read: Vec<_> = stream.chunks(segment).flat_map(|chunk| feed(&mut frames, chunk)).collect();
            prop_assert_eq!(read, messages);
        }
    }
}
