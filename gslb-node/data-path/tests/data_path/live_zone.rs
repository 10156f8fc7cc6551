//! A signed zone of the newest format generation, in which tests change health and send commands.

use crate::ask::{Ask, Engine, ask};
use crate::signed_world::{Signed, keys};
use crate::world::as_served;
use geo::PlaceTable;
use gslb_data_path::compile::{Compiler, names_by_group};
use gslb_data_path::outlook::Outlook;
use gslb_model::document;
use gslb_state::command::PutConfig;
use gslb_state::{Command, Generation, Health, State};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The start of every file. Clients in 10.1.0.0/16 are in Germany.
pub(crate) const BASE: &str = r#"
regions = [{ id = "fra" }, { id = "ams" }, { id = "iad" }]
monitors = [{ id = "m", kind = "tcp", port = 80 }]
places = [{ prefix = "10.1.0.0/16", country = "DE" }]
zones = [{ name = "z.example", records = "@ 60 SOA ns h 1 2 3 4 60\n@ 60 NS ns.example.net.\nvia 60 CNAME www" }]
"#;

pub(crate) struct LiveZone {
    pub(crate) state: State,
    pub(crate) engine: Engine,
    pub(crate) compiler: Compiler,
    pub(crate) geoip: Arc<PlaceTable>,
}

impl LiveZone {
    pub(crate) fn new(text: &str) -> Self {
        let config = document::read(&format!("{BASE}{text}"), None, &|_| Err(String::new()));
        let config = config.unwrap_or_else(|errors| panic!("{errors}"));
        let (mut compiler, geoip) = (Compiler::new(1), Arc::new(PlaceTable::empty()));
        compiler.set_keys(keys("z.example", Signed::Plainly));
        let state = State { generation: Generation::NEWEST, ..State::default() };
        let mut zone = Self { state, engine: Engine::new(), compiler, geoip };
        zone.run(Command::PutConfig(PutConfig::new(Arc::new(config))));
        zone
    }

    pub(crate) fn run(&mut self, command: Command) {
        self.state = self.state.dry_run(command).unwrap();
        self.compile();
    }

    pub(crate) fn compile(&mut self) {
        self.engine.published =
            self.compiler.compile(&as_served(&self.state), &self.geoip).unwrap();
    }

    /// Makes exactly these endpoints fail.
    pub(crate) fn fail(&mut self, endpoints: &str) {
        let failed =
            endpoints.split_whitespace().map(|id| (id.parse().unwrap(), Health::new(false, 1)));
        Arc::make_mut(&mut self.state.health).agreed = failed.collect();
        self.compile();
    }

    /// Returns the last word of the first answer record, `NODATA` or the response code.
    pub(crate) fn answer(&mut self, query: &Ask) -> String {
        let reply = self.engine.ask(query);
        match reply.answers().iter().find(|line| !line.contains(" RRSIG ")) {
            Some(line) => line.split(' ').next_back().unwrap().to_owned(),
            None if reply.authorities().is_empty() => format!("{:?}", reply.code()),
            None => "NODATA".to_owned(),
        }
    }

    /// Returns the percentage of each answer to many queries for `www` with this client subnet.
    pub(crate) fn shares(&mut self, qtype: u16, subnet: &str) -> BTreeMap<String, f64> {
        let (query, mut shares) = (ask("www.z.example", qtype).subnet(subnet), BTreeMap::new());
        (0..2_000).for_each(|_| *shares.entry(self.answer(&query)).or_default() += 0.05);
        shares
    }

    /// Asserts the answers for `www`, and their percentages to within four standard deviations.
    #[track_caller]
    pub(crate) fn expect(&mut self, qtype: u16, subnet: &str, expected: &[(&str, u8)]) {
        let shares = self.shares(qtype, subnet);
        let is_near = |(answer, share): &(&str, u8)| {
            shares.get(*answer).is_some_and(|got| (got - f64::from(*share)).abs() < 4.5)
        };
        assert!(shares.len() == expected.len() && expected.iter().all(is_near), "{shares:?}");
    }

    /// Returns the prediction for the clients of `www` that no `sources` lists.
    pub(crate) fn outlook(&self) -> Outlook {
        let mut groups = names_by_group(&self.state.config).into_keys();
        let main = &self.state.config.names.values().next().unwrap().pool;
        Outlook::for_group(&self.state, groups.find(|group| group.pool == main).unwrap()).unwrap()
    }
}
