//! Tests of EDNS, ECS, Extended DNS Errors and NSID (RFC 6891, 7871, 8914, 5001).

use crate::ask::{Engine, ask, subnet};
use gslb_data_path::answer::{Disposition, Staleness, answer};
use gslb_data_path::wire::code::rtype;
use gslb_data_path::wire::cookie::CookieSecrets;
use hickory_proto::op::ResponseCode::{FormErr, NXDomain, NoError, Refused};

#[test]
fn response_has_opt_only_if_query_does() {
    let mut engine = Engine::new();
    let names = [
        "static.example.org",
        "nothing.example.org",
        "x.sub.example.org",
        "example.net",
        "www.example.org",
    ];
    for name in names {
        for flags in [0, 0x80, 0x7f] {
            let edns = engine.ask(&ask(name, rtype::A).opt(4096, 0, flags)).message.edns.unwrap();
            assert_eq!((edns.max_payload(), edns.version()), (1232, 0), "{name}");
            assert_eq!(edns.flags().dnssec_ok, flags & 0x80 != 0, "DO is echoed");
            assert_eq!(edns.flags().z, 0, "no other flag is echoed");
        }
        assert!(engine.plain(name, rtype::A).message.edns.is_none(), "{name}");
    }
}

#[test]
fn later_edns_version_gets_badvers() {
    let mut engine = Engine::new();
    for version in [1, 255] {
        let query = ask("static.example.org", rtype::A).opt(1232, version, 0x80);
        let reply = engine.ask(&query);
        assert_eq!(u16::from(reply.code()), 16);
        let edns = reply.message.edns.as_ref().unwrap();
        assert_eq!((edns.version(), edns.flags().dnssec_ok), (0, true));
        assert_eq!(reply.answers(), [""; 0]);
    }
    let broken_option = ask("static.example.org", rtype::A).opt(1232, 1, 0).option(8, &[1]);
    assert_eq!(u16::from(engine.ask(&broken_option).code()), 16);
}

#[test]
fn unknown_options_are_ignored_and_not_echoed() {
    let reply = Engine::new().ask(&ask("static.example.org", rtype::AAAA).option(100, &[1, 2, 3]));
    assert_eq!((reply.code(), reply.answers().len()), (NoError, 1));
    assert_eq!(reply.opt_length(), Some(11));
}

#[test]
fn broken_opt_records_get_formerr() {
    let mut engine = Engine::new();
    let plain = || ask("static.example.org", rtype::A);
    let with_opt = |bytes: &[u8]| plain().byte(11, 1).tail(bytes);
    for query in [
        with_opt(&[]),
        with_opt(&[0, 0, 41, 4, 0xd0]),
        with_opt(&[0, 0, 41, 4, 0xd0, 0, 0, 0, 0, 0, 9]),
        plain().opt(1232, 0, 0).tail(&[0]),
    ] {
        let reply = engine.ask(&query);
        assert_eq!(reply.code(), FormErr);
        assert_eq!(reply.message.queries.len(), 1);
    }
    let reply = engine.ask(&plain().opt(1232, 0, 0).option(8, &[1]));
    assert_eq!((reply.code(), reply.opt_length()), (FormErr, Some(11)));
}

#[test]
fn broken_subnets_get_formerr_with_opt() {
    let mut engine = Engine::new();
    for data in [
        &[0, 1, 24, 0, 192, 0][..],
        &[0, 1, 24, 0, 192, 0, 2, 0],
        &[0, 1, 20, 0, 192, 0, 0x1f],
        &[0, 1, 24, 24, 192, 0, 2],
        &[0, 1, 33, 0, 192, 0, 2, 1, 0],
        &[0, 3, 8, 0, 1],
    ] {
        for name in ["www.example.org", "static.example.org", "example.net"] {
            let reply = engine.ask(&ask(name, rtype::A).option(8, data));
            assert_eq!((reply.code(), reply.opt_length()), (FormErr, Some(11)), "{data:?}");
        }
    }
}

#[test]
fn ecs_scope_is_0_for_uniform_answers() {
    let mut engine = Engine::new();
    let cases = [
        ("static.example.org", rtype::A, NoError),
        ("static.example.org", rtype::MX, NoError),
        ("nothing.example.org", rtype::A, NXDomain),
        ("host.sub.example.org", rtype::A, NoError),
        ("example.org", rtype::NS, NoError),
        ("example.net", rtype::A, Refused),
        ("weighted.example.org", rtype::A, NoError),
        ("www.example.org", rtype::HTTPS, NoError),
    ];
    for (name, qtype, code) in cases {
        for prefix in ["198.51.100.0/24", "198.51.100.7/32", "2001:db8:100::/48", "10.0.0.0/9"] {
            let reply = engine.ask(&ask(name, qtype).subnet(prefix));
            assert_eq!(reply.code(), code);
            assert_eq!(reply.option(8), Some(subnet(prefix)), "{name} {prefix}");
        }
        assert_eq!(engine.ask(&ask(name, qtype).opt(1232, 0, 0)).option(8), None, "{name}");
    }
}

#[test]
fn hidden_subnet_uses_source_with_scope_0() {
    let mut engine = Engine::new();
    engine.meta.source = "198.51.100.9".parse().unwrap();
    for data in [&[0, 1, 0, 0], &[0, 2, 0, 0]] {
        let reply = engine.ask(&ask("www.example.org", rtype::A).option(8, data));
        assert_eq!(reply.option(8), Some(data.to_vec()));
        assert_eq!(reply.answers(), ["www.example.org. 30 A 10.0.1.1"]);
    }
    // An ECS option with address family 0 is accepted too. Check the raw response bytes, because hickory cannot parse
    // that option.
    let query = ask("www.example.org", rtype::A).option(8, &[0; 4]).bytes();
    let (verdict, buffer) = engine.run(&query);
    let Disposition::Send(length) = verdict else { panic!("{verdict:?}") };
    let expected = [10, 0, 1, 1, 0, 0, 41, 4, 0xd0, 0, 0, 0, 0, 0, 8, 0, 8, 0, 4, 0, 0, 0, 0];
    assert!(buffer[..length].ends_with(&expected));
}

#[test]
fn nsid_is_sent_only_on_request() {
    let mut engine = Engine::new();
    let reply = engine.ask(&ask("static.example.org", rtype::A).option(3, &[]));
    assert_eq!(reply.option(3), Some(b"node-1".to_vec()));
    let reply = engine.ask(&ask("static.example.org", rtype::A).opt(1232, 0, 0));
    assert_eq!(reply.option(3), None);
}

#[test]
fn stale_node_adds_stale_answer_ede() {
    let mut engine = Engine::new();
    engine.meta.stale = Staleness::Marked;
    let reply = engine.ask(&ask("www.example.org", rtype::A).opt(1232, 0, 0));
    assert_eq!((reply.option(15), reply.answers().len()), (Some(vec![0, 3]), 1));
}

#[test]
fn cookie_only_query_gets_cookie() {
    let mut engine = Engine::new();
    // The query has only a header and an OPT record, and no question.
    let mut ask = |cookie: &[u8], secrets: Option<CookieSecrets>| {
        engine.worker.set_cookie_secrets(secrets, 1);
        let length = cookie.len() as u8;
        let opt = [0, 0, 41, 4, 208, 0, 0, 0, 0, 0, length + 4, 0, 10, 0, length];
        let query = [&[9, 9, 1, 0, 0, 0, 0, 0, 0, 0, 0, 1], &opt[..], cookie].concat();
        let mut buffer = [0; 1232];
        buffer[..query.len()].copy_from_slice(&query);
        let (worker, published) = (&mut engine.worker, &engine.published);
        match answer(worker, published, &mut buffer, query.len(), &engine.meta) {
            Disposition::Send(length) => Some(buffer[..length].to_vec()),
            Disposition::Drop | Disposition::Slow => None,
        }
    };
    let now_s = Engine::new().meta.now_s;
    let secrets = || Some(CookieSecrets::around(now_s, |_| [7; 16]));
    let code = |answer: &[u8]| u16::from(answer[17]) << 4 | u16::from(answer[3] & 0x0f);
    let response = ask(b"ABCDEFGH", secrets()).unwrap();
    let (head, cookie) = response.split_at(12 + 11 + 4);
    assert_eq!((code(head), &head[4..12], cookie.len()), (0, &[0, 0, 0, 0, 0, 0, 0, 1][..], 24));
    assert!(cookie.starts_with(b"ABCDEFGH"));
    assert_eq!(code(&ask(cookie, secrets()).unwrap()), 0);
    let forged = [&cookie[..23], &[cookie[23] ^ 1]].concat();
    assert_eq!(code(&ask(&forged, secrets()).unwrap()), 23, "BADCOOKIE");
    assert_eq!(
        ask(b"ABCDEFGH", None),
        None,
        "the query goes to the slow path, which returns FORMERR"
    );
}
