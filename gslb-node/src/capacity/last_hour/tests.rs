use super::routes::merged;
use super::*;
use crate::control::live::test_node::TestNode;

const NOW: u64 = 30_000_000;

fn key<K: std::str::FromStr<Err: std::fmt::Debug>>(subject: &str, region: &str) -> (K, RegionId) {
    (subject.parse().unwrap(), region.parse().unwrap())
}

fn passed(ms: u32, slow_above_ms: Option<u16>) -> ProbeDigest {
    ProbeDigest { rtt_us: ms * 1_000, slow_above_ms, failed: false }
}

fn read(hour: &LastHour, names: &[&str], pools: &[&str]) -> LastHourReply {
    let names = Vec::from_iter(names.iter().map(|name| name.parse().unwrap()));
    let pools = Vec::from_iter(pools.iter().map(|pool| pool.parse().unwrap()));
    hour.read(&names.iter().collect(), &pools.iter().collect())
}

#[test]
fn names_add_up_and_expire_after_an_hour() {
    let mut hour = LastHour::default();
    hour.advance(NOW);
    hour.set_queries(vec![(key("a.example", "iad"), 9.0)]);
    let names = [("a.example", 1.0), ("b.example", 2.0), ("c.example", 4.0)];
    hour.set_queries(names.map(|(name, rate)| (key(name, "fra"), rate)).into());
    hour.advance(NOW + 2);
    hour.set_queries(vec![(key("a.example", "fra"), 8.0)]);
    let reply = read(&hour, &["a.example", "b.example"], &[]);
    assert_eq!((reply.from_s, reply.regions.len()), ((NOW - 57) * 60, 1));
    assert_eq!(reply.recorded[56..], [false, true, false, true]);
    assert_eq!(reply.regions["fra"].queries[56..], [0.0, 3.0, 0.0, 8.0]);
    hour.advance(NOW + 59);
    assert_eq!(read(&hour, &["b.example"], &[]).regions["fra"].queries[0], 2.0);
    hour.advance(NOW + 60);
    assert_eq!(hour.queries.len(), 1);
    hour.advance(NOW - 600);
    assert_eq!((hour.queries.len(), hour.minute), (0, NOW - 600));
}

#[test]
fn probe_closest_to_its_limit_stands_for_the_region() {
    let failed = ProbeDigest { rtt_us: 0, slow_above_ms: Some(9), failed: true };
    let (near, far, free) = (passed(90, Some(100)), passed(900, Some(2_000)), passed(5_000, None));
    for (probes, expected) in [
        (vec![far, near, free], near),
        (vec![free, passed(7, None)], free),
        (vec![free, failed], ProbeDigest { failed: true, ..free }),
        (vec![failed], failed),
    ] {
        let mut hour = LastHour::default();
        hour.add_probes(key("other", "fra"), passed(500, Some(1)));
        for (probe, pool) in probes.iter().zip(["blue", "green", "blue"]) {
            hour.add_probes(key(pool, "fra"), *probe);
        }
        let reply = read(&hour, &[], &["blue", "green"]);
        assert_eq!(reply.regions["fra"].probes[58..], [None, Some(expected)]);
    }
    assert!(!passed(100, Some(100)).is_slow() && passed(101, Some(100)).is_slow());
}

#[test]
fn quietest_name_beyond_the_limit_is_dropped() {
    let rate = |number: usize| (key(&format!("n{number}.example"), "fra"), 1.0 + number as f32);
    let mut hour = LastHour::default();
    hour.set_queries((1..=SERIES_MAX).map(rate).collect());
    assert!(read(&hour, &[], &[]).complete);
    hour.advance(NOW);
    hour.set_queries((0..=SERIES_MAX).map(rate).collect());
    let reply = read(&hour, &["n0.example"], &[]);
    assert!(!reply.complete && reply.regions.is_empty());
    assert_eq!(hour.queries.len(), SERIES_MAX);
    assert_eq!(size_of::<Option<ProbeDigest>>(), 12, "the memory limit depends on it");
}

#[test]
fn other_member_fills_gaps_and_adds_its_probes() {
    let member = |minutes: &[u64], rate: f32, ms: u32| {
        let mut hour = LastHour::default();
        for minute in minutes {
            hour.advance(*minute);
            hour.set_queries(vec![(key("a.example", "fra"), rate)]);
            hour.add_probes(key("web", "fra"), passed(ms, None));
        }
        read(&hour, &["a.example"], &["web"])
    };
    let times = |hour: &RegionHour| {
        Vec::from_iter(hour.probes[56..].iter().map(|it| it.map_or(0, |it| it.rtt_us / 1_000)))
    };
    for (theirs, expected) in [
        (&[NOW - 2, NOW - 1][..], [0, 20, 20, 10]),
        (&[NOW - 2, NOW - 1, NOW, NOW + 1], [0, 20, 20, 20]),
    ] {
        let reply = merged(member(&[NOW - 1, NOW], 1.0, 10), member(theirs, 2.0, 20));
        assert_eq!(reply.recorded[56..], [false, true, true, true]);
        assert_eq!(reply.regions["fra"].queries[56..], [0.0, 2.0, 1.0, 1.0]);
        assert_eq!(times(&reply.regions["fra"]), expected);
    }
}

mod live {
    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn request_takes_at_most_one_existing_name_or_app() {
        let node = TestNode::with_traffic().await;
        for (query, expected) in [
            ("name=www.g.example", 200),
            ("name=typo.g.example", 404),
            ("app=typo", 404),
            ("", 200),
            ("name=www.g.example&app=typo", 400),
        ] {
            let (status, reply) = node.request("GET", &format!("/v1/last-hour?{query}"), "").await;
            assert_eq!(status, expected, "{query}: {reply}");
        }
    }
}
