//! Tests of reading and writing every kind of monitor, and of the errors for invalid monitors.

use super::tests::parse;
use super::write;
use crate::MonitorId;
use crate::monitor::{Allowed, BodyMatch, Check, HttpVersion, Monitor, Need, Quorum, QuorumRule};
use std::assert_matches;

const EVERY_KIND: &str = r#"
[[monitors]]
id = "http"
kind = "http"
path = "/health"
headers = ["X-Probe: yes", "authorization:Basic YTpi"]
body_regex = '"status":\s*"ok"'
http = "2"
redirects = 2
cooldown = "10s"
hold = "5m"

[[monitors]]
id = "https"
kind = "https"
host = "www.gslb.example:8443"
server_name = "www.gslb.example"
verify = false
body = "fine"
expiry_days = 30
allow = ["link-local"]
vantages = 5
quorum = "2"
min_vantages = 3
min_regions = 2

[[monitors]]
id = "smtp"
kind = "tcp"
port = 25
send = "EHLO probe\r\n"
expect = "250"

[[monitors]]
id = "tls"
kind = "tls"

[[monitors]]
id = "dns"
kind = "dns"
query = "www.gslb.example"
type = "AAAA"
rcode = "NXDOMAIN"
transport = "tcp"

[[monitors]]
id = "grpc"
kind = "grpcs"
port = 443
service = "shop.v1.Cart"
host = "cart.gslb.example"

[[monitors]]
id = "ping"
kind = "icmp"
invert = true

[[monitors]]
id = "push"
kind = "push"

[[monitors]]
id = "all"
kind = "calculated"
of = ["http", "ping", "push"]
need = "2"
"#;

#[test]
fn all_monitor_kinds_round_trip() {
    let first = parse(EVERY_KIND).unwrap_or_else(|errors| panic!("{errors}"));
    assert_eq!(first.monitors.len(), 9);
    let text = write(&first);
    let second = parse(&text).unwrap_or_else(|errors| panic!("{errors}\n{text}"));
    assert_eq!(second, first);
    assert_eq!(write(&second), text);
}

#[test]
fn statuses_are_numbers_texts_or_ranges() {
    let text = "[[monitors]]\nid = \"m\"\nkind = \"http\"\nhost = \"x\"\nstatus = [200, \"301\", \"4xx\"]\n";
    let config = parse(text).unwrap_or_else(|errors| panic!("{errors}"));
    let Check::Http(http) = &config.monitors["m"].check else { panic!() };
    let shown: Vec<String> = http.status.iter().map(ToString::to_string).collect();
    assert_eq!(shown, ["200", "301", "400-499"]);
}

#[test]
fn monitor_fields_are_parsed() {
    let config = parse(EVERY_KIND).unwrap();
    let monitor = |id: &str| Monitor::clone(&config.monitors[id]);
    let Check::Http(http) = monitor("http").check else { panic!() };
    assert_eq!(http.headers[1], ("authorization".to_owned(), "Basic YTpi".to_owned()));
    assert_eq!((http.version, http.redirects), (HttpVersion::Http2, 2));
    assert_matches!(http.body, Some(BodyMatch::Regex(_)));
    let https = monitor("https");
    assert_eq!(https.allow.into_iter().collect::<Vec<_>>(), [Allowed::LinkLocal]);
    let rule = QuorumRule::Count(2);
    assert_eq!(https.quorum, Quorum { rule, min_vantages: 3, min_regions: 2 });
    let tls = monitor("tls");
    assert_eq!((tls.port(), tls.cooldown_ms, tls.hold_ms), (Some(443), 30_000, 600_000));
    assert_eq!(monitor("ping").port(), None);
    let Check::Calculated(all) = monitor("all").check else { panic!() };
    assert_eq!((all.of.len(), all.need), (3, Need::Count(2)));
    let leaves = config.leaves(&config.monitors["all"]);
    let leaves: Vec<&MonitorId> = leaves.iter().map(|leaf| &leaf.id).collect();
    assert_eq!(leaves, ["http", "ping", "push"].map(|id| &config.monitors[id].id));
}

#[test]
fn invalid_monitors_report_errors() {
    for (lines, expected) in [
        ("kind = \"smtp\"\nport = 1\nbody = \"x\"", "expected \"http\""),
        ("kind = \"tcp\"", "needs a port"),
        ("kind = \"http\"\nheaders = [\"a b: c\"]", "\"a b: c\": expected \"name: value\""),
        ("kind = \"http\"\nheaders = [\"a\"]", "expected \"name: value\""),
        ("kind = \"http\"\nbody = \"a\"\nbody_regex = \"a\"", "not both"),
        ("kind = \"http\"\nbody_regex = \"(\"", "unclosed group"),
        ("kind = \"http\"\nbody_regex = \"(a{900}){900}\"", "size limit"),
        ("kind = \"http\"\nbody = \"a\"\nmethod = \"HEAD\"", "no body to check"),
        ("kind = \"http\"\nredirects = 6", "6 is not within 0 to 5"),
        ("kind = \"http\"\nhttp = \"3\"", "expected \"1.1\" or \"2\""),
        ("kind = \"http\"\nca = \"x\"", "unknown field"),
        ("kind = \"https\"\nca = \"x\"", "PEM form"),
        ("kind = \"https\"\nserver_name = \"a b\"", "expected a host name"),
        ("kind = \"dns\"", "this field is required"),
        ("kind = \"dns\"\nquery = \"a.example\"\ntype = \"NONSENSE\"", "is not a record type"),
        ("kind = \"dns\"\nquery = \"a.example\"\nrcode = \"ok\"", "expected \"NOERROR\""),
        ("kind = \"icmp\"\nport = 1", "unknown field"),
        ("kind = \"icmp\"\nallow = [\"loopback\"]", "expected \"link-local\" or \"metadata\""),
        ("kind = \"icmp\"\ncooldown = \"2h\"\nhold = \"1h\"", "at least cooldown"),
        ("kind = \"icmp\"\ncooldown = \"25h\"", "is not within 0ms to 1d"),
        ("kind = \"icmp\"\nquorum = \"most\"", "expected \"majority\""),
        ("kind = \"icmp\"\nvantages = 2\nmin_regions = 3", "the endpoint could never be down"),
        ("kind = \"calculated\"\nof = []", "1 to 16 monitors"),
        ("kind = \"calculated\"\nof = [\"gone\"]", "there is no monitor gone"),
        ("kind = \"calculated\"\nof = [\"x\"]", "x is calculated itself"),
        ("kind = \"calculated\"\nof = [\"ok\", \"ok\"]", "ok is named twice"),
        ("kind = \"calculated\"\nof = [\"ok\"]\nneed = \"2\"", "\"1\" to \"1\""),
        ("kind = \"calculated\"\nof = [\"ok\"]\nrise = 1", "not allowed in a calculated monitor"),
    ] {
        let ok = "[[monitors]]\nid = \"ok\"\nkind = \"icmp\"\n";
        let errors = match parse(&format!("{ok}[[monitors]]\nid = \"x\"\n{lines}\n")) {
            Ok(_) => panic!("{lines} is accepted"),
            Err(errors) => errors.to_string(),
        };
        assert!(errors.contains(expected), "{lines}: {errors}");
        assert!(errors.contains("monitors[x]"), "{lines}: {errors}");
    }
}

#[test]
fn restricted_or_invalid_probe_target_is_rejected() {
    let with = |endpoint: &str, allow: &str| {
        parse(&format!(
            "[[regions]]\nid = \"eu\"\n\
             [[monitors]]\nid = \"ping\"\nkind = \"icmp\"\nallow = [{allow}]\n\
             [[monitors]]\nid = \"any\"\nkind = \"calculated\"\nof = [\"ping\"]\n\
             [[pools]]\nid = \"web\"\nmonitor = \"any\"\n\
             endpoints = [{{ id = \"a\", region = \"eu\", {endpoint} }}]\n"
        ))
    };
    let metadata = "address = \"192.0.2.1\", probe = \"169.254.169.254\"";
    let errors = with(metadata, "\"link-local\"").unwrap_err().to_string();
    let expected = "monitor ping would have to `allow` \"metadata\"";
    assert!(errors.contains(expected) && errors.contains("endpoints[a]"), "{errors}");
    assert!(with(metadata, "\"metadata\"").is_ok());
    for named in ["alias = \"x.example.net\"", "address = \"192.0.2.1\", probe = \"x.example:81\""]
    {
        assert!(with(named, "").is_ok(), "its address is looked up: {named}");
    }
    let errors = with("address = \"192.0.2.1\", probe = \"http://x\"", "").unwrap_err();
    assert!(errors.to_string().contains("an address or a host name"), "{errors}");
    assert!(with("alias = \"x.example.net\", probe = \"192.0.2.1\"", "").is_ok());
}
