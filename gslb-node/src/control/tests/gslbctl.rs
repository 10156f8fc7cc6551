//! Tests of `gslbctl` against a real node, through its TLS listener.

use super::test_node::{TRAFFIC, TestNode};
use crate::control::serve_tls;
use axum::http::{Extensions, HeaderMap, StatusCode};
use axum::response::IntoResponse;
use axum::routing::post;
use axum::{Json, Router};
use clap::Parser as _;
use gslb_api::{
    Applied, ChangeRequest, ClearRequest, ConfigApplied, ConfigParams, ErrorCode, StatusReply,
    WeightRequest,
};
use gslb_identity::Authority;
use gslbctl::client::Client;
use gslbctl::context::{Context, FILE_NAME};
use gslbctl::error::CtlError;
use gslbctl::print::Output;
use gslbctl::session::Session;
use std::sync::{Arc, Mutex};
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Creates the `gslbctl` context of an admin of the test cluster, with the given server addresses.
fn context(lab: &TestNode, servers: &[&str]) -> Context {
    let authority = Authority::load(lab.dir.path()).unwrap();
    let dir = lab.dir.path().join("ann");
    authority.issue_admin("ann").unwrap().save(&dir).unwrap();
    let mut context = Context::create(&dir).unwrap();
    servers.iter().for_each(|server| context.add_server(server).unwrap());
    context
}

/// Serves the test node's routes, or `custom_routes` if given, on the node's API address.
fn serve(
    lab: &mut TestNode,
    others: Option<Router>,
) -> (String, watch::Sender<bool>, JoinHandle<()>) {
    let listener = tokio::net::TcpListener::from_std(lab.listener.take().unwrap()).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (stop, stopped) = watch::channel(false);
    let routes = others.unwrap_or_else(|| lab.routes.clone());
    let serving = serve_tls(listener, Arc::clone(&lab.identity), routes, stopped);
    (address, stop, tokio::spawn(serving))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_next_node_is_asked_and_the_listener_ends_cleanly() {
    let mut lab = TestNode::with_traffic().await;
    let (address, stop, serving) = serve(&mut lab, None);
    // Nothing listens on port 1 of the loopback address.
    let client = Client::new(&context(&lab, &["127.0.0.1:1", &address])).unwrap();
    let status: StatusReply = client.get("/v1/status", &()).await.unwrap();
    assert_eq!(status.cluster, "lab");
    let weight = ChangeRequest::Weight(WeightRequest {
        region: "fra".parse().unwrap(),
        pool: None,
        weight: Some(7),
        reason: String::new(),
        expect: None,
        override_safety: false,
    });
    let applied: Applied = client.change(&weight).await.unwrap();
    assert_eq!(applied.change, "set-weight fra 7");
    let clear =
        ChangeRequest::Clear(ClearRequest { target: "fra".into(), ..ClearRequest::default() });
    let refused = client.change::<Applied>(&clear).await.unwrap_err();
    assert!(
        matches!(&refused, CtlError::Refused { status: 404, body } if body.code == ErrorCode::NotFound)
    );
    stop.send_replace(true);
    serving.await.unwrap();
    let gone = client.get::<StatusReply>("/v1/status", &()).await.unwrap_err();
    let CtlError::Unreachable(tried) = &gone else { panic!("{gone}") };
    assert_eq!(tried.len(), 2, "{gone}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_foreign_certificate_is_turned_away_and_the_reason_is_said() {
    let mut lab = TestNode::start().await;
    let (address, _stop, _) = serve(&mut lab, None);
    let other = tempfile::tempdir().unwrap();
    gslbctl::cluster::init(other.path(), "other", "eve").unwrap();
    let mut foreign = Context::load(&other.path().join(FILE_NAME)).unwrap();
    foreign.add_server(&address).unwrap();
    let client = Client::new(&foreign).unwrap();
    let error = client.get::<StatusReply>("/v1/status", &()).await.unwrap_err();
    assert!(error.to_string().contains("belongs to another cluster"), "{error}");
}

#[tokio::test]
async fn a_connection_that_the_node_is_about_to_close_is_not_reused() {
    let mut lab = TestNode::start().await;
    let listener = tokio::net::TcpListener::from_std(lab.listener.take().unwrap()).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let client = Client::new(&context(&lab, &[&address])).unwrap();
    let tls = tokio_rustls::TlsAcceptor::from(lab.identity.api_server_config());
    let ((_stop, stopped), (count, connections)) = (watch::channel(false), watch::channel(0));
    let routes = Router::new().fallback(async || "ok");
    tokio::spawn(gslb_listener::serve(listener, routes, stopped, move |stream, _| {
        count.send_modify(|count| *count += 1);
        let accepted = tls.accept(stream);
        async { Some((accepted.await.ok()?, Extensions::new())) }
    }));
    client.get_text("/", &()).await.unwrap();
    tokio::time::pause();
    // Advance the time in steps, because a separate task returns the connection to the pool.
    for _ in 0..80 {
        tokio::time::advance(gslb_listener::HEADER_WITHIN / 100).await;
    }
    tokio::time::resume();
    client.get_text("/", &()).await.unwrap();
    assert_eq!(*connections.borrow(), 2);
}

/// Returns the output of `gslbctl status`.
async fn status(context: &Context, screen: Option<(usize, usize)>) -> String {
    let (output, page) = Output::on_page(screen);
    let context = Some(context.path().to_owned());
    let session = Session { context, output, typed: Vec::new(), restore: None };
    let cli = gslbctl::cli::Cli::try_parse_from(["gslbctl", "status"]).unwrap();
    cli.command.run(&session).await.unwrap();
    page.take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_status_with_2500_pools_fits_a_terminal_and_is_whole_in_a_pipe() {
    let mut lab = TestNode::start().await;
    let mut traffic = "[[regions]]\nid = \"fra\"\n[[regions]]\nid = \"iad\"\n".to_owned();
    for pool in 0..2_500 {
        let id = format!("storefront-checkout-{pool}");
        let [fra, iad] = [1, 2].map(|net| format!("10.{net}.{}.{}", pool / 250, pool % 250));
        traffic += &format!(
            "[[pools]]\nid = \"{id}\"\nendpoints = [\n{{ id = \"f{pool}\", region = \"fra\", address = \"{fra}\" }},\n\
             {{ id = \"i{pool}\", region = \"iad\", address = \"{iad}\" }},\n]\n"
        );
    }
    let (code, reply) = lab.ask("PUT", "/v1/config", &traffic).await;
    assert_eq!(code, 200, "{reply}");
    let (address, _stop, _) = serve(&mut lab, None);
    let context = context(&lab, &[&address]);
    for (columns, lines) in [(80, 24), (120, 50)] {
        let text = status(&context, Some((columns, lines))).await;
        // On a busy machine, the output has extra lines that warn about a slow disk.
        let is_slow = text.contains("its disk is slow");
        assert!(is_slow || text.starts_with("All well: 2 regions up, 1 node.\n"), "{text}");
        assert!(text.contains("2,500 pools fully up"), "{text}");
        let widest = text.lines().map(|line| line.chars().count()).max().unwrap();
        assert!(widest <= columns && (is_slow || text.lines().count() < lines), "{text}");
    }
    let text = status(&context, None).await;
    let is_slow = text.contains("its disk is slow");
    let is_short = is_slow || text.lines().count() < 24;
    assert!(text.contains("storefront-checkout-2499 1 of 1") && is_short, "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_busy_node_is_asked_again_with_the_same_number() {
    let mut lab = TestNode::start().await;
    let asked: Arc<Mutex<Vec<String>>> = Arc::default();
    let seen = Arc::clone(&asked);
    let busy = move |headers: HeaderMap| async move {
        let id = ["gslb-client", "gslb-seq"].map(|name| headers[name].to_str().unwrap().to_owned());
        let mut seen = seen.lock().unwrap();
        seen.push(id.join(" "));
        match seen.len() {
            1 => (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "0")]).into_response(),
            2 => (StatusCode::SERVICE_UNAVAILABLE, [("retry-after", "0")]).into_response(),
            3 => Json(serde_json::json!({ "done": true })).into_response(),
            _ => StatusCode::TOO_MANY_REQUESTS.into_response(),
        }
    };
    let routes = Router::new().route("/v1/weights", post(busy));
    let (address, _stop, _) = serve(&mut lab, Some(routes));
    let client = Client::new(&context(&lab, &[&address])).unwrap();
    let done: serde_json::Value = client.post("/v1/weights", &()).await.unwrap();
    assert_eq!(done["done"], true);
    let refused = client.post::<serde_json::Value>("/v1/weights", &()).await.unwrap_err();
    assert!(matches!(refused, CtlError::Refused { status: 429, .. }), "{refused}");
    let asked = asked.lock().unwrap();
    assert_eq!(asked.len(), 4, "a reply without Retry-After is not retried: {asked:?}");
    assert!(asked[0] == asked[1] && asked[1] == asked[2] && asked[2] != asked[3], "{asked:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_script_may_apply_as_often_as_it_likes() {
    let mut lab = TestNode::start().await;
    let (address, _stop, _) = serve(&mut lab, None);
    let client = Client::new(&context(&lab, &[&address])).unwrap();
    // Send more applies than the rate limit allows in one burst, each with a different change.
    for weight in 1..=60 {
        let text = TRAFFIC.replace("id = \"iad\"\n", &format!("id = \"iad\"\nweight = {weight}\n"));
        let applied = client.put_toml("/v1/config", &ConfigParams::default(), text).await;
        let applied: ConfigApplied = applied.unwrap_or_else(|error| panic!("{weight}: {error}"));
        assert_eq!(applied.changes.len(), if weight == 1 { 6 } else { 1 }, "{applied:?}");
    }
    assert_eq!(lab.cluster.state().config.regions["iad"].weight, 60);
}
