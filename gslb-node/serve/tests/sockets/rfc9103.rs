//! Tests the listener's part of zone transfers over TLS (RFC 9103).

use crate::ask::ask;
use crate::client::{MESSAGES, Node, Secured, exchange, receive, send, text};
use gslb_data_path::wire::code::rtype;
use hickory_proto::op::ResponseCode;

#[test]
fn section_6_3_2_one_connection_carries_several_long_transfers_and_queries() {
    let server = Secured::start(|config| config.operations = Some(Node::new()));
    let mut stream = server.connect();
    let transfers = [1, 2, 3].map(|id| ask("example.org", rtype::AXFR).byte(1, id));
    send(&mut stream, &transfers);
    for transfer in transfers.iter().flat_map(|of| std::iter::repeat_n(of, MESSAGES)) {
        assert_eq!(receive(&mut stream, transfer).code(), ResponseCode::NoError);
    }
    assert_eq!(exchange(&mut stream, &text()).answers().len(), 1);
}
