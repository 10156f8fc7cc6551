//! Tests `gslbctl --watch` in a pipe, where it prints one result after another until Ctrl-C.

use gslb_tests::cluster::{Cluster, Setup};
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Instant;

#[test]
fn watch_in_pipe_repeats_until_interrupted() {
    let cluster = Cluster::form(&Setup { nodes: 1, geoip_files: Vec::new(), ..Setup::default() });
    for (subcommand, first) in
        [("status", "Nothing is declared yet"), ("health", "no endpoints are declared")]
    {
        let began = Instant::now();
        let mut watch = Command::new(&cluster.operator.program)
            .arg("--context")
            .arg(cluster.operator.context())
            .args([subcommand, "--watch=1s"])
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let lines = BufReader::new(watch.stdout.take().unwrap()).lines().map(Result::unwrap);
        // Each result starts with a timestamp line. Two consecutive timestamps may show the same second if the first
        // result was slow.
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
    let output = cluster.operator.attempt("status --watch=100ms", &[]);
    assert!(output.code == 2 && output.err.contains("at least 1s"), "{output:?}");
}
