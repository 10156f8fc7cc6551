use super::*;
use crate::Config;
use crate::document::{read_new, write};
use geo::{Place, Point};
use gslb_test_traffic::TrafficFile;
use proptest::prelude::*;

fn read(table: &[u8]) -> Result<Config, String> {
    read_with_notes(table).map(|(config, _)| config)
}

fn read_with_notes(table: &[u8]) -> Result<(Config, Vec<String>), String> {
    let mut file = TrafficFile::default();
    file.region("fra").location(50.11, 8.68);
    file.region("iad").location(39.04, -77.49);
    file.region("sin").location(1.35, 103.82);
    file.policy("p");
    file.filter("latency").string("file", "rtt.csv");
    let read = read_new(&file.finish(), None, &|_| Ok(table.to_vec()));
    let document = read.map_err(|errors| errors.to_string())?;
    Ok((document.config, document.notes.iter().map(Fault::to_string).collect()))
}

/// Returns the ranks of the regions `fra`, `iad` and `sin`, and the explanation for the rank of `fra`.
fn ranks(config: &Config, client: Client<'_>) -> (Vec<u8>, String) {
    let filter = &config.policies["p"].filters[0];
    let regions: Vec<&Region> = config.regions.values().map(AsRef::as_ref).collect();
    (filter.ranks(&regions, client).unwrap().to_vec(), filter.reason(regions[0], client).unwrap())
}

const TABLE: &str = "clients,region,ms\n203.0.113.0/24,fra,80\nAS3320/DE,fra,14\nAS3320,fra,30\nUS-CA,fra,150\nDE,fra,18\n\
                     DE,iad,26\n*,sin,200\n";

#[test]
fn ranks_by_most_specific_row_then_distance() {
    let config = read(TABLE.as_bytes()).unwrap();
    let country = |code: &str| Place { country: code.parse().ok(), ..Place::default() };
    let german = country("DE");
    assert_eq!(ranks(&config, (&german).into()), (vec![0, 0, 1], "18 ms (table: DE)".to_owned()));
    let telekom = Place { asn: Some(3320), ..german.clone() };
    assert_eq!(
        ranks(&config, (&telekom).into()),
        (vec![0, 1, 2], "14 ms (table: AS3320/DE)".to_owned())
    );
    let network = "203.0.113.0/24".parse().ok();
    let client = Client { place: &telekom, network, measured: None };
    assert_eq!(ranks(&config, client), (vec![1, 0, 2], "80 ms (table: 203.0.113.0/24)".to_owned()));
    // For a client in Paris, only the `*` row for region `sin` matches. The RTTs to the other regions are estimated
    // from the distance.
    let paris = Place { location: Point::from_degrees(48.86, 2.35), ..country("FR") };
    let (order, reason) = ranks(&config, (&paris).into());
    assert_eq!((order, reason), (vec![0, 1, 2], "about 19 ms (estimated from 478 km)".to_owned()));
    let (order, reason) = ranks(&config, (&country("FR")).into());
    assert!(order == [1, 1, 0] && reason.starts_with("unknown"), "{order:?} {reason}");
}

#[test]
fn csv_variants_parse_and_round_trip() {
    let clean = read(TABLE.as_bytes()).unwrap();
    assert_eq!(clean.policies["p"].filters[0].networks().len(), 1);
    let written = write(&clean);
    assert_eq!(read_new(&written, None, &|_| Err(String::new())).unwrap().config, clean);
    let utf_16: Vec<u8> =
        [0xff, 0xfe].into_iter().chain(TABLE.encode_utf16().flat_map(u16::to_le_bytes)).collect();
    let semicolons = TABLE.replace(',', ";").replace(";80", ";80,0 ms").replace('\n', "\r\n");
    let quoted = format!(
        "\u{feff}\"Network\",\"Region\",\"RTT (ms)\"\n{}",
        TABLE.split_once('\n').unwrap().1
    );
    let wide = "\tfra\tiad\tsin\n203.0.113.0/24\t80\t\t\nas3320/de\t14\t\t\nAS3320\t30\nUS-CA\t150\nGermany\t18\t26\t\nany\t\t\t200\n";
    let without = TABLE.split_once('\n').unwrap().1;
    let joined = TABLE.replace("*,sin", "Clients,Region,ms\n*,sin");
    for table in [
        &utf_16[..],
        semicolons.as_bytes(),
        quoted.as_bytes(),
        wide.as_bytes(),
        without.as_bytes(),
        joined.as_bytes(),
    ] {
        let same = read(table).unwrap_or_else(|errors| panic!("{errors}"));
        assert_eq!(same, clean, "{}", String::from_utf8_lossy(table));
    }
}

#[test]
fn columns_are_found_by_header_below_title_rows() {
    let clean = read(b"DE,fra,18.5\nDE,iad,96\nAS3320,fra,14\n").unwrap();
    for table in [
        "region,clients,ms\nfra,DE,18.5\niad,DE,96\nfra,AS3320,14\n",
        "ms,Country,Site\n18.5,DE,fra\n96,DE,iad\n14,AS3320,fra\n",
        "id,Land,region,ms\n1,DE,fra,18.5\n2,DE,iad,96\n3,AS3320,fra,14\n",
        ",network,region,rtt\n0,DE,fra,18.5\n1,DE,iad,96\n2,AS3320,fra,14\n",
        "Region,Site,ms\nDE,fra,18.5\nDE,iad,96\nAS3320,fra,14\n",
        "Source region,Destination region,Min RTT,P50 RTT (ms),Samples\n\
         DE,fra,1,18.5,7\nDE,iad,1,96,7\nAS3320,fra,1,14,7\n",
        "RTT, March 2026\nDE,fra,18.5\nDE,iad,96\nAS3320,fra,14\n",
        "sep=;\r\nRTT, measured;;\r\n;;\r\nclients;fra;iad\r\nDE;18,5;96\r\nAS3320;14;n/a\r\nSource: us;;\r\n",
        "RTT, measured\nclients\tfra\tiad\nDE\t18,5\t96\nAS3320\t14\t-\n",
        "Measured; not estimated\nAuthor,ann\nVersion,2\n,,,\n,,To,\n,From,fra,iad\n,DE,18.5,96\n,AS3320,14,\n",
        "No.,ISP,Clients,fra,iad,Notes\n1,all,DE,18.5,96,\n2,Telekom,AS3320,14,,new\n",
        "fra,iad,clients\n18.5,96,DE\n14,,AS3320\n",
        "Region,fra,iad\nDE,18.5,96\nAS3320,14\n",
        "| Source | fra | iad |\n|---|:-:|--:|\n| DE | 18.5 | 96 |\n| AS3320 | 14 | |\n",
        "clients,fra\nDE,18.5\nAS3320,14\nAshburn measurements\nregion,ms,clients\niad,96,DE\n",
    ] {
        let found = read(table.as_bytes()).unwrap_or_else(|errors| panic!("{table}{errors}"));
        assert_eq!(found, clean, "{table}");
    }
}

#[test]
fn unknown_cells_and_totals_are_skipped_with_a_note() {
    let clean = read_with_notes(b"DE,fra,18\nUS,iad,9\n").unwrap();
    assert_eq!(clean.1, [""; 0]);
    // Each table has the line of its first unknown cell, and the line of its first total.
    for (table, lines) in [
        ("clients,region,ms\nDE,fra,18\nDE,iad,n/a\nUS,iad,9\nTotal,,27\n", [3, 5]),
        ("clients,region,ms\r\nDE,iad,\r\nDE,fra,18\r\nUS,iad,9\r\n\r\n,,27\r\n", [2, 6]),
        ("DE,iad,\nDE,fra,18\nUS,iad,9\nAverage,all,13.5\n", [1, 4]),
        (
            "Site,From,Min RTT,Median RTT\niad,DE,1,#N/A\nfra,DE,1,18\niad,US,1,9\nSum,,3,27\n",
            [2, 5],
        ),
        (
            "Land;Region;ms\nDE;fra;18\nDE Ergebnis;;18\nUS;iad;9\nUS;fra\nGesamt;;12.345,6\n",
            [5, 3],
        ),
        (
            "Row Labels,fra,iad,Grand Total\nDE,18,,18\nUS,#DIV/0!,9,9\nGrand Total,18,9,27\n",
            [2, 4],
        ),
        ("clients,fra,iad\nTotal:,18,9\nDE,18,N/A\nUS,-,9\n", [3, 2]),
        ("clients,region,ms\nDE,fra,18\nDE,iad,#VALUE!\nDE,Total,18\nUS,iad,9\n", [3, 4]),
        ("clients,region,ms\nDE,Subtotal,18\nDE,fra,18\nDE,iad,#NAME?\nUS,iad,9\n", [4, 2]),
        ("clients,region,ms\nDE,fra,18\nDE,(blank),7\nUS,iad,9\nUS,fra,---\n", [5, 3]),
        ("Row Labels,fra,iad\nDE,18,#REF!\nUS,\u{2212},9\n(blank),40,50\n", [2, 4]),
    ] {
        let (config, notes) =
            read_with_notes(table.as_bytes()).unwrap_or_else(|errors| panic!("{table}{errors}"));
        assert_eq!((config, notes.len()), (clean.0.clone(), 2), "{table}");
        for ((note, line), item) in notes.iter().zip(lines).zip(["a cell without", "a total row"]) {
            assert!(
                note.starts_with(&format!("rtt.csv:{line}: ")) && note.contains(item),
                "{table}{note}"
            );
        }
    }
    // 0x96 is the en dash of Windows-1252.
    assert_eq!(read(b"Country;fra;iad\nDE;18;\x96\nUS;;9\n").unwrap(), clean.0);
    let unlabelled = read(b"Country,fra,iad\nDE,12,90\n,12,90\n").unwrap_err();
    assert!(unlabelled.contains("rtt.csv:3: "), "{unlabelled}");
    assert!(read(b"clients,region,ms\nDE,fra,n/a\n").unwrap_err().contains("no rows with an RTT"));
}

#[test]
fn first_column_with_clients_keeps_its_meaning() {
    let clean = read(b"AS3320,fra,14\n").unwrap();
    for table in [
        "Netz,country,region,ms\n3320,DE,fra,14\n",
        "id,country,region,ms\nAS3320,DE,fra,14\n",
        "asn,prefix,region,median,ms\n3320,192.0.2.0/24,fra,9,14\n",
        ",fra,iad\n3320,14,\n",
        "clients,fra,iad\nDE,,\n3320,14,\n",
        "3320,fra,14,a remark\n",
    ] {
        let found = read(table.as_bytes()).unwrap_or_else(|errors| panic!("{table}{errors}"));
        assert_eq!(found, clean, "{table}");
    }
}

#[test]
fn damaged_rows_are_not_taken_for_titles() {
    for (table, expected) in [
        ("Atlantis,fra,3\nDE,fra,18\n", "\"Atlantis\": expected clients"),
        ("clients,fra\nAtlantis,3\nDE,18\n", "\"Atlantis\": expected clients"),
        ("clients,fra,iad\nDE,fast,3\nUS,90,9\n", "\"fast\": expected a round trip"),
        ("US,fra,slow\nDE,fra,18\n", "\"slow\": expected a round trip"),
        ("DE,fra,18\nUS;iad;9\n", "\"US;iad;9\": expected clients"),
        ("clients,region,RTT (s)\nDE,fra,0.018\n", "cannot find the columns"),
        ("region,ms\nfra,18\n", "no column for the clients"),
        ("RTTs between regions\nSource,iad,sin\niad,1,210\n", "iad is a region, but a row needs"),
    ] {
        let errors = read(table.as_bytes()).unwrap_err();
        assert!(errors.contains(expected), "{table}{errors}");
    }
}

#[test]
fn number_of_title_rows_is_limited() {
    let table = |titles: usize| "Author,ann\n".repeat(titles) + "clients,fra\nDE,18\n";
    assert!(read(table(super::read::TITLE_ROWS_MAX).as_bytes()).is_ok());
    assert!(read(table(super::read::TITLE_ROWS_MAX + 1).as_bytes()).is_err());
}

#[test]
fn every_order_of_columns_gives_the_same_table() {
    let rows = [
        ["Row", "Client network", "Data center", "Median RTT", "Comment"],
        ["1", "DE", "fra", "18", "x"],
        ["2", "3320", "iad", "96", ""],
    ];
    let clean = read(b"DE,fra,18\nAS3320,iad,96\n").unwrap();
    for number in 0..120 {
        let (mut left, mut rest) = (vec![0, 1, 2, 3, 4], number);
        let mut order = Vec::new();
        while !left.is_empty() {
            let count = left.len();
            order.push(left.remove(rest % count));
            rest /= count;
        }
        let line = |row: [&str; 5]| Vec::from_iter(order.iter().map(|at| row[*at])).join(";");
        let table = format!("Title, with a comma\n{}\n", rows.map(line).join("\n"));
        let found = read(table.as_bytes()).unwrap_or_else(|errors| panic!("{table}{errors}"));
        assert_eq!(found, clean, "{table}");
    }
}

#[test]
fn utf_16_without_a_mark_is_refused_with_advice() {
    let table: Vec<u8> = "DE,fra,12\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let error = read(&table).unwrap_err();
    assert!(error.contains("save the file as UTF-8"), "{error}");
}

#[test]
fn table_errors_report_their_line() {
    for (row, expected) in [
        (
            "DE,fra,fast",
            "rtt.csv:9: policies[p].filters[latency].table: \"fast\": expected a round trip in ms",
        ),
        ("DE,fra,-1", "-1 is not within 0 to 6000 ms"),
        ("DE,fra,900us", "\"900us\": expected a round trip in ms"),
        (
            "Atlantis,fra,3",
            "rtt.csv:9: policies[p].filters[latency].table: \"Atlantis\": expected clients",
        ),
        ("203.0.113.9/24,fra,3", "did you mean 203.0.113.0/24"),
        ("DE,fra,19", "DE has two round trips to fra"),
        ("DE,nrt,19", "there is no region nrt"),
        ("DE,,19", "the region is missing"),
        ("DE,19", "the region is missing"),
        (",fra,19", "\"\": expected clients"),
        ("Atlantis,fra,n/a", "\"Atlantis\": expected clients"),
        ("FR,fra,#12!", "\"#12!\": expected a round trip"),
        ("DE,total,19", "there is no region total"),
        ("DE,AVG,19", "there is no region avg"),
        ("\r\n# a comment\r\nFR,fra,1O", "rtt.csv:11: "),
    ] {
        let errors = read(format!("{TABLE}{row}\n").as_bytes()).unwrap_err();
        assert!(errors.contains(expected), "{row}: {errors}");
    }
    assert!(read(b"clients,region,ms\n").unwrap_err().contains("has no rows"));
    assert!(read(b"clients,New York\nDE,90\n").unwrap_err().contains("column \"New York\": "));
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 64,
        rng_seed: proptest::test_runner::RngSeed::Fixed(13),
        ..ProptestConfig::default()
    })]

    #[test]
    fn titles_and_delimiters_do_not_change_a_table(
        titles in prop::collection::vec("Title[a-z ,;|0-9]{0,12}[a-z]", 0..4),
        delimiter in prop::sample::select(vec![",", ";", "\t"]),
        is_wide in any::<bool>(),
        (near, far) in (0..400_u16, 0..400_u16),
    ) {
        let long = format!("clients,region,ms\nDE,fra,{near}\nDE,iad,{far}\n");
        let table = if is_wide { format!("clients,fra,iad\nDE,{near},{far}\n") } else { long.clone() };
        let text = format!("{}\n{}", titles.join("\n"), table.replace(',', delimiter));
        prop_assert_eq!(read(text.as_bytes()), read(long.as_bytes()), "{}", text);
    }
}

#[test]
fn thousands_separator_is_recognized_by_the_other_cells() {
    for (others, cell, tenths, has_note) in [
        (["12.5", "95"], "1,150", 11_500, true),
        (["12,5", "95,5"], "1.150", 11_500, true),
        (["12,345", "95,125"], "1.150", 11_500, true),
        (["12,5", "95"], "1.150", 12, true),
        (["18.702", "12,5"], "12.345", 123, true),
        (["12", "95"], "12.345", 123, true),
        (["12.5", "95"], "12.345", 123, false),
        (["12", "95"], "1,150 ms", 11_500, true),
        (["12.345", "95.125"], "1,150", 11_500, true),
        (["12,5", "95"], "1,150", 12, false),
        (["12.345", "95.125"], "1.150", 12, false),
        (["2.345", "5.125"], "1.150", 12, false),
        (["12.5", "95"], "12,000", 60_000, true),
        (["12.5", "95,5"], "1,150", 12, true),
        (["12", "95"], "1 150", 11_500, false),
        (["12", "95"], "0,150", 2, false),
        (["12.5", "95"], "1,150.5", 11_505, false),
        (["12,5", "95"], "1.150,5", 11_505, false),
        (["12", "95"], "1'150", 11_500, false),
    ] {
        let [first, second] = others;
        let table = |cell: &str| {
            format!("clients;region;ms\nDE;fra;{first}\nDE;iad;{second}\nAU;fra;{cell}\n")
        };
        let (config, notes) = read_with_notes(table(cell).as_bytes()).unwrap();
        // The reference cell has the separator of the first cell, so that it changes no other reading.
        let separator = if first.contains(',') { ',' } else { '.' };
        let reference = format!("{}{separator}{}", tenths / 10, tenths % 10);
        let plain = read(table(&reference).as_bytes()).unwrap();
        assert_eq!(config, plain, "{cell} beside {others:?}");
        assert_eq!(notes.iter().any(|it| it.contains("rtt.csv:")), has_note, "{cell}: {notes:?}");
    }
}

#[test]
fn unquoted_comma_in_the_last_column_belongs_to_the_rtt() {
    let table =
        |rtt: &str| read(format!("clients,region,ms\nDE,fra,12.5\nAU,fra,{rtt}\n").as_bytes());
    assert_eq!(table("1,150").unwrap(), table("1150").unwrap());
}
