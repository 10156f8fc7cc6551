//! A signed test zone in which some names rank their regions at query time. The compiler normally ranks regions in
//! advance, in a table of client classes for each set of regions. This zone needs more such tables than the compiler
//! allows.

use crate::signed_world::{Signed, keys};
use crate::world::as_served;
use geo::PlaceTable;
use gslb_data_path::compile::{Compiler, Published};
use gslb_model::document;
use gslb_state::command::SetWeight;
use gslb_state::{Command, Drill, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

/// The names under `z.example` whose regions are ranked at query time, as pairs of first label and policy filters.
pub(crate) const RANKED: [(&str, &str); 4] = [
    ("near", r#"{ kind = "proximity" }"#),
    (
        "sticky",
        r#"{ kind = "subnet", rules = [{ prefixes = ["10.9.0.0/16"], regions = ["r1"] }] }, { kind = "sticky" }"#,
    ),
    ("fast", r#"{ kind = "failover", order = ["r0", "r1"], trickle = 100 }, { kind = "latency" }"#),
    (
        "all",
        r#"{ kind = "fence", rules = [{ country = "DE", regions = ["r0", "r1"] }] }, { kind = "all" }"#,
    ),
];

/// Returns the serving set. Region `rN` has the address 192.0.2.N and the longitude N / 2. Clients in 10.1.0.0/16 are
/// located at region `r7`, and 10.2.0.0/24 spans two locations. Region `r0` has a runtime weight of 50, and region `r1`
/// has a running drill. Below each name, `pools` is a name with the same policy and several pools.
pub(crate) fn published(regions: u8) -> Published {
    let mut file = TrafficFile::default();
    file.zone("z.example").records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.253");
    for (prefix, country, lon) in
        [("10.1.0.0/16", "DE", 3.5), ("10.2.0.0/25", "DE", 0.0), ("10.2.0.128/25", "FR", 1.0)]
    {
        let location = format!("{{ lat = 1.0, lon = {lon:?} }}");
        file.place(prefix).string("country", country).value("location", location);
    }
    file.pool("filler");
    file.endpoint("filler", "r0").address("192.0.2.0");
    file.pool("web");
    for n in 0..regions {
        file.region(format!("r{n}")).location(1.0, f64::from(n) / 2.0);
        file.endpoint(format!("e{n}"), format!("r{n}")).address(format!("192.0.2.{n}"));
    }
    let mut steer = |name: &str, pool: &str, filters: &str| {
        file.policy(name).value("filters", format!("[{filters}]"));
        file.name(format!("{name}.z.example"), pool).policy(name);
    };
    for n in 0..64 {
        let filters = format!(
            r#"{{ kind = "asn", rules = [{{ asn = [{}], regions = ["r0"] }}] }}, {{ kind = "all" }}"#,
            n + 1
        );
        steer(&format!("filler{n}"), "filler", &filters);
    }
    for (name, filters) in RANKED {
        steer(name, "web", filters);
    }
    for (name, _) in RANKED {
        file.raw(&format!(
            "[[names]]\nname = \"pools.{name}.z.example\"\npolicy = \"{name}\"\n\
             pools = [{{ pool = \"web\" }}, {{ pool = \"filler\" }}, {{ pool = \"web\", sources = [\"10.0.0.0/8\"] }}]\n"
        ));
    }
    let config = document::read(&file.finish(), None, &|_| Err(String::new()));
    let config = Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")));
    let dial = SetWeight {
        region: "r0".parse().unwrap(),
        pool: None,
        weight: Some(50),
        reason: String::new(),
        dial: true,
        limit: None,
        app: None,
        earlier: Vec::new(),
    };
    let mut state = State { config, ..State::default() }.dry_run(Command::SetWeight(dial)).unwrap();
    Arc::make_mut(&mut state.drills)
        .running
        .insert(1, Drill::minimal(1, "r1".parse().unwrap(), None, 500));
    let mut compiler = Compiler::new(1);
    compiler.set_keys(keys("z.example", Signed::Plainly));
    let published = compiler.compile(&as_served(&state), &Arc::new(PlaceTable::empty())).unwrap();
    let ranked = published.steered.iter().filter(|steered| steered.table.ranked().is_some());
    assert_eq!(ranked.count(), RANKED.len());
    published
}
