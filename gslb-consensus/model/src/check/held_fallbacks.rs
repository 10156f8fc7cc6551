//! Finds pools where the mass-failure brake can keep clients from getting the fallback.

use crate::config::Config;
use crate::error::Fault;

/// Returns a warning for each pool where the mass-failure brake can keep clients from getting the fallback when all
/// regions fail at once. The warning lists the kinds of failure for which that happens.
pub(super) fn warnings(config: &Config) -> Vec<Fault> {
    let message = "if every region fails at once, clients get the fallback after refused or reset connections, \
                   timeouts and HTTP 5xx replies. After other failures, such as HTTP 403 or a bad certificate, the \
                   brake holds until gslbctl unfreeze, unless the pool has brake = \"off\"";
    let pools = config.pools_with_brake_and_fallback().into_iter();
    pools.map(|pool| Fault::new(format!("pools[{pool}]"), message)).collect()
}

#[cfg(test)]
mod tests {
    use crate::document;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn warns_when_brake_can_withhold_fallback() {
        let warning_count = |all_down: &str, brake: &str, second: &str| {
            let mut file = TrafficFile::default();
            file.region("fra");
            file.region("iad");
            file.monitor("m", "icmp");
            file.pool("web").monitor("m").string("brake", brake);
            file.endpoint("w1", "fra").address("192.0.2.1");
            file.endpoint("w2", second).address("192.0.2.2");
            file.policy("sorry").value("all_down", all_down);
            file.zone("x.example")
                .records("@ 60 SOA ns1 h 1 60 60 60 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n");
            file.name("www.x.example", "web").policy("sorry");
            let read = document::read_new(&file.finish(), None, &|_| Err(String::new()));
            let notes = read.unwrap_or_else(|errors| panic!("{errors}")).warnings;
            notes.iter().filter(|note| note.message.contains("gslbctl unfreeze")).count()
        };
        let fallback = "\"fallback\"\nfallback = [\"192.0.2.9\"]";
        assert_eq!(warning_count(fallback, "50%", "iad"), 1);
        assert_eq!(warning_count(fallback, "off", "iad"), 0);
        assert_eq!(warning_count(fallback, "50%", "fra"), 0, "one region has no brake");
        assert_eq!(warning_count("\"last_good\"", "50%", "iad"), 0);
    }
}
