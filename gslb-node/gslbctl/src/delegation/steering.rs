//! Checks that the queries for a zone reach this cluster, and not other servers that have a copy of the zone.

use super::evidence::Evidence;
use super::findings::Check;
use super::judge::list;
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// The name of the check. Its finding is repeated in the verdict.
pub(crate) const STEERING_CHECK: &str = "steering";

/// Reports which of the name servers that have the zone are nodes. `check_servers` reports those without the zone.
pub(super) fn check_steering(evidence: &Evidence, mut check: Check<'_>) {
    let Some(identified) = &evidence.identified else { return };
    let answering: Vec<&SocketAddr> = evidence
        .servers
        .iter()
        .filter_map(|(server, view)| view.serial.is_some().then_some(server))
        .collect();
    let is_delegated = |server: &SocketAddr| evidence.delegated.contains(&server.ip());
    if !answering.iter().copied().any(is_delegated) {
        return;
    }

    let others = list(answering.iter().filter(|server| !identified.contains_key(**server)));
    if others.is_empty() {
        let nodes: BTreeSet<&String> = identified.values().collect();
        check.ok(format!("queries reach this cluster, at {}", list(nodes)));
        return;
    }

    let reach = if identified.keys().any(is_delegated) {
        format!("some queries go to other servers ({others})")
    } else {
        format!("queries go to other servers ({others}) instead of this cluster")
    };
    if evidence.has_secondary {
        check.ok(format!("{reach}, and the zone has a secondary"));
    } else {
        check.warn(
            format!("{reach}, so the cluster does not steer their clients"),
            "drains and failovers do not move those clients: name only the nodes in the NS records, at the parent and \
             in the zone",
        );
    }
}

/// Returns whether a server that has the zone is neither a node nor possibly a secondary.
pub(super) fn has_foreign_servers(evidence: &Evidence) -> bool {
    let Some(nodes) = evidence.identified.as_ref().filter(|_| !evidence.has_secondary) else {
        return false;
    };
    evidence
        .servers
        .iter()
        .any(|(server, view)| view.serial.is_some() && !nodes.contains_key(server))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::delegation::evidence::ChildView;
    use crate::delegation::findings::{Findings, Level};

    const NODE: &str = "192.0.2.1:53";
    const OTHER: &str = "192.0.2.2:53";

    /// Returns the evidence for a zone that has `servers`, of which the parent names `delegated`.
    fn evidence(servers: &[&str], delegated: &[&str]) -> Evidence {
        let address = |text: &str| text.parse::<SocketAddr>().unwrap();
        let view = ChildView { serial: Some(7), ns: BTreeSet::new(), signature: None, error: None };
        let nodes = servers.iter().filter(|server| **server == NODE);
        Evidence {
            servers: servers.iter().map(|server| (address(server), view.clone())).collect(),
            delegated: delegated.iter().map(|server| address(server).ip()).collect(),
            identified: Some(nodes.map(|server| (address(server), "n1".to_owned())).collect()),
            ..Evidence::default()
        }
    }

    fn finding(evidence: &Evidence) -> Option<(Level, String)> {
        let mut findings = Findings::default();
        check_steering(evidence, findings.check(STEERING_CHECK));
        findings.0.pop().map(|finding| (finding.level, finding.found))
    }

    #[test]
    fn other_servers_are_a_warning_unless_the_zone_has_a_secondary() {
        let some = "some queries go to other servers (192.0.2.2:53)";
        let all = "queries go to other servers (192.0.2.2:53) instead of this cluster";
        for (evidence, reach) in [
            (evidence(&[OTHER], &[OTHER]), all),
            (evidence(&[NODE, OTHER], &[OTHER]), all),
            (evidence(&[NODE, OTHER], &[NODE, OTHER]), some),
            (evidence(&[NODE, OTHER], &[NODE]), some),
        ] {
            let warning = format!("{reach}, so the cluster does not steer their clients");
            assert_eq!(finding(&evidence), Some((Level::Warn, warning)));

            assert!(has_foreign_servers(&evidence));

            let with_secondary = Evidence { has_secondary: true, ..evidence };
            assert!(!has_foreign_servers(&with_secondary));
            let expected = format!("{reach}, and the zone has a secondary");
            assert_eq!(finding(&with_secondary), Some((Level::Ok, expected)));
        }
    }

    #[test]
    fn queries_reach_only_nodes_that_the_parent_names() {
        let expected = "queries reach this cluster, at n1".to_owned();
        assert_eq!(finding(&evidence(&[NODE], &[NODE])), Some((Level::Ok, expected)));
        assert_eq!(finding(&evidence(&[NODE], &[OTHER])), None);
    }
}
