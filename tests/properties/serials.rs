//! Checks that an SOA serial changes only when its zone changes, and only increases (RFC 1982).

use gslb_test_model::states::{Fixture, traffic_file};

fn serial(fixture: &Fixture) -> u32 {
    *fixture.state.serials.get::<gslb_model::DnsName>(&"example.org.".parse().unwrap()).unwrap()
}

fn with_serial(serial: u32, address: &str) -> String {
    traffic_file().replace("host 10 ", &format!("host {serial} ")).replace("192.0.2.53", address)
}

#[test]
fn serial_is_file_serial_or_incremented() {
    let half = 1_u32 << 31;
    for (old, file, expected) in [
        (10, 11, 11),
        (10, 500, 500),
        (10, 10, 11),
        (10, 9, 11),
        (u32::MAX, 5, 5),
        (u32::MAX, u32::MAX, 0),
        (10, 10_u32.wrapping_add(half), 10_u32.wrapping_add(half)),
        (10, 12_u32.wrapping_add(half), 11),
    ] {
        let mut fixture = Fixture::new(0);
        fixture.put_config(&with_serial(old, "192.0.2.1"));
        let first = serial(&fixture);
        // Set the serial to `old` directly in the state. Applying a file would not work for every value, because
        // serials never go back and the initial file has serial 10.
        fixture.state.serials =
            std::sync::Arc::new([("example.org.".parse().unwrap(), old)].into_iter().collect());
        assert!(first == old || first == 11);
        fixture.put_config(&with_serial(file, "192.0.2.2"));
        assert_eq!(serial(&fixture), expected, "{old} then a file with {file}");
    }
}

#[test]
fn serial_changes_only_with_the_zone() {
    let mut fixture = Fixture::new(0);
    fixture.put_config(&traffic_file());
    assert_eq!(serial(&fixture), 10);
    fixture.put_config(&traffic_file().replace("weight = 50", "weight = 51"));
    assert_eq!(serial(&fixture), 10, "a weight change does not change the zone");
    fixture.put_config(&traffic_file().replace("www.example.org.", "web.example.org."));
    assert_eq!(serial(&fixture), 11, "renaming a steered name changes the zone");
}
