use super::harm::{Losses, Queries};
use gslb_model::record::rtype;
use gslb_model::zone::read::read;
use gslb_model::{DnsName, Zone};
use gslb_state::command::PutConfig;
use gslb_state::secondary_zones::{HeldTransfer, TransferLoss};
use gslb_state::{Command, Generation, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("a.example").string("primaries", "192.0.2.53");
    file.zone("catalog.invalid").string("primaries", "192.0.2.53").value("catalog", true);
    file.region("fra");
    file.pool("web");
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.name("lb.a.example", "web");
    file.finish()
}

fn name(text: &str) -> DnsName {
    text.parse().unwrap()
}

pub(super) fn zone(apex: &str, lines: &str) -> Arc<Zone> {
    let text = format!("$TTL 60\n@ SOA ns.invalid. host 1 10 5 100 5\n@ NS ns.invalid.\n{lines}\n");
    Arc::new(read(&name(apex), &text).unwrap())
}

/// Builds the zone `a.example` with an address for each of the `hosts`.
fn with_hosts(hosts: &str) -> Arc<Zone> {
    let lines: Vec<String> =
        hosts.split_whitespace().map(|host| format!("{host} A 192.0.2.1")).collect();
    zone("a.example.", &lines.join("\n"))
}

pub(super) fn serving(zones: &[Arc<Zone>]) -> State {
    let empty = State { generation: Generation::NEWEST, ..State::default() };
    let put = PutConfig::new(crate::probe::parse_config(&traffic_file()));
    let declared = empty.dry_run(Command::PutConfig(put)).unwrap();
    zones.iter().fold(declared, |state, zone| state.with_transferred(zone))
}

/// Builds ten minutes of statistics from names and their A queries per minute.
fn queries(counts: &[(&str, u32)]) -> Queries {
    let rate = |(host, count): &(&str, u32)| (name(host), rtype::A, f64::from(*count) / 60.0);
    Queries { rates: counts.iter().map(rate).collect(), covers_s: 600, is_complete: true }
}

fn harm(state: &State, zone: &Arc<Zone>, queries: &Queries) -> Option<TransferLoss> {
    Losses::find(state, zone)?.judge(queries, None)
}

#[test]
fn zone_is_harmed_by_losing_most_answers_or_most_queries() {
    let state = serving(&[with_hosts("www b c d idle")]);
    let queries = queries(&[
        ("www.a.example.", 6_000),
        ("b.a.example.", 60),
        ("c.a.example.", 60),
        ("d.a.example.", 60),
    ]);
    for (hosts, expected) in [
        ("www b c d", None),
        ("www b", None),
        ("www idle", Some("3 of 4 answers in use, which get 3 % of the queries")),
        ("b c d idle", Some("1 of 4 answers in use, which get 97 % of the queries")),
    ] {
        let loss = harm(&state, &with_hosts(hosts), &queries);
        let summary = loss.as_ref().and_then(|loss| loss.description.split(':').next());
        assert_eq!(summary, expected, "{hosts}");
    }
    let dangling =
        zone("a.example.", "www CNAME gone\nb A 192.0.2.1\nc A 192.0.2.1\nd A 192.0.2.1");
    assert!(harm(&state, &dangling, &queries).is_some(), "a missing target is a loss");
}

#[test]
fn description_lists_the_worst_losses_and_counts_the_others() {
    let describe = |prefix: &str, count: usize| {
        let hosts: Vec<String> = (0..count).map(|n| format!("{prefix}{n}")).collect();
        let names: Vec<String> = hosts.iter().map(|host| format!("{host}.a.example.")).collect();
        let counts: Vec<(&str, u32)> = names.iter().map(|name| (name.as_str(), 60)).collect();
        let state = serving(&[with_hosts(&hosts.join(" "))]);
        let text = harm(&state, &with_hosts(""), &queries(&counts)).unwrap().description;
        let more = text.split_once(", and ").map(|(_, more)| more.to_owned());
        (text.matches("is removed").count(), more)
    };
    assert_eq!(describe("h", 5), (5, None));
    assert_eq!(describe("h", 6), (5, Some("1 more".to_owned())));
    assert_eq!(describe(&"h".repeat(60), 6), (4, Some("2 more".to_owned())));
}

#[test]
fn first_transfers_additions_and_acme_challenges_lose_nothing() {
    assert!(Losses::find(&serving(&[]), &with_hosts("")).is_none());
    let state = serving(&[zone("a.example.", "www A 192.0.2.9\n_acme-challenge.www TXT token")]);
    assert!(Losses::find(&state, &with_hosts("www new")).is_none());
}

#[test]
fn steered_names_are_targets_and_do_not_mask_an_emptied_zone() {
    let state = serving(&[with_hosts("www b c")]);
    let aliased = zone("a.example.", "www CNAME lb\nb A 192.0.2.1\nc A 192.0.2.1");
    assert!(Losses::find(&state, &aliased).is_none());
    let queries = queries(&[("lb.a.example.", 6_000), ("www.a.example.", 60)]);
    let loss = harm(&state, &with_hosts(""), &queries).unwrap();
    assert!(loss.description.starts_with("3 of 4 names"), "{loss:?}");
}

#[test]
fn hiding_names_is_no_loss_and_masks_none() {
    let hosts = "www CNAME lb\na.sub A 192.0.2.1\nb A 192.0.2.1";
    let state = serving(&[zone("a.example.", hosts)]);
    for hiding in ["lb NS gtm.invalid.", "sub NS gtm.invalid.", "sub DNAME b", "@ DNAME b.example."]
    {
        assert!(Losses::find(&state, &zone("a.example.", &format!("{hosts}\n{hiding}"))).is_none());
    }
    let emptied = zone("a.example.", "lb NS gtm.invalid.");
    assert!(harm(&state, &emptied, &queries(&[("b.a.example.", 60)])).is_some());
}

#[test]
fn stray_queries_do_not_count() {
    let state = serving(&[with_hosts("old")]);
    let is_harmful =
        |count| harm(&state, &with_hosts(""), &queries(&[("old.a.example.", count)])).is_some();
    assert_eq!([14, 15].map(is_harmful), [false, true]);
}

#[test]
fn unused_names_count_if_they_are_many_and_most() {
    let hosts = |count: usize| {
        with_hosts(&(0..count).map(|n| format!("h{n} ")).collect::<Vec<_>>().concat())
    };
    let is_harmful =
        |(old, new)| harm(&serving(&[hosts(old)]), &hosts(new), &queries(&[])).is_some();
    // The apex is one more name.
    assert_eq!([(10, 0), (11, 0), (39, 19), (39, 18)].map(is_harmful), [false, true, false, true]);
}

#[test]
fn catalog_is_harmed_by_losing_most_zones_or_most_queries() {
    let catalog = |members: &[u8]| {
        let lines: Vec<String> =
            members.iter().map(|n| format!("{n}.zones PTR m{n}.example.")).collect();
        zone("catalog.invalid.", &format!("version TXT 2\n{}", lines.join("\n")))
    };
    let members = [1, 2, 3, 4].map(|n| zone(&format!("m{n}.example."), "@ A 192.0.2.1"));
    let state = serving(&[&[catalog(&[1, 2, 3, 4])][..], &members[..]].concat());
    let queries = queries(&[("m1.example.", 600), ("m2.example.", 60), ("m3.example.", 60)]);
    let described = |members: &[u8]| Some(harm(&state, &catalog(members), &queries)?.description);
    assert!(Losses::find(&state, &catalog(&[1, 2, 3, 4, 5])).is_none());
    assert_eq!(described(&[1, 2]), None);
    assert_eq!(described(&[1]).unwrap(), "3 of 4 zones (m2.example. and 2 more)");
    assert!(described(&[2, 3, 4]).unwrap().starts_with("1 of 3 answers in use"));
}

#[test]
fn hold_remembers_answers_in_use_while_statistics_are_incomplete() {
    let state = serving(&[with_hosts("www idle")]);
    let broken = with_hosts("idle");
    let loss = harm(&state, &broken, &queries(&[("www.a.example.", 60)])).unwrap();
    let held =
        HeldTransfer { zone: broken, loss, since_ms: 0, same_since_serial: 1, has_worsened: false };
    let stays_held = |hosts: &str, covers_s, is_complete| {
        let queries = Queries { covers_s, is_complete, ..queries(&[]) };
        Losses::find(&state, &with_hosts(hosts)).unwrap().judge(&queries, Some(&held)).is_some()
    };
    assert!(stays_held("idle new", 299, true) && stays_held("idle new", 600, false));
    assert!(!stays_held("idle new", 300, true), "nobody queries the name any more");
    assert!(!stays_held("www", 0, true), "the name in use is back");
}
