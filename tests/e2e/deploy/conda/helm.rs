//! Installs the Helm chart in a real Kubernetes API server. No pod runs there, so the test also compares the chart with
//! the plain manifests, whose pods run in `deploy::containers`.

use super::command;
use crate::deploy::containers::{objects, parse_objects, sample};
use gslb_tests::hosts::Hosts;
use gslb_tests::operator::{CommandOutput, find, list};
use gslb_tests::process::Process;
use gslb_tests::{old, programs, tree, wait};
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

const API_SERVER_OPTIONS: &str = "--etcd-servers http://127.0.0.1:2379 --cert-dir certs --bind-address 127.0.0.1 \
    --advertise-address 127.0.0.1 --endpoint-reconciler-type none --service-cluster-ip-range 198.51.100.0/24 \
    --token-auth-file tokens.csv --authorization-mode RBAC --service-account-issuer https://127.0.0.1:6443 \
    --service-account-key-file accounts.pub --service-account-signing-key-file accounts.key";

/// An API server with its etcd, and a directory in which `chart` and `deploy` link to the shipped files.
struct Kubernetes {
    _servers: [Process; 2],
    home: tempfile::TempDir,
}

impl Kubernetes {
    fn start() -> Self {
        let home = tempfile::tempdir().unwrap();
        let path = |name: &str| home.path().join(name);
        let key = rcgen::KeyPair::generate().unwrap();
        let config = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": "https://127.0.0.1:6443", "certificate-authority": path("certs/apiserver.crt"),
            }}],
            "users": [{"name": "test", "user": {"token": "secret"}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": "gslb"}}],
        });
        fs::create_dir(path(".kube")).unwrap();
        fs::write(path(".kube/config"), config.to_string()).unwrap();
        fs::write(path("accounts.key"), key.serialize_pem()).unwrap();
        fs::write(path("accounts.pub"), key.public_key_pem()).unwrap();
        fs::write(path("tokens.csv"), "secret,admin,1,system:masters\n").unwrap();
        symlink(sample("chart"), path("chart")).unwrap();
        symlink(tree::root().join("deploy"), path("deploy")).unwrap();
        let servers = [("etcd", "--data-dir data"), ("kube-apiserver", API_SERVER_OPTIONS)].map(
            |(name, line)| Process::start(name, &mut command(name, home.path(), line), &path(name)),
        );
        let this = Self { _servers: servers, home };
        wait::until("the API server", || {
            let output = this.attempt("kubectl get --raw /readyz");
            if output.code == 0 { Ok(()) } else { Err(output) }
        });
        this
    }

    fn attempt(&self, line: &str) -> CommandOutput {
        let (program, arguments) = line.split_once(' ').unwrap();
        CommandOutput::from_output(&command(program, self.home.path(), arguments).output().unwrap())
    }

    fn run(&self, line: &str) -> CommandOutput {
        let output = self.attempt(line);
        assert_eq!(output.code, 0, "{line}: {output:?}");
        output
    }

    /// Returns the objects in a namespace, of all kinds that the chart has.
    fn installed(&self, namespace: &str) -> Value {
        let line = format!(
            "kubectl get statefulset,daemonset,service,pdb --output json --namespace {namespace}"
        );
        self.run(&line).json()["items"].take()
    }
}

#[test]
fn chart_installs_members_and_observers() {
    let needed = ["helm", "kubectl", "kube-apiserver", "etcd"].map(programs::from_conda);
    let Some(()) = Hosts::enter(&needed.each_ref().map(String::as_str)) else { return };
    let kubernetes = Kubernetes::start();
    chart_equals_manifests(&kubernetes);
    kubernetes.run("helm lint --strict chart --set observers.enabled=true");
    let mistyped = kubernetes.attempt("helm template gslb chart --set members.replica=5");
    assert!(mistyped.code == 1 && mistyped.err.contains("'replica'"), "{mistyped:?}");

    // A violation of a Pod Security level is only a warning for a StatefulSet or DaemonSet.
    kubernetes.run("kubectl create namespace gslb");
    kubernetes.run("kubectl label namespace gslb pod-security.kubernetes.io/warn=restricted");
    let installed = kubernetes.run("helm install gslb chart");
    assert!(!installed.err.contains("PodSecurity"), "{installed:?}");
    assert_eq!(list(&kubernetes.installed("gslb")).len(), 4);
    upgrade_adds_members_and_observers(&kubernetes);
    values_reach_other_namespaces(&kubernetes);
    kubernetes.run("helm uninstall gslb");
    assert_eq!(kubernetes.installed("gslb"), json!([]));

    kubernetes.run(
        "kubectl apply --dry-run=server --validate=strict -f deploy/updates/external-dns.yaml",
    );
}

/// `helm upgrade --reuse-values` renders the new templates with the defaults of the installed release.
#[test]
fn chart_renders_with_the_values_of_every_release() {
    programs::need(&[&programs::from_conda("helm")]);
    let home = tempfile::tempdir().unwrap();
    let copy = Command::new("cp").arg("-r").arg(sample("chart")).arg(home.path()).status();
    assert!(copy.unwrap().success());
    let render = || {
        ["observers.enabled", "members.expose.enabled"].map(|flag| {
            let line = format!("template gslb chart --set {flag}=true");
            let output =
                CommandOutput::from_output(&command("helm", home.path(), &line).output().unwrap());
            assert_eq!(output.code, 0, "{output:?}");
            output.out
        })
    };
    let expected = render();
    // The first four releases had no chart.
    for commit in &old::RELEASED[4..] {
        let values = tree::data(&format!("released/{commit}/values.yaml"));
        fs::copy(values, home.path().join("chart/values.yaml")).unwrap();
        assert_eq!(render(), expected, "{commit}");
    }
}

fn chart_equals_manifests(kubernetes: &Kubernetes) {
    let rendered = kubernetes.run("helm template gslb chart --set observers.enabled=true").out;
    let manifests = ["kubernetes-members.yaml", "kubernetes-observers.yaml"].map(objects);
    let mut expected = manifests.each_ref().map(list).concat();
    let mut rendered = list(&parse_objects(&rendered)).to_vec();
    for all in [&mut expected, &mut rendered] {
        all.sort_by_key(|object| format!("{} {}", object["kind"], object["metadata"]["name"]));
    }
    assert_eq!(rendered, expected, "change the chart and the manifests together");
    let chart = &objects("chart/Chart.yaml")[0];
    assert_eq!([&chart["version"], &chart["appVersion"]], [env!("CARGO_PKG_VERSION"); 2]);
}

fn upgrade_adds_members_and_observers(kubernetes: &Kubernetes) {
    let upgraded = kubernetes.run(
        "helm upgrade gslb chart --set members.replicas=5,observers.enabled=true,image.tag=next",
    );
    assert!(
        upgraded.err.contains("PodSecurity") && upgraded.err.contains("hostNetwork"),
        "{upgraded:?}"
    );
    let installed = kubernetes.installed("gslb");
    let [members, observers] =
        ["StatefulSet", "DaemonSet"].map(|kind| &find(&installed, "kind", kind)["spec"]);
    assert_eq!(members["replicas"], 5);
    let pod = &members["template"]["spec"];
    let copier = &pod["initContainers"][0];
    assert_eq!(find(&pod["volumes"], "name", "gslb-4")["secret"]["secretName"], "gslb-4");
    assert_eq!(find(&copier["volumeMounts"], "name", "gslb-4")["mountPath"], "/secrets/gslb-4");
    for container in
        [copier, &pod["containers"][0], &observers["template"]["spec"]["containers"][0]]
    {
        assert_eq!(container["image"], "registry.example.com/gslb:next");
    }
}

/// Installs only members in one namespace and only observers in another, with all optional values.
fn values_reach_other_namespaces(kubernetes: &Kubernetes) {
    for (part, other, kind, count) in
        [("members", "observers", "StatefulSet", 7), ("observers", "members", "DaemonSet", 1)]
    {
        kubernetes.run(&format!(
            "helm install gslb chart --namespace {part} --create-namespace \
             --set {part}.enabled=true,{other}.enabled=false,image.pullSecrets[0].name=pull \
             --set observers.nodeSelector.gslb/edge=null,{part}.nodeSelector.role=dns \
             --set {part}.tolerations[0].operator=Exists,{part}.resources.limits.memory=2Gi \
             --set members.continent=EU,members.expose.enabled=true,members.outbound.proxy=http://proxy:3128 \
             --set members.storage=9Gi,members.storageClassName=fast,members.service.annotations.shared=yes"
        ));
        let installed = kubernetes.installed(part);
        assert_eq!(list(&installed).len(), count);
        let pod = &find(&installed, "kind", kind)["spec"]["template"]["spec"];
        assert_eq!(pod["imagePullSecrets"], json!([{"name": "pull"}]));
        assert_eq!(pod["nodeSelector"], json!({"role": "dns"}));
        assert_eq!(pod["tolerations"], json!([{"operator": "Exists"}]));
        assert_eq!(pod["containers"][0]["resources"]["limits"]["memory"], "2Gi");
    }
    let get = |object: &str| {
        kubernetes.run(&format!("kubectl get {object} --namespace members --output json")).json()
    };
    assert_eq!(get("service/dns")["metadata"]["annotations"]["shared"], "yes");
    assert_eq!(
        get("service/gslb-2")["spec"]["selector"]["statefulset.kubernetes.io/pod-name"],
        "gslb-2"
    );
    let copy = &get("statefulset/gslb")["spec"]["template"]["spec"]["initContainers"][0]["args"];
    assert_eq!(
        list(copy)[3..],
        ["--continent=EU", "--append=[outbound]", "--append=proxy = \"http://proxy:3128\""]
    );
    let claim = &get("statefulset/gslb")["spec"]["volumeClaimTemplates"][0]["spec"];
    assert_eq!(
        [&claim["storageClassName"], &claim["resources"]["requests"]["storage"]],
        ["fast", "9Gi"]
    );
}
