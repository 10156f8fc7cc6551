//! The API route that lists the signed zones.

use super::Dnssec;
use super::clock_jumps::WaitClock;
use super::warnings::signature_warning;
use crate::context::finding::Finding;
use crate::context::reports::{Reports, known_nodes, reachable_reports};
use crate::context::{Read, now_ms};
use axum::Json;
use gslb_api::{
    DisablingLine, DnssecReply, RolloverLine, RolloverStage, SignedZoneLine, ZoneKeyLine,
    ZoneSigningLine,
};
use gslb_data_path::compile::built_names::ds_rdata;
use gslb_data_path::compile::signing::key_tag;
use gslb_model::signing::KEY_TTL;
use gslb_model::zone::write::presentation;
use gslb_model::{DnsName, RecordRef};
use gslb_state::dnssec::{SignedZone, Stage, ZoneSigning, Zsk};
use std::sync::Arc;

const DS: u16 = 43;
const DNSKEY: u16 = 48;

/// Handles the operation `GetDnssec`.
pub(crate) async fn signed_zones(
    dnssec: Arc<Dnssec>,
    reports: Arc<Reports>,
    Read { state, read }: Read,
) -> Json<DnssecReply> {
    let raft = dnssec.context.cluster.status();
    let (members, observers) = known_nodes(&reports, &state, &raft).await;
    let nodes = [members, observers].concat();

    let mut zones: Vec<&DnsName> = state.config.zones.keys().chain(state.dnssec.keys()).collect();
    zones.sort_unstable();
    zones.dedup();
    let (parents, (clock, _)) = (dnssec.parents(), dnssec.wait_clock());
    let line = |zone: &DnsName| SignedZoneLine {
        parent: parents.get(zone).cloned(),
        zone: zone.to_string(),
        is_served: state.config.zones.contains_key(zone),
        key: state.dnssec.get(zone).map(|signed| key_line(zone, signed, clock)),
    };
    Json(DnssecReply {
        revision: state.revision(),
        rollovers_paused: state.rollovers_paused(),
        read,
        now_ms: now_ms(&state),
        zones: zones.into_iter().map(line).collect(),
        signatures: reachable_reports(&nodes).flat_map(|report| &report.signing).cloned().collect(),
        invalid_signatures: signature_warning(&dnssec.context, &nodes).as_ref().map(Finding::text),
    })
}

fn key_line(zone: &DnsName, signed: &SignedZone, clock: WaitClock) -> ZoneKeyLine {
    let dnskey = signed.dnskey();
    let record = |rtype: u16, rdata: &[u8]| {
        let owner = zone.wire();
        let (rtype, data) = presentation(RecordRef { owner, rtype, ttl: KEY_TTL, rdata });
        format!("{zone} {KEY_TTL} IN {rtype} {data}")
    };
    let signing = signed.kept_keys.iter().filter(|key| key.sealed.is_some());
    ZoneKeyLine {
        tag: key_tag(&dnskey),
        algorithm: signed.algorithm.to_string(),
        since_ms: signed.since_ms,
        ds_from_ms: match signed.ds_allowed {
            true => signed.unsigned_cached_until_ms,
            false => clock.end_ms(signed.since_ms, signed.unsigned_cached_until_ms),
        },
        ds_allowed: signed.ds_allowed,
        ds: record(DS, &ds_rdata(zone.wire(), &dnskey)),
        dnskey: record(DNSKEY, &dnskey),
        names_hidden: signed.hides_names,
        kept_tags: signed.kept_keys.iter().map(|key| key_tag(&key.dnskey())).collect(),
        kept_signing_tags: signing.map(|key| key_tag(&key.dnskey())).collect(),
        disabling: signed.disabling.map(|disabling| DisablingLine {
            since_ms: disabling.since_ms,
            until_ms: disabling.until_ms.map(|until_ms| clock.end_ms(disabling.since_ms, until_ms)),
        }),
        zone_key: signed.zone_signing.as_ref().map(|signing| zone_signing_line(signing, clock)),
        every_ms: signed.key_plan.map(|plan| plan.every_ms),
        next_rollover_ms: signed.key_plan.map(|plan| plan.due_ms()),
        rollover: signed.rollover.as_ref().map(|rollover| RolloverLine {
            tag: key_tag(&rollover.dnskey()),
            stage: match rollover.stage {
                Stage::Next => RolloverStage::Next,
                Stage::Previous => RolloverStage::Previous,
                Stage::Retired => RolloverStage::Retired,
                Stage::Signing => RolloverStage::Signing,
                Stage::Leaving => RolloverStage::Leaving,
            },
            since_ms: rollover.since_ms,
            until_ms: (rollover.stage != Stage::Previous)
                .then(|| clock.end_ms(rollover.since_ms, rollover.until_ms)),
        }),
    }
}

fn zone_signing_line(signing: &ZoneSigning, clock: WaitClock) -> ZoneSigningLine {
    let tag = |key: &Option<Zsk>| key.as_ref().map(|key| key_tag(&key.dnskey()));
    let (next, previous) = (tag(&signing.next), tag(&signing.previous));
    let until_ms = signing.is_changing().then(|| clock.end_ms(signing.since_ms, signing.until_ms));
    let (every_ms, next_ms) = (signing.every_ms, signing.due_ms());
    ZoneSigningLine { tag: tag(&signing.current), next, previous, until_ms, every_ms, next_ms }
}
