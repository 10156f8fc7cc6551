use crate::testing::{damaged, import, seeded, try_import};
use crate::{Effect, Imported, NoteKind};

const CLEAN: &str = "\
name,region,address,weight,priority,clients,check,ttl
www.example.com,fra,192.0.2.1,75,,,/healthz,60
www.example.com,fra,192.0.2.2,75,,,/healthz,60
www.example.com,iad,198.51.100.1,25,,,/healthz,60
db.example.com,fra,192.0.2.5,,2,,tcp:5432,3600
db.example.com,iad,198.51.100.5,,1,,tcp:5432,3600
shop.example.com,fra,192.0.2.9,,,\"Europe, ZA\",,
shop.example.com,iad,lb.example.net,,,*,,
";

#[test]
fn imports_weights_failover_and_locations() {
    let imported = import("table", &[("t.csv", CLEAN)]);
    assert_eq!(
        imported.answer("www.example.com", "DE", &[]),
        "192.0.2.1 192.0.2.2 75%, 198.51.100.1 25%"
    );
    assert_eq!(
        imported.answer("www.example.com", "DE", &["192.0.2.1", "192.0.2.2"]),
        "198.51.100.1"
    );
    assert_eq!(imported.answer("db.example.com", "DE", &[]), "198.51.100.5");
    assert_eq!(imported.answer("db.example.com", "DE", &["198.51.100.5"]), "192.0.2.5");
    assert_eq!(imported.answer("shop.example.com", "ZA", &[]), "192.0.2.9");
    assert_eq!(imported.noted(NoteKind::LeftOut), "");
}

#[test]
fn messy_spreadsheet_gives_same_result() {
    let messy = "\
sep=;
Traffic plan;;

Host Name;Data Center;IP Address;Weight (%);Role;Countries;Health check;TTL (s);Notes
https://WWW.example.com/;FRA;192.0.2.1, 192.0.2.2;75,0 %;;;https://www.example.com/healthz;1m;main
;ＩＡＤ;'198.51.100.1/32;25 %;-;;;;
;;;;;;;;
db.example.com.;fra;\"192.0.2.5\u{a0}\";;Standby;;5432;3.600;
;iad;198.51.100.5;;Primary;;;;
shop.example.com;fra;192.0.2.9;;;\"continent EU;South Africa\";none;;
;iad;LB.example.net;;;default;;;
";
    assert_eq!(
        import("table", &[("t.csv", messy)]).config,
        import("table", &[("t.csv", CLEAN)]).config
    );
}

#[test]
fn bad_rows_are_reported_and_skipped() {
    let text = "name\taddress\tweight\tcolour\n\nwww.example.com\t192.0.2.300\t\tred\nwww\t192.0.2.1\n\
                a.example.com\t192.0.2.1\t1,000\nb.example.com\t192.0.2.1\n/]c.example.com\t192.0.2.1\n";
    let imported = import("table", &[("t.tsv", text)]);
    imported.assert_left_out(&[
        "column \"colour\" (t.tsv:1): not one of name, region",
        "(t.tsv:3): this row: \"192.0.2.300\" is not an IP address",
        "(t.tsv:4): this row: the name is not fully qualified",
        "(t.tsv:5): this row: the weight 1,000 can be read in two ways",
        "(t.tsv:7): the whole name: expected one host name",
    ]);
    assert_eq!(imported.config.names.len(), 1);
    let headless = try_import("table", &["t"], &[("t", "www.example.com,192.0.2.1\n")]);
    assert!(headless.unwrap_err().to_string().starts_with("t:1: no heading found"));
    let utf_16: String = CLEAN.chars().flat_map(|letter| [letter, '\0']).collect();
    let unmarked = try_import("table", &["t"], &[("t", &utf_16)]);
    assert!(unmarked.unwrap_err().to_string().ends_with("save the file as UTF-8"));
}

#[test]
fn rows_without_region_keep_their_settings() {
    let text = "name,ip,weight,role,clients,policy,check\n\
        w.example.com,192.0.2.1,3\n,192.0.2.2\n,192.0.2.3,1\n\
        p.example.com,192.0.2.1,,standby,,,ping\n,192.0.2.2,,primary\n\
        c.example.com,192.0.2.1,,,DE\n,192.0.2.2,,,*\n\
        f.example.com,192.0.2.1,,,,failover,ping\n,192.0.2.2\n\
        all.example.com,192.0.2.1\n,192.0.2.2\n";
    let imported = import("table", &[("t.csv", text)]);
    assert_eq!(
        ["w", "p", "c", "f", "all"].map(|label| imported.answer(
            &format!("{label}.example.com"),
            "DE",
            &[]
        )),
        [
            "192.0.2.1 192.0.2.2 75%, 192.0.2.3 25%",
            "192.0.2.2",
            "192.0.2.1",
            "192.0.2.1",
            "192.0.2.1 192.0.2.2"
        ]
    );
}

#[test]
fn dropped_or_ambiguous_cells_are_reported() {
    let text = "name,type,region,priority,policy,value\n\
        a.example.com,A,fra,1,sticky,192.0.2.1,192.0.2.7\n\
        a.example.com,a,fra,2,all,192.0.2.2\n\
        a.example.com,mx,,,,mail.example.com\n";
    let imported = import("table", &[("t", text)]);
    assert_eq!(imported.config.endpoints().count(), 2);
    imported.assert_left_out(&[
        "(t:2): \"192.0.2.7\" is in no column",
        "(t:4): this row: only addresses",
    ]);
    imported.assert_guessed(&["disagrees with the policy `sticky`", "different policies"]);
    let open = "name,ip,note\na.example.com,192.0.2.1,\"old\nb.example.com,192.0.2.2,new\n";
    let refused = try_import("table", &["t"], &[("t", open)]).unwrap_err().to_string();
    assert!(refused.starts_with("t:2: a quotation mark"), "{refused}");
}

const WWW: &str = "www.example.com";
const FRA: &str = "192.0.2.1";
const IAD: &str = "198.51.100.1";

/// Imports one name with two servers in `fra` and one in `iad`, or with one server in each. `cells` holds the further
/// cells of each row.
fn with_columns(headings: &str, cells: &[&str]) -> Imported {
    let servers = ["fra,192.0.2.1", "fra,192.0.2.2", "iad,198.51.100.1"];
    let servers = servers.into_iter().filter(|server| cells.len() == 3 || !server.ends_with('2'));
    let rows = servers
        .zip(cells)
        .map(|(server, cells)| format!("{WWW},example.com,ping,{server},{cells}\n"));
    let text = format!("name,zone,check,region,address,{headings}\n{}", rows.collect::<String>());
    import("table", &[("t.csv", &text)])
}

#[test]
fn stated_steering_wins_over_describing_column() {
    let split = "192.0.2.1 75%, 198.51.100.1 25%";
    for (headings, cells, answer, note) in [
        (
            "LB Method,Ratio,Order",
            ["Ratio,3,0", "Ratio,1,1"],
            split,
            "\"Order\" disagrees with the policy `weighted`",
        ),
        ("Ratio,Order", ["3,0", "1,1"], split, "\"Order\" disagrees with the weights"),
        ("policy,priority", ["latency,1", "latency,2"], IAD, "disagrees with the policy `latency`"),
        (
            "Country,Role",
            ["Germany,Primary", "United States,DR"],
            FRA,
            "\"Country\" disagrees with the failover order",
        ),
        ("Geo,Role", ["EMEA,Primary", "US,DR"], FRA, "\"Geo\" disagrees"),
        (
            "Continent,Share",
            ["Europe,75", "North America,25"],
            split,
            "\"Continent\" disagrees with the weights",
        ),
        (
            "Countries,Method",
            ["DE,failover", "US,failover"],
            FRA,
            "disagrees with the policy `failover`",
        ),
        (
            "Method,Role",
            ["Round Robin,Primary", ",Standby"],
            FRA,
            "fails over in the order of that column",
        ),
        ("weight,priority", ["3,1", "1,2"], FRA, "fails over in the order of that column"),
        ("clients,policy", ["DE,failover", "US,"], IAD, "\"clients\" takes precedence"),
        ("Country", ["DE", "US"], IAD, "is read as the clients of each region"),
        ("Order", ["2", "1"], IAD, "is read as the failover order"),
        (
            "Role,weight",
            ["web server,3", "web server,1"],
            split,
            "none of its cells is a valid `priority`",
        ),
        (
            "Order,Role",
            ["2,primary", "1,standby"],
            FRA,
            "column \"Role\" is used as `priority` instead",
        ),
    ] {
        let imported = with_columns(headings, &cells);
        let client = if headings.starts_with("policy") { "40.7,-74.0" } else { "US" };
        assert_eq!(imported.answer(WWW, client, &[]), answer, "{headings}");
        imported.assert_changes_answers(&[note]);
    }
}

#[test]
fn columns_that_agree_all_steer() {
    for (headings, cells) in [
        ("Country,Role", ["DE,Primary", "*,DR"]),
        ("clients,priority", ["DE,1", "US,2"]),
        ("Country,Routing,priority", ["DE,geo,1", "US,geo,2"]),
    ] {
        let imported = with_columns(headings, &cells);
        assert_eq!(
            ["DE", "US"].map(|client| imported.answer(WWW, client, &[])),
            [FRA, IAD],
            "{headings}"
        );
        assert_eq!(imported.noted_with(Effect::ChangesAnswers), "", "{headings}");
    }
    let tiers = with_columns("policy,priority", &["weighted,1", ",1", ",2"]);
    assert_eq!(tiers.preference(WWW, "US", 2), ["192.0.2.1 192.0.2.2", IAD]);
    let within_site = with_columns("priority", &["1", "3", "2"]);
    assert_eq!(within_site.preference(WWW, "US", 3), [FRA, IAD, "192.0.2.2"]);
}

#[test]
fn shares_of_single_servers_add_up() {
    for (heading, cells, percent, effect) in [
        ("share", ["25%", "25%", "50%"], 50, Effect::Harmless),
        ("weight", ["0.3", "0.3", "0.4"], 60, Effect::Harmless),
        ("weight", ["33", "33", "33"], 67, Effect::Harmless),
        ("share", ["75%", "75%", "25%"], 75, Effect::Harmless),
        ("Ratio", ["2", "2", "1"], 80, Effect::ChangesAnswers),
        ("weight", ["3", "3", "1"], 75, Effect::ChangesAnswers),
    ] {
        let imported = with_columns(heading, &cells);
        let expected = format!("192.0.2.1 192.0.2.2 {percent}%, {IAD} {}%", 100 - percent);
        assert_eq!(imported.answer(WWW, "DE", &[]), expected, "{cells:?}");
        assert!(imported.noted_with(effect).contains("is read as the"), "{cells:?}");
    }
    let unequal = with_columns("share", &["2", "8", "10"]);
    unequal.assert_written(&[
        "\"192.0.2.1\", weight = 200",
        "\"192.0.2.2\", weight = 800",
        "max_answers = 1",
    ]);
    assert!(unequal.answer(WWW, "DE", &[]).ends_with("198.51.100.1 50%"));
}

#[test]
fn empty_check_is_inherited_and_none_is_not() {
    let text = "name,region,address,check\nwww.example.com,fra,192.0.2.1,ping\n,,192.0.2.2,\n,,192.0.2.3,none\n";
    let imported = import("table", &[("t.csv", text)]);
    assert_eq!(imported.answer(WWW, "DE", &["192.0.2.2", "192.0.2.3"]), "192.0.2.1 192.0.2.3");
}

#[test]
fn every_ignored_or_renamed_column_is_reported() {
    let imported = with_columns("Notes,,Latitude,Type,Prio", &["new,x,50,web,1", "old,y,39,web,2"]);
    imported.assert_harmless(&[
        "\"Notes\" (t.csv:1): it is ignored as a comment",
        "\"Prio\" as `priority`",
    ]);
    imported.assert_changes_answers(&[
        "column 7 (t.csv:1): it is ignored, because it has no heading",
        "needs both `lat` and `lon`",
        "none of its cells is a valid `type`",
    ]);
}

#[test]
fn host_names_of_one_region_do_not_limit_the_addresses_of_another() {
    let text = "\
name,region,address
www.example.com,fra,a.example.net
www.example.com,fra,b.example.net
www.example.com,iad,192.0.2.2
www.example.com,iad,192.0.2.3
";
    let imported = import("table", &[("t.csv", text)]);
    let config = imported.state(&[]).config;
    assert!(config.policies.values().all(|policy| policy.max_answers > 1));
}

proptest::proptest! {
    #![proptest_config(seeded())]
    #[test]
    fn damaged_table_imports_or_error_names_file(text in damaged(CLEAN)) {
        if let Err(faults) = try_import("table", &["t.csv"], &[("t.csv", &text)]) {
            assert!(faults.to_string().contains("t.csv"), "{faults}");
        }
    }
}
