//! Tests that a file that removes names or answers in use needs confirmation, and can be undone completely.

use crate::traffic;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::CommandOutput;
use gslb_tests::wait;
use nix::pty::openpty;
use serde_json::Value;
use std::fs::File;
use std::io::{Read, Write};
use std::process::{Command, Stdio};

fn other_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("mail.example.").records(
        "@ 300 SOA ns1 host 1 7200 900 86400 60\n\
         @ 300 NS ns1\n\
         ns1 300 A 192.0.2.53\n",
    );
    file.finish()
}

/// Runs `gslbctl` in a pseudo-terminal, and responds to its confirmation prompt with `answer`.
fn at_terminal(cluster: &Cluster, arguments: &[&str], answer: &str) -> CommandOutput {
    let terminal = openpty(None, None).unwrap();
    let (mut screen, slave) = (File::from(terminal.master), terminal.slave);
    let mut child = Command::new(&cluster.operator.program)
        .arg("--context")
        .arg(cluster.operator.context())
        .args(arguments)
        .stdin(slave.try_clone().unwrap())
        .stderr(slave)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut output, mut buffer) = (Vec::new(), [0; 1_024]);
    // The read fails once the child has closed its end of the terminal.
    while let Ok(length @ 1..) = screen.read(&mut buffer) {
        output.extend_from_slice(&buffer[..length]);
        if output.ends_with(b"Continue? [y/N] ") {
            screen.write_all(answer.as_bytes()).unwrap();
        }
    }
    let mut out = String::new();
    child.stdout.take().unwrap().read_to_string(&mut out).unwrap();
    let code = child.wait().unwrap().code().unwrap_or(-1);
    CommandOutput { out, err: String::from_utf8_lossy(&output).replace("\r\n", "\n"), code }
}

fn query_until_counted(cluster: &Cluster, query: &Query) -> Value {
    let query_and_preview = || {
        cluster.nodes.iter().for_each(|node| drop(query.ask(node.dns())));
        cluster.apply_dry(&other_file())["removal"].clone()
    };
    wait::until_matches("the nodes to count the queries", query_and_preview, |removal| {
        removal["queries"].as_f64() > Some(0.0)
    })
}

fn undo_restores_config_and_overrides(cluster: &Cluster, ours: &str, www: &Query) {
    let operator = &cluster.operator;
    let plan = operator.run("undo --plan", &[]).out;
    for part in
        ["+ zones[shop.example.]", "this undoes what admin applied", "the drain on region fra"]
    {
        assert!(plan.contains(part), "{part}: {plan}");
    }
    operator.run("undo --wait --reason INC-7", &[]);
    assert_eq!(operator.export(), ours);
    // The undo also restores the drain of Frankfurt, so clients are routed to Ashburn.
    cluster.wait_for_answer(&[0, 1, 2], www, traffic::steers_to(1));
    let drained = &operator.json("overrides")[0];
    let left = drained["expires_ms"].as_u64().unwrap() - drained["since_ms"].as_u64().unwrap();
    assert!((30 * 60_000..40 * 60_000).contains(&left), "{drained}");
}

fn history_records_mistake_and_undo(cluster: &Cluster, first: &str, ours: &str) {
    let operator = &cluster.operator;
    let history = operator.json("history");
    let applied = history["applied"].as_array().unwrap();
    let commands: Vec<&str> =
        applied.iter().filter_map(|entry| entry["command"].as_str()).collect();
    let mistake = applied[1]["revision"].as_str().unwrap();
    assert_eq!(commands, [&format!("undo {mistake}"), "apply", "apply"], "{history}");
    assert_eq!(
        (&applied[0]["reason"], &applied[1]["undone"]),
        (&"INC-7".into(), &applied[0]["revision"])
    );
    let again = operator.attempt("undo", &[mistake]);
    assert!(again.code == 1 && again.err.contains("was undone already"), "{again:?}");
    let diff = operator.run("history diff", &[first, mistake]).out;
    assert!(
        diff.contains("- zones[shop.example.]") && diff.contains("+ zones[mail.example.]"),
        "{diff}"
    );
    // Restoring the revision that the mistaken file created would remove the same names again, so the safety rule
    // refuses that too.
    let refused = operator.attempt("apply --from-revision", &[mistake]);
    assert!(refused.code == 1 && refused.err.contains("safety rule max-removal"), "{refused:?}");
    operator.run("apply --override-safety --reason test --from-revision", &[mistake]);
    operator.run("apply --from-revision", &[first]);
    assert_eq!(operator.export(), ours);
    // Other kinds of change can also be undone by revision.
    let weighed = operator.json("set-weight iad 7")["revision"].as_str().unwrap().to_owned();
    assert!(operator.run("history", &[]).out.contains("set-weight iad 7"));
    let plan = operator.run("undo --dry-run", &[&weighed]).out;
    assert!(plan.contains("- weight 7") && plan.contains("+ weight 30 as declared"), "{plan}");
    operator.run("undo", &[&weighed]);
    let again = operator.attempt("undo", &[&weighed]);
    assert!(again.code == 1 && again.err.contains("was changed since, or undone"), "{again:?}");
}

#[test]
fn lost_answers_are_refused_confirmed_or_reported() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let (operator, node) = (&cluster.operator, &cluster.nodes[0]);
    let with_mail = other_file().replace("ns1 300", "@ 300 MX 10 ns1\nns1 300");
    cluster.apply(&with_mail);
    let query_and_preview = || {
        drop(Query::new("mail.example.", "MX").ask(node.dns()));
        let output =
            operator.attempt("apply --dry-run -f", &[&cluster.write("lost.toml", other_file())]);
        (output.code, output.out)
    };
    wait::until_matches("the preview to fail", query_and_preview, |(code, out)| {
        *code == 1 && out.contains("--accept lost-answers")
    });
    let (file, loss) =
        (cluster.write("lost.toml", other_file()), "MX of mail.example becomes empty");
    for line in ["apply --yes -f", "apply --accept removal=1 -f", "apply --zone mail.example -f"] {
        let refused = operator.attempt(line, &[&file]);
        assert!(refused.code == 1 && refused.err.contains(loss), "{line}: {refused:?}");
    }
    let declined = at_terminal(&cluster, &["apply", "-f", &file], "n\n");
    assert!(declined.code == 1 && declined.err.contains(loss), "{declined:?}");
    assert_eq!(at_terminal(&cluster, &["apply", "-f", &file], "y\n").code, 0);
    assert!(operator.run("audit", &[]).out.contains("--accept lost-answers"));
    operator.run("status --check", &[]);
    operator.run("undo", &[]);

    operator.run("rule remove protect-answers --reason test", &[]);
    let applied = operator.run("apply --json -f", &[&file]).json();
    let revision = applied["revision"].as_str().unwrap();
    let check = operator.attempt("status --check", &[]);
    let undo = format!("gslbctl undo {revision}");
    assert!(check.code == 2 && check.out.contains(loss) && check.out.contains(&undo), "{check:?}");
    let series = format!("gslb_unconfirmed_losses{{revision=\"{revision}\"}} 1");
    assert!(node.get("/metrics").1.contains(&series));
    // A dynamic record that restores the answer also ends the alarm.
    operator.run("record set mail.example MX", &["10 ns1.mail.example."]);
    operator.run("status --check", &[]);
}

#[test]
fn name_in_use_that_loses_its_cname_target_is_reported() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let (operator, node) = (&cluster.operator, &cluster.nodes[0]);
    let aliases = "busy 300 CNAME host-1\nidle 300 CNAME host-2\nns1 300";
    cluster.apply(&other_file().replace("ns1 300", aliases));
    operator.run("record set host-1.mail.example A 192.0.2.1 --wait", &[]);
    operator.run("record set host-2.mail.example A 192.0.2.2 --wait", &[]);

    // The preview of a lost answer shows that the node has counted the queries.
    let without_aliases = cluster.write("without.toml", other_file());
    let query_and_preview = || {
        drop(Query::new("busy.mail.example.", "A").ask(node.dns()));
        operator.attempt("apply --dry-run -f", &[&without_aliases]).out
    };
    wait::until_matches("the name to be in use", query_and_preview, |out| out.contains("in use"));

    operator.run("record remove host-2.mail.example A --wait", &[]);
    let remove_target = "record remove host-1.mail.example A --wait";
    let refused = operator.attempt(remove_target, &[]);
    assert!(refused.code == 1 && refused.err.contains("busy.mail.example"), "{refused:?}");
    operator.run(remove_target, &["--accept", "lost-answers"]);
    let status = || operator.attempt("status --check", &[]);
    let check = wait::until_matches("the alarm", status, |check| check.code == 2);
    let problem = "busy.mail.example is a CNAME to host-1.mail.example, which has no address";
    assert!(check.out.contains(problem) && !check.out.contains("; also"), "{check:?}");
    assert!(node.get("/metrics").1.contains("gslb_unconfirmed_losses{revision=\"\"} 1"));

    operator.run("record set host-1.mail.example A 192.0.2.1 --wait", &[]);
    operator.run("status --check", &[]);

    // The alarm also ends when the alias itself is removed on purpose.
    operator.run(remove_target, &["--accept", "lost-answers"]);
    wait::until_matches("the second alarm", status, |check| check.code == 2);
    operator.run("apply --accept removal=2,lost-answers -f", &[&without_aliases]);
    operator.run("status --check", &[]);
}

mod smoke {
    use super::*;

    #[test]
    fn mistaken_apply_needs_confirmation_and_can_be_undone() {
        let cluster = Cluster::form(&Setup::default());
        let operator = &cluster.operator;
        let first = cluster.apply(&traffic::file(&[]))["revision"].as_str().unwrap().to_owned();
        let ours = operator.export();
        let www = Query::new("www.shop.example.", "A");
        let removal = query_until_counted(&cluster, &www);
        assert_eq!((&removal["names"], &removal["of"]), (&6.into(), &6.into()), "{removal}");
        let file = cluster.write("other.toml", other_file());

        let lost = [
            "this removes 6 of 6 names, which receive",
            "zone shop.example.",
            "name www.shop.example.",
        ];
        for line in ["apply -f", "apply --yes -f"] {
            let refused = operator.attempt(line, &[&file]);
            assert_eq!(refused.code, 1, "{refused:?}");
            assert!(refused.err.contains("safety rule max-removal"), "{refused:?}");
            lost.iter().for_each(|part| assert!(refused.err.contains(part), "{part}: {refused:?}"));
        }
        let apply = ["apply", "--wait", "--timeout", "30s", "-f", &file];
        let declined = at_terminal(&cluster, &apply, "n\n");
        assert!(declined.code == 1 && declined.err.contains("nothing was changed"), "{declined:?}");
        lost.iter().for_each(|part| assert!(declined.err.contains(part), "{part}: {declined:?}"));
        assert_eq!(operator.export(), ours);

        operator.run("drain fra --for 30m --reason CHG-7", &[]);
        let applied = at_terminal(&cluster, &apply, "y\n");
        assert_eq!(applied.code, 0, "{applied:?}");
        cluster.wait_for_answer(&[0, 1, 2], &www, |answer| answer.data().is_empty());
        assert_eq!(operator.json("overrides"), Value::Array(Vec::new()));

        undo_restores_config_and_overrides(&cluster, &ours, &www);
        history_records_mistake_and_undo(&cluster, &first, &ours);
    }
}
