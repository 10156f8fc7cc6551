//! Turns the traffic file of a page into that of a row.
//!
//! The row gets its own zone, IDs and addresses, and short timers. The mock servers have no certificates, so HTTPS
//! checks become HTTP checks. Everything else stays as the page has it.

use crate::rows::{ROWS, Row, Variant};
use gslb_slowdown::scaled;
use gslb_tests::page::{self, Step};
use gslb_tests::tree;
use std::net::Ipv4Addr;
use std::time::Duration;
use toml::{Table, Value};

/// The zone and the regions that a recipe without its own expects in the main file.
const SURROUNDINGS: &str = r#"
regions = [{ id = "fra", capacity = 5000 }, { id = "iad", capacity = 5000 }]

[[zones]]
name = "shop.example"
records = """
@ 3600 SOA ns1.example.com. hostmaster.example.com. 1 7200 900 1209600 60
@ 3600 NS  ns1.example.com.
@ 3600 NS  ns2.example.com.
"""
"#;

/// The regions that the days lose in turn. The loss of `fra` comes last, because it moves the writers for good.
pub(crate) const REGIONS: [&str; 4] = ["ams", "sin", "iad", "fra"];

/// The sections that only the main file can have.
const MAIN_SECTIONS: [&str; 2] = ["regions", "zones"];

/// The way in which the nodes learn whether a server works.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Check {
    Port(u16),
    Heartbeat,
}

/// A server that an endpoint of a recipe stands for.
#[derive(Clone)]
pub(crate) struct Server {
    /// The ID of the endpoint on the page.
    pub(crate) label: String,
    pub(crate) region: String,
    pub(crate) address: Ipv4Addr,
    /// The host name of an endpoint with `alias`.
    pub(crate) alias: Option<String>,
    pub(crate) check: Check,
}

#[derive(Clone)]
pub(crate) struct Recipe {
    pub(crate) row: &'static Row,
    pub(crate) file: Table,
    pub(crate) servers: Vec<Server>,
}

/// Returns the TOML blocks of a page, and the TOML files that it links to.
pub(crate) fn sections(page: &str) -> Vec<String> {
    let path = format!("docs/recipes/{page}.md");
    assert!(tree::root().join(&path).exists(), "a row names the page {path}, which does not exist");
    let mut found = Vec::new();
    for step in page::steps(&path) {
        if let Step::Traffic(text) = step {
            found.push(text);
        }
    }

    let text = std::fs::read_to_string(tree::root().join(path)).unwrap();
    let links = text.split("](").skip(1).filter_map(|rest| rest.split(')').next());
    for link in links.filter(|link| link.ends_with(".toml")) {
        found.push(std::fs::read_to_string(tree::root().join("docs/recipes").join(link)).unwrap());
    }
    found
}

pub(crate) fn read_all() -> Vec<Recipe> {
    let mut last_host = 0;
    ROWS.iter().map(|row| Recipe::read(row, &mut last_host)).collect()
}

/// Returns an error if the days cannot play the servers of a traffic file, or would leave a part of it unchecked.
fn check_shape(file: &mut Table) -> Result<(), String> {
    for section in ["monitors", "names"] {
        let count = tables_in(file, section).count();
        if count != 1 {
            return Err(format!("it needs one entry in `{section}`, but has {count}"));
        }
    }

    let mut regions = Vec::new();
    for endpoint in tables_in(file, "pools").flat_map(|pool| tables_in(pool, "endpoints")) {
        let field = |name: &str| endpoint.get(name).and_then(Value::as_str).unwrap_or_default();
        if field("id").is_empty() || !REGIONS.contains(&field("region")) {
            return Err(format!("each endpoint needs an `id`, and a `region` among {REGIONS:?}"));
        }
        if field("alias").is_empty() && field("address").parse::<Ipv4Addr>().is_err() {
            return Err(format!("endpoint {} needs an IPv4 `address` or an `alias`", field("id")));
        }
        regions.push(field("region").to_owned());
    }
    if !regions.iter().any(|region| region == "fra") {
        return Err("it needs an endpoint in `fra`, where the failures happen".to_owned());
    }
    Ok(())
}

impl Recipe {
    /// Reads the recipe of a row. `last_host` is the last byte of the address that was assigned last.
    fn read(row: &'static Row, last_host: &mut u8) -> Self {
        let mut blocks = sections(row.page);
        blocks.truncate(blocks.len() - row.unused_blocks);

        // A later block replaces the sections of an earlier one. Single fields only illustrate the text.
        let mut file: Table = SURROUNDINGS.parse().unwrap();
        for text in blocks {
            let block: Table =
                text.parse().unwrap_or_else(|error| panic!("{}.md: {error}", row.page));
            file.extend(
                block.into_iter().filter(|(_, value)| value.get(0).is_some_and(Value::is_table)),
            );
        }
        if let Err(reason) = check_shape(&mut file) {
            panic!("row {}: cannot use the traffic file of {}.md: {reason}", row.id, row.page);
        }

        let zone = text_of(&file["zones"][0], "name");
        let file = file.to_string().replace(&zone, &row.zone()).parse().unwrap();

        let mut recipe = Self { row, file, servers: Vec::new() };
        let check = recipe.adapt_monitor();
        recipe.assign_addresses(check, last_host);
        recipe.prefix_ids();
        if row.variant == Variant::PrivateChecks {
            recipe.make_checks_private();
        }
        recipe
    }

    /// Returns the steered name, with its final dot.
    pub(crate) fn name(&self) -> String {
        format!("{}.", text_of(&self.file["names"][0], "name"))
    }

    pub(crate) fn pool_ids(&self) -> Vec<String> {
        self.file["pools"].as_array().unwrap().iter().map(|pool| text_of(pool, "id")).collect()
    }

    /// Returns the tables of a section, such as all pools.
    pub(crate) fn tables(&mut self, section: &str) -> impl Iterator<Item = &mut Table> + use<'_> {
        tables_in(&mut self.file, section)
    }

    pub(crate) fn endpoints(&mut self) -> impl Iterator<Item = &mut Table> {
        self.tables("pools").flat_map(|pool| tables_in(pool, "endpoints"))
    }

    /// Returns the file of the row's app, or `None` if the row is in the main file.
    pub(crate) fn app_file(&self) -> Option<String> {
        if self.row.variant != Variant::App {
            return None;
        }
        let mut file = self.file.clone();
        file.retain(|section, _| !MAIN_SECTIONS.contains(&section));
        Some(file.to_string())
    }

    fn adapt_monitor(&mut self) -> Check {
        let monitor = self.tables("monitors").next().unwrap();
        let kind = monitor["kind"].as_str().unwrap().to_owned();
        monitor.insert("cooldown".to_owned(), "1s".into());
        if kind == "push" {
            monitor.insert("interval".to_owned(), scaled_time(3_000));
            return Check::Heartbeat;
        }

        monitor.insert("interval".to_owned(), "2s".into());
        monitor.insert("recheck".to_owned(), "300ms".into());
        monitor.insert("timeout".to_owned(), scaled_time(2_000));
        if kind == "https" {
            monitor.insert("kind".to_owned(), "http".into());
        }
        let port = monitor.get("port").and_then(Value::as_integer).unwrap_or(80);
        Check::Port(port.try_into().unwrap())
    }

    /// Gives each endpoint a new address in the network that it has on the page.
    fn assign_addresses(&mut self, check: Check, last_host: &mut u8) {
        let mut servers = Vec::new();
        for endpoint in self.endpoints() {
            let field = |name: &str| Some(endpoint.get(name)?.as_str()?.to_owned());
            let label = field("id").unwrap();
            let region = field("region").unwrap();
            let alias = field("alias");
            let printed = field("address").unwrap_or_else(|| "192.0.2.0".to_owned());

            let [a, b, c, _] = printed.parse::<Ipv4Addr>().unwrap().octets();
            *last_host += 1;
            let address = Ipv4Addr::new(a, b, c, *last_host);
            if alias.is_none() {
                endpoint.insert("address".to_owned(), address.to_string().into());
            }
            servers.push(Server { label, region, address, alias, check });
        }
        self.servers = servers;
    }

    fn prefix_ids(&mut self) {
        let row = self.row;
        for section in ["monitors", "pools", "policies", "names"] {
            for table in self.tables(section) {
                prefix_fields(row, table);
                for inner in ["endpoints", "pools"] {
                    tables_in(table, inner).for_each(|entry| prefix_fields(row, entry));
                }
            }
        }
    }

    /// Gives each endpoint a copy of the monitor that only the node of its own site runs.
    fn make_checks_private(&mut self) {
        let shared = self.tables("monitors").next().unwrap().clone();
        let row = self.row;
        let mut monitors: Vec<Value> = Vec::new();
        for endpoint in self.endpoints() {
            let site = endpoint["region"].clone();
            let id: Value = row.own_id(&format!("inside-{}", site.as_str().unwrap())).into();
            let mut monitor = shared.clone();
            monitor.insert("id".to_owned(), id.clone());
            monitor.insert("sites".to_owned(), vec![site].into());
            monitors.push(monitor.into());
            endpoint.insert("monitor".to_owned(), id);
        }

        let first = monitors[0]["id"].clone();
        self.tables("pools").for_each(|pool| pool["monitor"] = first.clone());
        self.file.insert("monitors".to_owned(), monitors.into());
    }
}

/// Joins the recipes to one main file. They share their regions, and each region gets the fields of all recipes.
pub(crate) fn main_file(recipes: &[Recipe]) -> String {
    let mut regions = Table::new();
    let mut main = Table::new();
    for recipe in recipes {
        for (section, tables) in &recipe.file {
            let tables = tables.as_array().unwrap();
            if section == "regions" {
                for region in tables {
                    let known = regions.entry(text_of(region, "id")).or_insert(Table::new().into());
                    known.as_table_mut().unwrap().extend(region.as_table().unwrap().clone());
                }
            } else if recipe.row.variant != Variant::App
                || MAIN_SECTIONS.contains(&section.as_str())
            {
                let known = main.entry(section).or_insert(Value::Array(Vec::new()));
                known.as_array_mut().unwrap().extend_from_slice(tables);
            }
        }
    }
    main.insert("regions".to_owned(), Value::Array(regions.values().cloned().collect()));
    main.to_string()
}

/// Returns a duration for a traffic file, which is longer on a slow machine.
pub(crate) fn scaled_time(ms: u64) -> Value {
    format!("{}ms", scaled(Duration::from_millis(ms)).as_millis()).into()
}

fn text_of(table: &Value, field: &str) -> String {
    table[field].as_str().unwrap().to_owned()
}

fn tables_in<'t>(
    parent: &'t mut Table,
    field: &str,
) -> impl Iterator<Item = &'t mut Table> + use<'t> {
    let list = parent.get_mut(field).and_then(Value::as_array_mut);
    list.into_iter().flatten().filter_map(Value::as_table_mut)
}

fn prefix_fields(row: &Row, table: &mut Table) {
    for field in ["id", "monitor", "pool", "policy"] {
        if let Some(Value::String(id)) = table.get_mut(field) {
            *id = row.own_id(id);
        }
    }
}
