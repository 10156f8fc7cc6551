//! Tests sign-ins with a real OpenID Connect provider and a real browser, and the ID tokens of workloads.

use crate::cli::console::team_console;
use crate::signer::Signer;
use crate::traffic::{self, steers_to, www};
use gslb_tests::browser::Browser;
use gslb_tests::cluster::Cluster;
use gslb_tests::operator::{Operator, list};
use gslb_tests::process::Process;
use gslb_tests::receiver::Receiver;
use gslb_tests::{loopback, programs, tree, wait};
use serde_json::json;
use std::net::IpAddr;
use std::process::Command;

/// Starts the provider with a new signing key.
fn start_provider(
    cluster: &Cluster,
    address: IpAddr,
    site: &str,
    groups_in_token: bool,
) -> Process {
    let mut node = Command::new("node");
    node.arg(tree::root().join("tests/e2e/cluster/provider.mjs")).current_dir(cluster.directory());
    node.args([
        &programs::oidc_provider(),
        &address.to_string(),
        site,
        &groups_in_token.to_string(),
    ]);
    let mut provider =
        Process::start("provider", &mut node, &cluster.directory().join("provider.log"));
    provider.wait_for(&format!("ready with groups {groups_in_token}"));
    provider
}

/// The flags for a CLI without a secret, and a console with one.
const PUBLIC_CLIENT: [&str; 2] =
    ["--client-id gslbctl --console-client-id console", "--console-secret-file"];

/// Registers the provider, with a rule for the groups `ann` and `bo`.
fn add_provider(cluster: &Cluster, address: IpAddr, [clients, secret_flag]: [&str; 2]) {
    let generated = rcgen::generate_simple_self_signed(vec![address.to_string()]).unwrap();
    let ca = cluster.write("provider.pem", generated.cert.pem());
    cluster.write("provider.key", generated.signing_key.serialize_pem());
    let secret = cluster.write("secret", "\u{feff}s3cret +&=%\r\n");
    let add =
        format!("sso add corp --issuer https://{address}:9443 {clients} --scope email,groups");
    cluster.operator.run(&add, &["--ca", &ca, secret_flag, &secret]);
    cluster.operator.run("sso add-rule corp admins --claim groups=ann --role admin", &[]);
    cluster
        .operator
        .run("sso add-rule corp fra --claim groups=bo --role operator --region fra", &[]);
}

/// Fills in the provider's forms.
fn sign_in_as(browser: &Browser, account: &str) {
    browser.wait_for("h1", "Sign-in");
    browser.type_into("[name=login]", account);
    browser.type_into("[name=password]", "x\u{e007}");
    browser.wait_for("h1", "Authorize");
    browser.click("button[type=submit]");
}

/// Runs `gslbctl login` with a new context. Returns that context and the output.
fn login(cluster: &Cluster, browser: &Browser, account: &str, flag: &str) -> (Operator, String) {
    let (context, log) = ["toml", "log"]
        .map(|end| cluster.directory().join(format!("{account}{flag}.{end}")))
        .into();
    let mut command = Command::new(programs::gslbctl());
    command.arg("--context").arg(&context).args(["login", flag]);
    if !context.exists() {
        command.args(cluster.nodes.iter().flat_map(|node| ["--server".to_owned(), node.api()]));
        command.arg("--ca").arg(cluster.operator.context().with_file_name("ca.pem"));
    }
    std::fs::write(&log, "").unwrap();
    let mut login = Process::start("login", &mut command, &log);
    login.wait_for("\n");
    let prompt = login.log();
    browser.forget_cookies();
    browser
        .open(prompt.split_whitespace().find(|word| word.starts_with("https://")).expect(&prompt));
    if flag == "--device" {
        browser.type_into(
            "[name=user_code]",
            &format!("{}\u{e007}", prompt.split_whitespace().last().unwrap()),
        );
        browser.wait_for("h1", "Confirm");
        browser.click("button[autofocus]");
    }
    sign_in_as(browser, account);
    login.wait();
    (Operator::new(&context), login.log())
}

#[test]
fn people_sign_in_and_keep_working_without_the_provider() {
    programs::need(&["chromium", "chromedriver", "curl", "node", &programs::oidc_provider()]);
    let (mut cluster, address) = (traffic::cluster(2), loopback::fresh());
    let ((_console, site), admin) = (team_console(&cluster), cluster.operator.clone());
    add_provider(&cluster, address, PUBLIC_CLIENT);
    let mut provider = start_provider(&cluster, address, &site, false);
    let browser = Browser::start(cluster.directory());

    let (ann, said) = login(&cluster, &browser, "ann", "--no-browser");
    assert!(said.contains("ann@corp.example (corp:ann) is admin until"), "{said}");
    let (_, said) = login(&cluster, &browser, "guest", "--no-browser");
    assert!(
        said.contains("no rule of provider corp matches") && said.contains("groups is guest"),
        "{said}"
    );
    ann.run(
        "token add made-by-ann --role viewer --out",
        &[cluster.directory().join("t").to_str().unwrap()],
    );

    provider.kill();
    provider = start_provider(&cluster, address, &site, true);
    let (bo, said) = login(&cluster, &browser, "bo", "--device");
    assert!(said.contains("is operator of region fra"), "{said}");
    assert_eq!(bo.attempt("drain iad --for 1h --reason INC-1", &[]).code, 1);

    browser.forget_cookies();
    browser.open(&format!("{site}/change?region=sin&action=drain&for=1h"));
    browser.click("#provider-corp");
    sign_in_as(&browser, "ann");
    browser.wait_for("body", "ann@corp.example (corp:ann), admin");
    browser.type_into("#reason", "INC-2\u{e007}");
    browser.wait_for(".notice.hand", "sin");
    let changes = admin.json("audit --actor ann@corp.example --consistency linearizable");
    assert_eq!(
        Vec::from_iter(list(&changes["entries"]).iter().map(|it| &it["reason"])),
        ["", "INC-2"]
    );

    assert!(admin.run("user remove corp:ann", &[]).out.contains("still work: made-by-ann"));
    assert!(ann.attempt("status", &[]).err.contains("was removed"));
    browser.open(&site);
    browser.wait_for("h1", "Sign in");
    assert!(login(&cluster, &browser, "ann", "--no-browser").1.contains("was removed"));
    admin.run("user remove corp:ann --with-tokens", &[]);
    admin.run("user restore corp:ann", &[]);
    assert!(
        ann.attempt("status", &[]).err.contains("has ended")
            && admin.json("token list")["tokens"] == json!([])
    );
    logout_ends_a_copy_of_the_sign_in(&login(&cluster, &browser, "ann", "--no-browser").0);

    admin.until("the provider", "sso list", |list| list["providers"][0]["problem"].is_null());
    provider.kill();
    admin.wait_for("sso list", "cannot get the keys of corp");
    cluster.nodes.iter_mut().for_each(|node| node.kill());
    cluster.nodes[0].start();
    bo.retry("drain fra --for 1h --reason INC-3 --emergency", &[]);
    www().until(cluster.nodes[0].dns(), steers_to(1));
    assert!(bo.attempt("login --device", &[]).err.contains("Existing sign-ins"));
    cluster.nodes[1].start();
    admin.wait_for("audit --actor corp:bo", "INC-3");
    admin.run("audit verify", &[]);
    device_sign_in_works_with_a_secret(&browser, address, &site);
}

fn logout_ends_a_copy_of_the_sign_in(person: &Operator) {
    person.run("status", &[]);
    let file = person.context().with_extension("token");
    let copy = std::fs::read(&file).unwrap();
    person.run("logout", &[]);
    assert!(!file.exists());

    std::fs::write(&file, copy).unwrap();
    wait::until_true("a refusal", || person.attempt("whoami", &[]).err.contains("has ended"));
    (0..2).for_each(|_| drop(person.run("logout", &[])));
}

fn device_sign_in_works_with_a_secret(browser: &Browser, address: IpAddr, site: &str) {
    let cluster = traffic::cluster(3);
    add_provider(&cluster, address, ["--client-id console", "--client-secret-file"]);
    let _provider = start_provider(&cluster, address, site, true);
    let (_, said) = login(&cluster, browser, "bo", "--device");
    assert!(said.contains("is operator of region fra"), "{said}");
}

#[test]
fn a_workloads_token_is_refused_with_its_cause_and_its_expiry_drops_no_emergency_change() {
    const ISSUER: &str = "https://kubernetes.default.svc";
    let (mut cluster, signer) = (traffic::cluster(2), Signer::new("k1"));
    let admin = cluster.operator.clone();
    let second = Signer::new("k1");
    for (name, signer) in [("k8s", &signer), ("west", &second)] {
        let keys = cluster.write("keys", signer.keys());
        admin.run(&format!("sso add {name} --issuer {ISSUER} --audience gslb --keys"), &[&keys]);
    }
    admin.run("sso add-rule k8s ops --claim kubernetes.io.namespace=ops --role operator", &[]);
    let directory = cluster.directory().join("pod");
    admin.run("token add unused --role viewer --out", &[directory.to_str().unwrap()]);
    let with = |token: &str| {
        std::fs::write(directory.join("token"), token).unwrap();
        Operator::new(&directory.join("ctl.toml"))
    };
    let now = jsonwebtoken::get_current_timestamp();
    let pod = json!({ "aud": ["other", "gslb"], "sub": "system:serviceaccount:ops:a", "kubernetes.io": { "namespace": "ops" } });
    let changed = |claim: &str, value: serde_json::Value| {
        let mut claims = pod.clone();
        claims[claim] = value;
        signer.sign(ISSUER, &claims)
    };
    let valid = signer.sign(ISSUER, &pod);
    assert_eq!(with(&valid).json("whoami")["name"], "k8s:system:serviceaccount:ops:a");
    admin.run("sso add-rule west ops --claim kubernetes.io.namespace=ops --role viewer", &[]);
    with(&second.sign(ISSUER, &pod)).wait_for("whoami", "west:system:serviceaccount:ops:a");
    let claims = valid.split('.').nth(1).unwrap();
    let symmetric = jsonwebtoken::EncodingKey::from_secret(signer.keys().as_bytes()).unwrap();
    for (token, cause) in [
        (
            changed("iss", json!("https://other.example")),
            "no provider has its issuer https://other.example",
        ),
        (changed("aud", json!("other")), "audience is [other], not gslb"),
        (changed("aud", json!(null)), "audience is []"),
        (changed("exp", json!(now - 1)), "expired at"),
        (changed("exp", json!(now * 1_000)), "ten years ahead"),
        (changed("exp", json!(null)), "no expiry"),
        (changed("nbf", json!(now + 3_000)), "not valid before"),
        (changed("sub", json!(null)), "no subject"),
        (
            changed("kubernetes.io", json!({ "namespace": "dev" })),
            "its claim kubernetes.io.namespace is dev",
        ),
        (Signer::new("k2").sign(ISSUER, &pod), "no key k2"),
        (Signer::new("k1").sign(ISSUER, &pod), "signature does not match"),
        (format!("eyJhbGciOiJub25lIn0.{claims}."), "algorithm none"),
        (
            jsonwebtoken::encode(&jsonwebtoken::Header::default(), &pod, &symmetric).unwrap(),
            "algorithm HS256",
        ),
        ("gslbsso_AAAA".to_owned(), "run gslbctl login"),
    ] {
        let refused = with(&token).attempt("whoami", &[]);
        assert!(refused.code == 1 && refused.err.contains(cause), "{cause}: {refused:?}");
    }

    cluster.nodes[1].kill();
    admin.wait_for("status", "No quorum");
    let expiry = jsonwebtoken::get_current_timestamp() + gslb_slowdown::scaled_count(6);
    let pod = with(&changed("exp", json!(expiry)));
    pod.run("drain fra --for 1h --reason INC-1 --emergency", &[]);
    gslb_tests::wait::until_true("the expiry", || {
        pod.attempt("whoami", &[]).err.contains("expired at")
    });
    cluster.nodes[1].start();
    admin.wait_for("audit --actor k8s:system:serviceaccount:ops:a", "INC-1");
    www().until(cluster.nodes[1].dns(), steers_to(1));
}

#[test]
fn a_member_reaches_providers_and_webhooks_through_a_proxy() {
    programs::need(&["tinyproxy", "node", &programs::oidc_provider()]);
    let (mut cluster, [address, proxy_address]) =
        (traffic::cluster(1), [(); 2].map(|()| loopback::fresh()));
    let (admin, issuer, receiver) =
        (cluster.operator.clone(), format!("https://{address}:9443"), Receiver::start());
    add_provider(&cluster, address, PUBLIC_CLIENT);
    let _provider = start_provider(&cluster, address, "https://console.example", true);
    admin.run(&format!("sso add corp --issuer {issuer} --audience gslb"), &[]);
    admin.run("notify add ops --url", &[&receiver.url("/ops")]);
    let directory = cluster.directory().join("pod");
    admin.run("token add unused --role viewer --out", &[directory.to_str().unwrap()]);
    std::fs::write(directory.join("token"), Signer::new("k9").sign(&issuer, &json!({}))).unwrap();
    let refusal = || {
        format!("{:?}", Operator::new(&directory.join("ctl.toml")).attempt("whoami --json", &[]))
    };
    assert!(refusal().contains("provider_unavailable"), "the CA is unknown: {}", refusal());

    let settings = cluster
        .write("proxy.conf", format!("Listen {proxy_address}\nPort 3128\nBasicAuth ann secret\n"));
    let log = cluster.directory().join("proxy.log");
    let mut proxy =
        Process::start("tinyproxy", Command::new("tinyproxy").args(["-d", "-c", &settings]), &log);
    proxy.wait_for("Accepting connections");
    let ca = cluster.directory().join("provider.pem");
    let section = format!(
        "[outbound]\nproxy = \"http://ann:secret@{proxy_address}:3128\"\nca_file = {ca:?}\n"
    );
    cluster.nodes[0].restart_with(|text| format!("{text}\n{section}"));
    admin.retry("notify test ops", &[]);
    assert!(refusal().contains("no key k9"), "{}", refusal());
    proxy.wait_for(&format!("CONNECT {address}:9443"));
    proxy.wait_for(&format!("POST {}", receiver.url("/ops")));

    drop(proxy);
    assert_eq!(admin.attempt("notify test ops", &[]).code, 1);
    cluster.nodes[0].restart_with(|text| format!("{text}no_proxy = [\"127.0.0.0/8\"]\n"));
    admin.retry("notify test ops", &[]);
    assert_eq!(receiver.requests("/ops").len(), 2);
}
