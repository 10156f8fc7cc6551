//! EDNS options that apply only to TCP and TLS. They are added to the finished answer, so they add no cost to the
//! engine or to UDP.

use crate::protocol::Protocol;
use gslb_data_path::wire::code::option;
use gslb_data_path::wire::last_opt::LastOpt;
use gslb_data_path::wire::opt::PLAIN_UDP;
use std::time::Duration;

/// Answers are padded to a multiple of this many bytes (RFC 8467 4.1).
const PADDING_BLOCK: usize = 468;

/// Adds the keepalive and padding options if the query requests them. An answer with a TSIG record is left unchanged,
/// because it is already signed.
pub(super) fn add(answer: &mut Vec<u8>, query: &[u8], protocol: Protocol, idle: Duration) {
    let Some(query_opt) = LastOpt::find(query) else { return };
    let has = |code| query_opt.options(query).any(|(found, _)| found == code);
    if has(option::KEEPALIVE) {
        // The keepalive timeout is in units of 100 ms (RFC 7828 3.1).
        let timeout = u16::try_from(idle.as_millis() / 100).unwrap_or(u16::MAX);
        LastOpt::append(answer, option::KEEPALIVE, &timeout.to_be_bytes());
    }
    // Pad only over TLS, because padding hides nothing without encryption (RFC 7830 6).
    if protocol == Protocol::Tls && has(option::PADDING) {
        let min_length = answer.len() + 4;
        // Never pad beyond the payload size that the client advertises (RFC 7830 4).
        let padded =
            min_length.next_multiple_of(PADDING_BLOCK).min(query_opt.payload.max(PLAIN_UDP).into());
        if let Some(padding) =
            padded.checked_sub(min_length).and_then(|bytes| [0; PADDING_BLOCK].get(..bytes))
        {
            LastOpt::append(answer, option::PADDING, padding);
        }
    }
}
