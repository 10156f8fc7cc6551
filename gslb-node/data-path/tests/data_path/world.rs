//! The serving set for the tests: three zones, and names that are steered by location and by weight.

use geo::{ClassTable, Country, PlacePatch, PlaceTable};
use gslb_data_path::compile::{
    AllDownAnswer, AnswerBodies, AnswerBodiesBuilder, Answers, Names, Published, Signing, Steered,
    SteeredId, SteeredSource, Table, TableBuilder, WeightedAnswer, ZoneSource,
};
use gslb_data_path::wire::code::rtype;
use gslb_model::pool::Families;
use gslb_model::{DnsName, Zone, zone};
use gslb_state::{ServedState, State};
use std::sync::{Arc, LazyLock};

const EXAMPLE: &str = "
$TTL 3600
@        IN SOA ns1 hostmaster 7 7200 900 1209600 60
         IN NS  ns1
         IN NS  ns2.example.org.
         IN MX  10 mail
ns1      IN A   192.0.2.1
ns2      IN A   192.0.2.2
mail     IN A   192.0.2.3
static   IN A   192.0.2.10
         IN A   192.0.2.11
         IN A   192.0.2.12
         IN AAAA 2001:db8::10
         IN TXT \"text\"
odd      IN TYPE65280 \\# 3 010203
a.b.ent  IN A   192.0.2.20
alias    IN CNAME static
alias2   IN CNAME alias
toent    IN CNAME b.ent
tonone   IN CNAME nothing
tosub    IN CNAME host.sub
toweb    IN CNAME www
faraway  IN CNAME toweb
toapps   IN CNAME x.apps
todown   IN CNAME down
*.tostar IN CNAME www
outside  IN CNAME www.example.net.
loop1    IN CNAME loop2
loop2    IN CNAME loop1
*.star   IN CNAME static
*.nocut  IN NS  ns.example.net.
sub      IN NS  ns.sub
         IN NS  ns1
         IN NS  ns.example.net.
         IN DS  12345 13 2 000102030405060708090A0B0C0D0E0F101112131415161718191A1B1C1D1E1F
ns.sub   IN A   192.0.2.53
         IN AAAA 2001:db8::53
www.sub  IN A   192.0.2.54
unsigned IN NS  ns.unsigned
ns.unsigned IN A 192.0.2.55
child    IN NS  ns1
         IN DS  1 13 2 000102030405060708090A0B0C0D0E0F101112131415161718191A1B1C1D1E1F
";

const CHILD: &str = "
@ 300 IN SOA ns1.example.org. hostmaster.example.org. 1 7200 900 1209600 300
@ 300 IN NS ns1.example.org.
www 300 IN A 192.0.2.77
";

const WILD: &str = "
$TTL 3600
@     IN SOA ns.wild.example. host.wild.example. 1 7200 900 1209600 60
      IN NS  ns.example.org.
*     IN A   192.0.2.99
www   IN A   192.0.2.100
b.ent IN A   192.0.2.101
sub   IN NS  ns.sub
ns.sub IN A  192.0.2.53
";

/// The IPv4 prefix that the tests map to client class 1. A client class is a group of clients that are steered alike.
pub(crate) const WEST: &str = "198.51.100.0/24";

/// The IDs of the steered names.
const BY_LOCATION: SteeredId = SteeredId(0);
const BY_WEIGHT: SteeredId = SteeredId(1);
const ALIAS: SteeredId = SteeredId(2);
const DOWN: SteeredId = SteeredId(3);

/// Weights of the regions of `weighted.example.org`.
pub(crate) const WEIGHTS: [u32; 3] = [70, 20, 10];

/// Returns the serving set for the tests.
pub(crate) fn published() -> Published {
    static PUBLISHED: LazyLock<Published> = LazyLock::new(build);
    PUBLISHED.clone()
}

fn build() -> Published {
    let zones = [("example.org.", EXAMPLE), ("child.example.org.", CHILD), ("wild.example.", WILD)]
        .map(|(apex, text)| read(apex, &format!("{text}{}", many(apex))));
    let [www, apex, weighted, apps] =
        ["www.example.org.", "example.org.", "weighted.example.org.", "*.apps.example.org."]
            .map(name);
    let down = name("down.example.org.");
    let both = Families { v4: true, v6: true, alias: false };
    let alias_only = Families { v4: false, v6: false, alias: true };
    let steered = vec![
        SteeredSource {
            owner: www.wire(),
            kind: both,
            id: BY_LOCATION,
            records: &[],
            denies_aaaa: false,
        },
        SteeredSource {
            owner: apex.wire(),
            kind: Families { v6: false, ..both },
            id: BY_LOCATION,
            records: &[],
            denies_aaaa: false,
        },
        SteeredSource {
            owner: weighted.wire(),
            kind: both,
            id: BY_WEIGHT,
            records: &[],
            denies_aaaa: false,
        },
        SteeredSource {
            owner: apps.wire(),
            kind: alias_only,
            id: ALIAS,
            records: &[],
            denies_aaaa: false,
        },
        SteeredSource {
            owner: down.wire(),
            kind: both,
            id: DOWN,
            records: &[],
            denies_aaaa: false,
        },
    ];
    let mut sources: Vec<ZoneSource<'_>> = zones.iter().map(source).collect();
    sources[0].steered = steered;
    let names = Names::build(0x5eed, &sources).unwrap();
    Published {
        revision: Default::default(),
        names: Arc::new(names),
        steered: vec![
            entry(Some(0), by_location(), "www.example.org."),
            entry(None, by_weight(), "weighted.example.org."),
            entry(Some(0), alias(), "*.apps.example.org."),
            entry(None, all_down(), "down.example.org."),
        ],
        maps: vec![Arc::new(map())],
        regions: ["east", "west", "south"].map(Into::into).into(),
        draw_key: 42,
        sticky_salts: Default::default(),
    }
}

/// Returns the test serving set with a changed address for `www.example.org`.
pub(crate) fn changed() -> Published {
    let mut published = published();
    let mut bodies = AnswerBodiesBuilder::default();
    let row = [answer(&mut bodies, 2, 1)];
    let (table, bodies) = decided(&[&row], bodies);
    let www = &mut published.steered[0];
    (www.table, www.bodies) = (Arc::new(table), Arc::new(bodies));
    published
}

pub(crate) fn name(text: &str) -> DnsName {
    text.parse().unwrap()
}

fn read(apex: &str, text: &str) -> Zone {
    zone::read::read(&name(apex), text).unwrap_or_else(|errors| panic!("{apex}: {errors:?}"))
}

/// Returns zone file lines for a name whose addresses exceed 1,232 bytes, and a name whose addresses exceed 512 bytes.
fn many(apex: &str) -> String {
    if apex != "example.org." {
        return String::new();
    }
    let lines = |owner: &str, count: u8| {
        (0..count).map(|n| format!("{owner} IN A 203.0.113.{n}\n")).collect::<String>()
    };
    lines("many", 90) + &lines("some", 40)
}

fn source(zone: &Zone) -> ZoneSource<'_> {
    let (apex, records) = (zone.name.wire(), zone.records.iter().collect());
    ZoneSource {
        apex,
        records,
        steered: Vec::new(),
        signing: Signing::Unsigned,
        dnames_hide_names: false,
        negative_ttl_max: u32::MAX,
    }
}

/// A decision table and the encoded answers that it refers to.
type TableAndBodies = (Table, AnswerBodies);

fn entry(map: Option<u16>, (table, bodies): TableAndBodies, owner: &str) -> Steered {
    let (table, bodies) = (Arc::new(table), Arc::new(bodies));
    Steered { map, table, bodies, key: Steered::key_of(name(owner).wire()), signed: None }
}

/// Builds a decision table. Each element of `rows` lists the weighted answers for one client class.
fn decided(rows: &[&[WeightedAnswer]], bodies: AnswerBodiesBuilder) -> TableAndBodies {
    let mut table = TableBuilder::default();
    rows.iter().for_each(|row| table.push_row(row).unwrap());
    (table.finish(), bodies.finish())
}

/// Returns a table that maps [`WEST`] and 2001:db8:100::/40 to client class 1, and all other addresses to client class
/// 0.
fn map() -> ClassTable {
    let west = || PlacePatch { country: "US".parse::<Country>().ok(), ..PlacePatch::default() };
    let overlay = [WEST, "2001:db8:100::/40"].map(|prefix| (prefix.parse().unwrap(), west()));
    let geoip = PlaceTable::empty().with_overlay(&overlay).unwrap();
    ClassTable::build(&geoip, |place| u16::from(place.country.is_some()))
}

/// Returns an answer for region `n`, with the addresses 10.0.n.1 and 2001:db8:n::1.
fn answer(bodies: &mut AnswerBodiesBuilder, n: u8, weight: u32) -> WeightedAnswer {
    let a = bodies.add(rtype::A, 30, &[[10, 0, n, 1]]).unwrap();
    let v6 = [0x20, 1, 0xd, 0xb8, 0, n, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1];
    let aaaa = bodies.add(rtype::AAAA, 30, &[v6]).unwrap();
    let answers = Answers::Addresses { a: Some(a), aaaa: Some(aaaa) };
    WeightedAnswer { region: n.into(), aaaa_region: n.into(), weight, answers }
}

fn by_location() -> TableAndBodies {
    let mut bodies = AnswerBodiesBuilder::default();
    let rows = [0, 1].map(|region| [answer(&mut bodies, region, 1)]);
    decided(&[&rows[0], &rows[1]], bodies)
}

fn by_weight() -> TableAndBodies {
    let mut bodies = AnswerBodiesBuilder::default();
    let row: Vec<_> = (0..).zip(WEIGHTS).map(|(n, w)| answer(&mut bodies, n, w)).collect();
    decided(&[&row], bodies)
}

fn alias() -> TableAndBodies {
    let mut bodies = AnswerBodiesBuilder::default();
    let rows = [(0, "east.cdn.example."), (1, "west.cdn.example.")].map(|(region, target)| {
        let alias = bodies.add(rtype::CNAME, 60, &[name(target).wire()]);
        let answers = Answers::Alias(alias.unwrap());
        [WeightedAnswer { region, aaaa_region: region, weight: 1, answers }]
    });
    decided(&[&rows[0], &rows[1]], bodies)
}

fn all_down() -> TableAndBodies {
    let (region, answers) = (WeightedAnswer::NO_REGION, Answers::Nodata { ttl_s: 60 });
    let mut table = TableBuilder::default();
    table.push_row(&[WeightedAnswer { region, aaaa_region: region, weight: 1, answers }]).unwrap();
    table.set_ede(AllDownAnswer::Nodata.ede());
    (table.finish(), AnswerBodies::default())
}

/// Returns `state` as a node serves it that has nothing to add.
pub(crate) fn as_served(state: &State) -> ServedState {
    ServedState::without_additions(state.clone())
}
