//! A Knot secondary follows health. It has every name, with an answer that the nodes give a client in Germany.

use crate::clients;
use crate::lab::{DETECTION_TIME, Lab};
use crate::rows::{Client, ROWS, Row};
use crate::screens::Problem;
use crate::verdict::Aspect;
use gslb_tests::name_server::{KEY, NameServer, Vendor, key_file};
use gslb_tests::node::Node;
use std::net::SocketAddr;

pub(crate) fn run(lab: &mut Lab) {
    let zones: Vec<String> = ROWS.iter().map(Row::zone).collect();
    let zones: Vec<&str> = zones.iter().map(String::as_str).collect();
    let mut secondary = NameServer::new(Vendor::Knot, &zones);
    secondary.address = SocketAddr::new(lab.hosts.own_address(), 5302);
    secondary.primaries = lab.cluster.nodes.iter().map(Node::dns).collect();

    lab.run(&format!("key add {KEY} --import {}", lab.cluster.write("xfr.key", key_file())));
    let address = secondary.address;
    lab.run(&format!("secondary add ns2 --key {KEY} --notify {address} --place DE"));
    secondary.start();
    lab.require_within(DETECTION_TIME, || wrong_answers(lab, address));

    lab.stop_servers("fra");
    lab.require_within(DETECTION_TIME, || wrong_answers(lab, address));
}

fn wrong_answers(lab: &Lab, secondary: SocketAddr) -> Vec<Problem> {
    let mut problems = Vec::new();
    for audience in lab.world.audiences.iter().filter(|audience| audience.client == Client::Germany)
    {
        let answer = clients::ask(audience, secondary).unwrap_or_default();
        // A copy has one answer for all clients, so it need not be the one that a sticky client has got.
        let expected = lab.world.best_servers(audience);
        if !clients::is_among(&answer, &expected) {
            let description = audience.describe_mistake(&answer, &expected);
            problems.push(Problem::new(audience.row.id, Aspect::Copy, description));
        }
    }
    problems
}
