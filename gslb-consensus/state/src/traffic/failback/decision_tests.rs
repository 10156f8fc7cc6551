//! The choice of the active site, as a table from facts to decisions.

use super::decision::{Choice, Order, Sites};
use super::tiers_of;
use gslb_model::{RegionId, document};

/// Each row has the sites `a`, `b` and `c` in their failover order, and then the active and the waiting sites that
/// result. A site is `up`, or has some of these facts:
///
/// | word | fact |
/// |---|---|
/// | `failed` | The site has failed. |
/// | `drained` | It cannot take over, but has not failed. |
/// | `off` | Its runtime weight is 0. |
/// | `partial` | A linked pool lacks it, and that pool's active site is still up. |
/// | `unseen` | No node has reached it yet. |
/// | `waits` | It awaits failback. |
/// | `chosen` | A switchover or an earlier failover has chosen it. |
type Row = ([&'static str; 3], &'static str, &'static str);

const ORDINARY: &[Row] = &[
    (["up", "up", "up"], "a", ""),
    (["failed", "up", "up"], "b", "a"),
    (["failed", "failed", "up"], "c", "a b"),
    // A standby that fails has not failed over.
    (["up", "failed", "up"], "a", ""),
    // A drain ends by itself, so the site stays active.
    (["drained", "up", "up"], "a", ""),
    // A recovered site waits.
    (["waits", "up", "up"], "b", "a"),
    (["waits", "failed", "up"], "c", "a b"),
    // Clients return to a waiting site only as a last resort.
    (["waits", "failed", "failed"], "a", ""),
    (["waits", "drained", "drained"], "b", "a"),
    // Without a working site, nothing changes.
    (["failed", "failed", "failed"], "a", ""),
    (["failed", "drained", "drained"], "a", ""),
    // A site that was passed over waits too.
    (["failed", "drained", "up"], "c", "a b"),
    (["failed", "off", "up"], "c", "a b"),
    (["failed", "off", "failed"], "b", "a"),
    // All linked pools must be able to follow.
    (["failed", "partial", "up"], "c", "a b"),
    // A switchover precedes the order.
    (["up", "up", "chosen"], "c", ""),
    (["up", "up", "chosen failed"], "a", "c"),
    (["failed unseen", "up", "up"], "b", "a"),
];

const SINGLE_SITE: &[Row] = &[
    (["up", "up", "up"], "a", ""),
    (["failed", "up", "up"], "b", "a"),
    // A standby that is skipped stays a standby.
    (["failed", "drained", "up"], "c", "a"),
    (["failed", "off", "up"], "c", "a"),
    (["failed", "off", "failed"], "b", "a"),
    // A site with stale data never takes over.
    (["waits", "chosen failed", "failed"], "b", "a"),
    (["waits", "chosen failed", "up"], "c", "a b"),
    // A readmitted site is a standby.
    (["up", "chosen", "up"], "b", ""),
    (["up", "chosen failed", "up"], "a", "b"),
    // The site may still serve clients behind a broken link.
    (["failed unseen", "up", "up"], "a", ""),
    // One site must answer.
    (["waits", "waits", "waits"], "a", "b c"),
];

struct Facts {
    words: [&'static str; 3],
    is_single_site: bool,
}

impl Facts {
    fn has(&self, region: &RegionId, word: &str) -> bool {
        let position = "abc".find(region.as_str()).unwrap();
        self.words[position].contains(word)
    }
}

impl Sites for Facts {
    fn is_single_site(&self) -> bool {
        self.is_single_site
    }

    fn has_failed(&self, region: &RegionId) -> bool {
        self.has(region, "failed")
    }

    fn still_serves(&self, region: &RegionId) -> bool {
        !self.has_failed(region)
    }

    fn can_take_over(&self, region: &RegionId) -> bool {
        !self.has_failed(region) && !self.has(region, "drained")
    }

    fn is_turned_off(&self, region: &RegionId) -> bool {
        self.has(region, "off")
    }

    fn is_unseen(&self, region: &RegionId) -> bool {
        self.has(region, "unseen")
    }

    fn would_split_clients(&self, _: &[&RegionId], to: &RegionId) -> bool {
        self.has(to, "partial")
    }
}

/// Returns the active and the waiting sites.
fn decide(facts: &Facts) -> (String, String) {
    let file = r#"
        regions = [{ id = "a" }, { id = "b" }, { id = "c" }]
        policies = [{ id = "p", filters = [{ kind = "failover", order = ["a", "b", "c"], resume = "manual" }] }]
    "#;
    let config = document::read(file, None, &|_| Err(String::new())).unwrap();
    let failover = config.policies["p"].failover().unwrap();
    let orders = [Order { failover, tiers: tiers_of(&config.regions.keys().collect(), failover) }];

    let with = |word| config.regions.keys().filter(move |region| facts.has(region, word));
    let stored = Choice {
        chosen: with("chosen").next(),
        waiting: with("waits").map(|region| (region, 1)).collect(),
    };
    let active = stored.active_regions(facts, &orders);
    let next = stored.normalized(facts, &orders, &active).after_failovers(facts, &orders, 2);

    let active =
        Vec::from_iter(next.active_regions(facts, &orders).into_iter().map(RegionId::as_str));
    let waiting = Vec::from_iter(next.waiting.keys().map(|region| region.as_str()));
    (active.join(" "), waiting.join(" "))
}

#[test]
fn active_site_follows_the_table() {
    for (rows, is_single_site) in [(ORDINARY, false), (SINGLE_SITE, true)] {
        for &(words, active, waiting) in rows {
            let expected = (active.to_owned(), waiting.to_owned());
            let facts = Facts { words, is_single_site };
            assert_eq!(decide(&facts), expected, "{words:?}, single site: {is_single_site}");
        }
    }
}
