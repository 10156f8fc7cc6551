//! Tests GeoIP steering against the source data of the test database.

use crate::traffic::{self, REGIONS, Region, steers_to};
use gslb_test_geoip::{Database, LONDON, corrupt_files};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::{tree, wait};
use std::net::IpAddr;
use std::path::Path;

/// One row of the CSV file from which the test GeoIP database was built.
struct Row {
    city: String,
    country: String,
    coordinates: Option<(f64, f64)>,
    radius_km: f64,
    /// The second byte of the location's prefixes, 10.N.0.0/16 and 127.N.0.0/16.
    number: u8,
}

fn rows() -> Vec<Row> {
    let mut reader = csv::Reader::from_path(tree::data("place/lab/lab-locations.csv")).unwrap();
    let headers = reader.headers().unwrap().clone();
    let column_index = |name: &str| headers.iter().position(|h| h == name).unwrap();
    let columns = ["city", "country", "lat", "lon", "accuracy_radius_km", "n"].map(column_index);
    let mut rows = Vec::new();
    for record in reader.records() {
        let record = record.unwrap();
        let [city, country, lat, lon, radius, number] = columns.map(|c| record[c].to_owned());
        let point = lat.parse().ok().zip(lon.parse().ok());
        let radius_km = radius.parse().unwrap_or(0.0);
        rows.push(Row {
            city,
            country,
            coordinates: point,
            radius_km,
            number: number.parse().unwrap(),
        });
    }
    assert!(rows.len() > 36);
    rows
}

fn distance_km((lat_a, lon_a): (f64, f64), (lat_b, lon_b): (f64, f64)) -> f64 {
    let [a, b, c, d] = [lat_a, lon_a, lat_b, lon_b].map(f64::to_radians);
    let half = |x: f64, y: f64| ((x - y) / 2.0).sin().powi(2);
    2.0 * 6371.0 * (half(a, c) + a.cos() * c.cos() * half(b, d)).sqrt().asin()
}

/// Returns the regions that a client at this location may be routed to. These are the nearest region, and all regions
/// that tie with it within the location's accuracy radius.
fn nearest(row: &Row) -> Vec<&'static Region> {
    // With an accuracy radius above 500 km, the location is too vague, and all regions tie.
    let Some(coordinates) = row.coordinates.filter(|_| row.radius_km <= 500.0) else {
        return REGIONS.iter().collect();
    };
    let distance = |region: &Region| distance_km(coordinates, region.at);
    let least = REGIONS.iter().map(distance).fold(f64::INFINITY, f64::min);
    REGIONS.iter().filter(|r| distance(r) - least < row.radius_km + 2.0).collect()
}

/// Returns the second bytes of the test prefixes that have a single nearest region, so that their answers involve no
/// random draw.
pub(crate) fn numbers_with_one_region() -> Vec<u8> {
    rows().iter().filter(|row| nearest(row).len() == 1).map(|row| row.number).collect()
}

#[test]
fn clients_are_steered_by_current_geoip_data() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("places.mmdb");
    std::fs::copy(tree::data("place/lab/lab-city.mmdb"), &file).unwrap();
    let cluster =
        Cluster::form(&Setup { nodes: 1, geoip_files: vec![file.clone()], ..Setup::default() });
    cluster.apply(&traffic::file(&[]));
    nearest_region_is_chosen_by_ecs_and_source(&cluster);
    explain_shows_geoip_location(&cluster);
    ecs_scope_covers_only_clients_with_same_answer(&cluster);
    geoip_file_reloads_and_corrupt_file_is_refused(&cluster, &file);
}

fn nearest_region_is_chosen_by_ecs_and_source(cluster: &Cluster) {
    let server = cluster.nodes[0].dns();
    for row in rows() {
        let allowed: Vec<String> = nearest(&row).iter().map(|r| r.v4()).collect();
        let near = Query::new("near.shop.example.", "A");
        let by_subnet = near.clone().subnet(&format!("10.{}.7.0/24", row.number)).ask(server);
        assert!(allowed.contains(&by_subnet.data()[0]), "{}: {by_subnet:?}", row.city);
        let source: IpAddr = format!("127.{}.0.9", row.number).parse().unwrap();
        let by_source = near.source(source).ask(server);
        assert!(allowed.contains(&by_source.data()[0]), "{}: {by_source:?}", row.city);
        assert_eq!(by_source.subnet, None);
    }
}

fn explain_shows_geoip_location(cluster: &Cluster) {
    for row in rows().iter().filter(|r| !r.city.is_empty()).step_by(5) {
        let line = format!("explain near.shop.example. --client 10.{}.0.1", row.number);
        let explanation = cluster.operator.json(&line).to_string();
        assert!(explanation.contains(&row.city), "{} in {explanation}", row.city);
        assert!(
            explanation.contains(&format!("\"{}\"", row.country)),
            "{} in {explanation}",
            row.country
        );
    }
}

fn ecs_scope_covers_only_clients_with_same_answer(cluster: &Cluster) {
    let server = cluster.nodes[0].dns();
    let ask = |address: &str| {
        Query::new("near.shop.example.", "A").subnet(&format!("{address}/24")).ask(server)
    };
    for row in rows().iter().filter(|r| nearest(r).len() == 1).step_by(3) {
        let answer = ask(&format!("10.{}.128.0", row.number));
        let ecs = answer.subnet.clone().unwrap();
        let scope: u32 = ecs.rsplit('/').next().unwrap().parse().unwrap();
        assert!((1..=24).contains(&scope), "{ecs}");
        let first = u32::from_be_bytes([10, row.number, 128, 0]) & (u32::MAX << (32 - scope));
        let size = 1_u32 << (32 - scope);
        for step in 0..8 {
            let other = (first + step * (size / 8)) & 0xFFFF_FF00;
            let other = ask(&std::net::Ipv4Addr::from_bits(other).to_string());
            assert_eq!(
                other.data(),
                answer.data(),
                "{ecs} includes a client with another answer: {other:?}"
            );
            assert_eq!(other.subnet.unwrap().rsplit('/').next(), ecs.rsplit('/').next());
        }
    }
}

/// Atomically replaces `file` with a copy of `by`.
fn replace(file: &Path, by: &Path) {
    let temporary = file.with_extension("new");
    std::fs::copy(by, &temporary).unwrap();
    std::fs::rename(temporary, file).unwrap();
}

fn geoip_file_reloads_and_corrupt_file_is_refused(cluster: &Cluster, file: &Path) {
    let jakarta = Query::new("near.shop.example.", "A").subnet("10.28.7.0/24");
    let server = cluster.nodes[0].dns();
    assert_eq!(jakarta.ask(server).data(), [REGIONS[2].v4()]);
    let edition = || {
        let status = cluster.operator.json("status");
        status["nodes"][0]["report"]["places"]["id"].as_str().unwrap().to_owned()
    };
    let first = edition();

    for (name, bytes) in corrupt_files().into_iter().step_by(6) {
        let refusals = || cluster.nodes[0].log().matches("rejected").count();
        let before = refusals();
        replace(file, Path::new(&cluster.write(name, bytes)));
        wait::until_true("the node to refuse a corrupt file", || refusals() > before);
        assert_eq!(jakarta.ask(server).data(), [REGIONS[2].v4()], "{name}");
        assert_eq!(edition(), first);
    }

    // Switch to a database that has no record for the test networks. Their clients have no location, and all regions
    // tie.
    replace(file, &Database::City.write_to(cluster.directory()));
    wait::until_true("the node to use the new data", || edition() != first);
    // The new database locates the whole subnet in London, so Frankfurt is the only nearest region.
    let london = Query::new("near.shop.example.", "A").subnet(LONDON);
    cluster.wait_for_answer(&[0], &london, steers_to(0));
    replace(file, &tree::data("place/lab/lab-city.mmdb"));
    wait::until_true("the node to use the old data again", || edition() == first);
    cluster.wait_for_answer(&[0], &jakarta, steers_to(2));
}

#[test]
fn rollout_activates_everywhere_and_rolls_back() {
    // Each node starts with the built-in table, which has no location for the test networks.
    let mut cluster = Cluster::form(&Setup { geoip_files: Vec::new(), ..Setup::default() });
    cluster.apply(&traffic::file(&[]));
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str, from: &str| {
        let file = dir.path().join(name);
        std::fs::copy(tree::data(from), &file).unwrap();
        file.display().to_string()
    };
    let lab = file("lab (1).mmdb", "place/lab/lab-city.mmdb");
    let other = Database::City.write_to(dir.path()).display().to_string();
    let not_a_database = file("places.csv", "place/lab/lab-locations.csv");
    let refused = cluster.operator.attempt("geo rollout", &[&not_a_database]);
    assert!(refused.err.contains("is not a valid MaxMind DB file"), "{refused:?}");

    cluster.operator.run("geo rollout --wait", &[&lab]);
    let jakarta = Query::new("near.shop.example.", "A").subnet("10.28.7.0/24");
    cluster.wait_for_answer(&[0, 1, 2], &jakarta, steers_to(2));
    let status = cluster.operator.run("geo status", &[]).out;
    assert!(status.contains("all nodes use lab__1_.mmdb, by"), "{status}");

    // A node that was down during the rollout loads the files before it answers again.
    cluster.nodes[2].kill();
    cluster.operator.run("geo rollout --wait --reason test", &[&other, &lab]);
    let status = cluster.operator.run("geo status", &[]).out;
    let warning = format!("unreachable, may use other data: {}", cluster.nodes[2].name);
    assert!(status.contains(&warning) && !status.contains("all nodes use"), "{status}");
    let editions = |cluster: &Cluster| -> Vec<String> {
        let status = cluster.operator.json("geo status");
        let ids = status["nodes"].as_array().unwrap().iter().map(|node| node["id"].to_string());
        ids.collect()
    };
    assert_eq!(editions(&cluster).len(), 2, "an unreachable node must not be listed in `nodes`");
    let london = Query::new("near.shop.example.", "A").subnet(LONDON);
    cluster.wait_for_answer(&[0, 1], &london, steers_to(0));
    cluster.nodes[2].start();
    let first = london.until(cluster.nodes[2].dns(), |_| true);
    assert_eq!(first.data(), [REGIONS[0].v4()]);
    wait::until_true("all nodes to report the same data", || {
        let ids = editions(&cluster);
        ids.len() == 3 && ids.iter().all(|id| *id == ids[0])
    });

    let with_both = editions(&cluster)[0].clone();
    cluster.operator.run("geo rollback --reason test --wait", &[]);
    cluster.wait_for_answer(&[0, 1, 2], &jakarta, steers_to(2));
    assert_ne!(editions(&cluster)[0], with_both);
    let again = cluster.operator.attempt("geo rollback --reason test", &[]);
    assert!(again.err.contains("there is no rollout to roll back"), "{again:?}");
    let refused = cluster.operator.attempt("geo rollout --node-files", &[]);
    assert!(refused.code == 1 && refused.err.contains("lacks the coordinates"), "{refused:?}");
    cluster.operator.run("geo rollout --node-files --accept lost-answers --wait", &[]);
    let status = cluster.operator.run("geo status", &[]).out;
    assert!(status.contains("the files of their own configuration"), "{status}");
}

#[test]
fn rollout_names_observer_that_keeps_its_own_data() {
    let setup = Setup { nodes: 1, geoip_files: Vec::new(), ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    let own_files = [tree::data("place/lab/lab-asn.mmdb")];
    let _observer = cluster.add_observer("o1", &setup, &[cluster.nodes[0].raft()], &own_files);
    let status = || cluster.operator.run("geo status", &[]).out;
    wait::until_matches("the observer's report", status, |status| !status.contains("unreachable"));
    let city = tree::data("place/lab/lab-city.mmdb").display().to_string();
    let rollout = cluster.operator.run("geo rollout --wait", &[&city]).out;
    for output in [rollout, status()] {
        assert!(output.contains("other GeoIP data is in use on o1"), "{output}");
        assert!(!output.contains("all nodes use"), "{output}");
    }
}
