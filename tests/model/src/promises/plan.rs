//! Draws the traffic file of one service, and the events that it goes through.

use super::edits::FileEdit;
use super::judge::Counts;
use super::servers::Client;
use crate::states::RECORDS;
use gslb_model::DnsName;
use gslb_state::OverrideKind;
use gslb_tools::random::{Random, one_in, pick};
use serde_json::{Value, json};

pub const SITES: [&str; 4] = ["fra", "ams", "iad", "sin"];
const AREAS: [(&str, [&str; 2]); 2] = [("europe", ["fra", "ams"]), ("overseas", ["iad", "sin"])];
pub const OFFICE: &str = "10.0.0.0/8";

/// The behaviour of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Mode {
    Healthy,
    Slow,
    RareErrors,
    /// The server passes its probes, but fails more requests than `max_errors` allows.
    Errors,
    Flaky,
    /// The server works, but not for the node or client in question.
    Unreachable,
    /// The server rejects the TLS handshakes of the probes, so the nodes abstain.
    Rejecting,
    /// The probes fail in a way that does not confirm an outage, such as HTTP 404.
    Missing,
    /// The probes time out.
    Silent,
    Refusing,
}

/// Selects servers or settings. `None` matches everything.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Scope {
    pub pool: Option<String>,
    pub site: Option<String>,
    pub endpoint: Option<String>,
    pub is_ipv4: Option<bool>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Event {
    Set(Scope, Mode),
    Override(Scope, Option<OverrideKind>),
    Weight(Scope, Option<u16>),
    /// Starts a drill, which is still on its ramp at the next check if the flag is set.
    Drill(Scope, bool),
    StopDrills,
    Shed(Scope, u16),
    /// Sheds failing requests. The share 1,000 ends that.
    ShedErrors(Scope, u16),
    Shift(Scope, u16),
    /// Gives one region of a pool this weight, and the others 1.
    Split(Scope, u16),
    Uplink(Scope, bool),
    DeleteAddresses(Scope),
    Unfreeze,
    Failback,
    /// Lets the regions that await failback become standbys again.
    Readmit,
    /// Switches the names with manual failback to a site.
    Switchover(Scope),
    Undo,
    /// Applies an edited file, and a little later the original one.
    Edit(FileEdit, Scope),
    /// Pauses the probes of a site for a minute.
    Pause(Scope),
    /// Replaces the server behind each external host name with one at another address.
    Renumber(Scope),
    /// Lets the probes of one other site fail, although the servers work.
    Blind(Scope),
    /// Breaks the path from Europe to the servers, or repairs it if the flag is not set.
    Cut(Scope, bool),
    /// Stops one other node, which leaves a quorum.
    KillNode,
    /// Stops all other nodes. The checked node then follows its own probes and emergency changes.
    LoseQuorum,
    RegainQuorum,
    TakeOver,
    /// Restarts the checked node.
    Restart,
    /// Lets so much time pass that all settings expire.
    WaitHours,
    /// Only lets time pass.
    Wait,
    /// An event after which no time passes.
    Briefly(Box<Self>),
    Expect(Expected),
}

/// The answers that an example expects for one question.
#[derive(Clone, Debug, PartialEq)]
pub struct Expected {
    pub name: DnsName,
    pub client: Client,
    pub is_ipv4: bool,
    pub percents: Counts,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Plan {
    /// The pools, policies and names.
    pub service: Value,
    pub events: Vec<Event>,
    pub is_signed: bool,
    /// Whether regions are ranked at query time, because other names take all class tables.
    pub is_ranked: bool,
    pub layout: Layout,
    /// The start of the violation that the plan must give, until the product is repaired.
    pub known_failure: Option<String>,
}

/// The sites of the three voters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    ThreeSites,
    TwoSites,
    /// The third voter is a witness.
    Witness,
}

struct Draft<'r> {
    random: &'r mut Random,
    is_dual_stack: bool,
    servers: Vec<Scope>,
    pools: Vec<Value>,
    policies: Vec<Value>,
    names: Vec<Value>,
}

impl Plan {
    pub fn generate(random: &mut Random, events: usize) -> Self {
        let (is_signed, is_ranked, is_dual_stack) =
            (one_in(random, 10), one_in(random, 100), one_in(random, 3));
        let (servers, pools, policies, names) = Default::default();
        let mut draft = Draft { random, is_dual_stack, servers, pools, policies, names };
        draft.service();
        let mut events = Vec::from_iter((0..events).map(|_| draft.event()));
        let layout = pick(
            draft.random,
            &[Layout::ThreeSites, Layout::TwoSites, Layout::TwoSites, Layout::Witness],
        );
        draft.add_cluster_events(&mut events);
        let service =
            json!({ "pools": draft.pools, "policies": draft.policies, "names": draft.names });
        Self { service, events, is_signed, is_ranked, layout, known_failure: None }
    }

    /// Turns about half of the failures and planned moves into the events of `degrade = "auto"`.
    pub(super) fn with_slowness(mut self, random: &mut Random) -> Self {
        for event in &mut self.events {
            let (Event::Set(scope, _) | Event::Weight(scope, _) | Event::Drill(scope, _)) =
                event.clone()
            else {
                continue;
            };
            *event = match random.below(8) {
                0..=2 => Event::Set(scope, Mode::Slow),
                3 => Event::Set(scope, Mode::RareErrors),
                4 => Event::ShedErrors(scope, 10),
                _ => continue,
            };
        }
        self
    }

    /// Returns the traffic file. The service may replace the usual zone, monitors, locations and regions.
    pub fn text(&self) -> String {
        let at = |lon: i32| json!({ "lat": 0, "lon": lon });
        let mut file = json!({});
        file["zones"] = json!([{ "name": "z.example", "records": RECORDS }]);
        file["monitors"] = json!([{ "id": "http", "kind": "http" }, { "id": "other", "kind": "http", "path": "/x" }]);
        file["places"] = json!([
            { "prefix": "20.0.0.0/8", "continent": "EU", "country": "DE", "location": at(10) },
            { "prefix": "22.0.0.0/8", "continent": "NA", "country": "US", "location": at(-80) },
        ]);
        let site =
            |(id, lon)| json!({ "id": id, "location": at(lon), "uplink": id, "capacity": 1000 });
        let areas = [
            json!({ "id": "europe", "location": at(7), "bias": 10 }),
            json!({ "id": "overseas", "location": at(-70), "weight": 50 }),
            json!({ "id": "r0" }),
        ];
        file["regions"] = SITES.into_iter().zip([9, 4, -77, 104]).map(site).chain(areas).collect();
        file.as_object_mut().unwrap().extend(self.service.as_object().unwrap().clone());
        toml::to_string(&file).unwrap()
    }
}

impl Draft<'_> {
    fn one_in(&mut self, odds: usize) -> bool {
        one_in(self.random, odds)
    }

    /// Sets each field of `options` in `object` with these odds.
    fn sometimes(&mut self, odds: usize, object: &mut Value, options: &Value) {
        for (key, value) in options.as_object().unwrap() {
            if self.one_in(odds) {
                object[key] = value.clone();
            }
        }
    }

    fn some<'s>(&mut self, from: &[&'s str]) -> Vec<&'s str> {
        let (mut left, count) = (from.to_vec(), pick(self.random, &[1, 2, 2, 3]).min(from.len()));
        (0..count).map(|_| left.swap_remove(self.random.below(left.len()))).collect()
    }

    fn service(&mut self) {
        let top = if self.one_in(2) {
            let is_one_region = self.one_in(6);
            let inner = AREAS.map(|(area, sites)| {
                (if is_one_region { "europe" } else { area }, self.deployment(&sites))
            });
            let flatten = self.one_in(3);
            self.aliases(&inner, flatten)
        } else {
            self.deployment(&SITES)
        };
        if self.one_in(3) {
            self.aliases(&[("europe", top)], true);
        }
        if self.one_in(3) {
            let shared = self.pools[0]["id"].clone();
            self.name(json!({ "pool": shared }), &SITES);
        }
    }

    /// Adds a name with one or more pools of servers.
    fn deployment(&mut self, within: &[&str]) -> String {
        let sites = self.some(within);
        let mut entries = vec![json!({ "pool": self.pool(&sites), "weight": 90 })];
        for _ in 0..pick(self.random, &[0, 0, 0, 1, 1, 2]) {
            let sites = if self.one_in(3) { sites.clone() } else { self.some(within) };
            let mut entry =
                json!({ "pool": self.pool(&sites), "weight": pick(self.random, &[0, 10, 90]) });
            self.sometimes(3, &mut entry, &json!({ "sources": [OFFICE] }));
            entries.push(entry);
        }
        self.name(json!({ "pools": entries }), &sites)
    }

    fn aliases(&mut self, targets: &[(&str, String)], flatten: bool) -> String {
        let id = format!("p{}", self.pools.len());
        let alias = |(at, (region, name)): (_, &(_, _))| json!({ "id": format!("{id}-{at}"), "region": region, "alias": name });
        let endpoints = Vec::from_iter(targets.iter().enumerate().map(alias));
        let mut pool = json!({ "id": id, "flatten": flatten, "endpoints": endpoints });
        self.sometimes(4, &mut pool, &json!({ "monitor": "http" }));
        self.pools.push(pool);
        self.name(json!({ "pool": id }), &["europe", "overseas"][..targets.len()])
    }

    fn pool(&mut self, sites: &[&str]) -> String {
        let (id, has_hosts) = (format!("p{}", self.pools.len()), self.one_in(10));
        let sizes = pick(self.random, &[[1, 1, 1], [1, 1, 1], [2, 2, 2], [2, 1, 1], [3, 2, 2]]);
        let domain = if sites.contains(&"iad") { "cloud.example" } else { "z.example" };
        let mut endpoints = Vec::new();
        for (site, size) in sites.iter().zip(sizes) {
            let mut common = json!({ "region": site });
            let monitor = if self.one_in(2) { json!(false) } else { json!("other") };
            let elsewhere =
                pick(self.random, &Vec::from_iter(SITES.iter().filter(|it| *it != site)));
            self.sometimes(15, &mut common, &json!({ "monitor": monitor, "site": elsewhere }));
            let families = if self.is_dual_stack && !has_hosts && !self.one_in(8) { 2 } else { 1 };
            for at in 0..size * families {
                let (number, is_ipv4, mut endpoint) =
                    (self.servers.len() + 1, at < size, common.clone());
                endpoint["id"] = json!(format!("e{number}"));
                match (has_hosts, is_ipv4) {
                    (true, _) => endpoint["alias"] = json!(format!("h{number}.{domain}")),
                    (false, true) => endpoint["address"] = json!(format!("198.51.100.{number}")),
                    (false, false) => endpoint["address"] = json!(format!("2001:db8::{number}")),
                }
                self.sometimes(20, &mut endpoint, &json!({ "weight": 0 }));
                endpoints.push(endpoint);
                let (pool, site, endpoint) =
                    (Some(id.clone()), Some((*site).to_owned()), Some(format!("e{number}")));
                self.servers.push(Scope { pool, site, endpoint, is_ipv4: Some(is_ipv4) });
            }
        }
        // No server has this address, so an answer with it is a violation.
        if self.servers.len().is_multiple_of(5) {
            let id = format!("{id}-off");
            endpoints.push(json!({ "id": id, "region": SITES[0], "address": "198.51.100.254", "enabled": false }));
        }
        let mut pool =
            json!({ "id": id, "monitor": "http", "flatten": has_hosts, "endpoints": endpoints });
        let weights =
            Value::from_iter(sites.iter().copied().zip([3, pick(self.random, &[0, 1]), 1]));
        let minimum = if sizes[1] > 1 && self.one_in(2) { json!(2) } else { json!("60%") };
        let options = json!({
            "min_healthy": minimum, "partial_weight": true, "slow_start": "30m", "brake": "off", "weights": weights,
        });
        self.sometimes(7, &mut pool, &options);
        self.pools.push(pool);
        id
    }

    fn name(&mut self, mut name: Value, regions: &[&str]) -> String {
        let id = format!("n{}", self.names.len());
        let mut policy = json!({ "id": id, "filters": self.filters(regions) });
        if policy["filters"][0]["kind"] == "failover" {
            // A further filter may steer by location, which has the other default.
            let families = if policy["filters"][1].is_null() { "separate" } else { "together" };
            self.sometimes(3, &mut policy, &json!({ "families": families }));
        }
        self.sometimes(8, &mut policy, &json!({ "max_answers": 1 }));
        match self.random.below(16) {
            0 => policy["all_down"] = json!(pick(self.random, &["nodata", "servfail"])),
            1 => policy["all_down"] = json!("last_good"),
            2 => {
                policy["all_down"] = json!("fallback");
                policy["fallback"] =
                    json!(["203.0.113.1", "2001:db8:f::1"][..=self.is_dual_stack.into()]);
            }
            3..=5 => {
                let sites = self.some(&SITES);
                policy["all_down"] = json!("fallback");
                policy["fallback_pool"] = json!(self.pool(&sites));
            }
            _ => {}
        }
        (name["name"], name["policy"]) = (json!(format!("{id}.z.example")), json!(id));
        self.policies.push(policy);
        self.names.push(name);
        format!("{id}.z.example")
    }

    fn filters(&mut self, regions: &[&str]) -> Vec<Value> {
        let (first, last) = (regions[0], regions[regions.len() - 1]);
        let mut filters = vec![match self.random.below(14) {
            0 | 1 => json!({ "kind": "proximity" }),
            2 => json!({ "kind": "geo", "rules": [{ "continent": "EU", "regions": [first] }] }),
            3 => {
                json!({ "kind": "subnet", "rules": [{ "prefixes": ["22.0.0.0/8"], "regions": [last] }] })
            }
            4 => {
                json!({ "kind": "latency", "table": format!("clients,region,ms\nDE,{first},9\nUS,{last},9\n") })
            }
            5 | 6 => json!({ "kind": pick(self.random, &["weighted", "sticky", "all"]) }),
            7 => {
                json!({ "kind": "weighted", "rules": [{ "clients": ["DE"], "weights": { first: 200 } }] })
            }
            8 | 9 if regions.len() > 1 => {
                let active =
                    json!({ "regions": regions[..regions.len() - 1], "min_healthy": "60%" });
                let mut tiers =
                    json!({ "kind": "failover", "tiers": [active, { "regions": [last] }] });
                self.sometimes(3, &mut tiers, &json!({ "spill": "proportion", "trickle": 100 }));
                if last == "ams" && tiers.as_object().unwrap().len() == 2 {
                    tiers["tiers"][0] = json!({ "regions": regions[..regions.len() - 1] });
                    tiers["resume"] = json!("manual");
                }
                tiers
            }
            10 | 11 => json!({ "kind": "failover", "order": regions, "resume": "manual" }),
            _ => json!({ "kind": "failover", "order": regions }),
        }];
        if self.one_in(5) {
            filters.insert(0, json!({ "kind": "fence", "rules": [{ "continent": "EU", "regions": ["fra", "ams", "europe"] }] }));
        }
        filters
    }

    /// Inserts the events of the nodes. Two of three plans lose the quorum.
    fn add_cluster_events(&mut self, events: &mut Vec<Event>) {
        let site = self.servers[self.random.below(self.servers.len())].site.clone();
        let site = Scope { site, ..Scope::default() };
        if self.one_in(2) {
            events.insert(self.random.below(events.len() / 2 + 1), Event::LoseQuorum);
        }
        for (odds, event) in [
            (3, Event::Set(site.clone(), Mode::Silent)),
            (8, Event::Pause(site.clone())),
            (8, Event::Blind(site)),
            (8, Event::KillNode),
            (8, Event::WaitHours),
            (6, Event::Renumber(Scope::default())),
        ] {
            if self.one_in(odds) {
                events.insert(self.random.below(events.len() + 1), event);
            }
        }
        if events.contains(&Event::LoseQuorum) {
            let transition =
                pick(self.random, &[&Event::Restart, &Event::TakeOver, &Event::RegainQuorum])
                    .clone();
            events.insert(events.len() - self.random.below(2), transition);
        }
    }

    fn event(&mut self) -> Event {
        let one = self.servers[self.random.below(self.servers.len())].clone();
        let deployment = Scope { endpoint: None, is_ipv4: None, ..one.clone() };
        let site = Scope { pool: None, ..deployment.clone() };
        let pool = Scope { site: None, ..deployment.clone() };
        let family = Scope { is_ipv4: one.is_ipv4, ..site.clone() };
        let all = Scope::default();
        let servers = pick(
            self.random,
            &[&one, &one, &deployment, &deployment, &site, &pool, &pool, &family, &all],
        );
        let region = pick(self.random, &[&site, &site, &deployment]).clone();
        let modes =
            [Mode::Healthy, Mode::Errors, Mode::Flaky, Mode::Flaky, Mode::Missing, Mode::Refusing];
        let kinds = [
            OverrideKind::Drain,
            OverrideKind::Drain,
            OverrideKind::ForceDown,
            OverrideKind::ForceUp,
        ];
        let kind = pick(self.random, &kinds);
        let kind = (!self.one_in(5)).then_some(kind);
        match self.random.below(37) {
            0 | 1 => Event::Override(region, kind),
            2 => Event::Override(one, kind),
            3..=5 => Event::Weight(region, pick(self.random, &[Some(0), Some(0), Some(1), None])),
            6..=8 => Event::Drill(region, self.one_in(3)),
            9 => Event::Shed(site, 10),
            10 if self.servers.len().is_multiple_of(3) => {
                Event::Split(deployment, pick(self.random, &[0, 1, 3]))
            }
            10 => Event::Shift(pool, pick(self.random, &[0, 500, 1_000])),
            11 => Event::Uplink(site, self.one_in(4)),
            12 => Event::DeleteAddresses(pool),
            13 => pick(self.random, &[&Event::StopDrills, &Event::Failback, &Event::Undo]).clone(),
            14 | 15 => Event::LoseQuorum,
            16 => Event::Unfreeze,
            17 => Event::Set(servers.clone(), Mode::Rejecting),
            _ => Event::Set(servers.clone(), pick(self.random, &modes)),
        }
    }
}
