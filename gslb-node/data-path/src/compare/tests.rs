//! Tests of the comparison with mistakes and harmless changes.

use super::pointers::REDIRECTED_MAX;
use super::*;
use crate::compile::Steered;
use crate::demand::{QueryRates, Sample, Tally};
use crate::outlook::RESOLVER_CNAMES_MAX;
use crate::tests::{as_served, sampled_a_query, state, two_regions, with_override};
use gslb_api::AnswerChanges;
use gslb_model::record::rtype;
use gslb_model::zone::type_number;
use gslb_state::OverrideKind;
use gslb_state::secondary_zones::SecondaryZone;
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("s").records(
        "@ 60 SOA ns1 host 1 3600 600 86400 60\n\
         @ 60 NS ns1\n\
         @ 60 MX 10 mail\n\
         ns1 60 A 192.0.2.53\n\
         mail 60 A 192.0.2.25\n\
         edge 60 A 192.0.2.30\n\
         api 60 A 192.0.2.40\n\
         shop 60 CNAME www\n\
         out 60 CNAME cdn.example.net.\n\
         *.apps 60 A 192.0.2.50\n\
         old 60 DNAME g.example.\n\
         ;more\n",
    );
    file.region("fra");
    file.region("iad");
    file.pool("web");
    file.endpoint("f4", "fra").address("192.0.2.1");
    file.endpoint("i4", "iad").address("192.0.2.2");
    file.endpoint("f6", "fra").address("2001:db8::1");
    file.endpoint("i6", "iad").address("2001:db8::2");
    file.pool("cdn");
    file.endpoint("c", "fra").alias("edge.s");
    file.policy("strict").string("all_down", "servfail");
    file.name("www.s", "web").policy("strict");
    file.name("cdn.s", "cdn");
    file.finish()
}

/// The queries of all tests, each at one query per second.
const QUERIED: &str = "www.s A, www.s AAAA, cdn.s A, s MX, api.s A, shop.s A, out.s A, \
    *.apps.s A, a.apps.s A, *.eu.apps.s A, ns1.old.s A";

fn name(text: &str) -> DnsName {
    text.parse().unwrap()
}

fn rates() -> QueryRates {
    let line = |query: &str| {
        let (owner, type_name) = query.split_once(' ').unwrap();
        (name(owner), type_number(type_name).unwrap(), 1.0)
    };
    QUERIED.split(", ").map(line).collect()
}

/// Returns the state of `traffic_file` after replacing texts in it.
fn edited(edits: &[(&str, &str)]) -> State {
    let replace = |file: String, (from, to): &(&str, &str)| {
        assert!(file.contains(from), "{from}");
        file.replace(from, to)
    };
    state(&edits.iter().fold(traffic_file(), replace))
}

fn compare_answers(old: &State, new: &State) -> Comparison {
    super::compare_answers(&as_served(old), &as_served(new))
}

fn compare_all_answers(old: &State, new: &State) -> Comparison {
    super::compare_all_answers(&as_served(old), &as_served(new))
}

fn lines(changes: &AnswerChanges) -> String {
    changes.to_string().replace(" (1.0 queries/s)", "").replace('\n', "; ")
}

#[test]
fn letter_case_of_targets_changes_no_answer() {
    let capitals = edited(&[
        ("NS ns1", "NS NS1"),
        ("MX 10 mail", "MX 10 Mail.S."),
        ("CNAME www", "CNAME WWW"),
        ("cdn.example.net.", "CDN.Example.NET."),
        ("DNAME g.example.", "DNAME G.Example."),
    ]);
    assert_ne!(capitals.config, state(&traffic_file()).config);
    assert_eq!(
        lines(&compare_all_answers(&state(&traffic_file()), &capitals).with_rates(&rates())),
        ""
    );
}

#[test]
fn mistakes_are_losses_in_use() {
    let (old, mut wrong) = (state(&traffic_file()), Vec::new());
    for (from, to, expected) in [
        ("2001:db8::", "192.0.2.1", "AAAA of www.s becomes empty"),
        ("@ 60 MX 10 mail", "", "MX of s becomes empty"),
        ("MX 10 mail", "MX 10 mial", "MX of s points to a missing target: mial.s"),
        ("mail 60 A 192.0.2.25", "mail 60 TXT x", "MX of s points to a missing target: mail.s"),
        ("CNAME www", "CNAME wwww", "shop.s points to a missing target: wwww.s"),
        ("CNAME www", "CNAME x.g.example.", "shop.s points to a missing target: x.g.example"),
        ("example.net.", "example.net", "out.s points to a missing target: cdn.example.net.s"),
        ("edge 60 A 192.0.2.30", "", "cdn.s points to a missing target: edge.s"),
        ("api 60 A 192.0.2.40", "api 60 CNAME b\nb 60 CNAME api", "api.s ends in a CNAME loop"),
        ("out 60 CNAME cdn.example.net.", "out 60 TXT x", "A, AAAA of out.s become empty"),
        (";more", "a.apps 60 TXT x", "A of a.apps.s is hidden by the new records at a.apps.s"),
        (";more", "_x.a.apps 60 TXT x", "a.apps.s is hidden by the new records at _x.a.apps.s"),
        (
            ";more",
            "*.eu.apps 60 TXT x",
            "A of *.eu.apps.s is hidden by the new records at *.eu.apps.s",
        ),
        (
            ";more",
            "a.apps 60 NS ns.example.net.",
            "a.apps.s is hidden by the delegation of a.apps.s",
        ),
        ("192.0.2.40", "10.0.0.40", "api.s gets a private address: 10.0.0.40"),
        ("192.0.2.30", "127.0.0.1", "cdn.s gets a private address: 127.0.0.1"),
        ("2001:db8::2", "fd00::2", "AAAA of www.s gets a private address: fd00::2"),
        ("192.0.2.40", "224.0.2.40", "api.s gets a multicast or reserved address: 224.0.2.40"),
        (
            "192.0.2.40",
            "255.255.255.255",
            "api.s gets a multicast or reserved address: 255.255.255.255",
        ),
        ("2001:db8::2", "ff02::2", "AAAA of www.s gets a multicast or reserved address: ff02::2"),
        (
            "2001:db8::2",
            "201:db8::2",
            "AAAA of www.s gets a multicast or reserved address: 201:db8::2",
        ),
        ("MX 10 mail", "MX 0 .", "MX of s points to a missing target: \".\" means no service"),
        ("DNAME g.example.", "DNAME api", "ns1.old.s points to a missing target: ns1.api.s"),
    ] {
        let comparison = compare_answers(&old, &edited(&[(from, to)]));
        let found = lines(&comparison.with_rates(&rates()).losses_in_use());
        let lost = comparison.lost_answers(&old, &rates(), |_| true).listed;
        assert_eq!(still_lost(&edited(&[(from, to)]), &lost).len(), lost.len(), "{to}");
        assert!(!lost.is_empty() && still_lost(&old, &lost).is_empty(), "{to}");
        if found != expected || !comparison.has_losses() {
            wrong.push(format!("{to}: {found}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn harmless_changes_lose_nothing_in_use() {
    let (old, mut wrong) = (state(&traffic_file()), Vec::new());
    let steer_api =
        ("name = \"cdn.s\"", "name = \"api.s\"\npool = \"web\"\n[[names]]\nname = \"cdn.s\"");
    for (edits, expected) in [
        (&[("192.0.2.40", "192.0.2.41")][..], "all answers of api.s get other addresses"),
        (&[("api 60", "api 300")], "api.s gets another TTL: 300 s instead of 60 s"),
        (&[(";more", "api 60 A 192.0.2.41")], "api.s gets new addresses"),
        (&[(";more", "new 60 A 10.0.0.1")], "new.s is added"),
        (&[(";more", "_dmarc.apps 60 TXT x")], "TXT of _dmarc.apps.s gets new records"),
        (&[(";more", "new 60 CNAME gone")], "new.s points to a missing target: gone.s"),
        (&[("api 60 A 192.0.2.40", "api 60 CNAME edge")], "get other addresses from edge.s"),
        (&[("api 60 A 192.0.2.40", "api 60 CNAME a.example.net.")], "from a.example.net"),
        (&[("CNAME cdn.example.net.", "A 192.0.2.9")], "all answers of out.s get other addresses"),
        (&[("api 60 A 192.0.2.40", ""), steer_api], "AAAA of api.s gets new addresses"),
        (&[("mail", "mx")], "mail.s is removed (no recent queries)"),
        (&[("192.0.2.40", "223.0.2.40")], "all answers of api.s get other addresses"),
        (&[("192.0.2.30", "192.0.2.31")], "all answers of cdn.s get other addresses"),
        (&[("host 1 ", "host 2 ")], ""),
    ] {
        let changes = compare_all_answers(&old, &edited(edits)).with_rates(&rates());
        let is_described =
            lines(&changes).contains(expected) && changes.is_empty() == expected.is_empty();
        if changes.lost_in_use + changes.removed_in_use > 0 || !is_described {
            wrong.push(format!("{edits:?}: {}", lines(&changes)));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn removed_names_are_marked_but_their_aliases_are_not() {
    let new = edited(&[("[[names]]\nname = \"www.s\"\npool = \"web\"\npolicy = \"strict\"\n", "")]);
    let comparison = compare_answers(&state(&traffic_file()), &new);
    assert_eq!(comparison.removed_names(), [(name("s"), name("www.s"))]);
    let changes = comparison.with_rates(&rates());
    assert_eq!((changes.removed_in_use, changes.lost_in_use, changes.lost_queries), (1, 1, 3.0));
    assert_eq!(lines(&changes.losses_in_use()), "shop.s points to a missing target: www.s");
}

#[test]
fn removed_name_is_back_only_with_the_queried_types() {
    let (old, api) = (state(&traffic_file()), "api 60 A 192.0.2.40");
    let comparison = compare_answers(&old, &edited(&[(api, "")]));
    assert!(comparison.lost_answers(&old, &rates(), |is_removal| !is_removal).listed.is_empty());
    let lost = comparison.lost_answers(&old, &rates(), |_| true).listed;
    for (records, count) in [("api 60 TXT x", 1), ("api 5 A 192.0.2.9", 0), ("api 5 CNAME www", 0)]
    {
        assert_eq!(still_lost(&edited(&[(api, records)]), &lost).len(), count, "{records}");
    }
}

#[test]
fn lost_answers_are_listed_up_to_the_limit() {
    let limit = AnswerChanges::LISTED_MAX;
    let old = edited(&[(";more", &format!("$GENERATE 0-{limit} h$ 60 A 192.0.2.1"))]);
    let comparison = compare_answers(&old, &state(&traffic_file()));
    for unlisted in [0, 1] {
        let queried = (0..limit + unlisted).map(|n| (name(&format!("h{n}.s")), rtype::A, 1.0));
        let lost = comparison.lost_answers(&old, &queried.collect(), |_| true);
        assert_eq!((lost.listed.len(), lost.unlisted), (limit, unlisted as u64));
    }
}

#[test]
fn existing_problems_do_not_count() {
    let broken = [("CNAME www", "CNAME gone"), ("MX 10 mail", "MX 10 gone")];
    let still = [("60 CNAME www", "90 CNAME gone"), ("MX 10 mail", "MX 20 gone")];
    assert!(!compare_answers(&edited(&broken), &edited(&still)).has_losses());
    assert!(!compare_answers(&edited(&broken), &state(&traffic_file())).has_losses());
}

#[test]
fn steered_answers_follow_weights_overrides_and_policies() {
    let compared =
        |old: &State, new: &State| lines(&compare_answers(old, new).with_rates(&rates()));
    let unused = (
        "192.0.2.2\"",
        "192.0.2.2\"\n[[pools.endpoints]]\nid = \"x\"\nregion = \"iad\"\naddress = \"192.0.2.3\"\nweight = 0",
    );
    assert_eq!(
        compared(&state(&traffic_file()), &edited(&[unused])),
        "A of www.s gets other standby addresses"
    );
    let swapped = edited(&[("2.1\"", "2.0\""), ("2.2\"", "2.1\""), ("2.0\"", "2.2\"")]);
    assert_eq!(
        compared(&state(&traffic_file()), &swapped),
        "all A answers of www.s get other addresses"
    );
    let drained = with_override(&state(&traffic_file()), "iad", OverrideKind::Drain);
    let renumbered = State { config: edited(&[("2.2\"", "2.9\"")]).config, ..drained.clone() };
    assert_eq!(compared(&drained, &renumbered), "A of www.s gets other standby addresses");
    // Only the drained region is left, so the policy answers with SERVFAIL.
    let moved = edited(&[("region = \"fra\"\naddress", "region = \"iad\"\naddress")]);
    let found = compared(&drained, &State { config: moved.config, ..drained.clone() });
    assert_eq!(
        found,
        "www.s fails with SERVFAIL (2.0 queries/s); shop.s fails with SERVFAIL at www.s"
    );
}

#[test]
fn share_follows_recent_clients() {
    let (old, new) =
        (state(&two_regions()), state(&two_regions().replace("192.0.2.3", "192.0.2.4")));
    let empty = Arc::new(geo::PlaceTable::empty());
    let geoip = crate::compile::Compiler::new(1).patched_geoip(&old, &empty).unwrap();
    let key = Steered::key_of(name("near.g.example").wire());
    let clients = ["10.1.0.1", "10.1.0.2", "10.1.0.3", "10.2.0.1"];
    let mut sample = Sample::default();
    sample.add(1, 4, &clients.map(|client| sampled_a_query(key, client)));
    let changes =
        compare_all_answers(&old, &new).with_demand(&Tally::new(&sample, &geoip), [&old, &new]);
    let text = changes.to_string();
    assert!(text.starts_with("about 25 % of the answers of near.g.example get other"), "{text}");
    assert!(text.contains("some answers of rule.g.example get other addresses"), "{text}");
}

#[test]
fn transfer_is_counted_by_answers_in_use() {
    let apex = name("s");
    let transferred = |source: Option<State>| {
        let zone = source.map(|source| Arc::clone(&source.config.zones[&apex]));
        let mut state = state(&traffic_file());
        let secondary = SecondaryZone { zone, ..SecondaryZone::default() };
        state.secondary_zones = Arc::new([(apex.clone(), secondary)].into_iter().collect());
        state
    };
    let old = transferred(Some(state(&traffic_file())));
    let usage = |new: &State| {
        let usage = compare_answers(&old, new).zone_usage(&old, &apex, &rates());
        (usage.lost, usage.in_use)
    };
    let fewer = edited(&[("api 60 A 192.0.2.40", ""), ("@ 60 MX 10 mail", "")]);
    assert_eq!(usage(&transferred(Some(fewer))), (2, 8));
    let (lost, in_use) = usage(&transferred(None));
    assert!(lost >= 8 && lost == in_use, "an expired zone loses {lost} of {in_use}");
    assert!(!compare_answers(&transferred(None), &old).has_losses());
}

#[test]
fn chain_beyond_limit_counts_as_loop() {
    let is_lost = |aliases: usize| {
        let links: Vec<String> =
            (1..aliases).map(|n| format!("c{n} 60 CNAME c{}", n + 1)).collect();
        let records = format!("api 60 CNAME c1\n{}\nc{aliases} 60 A 192.0.2.1", links.join("\n"));
        compare_answers(&state(&traffic_file()), &edited(&[("api 60 A 192.0.2.40", &records)]))
            .has_losses()
    };
    assert_eq!([RESOLVER_CNAMES_MAX, RESOLVER_CNAMES_MAX + 1].map(is_lost), [false, true]);
}

#[test]
fn redirected_names_are_limited() {
    let (state, target) = (state(&traffic_file()), name("g.example"));
    for count in [REDIRECTED_MAX, REDIRECTED_MAX + 1] {
        let changed = (0..count).map(|number| name(&format!("h{number}.{target}"))).collect();
        let found = Pointers::new(&state).leading_to(&changed);
        assert_eq!(found.len(), REDIRECTED_MAX + 1);
        assert!(found.contains(&name("*.old.s")), "the wildcard stands for the other names");
    }
}

#[test]
fn worst_changes_are_listed_up_to_the_limit() {
    for count in [AnswerChanges::LISTED_MAX, AnswerChanges::LISTED_MAX + 1] {
        let hosts = |data: &str| edited(&[(";more", &format!("$GENERATE 1-{count} h$ 60 {data}"))]);
        let comparison = compare_answers(&hosts("A 192.0.2.1"), &hosts("A 10.0.0.1"));
        let rates: QueryRates = [(name("h99.s"), rtype::A, 1.0)].into_iter().collect();
        let changes = comparison.with_rates(&rates);
        assert_eq!((changes.worst.len(), changes.total), (AnswerChanges::LISTED_MAX, count));
        assert_eq!(changes.worst[0].name, "h99.s.");
    }
}

#[test]
fn zone_that_names_no_node_loses_its_answers() {
    let second = (";more", "@ 60 NS ns2\nns2 60 A 192.0.2.54\n;more");
    let old = edited(&[second]);
    let is_node = |host: &Host| {
        ["192.0.2.53", "192.0.2.54", "192.0.2.55", "n.example.net."].contains(&&*host.to_string())
    };
    // Only a name below the apex receives queries.
    let rates: QueryRates = [(name("api.s"), rtype::A, 1.0)].into_iter().collect();
    let typo = ("192.0.2.54", "192.0.3.54");
    for (edits, is_lost, unnamed) in [
        (&[("192.0.2.5", "192.0.3.5")][..], true, 2),
        (&[("NS ns1", "NS ns1.tset."), typo], true, 2),
        (&[typo], false, 1),
        (&[("NS ns1", "NS ns1.tset.")], false, 1),
        (&[("192.0.2.54", "192.0.2.55")], false, 0),
        (&[("NS ns1", "NS n.example.net.")], false, 0),
        (&[("ns1", "a"), ("ns2", "b")], false, 0),
    ] {
        let new = edited(&[&[second][..], edits].concat());
        let mut comparison = compare_answers(&old, &new);
        comparison.check_name_servers(&old, &new, |_| false);
        assert!(comparison.unnamed_nodes().is_empty(), "the zone never named a node: {edits:?}");
        comparison.check_name_servers(&old, &new, is_node);
        assert_eq!(comparison.unnamed_nodes().values().flatten().count(), unnamed, "{edits:?}");
        let found = lines(&comparison.with_rates(&rates).losses_in_use());
        assert_eq!(found.contains("no name server is a node"), is_lost, "{edits:?}: {found}");
        let lost = comparison.lost_answers(&old, &rates, |_| true).listed;
        assert_eq!(still_lost(&new, &lost).len(), usize::from(is_lost), "{edits:?}");
        assert!(still_lost(&old, &lost).is_empty(), "{edits:?}");
    }
}

#[test]
fn name_that_a_wildcard_keeps_answering_is_not_removed() {
    let new = state(&traffic_file());
    for (records, by_apply, by_revert) in [
        ("a.apps 300 A 192.0.2.50", 0, 0),
        ("a.apps 60 A 192.0.2.51", 1, 0),
        ("a.apps 60 A 192.0.2.50\na.apps 60 TXT x", 1, 0),
        ("other 60 A 192.0.2.50", 1, 1),
    ] {
        let old = edited(&[(";more", records)]);
        let comparison = compare_answers(&old, &new);
        assert_eq!(comparison.removed_names().len(), by_apply, "{records}");
        assert_eq!(comparison.has_losses(), by_apply > 0, "{records}");
        assert_eq!(
            compare_names(&as_served(&old), &as_served(&new)).removed_names().len(),
            by_revert,
            "{records}"
        );
    }
}

#[test]
fn fence_around_drained_region_is_a_loss() {
    let old = with_override(&state(&traffic_file()), "iad", OverrideKind::Drain);
    let fenced = |regions: &str| {
        let rules = format!("rules = [{{ continent = \"EU\", regions = {regions} }}]");
        let filters = format!("filters = [{{ kind = \"fence\", {rules} }}]\nall_down");
        State { config: edited(&[("all_down", &filters)]).config, ..old.clone() }
    };
    let new = fenced(r#"["iad"]"#);
    let comparison = compare_answers(&old, &new);
    let found = lines(&comparison.with_rates(&rates()).losses_in_use());
    assert!(found.contains("no region in the fence for continent EU is up"), "{found}");
    let lost = comparison.lost_answers(&old, &rates(), |_| true).listed;
    assert_eq!([&old, &new].map(|state| still_lost(state, &lost).len()), [0, lost.len()]);
    assert!(!compare_answers(&old, &fenced(r#"["fra", "iad"]"#)).has_losses());
    assert!(!compare_answers(&new, &old).has_losses());
}

#[test]
fn only_the_sources_that_send_queries_can_lose_an_answer_in_use() {
    let with = |sources: &str, others: &str| {
        let sources = Vec::from_iter(sources.split(' '));
        state(&format!(
            "{}\n[[names]]\nname = \"wiki.s\"\npools = [{{ pool = \"web\", sources = {sources:?} }}{others}]\n",
            traffic_file()
        ))
    };
    let (old, mut sample) = (with("10.1.0.0/16 10.2.0.0/16 fd00::/8", ""), Sample::default());
    // The client subnet is outside, and does not count.
    let mut query = sampled_a_query(Steered::key_of(name("wiki.s").wire()), "198.51.100.1");
    query.source = sampled_a_query(0, "10.1.7.53").client;
    sample.add(1, 1, &[query]);
    let tally = Tally::by_subnet_rule(&sample, &geo::PlaceTable::empty(), &old);
    let rates = Tally::decode(&tally.encode()).unwrap().query_rates();
    for (sources, others, is_lost) in [
        ("10.11.0.0/16 10.2.0.0/16", "", true),
        ("10.1.0.0/24", "", true),
        ("10.1.7.0/24", "", false),
        ("10.0.0.0/8", "", false),
        ("10.1.7.0/25 10.1.7.128/25", "", false),
        ("10.11.0.0/16", ", { pool = \"web\" }", false),
    ] {
        let losses =
            compare_answers(&old, &with(sources, others)).with_rates(&rates).losses_in_use();
        let expected = if is_lost {
            "A, AAAA of wiki.s become empty for resolvers in 10.1.0.0/16"
        } else {
            ""
        };
        assert_eq!(lines(&losses), expected, "{sources}");
    }
}

/// Returns a state in which `www.s` flattens these endpoints. Each is `ID:HOST`, and the ID starts with the region. The
/// host `none` has no record.
fn flattening(endpoints: &str, policy: &str) -> State {
    let mut file = TrafficFile::default();
    file.zone("s").records(
        "@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n\
         a 60 A 192.0.2.1\nb 60 A 192.0.2.2\nsix 60 AAAA 2001:db8::1\n",
    );
    for region in ["fra", "iad", "sin"] {
        file.region(region);
    }
    file.pool("web").raw("flatten = true");
    for (id, host) in endpoints.split(' ').map(|it| it.split_once(':').unwrap()) {
        file.endpoint(format!("web-{id}"), &id[..3]).alias(format!("{host}.s"));
    }
    file.policy("p").raw(policy);
    file.name("www.s", "web").policy("p");
    let newest = State { generation: gslb_state::Generation::NEWEST, ..State::default() };
    newest.with_hosts_of(&state(&file.finish()).config)
}

#[test]
fn endpoint_without_record_is_a_loss_only_if_it_replaces_a_working_answer() {
    let fence = |regions: &str| {
        let rules = format!("{{ continent = \"EU\", regions = {regions} }}");
        format!("filters = [{{ kind = \"fence\", rules = [{rules}] }}]")
    };
    let (fra, fra_and_sin) = (fence(r#"["fra"]"#), fence(r#"["fra", "sin"]"#));
    let fallback = "all_down = \"fallback\"\nfallback = [\"192.0.2.99\"]";
    let mut wrong = Vec::new();
    for (old, new, policy, lost) in [
        ("fra:a", "fra:a iad:none", "", ""),
        ("fra:a", "fra:a fra2:none", "", ""),
        ("fra:a iad:b", "fra:a sin:none", "", ""),
        ("fra:a iad:none", "fra:a iad:none2", "", ""),
        ("fra:a iad:six", "fra:a iad:six sin:none", "", ""),
        ("fra:a iad:b", "fra:a iad:b sin:none", &fra_and_sin, ""),
        // The clients in the fence had no IPv6 address before.
        ("fra:a iad:b iad2:six", "fra:a fra2:none iad:b iad2:six", &fra, ""),
        ("fra:a", "iad:none", "", "www.s"),
        ("fra:a", "iad:none", fallback, "www.s"),
        ("fra:a iad:six", "fra:a sin:none", "", "AAAA of www.s"),
        ("fra:a iad:b", "fra2:none iad:b", &fra, "www.s"),
        ("fra:a iad:b", "fra2:none iad:b", &format!("{fallback}\n{fra}"), "www.s"),
        ("fra:a fra2:six iad:b iad2:six", "fra:a fra3:none iad:b iad2:six", &fra, "AAAA of www.s"),
        // A typo takes a working endpoint out.
        ("fra:a iad:b", "fra:a iad:none", "", "www.s"),
    ] {
        let comparison = compare_answers(&flattening(old, policy), &flattening(new, policy));
        let found = lines(&comparison.with_rates(&rates()).losses_in_use());
        if found.trim_end_matches(" points to a missing target: none.s") != lost {
            wrong.push(format!("{old} to {new}: {found}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn endpoint_without_record_must_not_leave_only_a_drained_one() {
    let old = with_override(&flattening("fra:a iad:b", ""), "iad", OverrideKind::Drain);
    for (endpoints, is_lost) in [("fra:a iad:b sin:none", false), ("iad:b sin:none", true)] {
        let new = old.with_hosts_of(&flattening(endpoints, "").config);
        assert_eq!(compare_answers(&old, &new).has_losses(), is_lost, "{endpoints}");
    }
}

/// Returns a state in which `flat.s` flattens `www.s`. Each endpoint of `www.s` is `REGION=ADDRESS`.
fn flattened_name(endpoints: &str) -> State {
    let mut file = TrafficFile::default();
    file.zone("s").records("@ 60 SOA ns1 host 1 3600 600 86400 60\n@ 60 NS ns.example.net.");
    file.region("fra");
    file.region("iad");
    file.pool("web");
    for (at, endpoint) in endpoints.split(' ').enumerate() {
        let (region, address) = endpoint.split_once('=').unwrap();
        file.endpoint(format!("web-{at}"), region).address(address);
    }
    file.pool("flat").raw("flatten = true");
    file.endpoint("alias", "fra").alias("www.s");
    file.name("www.s", "web");
    file.name("flat.s", "flat");
    let newest = State { generation: gslb_state::Generation::NEWEST, ..State::default() };
    newest.with_hosts_of(&state(&file.finish()).config)
}

#[test]
fn denial_of_aaaa_is_no_loss_for_a_flattened_alias_either() {
    let old = flattened_name("fra=192.0.2.1 fra=2001:db8::1");
    let denying = flattened_name("fra=192.0.2.1 fra=2001:db8::1 iad=192.0.2.2");
    assert!(!compare_answers(&old, &denying).has_losses());
    let denied = crate::outlook::newly_denied_ipv6(&old, &denying).into_values().flatten();
    assert_eq!(Vec::from_iter(denied.cloned()), [name("flat.s"), name("www.s")]);

    let rates = QueryRates::from_iter([(name("flat.s"), rtype::AAAA, 1.0)]);
    let removal = compare_answers(&old, &flattened_name("fra=192.0.2.1"));
    assert_eq!(removal.lost_answers(&old, &rates, |_| true).listed.len(), 1);
}
