//! Zone transfers over TLS (RFC 9103).

use crate::dns::secondary_zones::{wait_for_serial, with_key, zone};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::name_server::{NameServer, Vendor, dig};
use gslb_tests::{loopback, programs};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use std::net::SocketAddr;

const APEX: &str = "shop.example";

/// Returns a CA certificate with the given name, a certificate for `ns1.shop.example` that this CA signed, and that
/// certificate's key.
fn certificates(ca_name: &str) -> [String; 3] {
    let [signer, key] = [(); 2].map(|()| KeyPair::generate().unwrap());
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, ca_name);
    let ca = params.self_signed(&signer).unwrap();
    let server = CertificateParams::new(["ns1.shop.example".to_owned()]).unwrap();
    let server = server.signed_by(&key, &Issuer::new(params, signer)).unwrap();
    [ca.pem(), server.pem(), key.serialize_pem()]
}

/// Transfers a zone over TLS from a BIND primary through the node to a BIND secondary.
#[test]
fn section_7_transfers_in_and_out_over_tls() {
    programs::need(&["named", "dig"]);
    let mut cluster = with_key(1);
    let ([ca, pem, key], [other, ..]) = (certificates("own"), certificates("other"));
    let (file, key) = (cluster.write("dns.pem", &pem), cluster.write("dns.key", key));
    let (node, over_tls) =
        (cluster.nodes[0].dns(), SocketAddr::new(cluster.nodes[0].address(), 8853));
    let tls =
        format!("[dns.tls]\nlisten = \"{over_tls}\"\ncertificate = {file:?}\nkey = {key:?}\n");
    cluster.nodes[0].restart_with(|text| format!("{text}\n{tls}"));

    let [mut primary, mut secondary] = [(); 2].map(|()| NameServer::new(Vendor::Bind, &[APEX]));
    let port = loopback::fresh_port();
    primary.extra_config = format!("tls own {{ cert-file {file:?}; key-file {key:?}; }};\n");
    primary.options = format!("listen-on port {port} tls own {{ 127.0.0.1; }};");
    primary.notify = vec![node];
    primary.write_zone(APEX, &zone(1, ""));
    primary.start();
    let apply = |name: &str, ca: &str| {
        let mut traffic = TrafficFile::default();
        traffic
            .zone(APEX)
            .string("primaries", format!("127.0.0.1:{port}"))
            .string("key", "xfr")
            .value("tls", true)
            .string("server_name", name)
            .string("ca", ca);
        let text = traffic.finish();
        cluster.operator.retry("apply --wait -f", &[&cluster.write("traffic.toml", text)]);
    };
    // Section 7.5: the primary is rejected if its name or its CA is wrong.
    apply("ns2.shop.example", &ca);
    cluster.operator.wait_for("status --wide", "not valid for name");
    apply("ns1.shop.example", &other);
    cluster.operator.wait_for("status --wide", "UnknownIssuer");
    apply("ns1.shop.example", &ca);
    wait_for_serial(&cluster, APEX, 1);

    let add = format!("secondary add ns2 --key xfr --tls-only --notify {}", secondary.address);
    cluster.operator.run(&add, &[]);
    assert!(dig(node, "+key shop.example AXFR").contains("Transfer failed"));
    (secondary.primaries, secondary.zone_options) = (vec![over_tls], "tls ephemeral".to_owned());
    secondary.start();
    let serial = Query::new("serial.shop.example.", "TXT");
    serial.until(secondary.address, |answer| answer.data() == ["1"]);
    primary.write_zone(APEX, &zone(2, ""));
    serial.until(secondary.address, |answer| answer.data() == ["2"]);
    assert!(primary.log().contains("IXFR ended"), "{}", primary.log());
}
