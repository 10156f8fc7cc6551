//! Tests the listener's part of zone transfers over TLS (RFC 9103).

use crate::ask::ask;
use crate::client::{MockNode, TRANSFER_MESSAGES, TlsServer, exchange, receive, send, txt_query};
use gslb_data_path::wire::code::rtype;
use hickory_proto::op::ResponseCode;

#[test]
fn section_6_3_2_transfers_and_queries_share_connection() {
    let server = TlsServer::start(|config| config.operations = Some(MockNode::new()));
    let mut stream = server.connect();
    let transfers = [1, 2, 3].map(|id| ask("example.org", rtype::AXFR).byte(1, id));
    send(&mut stream, &transfers);
    for transfer in
        transfers.iter().flat_map(|request| std::iter::repeat_n(request, TRANSFER_MESSAGES))
    {
        assert_eq!(receive(&mut stream, transfer).code(), ResponseCode::NoError);
    }
    assert_eq!(exchange(&mut stream, &txt_query()).answers().len(), 1);
}
