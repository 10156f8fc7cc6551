//! Warns that a change sends clients to an address that fails, to a name that does not exist, or to failing requests.
//! It adds the `cautions`, and the notes on denied AAAA queries. No warning refuses anything, and a reply computes them
//! after the commit.

use super::Changes;
use super::cautions::cautions;
use super::failing_requests::FailingBalancers;
use crate::capacity::projection::settled;
use crate::context::finding::{Finding, texts};
use crate::control::admission::Case;
use crate::control::status::affected_names::format_names;
use crate::control::warnings::denied_ipv6::denied_ipv6_notes;
use gslb_data_path::compare::{Destination, new_dead_ends};
use gslb_model::DnsName;
use gslb_model::record::rtype;
use gslb_state::{Command, ServedState};
use std::collections::BTreeSet;

/// Maximum number of destinations that the warning lists.
const LISTED_MAX: usize = 3;

/// The unwanted effects of a change.
#[derive(Default)]
pub(crate) struct Harm {
    warnings: Vec<Finding>,
    /// The effects that clients tolerate.
    notes: Vec<Finding>,
}

impl Harm {
    /// Adds the effects to the `notes` of a reply. The warnings form one line at the start, where the console shows
    /// them. Returns that line.
    pub(crate) fn add_to(self, notes: &mut Vec<String>) -> Option<String> {
        notes.extend(texts(&self.notes));
        if self.warnings.is_empty() {
            return None;
        }

        let line = texts(&self.warnings).join(". Also, ");
        notes.insert(0, line.clone());
        Some(line)
    }
}

/// Returns the slow work that finds the unwanted effects of a checked change.
pub(crate) fn find_harm(changes: &Changes, case: &Case) -> impl FnOnce() -> Harm + use<> {
    let states = case.settled();
    // The checks do not apply a command that moves no traffic, so that its commit stays fast.
    let is_unapplied = states.is_none() && !case.is_preview() && !case.is_repeated();
    let unapplied = (is_unapplied && may_change_addresses(&case.command))
        .then(|| (case.before.clone(), case.proposal.clone()));
    let failing = FailingBalancers::new(changes.features.capacity.known_errors(&case.before));
    let warning = case.warning.clone();
    let (before, after, command) = (case.before.clone(), case.after.clone(), case.command.clone());
    move || {
        let states = states.or_else(|| {
            let (before, proposal) = unapplied?;
            let after = before.try_derive(|state| state.dry_run(&proposal)).ok()?;
            Some(settled(&before, &after, &proposal.command))
        });

        let mut harm = Harm { warnings: Vec::from_iter(warning), notes: Vec::new() };
        if let Some([before, after]) = &states {
            harm.warnings.extend(dead_ends(before, after, &failing));
            harm.notes = denied_ipv6_notes(before, after);
        }
        harm.warnings.extend(cautions(&before, after.as_ref().map(|after| &***after), &command));
        harm
    }
}

/// Returns the warning about the clients that newly get a destination that does not work.
fn dead_ends(
    before: &ServedState,
    after: &ServedState,
    failing: &FailingBalancers,
) -> Option<Finding> {
    let found = new_dead_ends(before, after);
    let mut parts = Vec::from_iter(found.iter().map(|(end, names)| describe_dead_end(end, names)));
    parts.extend(failing.describe_gains(before, after));

    let more = parts.len().saturating_sub(LISTED_MAX);
    parts.truncate(LISTED_MAX);
    parts.extend((more > 0).then(|| format!("and {more} more")));
    (!parts.is_empty()).then(|| Finding::reply(format!("with this change, {}", parts.join("; "))))
}

/// Returns `false` for an update of other records, such as the frequent TXT records of ACME challenges.
fn may_change_addresses(command: &Command) -> bool {
    let Command::UpdateRecords(update) = command else { return true };
    let mut types = update.edits.iter().map(|edit| edit.rtype());
    types.any(|it| matches!(it, None | Some(rtype::A | rtype::AAAA | rtype::CNAME)))
}

pub(crate) fn describe_dead_end(end: &Destination, names: &BTreeSet<DnsName>) -> String {
    format!("clients of {} get {}", format_names(&Vec::from_iter(names)), describe(end))
}

fn describe(end: &Destination) -> String {
    let plain = |name: &dyn ToString| name.to_string().trim_end_matches('.').to_owned();
    match end {
        Destination::Working(target) => plain(target),
        Destination::Failing(target) => format!("{}, which fails its health check", plain(target)),
        Destination::Missing(name) => format!("a CNAME to {}, which does not exist", plain(name)),
        Destination::Unresolved(name) => {
            format!("a CNAME to {}, which does not exist or has no address", plain(name))
        }
        Destination::Loop => "a CNAME loop".to_owned(),
    }
}

#[cfg(test)]
mod live {
    use crate::control::live::test_node::TestNode;
    use gslb_test_traffic::TrafficFile;
    use serde_json::{Value, json};

    fn file(target: &str) -> String {
        let mut file = TrafficFile::default();
        file.zone("shop.example").records(format!(
            "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53\nhost 60 A 192.0.2.1\nspare 60 CNAME {target}\n"
        ));
        file.region("fra");
        file.region("iad");
        file.pool("web");
        file.endpoint("f1", "fra").alias("host.shop.example");
        file.endpoint("i1", "iad").alias("spare.shop.example");
        file.policy("order");
        file.filter("failover").strings("order", ["fra", "iad"]);
        file.name("www.shop.example", "web").policy("order");
        file.finish()
    }

    fn assert_starts_with(reply: &Value, name: &str) {
        let expected = format!(
            "with this change, clients of {name}.shop.example get a CNAME to typo.shop.example, which does not exist"
        );
        assert_eq!([&reply["harm"], &reply["notes"][0]], [&json!(expected); 2], "{reply}");
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn previews_and_replies_start_with_the_dead_end() {
        let node = TestNode::start().await;
        assert!(node.request_ok("PUT", "/v1/config", &file("host")).await["harm"].is_null());
        for path in ["/v1/config?dry_run=true", "/v1/config"] {
            assert_starts_with(&node.request_ok("PUT", path, &file("typo")).await, "spare");
        }
        let weight = json!({ "weight": { "region": "fra", "weight": 50 } }).to_string();
        for path in ["/v1/plan", "/v1/changes"] {
            assert_starts_with(&node.request_ok("POST", path, &weight).await, "www");
        }
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn replies_to_record_changes_start_with_the_dead_end() {
        let node = TestNode::start().await;
        node.request_ok("PUT", "/v1/config", &file("host")).await;
        let set = |name, rtype, data| {
            json!({ "record": { "name": name, "type": rtype, "data": [data] } }).to_string()
        };
        let alias = set("api", "CNAME", "typo.shop.example.");
        assert_starts_with(&node.request_ok("POST", "/v1/changes", &alias).await, "api");
        let repaired = node.request_ok("POST", "/v1/changes", &set("typo", "A", "192.0.2.2")).await;
        assert!(repaired["harm"].is_null(), "{repaired}");
        let remove = json!({ "remove_record": { "name": "typo" } }).to_string();
        assert_starts_with(&node.request_ok("POST", "/v1/changes", &remove).await, "api");
    }
}
