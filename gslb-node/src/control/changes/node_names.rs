//! Words the replies to commands about nodes.
//!
//! The audit texts and refusals of the replicated state call a node by its number, and must be the same in all
//! versions. Replies use the node's name instead.

use crate::context::ApiError;
use crate::context::text::node_name;
use gslb_api::ErrorCode;
use gslb_state::command::SetDesiredRole;
use gslb_state::{Command, State};

/// Describes a command whose wording depends on `state`, such as the change of a node. Returns `None` for other commands.
pub(crate) fn summary(state: &State, command: &Command) -> Option<String> {
    match command {
        Command::RemoveNode(remove) => Some(format!("node remove {}", node_name(state, remove.id))),
        Command::ReadmitNode(readmit) => {
            Some(format!("node readmit {}", node_name(state, readmit.id)))
        }
        Command::SetDesiredRole(set) => Some(role_summary(state, set)),
        Command::RollOutPlaces(roll_out) => roll_out.rollback_summary(state),
        _ => None,
    }
}

fn role_summary(state: &State, set: &SetDesiredRole) -> String {
    let node = node_name(state, set.id);
    match (set.replaced_by, set.learner, set.drained) {
        (Some(by), _, _) => format!("node replace {node} --by {}", node_name(state, by)),
        (None, Some(true), _) => format!("node demote {node}"),
        (None, Some(false), _) => format!("node promote {node}"),
        (None, None, Some(true)) => format!("node drain {node}"),
        (None, None, _) => format!("node drain {node} --clear"),
    }
}

/// Describes the object of any command before and after the change.
pub(crate) fn before_and_after(
    command: &Command,
    before: &State,
    after: &State,
) -> (String, String) {
    match command {
        Command::SetDesiredRole(set) => (role(before, set.id), role(after, set.id)),
        _ => command.before_and_after(before, after),
    }
}

fn role(state: &State, id: u64) -> String {
    let role = state.desired_roles.role(id);
    let mut text = if role.learner { "standby" } else { "voter" }.to_owned();
    if role.drained {
        text.push_str(", drained");
    }
    if let Some(by) = role.replaced_by {
        text.push_str(&format!(", replaced by {}", node_name(state, by)));
    }
    text
}

/// Rewords the replicated state's refusal of a role change. Returns other errors unchanged.
pub(crate) fn refusal(state: &State, command: &Command, mut error: ApiError) -> ApiError {
    if let Command::SetDesiredRole(set) = command
        && error.body.code == ErrorCode::Invalid
        && let Some(message) = role_problem(state, set)
    {
        error.body.message = message;
    }
    error
}

/// Explains why a role change is invalid. Returns `None` if the reason mentions no node of `state`.
fn role_problem(state: &State, set: &SetDesiredRole) -> Option<String> {
    if state.observers.contains_key(&set.id) {
        let node = node_name(state, set.id);
        return Some(format!("{node} is an observer: it has no vote and never leads"));
    }

    let by = set.replaced_by.filter(|by| *by != set.id)?;
    let name = node_name(state, by);
    let role = state.desired_roles.role(by);
    let problem = if state.observers.contains_key(&by) {
        "is an observer, which cannot replace a member".to_owned()
    } else if state.is_witness(by) && !state.is_witness(set.id) {
        "is a witness, which answers no queries: it can replace only another witness".to_owned()
    } else if role.drained {
        format!("is drained: end that first (gslbctl node drain {name} --clear)")
    } else if role.replaced_by.is_some() {
        "is being replaced itself".to_owned()
    } else {
        return None;
    };
    Some(format!("{name} {problem}"))
}

#[cfg(test)]
mod live {
    use crate::control::live::test_node::{TestNode, text};
    use serde_json::json;
    use std::net::TcpListener;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn replacement_is_previewed_and_refused_with_names() {
        let node = TestNode::start().await;
        // The added nodes never respond.
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = silent.local_addr().unwrap().to_string();
        for name in ["old", "new"] {
            let record = json!({ "name": name, "raft": address, "api": address });
            node.request_ok("POST", "/v1/changes", &json!({ "node": record }).to_string()).await;
        }
        let replace = json!({ "node_role": { "node": "old", "replaced_by": "new" } }).to_string();
        let plan = node.request_ok("POST", "/v1/plan", &replace).await;
        assert_eq!(plan["change"], "node replace old --by new");
        assert_eq!(plan["settings"]["after"], "voter, replaced by new");

        let drain = json!({ "node_role": { "node": "new", "drained": true } }).to_string();
        node.request_ok("POST", "/v1/changes", &drain).await;
        let expected = "new is drained: end that first (gslbctl node drain new --clear)";
        for path in ["/v1/plan", "/v1/changes"] {
            let (status, error) = node.request("POST", path, &replace).await;
            assert_eq!((status, text(&error["message"])), (422, expected), "{path}");
        }
    }
}
