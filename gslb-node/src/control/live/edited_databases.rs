//! Tests the site of a database whose declaration changes after it has failed over from fra to iad.

use super::single_site::{file, start};
use super::test_node::TestNode;

const STALE: &str = "to fra (which awaits failback and may have stale data)";

async fn failed_over() -> TestNode {
    let node = start().await;
    node.request_ok("POST", "/v1/default-rules", "{}").await;
    node.report_down(&["f"]).await;
    node.report_down(&[]).await;
    node
}

fn without_names() -> String {
    file().split("[[names]]\nname = \"copy").next().unwrap().to_owned()
}

/// Declares a name with a new pool. The numbers are the last bytes of its servers in fra and iad.
fn database(name: &str, monitor: &str, [fra, iad]: [Option<u8>; 2]) -> String {
    let endpoint = |(region, host): (&str, Option<u8>)| {
        let address = format!("192.0.2.{}", host?);
        Some(format!(r#"{{ id = "new-{region}", region = "{region}", address = "{address}" }}"#))
    };
    let endpoints = Vec::from_iter([("fra", fra), ("iad", iad)].into_iter().filter_map(endpoint));
    format!(
        "[[pools]]\nid = \"new\"\n{monitor}\nendpoints = [{}]\n\
         [[names]]\nname = \"{name}.g.example\"\npool = \"new\"\npolicy = \"one\"\nsingle_site = true\n",
        endpoints.join(", ")
    )
}

/// Applies a file, and accepts only its removals. Returns whether it was applied, and the reply.
async fn apply(node: &TestNode, text: &str) -> (bool, String) {
    let path = "/v1/config?reason=x";
    let (_, preview) = node.accepting("", "PUT", &format!("{path}&dry_run=true"), text).await;
    let removed = &preview["removal"]["names"];
    let accepted = removed.as_u64().map(|it| format!("removal={it}")).unwrap_or_default();
    let (status, reply) = node.accepting(&accepted, "PUT", path, text).await;
    (status == 200, reply.to_string())
}

/// Returns the active site of the new pool, and whether fra awaits failback there.
fn new_site(node: &TestNode) -> (String, bool) {
    let (state, pool) = (node.cluster.state(), "new".parse().unwrap());
    let site = state.single_site(&state.config.pools[&pool]).unwrap().to_string();
    (site, state.awaits_failback(&pool, &"fra".parse().unwrap()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn new_name_starts_at_the_site_of_the_name_that_had_its_servers() {
    const SAME: &str = "monitor = \"m\"";
    let (kept, gone) = (file(), without_names());
    for (earlier, base, name, monitor, servers, is_inherited) in [
        (&kept, &kept, "second", SAME, [31, 32], true),
        (&kept, &kept, "second", "", [31, 32], false),
        (&kept, &kept, "second", SAME, [41, 42], false),
        (&kept, &gone, "second", "", [31, 32], true),
        (&kept, &gone, "second", SAME, [41, 32], true),
        (&kept, &gone, "second", SAME, [31, 42], true),
        (&gone, &gone, "second", SAME, [31, 32], true),
        (&gone, &gone, "db", SAME, [31, 32], true),
        (&gone, &gone, "db", SAME, [41, 42], false),
    ] {
        let (node, added) = (failed_over().await, database(name, monitor, servers.map(Some)));
        assert!(apply(&node, earlier).await.0);
        let (is_applied, reply) = apply(&node, &format!("{base}{added}")).await;
        assert!(is_applied, "{reply}");
        let site = if is_inherited { "iad" } else { "fra" };
        assert_eq!(new_site(&node), (site.to_owned(), is_inherited), "{added}");
        assert_eq!(reply.contains("starts at iad, the last active site"), is_inherited, "{reply}");
        assert_eq!(reply.contains("switch separately"), is_inherited && *base == kept, "{reply}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn apply_that_leaves_only_a_stale_site_is_refused_with_that_reason() {
    let only_fra = |name| without_names() + &database(name, "monitor = \"m\"", [Some(31), None]);
    for (earlier, text) in [
        (file(), file().replace("2.32\"", "2.32\", enabled = false")),
        (file(), only_fra("second")),
        (without_names(), only_fra("db")),
    ] {
        let node = failed_over().await;
        assert!(apply(&node, &earlier).await.0);
        let (is_applied, reply) = apply(&node, &text).await;
        assert!(!is_applied && reply.contains(STALE), "{reply}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn copy_that_gets_single_site_later_leaves_the_stale_site() {
    let node = failed_over().await;
    let copy = database("second", "monitor = \"m\"", [Some(31), Some(32)]);
    let policy = "[[policies]]\nid = \"two\"\nfilters = [{ kind = \"failover\", order = [\"fra\", \"iad\"], resume = \"manual\" }]\n";
    let text = format!("{}{policy}{}", file(), copy.replace("\"one\"", "\"two\""));
    let (base, _) = text.rsplit_once("single_site").unwrap();
    assert!(apply(&node, base).await.0);
    let (is_applied, reply) = apply(&node, &text).await;
    assert!(!is_applied && reply.contains("second.g.example to iad"), "{reply}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn active_site_gets_the_server_of_another_site_only_if_accepted() {
    let node = start().await;
    let readers = "[[pools]]\nid = \"read\"\nendpoints = [\
        { id = \"r1\", region = \"fra\", address = \"192.0.2.41\" }, \
        { id = \"r2\", region = \"iad\", address = \"192.0.2.42\" }]\n";
    let base = file() + readers;
    assert!(apply(&node, &base).await.0);

    let primary = |host| base.replace("2.31", &format!("2.{host}"));
    for (text, is_refused) in [
        (primary(32), true),
        (primary(42), true),
        (primary(41), false),
        (primary(51), false),
        (base.replace("2.32", "2.52"), false),
        (base.replace("fra", "eu"), false),
    ] {
        let (_, preview) = node.accepting("", "PUT", "/v1/config?dry_run=true", &text).await;
        let findings = preview["findings"].to_string();
        assert_eq!(findings.contains("switches-site"), is_refused, "{text}: {preview}");
    }
}

/// Adds a static record to a file.
fn with_record(text: &str, record: &str) -> String {
    text.replace("ns1 300 IN A", &format!("{record}\nns1 300 IN A"))
}

async fn needs_acceptance(node: &TestNode, text: &str) -> bool {
    let (status, preview) = node.accepting("", "PUT", "/v1/config?dry_run=true", text).await;
    assert_eq!(status, 200, "{text}: {preview}");
    preview["findings"].to_string().contains("switches-site")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn writers_get_another_site_through_records_only_if_accepted() {
    let node = start().await;
    let readers = "[[policies]]\nid = \"back\"\nfilters = [{ kind = \"failover\", order = [\"iad\", \"fra\"] }]\n\
        [[names]]\nname = \"ro.g.example\"\npool = \"sql\"\npolicy = \"back\"\n";
    let (kept, gone) = (file() + readers, without_names() + readers);
    node.request_ok("PUT", "/v1/config", &with_record(&kept, "writer 60 CNAME db")).await;

    for (text, record, is_refused) in [
        (&gone, "db 60 A 192.0.2.32", true),
        (&gone, "db 60 CNAME ro", true),
        (&gone, "db 60 A 192.0.2.31", false),
        (&kept, "writer 60 A 192.0.2.32", true),
        (&kept, "writer 60 CNAME ro", true),
        (&kept, "writer 60 A 192.0.2.31", false),
        (&kept, "writer 60 CNAME copy", false),
        (&kept, "replica 60 A 192.0.2.32", false),
    ] {
        let text = with_record(text, record);
        assert_eq!(needs_acceptance(&node, &text).await, is_refused, "{record}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn cname_moves_freely_to_a_name_that_is_added_beside_the_database() {
    let node = start().await;
    node.request_ok("PUT", "/v1/config", &with_record(&file(), "reports 60 CNAME db")).await;

    let readers = "[[names]]\nname = \"ro.g.example\"\npool = \"sql\"\npolicy = \"back\"\n\
        [[policies]]\nid = \"back\"\nfilters = [{ kind = \"failover\", order = [\"iad\", \"fra\"] }]\n";
    for (base, is_refused) in [(file(), false), (without_names(), true)] {
        let text = with_record(&(base + readers), "reports 60 CNAME ro");
        assert_eq!(needs_acceptance(&node, &text).await, is_refused, "{text}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn writers_get_the_pool_of_other_names_only_if_accepted() {
    let node = start().await;
    let spare = database("unused", "monitor = \"m\"", [Some(41), Some(42)]);
    let base = file() + spare.split("[[names]]").next().unwrap();
    let plain = "[[pools]]\nid = \"shop\"\nmonitor = \"m\"\nendpoints = [\
        { id = \"s1\", region = \"fra\", address = \"192.0.2.61\" }, \
        { id = \"s2\", region = \"iad\", address = \"192.0.2.62\" }]\n\
        [[names]]\nname = \"shop.g.example\"\npool = \"shop\"\n";
    let base = base + plain;
    node.request_ok("PUT", "/v1/config", &base).await;
    node.report_down(&[]).await;

    let with_pool = |id| base.replace("pool = \"sql\"", &format!("pool = \"{id}\""));
    assert!(needs_acceptance(&node, &with_pool("shop")).await);
    assert!(!needs_acceptance(&node, &with_pool("new")).await);
    assert!(!needs_acceptance(&node, &base.replace("sql", "pg")).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn former_address_of_the_standby_still_belongs_to_its_site() {
    let node = start().await;
    let moved = file().replace("2.32", "2.52");
    node.request_ok("PUT", "/v1/config", &moved).await;
    node.report_down(&[]).await;
    assert!(needs_acceptance(&node, &moved.replace("2.31", "2.32")).await);
    assert!(!needs_acceptance(&node, &moved.replace("2.31", "2.51")).await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn host_name_of_the_primary_is_judged_by_its_address() {
    let node = start().await;
    let by_host = file().replace("address = \"192.0.2.31\"", "alias = \"pg.g.example\"");
    for (record, is_refused) in [("pg 60 A 192.0.2.32", true), ("pg 60 A 192.0.2.31", false)] {
        let text = with_record(&by_host, record);
        assert_eq!(needs_acceptance(&node, &text).await, is_refused, "{record}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn record_command_sends_writers_to_another_site_only_if_accepted() {
    const PATH: &str = "/v1/records/writer.g.example";
    let node = start().await;
    node.request_ok("POST", "/v1/default-rules", "{}").await;
    let standby = r#"{ "type": "A", "data": ["192.0.2.32"] }"#;
    node.request_ok("PUT", "/v1/records/replica.g.example", standby).await;
    node.request_ok("PUT", PATH, r#"{ "type": "CNAME", "data": ["db.g.example."] }"#).await;

    let to_replica = r#"{ "type": "CNAME", "data": ["replica.g.example."] }"#;
    let (status, reply) = node.accepting("", "PUT", PATH, to_replica).await;
    let expected = "writers of writer.g.example to a server of iad";
    assert!(status == 409 && reply.to_string().contains(expected), "{reply}");
    let (status, reply) = node.accepting("switches-site", "PUT", PATH, to_replica).await;
    assert_eq!(status, 200, "{reply}");
}
