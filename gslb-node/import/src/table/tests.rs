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
    let text = "name\taddress\tweight\tcolour\n\nwww.example.com\t192.0.2.300\nwww\t192.0.2.1\n\
                a.example.com\t192.0.2.1\t1,000\nb.example.com\t192.0.2.1\n";
    let imported = import("table", &[("t.tsv", text)]);
    imported.assert_left_out(&[
        "column \"colour\" (t.tsv:1): not one of name, region",
        "(t.tsv:3): this row: \"192.0.2.300\" is not an IP address",
        "(t.tsv:4): this row: the name is not fully qualified",
        "(t.tsv:5): this row: the weight 1,000 can be read in two ways",
    ]);
    assert_eq!(imported.config.names.len(), 1);
    let headless = try_import("table", &["t"], &[("t", "www.example.com,192.0.2.1\n")]);
    assert!(headless.unwrap_err().to_string().starts_with("t:1: no heading found"));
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
    imported.assert_guessed(&[
        "(t:3): rows of one region have different priorities",
        "different policies",
    ]);
    let open = "name,ip,note\na.example.com,192.0.2.1,\"old\nb.example.com,192.0.2.2,new\n";
    let refused = try_import("table", &["t"], &[("t", open)]).unwrap_err().to_string();
    assert!(refused.starts_with("t:2: a quotation mark"), "{refused}");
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
