//! The Frame Streams protocol, which carries dnstap. Each frame is prefixed with its length, and a length of 0
//! introduces a control frame.
//!
//! ```text
//! file:    START, data ..., STOP
//! socket:  READY -> <- ACCEPT, START, data ..., STOP -> <- FINISH
//! ```

use std::io::{self, Read};

pub(super) const ACCEPT: u32 = 1;
const START: u32 = 2;
const STOP: u32 = 3;
const READY: u32 = 4;
pub(super) const FINISH: u32 = 5;

/// The type of the only field in control frames. `DNSTAP` is its value for dnstap.
const CONTENT_TYPE: u32 = 1;
const DNSTAP: &[u8] = b"protobuf:dnstap.Dnstap";

/// Maximum length of a control frame that the protocol allows, in bytes.
const CONTROL_MAX: usize = 512;

pub(super) fn put(data: &[u8], out: &mut Vec<u8>) {
    out.extend((data.len() as u32).to_be_bytes());
    out.extend(data);
}

pub(super) fn ready() -> Vec<u8> {
    control(READY, true)
}

pub(super) fn start() -> Vec<u8> {
    control(START, true)
}

pub(super) fn stop() -> Vec<u8> {
    control(STOP, false)
}

fn control(kind: u32, with_content_type: bool) -> Vec<u8> {
    let (mut data, mut frame) = (kind.to_be_bytes().to_vec(), vec![0; 4]);
    if with_content_type {
        data.extend(CONTENT_TYPE.to_be_bytes());
        put(DNSTAP, &mut data);
    }
    put(&data, &mut frame);
    frame
}

/// Reads a control frame and checks that it is of type `kind`. The content type is not checked, because a receiver only
/// accepts a type that was offered.
pub(super) fn expect(kind: u32, reader: &mut impl Read) -> io::Result<()> {
    let wrong = || io::Error::other("the reader does not answer in Frame Streams");
    let (mut lengths, mut data) = ([0; 8], [0; CONTROL_MAX]);
    reader.read_exact(&mut lengths)?;
    // A control frame starts with four zero bytes and a four-byte length. Read all eight bytes as one number, so that a
    // nonzero prefix is rejected as an excessive length.
    let length = usize::try_from(u64::from_be_bytes(lengths)).ok();
    let data = length.and_then(|length| data.get_mut(..length)).ok_or_else(wrong)?;
    reader.read_exact(data)?;
    if data.starts_with(&kind.to_be_bytes()) { Ok(()) } else { Err(wrong()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncated_or_corrupt_control_frame_is_rejected() {
        let accept = control(ACCEPT, true);
        let passes = |bytes: &[u8]| expect(ACCEPT, &mut &*bytes).is_ok();
        assert!(passes(&accept) && passes(&control(ACCEPT, false)) && !passes(&stop()));
        assert!((0..accept.len()).all(|length| !passes(&accept[..length])));
        for (at, byte) in (0..12).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
            let mut changed = accept.clone();
            changed[at] = byte;
            let is_shorter = at == 7 && (4..accept[7]).contains(&byte);
            assert_eq!(passes(&changed), changed == accept || is_shorter, "{at} {byte}");
        }
    }
}
