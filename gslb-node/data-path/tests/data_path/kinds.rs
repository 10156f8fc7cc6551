//! Every kind of query that the data path handles, for tests and benchmarks that cover all kinds.

use crate::ask::{Ask, ask};
use crate::signed_world::{Signed, signed_after};
use crate::world::name;
use gslb_data_path::compile::Published;
use gslb_data_path::wire::code::rtype;
use gslb_state::records::{Edit, UpdateRecords};
use gslb_state::{Command, Generation, State};

/// Returns a named example of each kind of query.
pub(crate) fn kinds() -> Vec<(&'static str, Ask)> {
    let plain = |name: &str| ask(name, rtype::A);
    let option = |ask: Ask, _| ask.option(200, &[1, 2, 3, 4]);
    vec![
        ("static", plain("static.example.org")),
        ("static, one address", plain("mail.example.org")),
        ("static with EDNS and DO", plain("mail.example.org").opt(1232, 0, 0x80)),
        ("static with 32 options", (0..32).fold(plain("mail.example.org"), option)),
        ("0x20", plain("MaIl.ExAmPlE.oRg")),
        ("by source", plain("www.example.org")),
        ("by subnet", plain("www.example.org").subnet("198.51.100.0/24")),
        ("by IPv6 subnet", plain("www.example.org").subnet("2001:db8:100::/56")),
        ("failover", plain("example.org").opt(1232, 0, 0)),
        ("weighted", plain("weighted.example.org")),
        ("steered alias", plain("x.apps.example.org").subnet("2001:db8:100::/48")),
        ("all down", plain("down.example.org").opt(1232, 0, 0)),
        ("alias", plain("alias2.example.org")),
        ("wildcard", plain("x.star.example.org")),
        ("nodata", ask("static.example.org", rtype::HTTPS)),
        ("nxdomain", plain("q5x8v2.example.org")),
        ("nxdomain, many labels", plain("random.label.deep.nothing.example.org")),
        ("nxdomain, 100 labels", plain(&format!("{}example.org", "a.".repeat(100)))),
        ("referral", plain("x.sub.example.org")),
        ("refused", plain("example.net").opt(1232, 0, 0)),
        ("any", ask("static.example.org", rtype::ANY)),
        ("truncated", plain("many.example.org")),
        ("badvers", plain("static.example.org").opt(1232, 1, 0)),
        ("formerr", plain("static.example.org").option(8, &[1])),
        ("chaos", ask("id.server", rtype::TXT).class(3)),
        ("nsid", plain("static.example.org").option(3, &[])),
        ("slow", ask("example.org", rtype::AXFR)),
        ("response", plain("static.example.org").byte(2, 0x80)),
    ]
}

/// Returns the signed test zone right after a dynamic update. The updated name is in the overlay, which holds the names
/// that were recompiled since the last full compilation.
pub(crate) fn updated() -> Published {
    let data = vec![192, 0, 2, 7];
    let edits = vec![Edit::Add { name: name("bb.z.example"), rtype: rtype::A, ttl: 300, data }];
    let (zone, conditions, reason) = (name("z.example"), Vec::new(), String::new());
    let update = Command::UpdateRecords(UpdateRecords {
        zone,
        conditions,
        edits,
        is_dns_update: true,
        reason,
    });
    let published = signed_after(Signed::Plainly, |mut state| {
        std::sync::Arc::make_mut(&mut state.serials).insert(name("z.example"), 1);
        // Keep the generation, because new rules for dynamic records recompile the whole zone.
        let generation = state.generation;
        let updated = State { generation: Generation::NEWEST, ..state }.dry_run(update).unwrap();
        State { generation, ..updated }
    });
    assert!(published.names.has_overlay());
    published
}

/// Returns the kinds of query that take a different code path after a dynamic update. Until the next full compilation,
/// the updated names are in a separate table, the overlay.
pub(crate) fn kinds_after_update() -> Vec<(&'static str, Ask)> {
    let plain = |name: &str| ask(name, rtype::A);
    vec![
        ("after an update: static", plain("ns.z.example")),
        ("after an update: its name", plain("bb.z.example")),
        ("after an update: nodata", ask("ns.z.example", rtype::HTTPS)),
        ("after an update: nxdomain", plain("q5x8v2.z.example")),
        ("after an update: signed nxdomain", plain("c.z.example").opt(1232, 0, 0x80)),
    ]
}
