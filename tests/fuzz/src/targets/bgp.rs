//! Fuzzes the BGP message parser. An input is the byte stream that a router sends.

use gslb_node::Fuzzing;

const MARKER: [u8; 16] = [0xff; 16];
const OPEN: u8 = 1;
const UPDATE: u8 = 2;
const NOTIFICATION: u8 = 3;
const KEEPALIVE: u8 = 4;
const ROUTE_REFRESH: u8 = 5;

#[derive(Debug, PartialEq)]
struct Outcome {
    messages: Vec<String>,
    /// The NOTIFICATION that the node sends to end the session.
    notification: Option<Vec<u8>>,
}

pub(super) fn run(input: &[u8]) -> bool {
    let mut outcome = receive(input, input.len().max(1));
    assert_eq!(outcome, receive(input, 7), "TCP segmentation changed the result");
    let Some(notification) = &mut outcome.notification else {
        return !outcome.messages.is_empty();
    };
    // A well-formed NOTIFICATION is consumed completely, and ends the session without a reply.
    assert_eq!(Fuzzing::bgp_message(notification), Err(None));
    assert!(notification.is_empty());
    false
}

/// Feeds the stream to the parser in segments, until the stream or the session ends.
fn receive(stream: &[u8], segment_length: usize) -> Outcome {
    let (mut buffer, mut messages) = (Vec::new(), Vec::new());
    for segment in stream.chunks(segment_length) {
        buffer.extend(segment);
        while let Some(result) = Fuzzing::bgp_message(&mut buffer).transpose() {
            match result {
                Ok(message) => messages.push(message),
                Err(notification) => return Outcome { messages, notification },
            }
        }
        assert!(buffer.len() < 4_096, "the parser waits for an oversized message (RFC 4271 4.1)");
    }
    Outcome { messages, notification: None }
}

fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    [&MARKER[..], &(19 + body.len() as u16).to_be_bytes(), &[kind], body].concat()
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    // The fixed fields of an OPEN message: version 4, AS 64512, a hold time of 90 s and the router ID.
    let fixed = [4, 0xfc, 0, 0, 90, 192, 0, 2, 1];
    // The announced capabilities: IPv6 unicast, route refresh and a four-octet AS number.
    let capabilities = [1, 4, 0, 2, 0, 1, 2, 0, 65, 4, 0, 1, 0, 0];
    let messages = [
        message(OPEN, &[&fixed[..], &[0]].concat()),
        message(OPEN, &[&fixed[..], &[16, 2, 14], &capabilities].concat()),
        // This OPEN message uses the extended format for parameter lengths (RFC 9072).
        message(OPEN, &[&fixed[..], &[255, 255, 0, 17, 2, 0, 14], &capabilities].concat()),
        message(UPDATE, &[0, 4, 24, 192, 0, 2, 0, 4, 0x40, 1, 1, 0, 24, 198, 51, 100]),
        message(ROUTE_REFRESH, &[0, 1, 0, 1]),
        // This NOTIFICATION is an administrative shutdown with a reason (RFC 9003).
        [message(KEEPALIVE, &[]), message(NOTIFICATION, b"\x06\x02\x07upgrade")].concat(),
    ];
    let mut seeds = messages.to_vec();
    seeds.push(messages.concat());
    seeds
}
