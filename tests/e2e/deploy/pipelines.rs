//! Tests the behaviour that scripts rely on, and runs the samples in deploy/pipelines against a node.

use crate::signer::Signer;
use crate::traffic::{self, steers_to, www};
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::Cluster;
use gslb_tests::operator::{CommandOutput, Operator, list};
use gslb_tests::{programs, tree};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(super) fn sample(name: &str) -> PathBuf {
    tree::root().join("deploy/pipelines").join(name)
}

/// Validates files against a schema that is built into check-jsonschema.
pub(crate) fn assert_valid(schema: &str, files: &[PathBuf]) {
    let mut check = Command::new(programs::find("check-jsonschema").unwrap());
    let output = CommandOutput::from_output(
        &check.args(["--builtin-schema", schema]).args(files).output().unwrap(),
    );
    assert_eq!(output.code, 0, "{output:?}");
}

#[test]
fn pipeline_samples_match_published_schemas() {
    programs::need(&["check-jsonschema"]);
    let workflows = ["github-traffic.yml", "github-deploy.yml"].map(sample);
    assert_valid("vendor.github-workflows", &workflows);
    assert_valid("vendor.gitlab-ci", &[sample("gitlab-ci.yml")]);
}

#[test]
fn removals_are_idempotent_and_check_sets_exit_codes() {
    let mut cluster = traffic::cluster(1);
    removals_are_idempotent(&cluster);
    let operator = cluster.operator.clone();
    let check = |line: &str, code: i32, first: &str| {
        let output = operator.attempt(line, &[]);
        assert!(output.code == code && output.out.starts_with(first), "{output:?}");
    };
    operator.wait_for("status --check", "GSLB OK - All well");
    check("status --check", 0, "GSLB OK - All well: 3 regions up, 1 node. | nodes_up=1;;;0;1");
    operator.run("drain fra --for 3h --reason x --wait", &[]);
    check("status --check", 1, "GSLB WARNING - ");
    // Add an endpoint whose probe port is closed.
    let mut dead = TrafficFile::extending(traffic::file(&[]));
    dead.monitor("tcp", "tcp").value("port", 9).interval("400ms").fall(1);
    dead.pool("dead").monitor("tcp");
    dead.endpoint("d", "iad")
        .address("192.0.2.1")
        .probe(format!("{}:9", cluster.nodes[0].address()));
    dead.name("dead.shop.example", "dead");
    cluster.apply(&dead.finish());
    operator.wait_for("status --check", "GSLB CRITICAL - ");
    assert_eq!(operator.attempt("status --check --json", &[]).json()["state"], "critical");
    check("status --check", 2, "GSLB CRITICAL - ");
    cluster.nodes[0].kill();
    check("status --check", 3, "GSLB UNKNOWN - no node answers");
    check("status --check --wacth", 3, "GSLB UNKNOWN - error: unexpected argument");
}

fn removals_are_idempotent(cluster: &Cluster) {
    let operator = &cluster.operator;
    let address = cluster.nodes[0].address();
    // Pairs of commands that create and remove an object. NAME is replaced by an existing name, and later by one that
    // never existed.
    for (make, remove) in [
        ("token add NAME --role viewer --out OUT", "token remove NAME"),
        ("key add NAME --zone shop.example", "key remove NAME"),
        ("secondary add NAME --from 127.0.0.9 --follow-health=false", "secondary remove NAME"),
        ("rule add NAME max-removal --reason x", "rule remove NAME --reason x"),
        (
            "drill schedule add NAME fra --at tue,09:00 --for 1h --reason x",
            "drill schedule remove NAME",
        ),
        ("record set NAME TXT hello", "record remove NAME TXT"),
        ("node invite NAME --raft AT:1 --api AT:2 --out OUT", "node uninvite NAME"),
        ("node add NAME --observer --feed AT:3 --api AT:4 --out OUT", "node remove NAME"),
    ] {
        let out = cluster.directory().join(remove.replace(' ', "-")).display().to_string();
        let make =
            make.replace("NAME", "one").replace("OUT", &out).replace("AT", &address.to_string());
        let words: Vec<String> = make.split(' ').map(|word| word.replace(',', " ")).collect();
        operator.run("", &words.iter().map(String::as_str).collect::<Vec<_>>());
        let [known, unknown] = ["one", "on"].map(|name| remove.replace("NAME", name));
        assert_ne!(operator.json(&known)["change"], "no changes", "{known}");
        let again = operator.run(&known, &[]).out;
        let is_reported = again.starts_with("no changes") && again.contains("gone already");
        assert!(is_reported, "{known}: {again}");
        operator.run(&known, &["--plan"]);
        let output = operator.attempt(&unknown, &["--json"]);
        assert!(output.code == 1 && output.err.contains("not_found"), "{unknown}: {output:?}");
    }
    (0..2).for_each(|_| drop(operator.run("user remove spare", &[])));
    for line in [
        "clear fra",
        "clear fra --pool web",
        "pause-probes fra --clear",
        "dnssec disable shop.example --force --reason x",
    ] {
        assert_eq!(operator.json(line)["change"], "no changes", "{line}");
    }
    for line in ["clear nrt", "clear fra --pool api", "drill stop 7", "node remove 9"] {
        assert_eq!(operator.attempt(line, &[]).code, 1, "{line}");
    }
    operator.run("drain fra --pool web --for 1h --reason x", &[]);
    let still_drained = operator.attempt("clear fra", &[]);
    assert!(
        still_drained.code == 1 && still_drained.err.contains("--pool web"),
        "{still_drained:?}"
    );
    operator.run("clear fra --pool web", &[]);
    let viewer = Operator::new(&token(cluster, "viewer").join("ctl.toml"));
    for (line, role) in [("node remove one", "admin"), ("clear fra", "operator")] {
        let output = viewer.attempt(line, &[]);
        assert!(
            output.code == 1 && output.err.contains(&format!("needs the role {role}")),
            "{output:?}"
        );
    }
}

/// Creates a token named after its role, and returns its directory.
pub(super) fn token(cluster: &Cluster, role: &str) -> PathBuf {
    let out = cluster.directory().join(role);
    cluster
        .operator
        .run(&format!("token add {role} --role {role} --out"), &[out.to_str().unwrap()]);
    out
}

/// A checkout on a CI runner, with tokens for scripts and the signer of the ID tokens of jobs.
struct Runner {
    checkout: PathBuf,
    viewer: String,
    operator: String,
    signer: Signer,
}

const GITHUB: &str = "https://token.actions.githubusercontent.com";
const GITLAB: &str = "https://gitlab.com";

impl Runner {
    fn new(cluster: &Cluster) -> Self {
        let checkout = cluster.directory().join("checkout");
        fs::create_dir_all(checkout.join("gslb")).unwrap();
        let [viewer, operator] = ["viewer", "operator"].map(|role| {
            let dir = token(cluster, role);
            for file in ["ctl.toml", "ca.pem"] {
                fs::copy(dir.join(file), checkout.join("gslb").join(file)).unwrap();
            }
            fs::read_to_string(dir.join("token")).unwrap().trim().to_owned()
        });
        let signer = Signer::new("ci");
        let keys = cluster.write("keys.json", signer.keys());
        for (name, issuer, project, branch) in [
            ("github", GITHUB, "repository_id", "environment=production"),
            ("gitlab", GITLAB, "project_id", "ref_protected=true"),
        ] {
            cluster
                .operator
                .run(&format!("sso add {name} --issuer {issuer} --audience gslb --keys"), &[&keys]);
            let add_rule = |rule| {
                cluster
                    .operator
                    .run(&format!("sso add-rule {name} {rule} --claim {project}=4711"), &[])
            };
            add_rule("plan --role viewer".to_owned());
            add_rule(format!("apply --role operator --claim {branch}"));
        }
        Self { checkout, viewer, operator, signer }
    }

    /// Runs a job's script with the variables from its pipeline file, plus those in `more`.
    fn run(&self, file: &str, job: &str, more: &[(&str, &str)]) -> CommandOutput {
        let yaml: Value =
            serde_saphyr::from_str(&fs::read_to_string(sample(file)).unwrap()).unwrap();
        let (variables, lines) = match list(&yaml["jobs"][job]["steps"]).last() {
            Some(step) => ([&yaml["env"], &step["env"]], std::slice::from_ref(&step["run"])),
            None => ([&yaml["variables"], &yaml[job]["variables"]], list(&yaml[job]["script"])),
        };
        let script: Vec<&str> = lines.iter().map(|line| line.as_str().unwrap()).collect();
        assert!(!script.is_empty(), "{file} has no job {job}");
        let mut bash = Command::new("bash");
        bash.args(["-euo", "pipefail", "-c", &script.join("\n")]).current_dir(&self.checkout);
        let variables = variables.iter().filter_map(|section| section.as_object()).flatten();
        bash.envs(variables.map(|(name, value)| (name, value.as_str().unwrap())));
        if yaml["permissions"]["id-token"] == "write" {
            let environment = &yaml["jobs"][job]["environment"];
            let claims = json!({ "repository": "acme/dns", "repository_id": "4711", "environment": environment });
            self.write(
                "id-token",
                &json!({ "value": self.signer.sign(GITHUB, &claims) }).to_string(),
            );
            let url = format!("file://{}/id-token?api-version=2.0", self.checkout.display());
            bash.envs([
                ("ACTIONS_ID_TOKEN_REQUEST_URL", url.as_str()),
                ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", "x"),
            ]);
        } else {
            let (audience, is_protected) =
                (&yaml["default"]["id_tokens"]["GSLBCTL_TOKEN"]["aud"], job != "plan");
            let claims = json!({ "aud": audience, "project_path": "acme/dns", "project_id": "4711", "ref_protected": is_protected.to_string() });
            bash.env("GSLBCTL_TOKEN", self.signer.sign(GITLAB, &claims));
        }
        let programs = programs::gslbctl();
        let path =
            format!("{}:{}", programs.parent().unwrap().display(), std::env::var("PATH").unwrap());
        bash.env("PATH", path).envs([("REGION", "fra"), ("WAIT_SECONDS", "0")]);
        bash.envs([
            ("GITHUB_SHA", "c0ffee"),
            ("CI_COMMIT_SHA", "c0ffee"),
            ("GITHUB_STEP_SUMMARY", "summary.md"),
        ]);
        CommandOutput::from_output(&bash.envs(more.iter().copied()).output().unwrap())
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.checkout.join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
}

#[test]
fn sample_jobs_plan_apply_and_drain() {
    programs::need(&["jq", "curl", "dig", "check-jsonschema"]);
    let cluster = traffic::cluster(1);
    let runner = Runner::new(&cluster);
    for file in ["github-traffic.yml", "gitlab-ci.yml"] {
        removal_needs_confirmed_count(&cluster, &runner, file);
    }
    for file in ["github-deploy.yml", "gitlab-ci.yml"] {
        deployment_clears_only_its_own_drain(&cluster, &runner, file);
    }
    let actors = cluster.operator.run("audit --actor acme/dns --limit 100", &[]).out;
    assert!(
        actors.contains("acme/dns (github:4711)") && actors.contains("acme/dns (gitlab:4711)"),
        "{actors}"
    );
    let python = |token: &str| {
        let mut python = Command::new(programs::python_environment().join("bin/python3"));
        python.arg(sample("drain.py")).arg(format!("https://{}", cluster.nodes[0].api()));
        python.args([Path::new("gslb/ca.pem"), "fra".as_ref(), "30m".as_ref()]);
        python.current_dir(&runner.checkout).env("GSLBCTL_TOKEN", token).env("no_proxy", "*");
        CommandOutput::from_output(&python.output().unwrap())
    };
    let refused = python(&runner.viewer);
    assert!(refused.code == 1 && refused.err.contains("needs the role operator"), "{refused:?}");
    let drained = python(&runner.operator);
    assert_eq!(
        (drained.code, &*drained.out),
        (0, "drain region fra: served by n1\n"),
        "{drained:?}"
    );
    assert!(steers_to(1)(&www().ask(cluster.nodes[0].dns())));
    assert!(fs::read_to_string(sample("drain.py")).unwrap().lines().count() <= 20);
}

fn removal_needs_confirmed_count(cluster: &Cluster, runner: &Runner, file: &str) {
    let few = traffic::file(&[]);
    let mut many = TrafficFile::extending(&few);
    for n in 0..12 {
        many.name(format!("old{n}.shop.example"), "web");
    }
    runner.write("traffic.toml", &many.finish());
    let has_them = || cluster.operator.export().contains("old11");
    let plan = runner.run(file, "plan", &[]);
    assert!(plan.code == 0 && plan.out.contains("+ names[old11") && !has_them(), "{plan:?}");
    assert_eq!(runner.run(file, "apply", &[]).code, 0);
    runner.write("traffic.toml", &few);
    for (job, number) in
        [("plan", ""), ("apply", ""), ("apply", "removal=11"), ("apply", "removal=13")]
    {
        let output = runner.run(file, job, &[("ACCEPT", number)]);
        let is_suggested = (output.out.clone() + &output.err).contains("--accept removal=12");
        assert!(output.code == 1 && is_suggested && has_them(), "{job} with {number}: {output:?}");
    }
    for job in ["plan", "apply", "apply"] {
        let output = runner.run(file, job, &[("ACCEPT", "removal=12")]);
        assert!(output.code == 0 && has_them() == (job == "plan"), "{job}: {output:?}");
    }
}

fn deployment_clears_only_its_own_drain(cluster: &Cluster, runner: &Runner, file: &str) {
    let (operator, dns) = (&cluster.operator, cluster.nodes[0].dns());
    let deploy = |line: &str| {
        runner.write("deploy.sh", &format!("#!/bin/sh\n{line}\n"));
        runner.run(file, "deploy", &[])
    };
    let output = deploy(&format!("dig +short -p {} @{} www.shop.example", dns.port(), dns.ip()));
    assert!(output.code == 0 && output.out.starts_with("198.51.100.2\n"), "{output:?}");
    assert!(steers_to(0)(&www().ask(dns)));
    // During the deployment, another user clears the drain and sets a weight.
    let output = deploy("gslbctl clear fra && gslbctl set-weight fra 7");
    assert!(output.code == 0 && output.out.contains("still has the weight 7"), "{output:?}");
    operator.run("set-weight fra --clear", &[]);
    // During the deployment, another user replaces the deployment's drain with a longer one. Neither this deployment
    // nor the next one may clear that user's drain.
    assert_eq!(deploy("gslbctl drain fra --for 9h --reason incident").code, 1);
    assert_eq!(deploy("true").code, 1);
    assert_eq!(operator.json("overrides")[0]["reason"], "incident");
    operator.run("clear fra --wait", &[]);
}
