//! Tests health checks over TLS against OpenSSL and nginx: unusual certificates, redirects and load balancer pages.

use super::balancers::start_nginx;
use super::checks::{add_server, base_file, openssl, serve_with, wait_for};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::{loopback, programs, wait};
use std::fs;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;

const P256: &str = "ec -pkeyopt ec_paramgen_curve:prime256v1";

/// Creates a self-signed certificate, and returns the `ca` setting that pins it.
fn self_signed(dir: &Path, name: &str, key_and_options: &str) -> String {
    let files = format!("-keyout {name}.key -out {name}.pem -subj /CN={name}");
    openssl(dir, None, &format!("req -x509 -nodes {files} -newkey {key_and_options}"));
    pin(dir, name)
}

fn pin(dir: &Path, name: &str) -> String {
    format!("ca = '''\n{}'''", fs::read_to_string(dir.join(format!("{name}.pem"))).unwrap())
}

/// Creates the certificate `v1`, of X.509 version 1.
fn version_1(dir: &Path) {
    let request = format!("req -new -nodes -keyout v1.key -out v1.csr -subj /CN=v1 -newkey {P256}");
    openssl(dir, None, &request);
    // Since version 3.2, OpenSSL creates version 1 only on request.
    let help = std::process::Command::new("openssl").args(["req", "-help"]).output().unwrap();
    let help = [help.stdout, help.stderr].concat();
    let command = if String::from_utf8_lossy(&help).contains("-x509v1") {
        "req -x509v1 -config /dev/null -key v1.key"
    } else {
        "x509 -req -signkey v1.key"
    };
    openssl(dir, None, &format!("{command} -in v1.csr -out v1.pem"));
}

#[test]
fn unusual_certificates_pass_unverified_or_pinned() {
    programs::need(&["openssl"]);
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let dir = cluster.directory();
    version_1(dir);
    self_signed(dir, "critical", &format!("{P256} -addext 1.2.3.4=critical,ASN1:NULL"));
    self_signed(dir, "short", "rsa:1024 -sha1");
    self_signed(dir, "pss", "rsa-pss -pkeyopt rsa_keygen_bits:1024");
    self_signed(dir, "p521", "ec -pkeyopt ec_paramgen_curve:secp521r1");
    let (mut file, mut servers, mut expected) = (base_file(), Vec::new(), Vec::new());
    for (name, versions, refusal) in [
        ("v1", &[2, 3][..], Some("its certificate is not X.509 version 3")),
        ("critical", &[2, 3], Some("its certificate has an unknown critical extension")),
        ("short", &[2, 3], None),
        ("pss", &[3], None),
        ("p521", &[3], None),
    ] {
        for minor in versions {
            let options = [&format!("-tls1_{minor}"), "-cipher", "DEFAULT@SECLEVEL=0"];
            let server = serve_with(dir, name, &options);
            let mut add =
                |trust: &str, kind: &str, settings: &str, up: bool, reason: &'static str| {
                    let id = format!("{name}-{minor}-{trust}");
                    add_server(&mut file, &id, server.1, kind, settings);
                    expected.push((id, up, reason));
                };
            add("any", "https", "verify = false", true, "HTTP 200");
            if let Some(reason) = refusal {
                add("pinned", "tls", &pin(dir, name), true, "TLS handshake");
                add("other", "tls", &pin(dir, "p521"), false, reason);
            }
            servers.push(server);
        }
    }
    cluster.apply(&file.finish());
    for (id, up, reason) in expected {
        wait_for(&cluster, &id, up, reason);
    }
}

/// Returns an nginx configuration that redirects port 8080 to HTTPS at port 8443. The HTTPS server also returns the
/// responses of Envoy's `/ready`, depending on the files in `dir`.
fn nginx_config(dir: &Path, servers: [SocketAddr; 2]) -> String {
    let (dir, [one, two]) = (dir.display(), servers);
    format!(
        r#"events {{}}
http {{
    server {{ listen {ip}:8080; return 301 https://$host:8443$request_uri; }}
    server {{
        listen {one} ssl; listen {two} ssl;
        ssl_certificate {dir}/lb.pem; ssl_certificate_key {dir}/lb.key;
        location = /nginx_status {{ stub_status; }}
        location = /ready {{
            if (-f {dir}/broken) {{ return 503; }}
            if (-f {dir}/draining) {{ return 503 "DRAINING\n"; }}
            return 200 "LIVE\n";
        }}
    }}
}}
"#,
        ip = one.ip()
    )
}

#[test]
fn balancers_are_read_over_tls_and_a_drain_keeps_the_answers() {
    programs::need(&["openssl", "nginx"]);
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let dir = cluster.directory();
    let pinned = self_signed(dir, "lb", P256);
    let servers = [(); 2].map(|()| SocketAddr::new(loopback::fresh(), 8443));
    let _nginx = start_nginx(dir, servers[0].ip(), &nginx_config(dir, servers));
    wait::until("nginx to listen", || TcpStream::connect(servers[1]));
    let mut file = base_file();
    let redirected =
        "host = \"www.shop.example\"\npath = \"/ready\"\nredirects = 1\nbody = \"LIVE\"";
    add_server(&mut file, "redirect", SocketAddr::new(servers[0].ip(), 8080), "http", redirected);
    add_server(&mut file, "nginx", servers[0], "nginx", &pinned);
    add_server(&mut file, "untrusted", servers[0], "nginx", "tls = true");
    file.region("iad");
    add_server(&mut file, "envoy", servers[0], "envoy", "verify = false");
    file.endpoint("envoy-iad", "iad").address(servers[1].ip());
    file.policy("sorry").string("all_down", "fallback").strings("fallback", ["192.0.2.1"]);
    file.name("www.shop.example", "envoy").policy("sorry");
    cluster.apply(&file.finish());
    wait_for(&cluster, "redirect", true, "HTTP 200");
    wait_for(&cluster, "nginx", true, " connections");
    wait_for(&cluster, "untrusted", false, "its certificate is self-signed");
    let wait_for_both = |up, reason: &str| {
        ["envoy", "envoy-iad"].into_iter().for_each(|id| wait_for(&cluster, id, up, reason));
    };
    wait_for_both(true, "LIVE");

    cluster.write("draining", "");
    wait_for_both(false, "Envoy is DRAINING");
    wait_for(&cluster, "redirect", false, "HTTP 301 to HTTPS at port 8443, then HTTP 503");
    let www = Query::new("www.shop.example.", "A");
    let answer = www.ask(cluster.nodes[0].dns()).data();
    assert!(servers.iter().any(|server| answer == [server.ip().to_string()]), "{answer:?}");

    // The same status without Envoy's state confirms the failure.
    cluster.write("broken", "");
    cluster.wait_for_answer(&[0], &www, |response| response.data() == ["192.0.2.1"]);
}
