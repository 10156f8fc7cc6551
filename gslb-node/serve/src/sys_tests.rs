//! Tests datagram batches on real sockets: which client gets which answer, and the kernel's drop counter.

use super::sys::{Batch, drops, enable_packet_info, send_one};
use socket2::SockRef;
use std::net::{Ipv4Addr, UdpSocket};
use std::os::fd::AsFd;
use std::time::Duration;

fn socket() -> UdpSocket {
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(Duration::from_secs(5))).unwrap();
    socket
}

/// Sends one datagram for each byte in `marks`, each from a separate client socket.
fn send(server: &UdpSocket, marks: &[u8]) -> Vec<UdpSocket> {
    let to = server.local_addr().unwrap();
    let clients = marks.iter().map(|mark| {
        let client = socket();
        client.send_to(&[*mark; 20], to).unwrap();
        client
    });
    clients.collect()
}

#[test]
fn answers_reach_clients_when_others_are_skipped() {
    for wildcard in [false, true] {
        let server = socket();
        if wildcard {
            enable_packet_info(server.as_fd(), false).unwrap();
        }
        let mut batch = Batch::new(wildcard);
        for answered in
            [vec![0, 1, 2, 3, 4, 5], vec![1, 4], vec![], vec![0, 5], vec![0, 1, 2, 3, 4, 5]]
        {
            let marks = [10, 11, 12, 13, 14, 15];
            let clients = send(&server, &marks);
            assert_eq!(batch.receive(server.as_fd(), true).unwrap(), marks.len());
            let messages: Vec<Vec<u8>> = batch.messages().map(|m| m.bytes.to_vec()).collect();
            assert_eq!(messages, marks.map(|mark| vec![mark; 20]));
            for (n, client) in clients.iter().enumerate() {
                let datagram = batch.datagram(n).unwrap();
                assert_eq!(datagram.source, client.local_addr().unwrap());
                assert_eq!(datagram.buffer[..datagram.length], [marks[n]; 20]);
                datagram.buffer[..2].copy_from_slice(&[100 + n as u8, 200]);
                if answered.contains(&n) {
                    batch.keep(n, 2);
                }
            }
            assert!(batch.datagram(marks.len()).is_none());
            assert_eq!(batch.send(server.as_fd()), 0);
            for n in &answered {
                let mut answer = [0; 8];
                assert_eq!(clients[*n].recv(&mut answer).unwrap(), 2, "{answered:?}");
                assert_eq!(answer[..2], [100 + *n as u8, 200]);
            }
            for (n, client) in clients.iter().enumerate().filter(|(n, _)| !answered.contains(n)) {
                client.set_nonblocking(true).unwrap();
                assert!(client.recv(&mut [0; 8]).is_err(), "{n} of {answered:?}");
            }
        }
    }
}

#[test]
fn deferred_answer_uses_the_queried_address() {
    let server = UdpSocket::bind("0.0.0.0:0").unwrap();
    enable_packet_info(server.as_fd(), false).unwrap();
    let to = (Ipv4Addr::new(127, 0, 0, 7), server.local_addr().unwrap().port());
    let client = socket();
    client.send_to(b"query", to).unwrap();
    let mut batch = Batch::new(true);
    assert_eq!(batch.receive(server.as_fd(), true).unwrap(), 1);
    let (control, source) = (batch.control(0), batch.datagram(0).unwrap().source);
    send_one(server.as_fd(), b"answer", source, control).unwrap();
    let mut answer = [0; 8];
    assert_eq!(client.recv_from(&mut answer).unwrap(), (6, to.into()));
}

#[test]
fn receive_buffer_overflow_is_counted() {
    let server = socket();
    SockRef::from(&server).set_recv_buffer_size(4096).unwrap();
    assert_eq!(drops(server.as_fd()), 0);
    let client = socket();
    for _ in 0..100 {
        client.send_to(&[0; 512], server.local_addr().unwrap()).unwrap();
    }
    let mut batch = Batch::new(false);
    let received = batch.receive(server.as_fd(), true).unwrap();
    assert!(received > 0);
    assert_eq!(drops(server.as_fd()) as usize, 100 - received);
}
