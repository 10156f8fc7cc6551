//! Tests joining with invite tokens, and founding a cluster in one step.

use crate::cli::startup_errors::gslb_node;
use crate::traffic;
use gslb_identity::{Admission, Authority, ClusterKey, Identity, NodeKey, NodeName};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::{CommandOutput, Operator, find, list};
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, wait};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

/// Returns a node with an empty directory.
fn new_node(cluster: &Cluster, name: &str) -> Node {
    Node::new(name, cluster.directory().join(name), loopback::fresh(), 5353)
}

/// Runs `gslb-node --join` with a token and a target directory, and returns the output.
fn try_join(cluster: &Cluster, token: &Path, node_dir: &Path) -> CommandOutput {
    let (api, token) = (cluster.nodes[0].api(), token.display().to_string());
    let dir = node_dir.display().to_string();
    gslb_node(&["--join", &api, "--token-file", &token, "--dir", &dir])
}

/// Writes a modified copy of a token file, and returns its path.
fn modified_token(token: &Path, name: &str, change: impl Fn(&str) -> String) -> PathBuf {
    let path = token.with_file_name(name);
    fs::write(&path, change(&fs::read_to_string(token).unwrap())).unwrap();
    path
}

fn node_id(cluster: &Cluster, name: &str) -> Option<u64> {
    find(&cluster.operator.json("node list")["nodes"], "name", name)["id"].as_u64()
}

#[test]
fn nodes_join_with_single_use_tokens() {
    let mut cluster =
        Cluster::form(&Setup { nodes: 1, geoip_files: Vec::new(), ..Setup::default() });
    let second = cluster.invite("n2");
    cluster.invite("n3");
    cluster.wait_for_voters();
    cluster.apply(&traffic::file(&[]));
    let audit = cluster.operator.run("audit", &[]).out;
    for change in
        ["node invite n2", "node n2 joins by its invite", "key that signs the certificates"]
    {
        assert!(audit.contains(change), "{change} in {audit}");
    }
    let listed = cluster.operator.run("node list", &[]).out;
    assert!(listed.contains("until 20"), "{listed}");
    let joined = format!("does not list https://{}", cluster.nodes[1].api());
    assert!(listed.contains(&joined), "{joined}: {listed}");
    token_works_only_once(&cluster, &second);
    interrupted_join_keeps_node_id(&mut cluster);
    invalid_joins_are_refused(&cluster);
    invite_expires(&cluster);
    no_secret_is_leaked(&cluster);
}

fn token_works_only_once(cluster: &Cluster, token: &Path) {
    let output = try_join(cluster, token, &cluster.directory().join("twice"));
    assert_eq!(output.code, 1, "{output:?}");
    assert!(output.err.contains("node n2 has used this token already"), "{output:?}");
    assert!(!cluster.directory().join("twice/identity.toml").exists());
}

/// Checks that a node whose first join was interrupted before it stored its identity can join again with the same key
/// and ID.
fn interrupted_join_keeps_node_id(cluster: &mut Cluster) {
    let mut node = new_node(cluster, "n4");
    let token = cluster.token(&node, "1h");
    fs::create_dir_all(&node.directory).unwrap();
    node.write_config(&[]);
    node.joins = Some((cluster.nodes[1].api(), token));
    let complete = node.directory.join("identity.toml");
    // Occupy the Raft port to interrupt the join. The node then exits after it has written its identity, but before the
    // cluster has recorded its data directory.
    let taken = std::net::TcpListener::bind(node.raft()).unwrap();
    node.start();
    wait::until_true("the identity to be written", || complete.exists());
    assert!(!node.process().wait().success(), "{}", node.log());
    node.kill();
    drop(taken);
    let first = node_id(cluster, "n4");
    let key = fs::read(node.directory.join("node.key")).unwrap();
    for lost in ["identity.toml", "node.pem", "ca.pem", "cluster.key"] {
        fs::remove_file(node.directory.join(lost)).unwrap();
    }
    // Simulate an interruption before the node created any data.
    let _ = fs::remove_dir_all(node.directory.join("data"));
    node.start();
    wait::until_true("the identity to be written again", || complete.exists());
    assert_eq!(node_id(cluster, "n4"), first);
    assert_eq!(fs::read(node.directory.join("node.key")).unwrap(), key);
    cluster.nodes.push(node);
    cluster.wait_for_voters();
    // Once the node has joined, it starts even without the token file.
    let node = cluster.nodes.last_mut().unwrap();
    node.kill();
    fs::remove_file(&node.joins.as_ref().unwrap().1).unwrap();
    node.start();
    cluster.operator.until("n4 to run again", "status", |status| {
        find(&status["nodes"], "name", "n4")["heard"] == true
    });
}

fn invalid_joins_are_refused(cluster: &Cluster) {
    let node = new_node(cluster, "n5");
    let token = cluster.token(&node, "1h");
    let dir = cluster.directory().join("n5");
    // A token that was issued for another node is refused.
    let other =
        modified_token(&token, "other.token", |t| t.replace("node = \"n5\"", "node = \"n6\""));
    let output = try_join(cluster, &other, &dir);
    assert!(output.code == 2 && output.err.contains("not for node n6"), "{output:?}");
    // A guessed token is refused.
    let guess = modified_token(&token, "guess.token", |text| {
        let start = text.find("gslb_n5_").unwrap() + 8;
        format!("{}{}{}", &text[..start], "0".repeat(64), &text[start + 64..])
    });
    let output = try_join(cluster, &guess, &dir);
    assert!(output.code == 1 && output.err.contains("not known here"), "{output:?}");
    // The secret is not sent to a server whose certificate comes from another CA.
    let foreign = Authority::create("lab").unwrap();
    let pin = modified_token(&token, "pin.token", |text| {
        let (begin, end) = ("-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----\n");
        let (from, to) = (text.find(begin).unwrap(), text.rfind(end).unwrap() + end.len());
        format!("{}{}{}", &text[..from], foreign.certificate_pem(), &text[to..])
    });
    let output = try_join(cluster, &pin, &dir);
    assert!(
        output.code == 1 && output.err.contains("belongs to another cluster than"),
        "{output:?}"
    );
    let output = gslb_node(&["--join", "127.0.0.1:1", "--token-file", "none"]);
    assert!(output.code == 2 && output.err.contains("--dir"), "{output:?}");
    assert_eq!(node_id(cluster, "n5"), None);
    // The token must still be usable after the failed attempts. Joining with it writes the node's identity and
    // configuration into one directory.
    let output = cluster.operator.run("node invites", &[]);
    assert!(output.out.contains("n5") && output.out.contains("waits"), "{output:?}");
    let taken = std::net::TcpListener::bind(node.raft()).unwrap();
    let output = try_join(cluster, &token, &dir);
    assert!(
        output.code == 1 && output.err.contains("another program already uses this port"),
        "{output:?}"
    );
    drop(taken);
    let starter = fs::read_to_string(dir.join("node.toml")).unwrap();
    assert!(starter.contains(&node.api()), "{starter}");
    assert_eq!(Identity::load(&dir).unwrap().name, "n5");
    cluster.operator.run("node remove n5", &[]);
    // Removing the node retires its ID, and the token cannot be used again.
    fs::remove_file(dir.join("identity.toml")).unwrap();
    let output = try_join(cluster, &token, &dir);
    assert!(output.code == 1 && output.err.contains("has used this token already"), "{output:?}");
}

fn invite_expires(cluster: &Cluster) {
    let node = new_node(cluster, "n7");
    let token = cluster.token(&node, "1s");
    cluster.operator.until("the invite to expire", "node invites", |invites| {
        !invites.to_string().contains("n7")
    });
    let output = try_join(cluster, &token, &node.directory);
    assert!(output.code == 1 && output.err.contains("not known here"), "{output:?}");
    assert!(cluster.operator.run("audit", &[]).out.contains("invite of node n7 has expired"));
    let gone = cluster.operator.run("node uninvite n7", &[]);
    assert!(gone.out.contains("invite of node n7 has expired"), "{gone:?}");
}

/// Checks that no secret appears in a backup, an export, a log or any node's stored state.
fn no_secret_is_leaked(cluster: &Cluster) {
    let backup = cluster.directory().join("lab.gslb");
    cluster.operator.run("snapshot save", &[&backup.display().to_string()]);
    let context = cluster.operator.context().parent().unwrap().to_owned();
    let cluster_key = ClusterKey::load(&context).unwrap().unwrap();
    let hex = cluster_key.to_hex();
    let raw: Vec<u8> =
        (0..32).map(|at| u8::from_str_radix(&hex[2 * at..2 * at + 2], 16).unwrap()).collect();
    let token = fs::read_to_string(cluster.directory().join("n2.token")).unwrap();
    let at = token.find("gslb_n2_").unwrap();
    let secret = token[at..at + 72].to_owned();
    let mut contents = vec![("backup", fs::read(&backup).unwrap())];
    for (source, command) in
        [("export", "export"), ("invites", "node invites --json"), ("audit", "audit --json")]
    {
        contents.push((source, cluster.operator.run(command, &[]).out.into_bytes()));
    }
    for node in &cluster.nodes {
        contents.push(("log", node.log().into_bytes()));
        let mut dirs = vec![node.directory.join("data")];
        while let Some(dir) = dirs.pop() {
            for entry in fs::read_dir(dir).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    dirs.push(path);
                } else {
                    contents.push(("data", fs::read(path).unwrap()));
                }
            }
        }
    }
    assert!(contents.iter().any(|(source, bytes)| *source == "data" && bytes.len() > 1_000));
    let hidden: [&[u8]; 4] = [hex.as_bytes(), &raw, secret.as_bytes(), b"PRIVATE KEY"];
    for (source, bytes) in contents {
        for secret in hidden {
            let found = bytes.windows(secret.len()).any(|part| part == secret);
            assert!(!found, "{source} holds a secret of {} bytes", secret.len());
        }
    }
}

#[test]
fn ports_can_be_changed_before_first_start() {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path().join("lab");
    let [one, other] = [loopback::fresh(), loopback::fresh()];
    let mut init = Command::new(programs::gslbctl());
    init.args(["cluster", "init", "--name", "lab", "--dir"]).arg(&dir);
    // Put two of the nodes on the same host.
    for node in [
        format!("n1={one}:8101,dns=5301"),
        format!("n2={one}:8111,raft=8119,dns=5302"),
        format!("n3={other},dns=5303"),
    ] {
        init.args(["--node", &node]);
    }
    let output = CommandOutput::from_output(&init.output().unwrap());
    assert_eq!(output.code, 0, "{output:?}");
    // Edit the generated configurations: give two nodes the same Raft port number, and give one node a different API
    // port.
    let change = |name: &str, changes: &[(&str, &str)]| {
        let file = dir.join(name).join("node.toml");
        let mut text = fs::read_to_string(&file).unwrap();
        for (from, to) in changes {
            assert!(text.contains(from), "{from} in {text}");
            text = text.replace(from, to);
        }
        fs::write(&file, text + "timers = \"patient\"\n").unwrap();
        file
    };
    let files = [
        change("n1", &[(":8102", ":9102")]),
        change("n2", &[]),
        change("n3", &[(":8054", ":9102"), (":8053", ":9053")]),
    ];
    let mut nodes = Vec::new();
    for (file, name) in files.iter().zip(["n1", "n2", "n3"]) {
        let checked = gslb_node(&["check", "--config", &file.display().to_string()]);
        assert_eq!(checked.code, 0, "{checked:?}");
        let mut command = Command::new(programs::gslb_node());
        command.arg("--end-with-stdin").arg("--config").arg(file);
        nodes.push(Process::start(name, &mut command, &dir.join(name).join("log.txt")));
    }
    let operator = Operator::new(&dir.join("ctl.toml"));
    let listed = operator.until("all three to vote", "node list", |listed| {
        list(&listed["nodes"]).iter().filter(|node| node["member"] == "voter").count() == 3
    });
    for (index, raft, api) in [
        (0, format!("{one}:9102"), format!("{one}:8101")),
        (1, format!("{one}:8119"), format!("{one}:8111")),
        (2, format!("{other}:9102"), format!("{other}:9053")),
    ] {
        let node = &listed["nodes"][index];
        assert_eq!((&node["raft"], &node["api"]), (&raft.into(), &api.into()), "{listed}");
    }
}

#[test]
fn cluster_starts_in_one_step_and_renews_certificates() {
    let mut cluster = traffic::cluster(3);
    assert_eq!(node_id(&cluster, "n3"), Some(3));
    cluster.invite("n4");
    cluster.wait_for_voters();
    // Give the new node a 90-day certificate that was issued 85 days ago. Sign it with an issuing key, as the nodes do.
    let dir = cluster.nodes[3].directory.clone();
    let identity = Identity::load(&dir).unwrap();
    let authority = Authority::load(cluster.operator.context().parent().unwrap()).unwrap();
    let key = NodeKey::load_or_create(&dir).unwrap();
    let address = cluster.nodes[3].address().to_string();
    let node = NodeName { id: 4, name: "n4".to_owned(), hosts: vec![address] };
    let day = Duration::from_secs(86_400);
    let issuing = authority.make_issuing_key().unwrap();
    let request = key.request().unwrap();
    let old = issuing.sign(&node, &request, SystemTime::now() - day * 85, Some(day * 90)).unwrap();
    cluster.nodes[3].kill();
    let admission = Admission {
        cluster: identity.cluster.clone(),
        cluster_uuid: identity.cluster_uuid.clone(),
        node_id: 4,
        name: "n4".to_owned(),
        witness: false,
        ca_pem: authority.certificate_pem().to_owned(),
        cert_pem: old,
    };
    admission.save(&dir).unwrap();
    let before = fs::read(dir.join("node.key")).unwrap();
    cluster.nodes[3].start();
    wait::until("the certificate to be renewed", || {
        let now = Identity::load(&dir).map_err(|error| error.to_string())?;
        let ends = SystemTime::UNIX_EPOCH
            + Duration::from_secs(u64::try_from(now.validity().ends_s).unwrap());
        let left = ends.duration_since(SystemTime::now()).unwrap_or_default();
        if left > day * 89 { Ok(()) } else { Err(format!("{left:?} left")) }
    });
    assert_ne!(fs::read(dir.join("node.key")).unwrap(), before, "the key is new, too");
    cluster.operator.until("the new certificate to be used", "status", |status| {
        let own = Identity::load(&dir).unwrap().validity().ends_s;
        find(&status["nodes"], "name", "n4")["report"]["certificate"]["ends_s"] == own
    });
    let audit = cluster.operator.run("audit", &[]).out;
    assert!(audit.contains("new certificate for node 4"), "{audit}");
    cluster.operator.run("set-weight iad 7 --wait", &[]);
}

#[test]
fn issuing_key_and_cluster_key_are_rotated() {
    let mut cluster =
        Cluster::form(&Setup { nodes: 2, geoip_files: Vec::new(), ..Setup::default() });
    let dir = cluster.operator.context().parent().unwrap().to_owned();
    // Creating an issuing key requires ca.key, is audited, and can be repeated.
    let hidden = dir.join("ca.hidden");
    fs::rename(dir.join("ca.key"), &hidden).unwrap();
    let output = cluster.operator.attempt("cluster issuer", &[]);
    assert!(output.code != 0 && output.err.contains("ca.key"), "{output:?}");
    fs::rename(&hidden, dir.join("ca.key")).unwrap();
    assert!(cluster.operator.run("node invites", &[]).out.contains("cannot sign certificates"));
    cluster.operator.run("cluster issuer --reason CHG-1", &[]);
    assert!(cluster.operator.run("node invites", &[]).out.contains("sign certificates until"));
    let waiting = new_node(&cluster, "n3");
    let token = cluster.token(&waiting, "1h");
    cluster.operator.run("cluster issuer --reason CHG-2", &[]);
    let audit = cluster.operator.run("audit", &[]).out;
    assert_eq!(audit.matches("new key that signs the certificates of nodes").count(), 2, "{audit}");
    // Rotate the cluster key.
    let old = fs::read(dir.join("cluster.key")).unwrap();
    cluster.operator.run("cluster rotate-key --reason INC-9", &[]);
    let new = fs::read(dir.join("cluster.key")).unwrap();
    assert!(new != old && fs::read(dir.join("cluster.key.old")).unwrap() == old);
    let wait_for_warnings = |cluster: &Cluster, wanted: &[&str]| {
        let status = || cluster.operator.run("status --wide", &[]).out;
        wait::until_matches("status to list the nodes without the new key", status, |status| {
            ["n1", "n2"].iter().all(|name| {
                let warning = format!("node {name} cannot decrypt the cluster's keys");
                status.contains(&warning) == wanted.contains(name)
            })
        });
    };
    wait_for_warnings(&cluster, &["n1", "n2"]);
    let output = try_join(&cluster, &token, &cluster.directory().join("early"));
    assert!(output.code == 1 && output.err.contains("another cluster.key"), "{output:?}");
    for (node, left) in [(0, &["n2"][..]), (1, &[])] {
        fs::write(cluster.nodes[node].directory.join("cluster.key"), &new).unwrap();
        wait_for_warnings(&cluster, left);
    }
    // A node that was invited before the rotation can still join, and receives the new key.
    cluster.start_with(waiting, token);
    cluster.wait_for_voters();
    assert_eq!(fs::read(cluster.nodes[2].directory.join("cluster.key")).unwrap(), new);
}
