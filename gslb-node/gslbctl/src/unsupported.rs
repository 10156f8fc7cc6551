//! Explains the errors that older nodes return for newer commands and flags.

use crate::CtlError;
use crate::client::{Client, STATUS_TIMEOUT};
use gslb_api::{ChangeRequest, ConfigParams, ErrorBody, ErrorCode};
use gslb_state::AddressRange;
use gslb_state::safety::Rule;
use serde::de::DeserializeOwned;

/// A cheap route that was added in the same release as the features in this file.
const NEW_ROUTE: &str = "/v1/config/probing";

/// Returns the name of a change that older nodes reject, or `None` if they support the change.
pub(crate) fn new_change(change: &ChangeRequest) -> Option<&'static str> {
    match change {
        _ if change.is_emergency() => Some("`--emergency`"),
        ChangeRequest::AcknowledgeEmergency(_) => Some("`emergency acknowledge`"),
        ChangeRequest::Node(request) if request.witness => Some("`--witness`"),
        ChangeRequest::Invite(request) if request.witness => Some("`--witness`"),
        ChangeRequest::Webhook(_) | ChangeRequest::RemoveWebhook(_) => Some("`notify`"),
        ChangeRequest::Provider(_) | ChangeRequest::ProviderRule(_) => Some("`sso`"),
        ChangeRequest::Shift(_) => Some("`shift`"),
        ChangeRequest::Confirm(_) => Some("`confirm`"),
        ChangeRequest::DefaultRules(_) => Some("`rule add-defaults`"),
        ChangeRequest::AcceptTransfer(_) => Some("`zone accept`"),
        ChangeRequest::Weight(request) if request.lasts.is_some() => Some("`set-weight --for`"),
        ChangeRequest::Weight(request) if request.percent.is_some() => Some("a weight in percent"),
        ChangeRequest::Override(request) if request.target.parse::<AddressRange>().is_ok() => {
            Some("an address or prefix as the target")
        }
        // A plain IPv4 address may be the ID of a region, and `clear` then needs the node's own refusal.
        ChangeRequest::Clear(request) if request.target.contains('/') => {
            Some("an address or prefix as the target")
        }
        ChangeRequest::Rule(request) => {
            let rule = request.rule.parse::<Rule>();
            matches!(rule, Ok(Rule::ProtectAnswers | Rule::ProbeFirst | Rule::ProtectRegions))
                .then_some("this rule")
        }
        _ => None,
    }
}

/// Sends a change, and explains the error of a node that is too old for it.
pub(crate) async fn send_change<T: DeserializeOwned>(
    client: &Client,
    change: &ChangeRequest,
) -> Result<T, CtlError> {
    explained(client, new_change(change), client.change(change).await).await
}

/// Returns `reply`, and explains the error of a node that is too old for `feature`.
pub(crate) async fn explained<T>(
    client: &Client,
    feature: Option<&str>,
    reply: Result<T, CtlError>,
) -> Result<T, CtlError> {
    match reply {
        Ok(reply) => Ok(reply),
        Err(error) => Err(explain(client, feature, error).await),
    }
}

/// Returns a flag in `params` that older nodes reject, if any.
pub(crate) fn new_flag(params: &ConfigParams) -> Option<&'static str> {
    let flags = [
        (params.rollback_after.is_some(), "--rollback-after"),
        (params.probe, "--probe"),
        (params.no_probe, "--no-probe"),
    ];
    flags.into_iter().find_map(|(is_set, flag)| is_set.then_some(flag))
}

/// Returns a clear error if the node rejected a request because it is too old for `feature`. Returns any other error
/// unchanged.
pub(crate) async fn explain(client: &Client, feature: Option<&str>, error: CtlError) -> CtlError {
    let Some(feature) = feature.filter(|_| may_be_unsupported(&error)) else { return error };
    // A new node uses the same statuses for mistakes in a request, also while the upgrade is unfinished.
    let reply = client.get_with_timeout::<serde_json::Value>(NEW_ROUTE, &(), STATUS_TIMEOUT).await;
    if !reply.is_err_and(|refusal| refusal.is_not_found()) {
        return error;
    }
    needs_upgrade(format!("{feature} needs a newer version on every node: upgrade the nodes first"))
}

/// Returns the refusal of a request that a node is too old for.
pub(crate) fn needs_upgrade(message: String) -> CtlError {
    CtlError::Refused { status: 409, body: ErrorBody::new(ErrorCode::UpgradeUnfinished, message) }
}

/// Returns whether `error` is a possible response to an unknown route, method, parameter or field.
fn may_be_unsupported(error: &CtlError) -> bool {
    matches!(error, CtlError::Refused { status, body }
        if *status == 405 || matches!(body.code, ErrorCode::BadRequest | ErrorCode::NotFound))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::RuleRequest;

    #[test]
    fn only_new_rules_and_flags_need_a_newer_version() {
        let is_new = |rule: &str| {
            let (name, reason) = (String::new(), String::new());
            let request = RuleRequest { name, rule: rule.to_owned(), reason, expect: None };
            new_change(&ChangeRequest::Rule(request)).is_some()
        };
        assert_eq!(["probe-first", "max-removal", "typo"].map(is_new), [true, false, false]);
        let plan = ConfigParams { plan: true, ..ConfigParams::default() };
        assert_eq!(new_flag(&plan), None);
        assert_eq!(new_flag(&ConfigParams { probe: true, ..plan }), Some("--probe"));
    }

    #[test]
    fn other_refusals_are_not_blamed_on_the_version() {
        let is_suspect = |status, code| {
            may_be_unsupported(&CtlError::Refused { status, body: ErrorBody::new(code, "") })
        };
        assert!(is_suspect(400, ErrorCode::BadRequest) && is_suspect(404, ErrorCode::NotFound));
        assert!(!is_suspect(409, ErrorCode::Conflict) && !is_suspect(422, ErrorCode::Invalid));
    }
}
