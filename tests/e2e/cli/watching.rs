//! Tests `gslbctl --watch` in a pipe, where it prints one result after another until Ctrl-C.

use gslb_tests::cluster::{Cluster, Setup};
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Instant;

#[test]
fn a_watch_in_a_pipe_tells_again_until_it_is_interrupted() {
    let cluster = Cluster::form(&Setup { nodes: 1, places: Vec::new(), ..Setup::default() });
    for (look, first) in
        [("status", "Nothing is declared yet"), ("health", "no endpoints are declared")]
    {
        let began = Instant::now();
        let mut watch = Command::new(&cluster.operator.program)
            .arg("--context")
            .arg(cluster.operator.context())
            .args([look, "--watch=1s"])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(watch.stdout.take().unwrap()).lines().map(Result::unwrap);
        // Each result starts with a timestamp line. A slow result and the next one may have the same second.
        let mut heads = lines.filter(|line| line.starts_with("--- 20") || line.starts_with(first));
        let seen: Vec<String> = heads.by_ref().take(4).collect();
        assert!(seen[0].starts_with("---") && seen[1].starts_with(first), "{seen:?}");
        assert!(
            seen[2].starts_with("---") && began.elapsed().as_secs() >= 1,
            "a second apart: {seen:?}"
        );
        let id = watch.id().to_string();
        assert!(Command::new("kill").args(["-INT", &id]).status().unwrap().success());
        // Keep the pipe open until the process has exited.
        heads.for_each(drop);
        assert_eq!(watch.wait().unwrap().code(), Some(0));
    }
    let said = cluster.operator.attempt("status --watch=100ms", &[]);
    assert!(said.code == 2 && said.err.contains("at least 1s"), "{said:?}");
}
