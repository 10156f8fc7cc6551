//! Encodes and decodes snapshots of the state.
//!
//! The cluster's format generation determines which snapshot format is written. From format 11 on, each format appends
//! fields to the format listed before it.
//!
//! ```text
//! format 3:  the state before there were generations; written in generation 1
//! format 4:  the state; written in generation 2
//! format 11: the same, followed by the undo history, anycast and the signed zones; written in generation 13
//! format 12: the same, followed by the nodes' confirmations of endpoint failures, the endpoints whose probes send no
//!            secret headers, the signed zones that are being disabled, pauses of probes, measured RTTs,
//!            the GeoIP rollouts, the resolved addresses of host names, the servers that load balancers
//!            have up, the dynamic records, the keys for DNS updates, secondary servers and
//!            secondary zones; written in generation 14
//! format 13: the same, followed by the retention of the audit trail, the pending rollback,
//!            the held and expired zones, the previous targets of endpoints, the unconfirmed losses of answers,
//!            the former nodes, the witnesses, the endpoints that await a verdict, the settings with an old meaning,
//!            the takeovers, the recent changes and revocations, the kept DNSSEC keys,
//!            the time of the last latency rollback, the records of emergency changes,
//!            the seeds of sticky names, the health of addresses, the expiries of runtime weights
//! ```

use super::format_3::StateV3;
use crate::audit_retention::AuditRetention;
use crate::command::codec::append;
use crate::dnssec::SignedZone;
use crate::history::AppliedConfigs;
use crate::safety::Rule;
use crate::traffic::weights::Dials;
use crate::{Generation, State, UnknownFormat};
use gslb_model::DnsName;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

const FORMAT_3: u8 = 3;
const FORMAT_4: u8 = 4;
const FORMAT_11: u8 = 11;
const FORMAT_12: u8 = 12;
const FORMAT_13: u8 = 13;

#[derive(Serialize, Deserialize)]
struct DialsAndHistory {
    dials: Dials,
    applied: Arc<AppliedConfigs>,
}

impl DialsAndHistory {
    fn from_state(state: &State) -> Self {
        Self { dials: state.weights.dials.clone(), applied: Arc::clone(&state.applied) }
    }

    fn put_into(self, state: &mut State) {
        state.applied = self.applied;
        if !self.dials.is_empty() {
            Arc::make_mut(&mut state.weights).dials = self.dials;
        }
    }
}

impl State {
    /// Encodes the whole state in the snapshot format of its format generation. Equal states produce equal bytes.
    pub fn encode(&self) -> Vec<u8> {
        self.encode_after(Vec::new())
    }

    /// Like `encode`, but appends to `bytes` to avoid a copy.
    pub fn encode_after(&self, mut bytes: Vec<u8>) -> Vec<u8> {
        if self.generation == Generation::FIRST
            && let Some(v3) = StateV3::from_state(self)
        {
            bytes.push(FORMAT_3);
            return append(&v3, bytes);
        }
        if self.generation < Generation::THIRTEENTH {
            bytes.push(FORMAT_4);
            return append(self, bytes);
        }
        let format = match self.generation {
            Generation::THIRTEENTH => FORMAT_11,
            Generation::FOURTEENTH => FORMAT_12,
            _ => FORMAT_13,
        };
        bytes.push(format);
        bytes =
            append(&self.inverses, append(&DialsAndHistory::from_state(self), append(self, bytes)));
        bytes = append(&self.dnssec, append(&self.anycast, bytes));
        bytes = append(&self.signed_zone_field(|signed| signed.rollover.as_ref()), bytes);
        bytes = append(&self.site_drills, bytes);
        // A map with unit values has the same encoding as a set.
        bytes = append(&self.signed_zone_field(|signed| signed.hides_names.then_some(&())), bytes);
        bytes = append(&self.signed_zone_field(|signed| signed.zone_signing.as_ref()), bytes);
        bytes = append(&self.signed_zone_field(|signed| signed.key_plan.as_ref()), bytes);
        bytes = append(&self.replaced_until_ms, bytes);
        if format >= FORMAT_12 {
            bytes = append(&self.secrets_withheld, append(&self.health.confirmed(), bytes));
            bytes = append(&self.signed_zone_field(|signed| signed.disabling.as_ref()), bytes);
            bytes = append(&self.latency, append(&self.probe_pauses, bytes));
            bytes = append(&self.hosts, append(&self.places, bytes));
            bytes = append(&self.dynamic_records, append(&self.server_shares, bytes));
            bytes = append(&self.secondaries, append(&self.tsig_keys, bytes));
            bytes = append(&self.secondary_zones, append(&self.transfer_digests, bytes));
        }
        // `in_previous_format_if_lossless` must check every field that format 13 adds.
        if format >= FORMAT_13 {
            bytes = append(&self.audit_retention, bytes);
            bytes = append(&self.pending_rollback, bytes);
            bytes = append(&self.added_zone_fields(), bytes);
            bytes = append(&self.previous_targets, bytes);
            bytes = append(&self.unconfirmed_losses, bytes);
            bytes = append(&self.former_nodes, bytes);
            bytes = append(&self.witness_invites(), append(&self.witnesses, bytes));
            bytes = append(&self.awaiting_verdict, bytes);
            bytes = append(&self.legacy, bytes);
            bytes = self.append_takeover_fields(bytes);
            bytes = append(&self.latency.rolled_back_ms, bytes);
            bytes = append(&self.emergencies, bytes);
            bytes = append(&self.sticky, bytes);
            bytes = append(&self.excluded_addresses, append(&self.address_health, bytes));
            bytes = append(&self.weights.expiries, bytes);
        }
        bytes
    }

    /// Decodes a snapshot written by [`State::encode`].
    ///
    /// # Errors
    /// Fails if the format or generation is unknown, or if the bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Result<Self, UnknownFormat> {
        let Some((&format, mut body)) = bytes.split_first() else {
            return Err(UnknownFormat { message: "a snapshot is empty".to_owned() });
        };
        if ![FORMAT_3, FORMAT_4, FORMAT_11, FORMAT_12, FORMAT_13].contains(&format) {
            let message = format!(
                "a snapshot has format {format}, known are {FORMAT_3}, {FORMAT_4}, {FORMAT_11}, {FORMAT_12} and {FORMAT_13}"
            );
            return Err(UnknownFormat { message });
        }
        let body = &mut body;
        if format == FORMAT_3 {
            let state = take::<StateV3>(body)?;
            return check_no_trailing_bytes(state.into(), body);
        }
        let mut state: Self = take(body)?;
        if format >= FORMAT_11 {
            take::<DialsAndHistory>(body)?.put_into(&mut state);
            (state.inverses, state.anycast, state.dnssec) = take(body)?;
            state.set_signed_zone_field(take(body)?, |zone, rollover| {
                zone.rollover = Some(rollover)
            });
            state.site_drills = take(body)?;
            state.set_signed_zone_field(take(body)?, |zone, ()| zone.hides_names = true);
            state.set_signed_zone_field(take(body)?, |zone, signing| {
                zone.zone_signing = Some(signing)
            });
            state.set_signed_zone_field(take(body)?, |zone, plan| zone.key_plan = Some(plan));
            state.replaced_until_ms = take(body)?;
        }
        if format >= FORMAT_12 {
            Arc::make_mut(&mut state.health).confirm(&take(body)?);
            state.secrets_withheld = take(body)?;
            state.set_signed_zone_field(take(body)?, |zone, disabling| {
                zone.disabling = Some(disabling)
            });
            (state.probe_pauses, state.latency, state.places, state.hosts) = take(body)?;
            (state.server_shares, state.dynamic_records, state.tsig_keys) = take(body)?;
            (state.secondaries, state.transfer_digests, state.secondary_zones) = take(body)?;
        }
        if format >= FORMAT_13 {
            state.audit_retention = take(body)?;
            state.pending_rollback = take(body)?;
            state.restore_added_zone_fields(take(body)?);
            state.previous_targets = take(body)?;
            state.unconfirmed_losses = take(body)?;
            state.former_nodes = take(body)?;
            state.witnesses = take(body)?;
            take::<Vec<String>>(body)?.iter().for_each(|name| state.mark_witness_invite(name));
            state.awaiting_verdict = take(body)?;
            state.legacy = take(body)?;
            (state.takeovers, state.changes, state.revocations) = take(body)?;
            state.set_signed_zone_field(take(body)?, |zone, keys| zone.kept_keys = keys);
            Arc::make_mut(&mut state.latency).rolled_back_ms = take(body)?;
            state.emergencies = take(body)?;
            state.sticky = take(body)?;
            (state.address_health, state.excluded_addresses) = take(body)?;
            Arc::make_mut(&mut state.weights).expiries = take(body)?;
        }
        check_generation(check_no_trailing_bytes(state, body)?)
    }

    /// Lowers the state from format generation 15 to 14 if it uses no field that requires snapshot format 13. A backup
    /// of the state is then readable by the older release b4a7068. The leader raises the generation again after a
    /// restore. Changes whose undo requires generation 15 can no longer be undone.
    #[must_use]
    pub fn in_previous_format_if_lossless(mut self) -> Self {
        if self.generation == Generation::FIFTEENTH
            && self.audit_retention == AuditRetention::default()
            && self.pending_rollback.is_none()
            && self.former_nodes.is_empty()
            && self.takeovers.is_empty()
            && self.dnssec.values().all(|signed| signed.kept_keys.is_empty())
            && self.witnesses.is_empty()
            && self.witness_invites().is_empty()
            && !self.secondary_zones_need_format_13()
            && [Rule::ProtectAnswers, Rule::ProbeFirst].iter().all(|rule| self.rule(rule).is_none())
            && self.emergencies.dropped.is_empty()
            && self.sticky.is_empty()
            && self.weights.expiries.is_empty()
            && self.excluded_addresses.is_empty()
            && self.previous_targets.is_empty()
            && self.awaiting_verdict.is_empty()
            && self.has_only_old_meanings()
        {
            self.generation = Generation::FOURTEENTH;
            // The objects with the old meaning are recorded again when the generation is raised.
            self.legacy = Arc::default();
            // A restore drops these reports anyway.
            self.unconfirmed_losses = Arc::default();
            // Only the sides of a takeover compare these records, and a restored cluster has no other side.
            (self.changes, self.revocations) = Default::default();
            // The remaining records only serve to judge the emergency changes of nodes that a restore leaves behind.
            self.emergencies = Arc::default();
            // No RTT sample outlives a restore.
            Arc::make_mut(&mut self.latency).rolled_back_ms = 0;
            // No address is excluded, so the answers stay the same until the addresses have been probed again.
            self.address_health = Arc::default();
            Arc::make_mut(&mut self.inverses).retain_known_in(Generation::FOURTEENTH);
        }
        self
    }

    fn append_takeover_fields(&self, bytes: Vec<u8>) -> Vec<u8> {
        let kept_keys = self
            .signed_zone_field(|signed| Some(&signed.kept_keys).filter(|keys| !keys.is_empty()));
        append(&(&self.takeovers, &self.changes, &self.revocations, kept_keys), bytes)
    }

    /// Collects one optional field of all signed zones into a map, as the snapshot stores it.
    fn signed_zone_field<'s, T>(
        &'s self,
        field: impl Fn(&'s SignedZone) -> Option<&'s T>,
    ) -> BTreeMap<&'s DnsName, &'s T> {
        self.dnssec.iter().filter_map(|(zone, signed)| Some((zone, field(signed)?))).collect()
    }

    fn set_signed_zone_field<T>(
        &mut self,
        all: BTreeMap<DnsName, T>,
        put: impl Fn(&mut SignedZone, T),
    ) {
        for (zone, value) in all {
            if let Some(signed) = Arc::make_mut(&mut self.dnssec).get_mut(&zone) {
                put(signed, value);
            }
        }
    }
}

/// Refuses a state whose format generation this version does not support.
fn check_generation(state: State) -> Result<State, UnknownFormat> {
    if state.generation.is_known() {
        return Ok(state);
    }
    let (at, newest) = (state.generation, Generation::NEWEST);
    let message = format!("a snapshot is of generation {at}, this version reads up to {newest}");
    Err(UnknownFormat { message })
}

fn unreadable(reason: &str) -> UnknownFormat {
    UnknownFormat { message: format!("a snapshot cannot be read: {reason}") }
}

fn take<T: DeserializeOwned>(body: &mut &[u8]) -> Result<T, UnknownFormat> {
    let (part, rest) =
        postcard::take_from_bytes(body).map_err(|error| unreadable(&error.to_string()))?;
    *body = rest;
    Ok(part)
}

/// Returns the state, or an error if trailing bytes remain.
fn check_no_trailing_bytes(state: State, rest: &[u8]) -> Result<State, UnknownFormat> {
    match rest.len() {
        0 => Ok(state),
        more => Err(unreadable(&format!("it has {more} bytes too many"))),
    }
}
