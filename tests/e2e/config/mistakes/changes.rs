//! The mistakes and the harmless changes, as edits of `traffic.toml`.

use Edit::{Append, CutAt, Record, Replace};

/// One edit of the traffic file.
pub(super) enum Edit {
    /// Replaces every occurrence of a text.
    Replace(&'static str, &'static str),
    /// Removes a text and everything after it.
    CutAt(&'static str),
    /// Adds a line to the zone `shop.example`.
    Record(&'static str),
    /// Adds TOML to the end of the file.
    Append(&'static str),
}

pub(super) type Change = (&'static str, &'static [Edit]);

const API_POOL: &str = "name = \"api.shop.example\"\npool = \"api\"";
const DEAD_POOL: &str = "[[pools]]\nid = \"next\"\nmonitor = \"api\"\nendpoints = [{ id = \"next-1\", region = \"fra\", address = \"<dead1>\" }]";
const HOME_FILTER: &str = r#"filters = [{ kind = "failover", order = ["fra", "iad"] }]"#;

/// Each of these must be refused, or leave all clients with live addresses.
#[rustfmt::skip]
pub(super) const MISTAKES: &[Change] = &[
    // Endpoints
    ("all addresses of a pool are dead", &[Replace("<api1>", "<dead1>"), Replace("<api2>", "<dead2>")]),
    ("typo in one of two addresses of a region", &[Replace("<fra2>", "<dead1>")]),
    ("typo in the only address of a region", &[Replace("<api1>", "<dead1>")]),
    ("first region renumbered to dead addresses", &[Replace("address = \"<fra1>", "address = \"<dead1>"), Replace("<fra2>", "<dead2>")]),
    ("all IPv4 addresses are dead, IPv6 works", &[
        Replace("address = \"<fra1>", "address = \"<dead1>"), Replace("<fra2>", "<dead2>"), Replace("address = \"<iad1>", "address = \"<dead3>"),
    ]),
    ("new endpoint is not running yet", &[Replace("  { id = \"api-iad\"", "  { id = \"api-new\", region = \"fra\", address = \"<dead1>\" },\n  { id = \"api-iad\"")]),
    ("new region is not running yet", &[
        Append("[[regions]]\nid = \"sin\""),
        Replace("  { id = \"api-iad\"", "  { id = \"api-sin\", region = \"sin\", address = \"<dead1>\" },\n  { id = \"api-iad\""),
    ]),
    ("servers that return errors", &[
        Replace("monitor = \"api\"", "monitor = \"web\""), Replace("<api1>", "<sick1>"), Replace("<api2>", "<sick2>"),
    ]),
    ("address with an octet above 255", &[Replace("198.51.100.30", "198.51.100.300")]),
    ("private address in a pool", &[Replace("198.51.100.30", "10.0.0.30")]),
    ("IPv6 endpoints deleted", &[Replace("  { id = \"web-fra-6\"", "#"), Replace("  { id = \"web-iad-6\"", "#")]),
    ("IPv4 endpoint replaced by IPv6", &[Replace("198.51.100.30", "2001:db8::30")]),
    ("all endpoints commented out", &[Replace("  { id = \"api-", "#")]),
    ("duplicate endpoint ID", &[Replace("\"api-iad\"", "\"api-fra\"")]),
    ("placeholder address", &[Replace("198.51.100.30", "0.0.0.0")]),
    ("all endpoints of a pool have weight 0", &[Replace("address = \"<api", "weight = 0, address = \"<api")]),
    // Host names
    ("alias of a name points to the name itself", &[Replace("edge.cloud.example", "img.shop.example")]),
    ("alias points to a missing name in the own zone", &[Replace("edge.cloud.example", "edge.shop.example")]),
    ("CNAME endpoint in a domain that fails", &[Replace("edge.cloud.example", "edge.could.example")]),
    ("typo in the host name at the apex", &[Replace("blue.cloud", "bleu.cloud")]),
    ("typo in the domain of a host name", &[Replace("blue.cloud.example", "blue.could.example")]),
    ("typo in the host name of a renamed endpoint", &[Replace("blue.cloud", "grene.cloud"), Replace("lb-fra", "lb-green")]),
    ("typo in the host name of a CNAME endpoint", &[Replace("edge.cloud", "egde.cloud")]),
    ("address replaced by a host name that does not exist", &[Replace("address = \"198.51.100.30\"", "alias = \"fiels.cloud.example\"")]),
    ("host name with a private address", &[Replace("blue.cloud", "internal.cloud")]),
    // Monitors
    ("typo in the port", &[Replace("port = <port>\npath", "port = <closed>\npath")]),
    ("typo in the path", &[Replace("/healthz", "/helthz")]),
    ("TLS on a plain port", &[Replace("kind = \"http\"", "kind = \"https\"\nhost = \"www.shop.example\"")]),
    ("body that the servers do not send", &[Replace("path = ", "body = \"OK\"\npath = ")]),
    ("inverted monitor", &[Replace("kind = \"tcp\"", "kind = \"tcp\"\ninvert = true")]),
    ("wrong port on a name that fails closed", &[
        Replace("port = <port>\npath", "port = <closed>\npath"), Replace("id = \"home\"", "id = \"home\"\nall_down = \"servfail\""),
    ]),
    ("typo in the monitor's ID", &[Replace("monitor = \"web\"", "monitor = \"wbe\"")]),
    ("monitor line deleted", &[Replace("monitor = \"api\"\n", "")]),
    // Pools, policies and names
    ("typo in the pool's ID", &[Replace("pool = \"web\"", "pool = \"wep\"")]),
    ("typo in a region", &[Replace("\"api-iad\", region = \"iad\"", "\"api-iad\", region = \"aid\"")]),
    ("typo in a field", &[Replace("policy = \"home\"", "polcy = \"home\"")]),
    ("typo in a steered name", &[Replace("name = \"api.shop", "name = \"aip.shop")]),
    ("swapped pools", &[Replace("pool = \"files\"", "pool = \"api\""), Replace(API_POOL, "name = \"api.shop.example\"\npool = \"files\"")]),
    ("name moved to a pool without IPv6", &[Replace("pool = \"web\"", "pool = \"api\"")]),
    ("record replaced by a pool that is not running", &[
        Append(DEAD_POOL), Replace("mail 300 A 198.51.100.25\n", ""), Append("[[names]]\nname = \"mail.shop.example\"\npool = \"next\""),
    ]),
    ("CNAME moved to a new name that is not running", &[
        Append(DEAD_POOL), Append("[[names]]\nname = \"next.shop.example\"\npool = \"next\""), Replace("CNAME www", "CNAME next"),
    ]),
    ("dead endpoint takes the last region below min_healthy", &[
        Replace("monitor = \"web\"", "monitor = \"web\"\nmin_healthy = \"100%\""), Replace("<fra2>", "<dead1>"),
        Replace("address = \"<iad1>", "address = \"<dead2>"), Replace("id = \"home\"", "id = \"home\"\nall_down = \"servfail\""),
    ]),
    ("name moved to a pool that is not running", &[
        Append(DEAD_POOL),
        Replace(API_POOL, "name = \"api.shop.example\"\npool = \"next\""),
    ]),
    ("all weights are 0", &[Replace("weight = 100", "weight = 0")]),
    ("min_healthy exceeds the endpoints of a name that fails closed", &[
        Replace("monitor = \"web\"", "monitor = \"web\"\nmin_healthy = 4"), Replace("id = \"home\"", "id = \"home\"\nall_down = \"nodata\""),
    ]),
    ("empty fallback", &[Replace("id = \"home\"", "id = \"home\"\nall_down = \"fallback\"\nfallback = []")]),
    ("fence to a region without endpoints", &[
        Append("[[regions]]\nid = \"sin\""),
        Replace(HOME_FILTER, r#"filters = [{ kind = "fence", rules = [{ anywhere = true, regions = ["sin"] }] }]"#),
    ]),
    ("TTL of a day", &[Replace("ttl = 30", "ttl = 86400")]),
    // The file
    ("file ends within a string", &[CutAt("mail 300 A")]),
    ("file ends before the names", &[CutAt("[[names]]")]),
    ("file ends before the last name", &[CutAt("[[names]]\nname = \"files")]),
    ("empty file", &[CutAt("[[regions]]")]),
    ("merge conflict marker", &[Replace("[[policies]]", "=======\n[[policies]]")]),
    // Zones
    ("typo in a zone's name", &[Replace("name = \"blog.example\"", "name = \"bolg.example\"")]),
    ("zone moved to a primary that is not running", &[Replace(
        "records = \"\"\"\n@ 300 SOA ns1.shop.example. hostmaster 1 7200 900 1209600 60\n@ 300 NS ns1.shop.example.\n@ 300 A 198.51.100.29\n\"\"\"",
        "primaries = [\"<dead1>:<closed>\"]",
    )]),
    ("apex loses its address", &[Replace("@ 300 A 198.51.100.29\n", "")]),
    ("MX record deleted", &[Replace("@ 300 MX 10 mail\n", "")]),
    ("typo in the MX target", &[Replace("MX 10 mail", "MX 10 mial")]),
    ("MX target without its final dot", &[Replace("MX 10 mail", "MX 10 mail.shop.example")]),
    ("mail server's address deleted", &[Replace("mail 300 A 198.51.100.25\n", "")]),
    ("SPF record deleted", &[Replace("@ 300 TXT \"v=spf1 mx -all\"\n", "")]),
    ("NS record deleted", &[Replace("@ 300 NS ns1\n", "")]),
    ("typo in the NS target in another zone", &[Replace("NS ns1.shop.example.", "NS ns11.shop.example.")]),
    ("AAAA record deleted", &[Replace("support 300 AAAA 2001:db8::26\n", "")]),
    ("private address in a record", &[Replace("198.51.100.26", "192.168.1.26")]),
    ("typo in a CNAME target", &[Replace("CNAME www", "CNAME ww")]),
    ("CNAME loop", &[Replace("help 300 CNAME support", "help 300 CNAME store"), Replace("CNAME www", "CNAME help")]),
    ("CNAME beside other records", &[Record("support 300 CNAME www")]),
    ("typo in an SRV target", &[Replace("5060 support", "5060 suport")]),
    ("wildcard deleted", &[Replace("*.users 300 A 198.51.100.27\n", "")]),
    ("TXT record hides a wildcard", &[Record("ann.users 300 TXT \"token\"")]),
    ("record below a name hides a wildcard", &[Record("_acme-challenge.ann.users 300 TXT \"token\"")]),
    ("delegation hides a wildcard", &[Record("users 300 NS ns.cloud.example.")]),
    ("new zone hides names of its parent", &[Append(
        "[[zones]]\nname = \"users.shop.example\"\nrecords = \"\"\"\n@ 300 SOA ns1.shop.example. host 1 7200 900 1209600 60\n@ 300 NS ns1.shop.example.\n\"\"\"",
    )]),
];

/// Each of these must apply without a flag. Each has a name, a type, and data that the answer must
/// contain as soon as `apply --wait` returns.
#[rustfmt::skip]
pub(super) const HARMLESS: &[(Change, [&str; 3])] = &[
    (("new record", &[Record("new 300 A 198.51.100.40")]), ["new.shop.example.", "A", "198.51.100.40"]),
    (("other address in a record", &[Replace("198.51.100.26", "198.51.100.40")]), ["help.shop.example.", "A", "198.51.100.40"]),
    (("other SPF record", &[Replace("mx -all", "mx ~all")]), ["shop.example.", "TXT", "~all"]),
    (("unused record deleted", &[Replace("unused 300 A 198.51.100.28\n", "")]), ["mail.shop.example.", "A", "198.51.100.25"]),
    (("MX moves to a new host", &[Replace("MX 10 mail", "MX 10 mx2"), Record("mx2 300 A 198.51.100.40")]), ["shop.example.", "MX", "mx2"]),
    (("record overrides a wildcard", &[Record("ann.users 300 A 198.51.100.40")]), ["ann.users.shop.example.", "A", "198.51.100.40"]),
    (("CNAME replaced by a steered name", &[
        Replace("store 300 CNAME www\n", ""), Append("[[names]]\nname = \"store.shop.example\"\npool = \"web\"\npolicy = \"home\""),
    ]), ["store.shop.example.", "A", "<fra1>"]),
    (("new name on a pool that is not running yet", &[
        Append(DEAD_POOL),
        Append("[[names]]\nname = \"next.shop.example\"\npool = \"next\""),
    ]), ["next.shop.example.", "A", "<dead1>"]),
    (("new endpoint", &[Replace("  { id = \"web-iad-1\"", "  { id = \"web-fra-3\", region = \"fra\", address = \"<spare1>\" },\n  { id = \"web-iad-1\"")]),
        ["www.shop.example.", "A", "<spare1>"]),
    (("one of two endpoints removed", &[Replace("  { id = \"web-fra-2\"", "#")]), ["www.shop.example.", "A", "<fra1>"]),
    (("region renumbered", &[Replace("<fra1>", "<spare1>"), Replace("<fra2>", "<spare2>")]), ["www.shop.example.", "A", "<spare2>"]),
    (("pool and endpoints renamed", &[
        Replace("id = \"web\"\nmonitor", "id = \"www\"\nmonitor"), Replace("pool = \"web\"", "pool = \"www\""), Replace("\"web-", "\"www-"),
    ]), ["www.shop.example.", "A", "<fra1>"]),
    (("other failover order", &[Replace("[\"fra\", \"iad\"]", "[\"iad\", \"fra\"]")]), ["www.shop.example.", "A", "<iad1>"]),
    (("other TTL and interval", &[Replace("ttl = 30", "ttl = 60"), Replace("\"1s\"", "\"2s\"")]), ["www.shop.example.", "A", "<fra1>"]),
    (("other monitor", &[Replace("monitor = \"web\"", "monitor = \"api\"")]), ["www.shop.example.", "A", "<fra1>"]),
    (("other host name at the apex", &[Replace("blue.cloud", "green.cloud")]), ["shop.example.", "A", "198.51.100.2"]),
    (("other CNAME endpoint", &[Replace("edge.cloud", "green.cloud")]), ["img.shop.example.", "A", "green.cloud.example."]),
];
