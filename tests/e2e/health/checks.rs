//! Tests every kind of health check against a real server, including each way in which it can fail.

use gslb_slowdown::scaled;
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::{find, list};
use gslb_tests::{loopback, programs, wait};
use std::io::{Read as _, Write as _};
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Starts a traffic file with the zone `shop.example` and the region `fra`.
pub(super) fn base_file() -> TrafficFile {
    let mut file = TrafficFile::default();
    file.zone("shop.example")
        .records("@ 60 SOA ns1 h 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
    file.region("fra");
    file
}

/// Adds a monitor with short intervals, and a pool with one endpoint at `address`. All three have the ID `name`.
fn add_pool(file: &mut TrafficFile, name: &str, address: IpAddr, kind: &str, settings: &str) {
    file.monitor(name, kind)
        .interval("300ms")
        .recheck("100ms")
        .timeout("500ms")
        .fall(2)
        .rise(2)
        .cooldown("0ms")
        .raw(settings);
    file.pool(name).monitor(name);
    file.endpoint(name, "fra").address(address);
}

/// Adds a pool as [`add_pool`] does, with a monitor that probes the port of `server`.
pub(super) fn add_server(
    file: &mut TrafficFile,
    name: &str,
    server: SocketAddr,
    kind: &str,
    settings: &str,
) {
    add_pool(file, name, server.ip(), kind, &format!("port = {}\n{settings}", server.port()));
}

/// A TCP server that sends a greeting to each client. It can be switched to an error response or to silence.
struct Greeter {
    address: SocketAddr,
    is_healthy: Arc<AtomicBool>,
}

impl Greeter {
    fn start(healthy_reply: &'static str, unhealthy_reply: Option<&'static str>) -> Self {
        let listener = TcpListener::bind((loopback::fresh(), 0)).unwrap();
        let (address, is_healthy) =
            (listener.local_addr().unwrap(), Arc::new(AtomicBool::new(true)));
        let switch = Arc::clone(&is_healthy);
        std::thread::spawn(move || {
            // Connections that get no reply stay open, so that they hang until the client times out.
            let mut hung: Vec<TcpStream> = Vec::new();
            for mut stream in listener.incoming().flatten() {
                let reply = if switch.load(Ordering::Relaxed) {
                    Some(healthy_reply)
                } else {
                    unhealthy_reply
                };
                match reply {
                    Some(reply) => {
                        let _ = stream.set_read_timeout(Some(scaled(Duration::from_millis(200))));
                        let _ = stream.read(&mut [0; 512]);
                        let _ = stream.write_all(reply.as_bytes());
                    }
                    None => hung.push(stream),
                }
            }
        });
        Self { address, is_healthy }
    }

    fn set_healthy(&self, is_healthy: bool) {
        self.is_healthy.store(is_healthy, Ordering::Relaxed);
    }
}

/// Returns the single probing node's verdict on an endpoint, and the result of its last probe.
fn verdict(cluster: &Cluster, endpoint: &str) -> Option<(bool, String)> {
    let health = cluster.operator.json("health");
    let up = list(&find(&health["endpoints"], "id", endpoint)["votes"]).first()?["up"] == true;
    // Take the reason from the last probe and not from the verdict. A verdict keeps the reason of the probe that
    // changed it, and that probe may merely have timed out.
    let reason = &find(&health["probes"], "endpoint", endpoint)["reason"];
    Some((up, reason.as_str()?.to_owned()))
}

#[track_caller]
pub(super) fn wait_for(cluster: &Cluster, endpoint: &str, up: bool, reason: &str) {
    let label = format!("{endpoint} to be {up} with {reason:?}");
    let is_expected = |seen: &Option<(bool, String)>| {
        seen.as_ref()
            .is_some_and(|(is_up, actual_reason)| *is_up == up && actual_reason.contains(reason))
    };
    wait::until_matches(&label, || verdict(cluster, endpoint), is_expected);
}

#[test]
fn each_check_detects_healthy_and_failing_servers() {
    let web = Endpoint::start(loopback::fresh());
    let body = Greeter::start(
        "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nready",
        Some("HTTP/1.1 200 OK\r\ncontent-length: 7\r\n\r\nloading"),
    );
    let hung = Greeter::start("HTTP/1.1 204 OK\r\n\r\n", None);
    let mail = Greeter::start("220 mail.shop.example ready\r\n", Some("554 no\r\n"));
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let node = &cluster.nodes[0];
    let mut file = base_file();
    add_server(&mut file, "web", web.address(), "http", "path = \"/health\"");
    add_server(&mut file, "body", body.address, "http", "body_regex = \"^rea.y$\"");
    add_server(&mut file, "hung", hung.address, "http", "");
    let dialog = "send = \"EHLO probe\\r\\n\"\nexpect = \"220 \"";
    add_server(&mut file, "mail", mail.address, "tcp", dialog);
    let dns = "query = \"ns1.shop.example\"\nexpect = \"192.0.2.53\"";
    add_server(&mut file, "dns", node.dns(), "dns", dns);
    add_server(&mut file, "nodata", node.dns(), "dns", &dns.replace("ns1", "nobody"));
    file.monitor("both", "calculated").strings("of", ["web", "mail"]).string("need", "any");
    cluster.apply(&file.finish());
    for (endpoint, reason) in [
        ("web", "HTTP 200"),
        ("body", "HTTP 200"),
        ("hung", "HTTP 204"),
        ("mail", "expected text received"),
        ("dns", "NOERROR"),
    ] {
        wait_for(&cluster, endpoint, true, reason);
    }
    wait_for(&cluster, "nodata", false, "NXDOMAIN");
    web.answer_with(500);
    body.set_healthy(false);
    hung.set_healthy(false);
    mail.set_healthy(false);
    wait_for(&cluster, "web", false, "500");
    wait_for(&cluster, "body", false, "body");
    wait_for(&cluster, "hung", false, "no answer within 500ms");
    wait_for(&cluster, "mail", false, "connection was closed before");
    web.answer_with(200);
    hung.set_healthy(true);
    wait_for(&cluster, "web", true, "HTTP 200");
    wait_for(&cluster, "hung", true, "HTTP 204");
    let table = || cluster.operator.run("health --probes", &[]).out;
    wait::until_matches("the probe table to show all results", table, |output| {
        let words = ["ENDPOINT", "P99", "NOERROR", "before the expected text"];
        words.iter().all(|word| output.contains(word))
    });
    let plain = node.get("/metrics").1;
    for metric in ["gslb_probe_response_seconds{", "gslb_probe_error_ratio{", "gslb_health_frozen{"]
    {
        assert!(plain.contains(metric), "{metric} in {plain}");
    }
}

pub(crate) struct TlsServer(Child, pub(crate) SocketAddr);

impl Drop for TlsServer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(crate) fn openssl(dir: &Path, fake_time: Option<&str>, line: &str) {
    let mut command = match fake_time {
        Some(fake_time) => programs::with_fake_time("openssl", fake_time),
        None => Command::new("openssl"),
    };
    let output = command.current_dir(dir).args(line.split(' ')).output().unwrap();
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Creates a certificate for `www.shop.example`, signed by the CA in `dir`. It is issued at `fake_time`, or now.
fn certificate(dir: &Path, name: &str, fake_time: Option<&str>, days: u32) {
    openssl(
        dir,
        fake_time,
        &format!(
            "req -x509 -CA ca.pem -CAkey ca.key -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 \
             -nodes -keyout {name}.key -out {name}.pem -subj /CN={name} -days {days} -addext \
             subjectAltName=DNS:www.shop.example -addext basicConstraints=CA:FALSE"
        ),
    );
}

fn serve(dir: &Path, name: &str) -> TlsServer {
    serve_with(dir, name, &[])
}

/// Starts `openssl s_server` with the certificate `name` and further `options`.
pub(crate) fn serve_with(dir: &Path, name: &str, options: &[&str]) -> TlsServer {
    let free = TcpListener::bind((loopback::fresh(), 0)).unwrap();
    let address = free.local_addr().unwrap();
    drop(free);
    let mut server = Command::new("openssl");
    server.current_dir(dir).args(["s_server", "-quiet", "-www", "-accept", &address.to_string()]);
    server.args(["-cert", &format!("{name}.pem"), "-key", &format!("{name}.key")]).args(options);
    let server = server.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    let server = TlsServer(server.spawn().unwrap(), address);
    wait::until("the TLS server", || TcpStream::connect(address));
    server
}

#[test]
fn expired_expiring_and_untrusted_certificates_are_reported() {
    programs::need(&["openssl", "faketime"]);
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| -> PathBuf { dir.path().join(name) };
    let authority = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ca.key \
                     -out ca.pem -subj /CN=lab -days 3650";
    openssl(dir.path(), Some("@2020-01-01 00:00:00"), authority);
    certificate(dir.path(), "good", None, 365);
    certificate(dir.path(), "soon", Some("-87d"), 90);
    certificate(dir.path(), "ended", Some("@2020-02-01 00:00:00"), 30);
    let ca = std::fs::read_to_string(path("ca.pem")).unwrap();
    std::fs::create_dir(path("other")).unwrap();
    openssl(&path("other"), None, authority);
    certificate(&path("other"), "good", None, 365);
    let servers = [
        ("good", serve(dir.path(), "good")),
        ("soon", serve(dir.path(), "soon")),
        ("ended", serve(dir.path(), "ended")),
        ("other", serve(&path("other"), "good")),
    ];
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    // At first, the system trust store has the wrong CA.
    let (bundle, node) = (path("bundle.pem"), &mut cluster.nodes[0]);
    std::fs::copy(path("other/ca.pem"), &bundle).unwrap();
    node.environment.push(("SSL_CERT_FILE".to_owned(), bundle.display().to_string()));
    assert_eq!(node.stop(), Some(0));
    node.start();
    cluster.wait_for_voters();
    let mut file = base_file();
    for (name, server) in &servers {
        let settings = format!("host = \"www.shop.example\"\nca = '''\n{ca}'''");
        add_server(&mut file, name, server.1, "https", &settings);
    }
    let handshake = format!("server_name = \"elsewhere.example\"\nca = '''\n{ca}'''");
    add_server(&mut file, "elsewhere", servers[0].1.1, "tls", &handshake);
    add_server(&mut file, "public", servers[0].1.1, "https", "host = \"www.shop.example\"");
    cluster.apply(&file.finish());
    wait_for(&cluster, "good", true, "HTTP 200");
    wait_for(&cluster, "soon", true, "HTTP 200");
    wait_for(&cluster, "ended", false, "expired");
    wait_for(&cluster, "other", false, "its certificate has a signature that does not match");
    wait_for(&cluster, "elsewhere", false, "for elsewhere.example, only for www.shop.example");
    wait_for(&cluster, "public", false, "certificate");
    // An update of the system trust store takes effect without restarting the node.
    std::fs::write(&bundle, &ca).unwrap();
    wait_for(&cluster, "public", true, "HTTP 200");
    cluster.operator.until("the warning about an expiring certificate", "health", |health| {
        let warning = |name: &str| &find(&health["probes"], "endpoint", name)["warning"];
        warning("good").is_null() && warning("soon").is_string()
    });
}

#[test]
fn heartbeats_to_any_node_keep_endpoint_up() {
    programs::need(&["curl"]);
    let cluster = Cluster::form(&Setup::default());
    let mut file = base_file();
    add_pool(&mut file, "push", "192.0.2.1".parse().unwrap(), "push", "");
    cluster.apply(&file.finish().replace("interval = \"300ms\"", "interval = \"2s\""));
    let out = cluster.directory().join("push").display().to_string();
    cluster.operator.run("token add push --role operator --region fra --out", &[&out]);
    let secret = std::fs::read_to_string(cluster.directory().join("push/token")).unwrap();
    let header = format!("authorization: Bearer {}", secret.trim());
    let beat = |node: usize, endpoint: &str| {
        let url = format!("https://{}/v1/pulses/{endpoint}", cluster.nodes[node].api());
        let mut curl = Command::new("curl");
        curl.args(["-sS", "-X", "POST", "-H", &header, "--cacert"]);
        let output = curl.arg(cluster.directory().join("push/ca.pem")).arg(&url).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let votes = |up: bool| {
        let votes = cluster.operator.json("health")["endpoints"][0]["votes"].clone();
        let fit = list(&votes).iter().filter(|vote| vote["up"] == up).count();
        if fit == 3 { Ok(votes) } else { Err(votes) }
    };
    let heard_by_all = |response: &String| response.contains("[1,2,3]");
    wait::until_matches("all nodes to record a heartbeat", || beat(0, "push"), heard_by_all);
    wait::until("all nodes to vote up", || {
        beat(1, "push");
        votes(true)
    });
    let silent = wait::until("all nodes to vote down", || votes(false));
    assert!(silent[0]["reason"].as_str().unwrap().contains("no heartbeat"), "{silent:?}");
    wait::until("all nodes to vote up again", || {
        // Send two heartbeats, because the endpoint comes up only after two heartbeats within two monitor intervals.
        beat(2, "push");
        beat(2, "push");
        votes(true)
    });
    assert!(beat(0, "nobody").contains("\"not_found\""), "{}", beat(0, "nobody"));
}
