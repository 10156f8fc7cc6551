//! Tests of sites that have several labels, and of the notes about guessed sites.

use super::route53;
use crate::sites::{SITE_FILE, SiteFile};
use crate::testing::{import, try_import_with_sites};
use crate::{Effect, Imported, Text};

/// Imports rows of `NAME,SITE,ADDRESSES` with a site file.
fn table(rows: &[&str], sites: &str) -> Imported {
    let rows: Vec<String> = rows.iter().map(|row| row.replacen(',', ".example.com,", 1)).collect();
    let text = format!("name,site,address\n{}\n", rows.join("\n"));
    let file = Text { path: SITE_FILE.to_owned(), text: sites.to_owned() };
    let sites = SiteFile::parse(&file).unwrap();
    try_import_with_sites("table", &["t.csv"], &[("t.csv", &text)], sites).unwrap()
}

fn has_doubts(imported: &Imported) -> bool {
    imported.noted_with(Effect::ChangesAnswers).contains("--sites")
}

#[test]
fn label_for_clients_yields_to_the_label_of_its_network() {
    let lines = [
        "www iad 1 198.51.100.10",
        "www sin 1 203.0.113.10",
        "geo singapore SG 198.51.100.12",
        "geo default * 192.0.2.12",
        "pay primary primary 198.51.100.13",
        "pay fra secondary 192.0.2.13",
    ];
    let imported = route53(&lines);
    imported.assert_regions(&[
        "fra: 192.0.2.12 192.0.2.13",
        "iad: 198.51.100.10 198.51.100.12 198.51.100.13",
        "sin: 203.0.113.10",
    ]);
    assert!(!has_doubts(&imported));
    route53(&lines[1..]).assert_changes_answers(&["its only link to 198.51.100.0/24 is a label"]);
}

#[test]
fn two_latency_regions_in_one_network_are_a_guessed_site() {
    let imported = route53(&[
        "www a eu-central-1 192.0.2.10",
        "www b us-east-1 198.51.100.10",
        "api a eu-west-1 192.0.2.11",
        "api b us-east-1 198.51.100.11",
    ]);
    assert_eq!(imported.sites.len(), 2);
    imported.assert_changes_answers(&[
        "192.0.2.11: its label is eu-west-1, but it is assumed to be in eu-central-1",
    ]);
}

#[test]
fn continent_joins_each_of_its_cities() {
    let rows = [
        "a,Frankfurt,192.0.2.1",
        "a,ams,198.51.100.1",
        "b,FRA,192.0.2.2",
        "c,EU,192.0.2.1",
        "d,EU,192.0.2.3 2001:db8:1::3",
        "e,EU,198.51.100.3",
        "f,FRA,203.0.113.1",
    ];
    let imported = table(&rows, "");
    imported.assert_regions(&[
        "ams: 198.51.100.1 198.51.100.3",
        "fra: 192.0.2.1 192.0.2.2 192.0.2.3 2001:db8:1::3 203.0.113.1",
    ]);
    assert!(!has_doubts(&imported));
}

#[test]
fn guesses_change_answers_until_the_site_file_confirms_them() {
    for (rows, note) in [
        (["a,hall,192.0.2.1", "b,cage,192.0.2.9", "b,iad,198.51.100.1"], "division into 2 sites"),
        (["a,hall,192.0.2.1", "a,cage,192.0.2.9", "b,blue,192.0.2.4"], "division into 2 sites"),
        (["a,fra,192.0.2.1", "b,Frankfurt,198.51.100.1", "b,iad,203.0.113.1"], "in the same city"),
        (["a,hall,192.0.2.1", "b,cage,192.0.2.1", "b,iad,198.51.100.1"], "it serves several sites"),
        (["a,fra,192.0.2.1", "a,iad,198.51.100.1", "b,blue,2001:db8::1"], "nothing links its IPv6"),
    ] {
        let imported = table(&rows, "");
        imported.assert_changes_answers(&[note]);
        assert!(!has_doubts(&table(&rows, &imported.files.last().unwrap().text)), "{note}");
    }
}

#[test]
fn twin_follows_a_disputed_server_into_the_site_of_the_file() {
    table(&["a,hall,192.0.2.1 2001:db8:1::1", "b,cage,192.0.2.1"], "fra 192.0.2.0/24")
        .assert_regions(&["fra: 192.0.2.1 2001:db8:1::1"]);
}

#[test]
fn last_unpaired_addresses_of_a_group_are_twins() {
    let zone = "@ SOA ns1 host 1 2 3 4 5\nlb A 192.0.2.1\nlb AAAA 2001:db8:1::1\n\
        www LUA A \"pickrandom({'192.0.2.1', '203.0.113.1'})\"\n\
        www LUA AAAA \"pickrandom({'2001:db8:1::1', '2001:db8:3::1'})\"";
    import("powerdns", &[("db.example.com", zone)]).assert_regions(&[
        "site-192-0-2-1: 192.0.2.1 2001:db8:1::1",
        "site-203-0-113-1: 2001:db8:3::1 203.0.113.1",
    ]);
}
