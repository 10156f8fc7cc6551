//! Runs the Ansible play, and a client that is generated from the OpenAPI document, against one node.

use super::pipelines::{sample, token};
use crate::traffic::{self, REGIONS, steers_to, www};
use gslb_tests::cluster::Cluster;
use gslb_tests::operator::{CommandOutput, list};
use gslb_tests::programs;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

#[test]
fn ansible_and_generated_client_operate_a_node() {
    programs::need(&["ansible-playbook", "openapi-python-client", "dig"]);
    let cluster = traffic::cluster(1);
    play_clears_only_its_own_drains(&cluster);
    generated_client_backs_up_applies_and_exports(&cluster);
}

/// Returns a command for a program of the Python environment. It runs in a token's directory, with that token.
fn python_command(program: &str, directory: &Path) -> Command {
    let programs = programs::python_environment().join("bin");
    let mut command = Command::new(programs.join(program));
    command.current_dir(directory).env_clear().env("HOME", directory);
    command.env("PATH", format!("{}:{}", programs.display(), std::env::var("PATH").unwrap()));
    command.env("GSLBCTL_TOKEN", fs::read_to_string(directory.join("token")).unwrap().trim());
    command.env("LC_ALL", "C.UTF-8");
    command
}

fn output_of(command: &mut Command) -> CommandOutput {
    CommandOutput::from_output(&command.output().unwrap())
}

/// Runs the play for the hosts in `limit`, with a shell script as the deployment.
fn run_play(cluster: &Cluster, directory: &Path, limit: &str, script: &str) -> CommandOutput {
    let hosts = REGIONS.map(|region| format!("{} ansible_host={}\n", region.id, region.v4()));
    fs::write(directory.join("inventory"), format!("[webservers]\n{}", hosts.concat())).unwrap();
    fs::write(directory.join("deploy.sh"), script).unwrap();
    let variables = json!({
        "gslb_url": format!("https://{}", cluster.nodes[0].api()),
        "gslb_ca": directory.join("ca.pem"),
        "wait_seconds": 0,
        "deploy_command": format!("sh -e {}", directory.join("deploy.sh").display()),
        "ansible_connection": "local",
        "ansible_pipelining": true,
        "ansible_remote_tmp": directory,
        "ansible_python_interpreter": programs::python_environment().join("bin/python3"),
    });
    let mut ansible = python_command("ansible-playbook", directory);
    ansible.args([
        "--inventory",
        "inventory",
        "--limit",
        limit,
        "--extra-vars",
        &variables.to_string(),
    ]);
    output_of(ansible.arg(sample("ansible-deploy.yml")))
}

fn play_clears_only_its_own_drains(cluster: &Cluster) {
    let (directory, operator, dns) =
        (token(cluster, "operator"), &cluster.operator, cluster.nodes[0].dns());
    let play = |limit: &str, script: &str| run_play(cluster, &directory, limit, script);
    let log = directory.join("answers");
    let query = format!("dig +short -p {} @{} www.shop.example >> {log:?}", dns.port(), dns.ip());
    let output = play("fra,iad", &query);
    assert_eq!(output.code, 0, "{output:?}");
    // Clients go to iad while fra is deployed, and are back in fra before iad is deployed.
    let answers = format!("{}\n{}\n", REGIONS[1].v4(), REGIONS[0].v4());
    assert_eq!(fs::read_to_string(&log).unwrap(), answers);
    assert_eq!(operator.json("overrides"), json!([]));

    // Another user drains the server during the deployment. Neither this run nor the next one may end that drain.
    let (program, context) = (&operator.program, operator.context());
    let during = play(
        "fra",
        &format!("{program:?} --context {context:?} drain web-fra-4 --for 9h --reason incident"),
    );
    let next = play("fra", &query);
    assert!(next.code == 2 && next.out.contains("conflict"), "{next:?}");
    assert_eq!(fs::read_to_string(&log).unwrap(), answers, "a drained server was deployed");
    let overrides = operator.json("overrides");
    let reasons = Vec::from_iter(list(&overrides).iter().map(|entry| &entry["reason"]));
    assert_eq!(reasons, ["incident"], "{during:?}");
    assert!(steers_to(1)(&www().ask(dns)));
    operator.run("clear web-fra-4 --wait", &[]);
}

/// Generates the client with the command in the sample, and checks that it has every operation. Returns the client's
/// directory, which also has an admin's token.
fn generate_client(cluster: &Cluster) -> PathBuf {
    let directory = token(cluster, "admin");
    let script = fs::read_to_string(sample("generated-client.py")).unwrap();
    fs::write(directory.join("generated-client.py"), &script).unwrap();
    let document = cluster.operator.run("api", &[]);
    fs::write(directory.join("openapi.json"), &document.out).unwrap();
    let line = script.lines().find_map(|line| line.trim().strip_prefix("openapi-python-client "));
    let output = output_of(
        python_command("openapi-python-client", &directory).args(line.unwrap().split(' ')),
    );
    // The generator omits unsupported schemas and responses with only a warning.
    let text = output.out.clone() + &output.err;
    let warnings = text.matches("WARNING parsing").count() + text.matches("Unable to").count();
    let expected = text.matches("Unsupported content type application/toml").count();
    assert!(output.code == 0 && warnings == expected, "{output:?}");
    let document: Value = document.json();
    for methods in document["paths"].as_object().unwrap().values() {
        for operation in methods.as_object().unwrap().values() {
            let [tag, id] = [&operation["tags"][0], &operation["operationId"]]
                .map(|name| name.as_str().unwrap());
            let module = format!("gslb_client/api/{}/{id}.py", tag.replace('-', "_"));
            assert!(directory.join(&module).is_file(), "{module} is missing: {output:?}");
        }
    }
    directory
}

fn generated_client_backs_up_applies_and_exports(cluster: &Cluster) {
    let (directory, operator) = (generate_client(cluster), &cluster.operator);
    let run = |traffic: &str| {
        fs::write(directory.join("traffic.toml"), traffic).unwrap();
        let mut python = python_command("python3", &directory);
        python.arg("generated-client.py").arg(format!("https://{}", cluster.nodes[0].api()));
        output_of(python.args(["ca.pem", "traffic.toml", "backup.gslb"]))
    };
    let output = run(&traffic::file(&[]).replace("ttl = 10", "ttl = 11"));
    assert!(output.code == 0 && output.out.contains("ttl = 11"), "{output:?}");
    assert_eq!(output.out, operator.run("export", &[]).out);
    operator.run("snapshot inspect", &[directory.join("backup.gslb").to_str().unwrap()]);
    let refused = run("[[pools]]\nid = 7\n");
    assert!(refused.code == 1 && refused.err.starts_with("invalid"), "{refused:?}");
}
