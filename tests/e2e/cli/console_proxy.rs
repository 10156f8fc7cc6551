//! Tests the team console behind nginx with a minimal proxy configuration.

use crate::cli::console::{certificate, team_console, token};
use crate::traffic;
use gslb_tests::browser::Browser;
use gslb_tests::cluster::Cluster;
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs};
use std::fs;
use std::process::Command;

/// Starts nginx as a reverse proxy for `site`. Returns the process and its URL, `https://ADDRESS:8443`.
fn start_nginx(cluster: &Cluster, site: &str) -> (Process, String) {
    let (dir, address) = (cluster.directory().join("nginx"), loopback::fresh());
    fs::create_dir(&dir).unwrap();
    let [certificate, key] = certificate(&dir);
    let temporary: String = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("  {kind}_temp_path {}/{kind};\n", dir.display()))
        .concat();
    let config = format!(
        "daemon off;\nmaster_process off;\npid {0}/pid;\nerror_log stderr;\nevents {{}}\nhttp {{\n{temporary}  access_log off;\n  gzip on;\n\
         \x20 server {{\n    listen {address}:8443 ssl;\n    ssl_certificate {1};\n    ssl_certificate_key {2};\n\
         \x20   location / {{ proxy_pass {site}; }}\n  }}\n}}\n",
        dir.display(),
        certificate.display(),
        key.display()
    );
    let file = dir.join("nginx.conf");
    fs::write(&file, config).unwrap();
    let mut command = Command::new(programs::find("nginx").unwrap());
    command.arg("-e").arg("stderr").arg("-c").arg(&file);
    (Process::start("nginx", &mut command, &dir.join("log")), format!("https://{address}:8443"))
}

#[test]
fn console_works_behind_reverse_proxy() {
    programs::need(&["chromium", "chromedriver", "nginx"]);
    let (cluster, servers) = traffic::probed(1);
    let secret = token(&cluster, "ann", "operator");
    let (_console, inner) = team_console(&cluster);
    let (_nginx, site) = start_nginx(&cluster, &inner);
    let browser = Browser::start(cluster.directory());
    // A deep link opens the requested page after sign-in.
    browser.open(&format!("{site}/regions/fra"));
    browser.type_into("[name=token]", &format!("{}\u{e007}", secret.trim()));
    browser.wait_for("#state", "fra is up");
    servers[0].answer_with(503);
    browser.wait_for("#state", "fra is down");
    browser.open(&format!("{site}/change?region=iad&action=drain&for=1h"));
    browser.type_into("#reason", "INC-1\u{e007}");
    browser.wait_for(".notice.hand", "iad");
    assert_eq!(cluster.operator.json("overrides")[0]["target"], "iad");
}
