//! Collects the metrics of all features at each scrape, in a fixed order.

use gslb_state::OverrideKind;
use std::fmt;
use std::sync::Arc;

use super::clients::{Clients, CurrentAnswers};
use super::traffic_metrics;
use crate::context::now_ms;
use crate::control::admission::alarm;
use crate::features::Features;
use crate::incidents::planned;
use crate::incidents::relapses;
use crate::sso::Sso;
use crate::telemetry::{Exposition, Source, by};
use crate::{
    capacity, certificates, dns, drills, emergency, health, members, outcomes, rollback, takeover,
};
use gslb_data_path::answer::Staleness;

pub(crate) struct FeatureMetrics {
    pub(crate) sso: Arc<Sso>,
    pub(crate) features: Arc<Features>,
    pub(crate) clients: Arc<Clients>,
}

impl Source for FeatureMetrics {
    fn read(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let features = &self.features;
        let certificate = features.certificates.borrow().clone();
        features.expiries.write_metrics(&certificate, out)?;
        planned::write_node_metrics(&features.context, out)?;
        if features.context.identity.witness {
            members::metrics::write_raft(&features.context, out)?;
            members::metrics::write_generation(&features.context.cluster, out)?;
            return certificates::write_metrics(certificate, out);
        }
        write_clients(&self.clients.last_answers(), out)?;
        dns::metrics::write(&features.dns, out)?;
        self.state(out)?;
        health::metrics::write_probes(&features.probes, out)?;
        members::metrics::write_raft(&features.context, out)?;
        members::metrics::write_generation(&features.context.cluster, out)?;
        takeover::overview::write_metrics(&features.context, out)?;
        features.geoip.write_metrics(out)?;
        features.backups.write_metrics(out)?;
        features.anycast.write_metrics(out)?;
        features.dnssec.write_metrics(&features.context.cluster.state(), out)?;
        features.zones.write_metrics(out)?;
        certificates::write_metrics(certificate, out)
    }
}

pub(crate) fn write_clients(answers: &CurrentAnswers, out: &mut Exposition<'_>) -> fmt::Result {
    outcomes::metrics::write(&answers.state, &answers.outcomes, &answers.requests, out)?;
    relapses::write_metrics(&answers.incidents, out)?;
    planned::write_pool_metrics(&answers.state, &answers.checks, &answers.incidents, out)?;

    let clients = answers.clients.as_ref();
    let parts = clients.iter().flat_map(|shares| {
        [
            ("healthy", shares.healthy / 100.0),
            ("failing", shares.failing / 100.0),
            ("unchecked", shares.unchecked / 100.0),
            ("fallback", shares.fallback / 100.0),
            ("nothing", shares.unanswered / 100.0),
        ]
    });
    let help = "Share of clients by the answer that they get: endpoints that pass their health checks, fail them or \
         have none, the fallback, or no address";
    out.gauges("clients_ratio", help, by("get", parts))?;
    let away = clients.map(|shares| shares.away / 100.0);
    out.gauge(
        "clients_away_ratio",
        "Share of clients that are routed away from their usual region",
        away,
    )
}

impl FeatureMetrics {
    fn state(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let state = self.features.context.cluster.served_state();
        let served = self.features.context.served();
        let help = "Log index of the replicated state on this node";
        out.gauge("revision_applied", help, state.index as f64)?;
        out.gauge("revision_served", "Log index of the state that is served", served.index as f64)?;
        let help =
            "History number of the replicated state, which each restore and each takeover raises";
        out.gauge("revision_history", help, f64::from(state.history))?;
        let help =
            "1 while this node has been cut off so long that its answers are marked as stale";
        let is_stale = self.features.serving.publication.staleness() != Staleness::Fresh;
        out.gauge("stale", help, f64::from(is_stale))?;
        let help = "Endpoints that this node removed from its answers while it has no quorum, based on its own probes or \
             those of its upstream node";
        out.gauge(
            "endpoints_subtracted",
            help,
            crate::serving::removed_and_returned(&self.features.context.cluster.emergency_view())[0]
                .len() as f64,
        )?;
        traffic_metrics::write(&state, out)?;
        traffic_metrics::write_drains(&state, out)?;
        let kinds = [OverrideKind::ForceUp, OverrideKind::ForceDown, OverrideKind::Drain];
        let count_kind = |kind| state.all_overrides().filter(|(_, set)| set.kind == kind).count();
        let kinds = kinds.map(|kind| (kind.to_string().replace(' ', "_"), count_kind(kind) as f64));
        out.gauges("overrides", "Active overrides, by kind", by("kind", kinds))?;
        let webhooks =
            state.outboxes.iter().map(|(name, it)| (name.clone(), f64::from(it.failure.is_some())));
        out.gauges("webhook_failing", "1 while a webhook cannot deliver", by("webhook", webhooks))?;
        let providers = state
            .providers
            .iter()
            .map(|(name, it)| (name.clone(), f64::from(self.sso.is_failing(it))));
        let help = "1 while this node cannot get the keys of an identity provider";
        out.gauges("sso_provider_failing", help, by("provider", providers))?;
        drills::write_metrics(&state, out)?;
        emergency::lines::write_metrics(&self.features.context, out)?;
        rollback::write_metrics(&state, out)?;
        let now_ms = now_ms(&state);
        let forgotten = state.all_overrides().filter(|(_, set)| set.is_forgotten(now_ms)).count();
        let help = "Overrides without an expiry time that are older than 72 h";
        out.gauge("overrides_forgotten", help, forgotten as f64)?;
        alarm::write_metrics(&state, &self.features.capacity.broken_aliases(&state), now_ms, out)?;
        capacity::metrics::write_capacities(&state, out)?;
        capacity::metrics::write_balancers(&self.features.capacity, &state, out)?;
        capacity::region_loss::report::write_metrics(&self.features.capacity, out)?;
        // A node that is cut off cannot see the leaders at other sites, so its own probe results must not page anybody.
        let committed = self.features.context.cluster.state();
        health::leaders::write_metrics(&committed, now_ms, out)?;
        health::metrics::write_health(&state, out)
    }
}
