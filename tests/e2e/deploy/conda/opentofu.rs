//! Manages an app with OpenTofu and the generic REST provider.

use super::command;
use crate::deploy::pipelines::sample;
use crate::traffic::{self, steers_to, www};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::hosts::{Hosts, ip};
use gslb_tests::operator::{CommandOutput, list};
use gslb_tests::{programs, tree};
use serde_json::{Value, json};
use std::fs;
use std::path::PathBuf;

/// The addresses of the sample's endpoints.
const FRA: &str = "198.51.100.11";
const IAD: &str = "203.0.113.11";
/// The address to which the test moves the endpoint in `fra`.
const MOVED: &str = "198.51.100.12";

/// A directory with the sample and the app's token.
struct Workspace {
    directory: PathBuf,
    url: String,
}

impl Workspace {
    fn new(cluster: &Cluster) -> Self {
        let directory = cluster.directory().join("workspace");
        fs::create_dir(&directory).unwrap();
        fs::copy(sample("app.tf"), directory.join("app.tf")).unwrap();
        let add = "token add shop-ci --role operator --app shop --name *.shop.example --out";
        cluster.operator.run(add, &[directory.join("gslb").to_str().unwrap()]);
        // Use the installed provider, in place of the download by `tofu init`.
        let plugins =
            tree::files(programs::conda_environment().join("plugins").to_str().unwrap(), "");
        let provider = plugins
            .iter()
            .find(|file| file.to_string_lossy().contains("terraform-provider-restapi"));
        let provider = provider.expect("the REST provider is installed").parent().unwrap();
        let settings = format!(
            "provider_installation {{\n  dev_overrides {{ \"mastercard/restapi\" = {provider:?} }}\n}}\n"
        );
        fs::write(directory.join(".tofurc"), settings).unwrap();
        Self { directory, url: format!("https://{}", cluster.nodes[0].api()) }
    }

    fn attempt(&self, line: &str) -> CommandOutput {
        let token = fs::read_to_string(self.directory.join("gslb/token")).unwrap();
        let mut tofu = command("tofu", &self.directory, line);
        tofu.envs([
            ("TF_VAR_url", &*self.url),
            ("TF_VAR_token", token.trim()),
            ("TF_CLI_ARGS", "-no-color"),
        ]);
        CommandOutput::from_output(&tofu.output().unwrap())
    }

    fn run(&self, line: &str) -> CommandOutput {
        let output = self.attempt(line);
        assert_eq!(output.code, 0, "tofu {line}: {output:?}");
        output
    }

    /// Applies the sample, and checks that the next plan is empty.
    fn apply(&self, summary: &str) {
        let output = self.run("apply -auto-approve");
        assert!(output.out.contains(summary), "{output:?}");
        self.run("plan -detailed-exitcode");
    }

    /// Returns the app's document in the cluster, and the document that an apply would send.
    fn planned_documents(&self) -> [Value; 2] {
        self.run("plan -out plan");
        let plan = self.run("show -json plan").json();
        let [resource] = list(&plan["resource_changes"]) else { panic!("{plan}") };
        ["before", "after"].map(|side| {
            serde_json::from_str(resource["change"][side]["data"].as_str().unwrap()).unwrap()
        })
    }
}

#[test]
fn opentofu_manages_an_app() {
    let Some(()) = Hosts::enter(&[&programs::from_conda("tofu")]) else { return };
    let _servers = [FRA, IAD, MOVED].map(|address| {
        ip(&format!("addr add {address}/32 dev lo"));
        Endpoint::start_at(format!("{address}:80").parse().unwrap())
    });
    let cluster = traffic::cluster(1);
    let (workspace, dns) = (Workspace::new(&cluster), cluster.nodes[0].dns());
    let store = Query::new("store.shop.example.", "A");
    let wait_for = |address: &str| drop(store.until(dns, |answer| answer.data() == [address]));
    workspace.run("fmt -check");
    workspace.apply("1 added, 0 changed, 0 destroyed");
    wait_for(FRA);

    let servers = json!({"servers": {
        "shop-fra": {"region": "fra", "address": MOVED}, "shop-iad": {"region": "iad", "address": IAD},
    }});
    fs::write(workspace.directory.join("terraform.tfvars.json"), servers.to_string()).unwrap();
    workspace.apply("0 added, 1 changed, 0 destroyed");
    wait_for(MOVED);

    // OpenTofu reverts a change that was made without it.
    let mut drift = TrafficFile::default();
    drift.pool("shop");
    drift.endpoint("shop-iad", "iad").address(IAD);
    drift.name("store.shop.example", "shop");
    cluster
        .operator
        .run("apply --yes --app shop -f", &[&cluster.write("drift.toml", drift.finish())]);
    wait_for(IAD);
    workspace.apply("0 added, 1 changed, 0 destroyed");
    wait_for(MOVED);

    // After an import, only settings of the provider differ.
    workspace.run("state rm restapi_object.shop");
    workspace.run("import restapi_object.shop /v1/apps/shop");
    let [current, wanted] = workspace.planned_documents();
    assert_eq!(current, wanted);
    workspace.apply("0 added, 1 changed, 0 destroyed");

    let refused = workspace.attempt("destroy -auto-approve");
    assert!(refused.code == 1 && refused.err.contains("removal=1"), "{refused:?}");
    assert_eq!(store.ask(dns).data(), [MOVED]);
    workspace.run("destroy -auto-approve -var accept=removal=1");
    store.until(dns, |answer| answer.rcode == "NXDOMAIN");
    assert!(steers_to(0)(&www().ask(dns)));
}
