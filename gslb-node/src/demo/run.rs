//! Runs the demo: sets up the cluster, prints the instructions, and cleans up at the end.

use hickory_proto::rr::Name;
use std::env;
use std::fmt::Display;
use std::io::{self, Write};
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::process::Command;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

use super::card::Card;
use super::child::Node;
use super::ending::ending;
use super::endpoints::{Endpoints, REGIONS};
use super::files::{NODES, ZONE, clients, write_node, write_programs, write_traffic};
use super::folder::Folder;
use super::ports::{Ports, SWITCH};
use super::switch::{Board, ask_more, nobody, routes};
use super::visitors::visit;
use gslb_api::{MemberKind, NodesReply};
use gslb_clock as clock;
use gslbctl::ConsoleSite;
use gslbctl::client::Client;
use gslbctl::cluster;
use gslbctl::context::Context;
use gslbctl::node::{NewNode, add, add_founder};

const CLUSTER: &str = "demo";
/// Timeout for forming the cluster.
const FORM_WITHIN: Duration = Duration::from_secs(30);
/// Delay before a node that has exited is restarted.
const START_AGAIN: Duration = Duration::from_secs(5);
/// Interval for polling a node that is still starting.
const ASK_EVERY: Duration = Duration::from_millis(50);

/// Runs the demo until it receives a signal or its standard output is closed. With `all`, prints every example command
/// at startup.
///
/// # Errors
/// Returns a message if the demo cannot run. The nodes are stopped and the files are removed in that case too.
pub async fn run(keep: bool, all: bool) -> Result<(), String> {
    let mut ending = ending().map_err(|error| format!("signals: {error}"))?;
    let folder = Folder::make(&env::temp_dir(), keep)?;
    let mut nodes = Vec::new();
    let ended = tokio::select! {
        ended = show(folder.path(), &mut nodes, all) => ended,
        _ = ending.wait() => Ok(()),
    };
    futures::future::join_all(nodes.into_iter().map(Node::end)).await;
    if let Some(kept) = folder.end()? {
        say(&format!("files kept in {}\n", kept.display()));
    }
    ended
}

/// Prints more example commands for the running demo. If no demo is running, starts one and prints all commands.
///
/// # Errors
/// Fails if no demo is running at the given address, or if a new demo cannot be started.
pub async fn more(at: Option<SocketAddr>, keep: bool) -> Result<(), String> {
    match ask_more(at.unwrap_or(SWITCH)).await? {
        Some(text) => say(&text),
        None => match at {
            Some(at) => return Err(nobody(at)),
            None => return run(keep, true).await,
        },
    }
    Ok(())
}

/// Starts the endpoints and nodes, prints the instructions, and then keeps the nodes running.
async fn show(folder: &Path, nodes: &mut Vec<Node>, all: bool) -> Result<(), String> {
    let none = || cluster_error("no free ports between 5300 and 7300");
    let (ports, switch) = Ports::find().ok_or_else(none)?;
    let executable = env::current_exe().map_err(|error| format!("this executable: {error}"))?;
    let mut endpoints = Vec::new();
    for region in &REGIONS {
        let started = Endpoints::start(region, ports.endpoints()).await;
        let failed = |error| format!("the endpoints of {}: {error}", region.id);
        endpoints.push((region, started.map_err(failed)?));
    }
    write_traffic(folder, &ports)?;
    write_programs(folder, &executable)?;
    let formed = timeout(FORM_WITHIN, form(folder, &ports, nodes));
    formed.await.map_err(|_| cluster_error("it took too long"))??;
    let site = console(folder).await?;
    let card = Arc::new(Card::new(folder, ports, site.address()));
    let visited: Vec<SocketAddr> = (1..=NODES.len()).map(|n| ports.dns(n)).collect();
    let name: Result<Name, _> = format!("www.{ZONE}.").parse();
    let name = name.map_err(|error| error.to_string())?;
    let board = Arc::new(Board {
        endpoints: Mutex::new(endpoints),
        nodes: visited.clone(),
        name: name.clone(),
        clients: clients(),
        card: Arc::clone(&card),
    });
    tokio::select! {
        settled = all_settled(&board, folder) => settled?,
        error = any_ended(nodes) => return Err(error),
    }
    card.set_pids(nodes.iter().map(Node::id).collect());
    let more = if all { card.more() + "\n" } else { String::new() };
    say(&(more + &card.first()));
    let switch = tokio_listener(switch)?;
    tokio::select! {
        served = axum::serve(switch, routes(board)) => {
            served.map_err(|error| format!("control server: {error}"))
        }
        error = watch_over(nodes, &card) => Err(error),
        ended = site.serve() => ended.map_err(cluster_error),
        never = visit(&visited, &name) => match never {},
    }
}

async fn console(folder: &Path) -> Result<ConsoleSite, String> {
    let context = Context::load(&folder.join("ctl.toml")).map_err(cluster_error)?;
    let client = Client::new(&context).map_err(cluster_error)?;
    ConsoleSite::open(client, 0).await.map_err(cluster_error)
}

fn cluster_error(why: impl Display) -> String {
    format!("cannot form the cluster: {why}")
}

/// Restarts nodes that exit, as a service manager would. Only returns if a node cannot be restarted.
async fn watch_over(nodes: &mut [Node], card: &Card) -> String {
    loop {
        let ends = nodes.iter_mut().map(|node| Box::pin(node.ended()));
        let index = futures::future::select_all(ends).await.1;
        let Some(node) = nodes.get_mut(index) else { continue };
        let pause = START_AGAIN.as_secs();
        say(&format!("node {} has stopped; it restarts in {pause} s\n", node.name));
        sleep(START_AGAIN).await;
        if let Err(error) = node.start_again() {
            return error;
        }
        card.set_pids(nodes.iter().map(Node::id).collect());
    }
}

/// Creates the cluster, starts its nodes and applies the traffic file.
async fn form(folder: &Path, ports: &Ports, nodes: &mut Vec<Node>) -> Result<(), String> {
    cluster::init(folder, CLUSTER, "you").map_err(cluster_error)?;
    for (name, n) in NODES.into_iter().zip(1..) {
        let out = folder.join(name);
        let new = NewNode {
            observer: false,
            name: name.to_owned(),
            raft: ports.raft(n).to_string(),
            api: ports.api(n).to_string(),
            dns_port: ports.dns(n).port(),
            listen: None,
            out: out.clone(),
        };
        if n == 1 {
            add_founder(folder, &new).map_err(cluster_error)?;
        } else {
            add_when_ready(folder, &new, nodes).await?;
        }
        write_node(&out, name, n, ports)?;
        nodes.push(Node::start(name, &out)?);
    }
    let file = folder.join("traffic.toml").display().to_string();
    gslbctl(folder, &["apply", "-f", &file]).await?;
    Ok(())
}

async fn gslbctl(folder: &Path, args: &[&str]) -> Result<Vec<u8>, String> {
    let path = folder.join("gslbctl");
    let output = Command::new(&path).args(args).kill_on_drop(true).output().await;
    let output = output.map_err(|error| format!("{}: {error}", path.display()))?;
    if output.status.success() {
        Ok(output.stdout)
    } else {
        Err(cluster_error(String::from_utf8_lossy(&output.stderr)))
    }
}

/// Waits until every node is a voter, so that the cluster survives the loss of any one node.
async fn all_vote(folder: &Path) -> Result<(), String> {
    let mut ticks = clock::ticks(ASK_EVERY);
    loop {
        ticks.tick().await;
        let text = gslbctl(folder, &["node", "list", "--json"]).await?;
        let reply: NodesReply = serde_json::from_slice(&text)
            .map_err(|error| cluster_error(format!("gslbctl node list: {error}")))?;
        if reply.nodes.iter().filter(|node| node.member == MemberKind::Voter).count() == NODES.len()
        {
            return Ok(());
        }
    }
}

/// Adds a node as soon as the founding node accepts the request. Fails immediately if a running node exits.
async fn add_when_ready(folder: &Path, new: &NewNode, nodes: &mut [Node]) -> Result<(), String> {
    let until = Instant::now() + FORM_WITHIN;
    let added = async {
        let mut ticks = clock::ticks(ASK_EVERY);
        loop {
            ticks.tick().await;
            match add(folder, new).await {
                Ok(_) => return Ok(()),
                Err(error) if Instant::now() > until => return Err(cluster_error(error)),
                Err(_) => {}
            }
        }
    };
    tokio::select! {
        added = added => added,
        error = any_ended(nodes) => Err(error),
    }
}

/// Waits until every node is a voter and answers the clients of each region with that region's endpoints.
async fn all_settled(board: &Board, folder: &Path) -> Result<(), String> {
    let answers = async {
        for region in &REGIONS {
            board.settled(region, true).await?;
        }
        Ok(())
    };
    let settled = timeout(FORM_WITHIN, async { tokio::try_join!(answers, all_vote(folder)) });
    let late = || cluster_error("not every node has become a voter");
    settled.await.map_err(|_| late())?.map(|_| ())
}

async fn any_ended(nodes: &mut [Node]) -> String {
    let ends = nodes.iter_mut().map(|node| Box::pin(node.ended()));
    futures::future::select_all(ends).await.0
}

fn tokio_listener(listener: std::net::TcpListener) -> Result<tokio::net::TcpListener, String> {
    let listener = listener.set_nonblocking(true).map(|()| listener);
    let listener = listener.and_then(tokio::net::TcpListener::from_std);
    listener.map_err(|error| format!("control server: {error}"))
}

fn say(text: &str) {
    let mut out = io::stdout();
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}
