//! The facts of a day: which servers work, which of them accept writes, and what each client should therefore get.

use crate::recipe::{Recipe, Server};
use crate::rows::{Client, Row, Service};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

pub(crate) type Addresses = BTreeSet<Ipv4Addr>;

/// One client of one row.
#[derive(Clone)]
pub(crate) struct Audience {
    pub(crate) row: &'static Row,
    pub(crate) name: String,
    pub(crate) client: Client,
    /// The servers in the order of preference. The servers of one choice share the clients.
    choices: Vec<Addresses>,
    /// The server that a sticky client has got, and that it prefers to the others of the same choice.
    pub(crate) favourite: Option<Ipv4Addr>,
    /// The IDs that the row's endpoints have on the page.
    labels: BTreeMap<Ipv4Addr, String>,
}

pub(crate) struct World {
    pub(crate) audiences: Vec<Audience>,
    pub(crate) servers: Vec<(&'static Row, Server)>,
    /// The servers that have failed, or were stopped.
    pub(crate) stopped: Addresses,
    /// The servers that run, but that most sites cannot reach.
    pub(crate) unreachable: Addresses,
    pub(crate) drained: Addresses,
    /// For each row with one writer, every server that has been the writer. The present one is last.
    writers: BTreeMap<&'static str, Vec<Ipv4Addr>>,
}

impl Audience {
    fn new(recipe: &Recipe, client: Client, preference: &str) -> Self {
        let address_of = |label: &str| {
            let server = recipe.servers.iter().find(|server| server.label == label);
            server.unwrap_or_else(|| panic!("{} has no endpoint {label}", recipe.row.page)).address
        };
        let choices =
            preference.split(" > ").map(|choice| choice.split(" = ").map(address_of).collect());
        Self {
            row: recipe.row,
            name: recipe.name(),
            client,
            choices: choices.collect(),
            favourite: None,
            labels: recipe
                .servers
                .iter()
                .map(|server| (server.address, server.label.clone()))
                .collect(),
        }
    }

    /// Describes a wrong answer with the endpoint IDs of the page.
    pub(crate) fn describe_mistake(&self, answer: &Addresses, expected: &Addresses) -> String {
        format!("{:?} gets {} instead of {}", self.client, self.list(answer), self.list(expected))
    }

    fn list(&self, addresses: &Addresses) -> String {
        let label =
            |address| self.labels.get(address).cloned().unwrap_or_else(|| address.to_string());
        let labels: Vec<String> = addresses.iter().map(label).collect();
        if labels.is_empty() { "no address".to_owned() } else { labels.join(" or ") }
    }

    fn servers(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.choices.iter().flatten().copied()
    }
}

impl World {
    pub(crate) fn new(recipes: &[Recipe]) -> Self {
        let mut audiences = Vec::new();
        let mut servers = Vec::new();
        for recipe in recipes {
            for (client, preference) in recipe.row.clients {
                audiences.push(Audience::new(recipe, *client, preference));
            }
            servers.extend(recipe.servers.iter().map(|server| (recipe.row, server.clone())));
        }

        let writers = audiences
            .iter()
            .filter(|audience| audience.row.has_one_writer())
            .map(|audience| (audience.row.id, audience.servers().take(1).collect()))
            .collect();
        Self {
            audiences,
            servers,
            stopped: Addresses::new(),
            unreachable: Addresses::new(),
            drained: Addresses::new(),
            writers,
        }
    }

    pub(crate) fn servers_in(&self, region: &str) -> Addresses {
        let servers = self.servers.iter().filter(|(_, server)| server.region == region);
        servers.map(|(_, server)| server.address).collect()
    }

    pub(crate) fn works(&self, server: Ipv4Addr) -> bool {
        !self.stopped.contains(&server) && !self.unreachable.contains(&server)
    }

    pub(crate) fn writer_of(&self, row: &Row) -> Option<Ipv4Addr> {
        self.writers.get(row.id)?.last().copied()
    }

    /// Replaces each writer that has failed with the best server that works.
    pub(crate) fn replace_failed_writers(&mut self) {
        let failed = self.stopped.union(&self.unreachable).copied().collect();
        self.move_writers_from(&failed);
    }

    /// Replaces each writer among `left` with the best other server, if there is one.
    pub(crate) fn move_writers_from(&mut self, left: &Addresses) {
        for audience in &self.audiences {
            let Some(history) = self.writers.get_mut(audience.row.id) else { continue };
            if left.contains(history.last().unwrap()) {
                history.extend(audience.servers().find(|server| !left.contains(server)));
            }
        }
    }

    /// Returns the servers that a client should get, once detection has had its time.
    pub(crate) fn expected(&self, audience: &Audience) -> Addresses {
        let best = self.best_servers(audience);
        match audience.favourite {
            Some(server) if best.contains(&server) && self.works(server) => [server].into(),
            _ => best,
        }
    }

    /// Returns the best choice of a client that has a usable server, or all its servers if there is no such choice.
    pub(crate) fn best_servers(&self, audience: &Audience) -> Addresses {
        if let Some(writer) = self.writer_of(audience.row) {
            // Without any working server, the site of a database depends on the order of the verdicts.
            if self.works(writer) || audience.row.service == Service::ElectedLeader {
                return [writer].into();
            }
        }

        for choice in &audience.choices {
            let mut usable = choice.clone();
            usable.retain(|server| self.works(*server) && !self.drained.contains(server));
            if !usable.is_empty() {
                return usable;
            }
        }
        audience.servers().collect()
    }

    /// Returns the servers that even a node without current knowledge may give a client.
    pub(crate) fn permitted(&self, audience: &Audience) -> Addresses {
        match self.writers.get(audience.row.id) {
            Some(history) => history.iter().copied().collect(),
            None => audience.servers().collect(),
        }
    }
}
