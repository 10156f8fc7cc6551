//! Tests of `gslbctl` against a real node, through its TLS listener.

use super::test_node::{TestNode, traffic_file};
use crate::control::serve_tls;
use axum::http::{Extensions, HeaderMap, StatusCode};
use axum::response::IntoResponse;
use axum::routing::{get, post};
use axum::{Json, Router};
use clap::Parser as _;
use gslb_api::operations::{GetStatus, PutConfig};
use gslb_api::operations::{ListOverrides, MakeChange, Operation};
use gslb_api::{
    Applied, ChangeRequest, ClearRequest, ConfigApplied, ConfigParams, ErrorCode, StatusReply,
    WeightRequest,
};
use gslb_identity::Authority;
use gslb_test_traffic::TrafficFile;
use gslbctl::client::Client;
use gslbctl::context::{Context, FILE_NAME};
use gslbctl::error::CtlError;
use gslbctl::print::Output;
use gslbctl::session::Session;
use parking_lot::Mutex;
use std::assert_matches;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::task::JoinHandle;

/// Creates the `gslbctl` context of an admin of the test cluster, with the given server addresses.
fn context(node: &TestNode, servers: &[&str]) -> Context {
    let authority = Authority::load(node.dir.path()).unwrap();
    let dir = node.dir.path().join("ann");
    authority.issue_admin("ann").unwrap().save(&dir).unwrap();
    let mut context = Context::create(&dir).unwrap();
    servers.iter().for_each(|server| context.add_server(server).unwrap());
    context
}

/// Serves the test node's routes, or `custom_routes` if given, on the node's API address.
fn serve(
    node: &mut TestNode,
    custom_routes: Option<Router>,
) -> (String, watch::Sender<bool>, JoinHandle<()>) {
    let listener = tokio::net::TcpListener::from_std(node.listener.take().unwrap()).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (stop, stopped) = watch::channel(false);
    let routes = custom_routes.unwrap_or_else(|| node.routes.clone());
    let serving = serve_tls(listener, Arc::clone(&node.identity), routes, stopped);
    (address, stop, tokio::spawn(serving))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn client_fails_over_and_listener_stops_cleanly() {
    let mut node = TestNode::with_traffic().await;
    let (address, stop, serving) = serve(&mut node, None);
    // Nothing listens on port 1 of the loopback address.
    let client = Client::new(&context(&node, &["127.0.0.1:1", &address])).unwrap();
    let status: StatusReply = client.get(GetStatus).await.unwrap();
    assert_eq!(status.cluster, "lab");
    let weight = ChangeRequest::Weight(WeightRequest {
        region: "fra".parse().unwrap(),
        pool: None,
        weight: Some(7),
        percent: None,
        lasts: None,
        reason: String::new(),
        expect: None,
        override_safety: false,
        emergency: false,
        app: None,
    });
    let applied: Applied = client.change(&weight).await.unwrap();
    assert_eq!(applied.change, "set-weight fra 7");
    let clear =
        ChangeRequest::Clear(ClearRequest { target: "fra".into(), ..ClearRequest::default() });
    let refused = client.change(&clear).await.unwrap_err();
    assert_matches!(&refused, CtlError::Refused { status: 404, body } if body.code == ErrorCode::NotFound);
    stop.send_replace(true);
    serving.await.unwrap();
    let gone = client.get(GetStatus).await.unwrap_err();
    let CtlError::Unreachable(tried) = &gone else { panic!("{gone}") };
    assert_eq!(tried.len(), 2, "{gone}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn foreign_certificate_is_rejected_with_reason() {
    let mut node = TestNode::start().await;
    let (address, _stop, _) = serve(&mut node, None);
    let other = tempfile::tempdir().unwrap();
    gslbctl::cluster::init(other.path(), "other", "eve").unwrap();
    let mut foreign = Context::load(&other.path().join(FILE_NAME)).unwrap();
    foreign.add_server(&address).unwrap();
    let client = Client::new(&foreign).unwrap();
    let error = client.get(GetStatus).await.unwrap_err();
    assert!(error.to_string().contains("belongs to another cluster"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn hung_first_server_gets_only_a_liveness_check() {
    let mut node = TestNode::start().await;
    let (address, _stop, _serving) = serve(&mut node, None);
    // The kernel accepts connections for this socket, but no TLS handshake completes.
    let hung = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let servers = [&hung.local_addr().unwrap().to_string(), &address];
    let client = Client::new(&context(&node, &servers.map(String::as_str))).unwrap();
    for _ in 0..2 {
        assert_eq!(client.get(GetStatus).await.unwrap().cluster, "lab");
    }
    hung.set_nonblocking(true).unwrap();
    let attempts = std::iter::from_fn(|| hung.accept().ok()).count();
    assert_eq!(
        attempts, 2,
        "only the RTT measurement and the liveness check go to the hung server"
    );
}

#[tokio::test]
async fn connection_near_idle_timeout_is_not_reused() {
    let mut node = TestNode::start().await;
    let listener = tokio::net::TcpListener::from_std(node.listener.take().unwrap()).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let client = Client::new(&context(&node, &[&address])).unwrap();
    let tls = tokio_rustls::TlsAcceptor::from(node.identity.api_server_config());
    let ((_stop, stopped), (count, connections)) = (watch::channel(false), watch::channel(0));
    let routes = Router::new().fallback(async || "[]");
    tokio::spawn(gslb_listener::serve(listener, routes, stopped, move |stream, _| {
        count.send_modify(|count| *count += 1);
        let accepted = tls.accept(stream);
        async { Some((accepted.await.ok()?, Extensions::new())) }
    }));
    client.get(ListOverrides).await.unwrap();
    tokio::time::pause();
    // Advance the time in small steps, so that a separate task can run and return the connection to the HTTP client's
    // connection pool.
    for _ in 0..80 {
        tokio::time::advance(gslb_listener::HEADER_TIMEOUT / 100).await;
    }
    tokio::time::resume();
    client.get(ListOverrides).await.unwrap();
    assert_eq!(*connections.borrow(), 2);
}

/// Returns the output of `gslbctl status`.
async fn status(context: &Context, screen: Option<(usize, usize)>) -> String {
    let (output, page) = Output::on_page(screen);
    let context = Some(context.path().to_owned());
    let session = Session { context, output, args: Vec::new(), restore: None, accepted: None };
    let cli = gslbctl::cli::Cli::try_parse_from(["gslbctl", "status"]).unwrap();
    cli.command.run(&session).await.unwrap();
    page.take()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn status_with_2500_pools_fits_terminal_and_pipe() {
    let mut node = TestNode::start().await;
    let mut file = TrafficFile::default();
    file.region("fra");
    file.region("iad");
    for pool in 0..2_500 {
        let [fra, iad] = [1, 2].map(|net| format!("10.{net}.{}.{}", pool / 250, pool % 250));
        file.pool(format!("storefront-checkout-{pool}"));
        file.endpoint(format!("f{pool}"), "fra").address(fra);
        file.endpoint(format!("i{pool}"), "iad").address(iad);
    }
    let (code, reply) = node.request("PUT", "/v1/config", &file.finish()).await;
    assert_eq!(code, 200, "{reply}");
    let (address, _stop, _) = serve(&mut node, None);
    let context = context(&node, &[&address]);
    for (columns, lines) in [(80, 24), (120, 50)] {
        let text = status(&context, Some((columns, lines))).await;
        // On a busy machine, the output has extra lines that warn about a slow disk.
        let is_slow = text.contains("its disk is slow");
        assert!(is_slow || text.starts_with("All well: 2 regions up, 1 node.\n"), "{text}");
        let widest = text.lines().map(|line| line.chars().count()).max().unwrap();
        assert!(widest <= columns && (is_slow || text.lines().count() < lines), "{text}");
    }
    let text = status(&context, None).await;
    let is_slow = text.contains("its disk is slow");
    assert!(is_slow || text.lines().count() <= 8, "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn busy_node_is_retried_with_same_change_id() {
    let mut node = TestNode::start().await;
    let ids: Arc<Mutex<Vec<String>>> = Arc::default();
    let seen = Arc::clone(&ids);
    let busy = move |headers: HeaderMap| async move {
        let id = ["gslb-client", "gslb-seq"].map(|name| headers[name].to_str().unwrap().to_owned());
        let mut seen = seen.lock();
        seen.push(id.join(" "));
        match seen.len() {
            1 => (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "0")]).into_response(),
            2 => (StatusCode::SERVICE_UNAVAILABLE, [("retry-after", "0")]).into_response(),
            3 => Json(serde_json::json!({ "revision": "0.7", "change": "done" })).into_response(),
            _ => StatusCode::TOO_MANY_REQUESTS.into_response(),
        }
    };
    let routes = Router::new().route(MakeChange::PATH, post(busy));
    let (address, _stop, _) = serve(&mut node, Some(routes));
    let client = Client::new(&context(&node, &[&address])).unwrap();
    let change = ChangeRequest::Clear(ClearRequest::default());
    assert_eq!(client.change(&change).await.unwrap().change, "done");
    let refused = client.change(&change).await.unwrap_err();
    assert!(matches!(refused, CtlError::Refused { status: 429, .. }), "{refused}");
    let ids = ids.lock();
    assert_eq!(ids.len(), 4, "a reply without Retry-After is not retried: {ids:?}");
    assert!(ids[0] == ids[1] && ids[1] == ids[2] && ids[2] != ids[3], "{ids:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn running_node_that_answers_too_late_is_busy_and_not_unreachable() {
    let mut node = TestNode::start().await;
    let never = get(std::future::pending::<()>);
    let routes = Router::new().route(GetStatus::PATH, never).route("/livez", get(async || "ok"));
    let (address, _stop, _) = serve(&mut node, Some(routes));
    let client = Client::new(&context(&node, &[&address])).unwrap();
    let timeout = std::time::Duration::from_secs(1);
    let error = client.status_within(&Default::default(), timeout).await.unwrap_err();
    assert_eq!(error.body().code, gslb_api::ErrorCode::Busy, "{error}");
    assert!(error.to_string().contains("is running, but was too busy"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn rapid_applies_all_succeed() {
    let mut node = TestNode::start().await;
    let (address, _stop, _) = serve(&mut node, None);
    let client = Client::new(&context(&node, &[&address])).unwrap();
    // Send more applies than the rate limit allows in one burst, each with a different change.
    for weight in 1..=60 {
        let text =
            traffic_file().replace("id = \"iad\"\n", &format!("id = \"iad\"\nweight = {weight}\n"));
        let applied = client.put_traffic_file(PutConfig, &ConfigParams::default(), text).await;
        let applied: ConfigApplied = applied.unwrap_or_else(|error| panic!("{weight}: {error}"));
        assert_eq!(applied.changes.len(), if weight == 1 { 6 } else { 1 }, "{applied:?}");
    }
    assert_eq!(node.cluster.state().config.regions["iad"].weight, 60);
}
