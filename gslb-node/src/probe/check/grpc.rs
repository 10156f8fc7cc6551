//! Health checks that call the gRPC health service (grpc.health.v1.Health/Check).

use bytes::Bytes;
use gslb_data_path::protobuf::{Field, put_varint, take_field};
use gslb_model::monitor::GrpcCheck;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http2;
use hyper::header::{CONTENT_TYPE, HeaderMap, TE};
use hyper::{Request, Response, body::Incoming};
use hyper_util::rt::{TokioExecutor, TokioIo};
use std::net::SocketAddr;

use super::http::drive;
use super::line::{Alpn, Connector, Opened, authority};
use super::prober::READ_MAX;
use crate::probe::failure::Failure;
use crate::probe::observation::Passed;
use crate::probe::tls::TlsSettings;

/// The value of HealthCheckResponse.ServingStatus that means healthy.
const SERVING: u64 = 1;

pub(super) struct GrpcProbe {
    connector: Connector,
    uri: String,
    /// The encoded request body: the gRPC frame header and the protobuf message.
    message: Bytes,
}

impl GrpcProbe {
    pub(super) fn new(
        check: &GrpcCheck,
        address: SocketAddr,
        tls: &TlsSettings,
    ) -> Result<Self, String> {
        let options = check.tls.as_ref().map(|options| (options, check.host.as_deref()));
        let connector = Connector::new(address, options, Alpn::Http2, tls)?;
        let scheme = if check.tls.is_some() { "https" } else { "http" };
        let host = check.host.clone().unwrap_or_else(|| authority(address));
        let uri = format!("{scheme}://{host}/grpc.health.v1.Health/Check");
        Ok(Self { connector, uri, message: frame(&check.service)? })
    }

    pub(super) async fn check(&self) -> Result<Passed, Failure> {
        let request = Request::post(self.uri.as_str())
            .header(CONTENT_TYPE, "application/grpc")
            .header(TE, "trailers")
            .body(Full::new(self.message.clone()))
            .map_err(|error| error.to_string())?;
        let Opened { stream, warning } = self.connector.open().await?;
        let failed = |error: hyper::Error| Failure::from_error(&error);
        let builder = http2::Builder::new(TokioExecutor::new());
        let (mut sender, connection) =
            builder.handshake(TokioIo::new(stream)).await.map_err(failed)?;
        let exchange = async {
            let response = sender.send_request(request).await.map_err(failed)?;
            read(response).await
        };
        match drive(connection, exchange).await? {
            SERVING => Ok(Passed { warning, ..Passed::with_reason("SERVING") }),
            2 => Err("NOT_SERVING".into()),
            3 => Err(Failure::rejection("SERVICE_UNKNOWN")),
            other => Err(format!("the health status is {other}, not SERVING").into()),
        }
    }
}

/// Encodes the health request for `service`: a five-byte frame header, then the name as protobuf string field 1.
fn frame(service: &str) -> Result<Bytes, String> {
    let mut message = Vec::new();
    if !service.is_empty() {
        message.push(0x0a);
        put_varint(service.len() as u64, &mut message);
        message.extend_from_slice(service.as_bytes());
    }
    let length = u32::try_from(message.len()).map_err(|error| error.to_string())?;
    let mut frame = vec![0];
    frame.extend(length.to_be_bytes());
    frame.extend(message);
    Ok(frame.into())
}

/// Reads a response and returns its serving status. Fails on an HTTP error, a gRPC error or a malformed body.
async fn read(response: Response<Incoming>) -> Result<u64, Failure> {
    let status = response.status();
    if !status.is_success() {
        let status = status.as_u16();
        return Err(Failure::status(status, format!("HTTP {status}")));
    }
    grpc_status(response.headers())?;
    let mut incoming = response.into_body();
    let mut body = Vec::new();
    while let Some(frame) = incoming.frame().await {
        let frame = frame.map_err(|error| Failure::from_error(&error))?;
        if let Some(trailers) = frame.trailers_ref() {
            grpc_status(trailers)?;
        } else if let Some(data) = frame.data_ref() {
            if body.len() + data.len() > READ_MAX {
                return Err("the answer is too large".into());
            }
            body.extend_from_slice(data);
        }
    }
    decode_status(&body).ok_or_else(|| "the answer is not a HealthCheckResponse".into())
}

/// Returns an error if the `grpc-status` in the headers or trailers reports a failed call.
fn grpc_status(fields: &HeaderMap) -> Result<(), Failure> {
    let field = |name: &str| fields.get(name).and_then(|value| value.to_str().ok());
    match field("grpc-status") {
        None | Some("0") => Ok(()),
        Some("5") => Err(Failure::rejection("the server does not know this service")),
        Some("12") => Err(Failure::rejection("the server has no gRPC health service")),
        Some(code) => {
            Err(format!("gRPC status {code} {}", field("grpc-message").unwrap_or_default()).into())
        }
    }
}

/// Decodes the serving status, which is protobuf field 1, from a response body. A missing field means 0 (UNKNOWN).
fn decode_status(body: &[u8]) -> Option<u64> {
    let (&[compressed, a, b, c, d], message) = body.split_first_chunk::<5>()?;
    let length = u32::from_be_bytes([a, b, c, d]) as usize;
    let mut rest = message.get(..length).filter(|_| compressed == 0)?;
    let mut status = 0;
    while !rest.is_empty() {
        if let Field { number: 1, varint: Some(value), .. } = take_field(&mut rest)? {
            status = value;
        }
    }
    Some(status)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodes_requests_and_decodes_responses() {
        assert_eq!(frame("").unwrap().as_ref(), [0, 0, 0, 0, 0]);
        assert_eq!(frame("ab").unwrap().as_ref(), [0, 0, 0, 0, 4, 0x0a, 2, b'a', b'b']);
        let long = frame(&"x".repeat(200)).unwrap();
        assert_eq!(long.get(..8).unwrap(), [0, 0, 0, 0, 203, 0x0a, 0xc8, 1]);
        for (body, status) in [
            (&[0, 0, 0, 0, 2, 8, 1][..], Some(1)),
            (&[0, 0, 0, 0, 0], Some(0)),
            // An unknown field precedes the status field.
            (&[0, 0, 0, 0, 6, 0x12, 2, 9, 9, 8, 2], Some(2)),
            (&[1, 0, 0, 0, 2, 8, 1], None),
            (&[0, 0, 0, 0, 9, 8, 1], None),
            (&[0, 0, 0, 0, 1, 8], None),
            (&[], None),
        ] {
            assert_eq!(decode_status(body), status, "{body:?}");
        }
    }
}
