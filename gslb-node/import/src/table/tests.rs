use crate::NoteKind;
use crate::testing::{damaged, import, seeded, try_import};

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
fn a_table_gives_weights_failover_and_places() {
    let done = import("table", &[("t.csv", CLEAN)]);
    assert_eq!(
        done.answer("www.example.com", "DE", &[]),
        "192.0.2.1 192.0.2.2 75%, 198.51.100.1 25%"
    );
    assert_eq!(done.answer("www.example.com", "DE", &["192.0.2.1", "192.0.2.2"]), "198.51.100.1");
    assert_eq!(done.answer("db.example.com", "DE", &[]), "198.51.100.5");
    assert_eq!(done.answer("db.example.com", "DE", &["198.51.100.5"]), "192.0.2.5");
    assert_eq!(done.answer("shop.example.com", "ZA", &[]), "192.0.2.9");
    assert_eq!(done.noted(NoteKind::LeftOut), "");
}

#[test]
fn a_sheet_as_people_keep_it_gives_the_same() {
    let kept = "\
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
        import("table", &[("t.csv", kept)]).config,
        import("table", &[("t.csv", CLEAN)]).config
    );
}

#[test]
fn a_bad_row_is_reported_with_its_line_and_the_others_are_kept() {
    let text = "name\taddress\tweight\tcolour\n\nwww.example.com\t192.0.2.300\nwww\t192.0.2.1\n\
                a.example.com\t192.0.2.1\t1,000\nb.example.com\t192.0.2.1\n";
    let done = import("table", &[("t.tsv", text)]);
    let notes = done.noted(NoteKind::LeftOut);
    for expected in [
        "column \"colour\" (t.tsv:1): not one of name, region",
        "(t.tsv:3): this row: \"192.0.2.300\" is not an IP address",
        "(t.tsv:4): this row: the name is not a full one",
        "(t.tsv:5): this row: the weight 1,000 can be read in two ways",
    ] {
        assert!(notes.contains(expected), "{expected}\n{notes}");
    }
    assert_eq!(done.config.names.len(), 1);
    let headless = try_import("table", &["t"], &[("t", "www.example.com,192.0.2.1\n")]);
    assert!(headless.unwrap_err().to_string().starts_with("t:1: no heading found"));
}

proptest::proptest! {
    #![proptest_config(seeded())]
    #[test]
    fn a_damaged_table_is_imported_or_refused_with_its_file(text in damaged(CLEAN)) {
        if let Err(faults) = try_import("table", &["t.csv"], &[("t.csv", &text)]) {
            assert!(faults.to_string().contains("t.csv"), "{faults}");
        }
    }
}
