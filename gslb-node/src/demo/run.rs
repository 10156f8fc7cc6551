//! Runs the demo: makes everything, prints the card, and ends everything.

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
/// How long the cluster may take to form.
const FORM_WITHIN: Duration = Duration::from_secs(30);
/// How long a node that has ended stays away.
const START_AGAIN: Duration = Duration::from_secs(5);
/// How often a node that is still starting is asked again.
const ASK_EVERY: Duration = Duration::from_millis(50);

/// Runs the demo until it is told to end or nobody reads what it prints; with `all` it prints everything that
/// there is to try.
///
/// # Errors
/// What keeps it from running, in a sentence; everything is ended and removed all the same.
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

/// Prints what else there is to try in the demo that runs; if none does, runs one and prints all of it.
///
/// # Errors
/// None runs at the address that is given, or what keeps a new one from running.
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

/// Starts everything, prints the card, and then keeps the nodes running.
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
            served.map_err(|error| format!("the switch: {error}"))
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

/// Starts nodes again that end, as a service manager would; gives up only if one cannot be started.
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

/// Makes the cluster, starts its nodes and applies the traffic file.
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

/// Waits until every node votes, so that the loss of any one is survived.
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

/// Adds a node as soon as the founder takes it, and fails at once if the founder has ended.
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

/// Waits until every node votes and gives the clients of every region its endpoints.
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
    listener.map_err(|error| format!("the switch: {error}"))
}

fn say(text: &str) {
    let mut out = io::stdout();
    let _ = out.write_all(text.as_bytes()).and_then(|()| out.flush());
}
