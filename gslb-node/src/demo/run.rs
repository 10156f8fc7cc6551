//! Runs the demo: sets up the cluster, prints the instructions, and cleans up at the end.

use hickory_proto::rr::Name;
use std::env;
use std::fmt::Display;
use std::io::{self, Write};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::card::Card;
use super::child::Node;
use super::demo_dir::DemoDir;
use super::ending::shutdown_signals;
use super::endpoints::{Endpoints, REGIONS};
use super::files::{NODES, ZONE, clients, write_commands, write_node, write_traffic};
use super::ports::{CONTROL_ADDRESS, Ports};
use super::switch::{ControlState, fetch_more, no_demo_error, routes};
use super::visitors::visit;
use gslb_api::{MemberKind, NodesReply};
use gslb_clock as clock;
use gslbctl::ConsoleSite;
use gslbctl::client::Client;
use gslbctl::cluster;
use gslbctl::context::Context;
use gslbctl::node::{NewNode, NodeKind, add, add_founder};

const CLUSTER: &str = "demo";
/// Timeout for forming the cluster.
const FORM_TIMEOUT: Duration = Duration::from_secs(30);
/// Delay before a node that has exited is restarted.
const RESTART_DELAY: Duration = Duration::from_secs(5);
/// Interval for polling a node that is still starting.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Runs the demo until it receives a signal or its standard output is closed. With `all`, prints every example command
/// at startup. `listen` is the address on which DNS and the console are open, by default the loopback address.
///
/// # Errors
/// Returns a message if the demo cannot run. The nodes are stopped and the files are removed in that case too.
pub async fn run(keep: bool, listen: Option<IpAddr>, all: bool) -> Result<(), String> {
    let mut signals = shutdown_signals().map_err(|error| format!("signals: {error}"))?;
    let dir = DemoDir::create(&env::temp_dir(), keep)?;
    let mut nodes = Vec::new();
    let ended = tokio::select! {
        ended = start_and_serve(dir.path(), listen, &mut nodes, all) => ended,
        _ = signals.wait() => Ok(()),
    };
    futures::future::join_all(nodes.into_iter().map(Node::stop)).await;
    if let Some(kept) = dir.close()? {
        print(&format!("files kept in {}\n", kept.display()));
    }
    ended
}

/// Prints more example commands for the running demo. If no demo is running, starts one and prints all commands.
///
/// # Errors
/// Fails if no demo is running at the given address, or if a new demo cannot be started.
pub async fn more(
    at: Option<SocketAddr>,
    keep: bool,
    listen: Option<IpAddr>,
) -> Result<(), String> {
    match fetch_more(at.unwrap_or(CONTROL_ADDRESS)).await? {
        Some(text) => print(&text),
        None => match at {
            Some(at) => return Err(no_demo_error(at)),
            None => return run(keep, listen, true).await,
        },
    }
    Ok(())
}

/// Starts the endpoints and nodes, prints the instructions, and then keeps the nodes running.
async fn start_and_serve(
    dir: &Path,
    listen: Option<IpAddr>,
    nodes: &mut Vec<Node>,
    all: bool,
) -> Result<(), String> {
    let (ports, control) = Ports::find(listen).map_err(cluster_error)?;
    let executable = env::current_exe().map_err(|error| format!("this executable: {error}"))?;
    let mut endpoints = Vec::new();
    for region in &REGIONS {
        let started = Endpoints::start(region, ports.endpoints()).await;
        let failed = |error| format!("the endpoints of {}: {error}", region.id);
        endpoints.push((region, started.map_err(failed)?));
    }
    write_traffic(dir, &ports)?;
    write_commands(dir, &executable)?;
    let formed = timeout(FORM_TIMEOUT, form_cluster(dir, &ports, nodes));
    formed.await.map_err(|_| cluster_error("it took too long"))??;
    let site = ConsoleSite::open(api_client(dir)?, ports.console()).await.map_err(cluster_error)?;
    let card = Arc::new(Card::new(dir, ports, site.address()));
    let dns_addresses: Vec<SocketAddr> = (1..=NODES.len()).map(|n| ports.dns(n)).collect();
    let name: Result<Name, _> = format!("www.{ZONE}.").parse();
    let name = name.map_err(|error| error.to_string())?;
    let state = Arc::new(ControlState {
        endpoints: Mutex::new(endpoints),
        nodes: dns_addresses.clone(),
        api: api_client(dir)?,
        name: name.clone(),
        clients: clients(),
        card: Arc::clone(&card),
    });
    tokio::select! {
        settled = wait_until_ready(&state, dir) => settled?,
        error = wait_for_any_exit(nodes) => return Err(error),
    }
    card.set_pids(nodes.iter().map(Node::id).collect());
    let more = if all { card.more() + "\n" } else { String::new() };
    print(&(more + &card.intro()));
    let control = tokio_listener(control)?;
    tokio::select! {
        served = axum::serve(control, routes(state)) => {
            served.map_err(|error| format!("control server: {error}"))
        }
        error = supervise(nodes, &card) => Err(error),
        ended = site.serve() => ended.map_err(cluster_error),
        never = visit(&dns_addresses, &name) => match never {},
    }
}

fn api_client(dir: &Path) -> Result<Client, String> {
    let context = Context::load(&dir.join("ctl.toml")).map_err(cluster_error)?;
    Client::new(&context).map_err(cluster_error)
}

fn cluster_error(reason: impl Display) -> String {
    format!("cannot form the cluster: {reason}")
}

/// Restarts nodes that exit, as a service manager would. Only returns if a node cannot be restarted.
async fn supervise(nodes: &mut [Node], card: &Card) -> String {
    loop {
        let ends = nodes.iter_mut().map(|node| Box::pin(node.wait_for_exit()));
        let index = futures::future::select_all(ends).await.1;
        let Some(node) = nodes.get_mut(index) else { continue };
        let pause = RESTART_DELAY.as_secs();
        print(&format!("node {} has stopped; it restarts in {pause} s\n", node.name));
        sleep(RESTART_DELAY).await;
        if let Err(error) = node.restart() {
            return error;
        }
        card.set_pids(nodes.iter().map(Node::id).collect());
    }
}

/// Creates the cluster, starts its nodes and applies the traffic file.
async fn form_cluster(dir: &Path, ports: &Ports, nodes: &mut Vec<Node>) -> Result<(), String> {
    cluster::init(dir, CLUSTER, "you").map_err(cluster_error)?;
    for (name, n) in NODES.into_iter().zip(1..) {
        let out = dir.join(name);
        let new = NewNode {
            kind: NodeKind::Member,
            site: None,
            continent: None,
            name: name.to_owned(),
            raft: ports.raft(n).to_string(),
            api: ports.api(n).to_string(),
            dns_port: ports.dns(n).port(),
            listen: None,
            out: out.clone(),
        };
        if n == 1 {
            add_founder(dir, &new).map_err(cluster_error)?;
        } else {
            add_when_ready(dir, &new, nodes).await?;
        }
        write_node(&out, name, n, ports)?;
        nodes.push(Node::start(name, &out)?);
    }
    let file = dir.join("traffic.toml").display().to_string();
    gslbctl(dir, &["apply", "-f", &file]).await?;
    Ok(())
}

/// Runs `gslbctl` without the script in `dir`, because the container image has no shell.
async fn gslbctl(dir: &Path, args: &[&str]) -> Result<Vec<u8>, String> {
    let path = dir.join("gslb-node");
    let mut command = Command::new(&path);
    command.args(["ctl", "--context"]).arg(dir.join("ctl.toml")).args(args);
    let output = command.kill_on_drop(true).output().await;
    let output = output.map_err(|error| format!("{}: {error}", path.display()))?;
    if output.status.success() {
        Ok(output.stdout)
    } else {
        Err(cluster_error(String::from_utf8_lossy(&output.stderr)))
    }
}

/// Waits until every node is a voter, so that the cluster survives the loss of any one node.
async fn wait_for_voters(dir: &Path) -> Result<(), String> {
    let mut ticks = clock::ticks(POLL_INTERVAL);
    loop {
        ticks.tick().await;
        let text = gslbctl(dir, &["node", "list", "--json"]).await?;
        let reply: NodesReply = serde_json::from_slice(&text)
            .map_err(|error| cluster_error(format!("gslbctl node list: {error}")))?;
        if reply.nodes.iter().filter(|node| node.member == MemberKind::Voter).count() == NODES.len()
        {
            return Ok(());
        }
    }
}

/// Adds a node as soon as the founding node accepts the request. Fails immediately if a running node exits.
async fn add_when_ready(dir: &Path, new: &NewNode, nodes: &mut [Node]) -> Result<(), String> {
    let until = Instant::now() + FORM_TIMEOUT;
    let added = async {
        let mut ticks = clock::ticks(POLL_INTERVAL);
        loop {
            ticks.tick().await;
            match add(dir, None, new).await {
                Ok(_) => return Ok(()),
                Err(error) if Instant::now() > until => return Err(cluster_error(error)),
                Err(_) => {}
            }
        }
    };
    tokio::select! {
        added = added => added,
        error = wait_for_any_exit(nodes) => Err(error),
    }
}

/// Waits until every node is a voter and answers the clients of each region with that region's endpoints.
async fn wait_until_ready(state: &ControlState, dir: &Path) -> Result<(), String> {
    let answers = async {
        for region in &REGIONS {
            let own = region.addresses();
            state.wait_for_answers(region, |answer| own.iter().all(|ip| answer.contains(ip))).await;
        }
        Ok(())
    };
    let settled = timeout(FORM_TIMEOUT, async { tokio::try_join!(answers, wait_for_voters(dir)) });
    let late = || cluster_error("not every node votes and answers queries");
    settled.await.map_err(|_| late())?.map(|_| ())
}

async fn wait_for_any_exit(nodes: &mut [Node]) -> String {
    let ends = nodes.iter_mut().map(|node| Box::pin(node.wait_for_exit()));
    futures::future::select_all(ends).await.0
}

fn tokio_listener(listener: std::net::TcpListener) -> Result<tokio::net::TcpListener, String> {
    let listener = listener.set_nonblocking(true).map(|()| listener);
    let listener = listener.and_then(tokio::net::TcpListener::from_std);
    listener.map_err(|error| format!("control server: {error}"))
}

fn print(text: &str) {
    let mut out = io::stdout();
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}
