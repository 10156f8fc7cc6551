//! Sends the same generated agent lines to HAProxy and to the `agent` monitor.

use super::Monitor;
use super::instance::{HEALTHY_PORT, Haproxy, Response};
use gslb_tests::load::random::Random;
use gslb_tests::{loopback, programs, wait};
use std::fmt::Write as _;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

const LINES: usize = 120;
const CLIENT_PORT: u16 = 9_000;
/// The words that all versions of HAProxy treat alike. Older versions ignore `weight:`. Unlike HAProxy,
/// the monitor accepts `failed`, and a `#` directly after a word.
const WORDS: &str = "up UP down Down fail stopped ready READY drain maint 0% 00% 1% 40% 075% 100% 300% 75.5% \
                     0.5% 0%x -5% +0% % 50 maxconn:30 maxconn: load=0.42 # #down \u{e9}";

fn draw_line(random: &mut Random) -> String {
    let words: Vec<&str> = WORDS.split(' ').collect();
    let mut line = String::new();
    for _ in 0..random.below(5) {
        line += words[random.below(words.len())];
        line += [" ", " ", "\t", ",", ", ", ""][random.below(6)];
    }
    line.replace('#', " #") + ["\n", "\r\n", "\r", "\rdown\n", "\nup\n"][random.below(5)]
}

/// Starts an agent that reads a number of three digits, and replies with the line of that number. Returns its address,
/// and how often each line was sent.
fn start_agent(lines: Vec<String>) -> (SocketAddr, Arc<Vec<AtomicUsize>>) {
    let listener = TcpListener::bind((loopback::fresh(), 0)).unwrap();
    let address = listener.local_addr().unwrap();
    let sent: Arc<Vec<AtomicUsize>> = Arc::new(lines.iter().map(|_| AtomicUsize::new(0)).collect());
    let counters = Arc::clone(&sent);
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let mut digits = [0; 3];
            if stream.read_exact(&mut digits).is_ok() {
                let number: usize = String::from_utf8_lossy(&digits).parse().unwrap();
                if stream.write_all(lines[number].as_bytes()).is_ok() {
                    counters[number].fetch_add(1, Ordering::Relaxed);
                }
            }
        }
    });
    (address, sent)
}

#[test]
fn agent_lines_have_the_same_effect_as_in_haproxy() {
    programs::need(&["haproxy"]);
    let mut random = Random::new(1);
    let lines: Vec<String> = (0..LINES).map(|_| draw_line(&mut random)).collect();
    let (agent, sent) = start_agent(lines.clone());
    let (ip, port) = (agent.ip(), agent.port());
    let haproxy = Haproxy::start(|address| {
        let mut text = format!(
            "frontend www\n bind {address}:{CLIENT_PORT}\n use_backend %[path,field(2,/)]\n"
        );
        for number in 0..LINES {
            let check = format!("agent-check agent-addr {ip} agent-port {port} agent-inter 1s");
            let server = format!("server s {address}:{HEALTHY_PORT} weight 100");
            writeln!(text, "backend b{number}\n {server} {check} agent-send {number:03}").unwrap();
        }
        text
    });
    // HAProxy has applied the first reply when it requests the second one.
    wait::until_true("HAProxy to read every line", || {
        sent.iter().all(|it| it.load(Ordering::Relaxed) >= 2)
    });
    for (number, line) in lines.iter().enumerate() {
        let observation =
            Monitor::new("agent", ip, port, ("send", &format!("{number:03}"))).probe();
        wait::until(&format!("the same result for {line:?}"), || {
            let is_served =
                matches!(haproxy.request(CLIENT_PORT, &format!("/b{number}")), Response::Served(_));
            let weight = haproxy.command(&format!("get weight b{number}/s"));
            let weight: u16 = weight.split(' ').next().unwrap().parse().unwrap();
            let level = is_served.then_some(weight.min(100) as u8);
            if (observation.ok, observation.level) == (is_served, level) {
                return Ok(());
            }
            Err(format!("HAProxy: {level:?}, monitor: {observation:?}"))
        });
    }
}
