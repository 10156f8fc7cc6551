//! Tests access control and the audit trail on two real nodes, with certificates and tokens.

use crate::cli::startup_errors::gslb_node;
use crate::traffic;
use gslb_tests::cluster::Cluster;
use gslb_tests::operator::{CommandOutput, Operator};
use gslb_tests::{programs, wait};
use std::path::PathBuf;
use std::process::Command;

fn output_dir(cluster: &Cluster, name: &str) -> (PathBuf, String) {
    let path = cluster.directory().join(name);
    let shown = path.display().to_string();
    (path, shown)
}

#[test]
fn roles_tokens_and_audit_work_on_every_node() {
    let mut cluster = traffic::cluster(2);
    let bo = user_is_limited_to_its_role(&cluster);
    let ci = token_works_until_removed(&cluster);
    admin_without_ca_key_gets_working_alternative(&cluster);
    audit_record_has_all_details(&cluster);
    audit_files_are_equal_after_restart(&mut cluster);
    altered_audit_record_is_reported(&cluster);
    let removed = cluster.operator.run("user remove bo --reason left", &[]);
    assert!(removed.out.contains("user remove bo"), "{removed:?}");
    let unknown = cluster.operator.run("user remove amn --reason left", &[]);
    assert!(
        unknown.out.contains("amn was not listed") && unknown.out.contains("mean ann?"),
        "{unknown:?}"
    );
    let again = cluster.operator.run("user add bo --role viewer", &[]);
    assert!(again.out.contains("old certificates of that name are valid again"), "{again:?}");
    cluster.operator.run("user remove bo --reason left", &[]);
    for revoked in [bo, ci] {
        let output = revoked.attempt("status", &[]);
        assert_eq!(output.code, 1, "{output:?}");
    }
}

fn user_is_limited_to_its_role(cluster: &Cluster) -> Operator {
    let (path, out) = output_dir(cluster, "bo");
    cluster.operator.run("user add bo --role operator --region fra --reason team --out", &[&out]);
    let bo = Operator::new(&path.join("ctl.toml"));
    // The queried node may lag briefly behind the node that accepted the change.
    bo.wait_for("whoami", "bo is operator of region fra");
    bo.run("set-weight fra 33 --reason CHG-9", &[]);
    let refused = bo.attempt("set-weight iad 33 --json", &[]);
    assert_eq!(refused.code, 1, "{refused:?}");
    let error: serde_json::Value = serde_json::from_str(&refused.err).unwrap();
    assert_eq!(error["code"], "forbidden", "{error}");
    let needed = "region iad is outside of that: it needs the role operator of region iad";
    assert!(error["message"].as_str().unwrap().ends_with(needed), "{error}");
    assert_eq!(bo.attempt("node remove n2", &[]).code, 1);
    bo.run("status", &[]);
    let twice = cluster.operator.attempt("user add bo --role admin", &[]);
    assert_eq!(twice.code, 1, "{twice:?}");
    assert!(cluster.operator.run("user list", &[]).out.contains("operator of region fra"));
    renewed_certificate_keeps_role(cluster);
    bo
}

fn renewed_certificate_keeps_role(cluster: &Cluster) {
    let (path, out) = output_dir(cluster, "bo-new");
    cluster.operator.run("user renew bo --out", &[&out]);
    let who = Operator::new(&path.join("ctl.toml")).run("whoami", &[]);
    assert!(who.out.contains("bo is operator of region fra, by certificate"), "{who:?}");
    let (path, out) = output_dir(cluster, "nobody");
    let refused = cluster.operator.attempt("user renew nobody --out", &[&out]);
    assert!(refused.code == 1 && refused.err.contains("there is no user nobody"), "{refused:?}");
    assert!(!path.exists(), "a refused command must leave no files");
}

fn token_works_until_removed(cluster: &Cluster) -> Operator {
    let (path, out) = output_dir(cluster, "ci");
    let created = cluster.operator.run("token add ci --role viewer --for 1h --out", &[&out]);
    let secret = std::fs::read_to_string(path.join("token")).unwrap();
    assert!(
        !created.out.contains(secret.trim()),
        "the token must only be written to its directory"
    );
    let ci = Operator::new(&path.join("ctl.toml"));
    ci.wait_for("whoami", "ci is viewer, by token");
    ci.run("audit", &[]);
    assert_eq!(ci.attempt("set-weight fra 1", &[]).code, 1);
    // A token works without gslbctl, over plain HTTPS.
    programs::need(&["curl"]);
    let url = format!("https://{}/v1/whoami", cluster.nodes[1].api());
    let whoami = |bearer: &str| {
        let header = format!("authorization: Bearer {bearer}");
        let ca = path.join("ca.pem");
        let mut curl = Command::new("curl");
        curl.args(["-sS", "-H", &header, "--cacert"]).arg(ca).arg(&url);
        String::from_utf8(curl.output().unwrap().stdout).unwrap()
    };
    assert!(whoami(secret.trim()).contains("\"name\":\"ci\""), "{}", whoami(secret.trim()));
    assert!(whoami("gslb_ci_00").contains("\"code\":\"unauthorized\""));
    let shown = cluster.operator.run("token add once --role viewer", &[]);
    assert!(shown.out.contains("gslb_once_"), "{shown:?}");
    assert!(!cluster.operator.run("token list --json", &[]).out.contains("gslb_"));
    for name in ["once", "ci"] {
        cluster.operator.run(&format!("token remove {name}"), &[]);
    }
    let is_refused = |output: &CommandOutput| output.code == 1 && output.err.contains("token");
    wait::until_matches("every node to refuse the token", || ci.attempt("status", &[]), is_refused);
    ci
}

/// Checks the error that an admin without the CA key gets. The error must suggest an alternative command that works
/// exactly as printed.
fn admin_without_ca_key_gets_working_alternative(cluster: &Cluster) {
    let (path, out) = output_dir(cluster, "ann");
    cluster.operator.run("user add ann --role admin --out", &[&out]);
    let ann = Operator::new(&path.join("ctl.toml"));
    for (line, name, role) in [
        ("user add cy --role operator --region fra --out", "cy", "cy is operator of region fra"),
        ("cluster add-admin di --out", "di", "di is admin"),
    ] {
        let (path, out) = output_dir(cluster, name);
        let output = ann.attempt(line, &[&out]);
        assert_eq!(output.code, 1, "{output:?}");
        let suggestion = output.err.lines().find_map(|line| line.strip_prefix("  gslbctl "));
        ann.run(suggestion.unwrap_or_else(|| panic!("{output:?}")), &[]);
        let who = Operator::new(&path.join("ctl.toml")).run("whoami", &[]);
        assert!(who.out.contains(role), "{who:?}");
    }
    let (_, out) = output_dir(cluster, "n9");
    let output = ann.attempt("node add n9 --raft 127.0.0.1:1 --api 127.0.0.1:2 --out", &[&out]);
    assert!(output.code == 1 && output.err.contains("gslbctl node invite n9 "), "{output:?}");
    let output = cluster.operator.attempt("node add n2 --raft h:1 --api h:2 --out", &[&out]);
    assert!(output.code == 1 && output.err.contains("gslbctl node renew n2 "), "{output:?}");
    assert!(!std::path::Path::new(&out).exists(), "a refused command must leave no files");
}

fn audit_record_has_all_details(cluster: &Cluster) {
    let audit = cluster.operator.json("audit --since 1h --limit 100");
    let entries = audit["entries"].as_array().unwrap();
    let change = entries.iter().find(|e| e["change"] == "set-weight fra 33").unwrap();
    assert_eq!((&change["actor"], &change["reason"]), (&"bo".into(), &"CHG-9".into()));
    assert_eq!(change["role"], "operator of region fra");
    assert!(change["proof"].as_str().unwrap().starts_with("certificate "), "{change}");
    assert!(change["from"].as_str().unwrap().starts_with("127."), "{change}");
    assert_eq!(change["before"], "weight 60 as declared");
    assert_eq!(change["after"], "weight 33");
    assert!(
        !audit.to_string().contains("set-weight iad 33"),
        "refused changes must not be audited"
    );
    let table = cluster.operator.run("audit", &[]).out;
    for word in ["WHEN", "FROM", "BEFORE", "set-weight fra 33", "CHG-9"] {
        assert!(table.contains(word), "{word} in {table}");
    }
}

fn trails(cluster: &Cluster) -> Vec<String> {
    let read = |node: &gslb_tests::node::Node| {
        let path = node.directory.join("data/audit/00000001.jsonl");
        std::fs::read_to_string(path).unwrap_or_default()
    };
    cluster.nodes.iter().map(read).collect()
}

fn audit_files_are_equal_after_restart(cluster: &mut Cluster) {
    cluster.nodes[1].kill();
    wait::until("`audit verify` to name the stopped node", || {
        let output = cluster.operator.attempt("audit verify", &[]);
        let is_named = output.out.contains("cannot reach n2 at");
        if is_named && output.code == 1 { Ok(()) } else { Err(output) }
    });
    cluster.nodes[1].start();
    cluster.operator.retry("audit verify", &[]);
    let trails = trails(cluster);
    assert!(trails[0].lines().count() > 8, "{trails:?}");
    assert_eq!(trails[0], trails[1]);
}

fn altered_audit_record_is_reported(cluster: &Cluster) {
    let path = cluster.nodes[1].directory.join("data/audit/00000001.jsonl");
    let good = std::fs::read_to_string(&path).unwrap();
    let line = good.lines().position(|line| line.contains("CHG-9")).unwrap() + 1;
    std::fs::write(&path, good.replace("CHG-9", "CHG-0")).unwrap();
    let output = cluster.operator.attempt("audit verify", &[]);
    assert_eq!(output.code, 1, "{output:?}");
    let named = format!("n2: record {} in ", line - 1);
    assert!(output.out.contains(&named), "{named} in {output:?}");
    assert!(output.out.contains(&format!("line {line}: its content does not fit its hash")));
    let data = cluster.nodes[1].directory.join("data").display().to_string();
    let output = gslb_node(&["data", "verify", &data]);
    assert!(
        output.code == 1 && output.out.contains(&format!("ALTERED    audit: record {}", line - 1)),
        "{output:?}"
    );
    std::fs::write(&path, good).unwrap();
    cluster.operator.run("audit verify", &[]);
}
