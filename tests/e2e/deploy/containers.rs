//! Tests the files in deploy/containers without a container engine. Namespaces give each node the environment that the
//! files declare: a read-only root with only the binaries, an unprivileged user, a network, volumes and arguments.

use crate::deploy::pipelines::assert_valid;
use crate::traffic::{self, steers_to, www};
use gslb_tests::client::Query;
use gslb_tests::hosts::Hosts;
use gslb_tests::operator::{CommandOutput, Operator, find, list};
use gslb_tests::process::Process;
use gslb_tests::{programs, tree, wait};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

pub(super) fn sample(name: &str) -> PathBuf {
    tree::root().join("deploy/containers").join(name)
}

pub(super) fn objects(name: &str) -> Value {
    parse_objects(&fs::read_to_string(sample(name)).unwrap())
}

/// Parses a YAML stream into an array of its documents.
pub(super) fn parse_objects(text: &str) -> Value {
    text.split("\n---\n").map(|text| serde_saphyr::from_str::<Value>(text).unwrap()).collect()
}

fn texts(value: &Value) -> Vec<String> {
    list(value).iter().map(|text| text.as_str().unwrap().to_owned()).collect()
}

/// Returns the arguments of a Dockerfile instruction that is written in JSON (exec) form.
fn instruction(keyword: &str) -> Vec<String> {
    let text = fs::read_to_string(sample("Dockerfile")).unwrap();
    let line = text.lines().find(|line| line.starts_with(keyword)).unwrap();
    serde_json::from_str(&line[line.find('[').unwrap()..]).unwrap()
}

/// Returns the `gslbctl` arguments from the line of docs/containers.md that contains `text`.
fn command_from_manual(text: &str) -> String {
    let page = fs::read_to_string(tree::root().join("docs/containers.md")).unwrap();
    let line = page.lines().find(|line| line.contains(text)).unwrap();
    line.split_once("ctl ").unwrap().1.to_owned()
}

fn sh(script: &str) {
    let output =
        CommandOutput::from_output(&Command::new("sh").args(["-ec", script]).output().unwrap());
    assert_eq!(output.code, 0, "{script}\n{output:?}");
}

#[test]
fn container_files_match_published_schemas() {
    programs::need(&["check-jsonschema", "kubernetes-validate"]);
    assert_valid("vendor.compose-spec", &[sample("compose.yaml")]);
    let mut check = Command::new(programs::find("kubernetes-validate").unwrap());
    check
        .arg("--strict")
        .args(["kubernetes-members.yaml", "kubernetes-observers.yaml"].map(sample));
    let output = CommandOutput::from_output(&check.output().unwrap());
    assert!(output.code == 0 && output.out.matches(" passed ").count() == 5, "{output:?}");
    let read = |path: PathBuf| fs::read_to_string(path).unwrap();
    let manifest: toml::Table = read(tree::root().join("Cargo.toml")).parse().unwrap();
    let rust = manifest["workspace"]["package"]["rust-version"].as_str().unwrap();
    assert!(read(sample("Dockerfile")).contains(&format!("/rust:{rust}-")));
    assert!(read(sample("Dockerfile.dockerignore")).contains("deploy/containers/lab\n"));
}

/// A stand-in for a container engine: an image directory, and hosts to run it on.
struct Engine {
    hosts: Hosts,
    dir: tempfile::TempDir,
}

#[derive(Clone, Default)]
struct Container {
    host: usize,
    user: u64,
    /// The sysctls to set, each as `name=value`.
    sysctls: Vec<String>,
    /// The volumes to mount, each as `source:target`.
    volumes: Vec<String>,
    directory: String,
}

impl Engine {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (root, program) = (dir.path().join("root"), programs::gslb_node());
        // Copy the shared libraries into the image, because the test binary needs the C library. The binary in the real
        // image does not.
        sh(&format!(
            "umask 022; mkdir {root:?}; cd {root:?}; mkdir -p usr/bin etc proc project var/lib/gslb secrets/gslb-0 \
             secrets/gslb-1 secrets/gslb-2; touch usr/bin/gslb-node etc/hosts; ln -s gslb-node usr/bin/gslbctl; \
             for library in $(ldd {program:?} | grep -o '/[^ ]*'); do install -D $library ./$library; done"
        ));
        Self { hosts: Hosts::new(4), dir }
    }

    fn path(&self, name: &str) -> String {
        self.dir.path().join(name).display().to_string()
    }

    fn command(&self, container: &Container, args: &[String]) -> Command {
        let Container { host, user, sysctls, volumes, directory } = container;
        let (root, program) = (self.path("root"), programs::gslb_node());
        let mut script =
            format!("mount --bind {root} {root}; mount -o remount,bind,ro {root}; cd {root}; ");
        script += &format!("mount -t proc proc proc; mount --bind {program:?} usr/bin/gslb-node; ");
        for (name, value) in sysctls.iter().map(|sysctl| sysctl.split_once('=').unwrap()) {
            script += &format!("echo '{value}' > /proc/sys/{}; ", name.replace('.', "/"));
        }
        for (from, to) in volumes.iter().map(|volume| volume.split_once(':').unwrap()) {
            script += &format!("mount --bind {from} .{to}; ");
        }
        script += &format!(
            "exec setpriv --no-new-privs unshare --root=. --wd=/{directory} --setgid={user} --setuid={user} \
             /usr/bin/\"$@\""
        );
        let mut command = Command::new("ip");
        command
            .args(["netns", "exec", self.hosts.name(*host), "sh", "-ec", &script, "sh"])
            .args(args);
        command
    }

    fn run(&self, container: &Container, args: &[String]) -> CommandOutput {
        CommandOutput::from_output(&self.command(container, args).output().unwrap())
    }

    fn start(&self, container: &Container, args: &[String]) -> Process {
        let args = [&instruction("ENTRYPOINT"), args, &["--end-with-stdin".to_owned()]].concat();
        let name = format!("{}-{}.log", container.user, container.host);
        Process::start(&name, &mut self.command(container, &args), Path::new(&self.path(&name)))
    }

    /// Waits until the nodes have formed a cluster, then applies a traffic file and checks their answers.
    fn assert_cluster(&self, operator: &Operator) {
        operator.until("three voters", "node list", |listed| {
            list(&listed["nodes"]).iter().filter(|node| node["member"] == "voter").count() == 3
        });
        fs::write(self.path("traffic.toml"), traffic::file(&[])).unwrap();
        operator.retry("apply -f", &[&self.path("traffic.toml")]);
        (0..3).for_each(|host| self.assert_answers(host));
    }

    fn assert_answers(&self, host: usize) {
        www().until(SocketAddr::new(self.hosts.address(host), 53), steers_to(0));
    }
}

/// Configures a node with the `patient` Raft timers, because the test machine may be slow.
fn use_patient_timers(dir: &str) {
    sh(&format!("sed -i 's/^timers = .*/timers = \"patient\"/' {dir}/node.toml"));
}

#[test]
fn compose_services_form_cluster() {
    let Some(()) = Hosts::enter(&["setpriv", "curl"]) else { return };
    let (engine, compose) = (Engine::new(), objects("compose.yaml"));
    let (services, here) = (&compose[0]["services"], engine.path("here"));
    sh(&format!("install -d -o 1000 -g 1000 {here}; ip addr add 172.30.53.1/24 dev lab"));
    let container = |host: usize, service: &Value| Container {
        host,
        user: 1_000,
        sysctls: (service["sysctls"].as_object().unwrap().iter())
            .map(|(name, value)| format!("{name}={}", value.as_str().unwrap()))
            .collect(),
        volumes: texts(&service["volumes"])
            .iter()
            .map(|volume| volume.replacen('.', &here, 1))
            .collect(),
        directory: service["working_dir"].as_str().unwrap_or_default().to_owned(),
    };
    let init =
        command_from_manual("cluster init --dir lab").split(' ').map(str::to_owned).collect();
    let init = [texts(&services["gslbctl"]["entrypoint"]), init].concat();
    let made = engine.run(&container(3, &services["gslbctl"]), &init);
    assert_eq!(made.code, 0, "{made:?}");
    let first = container(0, &services["n1"]);
    let health = || engine.run(&first, &instruction("HEALTHCHECK"));
    assert_eq!(health().code, 1);
    let mut nodes = [0, 1, 2].map(|host| {
        let service = &services[format!("n{}", host + 1)];
        let address = service["networks"]["nodes"]["ipv4_address"].as_str().unwrap();
        sh(&format!("ip -n {} addr add {address}/24 dev eth0", engine.hosts.name(host)));
        use_patient_timers(&format!("{here}/lab/n{}", host + 1));
        engine.start(&container(host, service), &instruction("CMD"))
    });
    let context = services["gslbctl"]["environment"]["GSLBCTL_CONTEXT"].as_str().unwrap();
    let operator = Operator::new(Path::new(&context.replace("/project", &here)));
    // The health check must pass without a traffic file, because `up --wait` runs before one is applied.
    wait::until_matches("a healthy container", health, |output| output.code == 0);
    engine.assert_cluster(&operator);
    sh(&format!("ip -n {} addr add 172.30.53.128/24 dev eth0", engine.hosts.name(3)));
    let service = &services["console"];
    let mut command = engine.command(&container(3, service), &texts(&service["entrypoint"]));
    command.env("GSLBCTL_CONTEXT", service["environment"]["GSLBCTL_CONTEXT"].as_str().unwrap());
    let mut console =
        Process::start("console", &mut command, Path::new(&engine.path("console.log")));
    console.wait_for("The address works once");
    let port = texts(&service["ports"])[0].rsplit_once(':').unwrap().1.parse().unwrap();
    let published = SocketAddr::new(engine.hosts.address(3), port);
    assert_eq!(console_status(published, "127.0.0.1", &console.log()), "303");
    operator.retry("node drain n1", &[]);
    wait::until_matches("an unhealthy container", health, |output| {
        output.code == 1 && output.err.contains("[-]drained")
    });
    let status = fs::read_to_string(format!("/proc/{}/status", nodes[0].id())).unwrap();
    assert!(
        status.contains("Uid:\t1000\t1000") && status.contains("CapEff:\t0000000000000000"),
        "{status}"
    );
    assert!(nodes[2].stop().success());
}

/// Sends a request to the console at `address` as a browser does through a published port, with `host` in the URL.
/// Returns the HTTP status.
fn console_status(address: SocketAddr, host: &str, log: &str) -> String {
    let path = log.split_once("/enter").unwrap().1.lines().next().unwrap();
    let mut curl = Command::new("curl");
    curl.args(["-s", "--noproxy", "*", "-o", "/dev/null", "-w", "%{http_code}", "-H"]);
    curl.arg(format!("Host: {host}:{}", address.port()))
        .arg(format!("http://{address}/enter{path}"));
    CommandOutput::from_output(&curl.output().unwrap()).out
}

#[test]
fn demo_runs_in_the_image_and_opens_ports_only_on_request() {
    let Some(()) = Hosts::enter(&["setpriv", "curl"]) else { return };
    let engine = Engine::new();
    let (root, tmp, ip) = (engine.path("root"), engine.path("tmp"), engine.hosts.address(0));
    let dockerfile = fs::read_to_string(sample("Dockerfile")).unwrap();
    let layout = dockerfile.split("\nRUN ").last().unwrap().split("\n\n").next().unwrap();
    let layout = layout.replace("/image", &root).replace("/volume", &engine.path("volume"));
    sh(&format!(
        "umask 022; {layout}; cp -a {root}/tmp {tmp}; mkdir {root}/dev; touch {root}/dev/null"
    ));
    let volumes = vec![format!("{tmp}:/tmp"), "/dev/null:/dev/null".to_owned()];
    let container = Container { user: 65_532, volumes, ..Container::default() };
    let command = |line: &str| {
        let mut command =
            engine.command(&container, &Vec::from_iter(line.split(' ').map(str::to_owned)));
        command.env("HOME", "/").env_remove("TMPDIR").env_remove("XDG_CONFIG_HOME");
        command
    };
    let exec = |line: &str| CommandOutput::from_output(&command(line).output().unwrap());
    let start = |name: &str, line: &str| {
        let mut demo = Process::start(name, &mut command(line), Path::new(&engine.path(name)));
        demo.wait_for("Ctrl-C ends the demo.");
        demo
    };
    let open_ports = || {
        let sockets = Command::new("ss").args(["-N", engine.hosts.name(0), "-Hlntu"]).output();
        let sockets = CommandOutput::from_output(&sockets.unwrap()).out;
        let local = sockets.lines().map(|line| line.split_whitespace().nth(4).unwrap());
        let open =
            local.filter(|it| !it.starts_with("127.")).map(|it| it.rsplit_once(':').unwrap().1);
        BTreeSet::from_iter(open.map(|port| port.parse::<u16>().unwrap()))
    };
    let refused = exec("gslb-node demo --listen 10.77.0.99");
    assert!(refused.code == 1 && refused.err.contains("does not have this address"), "{refused:?}");
    let mut demo = start("closed.log", "gslb-node demo");
    assert_eq!(open_ports(), BTreeSet::new());
    assert!(demo.stop().success());

    for (listen, host) in [("0.0.0.0", "127.0.0.1"), ("10.77.0.1", "10.77.0.1")] {
        let mut demo = start(listen, &format!("gslb-node demo --listen {listen}"));
        assert_eq!(open_ports(), [5301, 5302, 5303, 5314].into());
        let (banner, console) = (demo.log(), SocketAddr::new(ip, 5314));
        assert!(banner.contains(&format!("http://{host}:5314/enter")), "{banner}");
        assert_eq!(console_status(console, "other.example", &banner), "421");
        assert_eq!(console_status(console, host, &banner), "303");
        let germany = Query::new("www.gslb.example.", "A").subnet("194.25.0.0/24");
        let commands = banner.lines().filter(|line| line.starts_with("  gslb"));
        let commands = Vec::from_iter(commands.map(|line| line.split('#').next().unwrap().trim()));
        // The banner's commands kill, revive and drain the region.
        for (at, region) in ["127.0.2.", "127.0.1.", "127.0.2."].into_iter().enumerate() {
            let output = exec(commands[at]);
            assert_eq!(output.code, 0, "{}: {output:?}", commands[at]);
            let answer = germany.ask(SocketAddr::new(ip, 5301)).data();
            assert!(answer[0].starts_with(region), "{}: {answer:?}", commands[at]);
        }
        assert!(demo.stop().success());
    }
}

/// Mounts a node's files the way the kubelet mounts a Secret: owned by root, readable by the group, and behind
/// symlinks.
fn mount_secret(source: &str, target: &str) {
    sh(&format!(
        "install -d -m 755 {target} {target}/..data; find {source} -maxdepth 1 -type f -exec install -m 440 -g 65532 -t {target}/..data {{}} +"
    ));
    for file in
        fs::read_dir(format!("{target}/..data")).unwrap().map(|file| file.unwrap().file_name())
    {
        symlink(Path::new("..data").join(&file), Path::new(target).join(&file)).unwrap();
    }
}

/// Builds the stand-in for one container of a Kubernetes pod, and returns it with its arguments. Each Secret is mounted
/// from a directory named after it. Other volumes are mounted from a directory private to the pod.
fn pod_container(
    engine: &Engine,
    host: usize,
    pod: &Value,
    container: &Value,
) -> (Container, Vec<String>) {
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let volume = |mount: &Value| {
        let secret =
            find(&pod["volumes"], "name", &text(&mount["name"]))["secret"]["secretName"].as_str();
        let dir = secret.map_or(format!("volume-{host}"), |name| format!("secret-{name}"));
        format!("{}:{}", engine.path(&dir), text(&mount["mountPath"]))
    };
    let mut volumes: Vec<String> = list(&container["volumeMounts"]).iter().map(volume).collect();
    volumes.push("/etc/hosts:/etc/hosts".to_owned());
    let security = &pod["securityContext"];
    let sysctl = |entry: &Value| format!("{}={}", text(&entry["name"]), text(&entry["value"]));
    let (user, sysctls) = (
        security["runAsUser"].as_u64().unwrap(),
        list(&security["sysctls"]).iter().map(sysctl).collect(),
    );
    let args = texts(&container["args"])
        .iter()
        .map(|arg| arg.replace("$(POD)", &format!("gslb-{host}")))
        .collect();
    (Container { host, user, sysctls, volumes, ..Container::default() }, args)
}

/// Runs the HTTP probes as the kubelet does: at the pod's address, without a client certificate, and without verifying
/// the node's certificate.
fn assert_probes_pass(engine: &Engine, host: usize, container: &Value) {
    for probe in
        ["startupProbe", "livenessProbe", "readinessProbe"].map(|kind| &container[kind]["httpGet"])
    {
        let [scheme, port, path] =
            ["scheme", "port", "path"].map(|key| probe[key].as_str().unwrap());
        let port = &find(&container["ports"], "name", port)["containerPort"];
        let url = format!("{scheme}://{}:{port}{path}", engine.hosts.address(host));
        let get = || {
            CommandOutput::from_output(
                &Command::new("curl").args(["-ksf", "--noproxy", "*", &url]).output().unwrap(),
            )
        };
        wait::until_matches(&url, get, |output| output.code == 0);
    }
}

#[test]
fn kubernetes_pods_form_cluster_with_observer() {
    let Some(()) = Hosts::enter(&["setpriv", "curl"]) else { return };
    let (engine, members) = (Engine::new(), objects("kubernetes-members.yaml"));
    let set = find(&members, "kind", "StatefulSet");
    let (pod, prod) = (&set["spec"]["template"]["spec"], engine.path("prod"));
    let [service, namespace] = [&set["spec"]["serviceName"], &set["metadata"]["namespace"]]
        .map(|value| value.as_str().unwrap());
    let domain = format!("{service}.{namespace}.svc.cluster.local");
    let line = |host| format!("{} gslb-{host}.{domain}\n", engine.hosts.address(host));
    fs::write(engine.path("hosts"), [0, 1, 2].map(line).concat()).unwrap();
    let init = command_from_manual("cluster init --dir prod");
    let (work, program) = (engine.path(""), programs::gslbctl());
    sh(&format!(
        "cd {work}; chmod 644 hosts; mount --bind hosts /etc/hosts; D={domain}; {program:?} {init}"
    ));
    for host in 0..3 {
        use_patient_timers(&format!("{prod}/gslb-{host}"));
        mount_secret(&format!("{prod}/gslb-{host}"), &engine.path(&format!("secret-gslb-{host}")));
    }
    let copy = |host: usize, identity_host: usize| {
        let (container, _) = pod_container(&engine, host, pod, &pod["initContainers"][0]);
        let (_, args) = pod_container(&engine, identity_host, pod, &pod["initContainers"][0]);
        engine.run(&container, &[instruction("ENTRYPOINT"), args].concat())
    };
    let start = |host: usize| {
        sh(&format!("install -d -m 2775 -g 65532 {work}/volume-{host}"));
        let copied = copy(host, host);
        assert_eq!(copied.code, 0, "{copied:?}");
        let (container, args) = pod_container(&engine, host, pod, &pod["containers"][0]);
        engine.start(&container, &args)
    };
    let mut nodes = [0, 1, 2].map(start);
    let operator = Operator::new(&Path::new(&prod).join("ctl.toml"));
    engine.assert_cluster(&operator);
    // A recreated pod finds its data, and the init container refuses a volume that belongs to another node.
    assert!(nodes[1].stop().success());
    assert!(copy(1, 2).err.contains("belongs to another node (gslb-1"));
    nodes[1] = start(1);
    assert_probes_pass(&engine, 1, &pod["containers"][0]);
    engine.assert_answers(1);

    let add = command_from_manual("node add edge-1").replace("203.0.113.7", "10.77.0.4");
    operator.retry(&add.replace("--out edge-1", "--out"), &[&engine.path("volume-3")]);
    sh(&format!("chown -R 65532:65532 {work}/volume-3"));
    let pod = &objects("kubernetes-observers.yaml")[0]["spec"]["template"]["spec"];
    let (mut container, args) = pod_container(&engine, 3, pod, &pod["containers"][0]);
    container.sysctls.push("net.ipv4.ip_unprivileged_port_start=53".to_owned());
    let _observer = engine.start(&container, &args);
    assert_probes_pass(&engine, 3, &pod["containers"][0]);
    engine.assert_answers(3);
    let ready = engine.run(&container, &instruction("HEALTHCHECK"));
    assert_eq!(ready.code, 0, "{ready:?}");
    // Signing needs cluster.key, which a node rejects if the file is readable by its group.
    operator.retry("dnssec enable shop.example --reason test", &[]);
}
