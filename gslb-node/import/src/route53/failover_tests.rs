//! Tests of common failover configurations: load balancers with a maintenance page, two address families, and nesting.

use crate::testing::import;
use crate::{Effect, Imported, NoteKind};
use serde_json::{Value, json};

const APEX: &str = "example.com";
const EU: &str = "web-1.eu-west-1.elb.amazonaws.com";
const GREEN: &str = "green-2.eu-west-1.elb.amazonaws.com";
const US: &str = "web-3.us-east-1.elb.amazonaws.com";
const CDN: &str = "d1.cloudfront.net";
const TOGETHER: &str = "families = \"together\"";

/// Imports record sets that are written as `NAME TYPE ROUTING TARGET [HOST OF THE HEALTH CHECK]`. The routing is a
/// failover role, a weight, an AWS region or `-`. A target that is no address is an alias.
fn imported(lines: &[String]) -> Imported {
    let mut all = Vec::new();
    for (number, line) in lines.iter().enumerate() {
        let words = Vec::from_iter(line.split(' '));
        let name = format!("{}.{APEX}", words[0]).replace("@.", "");
        let mut set =
            json!({"Name": name, "Type": words[1], "SetIdentifier": format!("set{number}")});
        match words[2] {
            "-" => set["SetIdentifier"] = json!(""),
            role @ ("PRIMARY" | "SECONDARY") => set["Failover"] = json!(role),
            region if region.contains('-') => set["Region"] = json!(region),
            weight => set["Weight"] = json!(weight),
        }
        if words[3].parse::<std::net::IpAddr>().is_ok() {
            (set["TTL"], set["ResourceRecords"]) = (json!(60), json!([words[3]]));
        } else {
            set["AliasTarget"] = json!({"DNSName": words[3], "EvaluateTargetHealth": true});
        }
        if let Some(host) = words.get(4) {
            set["HealthCheckId"] = json!(host);
            let config = json!({"Type": "HTTPS", "FullyQualifiedDomainName": host});
            all.push(json!({"Id": host, "HealthCheckConfig": config}));
        }
        all.push(set);
    }
    let result = import("route53", &[("records", &Value::from(all).to_string())]);
    assert_eq!(result.noted(NoteKind::LeftOut), "");
    result
}

fn failover(name: &str, rtype: &str, primary: &str, secondary: &str) -> [String; 2] {
    [format!("{name} {rtype} PRIMARY {primary}"), format!("{name} {rtype} SECONDARY {secondary}")]
}

#[test]
fn maintenance_page_gets_no_ipv6_clients_while_the_primary_is_up() {
    let v4 = failover("@", "A", EU, CDN);
    for lines in [
        v4.to_vec(),
        [v4.clone(), failover("@", "AAAA", EU, CDN)].concat(),
        [&v4[..], &[format!("@ AAAA PRIMARY {EU}")]].concat(),
        [&v4[..], &[format!("@ AAAA - {EU}")]].concat(),
        vec![format!("@ A 255 {EU}"), format!("@ A 0 {CDN}")],
    ] {
        let result = imported(&lines);
        result.assert_written(&[TOGETHER]);
        assert_eq!(result.preference(APEX, "DE", 2), [EU, CDN], "{lines:?}");
    }
    imported(&failover("www", "A", "192.0.2.1 a.example.net", CDN)).assert_written(&[TOGETHER]);
    // A CNAME answer is the same for both families.
    assert!(!imported(&failover("www", "A", EU, CDN)).files[0].text.contains(TOGETHER));
}

#[test]
fn secondary_without_an_ipv6_primary_waits_for_the_ipv4_primary() {
    let v4 = failover("www", "A", "192.0.2.1 a.example.net", "192.0.2.2");
    let result = imported(&[&v4[..], &["www AAAA SECONDARY 2001:db8::2".to_owned()]].concat());
    result.assert_written(&[TOGETHER]);
    let (_, standby) =
        result.config.endpoints().find(|(_, it)| it.target.to_string().contains(':')).unwrap();
    let filters = result.files[0].text.split_once("[[policies]]").unwrap().1;
    assert!(filters.contains(&format!("\"{}\"", standby.region)), "{filters}");
    assert_eq!(result.answer_v6("www.example.com", "DE", &["192.0.2.1"]), "2001:db8::2");
    assert!(result.noted_with(Effect::ChangesAnswers).contains("AAAA has a secondary and no"));
}

#[test]
fn ipv6_addresses_stay_beside_a_maintenance_page() {
    let v4 = failover("@", "A", "192.0.2.1 a.example.net", CDN);
    let routed = failover("@", "AAAA", "2001:db8::1 b.example.net", CDN);
    for (v6, after_failure) in
        [(&routed[..], CDN), (&["@ AAAA - 2001:db8::1".to_owned()], "2001:db8::1")]
    {
        let result = imported(&[&v4, v6].concat());
        result.assert_written(&["families = \"separate\""]);
        assert_eq!(result.preference(APEX, "DE", 2), ["192.0.2.1", CDN]);
        assert_eq!(result.answer_v6(APEX, "DE", &["192.0.2.1"]), "2001:db8::1");
        assert_eq!(result.answer_v6(APEX, "DE", &["2001:db8::1"]), after_failure);
        let notes = result.noted_with(Effect::ChangesAnswers);
        assert_eq!(notes.contains("A and AAAA"), after_failure != CDN, "{notes}");
    }
}

#[test]
fn weight_zero_ranks_before_the_secondary_above_it() {
    let weighted = [format!("w A 100 {EU}"), format!("w A 0 {GREEN}")];
    let result = imported(&[weighted, failover("@", "A", "w.example.com", CDN)].concat());
    assert_eq!(result.preference(APEX, "DE", 3), [EU, GREEN, CDN]);

    let weighted = ["@ A 100 blue.example.com".to_owned(), format!("@ A 0 {GREEN}")];
    let result = imported(&[weighted, failover("blue", "A", EU, US)].concat());
    assert_eq!(result.preference(APEX, "DE", 3), [EU, US, GREEN]);
}

#[test]
fn weight_zero_stays_idle_beside_a_record_without_health_check() {
    let unchecked = "198.51.100.1";
    let result = imported(&[
        format!("@ A 50 {EU}"),
        format!("@ A 0 {GREEN}"),
        format!("@ A 50 {unchecked}"),
    ]);
    assert_eq!(result.answer(APEX, "DE", &[EU]), unchecked);
}

#[test]
fn pool_that_loses_its_share_with_a_server_is_noted() {
    let result = imported(&[
        format!("w A 1 {EU}"),
        format!("w A 255 {GREEN}"),
        format!("w A 255 {US}"),
        "@ A 255 w.example.com".to_owned(),
        "@ A 5 web-4.us-west-2.elb.amazonaws.com".to_owned(),
    ]);
    result.assert_changes_answers(&["passes part of its share to the other pools"]);
}

#[test]
fn application_load_balancer_is_checked_with_a_request() {
    let result = imported(&failover("www", "A", EU, "net-1.elb.us-east-1.amazonaws.com"));
    result.assert_written(&[
        "status = [\"200-499\"]",
        "host = \"www.example.com\"",
        "kind = \"tcp\"",
    ]);
}

#[test]
fn check_of_a_steered_name_goes_to_each_endpoint() {
    let latency = [format!("near A eu-west-1 {EU}"), format!("near A us-east-1 {US}")];
    for host in ["near.example.com", APEX] {
        let primary = format!("near.example.com {host}");
        let result = imported(&[latency.clone(), failover("@", "A", &primary, CDN)].concat());
        assert_eq!(result.preference(APEX, "DE", 3), [EU, US, CDN]);
        assert!(result.config.endpoints().all(|(_, endpoint)| endpoint.probe.is_none()));
        result.assert_written(&[&format!("host = \"{host}\""), TOGETHER]);
    }
}

#[test]
fn alias_for_one_family_changes_answers() {
    let (v4, v6) = (format!("@ A - {CDN}"), format!("@ AAAA - {CDN}"));
    let result = imported(std::slice::from_ref(&v4));
    // Route 53 returns no AAAA record, so nothing shows that the service works over IPv6.
    assert_eq!(result.answer_v6(APEX, "DE", &[]), CDN);
    result.assert_changes_answers(&["also serves the other family"]);
    assert!(!imported(&[v4, v6]).noted(NoteKind::Guess).contains("the other family"));
}

#[test]
fn cdn_that_shares_the_clients_is_noted() {
    let result = imported(&[format!("@ A 90 {EU}"), format!("@ A 10 {CDN}")]);
    result.assert_changes_answers(&["all clients that prefer IPv6"]);
}

#[test]
fn record_with_a_disabled_and_inverted_check_is_disabled() {
    let set = |role: &str, address: &str| json!({"Name": APEX, "Type": "A", "SetIdentifier": role, "Failover": role, "TTL": 60, "ResourceRecords": [address]});
    let (mut primary, check) =
        (set("PRIMARY", "192.0.2.1"), json!({"Type": "HTTP", "Disabled": true, "Inverted": true}));
    primary["HealthCheckId"] = json!("off");
    let all = json!([{"Id": "off", "HealthCheckConfig": check}, primary, set("SECONDARY", "198.51.100.1")]);
    let imported = import("route53", &[("records", &all.to_string())]);
    assert_eq!(imported.answer(APEX, "DE", &[]), "198.51.100.1");
    imported.assert_written(&["\"192.0.2.1\", enabled = false"]);
}
