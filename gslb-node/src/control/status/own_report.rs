//! Builds this node's report from the state of all features.

use crate::context::Context;
use crate::context::budget::own_budget;
use crate::context::reports::OBSERVER_REPORT_INTERVAL;
use crate::dns::server::instance_id;
use crate::dns::xdp;
use crate::dnssec::cluster_key::decryption_error;
use crate::features::Features;
use crate::serving::removed_and_returned;
use gslb_api::{
    FeedLine, NodeReport, NodeRole, PendingBuilds, PendingChange, PlaceEdition, version,
};
use gslb_consensus::raft::Role;
use gslb_state::{Generation, State};

pub(crate) fn own_report(features: &Features) -> NodeReport {
    let Features { context, audit, .. } = features;
    let raft = context.cluster.status();
    let state = context.cluster.state();
    let [subtracted, rescued] = removed_and_returned(&context.cluster.emergency_view());
    let (refused_subjects, refused_changes) =
        features.trial_runner.refused_changes().into_iter().unzip();
    NodeReport {
        id: context.node_id(),
        name: context.identity.name.clone(),
        version: version::NUMBER.to_owned(),
        commit: version::commit().map(str::to_owned),
        instance: Some(instance_id().to_owned()),
        role: node_role(raft.role),
        leader: raft.leader,
        term: raft.term,
        quorum_age_ms: raft.quorum_age_ms,
        halted: raft.halted.clone(),
        is_stranger: raft.has_wrong_data_folder,
        stray: raft.stray,
        lost_entries: raft.lost_entries.clone(),
        clones: raft.clones.clone(),
        space: raft.space,
        disk: raft.disk,
        ways: context.direct_links(),
        subtracted,
        rescued,
        uplink: features.probes.uplink.borrow().clone(),
        backup_failed: features.backups.failure(),
        probe_timing: features.probes.measures.timing().current(),
        shortage: features.probes.measures.shortage(),
        audit_missing: audit
            .repair
            .unrepaired_gap()
            .filter(|gap| gap.needs_warning)
            .map(|gap| gap.message),
        sealed: decryption_error(context, &state),
        certificate: features.certificates.borrow().clone(),
        clocks_apart_s: raft.clocks_apart_s.clone(),
        reads_generation: Generation::NEWEST,
        revision: state.revision(),
        served: context.served(),
        pending: pending_change(context),
        places: match context.identity.witness {
            true => PlaceEdition::default(),
            false => features.geoip.edition(),
        },
        building: pending_builds(features, &state),
        uptime_ms: u64::try_from(context.started.elapsed().as_millis()).unwrap_or(u64::MAX),
        answers: features.dns.answer_rates(),
        drill_counts: features.drill_counts.recent(),
        cut_networks: features.dns.cut_networks(),
        servfail: features.dns.servfail(),
        recent_queries: features.dns.recent_queries(),
        dns: features.dns.addresses().to_vec(),
        xdp: xdp::lines(&features.dns),
        every_ms: context
            .cluster
            .is_observer()
            .then_some(OBSERVER_REPORT_INTERVAL.as_millis() as u64),
        feed: feed_line(features),
        anycast: features.anycast.report(),
        signing: features.dnssec.keys.report(),
        zones_without_key: features.dnssec.zones_without_key(&state),
        budget: own_budget(&context.budget),
        refused_changes,
        refused_subjects,
        settings: context.settings.clone(),
    }
}

fn pending_builds(features: &Features, state: &State) -> Option<PendingBuilds> {
    (!features.context.identity.witness).then(|| PendingBuilds {
        latency_ms: features.latency.builds.building_ms(state),
        geoip_ms: features.geoip.building_ms(),
    })
}

fn pending_change(context: &Context) -> Option<PendingChange> {
    let pending = context.pending.borrow().clone();
    (pending.traffic_served > context.served() || !pending.failed.is_empty()).then_some(pending)
}

pub(crate) fn feed_line(features: &Features) -> Option<FeedLine> {
    let cluster = &features.context.cluster;
    let status = cluster.feed_status()?;
    let upstream_edition = cluster.fed_places().map(|geoip| geoip.borrow().edition.clone());
    // Compare the GeoIP data of this observer and of its upstream node by file edition only. The locations that the
    // configuration declares on top of the files are the same on both nodes.
    let own = features.geoip.report.borrow().edition.clone();
    let upstream_edition =
        upstream_edition.filter(|offered| !offered.is_empty() && *offered != own);
    Some(FeedLine {
        upstream: status.upstream,
        path: status.path.into_iter().map(|station| station.name).collect(),
        failed: status.failed,
        resyncs: status.resyncs,
        resynced_ms_ago: status.resynced.and_then(|ago| u64::try_from(ago.as_millis()).ok()),
        places: upstream_edition,
    })
}

fn node_role(role: Role) -> NodeRole {
    match role {
        Role::Leader => NodeRole::Leader,
        Role::Candidate => NodeRole::Candidate,
        Role::Follower => NodeRole::Follower,
        Role::Learner => NodeRole::Learner,
        Role::Observer => NodeRole::Observer,
        Role::Stopped => NodeRole::Stopped,
    }
}
