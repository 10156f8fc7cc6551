//! Enums that are strings in JSON and accept values added by newer releases.

/// Defines an enum from its variants and their JSON strings.
///
/// The enum gets an additional variant `Other`, which keeps an unknown string. An older client can therefore read
/// and print the reply of a newer node. For the same reason the OpenAPI document describes these enums as strings.
macro_rules! string_enum {
    (
        $(#[$attribute:meta])*
        pub enum $name:ident { $($variant:ident = $text:literal,)+ }
    ) => {
        $(#[$attribute])*
        #[derive(Clone, Debug, PartialEq, Eq, Hash)]
        #[cfg_attr(feature = "schema", derive(schemars::JsonSchema), schemars(with = "String", inline))]
        pub enum $name {
            $(#[doc = concat!("`", $text, "`")] $variant,)+
            /// A value without a variant in this release.
            Other(String),
        }

        impl $name {
            #[cfg(test)]
            pub(crate) const KNOWN: &[Self] = &[$(Self::$variant),+];

            /// Returns the string that represents this value in JSON.
            pub fn as_str(&self) -> &str {
                match self {
                    $(Self::$variant => $text,)+
                    Self::Other(text) => text,
                }
            }
        }

        impl From<&str> for $name {
            fn from(text: &str) -> Self {
                match text {
                    $($text => Self::$variant,)+
                    _ => Self::Other(text.to_owned()),
                }
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self::Other(String::new())
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl serde::Serialize for $name {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = <String as serde::Deserialize>::deserialize(deserializer)?;
                Ok(Self::from(text.as_str()))
            }
        }
    };
}

#[cfg(test)]
mod tests {
    use crate::{
        AddressFamily, AllDownAction, AnswerState, DecisionBasis, EmergencyState, EndpointCause,
        ErrorCode, MemberKind, NodeRole, OverrideScope, ProbePhase, RolloverStage, RouteState,
        StepFilter, TimerProfile, WarningCode,
    };
    use serde::Serialize;
    use serde::de::DeserializeOwned;
    use serde_json::{from_value, json, to_value};
    use std::fmt::Debug;

    fn assert_released<T>(variants: &[T], released: &str)
    where
        T: Serialize + DeserializeOwned + PartialEq + Debug,
    {
        let released = json!(released.split(", ").collect::<Vec<_>>());
        assert_eq!(to_value(variants).unwrap(), released);
        assert_eq!(from_value::<Vec<T>>(released).unwrap(), variants);
    }

    #[test]
    fn enums_serialize_to_released_strings() {
        assert_released(MemberKind::KNOWN, "voter, learner, added, observer, member, lost");
        assert_released(NodeRole::KNOWN, "leader, candidate, follower, learner, observer, stopped");
        assert_released(ProbePhase::KNOWN, "unknown, up, falling, down, rising");
        assert_released(RolloverStage::KNOWN, "next, previous, retired, signing, leaving");
        assert_released(RouteState::KNOWN, "announced, kept, draining, drained, withdrawn, gone");
        assert_released(AddressFamily::KNOWN, "ipv4, ipv6");
        assert_released(
            crate::SettingKind::KNOWN,
            "drain, force_up, force_down, weight, split, shift, drill, probe_pause",
        );
        assert_released(OverrideScope::KNOWN, "region, pool, endpoint");
        assert_released(
            EndpointCause::KNOWN,
            "by probes, no verdict yet, no monitor, override, override of its region, override of \
             its pool in its region, override of its site, override of its pool in its site, \
             uplink of its region, weight 0 of its site, drill of its region, frozen by the brake, \
             its steered name has no healthy endpoint, loop of aliases, its host name no longer exists",
        );
        assert_released(DecisionBasis::KNOWN, "up, all-sick, all-out");
        assert_released(AllDownAction::KNOWN, "all, last_good, fallback, nodata, servfail");
        assert_released(AnswerState::KNOWN, "servfail, nodata, failing, fallback, degraded, ok");
        assert_released(EmergencyState::KNOWN, "active, expired, superseded, conflicting, dropped");
        assert_released(
            crate::SwitchWord::KNOWN,
            "failure, failback, configuration, upgrade, switchover",
        );
        assert_released(crate::DsValidation::KNOWN, "secure, insecure, bogus");
        assert_released(crate::LagState::KNOWN, "pending, behind, ahead, key");
        assert_released(crate::LossVerdict::KNOWN, "yes, until, no, unknown");
        assert_released(
            crate::LossUnknown::KNOWN,
            "pending, stale, not_member, no_quorum, no_regions, no_capacity, few_queries, missing_nodes, no_history",
        );
        assert_released(crate::XdpState::KNOWN, "zero_copy, copy, starting, off, failed");
        assert_released(
            crate::PoolStanding::KNOWN,
            "healthy, degraded, turned-off, failing, out, absent",
        );
        assert_released(
            crate::ExpiryKind::KNOWN,
            "ca, issuer, node, user, token, dns, probe, trusted_ca",
        );
        assert_released(StepFilter::KNOWN, "failover, weighted");
        assert_released(TimerProfile::KNOWN, "region, continent, global, patient");
    }

    #[test]
    fn codes_serialize_to_released_strings() {
        assert_released(
            crate::DegradedCause::KNOWN,
            "failed_probes, slow_probes, failed_requests, cooldown, no_verdict",
        );
        assert_released(crate::IncidentCause::KNOWN, "site, app, pool");
        assert_released(crate::OutcomeState::KNOWN, "harmed, moved, well");
        assert_released(
            crate::OutcomeCause::KNOWN,
            "servfail, no_address, failing_endpoints, no_leader, fallback, failing_requests, failure, \
             degradation, load, failback, slow_start, override, drill, weight",
        );
        assert_released(
            crate::PastEventKind::KNOWN,
            "down, up, answers, incident, resolved, change, drill, unknown",
        );
        assert_released(crate::Uplink::KNOWN, "up, down, unknown");
        assert_released(crate::FindingSeverity::KNOWN, "note, warning, critical");
        assert_released(crate::CheckState::KNOWN, "ok, warning, critical, unknown");
        assert_released(
            crate::RegionLevel::KNOWN,
            "failing, unknown, down, partial, overloaded, nearly_full, manual, degraded, up, unused",
        );
        assert_released(
            WarningCode::KNOWN,
            "emergency, emergency_dropped, node, unconfirmed_loss, all_down, fence_down, servfail, \
             build_failed, secondary_zone, transfer_held, transfer_loss, steered_hidden, records_hidden, \
             host_names, parent_ds, \
             verdicts_frozen, suspect_change, pool_out, region_out, degraded, degraded_served, names_stay, family_out, \
             address_down, partial_weight, probe, region_left, diverted, tier_short, \
             capacity, balancer_errors, requests_fail, requests_abandoned, region_unreachable, leader, \
             rate_limited, forced_up, cluster_split, lost_nodes, discarded_changes, \
             name_server, anycast, freeze, rollback_overdue, drill, \
             probes_paused, drill_skipped, override, old_weight, secret_headers, vantage_out, probes_differ, \
             places_missing, places_refused, places_differ, late_build, over_budget, observer, \
             secondary, secondary_answers, zone_keys, certificate, expiry, invalid_signatures, cluster_time, xdp, upgrade_unfinished, \
             uplink_down, references, site_loss, failover_split, witness_memory, webhook",
        );
        assert_released(
            ErrorCode::KNOWN,
            "bad_request, unauthorized, forbidden, not_found, method_not_allowed, conflict, \
             too_large, invalid, limit, too_many_requests, busy, not_staged, upgrade_unfinished, \
             drill, safety_rule, overload, no_space, internal, storage, starting, observer, witness, \
             removed, behind, cannot_sign, quorum_reachable, node_unreachable, \
             no_quorum, no_leader, stopped, unsupported, \
             unknown_outcome, usage, context, file, unreachable, answer, identity, declined, \
             failed, provider_unavailable",
        );
    }

    #[test]
    fn unknown_value_round_trips() {
        let kind: MemberKind = from_value(json!("witness")).unwrap();
        assert_eq!(kind, MemberKind::Other("witness".to_owned()));
        assert_eq!(kind.to_string(), "witness");
        assert_eq!(to_value(kind).unwrap(), json!("witness"));
    }
}
