//! Tests of gRPC and HTTP/2 probes against a mock HTTP/2 server.

use super::http_live::{get, prober};
use crate::probe::observation::Observation;
use bytes::Bytes;
use gslb_model::Check;
use gslb_model::monitor::{BodyMatch, GrpcCheck, HttpCheck, HttpVersion};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::header::HeaderMap;
use hyper::server::conn::http2;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::convert::Infallible;
use tokio::net::TcpListener;

/// Probes a server that responds to every request with the given body and trailers.
async fn probe(check: Check, body: &'static [u8], trailers: &[(&str, &str)]) -> Observation {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let prober = prober(listener.local_addr().unwrap(), check);
    let mut fields = HeaderMap::new();
    for (name, value) in trailers {
        let name: hyper::header::HeaderName = name.parse().unwrap();
        fields.insert(name, value.parse().unwrap());
    }
    let serve = tokio::spawn(async move {
        let (stream, _) = listener.accept().await.unwrap();
        let service = service_fn(move |request: Request<Incoming>| {
            let fields = fields.clone();
            async move {
                let received = request.into_body().collect().await.unwrap().to_bytes();
                // If the test gives no body, echo the request body.
                let body = if body.is_empty() { received } else { Bytes::from_static(body) };
                let body = Full::new(body).with_trailers(async move { Some(Ok(fields)) });
                Ok::<_, Infallible>(Response::new(body))
            }
        });
        let server = http2::Builder::new(TokioExecutor::new());
        let _ = server.serve_connection(TokioIo::new(stream), service).await;
    });
    let observation = prober.probe().await;
    serve.abort();
    observation
}

fn grpc(service: &str) -> Check {
    let service = service.to_owned();
    Check::Grpc(GrpcCheck { tls: None, port: 1, host: None, service })
}

#[tokio::test]
async fn grpc_health_responses_are_evaluated() {
    for (body, trailers, ok, reason) in [
        (&[0, 0, 0, 0, 2, 8, 1], [("grpc-status", "0")], true, "SERVING"),
        (&[0, 0, 0, 0, 2, 8, 2], [("grpc-status", "0")], false, "NOT_SERVING"),
        (&[0, 0, 0, 0, 2, 8, 1], [("grpc-status", "5")], false, "does not know this service"),
        (&[0, 0, 0, 0, 2, 8, 1], [("grpc-status", "12")], false, "no gRPC health service"),
        (&[0, 0, 0, 0, 9, 8, 1], [("grpc-status", "0")], false, "not a HealthCheckResponse"),
    ] {
        let observation = probe(grpc("shop.v1.Cart"), body, &trailers).await;
        assert_eq!(observation.ok, ok, "{observation:?}");
        assert!(observation.reason.contains(reason), "{observation:?}");
    }
}

#[tokio::test]
async fn http2_is_used_when_configured() {
    let body = Some(BodyMatch::Text("fine".to_owned()));
    let check = HttpCheck { version: HttpVersion::Http2, body, ..get(Some("www.gslb.example")) };
    let observation = probe(Check::Http(check.clone()), b"all fine", &[]).await;
    assert_eq!((observation.ok, observation.reason.as_str()), (true, "HTTP 200"));
    let old = HttpCheck { version: HttpVersion::Http1, ..check };
    let observation = probe(Check::Http(old), b"all fine", &[]).await;
    assert!(!observation.ok, "{observation:?}");
}
