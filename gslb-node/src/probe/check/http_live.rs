//! Tests of HTTP probes against mock servers.

use super::prober::Prober;
use crate::probe::observation::Observation;
use crate::probe::target::{LegacyFigures, Target};
use crate::probe::tls::TlsSettings;
use futures::FutureExt;
use gslb_model::monitor::{
    Allowed, BalancerCheck, BalancerKind, BodyMatch, HttpCheck, HttpMethod, HttpVersion,
    StatusRange, TcpCheck,
};
use gslb_model::{Check, Monitor};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

pub(super) fn target(address: SocketAddr, check: Check) -> Target {
    let mut monitor = Monitor::new("m".parse().unwrap(), check);
    monitor.timeout_ms = 5_000;
    Target {
        endpoint: "e".parse().unwrap(),
        address,
        host: None,
        monitor: Arc::new(monitor),
        is_paused: false,
        needs_ipv4: false,
        relearned_ms: None,
        purpose: Default::default(),
        legacy: LegacyFigures::default(),
    }
}

pub(super) fn prober(address: SocketAddr, check: Check) -> Prober {
    Prober::new(&target(address, check), &TlsSettings::default())
}

pub(super) fn get(host: Option<&str>) -> HttpCheck {
    HttpCheck {
        tls: None,
        port: 80,
        method: HttpMethod::Get,
        path: "/health?a=1".to_owned(),
        host: host.map(str::to_owned),
        headers: Vec::new(),
        status: vec![StatusRange { first: 200, last: 299 }],
        body: None,
        version: HttpVersion::Http1,
        redirects: 0,
        send: None,
        follows_upgrade: false,
    }
}

/// Serves one connection for each of `answers`, in order. Returns the requests that were received.
async fn serve(listener: &TcpListener, answers: &[Vec<u8>]) -> Vec<String> {
    let mut requests = Vec::new();
    for answer in answers {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = Vec::new();
        while !request.windows(4).any(|end| end == b"\r\n\r\n") {
            let mut part = [0; 1024];
            let length = stream.read(&mut part).await.unwrap();
            request.extend_from_slice(&part[..length]);
        }
        // The prober may close the connection before the whole response is written.
        let _ = stream.write_all(answer).await;
        requests.push(String::from_utf8(request).unwrap());
    }
    requests
}

async fn probes(check: HttpCheck, answers: &[Vec<u8>]) -> (Observation, Vec<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let prober = prober(listener.local_addr().unwrap(), Check::Http(check));
    tokio::join!(prober.probe(), serve(&listener, answers))
}

async fn probe(check: HttpCheck, answer: &[u8]) -> (Observation, String) {
    let (observation, mut requests) = probes(check, &[answer.to_vec()]).await;
    (observation, requests.remove(0))
}

#[tokio::test]
async fn request_has_configured_host_and_headers() {
    let answer = b"HTTP/1.1 204 No Content\r\n\r\n";
    let mut check = get(Some("www.gslb.example"));
    check.headers = [("x-probe", "a b"), ("user-agent", "own")]
        .map(|(n, v)| (n.to_owned(), v.to_owned()))
        .into();
    let (observation, request) = probe(check, answer).await;
    assert_eq!((observation.ok, observation.reason.as_str()), (true, "HTTP 204"));
    assert!(request.starts_with("GET /health?a=1 HTTP/1.1\r\n"), "{request}");
    let request = request.to_ascii_lowercase();
    for line in ["host: www.gslb.example\r\n", "x-probe: a b\r\n", "user-agent: own\r\n"] {
        assert!(request.contains(line), "{line:?} in {request}");
    }
    // A configured header replaces the default header of the same name.
    assert_eq!(request.matches("user-agent").count(), 1, "{request}");
    let (observation, request) = probe(get(Some("192.0.2.1:8080")), answer).await;
    assert!(observation.ok && request.contains(": 192.0.2.1:8080\r\n"), "{request}");
    assert!(request.to_ascii_lowercase().contains("user-agent: gslb-node/"), "{request}");
}

#[tokio::test]
async fn incomplete_statistics_page_fails() {
    let start = "Active connections: 1 \n";
    let sized = |length: usize, sent: usize| {
        format!("content-length: {length}\r\n\r\n{start}{}", " ".repeat(sent - start.len()))
    };
    let (whole, early) = ("1 connections", "the statistics page ended early");
    for (rest, expected) in [
        (sized(8 << 20, 8 << 20), whole),
        (sized((8 << 20) + 1, (8 << 20) + 1), "the statistics page exceeds 8 MiB"),
        (sized(100, 99), early),
        (format!("transfer-encoding: chunked\r\n\r\n17\r\n{start}\r\n"), early),
        (format!("\r\n{start}"), whole),
        (format!("\r\n{start}server acc"), early),
    ] {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (program, http) = (BalancerKind::Nginx, get(None));
        let check = BalancerCheck {
            program,
            http,
            backend: None,
            frontends: Vec::new(),
            adds_stats: false,
        };
        let prober = prober(listener.local_addr().unwrap(), Check::Balancer(check));
        let answers = [format!("HTTP/1.1 200 OK\r\n{rest}").into_bytes()];
        let (observation, _) = tokio::join!(prober.probe(), serve(&listener, &answers));
        assert!(observation.reason.starts_with(expected), "{}", observation.reason);
        assert_eq!(observation.ok, expected == whole);
    }
}

#[tokio::test]
async fn other_statuses_and_redirects_fail() {
    for status in ["503 Service Unavailable", "302 Found"] {
        let answer = format!("HTTP/1.1 {status}\r\nlocation: /x\r\ncontent-length: 0\r\n\r\n");
        let (observation, _) = probe(get(None), answer.as_bytes()).await;
        assert!(!observation.ok);
        assert_eq!(observation.reason, format!("HTTP {}", &status[..3]));
    }
}

#[tokio::test]
async fn https_redirect_passes_and_post_sends_body() {
    let redirect = |to: &str| {
        format!("HTTP/1.1 301 Moved\r\nlocation: {to}\r\ncontent-length: 0\r\n\r\n").into_bytes()
    };
    let site = || get(Some("www.gslb.example"));
    let (there, _) = probe(site(), &redirect("https://www.gslb.example/health?a=1")).await;
    assert_eq!((there.ok, there.reason.as_str()), (true, "HTTP 301"));
    let elsewhere = redirect("https://sorry.example/");
    assert!(!probe(site(), &elsewhere).await.0.ok);
    let busy = b"HTTP/1.1 503 Busy\r\nlocation: https://www.gslb.example/\r\n\r\n";
    assert!(!probe(site(), busy).await.0.ok);
    let exact = HttpCheck { status: vec!["200".parse().unwrap()], ..site() };
    assert!(!probe(exact, &redirect("https://www.gslb.example/")).await.0.ok);
    let post = HttpCheck { method: HttpMethod::Post, send: Some("ping=1".to_owned()), ..site() };
    let (_, request) = probe(post, b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await;
    assert!(request.starts_with("POST /health") && request.contains("content-length: 6"));
}

#[tokio::test]
async fn redirects_are_limited_and_stay_on_host() {
    let to = |location: &str| {
        format!("HTTP/1.1 301 Moved\r\nlocation: {location}\r\ncontent-length: 0\r\n\r\n")
            .into_bytes()
    };
    let done = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n".to_vec();
    let check = |redirects| HttpCheck { redirects, ..get(Some("www.gslb.example")) };
    let answers = [to("/b"), to("http://WWW.gslb.example/c?d=1"), done.clone()];
    let (observation, requests) = probes(check(2), &answers).await;
    assert_eq!((observation.ok, observation.reason.as_str()), (true, "HTTP 200"));
    assert!(requests[1].starts_with("GET /b ") && requests[2].starts_with("GET /c?d=1 "));
    // Relative redirects (RFC 9110 10.2.2), and a redirect that spells out the default port.
    let answers = [to("d/e"), to("../f?g"), to("?h"), to("http://www.gslb.example:80/i#j"), done];
    let (observation, requests) = probes(check(4), &answers).await;
    assert!(observation.ok, "{observation:?}");
    let paths: Vec<&str> = requests.iter().filter_map(|r| r.split(' ').nth(1)).collect();
    assert_eq!(paths, ["/health?a=1", "/d/e", "/f?g", "/f?h", "/i"]);
    let answers = [to("/b"), to("/c")];
    let (observation, _) = probes(check(1), &answers).await;
    assert_eq!((observation.ok, observation.reason.as_str()), (false, "HTTP 301"));
    for (location, place) in [
        ("http://192.0.2.9/latest", "another server"),
        ("//evil.example/", "another server"),
        ("http://www.gslb.example:81/", "another port"),
    ] {
        let (observation, _) = probes(check(5), &[to(location)]).await;
        let expected = format!("HTTP 301: the redirect to {place} is not followed");
        assert_eq!((observation.ok, observation.reason), (false, expected));
    }
}

/// Probes a server that sends `head` and `chunks`, and then keeps the connection open.
async fn probe_endless(body: BodyMatch, head: &str, chunks: &[&str]) -> Observation {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let check = HttpCheck { body: Some(body), ..get(None) };
    let prober = prober(listener.local_addr().unwrap(), Check::Http(check));
    let serve = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
        for part in [head].iter().chain(chunks) {
            // The prober may close the connection before the whole response is written.
            let _ = stream.write_all(part.as_bytes()).await;
        }
        stream
    };
    tokio::join!(prober.probe(), serve).0
}

#[tokio::test]
async fn matched_body_passes_although_the_response_never_ends() {
    let chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n";
    let text = BodyMatch::Text("ready".to_owned());
    for body in [text.clone(), BodyMatch::Regex("(?i)REA.Y.*".to_owned())] {
        for (head, chunks) in [
            (chunked, ["3\r\nrea\r\n", "2\r\ndy\r\n"]),
            ("HTTP/1.1 200 OK\r\ncontent-length: 999\r\n\r\n", ["rea", "dy"]),
            ("HTTP/1.0 200 OK\r\n\r\n", ["rea", "dy"]),
        ] {
            let observation = probe_endless(body.clone(), head, &chunks).await;
            assert_eq!((observation.ok, observation.reason.as_str()), (true, "HTTP 200"), "{head}");
        }
    }
    let failed = probe_endless(text, "HTTP/1.0 503 Busy\r\n\r\n", &["ready"]).await;
    assert_eq!((failed.ok, failed.reason.as_str()), (false, "HTTP 503"));
    let whole = BodyMatch::Regex("^OK$".to_owned());
    let longer = probe_endless(whole, chunked, &["2\r\nOK\r\n", "1\r\n?\r\n0\r\n\r\n"]).await;
    assert_eq!(longer.reason, "HTTP 200, but the body does not match");
}

#[tokio::test]
async fn endless_body_without_a_match_reports_the_status() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let check = HttpCheck { body: Some(BodyMatch::Text("ready".to_owned())), ..get(None) };
    let address = listener.local_addr().unwrap();
    let probe = super::http::HttpProbe::new(&check, address, &TlsSettings::default()).unwrap();
    let serve = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
        stream.write_all(b"HTTP/1.0 200 OK\r\n\r\nbusy").await.unwrap();
        stream
    };
    let (result, _stream) = tokio::join!(probe.check(tokio::time::Instant::now()), serve);
    assert_eq!(
        result.unwrap_err().reason,
        "HTTP 200, but the body did not match before the timeout"
    );
}

#[tokio::test]
async fn incomplete_body_matters_only_for_body_match() {
    let head = b"HTTP/1.1 200 OK\r\ncontent-length: 999999999\r\n\r\n".to_vec();
    let mut long = head.clone();
    long.resize(long.len() + (256 << 10), b'x');
    for answer in [&long, &head] {
        let (observation, _) = probe(get(None), answer).await;
        assert!(observation.ok, "{observation:?}");
    }
    let check =
        |text: &str| HttpCheck { body: Some(BodyMatch::Text(text.to_owned())), ..get(None) };
    let short = [&head[..], b"ready"].concat();
    let (observation, _) = probe(check("ready"), &short).await;
    assert!(observation.ok, "{observation:?}");
    let (observation, _) = probe(check("steady"), &short).await;
    assert!(!observation.ok && observation.reason.starts_with("HTTP 200, then"), "{observation:?}");
}

#[tokio::test]
async fn endless_body_passes_on_status() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let prober = prober(listener.local_addr().unwrap(), Check::Http(get(None)));
    let serve = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        stream.write_all(b"HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n").await.unwrap();
        stream
    };
    let (observation, _open) = tokio::join!(prober.probe(), serve);
    assert_eq!((observation.ok, observation.reason.as_str()), (true, "HTTP 200"));
}

#[tokio::test]
async fn body_must_match_within_first_64_kib() {
    let answer = |body: &[u8]| {
        let head = format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n", body.len());
        [head.as_bytes(), body].concat()
    };
    let check = |body| HttpCheck { body: Some(body), ..get(None) };
    let text = BodyMatch::Text("\"db\": \"ok\"".to_owned());
    let regex = BodyMatch::Regex("(?i)all (systems )?good".to_owned());
    for (body, sent, passes) in [
        (&text, &b"{\"db\": \"ok\"}"[..], true),
        (&text, b"{\"db\": \"down\"}", false),
        (&text, b"", false),
        (&regex, b"All systems GOOD", true),
        (&regex, b"all bad", false),
    ] {
        let (observation, _) = probe(check(body.clone()), &answer(sent)).await;
        assert_eq!(observation.ok, passes, "{body:?}: {observation:?}");
    }
    let far = |fill: usize| [vec![b'x'; fill], b"\"db\": \"ok\"".to_vec()].concat();
    let (observation, _) = probe(check(text.clone()), &answer(&far((64 << 10) - 10))).await;
    assert!(observation.ok, "{observation:?}");
    let (observation, _) = probe(check(text), &answer(&far(64 << 10))).await;
    assert_eq!(observation.reason, "HTTP 200, but the body does not match");
}

#[tokio::test]
async fn invert_swaps_pass_and_failure() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let tcp = Check::Tcp(TcpCheck { port: 1, send: None, expect: None, steps: Vec::new() });
    let mut target = target(listener.local_addr().unwrap(), tcp);
    Arc::make_mut(&mut target.monitor).invert = true;
    let observation = Prober::new(&target, &TlsSettings::default()).probe().await;
    assert_eq!((observation.ok, observation.reason.as_str()), (false, "inverted: connected"));
    drop(listener);
    let observation = Prober::new(&target, &TlsSettings::default()).probe().await;
    assert!(observation.ok && observation.reason.contains("refused"), "{observation:?}");
}

#[tokio::test]
async fn closed_port_fails_as_refused() {
    let address = gslb_test_loopback::fresh_socket_address();
    let listener = TcpListener::bind(address).await.unwrap();
    let tcp = || Check::Tcp(TcpCheck { port: 1, send: None, expect: None, steps: Vec::new() });
    assert_eq!(prober(address, tcp()).probe().await.reason, "connected");
    drop(listener);
    for check in [tcp(), Check::Http(get(Some("x.example")))] {
        let observation = prober(address, check).probe().await;
        assert!(!observation.ok && observation.reason.contains("refused"), "{observation:?}");
    }
}

#[tokio::test]
async fn silent_server_times_out() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut target = target(listener.local_addr().unwrap(), Check::Http(get(None)));
    Arc::make_mut(&mut target.monitor).timeout_ms = 20;
    let observation = Prober::new(&target, &TlsSettings::default()).probe().await;
    assert_eq!(observation.reason, "no answer within 20ms");
    assert!(observation.took >= Duration::from_millis(20));
}

#[tokio::test]
async fn forbidden_address_is_never_contacted() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let target = target(listener.local_addr().unwrap(), Check::Http(get(None)));
    let refused = Err(Allowed::Metadata);
    let prober = Prober::with_permission(&target, &TlsSettings::default(), refused);
    let observation = prober.probe().await;
    let expected = "127.0.0.1 is a metadata address, which probes may not use";
    assert_eq!((observation.ok, observation.reason.as_str()), (false, expected));
    assert!(listener.accept().now_or_never().is_none(), "the probe must not connect");
}

#[tokio::test]
async fn path_is_percent_encoded_only_when_necessary() {
    let ok = b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
    for (typed, sent) in [
        ("/health?q={\"deep\":true}", "/health?q={%22deep%22:true}"),
        ("/a%20b?c=<d>", "/a%20b?c=%3Cd%3E"),
        ("/caf\u{e9}", "/caf\u{e9}"),
    ] {
        let check = HttpCheck { path: typed.to_owned(), ..get(None) };
        let (observation, request) = probe(check, ok).await;
        let line = format!("GET {sent} HTTP/1.1\r\n");
        assert!(observation.ok && request.starts_with(&line), "{observation:?} {request}");
    }
}

#[tokio::test]
async fn malformed_headers_are_tolerated() {
    let many = "x-a: 1\r\n".repeat(150);
    for head in ["My Header: 2\r\n", "Content-Length : 2\r\n", "x: a\r\n  b\r\n", &many] {
        let answer = format!("HTTP/1.1 200 OK\r\n{head}\r\nok");
        let (observation, _) = probe(get(None), answer.as_bytes()).await;
        assert!(observation.ok, "{head:?}: {observation:?}");
    }
}

#[tokio::test]
async fn body_matches_in_utf8_and_windows_1252() {
    let body = BodyMatch::Text("Gr\u{fc}\u{df}e".to_owned());
    for page in ["Gr\u{fc}\u{df}e".as_bytes(), b"Gr\xfc\xdfe"] {
        let answer = [&b"HTTP/1.1 200 OK\r\ncontent-length: 99\r\n\r\n"[..], page].concat();
        let (observation, _) =
            probe(HttpCheck { body: Some(body.clone()), ..get(None) }, &answer).await;
        assert!(observation.ok, "{observation:?}");
    }
}
