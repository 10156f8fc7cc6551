//! Tests joining with invite tokens, and founding a cluster in one step.

use crate::cli::startup_errors::{gslb_node, run};
use crate::traffic;
use gslb_identity::{Admission, Authority, ClusterKey, Identity, NodeKey, NodeName};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::{Operator, Said, find, list};
use gslb_tests::process::Process;
use gslb_tests::registers::only;
use gslb_tests::{loopback, programs, wait};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, SystemTime};

/// Returns a node with an empty directory.
fn new_node(cluster: &Cluster, name: &str) -> Node {
    Node::new(name, cluster.folder().join(name), loopback::fresh(), 5353)
}

/// Runs `gslb-node --join` with a token and a target directory, and returns the output.
fn attempt(cluster: &Cluster, token: &Path, folder: &Path) -> Said {
    let (at, token) = (cluster.nodes[0].api(), token.display().to_string());
    let dir = folder.display().to_string();
    gslb_node(&["--join", &at, "--token-file", &token, "--dir", &dir])
}

/// Writes a modified copy of a token file, and returns its path.
fn changed(token: &Path, name: &str, change: impl Fn(&str) -> String) -> PathBuf {
    let path = token.with_file_name(name);
    fs::write(&path, change(&fs::read_to_string(token).unwrap())).unwrap();
    path
}

fn number(cluster: &Cluster, name: &str) -> Option<u64> {
    find(&cluster.operator.json("node list")["nodes"], "name", name)["id"].as_u64()
}

#[test]
fn three_nodes_come_together_by_tokens_and_no_token_serves_twice() {
    let mut cluster = Cluster::form(&Setup { nodes: 1, places: Vec::new(), ..Setup::default() });
    let second = cluster.invite("n2");
    cluster.invite("n3");
    cluster.wait_for_voters();
    cluster.apply(&traffic::file(&[]));
    let told = cluster.operator.run("audit", &[]).out;
    for change in
        ["node invite n2", "node n2 joins by its invite", "key that signs the certificates"]
    {
        assert!(told.contains(change), "{change} in {told}");
    }
    let listed = cluster.operator.run("node list", &[]).out;
    assert!(listed.contains("until 20"), "{listed}");
    let joined = format!("does not list https://{}", cluster.nodes[1].api());
    assert!(listed.contains(&joined), "{joined}: {listed}");
    a_token_is_spent_once(&cluster, &second);
    a_node_that_was_cut_off_while_it_joined_gets_its_number(&mut cluster);
    who_is_not_meant_stays_out(&cluster);
    an_invite_ends_by_time(&cluster);
    no_secret_is_told(&cluster);
}

fn a_token_is_spent_once(cluster: &Cluster, token: &Path) {
    let said = attempt(cluster, token, &cluster.folder().join("twice"));
    assert_eq!(said.code, 1, "{said:?}");
    assert!(said.err.contains("node 2 has used this token already"), "{said:?}");
    assert!(!cluster.folder().join("twice/identity.toml").exists());
}

/// Checks that a node whose first join was interrupted before it stored its identity can join again with the same key
/// and ID.
fn a_node_that_was_cut_off_while_it_joined_gets_its_number(cluster: &mut Cluster) {
    let mut node = new_node(cluster, "n4");
    let token = cluster.token(&node, "1h");
    fs::create_dir_all(&node.folder).unwrap();
    node.write_config(&[]);
    node.joins = Some((cluster.nodes[1].api(), token));
    let complete = node.folder.join("identity.toml");
    // Occupy the Raft port, so that the node stops after writing its identity and before the cluster records its data
    // directory.
    let taken = std::net::TcpListener::bind(node.raft()).unwrap();
    node.start();
    wait::until_true("the identity to be written", || complete.exists());
    assert!(!node.process().wait().success(), "{}", node.log());
    node.kill();
    drop(taken);
    let first = number(cluster, "n4");
    let key = fs::read(node.folder.join("node.key")).unwrap();
    for lost in ["identity.toml", "node.pem", "ca.pem", "cluster.key"] {
        fs::remove_file(node.folder.join(lost)).unwrap();
    }
    // Simulate an interruption before the node created any data.
    let _ = fs::remove_dir_all(node.folder.join("data"));
    node.start();
    wait::until_true("the identity to be written again", || complete.exists());
    assert_eq!(number(cluster, "n4"), first);
    assert_eq!(fs::read(node.folder.join("node.key")).unwrap(), key);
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

/// Simulates the loss of the first node's machine, whose directory is then restored in its initial state.
#[test]
fn a_first_node_without_its_data_takes_the_others_into_no_new_cluster() {
    let mut cluster = traffic::cluster(3);
    let www = Query::new("www.shop.example.", "A");
    let others_answer = |cluster: &Cluster| {
        cluster.wait_for_answer(&[1, 2], &www, |answer| answer.answers.len() == 1);
        let told = only(cluster, 1).json("node list")["nodes"].to_string();
        assert_eq!(told.matches("\"voter\"").count(), 3, "{told}");
    };
    let as_at_first = |node: &mut Node| {
        node.kill();
        fs::remove_dir_all(node.folder.join("data")).unwrap();
        fs::remove_file(node.folder.join("founded")).unwrap();
    };
    as_at_first(&mut cluster.nodes[0]);
    let said = run(&cluster.nodes[0].config());
    assert_eq!((said.code, said.err.contains("the log is missing")), (3, true), "{said:?}");
    others_answer(&cluster);
    // With no peer reachable, the node founds a new cluster, but the other nodes stay in the old one.
    cluster.nodes[1..].iter_mut().for_each(Node::kill);
    cluster.nodes[0].start();
    let alone = only(&cluster, 0);
    wait::until_true("the first node to lead alone", || alone.attempt("status", &[]).code == 0);
    cluster.nodes[1..].iter_mut().for_each(Node::start);
    alone.wait_for("status", "wrong data folder");
    others_answer(&cluster);
    assert_eq!(alone.json("node list")["nodes"].to_string().matches("\"voter\"").count(), 1);
}

fn who_is_not_meant_stays_out(cluster: &Cluster) {
    let node = new_node(cluster, "n5");
    let token = cluster.token(&node, "1h");
    let folder = cluster.folder().join("n5");
    // A token that was issued for another node is refused.
    let other = changed(&token, "other.token", |t| t.replace("node = \"n5\"", "node = \"n6\""));
    let said = attempt(cluster, &other, &folder);
    assert!(said.code == 2 && said.err.contains("not for node n6"), "{said:?}");
    // A guessed token is refused.
    let guess = changed(&token, "guess.token", |text| {
        let at = text.find("gslb_n5_").unwrap() + 8;
        format!("{}{}{}", &text[..at], "0".repeat(64), &text[at + 64..])
    });
    let said = attempt(cluster, &guess, &folder);
    assert!(said.code == 1 && said.err.contains("not known here"), "{said:?}");
    // The secret is not sent to a server whose certificate comes from another CA.
    let foreign = Authority::create("lab").unwrap();
    let pin = changed(&token, "pin.token", |text| {
        let (begin, end) = ("-----BEGIN CERTIFICATE-----", "-----END CERTIFICATE-----\n");
        let (from, to) = (text.find(begin).unwrap(), text.rfind(end).unwrap() + end.len());
        format!("{}{}{}", &text[..from], foreign.certificate_pem(), &text[to..])
    });
    let said = attempt(cluster, &pin, &folder);
    assert!(said.code == 1 && said.err.contains("belongs to another cluster than"), "{said:?}");
    let said = gslb_node(&["--join", "127.0.0.1:1", "--token-file", "none"]);
    assert!(said.code == 2 && said.err.contains("--dir"), "{said:?}");
    assert_eq!(number(cluster, "n5"), None);
    // The failed attempts did not spend the token. The node may keep all its files in one directory.
    let said = cluster.operator.run("node invites", &[]);
    assert!(said.out.contains("n5") && said.out.contains("waits"), "{said:?}");
    let taken = std::net::TcpListener::bind(node.raft()).unwrap();
    let said = attempt(cluster, &token, &folder);
    assert!(
        said.code == 1 && said.err.contains("another program already uses this port"),
        "{said:?}"
    );
    drop(taken);
    let starter = fs::read_to_string(folder.join("node.toml")).unwrap();
    assert!(starter.contains(&node.api()), "{starter}");
    assert_eq!(Identity::load(&folder).unwrap().name, "n5");
    cluster.operator.run("node remove n5", &[]);
    // Removing the node retires its ID, and the token cannot be used again.
    fs::remove_file(folder.join("identity.toml")).unwrap();
    let said = attempt(cluster, &token, &folder);
    assert!(said.code == 1 && said.err.contains("has used this token already"), "{said:?}");
}

fn an_invite_ends_by_time(cluster: &Cluster) {
    let node = new_node(cluster, "n7");
    let token = cluster.token(&node, "1s");
    cluster
        .operator
        .until("the invite to expire", "node invites", |invites| !invites.to_string().contains("n7"));
    let said = attempt(cluster, &token, &node.folder);
    assert!(said.code == 1 && said.err.contains("not known here"), "{said:?}");
    assert!(cluster.operator.run("audit", &[]).out.contains("invite of node n7 has expired"));
    let gone = cluster.operator.run("node uninvite n7", &[]);
    assert!(gone.out.contains("invite of node n7 has expired"), "{gone:?}");
}

/// Checks that no secret appears in a backup, an export, a log or any node's stored state.
fn no_secret_is_told(cluster: &Cluster) {
    let backup = cluster.folder().join("lab.gslb");
    cluster.operator.run("snapshot save", &[&backup.display().to_string()]);
    let context = cluster.operator.context().parent().unwrap().to_owned();
    let cluster_key = ClusterKey::load(&context).unwrap().unwrap();
    let hex = cluster_key.to_hex();
    let raw: Vec<u8> =
        (0..32).map(|at| u8::from_str_radix(&hex[2 * at..2 * at + 2], 16).unwrap()).collect();
    let token = fs::read_to_string(cluster.folder().join("n2.token")).unwrap();
    let at = token.find("gslb_n2_").unwrap();
    let secret = token[at..at + 72].to_owned();
    let mut told = vec![("backup", fs::read(&backup).unwrap())];
    for (what, command) in
        [("export", "export"), ("invites", "node invites --json"), ("audit", "audit --json")]
    {
        told.push((what, cluster.operator.run(command, &[]).out.into_bytes()));
    }
    for node in &cluster.nodes {
        told.push(("log", node.log().into_bytes()));
        let mut folders = vec![node.folder.join("data")];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(folder).unwrap() {
                let path = entry.unwrap().path();
                if path.is_dir() {
                    folders.push(path);
                } else {
                    told.push(("data", fs::read(path).unwrap()));
                }
            }
        }
    }
    assert!(told.iter().any(|(what, bytes)| *what == "data" && bytes.len() > 1_000));
    let hidden: [&[u8]; 4] = [hex.as_bytes(), &raw, secret.as_bytes(), b"PRIVATE KEY"];
    for (what, bytes) in told {
        for secret in hidden {
            let found = bytes.windows(secret.len()).any(|part| part == secret);
            assert!(!found, "{what} holds a secret of {} bytes", secret.len());
        }
    }
}

#[test]
fn ports_are_chosen_at_the_beginning_and_changed_in_node_toml_before_the_first_start() {
    let folder = tempfile::tempdir().unwrap();
    let dir = folder.path().join("lab");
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
    let made = Said::of(&init.output().unwrap());
    assert_eq!(made.code, 0, "{made:?}");
    // Change the Raft ports of two nodes to the same number, and the API port of one node.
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
    for (place, raft, api) in [
        (0, format!("{one}:9102"), format!("{one}:8101")),
        (1, format!("{one}:8119"), format!("{one}:8111")),
        (2, format!("{other}:9102"), format!("{other}:9053")),
    ] {
        let node = &listed["nodes"][place];
        assert_eq!((&node["raft"], &node["api"]), (&raft.into(), &api.into()), "{listed}");
    }
}

#[test]
fn a_cluster_of_three_begins_in_one_step_and_renews_what_it_signed() {
    let mut cluster = traffic::cluster(3);
    assert_eq!(number(&cluster, "n3"), Some(3));
    cluster.invite("n4");
    cluster.wait_for_voters();
    // Give the new node a certificate that is 85 of 90 days old, signed by an issuing key like the one that the nodes
    // have.
    let folder = cluster.nodes[3].folder.clone();
    let identity = Identity::load(&folder).unwrap();
    let authority = Authority::load(cluster.operator.context().parent().unwrap()).unwrap();
    let key = NodeKey::load_or_create(&folder).unwrap();
    let address = cluster.nodes[3].address().to_string();
    let node = NodeName { id: 4, name: "n4".to_owned(), hosts: vec![address] };
    let day = Duration::from_secs(86_400);
    let issuing = authority.make_issuing_key().unwrap();
    let request = key.request().unwrap();
    let old = issuing.sign(&node, &request, SystemTime::now() - day * 85, day * 90).unwrap();
    cluster.nodes[3].kill();
    let admission = Admission {
        cluster: identity.cluster.clone(),
        cluster_uuid: identity.cluster_uuid.clone(),
        node_id: 4,
        name: "n4".to_owned(),
        ca_pem: authority.certificate_pem().to_owned(),
        cert_pem: old,
    };
    admission.save(&folder).unwrap();
    let before = fs::read(folder.join("node.key")).unwrap();
    cluster.nodes[3].start();
    wait::until("the certificate to be renewed", || {
        let now = Identity::load(&folder).map_err(|error| error.to_string())?;
        let ends = SystemTime::UNIX_EPOCH
            + Duration::from_secs(u64::try_from(now.validity().ends_s).unwrap());
        let left = ends.duration_since(SystemTime::now()).unwrap_or_default();
        if left > day * 89 { Ok(()) } else { Err(format!("{left:?} left")) }
    });
    assert_ne!(fs::read(folder.join("node.key")).unwrap(), before, "the key is new, too");
    cluster.operator.until("the new certificate to be used", "status", |status| {
        let own = Identity::load(&folder).unwrap().validity().ends_s;
        find(&status["nodes"], "name", "n4")["report"]["certificate"]["ends_s"] == own
    });
    let told = cluster.operator.run("audit", &[]).out;
    assert!(told.contains("new certificate for node 4"), "{told}");
    cluster.operator.run("set-weight iad 7 --wait --timeout 30s", &[]);
}

#[test]
fn the_key_of_the_nodes_and_the_cluster_key_are_changed_and_nodes_without_it_are_named() {
    let mut cluster = Cluster::form(&Setup { nodes: 2, places: Vec::new(), ..Setup::default() });
    let folder = cluster.operator.context().parent().unwrap().to_owned();
    // Creating an issuing key requires ca.key, is audited, and can be repeated.
    let hidden = folder.join("ca.hidden");
    fs::rename(folder.join("ca.key"), &hidden).unwrap();
    let said = cluster.operator.attempt("cluster issuer", &[]);
    assert!(said.code != 0 && said.err.contains("ca.key"), "{said:?}");
    fs::rename(&hidden, folder.join("ca.key")).unwrap();
    assert!(cluster.operator.run("node invites", &[]).out.contains("cannot sign certificates"));
    cluster.operator.run("cluster issuer --reason CHG-1", &[]);
    assert!(cluster.operator.run("node invites", &[]).out.contains("sign certificates until"));
    let waiting = new_node(&cluster, "n3");
    let token = cluster.token(&waiting, "1h");
    cluster.operator.run("cluster issuer --reason CHG-2", &[]);
    let told = cluster.operator.run("audit", &[]).out;
    assert_eq!(told.matches("new key that signs the certificates of nodes").count(), 2, "{told}");
    // Rotate the cluster key.
    let old = fs::read(folder.join("cluster.key")).unwrap();
    cluster.operator.run("cluster rotate-key --reason INC-9", &[]);
    let new = fs::read(folder.join("cluster.key")).unwrap();
    assert!(new != old && fs::read(folder.join("cluster.key.old")).unwrap() == old);
    let names = |cluster: &Cluster, wanted: &[&str]| {
        let status = || cluster.operator.run("status", &[]).out;
        wait::until_fits("status to list the nodes without the new key", status, |status| {
            ["n1", "n2"].iter().all(|name| {
                let told = format!("node {name} cannot open the cluster's keys");
                status.contains(&told) == wanted.contains(name)
            })
        });
    };
    names(&cluster, &["n1", "n2"]);
    let said = attempt(&cluster, &token, &cluster.folder().join("early"));
    assert!(said.code == 1 && said.err.contains("another cluster.key"), "{said:?}");
    for (node, left) in [(0, &["n2"][..]), (1, &[])] {
        fs::write(cluster.nodes[node].folder.join("cluster.key"), &new).unwrap();
        names(&cluster, left);
    }
    // A node that was invited before the rotation can still join, and receives the new key.
    cluster.start_with(waiting, token);
    cluster.wait_for_voters();
    assert_eq!(fs::read(cluster.nodes[2].folder.join("cluster.key")).unwrap(), new);
}
