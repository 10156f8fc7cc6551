use super::*;
use gslb_test_traffic::TrafficFile;

const OFFICE: &str =
    r#"{ kind = "subnet", rules = [{ prefixes = "11.0.1.0/24", regions = "new" }] }"#;
const GERMANY: &str = r#"{ kind = "geo", rules = [{ country = "DE", regions = "new" }] }"#;
const WEIGHTED: &str = r#"{ kind = "weighted" }"#;
const OLD_FIRST: &str = r#"{ kind = "failover", order = ["old"] }"#;

const STANDBY: &[(&str, u16)] = &[("old", 100), ("new", 0)];
const BOTH_ACTIVE: &[(&str, u16)] = &[("old", 100), ("new", 100)];
const TWO_STANDBYS: &[(&str, u16)] = &[("old", 100), ("new", 0), ("far", 0)];

/// Returns a file with the policy `p`, and the pools `p0`, `p1` and so on with these weights.
fn file(filters: &[&str], pools: &[&[(&str, u16)]]) -> TrafficFile {
    let mut file = TrafficFile::default();
    file.zone("a.example").records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns.example.net.\n");
    for region in ["old", "new", "far"] {
        file.region(region);
    }
    file.policy("p").value("filters", format!("[{}]", filters.join(", ")));
    for (p, regions) in pools.iter().enumerate() {
        let weights = Vec::from_iter(regions.iter().map(|(id, weight)| format!("{id} = {weight}")));
        file.pool(format!("p{p}")).value("weights", format!("{{ {} }}", weights.join(", ")));
        for (n, (region, _)) in regions.iter().enumerate() {
            file.endpoint(format!("p{p}-{region}"), *region).address(format!("198.51.{p}.{n}"));
        }
    }
    file
}

fn notes_on(text: &str) -> Vec<String> {
    let config = crate::document::read(text, None, &|_| Err(String::new()));
    let config = config.unwrap_or_else(|errors| panic!("{errors}"));
    let notes = idle_rules(&config, &|pool| declared_weights(&config, pool), &|_| true);
    notes.into_iter().map(|note| note.message).collect()
}

/// Returns the notes if each pool has a name of its own.
fn notes(filters: &[&str], pools: &[&[(&str, u16)]]) -> Vec<String> {
    let mut file = file(filters, pools);
    for p in 0..pools.len() {
        file.name(format!("n{p}.a.example"), format!("p{p}")).policy("p");
    }
    notes_on(&file.finish())
}

#[track_caller]
fn assert_note(notes: &[String], part: &str) {
    assert!(matches!(notes, [only] if only.contains(part)), "{notes:?}");
}

#[test]
fn rule_for_a_standby_is_named_with_the_form_that_works() {
    let expected = "the `subnet` rule for 11.0.1.0/24 cannot send clients to new, which has the weight 0 in pool p1: \
                    they get new only as a standby. To send only these clients to new, add { kind = \"failover\", \
                    tiers = [{ regions = [\"old\"] }] } directly after the `subnet` filter, and give new a weight \
                    above 0";
    assert_eq!(notes(&[OFFICE, WEIGHTED], &[BOTH_ACTIVE, STANDBY]), [expected]);
    assert_note(&notes(&[OFFICE, OLD_FIRST], &[STANDBY]), "keep it last in the `failover` filter");
}

#[test]
fn every_kind_of_rule_for_a_standby_is_named() {
    for (filter, part) in [
        (GERMANY, "the `geo` rule for country DE cannot"),
        (
            r#"{ kind = "asn", rules = [{ asn = 3320, regions = "new" }] }"#,
            "rule for AS3320 cannot",
        ),
        (
            r#"{ kind = "subnet", rules = [{ prefixes = "11.0.1.0/24", order = ["new", "old"] }] }"#,
            "rule for 11.0.1.0/24 cannot",
        ),
        (
            r#"{ kind = "weighted", rules = [{ clients = "DE", weights = { old = 1, new = 1 } }] }"#,
            r#"set old = 0 in their rule, add the rule { clients = "*", weights = { new = 0 } }"#,
        ),
        (r#"{ kind = "failover", order = ["new", "old"] }"#, "the `failover` order cannot"),
    ] {
        assert_note(&notes(&[filter], &[STANDBY]), part);
        assert_eq!(notes(&[filter], &[BOTH_ACTIVE]), [""; 0], "{filter}");
    }
}

#[test]
fn orders_of_standbys_get_no_note() {
    for filter in [
        r#"{ kind = "failover", order = ["old", "new", "far"] }"#,
        r#"{ kind = "failover", order = ["new", "far"] }"#,
        r#"{ kind = "geo", rules = [{ country = "DE", order = ["old", "new"] }] }"#,
        r#"{ kind = "geo", rules = [{ anywhere = true, regions = ["old", "new"] }] }"#,
        r#"{ kind = "geo", rules = [{ country = "DE", regions = "new" }, { country = "US", regions = "far" }] }"#,
    ] {
        assert_eq!(notes(&[filter], &[TWO_STANDBYS]), [""; 0], "{filter}");
    }
}

#[test]
fn missing_region_is_named_only_if_every_pool_lacks_it() {
    let without: &[(&str, u16)] = &[("old", 1), ("far", 1)];
    assert_note(&notes(&[OFFICE], &[without]), "no pool with this policy has an endpoint in new");
    assert_eq!(notes(&[OFFICE], &[without, BOTH_ACTIVE]), [""; 0]);
    assert_eq!(notes(&[OFFICE], &[]), [""; 0]);
}

#[test]
fn filter_without_a_tie_to_break_is_named() {
    assert_note(&notes(&[WEIGHTED, OFFICE], &[BOTH_ACTIVE]), "Put it before `weighted`");
    assert_note(&notes(&[OLD_FIRST, GERMANY], &[BOTH_ACTIVE]), "leaves no regions tied");

    let three: &[(&str, u16)] = &[("old", 1), ("new", 1), ("far", 1)];
    assert_eq!(notes(&[OLD_FIRST, GERMANY], &[three]), [""; 0]);
    assert_eq!(notes(&[GERMANY, OFFICE, OLD_FIRST, WEIGHTED], &[BOTH_ACTIVE]), [""; 0]);
}

#[test]
fn fence_decides_whether_a_rule_can_act() {
    let fence = |region: &str| {
        format!(r#"{{ kind = "fence", rules = [{{ continent = "EU", regions = "{region}" }}] }}"#)
    };
    assert_note(&notes(&[GERMANY, &fence("old")], &[BOTH_ACTIVE]), "the `fence` forbids new");
    assert_eq!(notes(&[GERMANY, &fence("new")], &[STANDBY]), [""; 0]);
    assert_eq!(notes(&[OFFICE, &fence("old")], &[BOTH_ACTIVE]), [""; 0]);
}

#[test]
fn rule_cannot_choose_between_pools() {
    let name = r#"
[[names]]
name = "www.a.example"
policy = "p"
pools = [{ pool = "p0", weight = 100 }, { pool = "p1", weight = 0 }]
"#;
    let text = file(&[OFFICE], &[&[("old", 1)], &[("new", 1)]]).finish() + name;
    assert_note(&notes_on(&text), "not between pools");
}
