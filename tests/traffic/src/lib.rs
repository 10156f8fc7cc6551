//! A builder for the text of a traffic file.
//!
//! The builder writes tables and keys in the order of the calls, one key per line. It checks
//! nothing, so a test can also build a file that a node refuses.

use std::fmt::{Display, Write as _};
use std::marker::PhantomData;

/// The text of a traffic file, or of tables to append to one.
#[derive(Default)]
pub struct TrafficFile(String);

impl TrafficFile {
    /// Starts a file with existing TOML.
    pub fn extending(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Adds a zone.
    pub fn zone(&mut self, name: impl Display) -> Table<'_, Zone> {
        self.table("zones").string("name", name)
    }

    /// Adds a region.
    pub fn region(&mut self, id: impl Display) -> Table<'_, Region> {
        self.table("regions").string("id", id)
    }

    /// Adds a monitor.
    pub fn monitor(&mut self, id: impl Display, kind: &str) -> Table<'_, Monitor> {
        self.table("monitors").string("id", id).string("kind", kind)
    }

    /// Adds a pool.
    pub fn pool(&mut self, id: impl Display) -> Table<'_, Pool> {
        self.table("pools").string("id", id)
    }

    /// Adds an endpoint to the last pool of the file.
    pub fn endpoint(&mut self, id: impl Display, region: impl Display) -> Table<'_, Endpoint> {
        self.table("pools.endpoints").string("id", id).string("region", region)
    }

    /// Adds a policy.
    pub fn policy(&mut self, id: impl Display) -> Table<'_> {
        self.table("policies").string("id", id)
    }

    /// Adds a filter to the last policy of the file.
    pub fn filter(&mut self, kind: &str) -> Table<'_> {
        self.table("policies.filters").string("kind", kind)
    }

    /// Adds a steered name.
    pub fn name(&mut self, name: impl Display, pool: impl Display) -> Table<'_, Name> {
        self.table("names").string("name", name).string("pool", pool)
    }

    /// Adds a `places` table, which sets the location of a client prefix.
    pub fn place(&mut self, prefix: impl Display) -> Table<'_> {
        self.table("places").string("prefix", prefix)
    }

    /// Appends TOML unchanged.
    pub fn raw(&mut self, toml: &str) {
        self.0.push_str(toml);
    }

    /// Returns the text.
    pub fn finish(self) -> String {
        self.0
    }

    fn table<Kind>(&mut self, header: &str) -> Table<'_, Kind> {
        let _ = writeln!(self.0, "\n[[{header}]]");
        Table { text: &mut self.0, kind: PhantomData }
    }
}

/// The table that was last added to a [`TrafficFile`]. `Kind` determines which setter methods are available.
pub struct Table<'a, Kind = ()> {
    text: &'a mut String,
    kind: PhantomData<Kind>,
}

/// The marker type for a `[[zones]]` table.
pub enum Zone {}
/// The marker type for a `[[regions]]` table.
pub enum Region {}
/// The marker type for a `[[monitors]]` table.
pub enum Monitor {}
/// The marker type for a `[[pools]]` table.
pub enum Pool {}
/// The marker type for a `[[pools.endpoints]]` table.
pub enum Endpoint {}
/// The marker type for a `[[names]]` table.
pub enum Name {}

impl<Kind> Table<'_, Kind> {
    /// Sets a key to a string.
    pub fn string(self, key: &str, value: impl Display) -> Self {
        self.value(key, quote(value))
    }

    /// Sets a key to an array of strings.
    pub fn strings(self, key: &str, values: impl IntoIterator<Item = impl Display>) -> Self {
        let values: Vec<String> = values.into_iter().map(quote).collect();
        self.value(key, format_args!("[{}]", values.join(", ")))
    }

    /// Sets a key to a number, a Boolean, or any other value in TOML syntax.
    pub fn value(self, key: &str, toml: impl Display) -> Self {
        let _ = writeln!(self.text, "{key} = {toml}");
        self
    }

    /// Appends lines of TOML to the table.
    pub fn raw(self, lines: &str) -> Self {
        let _ = writeln!(self.text, "{lines}");
        self
    }
}

impl Table<'_, Zone> {
    /// Sets the records, in the syntax of a zone file.
    pub fn records(self, lines: impl Display) -> Self {
        self.string("records", lines)
    }
}

impl Table<'_, Region> {
    /// Sets the latitude and longitude, in degrees.
    pub fn location(self, lat: f64, lon: f64) -> Self {
        self.value("location", format_args!("{{ lat = {lat:?}, lon = {lon:?} }}"))
    }

    /// Sets the weight.
    pub fn weight(self, weight: u16) -> Self {
        self.value("weight", weight)
    }
}

impl Table<'_, Monitor> {
    /// Sets the path of an HTTP probe.
    pub fn path(self, path: &str) -> Self {
        self.string("path", path)
    }

    /// Sets the port that probes connect to.
    pub fn port(self, port: u16) -> Self {
        self.value("port", port)
    }

    /// Sets the time between probes.
    pub fn interval(self, duration: impl Display) -> Self {
        self.string("interval", duration)
    }

    /// Sets the time between the probes that confirm a change of an endpoint's health.
    pub fn recheck(self, duration: impl Display) -> Self {
        self.string("recheck", duration)
    }

    /// Sets the timeout of a probe.
    pub fn timeout(self, duration: impl Display) -> Self {
        self.string("timeout", duration)
    }

    /// Sets the number of failed probes that take an endpoint down.
    pub fn fall(self, probes: u8) -> Self {
        self.value("fall", probes)
    }

    /// Sets the number of successful probes that bring an endpoint up.
    pub fn rise(self, probes: u8) -> Self {
        self.value("rise", probes)
    }

    /// Sets the cooldown.
    pub fn cooldown(self, duration: impl Display) -> Self {
        self.string("cooldown", duration)
    }
}

impl Table<'_, Pool> {
    /// Sets the monitor of the endpoints.
    pub fn monitor(self, id: &str) -> Self {
        self.string("monitor", id)
    }
}

impl Table<'_, Endpoint> {
    /// Sets the address that answers contain.
    pub fn address(self, address: impl Display) -> Self {
        self.string("address", address)
    }

    /// Sets the host name that the endpoint stands for.
    pub fn alias(self, name: impl Display) -> Self {
        self.string("alias", name)
    }

    /// Sets the weight within the region.
    pub fn weight(self, weight: u16) -> Self {
        self.value("weight", weight)
    }

    /// Sets the address that nodes probe.
    pub fn probe(self, address: impl Display) -> Self {
        self.string("probe", address)
    }
}

impl Table<'_, Name> {
    /// Sets the policy.
    pub fn policy(self, id: impl Display) -> Self {
        self.string("policy", id)
    }

    /// Sets the TTL.
    pub fn ttl(self, seconds: u32) -> Self {
        self.value("ttl", seconds)
    }
}

/// Formats a value as a TOML string. Line breaks are not escaped, so that a test can edit a zone's records line by
/// line.
fn quote(value: impl Display) -> String {
    let text = value.to_string().replace('\\', "\\\\").replace('"', "\\\"");
    if text.contains('\n') { format!("\"\"\"\n{text}\"\"\"") } else { format!("\"{text}\"") }
}

#[cfg(test)]
mod tests {
    use super::TrafficFile;

    #[test]
    fn keys_are_written_one_per_line_in_the_order_of_the_calls() {
        let mut file = TrafficFile::default();
        file.region("fra").weight(60).location(50.0, -8.5);
        let expected =
            "\n[[regions]]\nid = \"fra\"\nweight = 60\nlocation = { lat = 50.0, lon = -8.5 }\n";
        assert_eq!(file.finish(), expected);
    }

    #[test]
    fn endpoints_and_filters_belong_to_the_last_pool_and_policy() {
        let mut file = TrafficFile::extending("[[pools]]\nid = \"old\"");
        file.pool("web").monitor("http");
        file.policy("first");
        file.endpoint("web-1", "fra").address("192.0.2.1");
        file.filter("failover").strings("order", ["fra", "iad"]);
        let expected = r#"
            policies = [{ id = "first", filters = [{ kind = "failover", order = ["fra", "iad"] }] }]
            [[pools]]
            id = "old"
            [[pools]]
            id = "web"
            monitor = "http"
            endpoints = [{ id = "web-1", region = "fra", address = "192.0.2.1" }]
        "#;
        assert_eq!(parse(&file.finish()), parse(expected));
    }

    #[test]
    fn strings_keep_quotes_backslashes_and_line_breaks() {
        for records in ["", "@ TXT \"a\\032b\"", "\n@ TXT \"\"\"\n", "a\\\nb\""] {
            let mut file = TrafficFile::default();
            file.zone("shop.example").records(records);
            assert_eq!(parse(&file.finish())["zones"][0]["records"].as_str(), Some(records));
        }
    }

    #[test]
    fn raw_toml_is_written_unchanged() {
        let mut file = TrafficFile::default();
        file.raw("# Comment\n");
        file.policy("quiet").raw("all_down='nodata'").value("unknown", true);
        let expected =
            "# Comment\n\n[[policies]]\nid = \"quiet\"\nall_down='nodata'\nunknown = true\n";
        assert_eq!(file.finish(), expected);
    }

    fn parse(text: &str) -> toml::Table {
        toml::from_str(text).unwrap()
    }
}
