//! Evaluates a delegation from the collected answers. This module does no I/O.

use super::ds::check_ds;
use super::evidence::Evidence;
use super::findings::{Check, Finding, Findings, Level, Obstacle};
use super::signatures;
use super::steering::{STEERING_CHECK, check_steering, has_foreign_servers};
use gslb_dns_client::parent::{ParentDs, ParentView};
use gslb_dns_client::{QueryError, QueryErrorKind};
use gslb_model::DnsName;
use hickory_proto::rr::Name;
use std::collections::{BTreeMap, BTreeSet};

const NO_PARENT: &str = "no server of the parent answered";

/// Returns the findings about a delegation, ordered like the steps of a resolver: first the parent zone, then the
/// zone's own servers.
pub(super) fn evaluate(zone: &Name, evidence: &Evidence) -> Vec<Finding> {
    let mut findings = Findings::default();
    let views = check_parents(zone, evidence, &mut findings);
    if let Some(view) = views.first() {
        check_name_servers(evidence, view, findings.check("ns"));
        check_glue(zone, evidence, view, findings.check("glue"));
    }
    if let Ok(apex) = zone.to_ascii().parse::<DnsName>() {
        for rrset in ParentDs::new(views).rrsets {
            check_ds(&apex, evidence, &rrset, findings.check("ds"));
        }
    }
    check_servers(evidence, &mut findings);
    check_steering(evidence, findings.check(STEERING_CHECK));
    check_serials(evidence, findings.check("serial"));
    signatures::check_signatures(evidence, findings.check("signature"));
    findings.0
}

fn check_parents<'e>(
    zone: &Name,
    evidence: &'e Evidence,
    findings: &mut Findings,
) -> Vec<&'e ParentView> {
    let mut views = Vec::new();
    for (server, view) in &evidence.parents {
        match view {
            Ok(view) if view.ns.is_empty() => {
                let records = delegation_records(zone, evidence).join("; ");
                let found = format!("not delegated: {server} does not delegate the zone");
                let advice = format!("add these records to the parent zone: {records}");
                findings.check("parent").fault(found, advice);
            }
            Ok(view) => views.push(view),
            Err(error) => findings.check("parent").failed_query(
                Level::Warn,
                format!("{server} cannot be used: {error}"),
                "try again; if it persists, contact the operator of the parent zone",
                out_of_reach(error),
            ),
        }
    }
    let has_error = findings.0.iter().any(|finding| finding.level == Level::Fault);
    let mut check = findings.check("parent");
    match views.first() {
        None if has_error => {}
        None => {
            check.failed_query(Level::Fault, NO_PARENT.to_owned(), "", Some(Obstacle::OutOfReach))
        }
        Some(first) if views.iter().any(|view| view != first) => check.warn(
            "the parent's servers give different answers",
            "a change may still be spreading between them: try again in a few minutes",
        ),
        Some(first) => {
            let servers = list(evidence.parents.keys());
            check.ok(format!("delegates to {} (according to {servers})", list(&first.ns)));
        }
    }
    views
}

/// Returns the NS and glue records that the parent needs, as lines of a zone file.
fn delegation_records(zone: &Name, evidence: &Evidence) -> Vec<String> {
    let mut records =
        Vec::from_iter(evidence.declared.keys().map(|host| format!("{zone} NS {host}")));
    for (host, addresses) in evidence.declared.iter().filter(|(host, _)| zone.zone_of(host)) {
        let rtype = |address: &std::net::IpAddr| if address.is_ipv4() { "A" } else { "AAAA" };
        records.extend(addresses.iter().map(|it| format!("{host} {} {it}", rtype(it))));
    }
    records
}

fn check_name_servers(evidence: &Evidence, view: &ParentView, mut check: Check<'_>) {
    let declared: BTreeSet<&Name> = evidence.declared.keys().collect();
    let delegated: BTreeSet<&Name> = view.ns.iter().collect();
    let missing = list(declared.difference(&delegated).copied());
    let extra = list(delegated.difference(&declared).copied());
    if missing.is_empty() && extra.is_empty() {
        check.ok("the parent and the zone name the same servers");
    }

    // During a migration, either side may still name the old provider.
    let advise = |usual: String| match has_foreign_servers(evidence) {
        true => {
            "name only the nodes of this cluster, both at the parent and in the zone".to_owned()
        }
        false => usual,
    };
    if !missing.is_empty() {
        let advice = format!("add NS {missing} at the parent, so that those servers get queries");
        check.warn(format!("the parent does not name {missing}"), advise(advice));
    }
    if !extra.is_empty() {
        let advice =
            format!("remove {extra} at the parent, or add the NS records to the zone's apex");
        check.warn(format!("only the parent names {extra}"), advise(advice));
    }
    if view.ns.len() == 1 {
        let advice = "delegate to at least two nodes, so that one can fail";
        check.warn("the parent names only one server", advice);
    }
}

fn check_glue(zone: &Name, evidence: &Evidence, view: &ParentView, mut check: Check<'_>) {
    if view.has_child {
        return check.warn(
            "the server also has the zone itself and answers from it, so its glue is not visible",
            "make sure that the parent zone has the same NS records and addresses",
        );
    }
    let mut is_correct = true;
    for host in view.ns.iter().filter(|host| zone.zone_of(host)) {
        let declared = evidence.declared.get(host).filter(|declared| !declared.is_empty());
        let (found, advice) = match (view.glue.get(host), declared) {
            (None, _) => (
                format!("{host} is inside the zone and has no glue"),
                format!(
                    "add its A and AAAA records at the parent: resolvers cannot find {host} without them"
                ),
            ),
            (Some(given), Some(declared)) if declared != given => (
                format!("{host} is {} at the parent, {} in the zone", list(given), list(declared)),
                "use the same addresses in both".to_owned(),
            ),
            _ => continue,
        };
        is_correct = false;
        check.fault(found, advice);
    }
    if is_correct {
        check.ok("all glue matches the zone");
    }
}

fn check_servers(evidence: &Evidence, findings: &mut Findings) {
    for host in &evidence.unqueried {
        let advice = format!("query it yourself: dig @{host} SOA +norecurse");
        let found = format!("{host} was not queried: its address is unknown");
        findings.check("answer").warn(found, advice);
    }
    let declared: BTreeSet<Name> = evidence.declared.keys().cloned().collect();
    for (server, view) in &evidence.servers {
        let mut check = findings.check("answer");
        match (&view.error, view.serial) {
            _ if evidence.address_servers.contains(server) => {
                let found = format!("{server} answers only address queries, and has no SOA record");
                let advice = "resolvers cannot cache its empty answers: add SOA and NS records if the device allows that";
                check.warn(found, advice);
            }
            (Some(error), _) => check.failed_query(
                Level::Fault,
                format!("{server}: {error}"),
                "is the node running, and is port 53 open to the internet for UDP and TCP?",
                out_of_reach(error),
            ),
            (None, None) => check.fault(
                format!("{server} does not have the zone"),
                "the name server's address must belong to a node: compare gslbctl node list",
            ),
            (None, Some(serial)) => {
                check.ok(format!("{server} answers, serial {serial}"));
                if view.ns != declared {
                    let (has, wanted) = (list(&view.ns), list(&declared));
                    findings.check("ns").warn(
                        format!("{server} has NS {has}, the configuration has {wanted}"),
                        "the server is behind, or is not a node of this cluster",
                    );
                }
            }
        }
    }
}

fn check_serials(evidence: &Evidence, mut check: Check<'_>) {
    let mut serials: BTreeMap<u32, Vec<&str>> = BTreeMap::new();
    let views = evidence
        .nodes
        .iter()
        .flat_map(|(node, views)| views.iter().map(move |entry| (node, entry)));
    for (node, (address, view)) in views {
        match (&view.error, view.serial) {
            (Some(error), _) => check.failed_query(
                Level::Warn,
                format!("node {node} at {address}: {error}"),
                "can this machine reach the node's DNS port?",
                (error.kind != QueryErrorKind::Rcode).then_some(Obstacle::SilentNode),
            ),
            (None, None) => check.fault(
                format!("node {node} at {address} does not have the zone"),
                "see gslbctl status: is the node behind?",
            ),
            (None, Some(serial)) => serials.entry(serial).or_default().push(node),
        }
    }
    if serials.len() == 1 {
        check.ok(format!("every node that answered has serial {}", list(serials.keys())));
    } else if !serials.is_empty() {
        let each =
            |(serial, nodes): (&u32, &Vec<&str>)| format!("{serial} on {}", nodes.join(", "));
        let found = serials.iter().map(each).collect::<Vec<_>>().join("; ");
        check.fault(found, "a node is behind: see gslbctl status");
    }
}

fn out_of_reach(error: &QueryError) -> Option<Obstacle> {
    (error.kind == QueryErrorKind::NoRoute).then_some(Obstacle::OutOfReach)
}

pub(super) fn list<T: ToString>(items: impl IntoIterator<Item = T>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::delegation::evidence::ChildView;
    use crate::delegation::signatures::Signature;
    use gslb_api::{DisablingLine, RolloverLine, RolloverStage, ZoneKeyLine};
    use gslb_dns_client::keys::{Dnskey, Ds};
    use gslb_model::digest::sha256;
    use std::net::{IpAddr, SocketAddr};

    fn name(text: &str) -> Name {
        Name::from_ascii(text).unwrap()
    }

    fn child(serial: Option<u32>) -> ChildView {
        ChildView { serial, ns: [name("ns1.g.example.")].into(), signature: None, error: None }
    }

    fn evidence() -> Evidence {
        let ip: IpAddr = "192.0.2.1".parse().unwrap();
        let server = SocketAddr::new(ip, 53);
        let host = name("ns1.g.example.");
        let view = ParentView {
            ns: [host.clone()].into(),
            glue: [(host.clone(), [ip].into())].into(),
            ..ParentView::default()
        };
        Evidence {
            now_s: 1_000_000,
            parents: [("192.0.2.9:53".to_owned(), Ok(view))].into(),
            declared: [(host, [ip].into())].into(),
            servers: [(server, child(Some(7)))].into(),
            nodes: [("n1".to_owned(), [(server, child(Some(7)))].into())].into(),
            ..Evidence::default()
        }
    }

    fn levels(evidence: &Evidence) -> Vec<(Level, &'static str)> {
        evaluate(&name("g.example."), evidence)
            .iter()
            .filter(|f| f.level != Level::Ok)
            .map(|f| (f.level, f.what))
            .collect()
    }

    fn with_view(change: impl Fn(&mut ParentView)) -> Evidence {
        let mut evidence = evidence();
        evidence.parents.values_mut().flatten().for_each(change);
        evidence
    }

    #[test]
    fn correct_delegation_warns_only_about_single_server() {
        assert_eq!(levels(&evidence()), [(Level::Warn, "ns")]);
    }

    /// Returns the KSK for which the parent should have a DS record.
    fn key() -> ZoneKeyLine {
        ZoneKeyLine {
            kept_tags: Vec::new(),
            kept_signing_tags: Vec::new(),
            tag: 4_711,
            algorithm: String::new(),
            since_ms: 0,
            ds_from_ms: 0,
            ds_allowed: true,
            ds: String::new(),
            dnskey: String::new(),
            names_hidden: false,
            disabling: None,
            zone_key: None,
            rollover: None,
            every_ms: None,
            next_rollover_ms: None,
        }
    }

    /// Returns a DS record whose SHA-256 digest matches no key.
    fn ds_with_tag(tag: u16) -> Ds {
        Ds([&tag.to_be_bytes()[..], &[13, 2], &[0; 32]].concat())
    }

    #[test]
    fn ds_records_are_judged_as_resolvers_judge_them() {
        let dnskey = Dnskey { rdata: vec![1, 1, 3, 13, 7, 7], is_signing: true };
        let tag = dnskey.tag();
        let digest = sha256(&[&b"\x01g\x07example\0"[..], &dnskey.rdata].concat());
        let right = Ds([&tag.to_be_bytes()[..], &[13, 2], &digest].concat());
        let unknown_type = Ds([&tag.to_be_bytes()[..], &[13, 3], &digest].concat());
        for (records, expected) in [
            (vec![right.clone()], Level::Ok),
            (vec![ds_with_tag(1), ds_with_tag(tag), right], Level::Ok),
            (vec![ds_with_tag(tag)], Level::Fault),
            (vec![ds_with_tag(1), unknown_type.clone()], Level::Fault),
            (vec![unknown_type], Level::Warn),
        ] {
            let evidence = Evidence {
                key: Some(ZoneKeyLine { tag, ..key() }),
                dnskeys: vec![dnskey.clone()],
                ..with_view(|view| view.ds.clone_from(&records))
            };
            let findings = evaluate(&name("g.example."), &evidence);
            let finding = findings.iter().find(|finding| finding.what == "ds").unwrap();
            assert_eq!(finding.level, expected, "{finding:?}");
        }
    }

    #[test]
    fn ds_records_of_every_parent_server_are_checked() {
        let mut evidence = evidence();
        let wrong = with_view(|view| view.ds = vec![ds_with_tag(1)]).parents.into_values().next();
        evidence.parents.insert("203.0.113.9:53".to_owned(), wrong.unwrap());
        assert!(levels(&evidence).contains(&(Level::Fault, "ds")));
    }

    #[test]
    fn each_delegation_error_is_reported() {
        let one = (Level::Warn, "ns");
        let no_glue = with_view(|view| view.glue.clear());
        assert_eq!(levels(&no_glue), [one, (Level::Fault, "glue")]);
        let ds = with_view(|view| view.ds = vec![ds_with_tag(4_711)]);
        assert_eq!(levels(&ds), [one, (Level::Fault, "ds")]);
        let mut signed = Evidence { key: Some(key()), ..ds };
        let without = (Level::Fault, "signature");
        assert_eq!(levels(&signed), [one, without]);
        for (key, ends_s, expected) in [
            (4_712, 3_000_000, Some(without)),
            (4_711, 1_000_000, Some(without)),
            (4_711, 1_000_001, Some((Level::Warn, "signature"))),
            (4_711, 3_000_000, None),
        ] {
            let views = signed.nodes.values_mut().flat_map(BTreeMap::values_mut);
            views.chain(signed.servers.values_mut()).for_each(|view| {
                view.signature = Some(Signature { key, begins_s: 1_000_000, ends_s });
            });
            let expected: Vec<_> = [one].into_iter().chain(expected).collect();
            assert_eq!(levels(&signed), expected, "{key} {ends_s}");
        }
        assert_eq!(levels(&Evidence { now_s: 999_999, ..signed.clone() }), [one, without]);
        let no_ds = Evidence { parents: evidence().parents, ..signed.clone() };
        assert_eq!(levels(&no_ds), [one, (Level::Warn, "ds")]);
        let disabling = Some(DisablingLine { since_ms: 0, until_ms: None });
        let has_ds = with_view(|view| view.ds = vec![ds_with_tag(4_711)]);
        let mut leaving = Evidence { parents: has_ds.parents, ..no_ds };
        leaving.key.as_mut().unwrap().disabling = disabling;
        assert_eq!(levels(&leaving), [one, (Level::Warn, "ds")]);
        leaving.parents = evidence().parents;
        assert_eq!(levels(&leaving), [one]);
        let other = with_view(|view| view.ds = vec![ds_with_tag(4_712)]);
        let mut other = Evidence { parents: other.parents, ..signed };
        assert_eq!(levels(&other), [one, (Level::Fault, "ds")]);
        let stage = RolloverStage::Previous;
        let old = RolloverLine { tag: 4_712, stage, since_ms: 0, until_ms: None };
        other.key.as_mut().unwrap().rollover = Some(old);
        assert_eq!(levels(&other), [one, (Level::Warn, "ds")]);
        let undelegated = with_view(|view| view.ns.clear());
        assert_eq!(levels(&undelegated), [(Level::Fault, "parent")]);
        let hidden = with_view(|view| view.has_child = true);
        assert_eq!(levels(&hidden), [one, (Level::Warn, "glue")]);
        let other = with_view(|view| view.ns = [name("ns9.else.example.")].into());
        assert_eq!(levels(&other), [one, one, one]);
        let other_glue = with_view(|view| {
            view.glue.values_mut().for_each(|ips| *ips = ["192.0.2.2".parse().unwrap()].into());
        });
        assert_eq!(levels(&other_glue), [one, (Level::Fault, "glue")]);
        let mut lame = evidence();
        lame.servers.values_mut().for_each(|view| *view = child(None));
        assert_eq!(levels(&lame), [one, (Level::Fault, "answer")]);
        let mut outside = evidence();
        outside.unqueried.insert(name("ns.else.example."));
        assert_eq!(levels(&outside), [one, (Level::Warn, "answer")]);
        let mut behind = evidence();
        let second = [("192.0.2.2:53".parse().unwrap(), child(Some(6)))].into();
        behind.nodes.insert("n2".to_owned(), second);
        assert_eq!(levels(&behind), [one, (Level::Fault, "serial")]);
    }

    #[test]
    fn failed_queries_record_their_obstacle() {
        let obstacles = |kind| {
            let error = Some(QueryError { kind, message: "failed".to_owned() });
            let view = ChildView { serial: None, ns: BTreeSet::new(), signature: None, error };
            let servers = BTreeMap::from([(SocketAddr::from(([192, 0, 2, 1], 53)), view)]);
            let nodes = BTreeMap::from([("n1".to_owned(), servers.clone())]);
            let evidence = Evidence { servers, nodes, ..Evidence::default() };
            let findings = evaluate(&name("g.example."), &evidence);
            ["answer", "serial"].map(|check| {
                findings.iter().find(|finding| finding.what == check).unwrap().obstacle
            })
        };
        let silent = Some(Obstacle::SilentNode);
        assert_eq!(obstacles(QueryErrorKind::NoRoute), [Some(Obstacle::OutOfReach), silent]);
        assert_eq!(obstacles(QueryErrorKind::Other), [None, silent]);
        assert_eq!(obstacles(QueryErrorKind::Rcode), [None, None]);
    }
}
