use crate::testing::{assert_has, damaged, import, seeded, try_import};
use crate::{Imported, NoteKind};
use serde_json::{Value, json};

const STATE: &str = include_str!("state.json");
const PLAN: &str = include_str!("plan.json");

fn imported(text: &str) -> Imported {
    import("route53", &[("state", text)])
}

fn refused(path: &str, text: &str) -> String {
    try_import("route53", &[path], &[(path, text)]).unwrap_err().to_string()
}

/// Builds a state of version 4 from the types and attributes of its resources.
fn state(resources: &[(&str, Value)]) -> String {
    let resource = |(kind, attributes): &(&str, Value)| {
        let instances = json!([{"attributes": attributes}]);
        json!({"mode": "managed", "type": format!("aws_route53_{kind}"), "name": "x", "instances": instances})
    };
    json!({"version": 4, "resources": resources.iter().map(resource).collect::<Vec<_>>()})
        .to_string()
}

fn record(zone: &str, fqdn: &str, address: &str) -> (&'static str, Value) {
    (
        "record",
        json!({"zone_id": zone, "name": fqdn, "fqdn": fqdn, "type": "A", "ttl": 60, "records": [address]}),
    )
}

#[test]
fn state_keeps_routing_policies_and_health_checks() {
    let result = imported(STATE);
    for (name, client, down, expected) in [
        ("www", "DE", &[][..], "192.0.2.1 75%, 198.51.100.1 25%"),
        ("www", "DE", &["192.0.2.1"], "198.51.100.1"),
        ("db", "DE", &[], "192.0.2.1"),
        ("db", "DE", &["192.0.2.1"], "198.51.100.1"),
        ("geo", "US-TX", &[], "198.51.100.1"),
        ("geo", "DE", &[], "192.0.2.1"),
        ("fast", "US", &[], "198.51.100.1"),
        ("fast", "DE", &[], "192.0.2.1"),
        ("near", "50.1,8.7", &[], "192.0.2.1"),
        ("office", "203.0.113.9", &[], "198.51.100.1"),
        ("office", "DE", &[], "192.0.2.1"),
        ("x.apps", "DE", &[], "192.0.2.1"),
    ] {
        let answer = result.answer(&format!("{name}.example.com"), client, down);
        assert_eq!(answer, expected, "{name} {client} {down:?}");
    }
    assert_eq!(result.answer("example.com", "DE", &[]), "192.0.2.1 75%, 198.51.100.1 25%");
    assert_eq!(result.records("key.example.com"), ["300 TXT \"first\" \"second\""]);
    assert_has(&result.records("example.com").concat(), &["900 SOA ns1.example.net."]);
    result.assert_written(&["path = \"/up\"", "interval = \"10s\"", "recheck = \"10s\""]);
    assert_eq!(result.noted(NoteKind::LeftOut), "");
}

#[test]
fn secrets_stay_out_of_the_output() {
    let marks = r#""sensitive_attributes": [[{"type": "get_attr", "value": "resource_path"}]]"#;
    let text = STATE.replace("\"sensitive_attributes\": []", marks).replace("/up", "/hunter2");
    let result = imported(&text);
    result.assert_guessed(&["`resource_path` is marked as sensitive"]);
    assert!(result.files.iter().all(|file| !file.text.contains("hunter2")));
    let text =
        STATE.replace("\"sensitive_attributes\": []", &marks.replace("resource_path", "fqdn"));
    let result = imported(&text.replace("\"fqdn\": \"\"", "\"fqdn\": \"hunter2.example.net\""));
    result.assert_guessed(&["`fqdn` is marked as sensitive"]);
    assert!(result.files.iter().all(|file| !file.text.contains("hunter2")));
}

#[test]
fn show_output_gives_same_result_as_state() {
    let state: Value = serde_json::from_str(STATE).unwrap();
    let mut resources = Vec::new();
    for declared in state["resources"].as_array().unwrap() {
        for instance in declared["instances"].as_array().unwrap() {
            resources
                .push(json!({"address": "x", "mode": declared["mode"], "type": declared["type"],
                "deposed_key": instance["deposed"], "values": instance["attributes"]}));
        }
    }
    let module = json!({"address": "module.dns", "resources": resources});
    let shown =
        json!({"format_version": "1.0", "values": {"root_module": {"child_modules": [module]}}});
    assert!(imported(&shown.to_string()).config == imported(STATE).config);
}

#[test]
fn old_state_has_flat_attributes() {
    let resource = |attributes: Value| json!({"type": "aws_route53_record", "primary": {"attributes": attributes}});
    let resources = json!({
        "aws_route53_record.mx": resource(json!({"zone_id": "Z1", "name": "", "fqdn": "example.com", "type": "MX",
            "ttl": "60", "records.#": "2", "records.11": "1 a.example.net", "records.22": "2 b.example.net",
            "weight": "-1", "failover": ""})),
        "aws_route53_record.lb.0": resource(json!({"zone_id": "Z1", "name": "lb", "fqdn": "lb.example.com", "type": "A",
            "ttl": "0", "records.#": "0", "alias.#": "1", "alias.33.name": "lb.example.net"})),
    });
    let result = imported(
        &json!({"version": 3, "modules": [{"path": ["root"], "resources": resources}]}).to_string(),
    );
    assert_has(
        &result.records("example.com").concat(),
        &["MX 1 a.example.net.", "MX 2 b.example.net."],
    );
    assert_eq!(result.answer("lb.example.com", "DE", &[]), "lb.example.net");
    result.assert_changes_answers(&["zone example.com. (state): Terraform manages only some"]);
}

#[test]
fn plan_links_new_resources_and_reports_unknown_values() {
    let result = imported(PLAN);
    assert_eq!(result.answer("www.example.com", "DE", &[]), "192.0.2.1");
    assert_eq!(result.answer("www.example.com", "DE", &["192.0.2.1"]), "198.51.100.1");
    assert_eq!(result.records("kept.example.org"), ["60 A 192.0.2.7"]);
    assert!(result.records("gone.example.org").is_empty());
    result.assert_left_out(&["aws_route53_record.lb (state): its `alias` is not known until"]);
    assert_eq!(result.noted(NoteKind::LeftOut).lines().count(), 1);
}

#[test]
fn private_zones_are_not_merged_with_public_zones() {
    let public = ("zone", json!({"zone_id": "Z1", "name": "example.com", "vpc": []}));
    let private =
        ("zone", json!({"zone_id": "Z2", "name": "example.com", "vpc": [{"vpc_id": "v"}]}));
    let (www, db) =
        (record("Z1", "www.example.com", "192.0.2.1"), record("Z2", "db.example.com", "10.0.0.1"));
    for (more, note) in [(&[private.clone()][..], "a private hosted zone"), (&[], "may be private")]
    {
        let result =
            imported(&state(&[&[public.clone(), www.clone(), db.clone()][..], more].concat()));
        assert!(result.records("db.example.com").is_empty());
        assert_eq!(result.records("www.example.com"), ["60 A 192.0.2.1"]);
        result.assert_left_out(&[note]);
    }
    let alone = imported(&state(&[private, db.clone()]));
    assert_eq!(alone.records("db.example.com"), ["60 A 10.0.0.1"]);
    alone.assert_changes_answers(&["a private hosted zone"]);
    let twin = ("zone", json!({"zone_id": "Z2", "name": "example.com"}));
    assert_has(
        &refused("s", &state(&[public, twin, www, db])),
        &["two hosted zones are named example.com."],
    );
}

#[test]
fn zone_and_records_may_be_in_different_states() {
    let zone = state(&[("zone", json!({"id": "Z1", "name": "dev.example.co.uk."}))]);
    let set = json!({"name": "all.dev.example.co.uk", "type": "TXT", "ttl": 5, "resource_records": [{"value": "\"x\""}],
        "alias_target": [], "geolocation": []});
    let exclusive = ("records_exclusive", json!({"zone_id": "Z1", "resource_record_set": [set]}));
    let records = state(&[record("Z1", "www.dev.example.co.uk", "192.0.2.1"), exclusive]);
    let apex =
        |result: &Imported| result.config.zones.keys().map(ToString::to_string).collect::<String>();
    let result = import("route53", &[("records", &records), ("zone", &zone)]);
    assert_eq!(apex(&result), "dev.example.co.uk.");
    assert_eq!(result.records("all.dev.example.co.uk"), ["5 TXT \"x\""]);
    assert_eq!(apex(&imported(&records)), "example.co.uk.");
}

#[test]
fn files_without_records_are_refused_with_advice() {
    let block = "resource \"aws_route53_record\" \"www\" {\n}\n";
    let zone_only = state(&[(
        "zone",
        json!({"zone_id": "Z1", "name": "example.com", "name_servers": ["ns.example.net"]}),
    )]);
    for (path, text, advice) in [
        ("main.tf", "# empty", "terraform show -json"),
        ("shown.txt", block, "terraform show -json"),
        ("main.tf.json", r#"{"module": {}}"#, "terraform show -json"),
        ("cdk.json", r#"{"resource": {"aws_route53_record": {}}}"#, "terraform show -json"),
        ("tfplan", "PK\u{3}\u{4}", "terraform show -json PLAN"),
        ("log.json", r#"{"@level": "info"}"#, "terraform show -json PLAN"),
        (
            "terraform.tfstate",
            r#"{"version": 3, "backend": {"type": "s3"}}"#,
            "terraform state pull",
        ),
        ("terraform.tfstate", r#"{"serial": 1, "encrypted_data": "x"}"#, "tofu show -json"),
        ("empty.json", r#"{"format_version": "1.0"}"#, "has no Route 53 records"),
        ("export.json", r#"{"ResourceRecordSets": []}"#, "nothing to import"),
        ("terraform.tfstate", zone_only.as_str(), "nothing to import"),
    ] {
        assert_has(&refused(path, text), &[advice]);
    }
    let files = [("dns/main.tf", block), ("dns/terraform.tfstate", STATE)];
    assert!(try_import("route53", &["dns"], &files).is_ok());
    assert_has(
        &try_import("route53", &["dns"], &files[..1]).unwrap_err().to_string(),
        &["terraform show -json"],
    );
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config { cases: 100, ..seeded() })]
    #[test]
    fn damaged_files_reveal_no_secret(text in proptest::prop_oneof![damaged(STATE), damaged(PLAN)]) {
        let output = match try_import("route53", &["state"], &[("state", &text)]) {
            Ok(result) => result.files.into_iter().map(|file| file.text).collect(),
            Err(errors) => errors.to_string(),
        };
        assert!(!output.contains("hunter2"), "{output}");
    }
}
