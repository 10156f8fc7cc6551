use super::*;
use crate::Config;
use crate::document::{read_new, write};
use geo::{Place, Point};

const REGIONS: &str = "[[regions]]\nid = \"fra\"\nlocation = { lat = 50.11, lon = 8.68 }\n\
                       [[regions]]\nid = \"iad\"\nlocation = { lat = 39.04, lon = -77.49 }\n\
                       [[regions]]\nid = \"sin\"\nlocation = { lat = 1.35, lon = 103.82 }\n";

fn read(table: &[u8]) -> Result<Config, String> {
    let text = format!(
        "{REGIONS}[[policies]]\nid = \"p\"\nfilters = [{{ kind = \"latency\", file = \"rtt.csv\" }}]\n"
    );
    let read = read_new(&text, None, &|_| Ok(table.to_vec()));
    read.map(|document| document.config).map_err(|errors| errors.to_string())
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
    ] {
        let errors = read(format!("{TABLE}{row}\n").as_bytes()).unwrap_err();
        assert!(errors.contains(expected), "{row}: {errors}");
    }
    assert!(read(b"clients,region,ms\n").unwrap_err().contains("has no rows"));
    assert!(read(b"clients,New York\nDE,90\n").unwrap_err().contains("column \"New York\": "));
}
