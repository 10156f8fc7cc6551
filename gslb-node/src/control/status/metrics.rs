//! What is read at each scrape: the DNS counters, the agreed state, Raft, place data.

use gslb_api::{BalancerLoad, RouteState};
use gslb_consensus::raft::Role;
use gslb_model::{Endpoint, EndpointId, MonitorId, RegionId};
use gslb_state::{CheckResult, Checks, Generation, OverrideKind, State};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use super::traffic_metrics;
use crate::anycast::Announcer;
use crate::capacity::balancers::by_region;
use crate::control::{Api, LocalStatus as _};
use crate::node::local_status::LocalStatus;
use crate::probe::Measured;
use crate::telemetry::{Exposition, Labels, Source, by};
use gslb_clock as clock;
use gslb_data_path::answer::counters::Count;
use gslb_data_path::answer::{Counters, Staleness};

pub(crate) struct Live {
    pub(crate) api: Api,
    pub(crate) local: Arc<LocalStatus>,
    pub(crate) makes_backups: bool,
}

/// What of a thread's counters is read: the value of a label and a count each.
type By = fn(&Counters) -> Vec<(&'static str, u64)>;

impl Source for Live {
    fn read(&self, out: &mut Exposition<'_>) -> fmt::Result {
        self.clients(out)?;
        self.dns(out)?;
        self.state(out)?;
        self.probes(out)?;
        self.raft(out)?;
        self.generation(out)?;
        self.places(out)?;
        self.backups(out)?;
        self.anycast(out)?;
        self.signing(out)?;
        self.transfers(out)?;
        self.certificates(out)
    }
}

impl Live {
    fn clients(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let clients = self.api.last_clients();
        let parts = clients.iter().flat_map(|of| {
            [
                ("healthy", of.healthy / 100.0),
                ("failing", of.failing / 100.0),
                ("unchecked", of.unchecked / 100.0),
                ("fallback", of.fallback / 100.0),
                ("nothing", of.unanswered / 100.0),
            ]
        });
        let help = "Parts of the clients by what they get: endpoints that pass their health checks, fail them or \
                    have none, the fallback, or no address";
        out.gauges("clients_ratio", help, by("get", parts))?;
        let away = clients.map(|of| of.away / 100.0);
        out.gauge("clients_away_ratio", "Part of the clients away from their usual region", away)
    }

    fn anycast(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let report = self.local.anycast.get().map(Announcer::status);
        let routes =
            report.iter().map(|of| (&of.site, f64::from(of.route == RouteState::Announced)));
        let help = "1 while this node announces its anycast routes";
        out.gauges("anycast_announced", help, by("site", routes))?;
        let routers = report.iter().flat_map(|of| &of.routers);
        let routers = by("router", routers.map(|of| (&of.address, f64::from(of.is_up))));
        out.gauges("anycast_session_up", "1 while there is a BGP session with the router", routers)
    }

    fn dns(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let workers = self.local.dns.counters();
        let sum = |label, by: By| {
            let mut sums: BTreeMap<Labels, u64> = BTreeMap::new();
            for (transport, counters) in &workers {
                for (value, count) in by(counters) {
                    let transport = ("transport", (*transport).to_owned());
                    *sums.entry(vec![(label, value.to_owned()), transport]).or_default() += count;
                }
            }
            sums
        };
        let by_type = sum("type", |counters| counters.by_type().collect());
        out.counters("dns_queries", "Queries, by type and transport", by_type)?;
        let by_code = sum("rcode", |counters| counters.by_code().collect());
        out.counters("dns_answers", "Answers, by response code and transport", by_code)?;
        let mut by_cookie = BTreeMap::new();
        for (result, count) in workers.iter().flat_map(|(_, c)| c.by_cookie()) {
            *by_cookie.entry(result).or_insert(0) += count;
        }
        let help = "Queries with a DNS cookie: the client's own only, one that this cluster gave, and others";
        out.counters("dns_cookies", help, by("result", by_cookie))?;
        let by_region = by("region", self.local.answers());
        out.counters("dns_steered", "Steered answers, by region", by_region)?;
        type Pick = fn(&Counters) -> &Count;
        let totals: [(&str, &str, Pick); 10] = [
            ("truncated", "Truncated answers (TC)", |c| &c.truncated),
            ("subnet", "Queries with a client subnet (ECS)", |c| &c.subnet),
            ("slow", "Queries handled by the slow path", |c| &c.slow),
            ("slow_full", "Queries dropped because the slow path was full", |c| &c.slow_full),
            ("dropped", "Packets that are not queries", |c| &c.dropped),
            ("above_rate_limit", "Answers above the rate limit of a network", |c| &c.above_limit),
            ("rate_limited", "Answers that were cut short or dropped by the rate limit", |c| {
                &c.limited
            }),
            (
                "bad_proxy_headers",
                "Datagrams and connections of listed proxies without a sound PROXY header",
                |c| &c.bad_proxy_header,
            ),
            ("unsent", "Answers that the kernel did not send", |c| &c.unsent),
            ("panics", "Queries whose handling failed: a bug", |c| &c.panics),
        ];
        for (name, help, pick) in totals {
            let total = workers.iter().map(|(_, counters)| pick(counters).get()).sum::<u64>();
            out.counter(&format!("dns_{name}"), help, total)?;
        }
        let help = "UDP datagrams that the kernel dropped because no thread was fast enough";
        out.counter("dns_receive_drops", help, self.local.dns.receive_drops())?;
        let logs = || self.local.dns.logs.all.iter();
        let written = by("log", logs().map(|(name, log)| (name, log.written())));
        out.counters("dns_logged", "Queries written to the query log or to dnstap", written)?;
        let dropped = by("log", logs().map(|(name, log)| (name, log.dropped())));
        let help =
            "Sampled queries that a log lacks, because it was too slow or could not be written";
        out.counters("dns_log_dropped", help, dropped)?;
        self.streams(out)
    }

    fn streams(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let Some(streams) = self.local.dns.streams() else { return Ok(()) };
        let happened = [
            ("accepted", streams.accepted.get()),
            ("refused", streams.refused.get()),
            ("timed_out", streams.timed_out.get()),
            ("displaced", streams.displaced.get()),
        ];
        let help = "TCP connections: accepted, refused, closed when idle, closed while idle to make room for others";
        out.counters("dns_tcp_connections", help, by("result", happened))?;
        let help =
            "Attempts to accept a TCP connection that failed, as when no file descriptor is left";
        out.counter("dns_tcp_accepts_failed", help, streams.accept_failed.get())?;
        let failed = streams.handshake_failed.get();
        out.counter("dns_tls_handshakes_failed", "Handshakes of DNS over TLS that failed", failed)
    }

    fn state(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let state = self.api.parts.cluster.state();
        let served = self.api.served();
        let help = "Log index of the agreed state of this node";
        out.gauge("revision_applied", help, state.index as f64)?;
        out.gauge("revision_served", "Log index of the state that is served", served.index as f64)?;
        let help = "Number of restores of the cluster";
        out.gauge("revision_history", help, f64::from(state.history))?;
        let help =
            "1 while this node has been cut off so long that its answers are marked as stale";
        let is_stale = self.local.publication.staleness() != Staleness::Fresh;
        out.gauge("stale", help, f64::from(is_stale))?;
        let help = "Endpoints that this node, without a quorum, removed from its answers by its own probes or those of the node it follows";
        out.gauge("endpoints_subtracted", help, self.local.subtracted.borrow().len() as f64)?;
        traffic_metrics::write(&state, out)?;
        let kinds = [OverrideKind::ForceUp, OverrideKind::ForceDown, OverrideKind::Drain];
        let of_kind = |kind| state.overrides.values().filter(|of| of.kind == kind).count();
        let kinds = kinds.map(|kind| (kind.to_string().replace(' ', "_"), of_kind(kind) as f64));
        out.gauges("overrides", "Active overrides, by kind", by("kind", kinds))?;
        let drills = state.drills.running.values().map(|drill| {
            let pool = drill.pool.as_ref().map_or_else(String::new, ToString::to_string);
            let (id, region) = (drill.id.to_string(), drill.region.to_string());
            let labels = vec![("drill", id), ("region", region), ("pool", pool)];
            (labels, f64::from(drill.keep) / 1_000.0)
        });
        let help = "Running drills, and the part of its traffic that the region keeps";
        out.gauges("drill_kept_ratio", help, drills)?;
        let now_ms = clock::unix_ms().max(state.time_ms);
        let forgotten = state.overrides.values().filter(|of| of.is_forgotten(now_ms)).count();
        let help = "Overrides without an end that are older than 72 h";
        out.gauge("overrides_forgotten", help, forgotten as f64)?;
        write_capacities(&state, out)?;
        self.balancers(&state, out)?;
        write_health(&state, out)
    }

    fn balancers(&self, state: &State, out: &mut Exposition<'_>) -> fmt::Result {
        let loads = by_region(state, &self.local.probes());
        type Pick = fn(&BalancerLoad) -> Option<f64>;
        let figures: [(&str, &str, Pick); 6] = [
            ("servers", "Servers behind the load balancers of a region", |of| {
                of.servers.map(|count| count as f64)
            }),
            ("servers_up", "Servers that the load balancers of a region have up", |of| {
                of.servers_up.map(|count| count as f64)
            }),
            ("connections", "Open connections at the load balancers of a region", |of| {
                of.connections.map(|count| count as f64)
            }),
            ("queue", "Requests that wait for a server at the load balancers of a region", |of| {
                of.queue.map(|count| count as f64)
            }),
            (
                "error_ratio",
                "Part of the requests of a region that end with a server error",
                |of| of.errors_permille.map(|errors| f64::from(errors) / 1_000.0),
            ),
            ("response_seconds", "How long the servers of a region take to answer", |of| {
                of.response_ms.map(|ms| ms as f64 / 1_000.0)
            }),
        ];
        for (name, help, pick) in figures {
            let told = loads.iter().filter_map(|(region, load)| Some((region, pick(load)?)));
            out.gauges(&format!("region_{name}"), help, by("region", told))?;
        }
        Ok(())
    }

    fn probes(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let measured = self.local.measures.all();
        let labels = |(endpoint, monitor): &(EndpointId, MonitorId)| -> Labels {
            vec![("endpoint", endpoint.to_string()), ("monitor", monitor.to_string())]
        };
        let times = measured.iter().flat_map(|(target, of)| {
            let kinds = [("ewma", of.rtt_us_ewma), ("p50", of.rtt_us_p50), ("p99", of.rtt_us_p99)];
            kinds.map(|(kind, us)| {
                let mut labels = labels(target);
                labels.push(("of", kind.to_owned()));
                (labels, f64::from(us) / 1e6)
            })
        });
        let help = "Response time of the latest successful probes, average and percentiles";
        out.gauges("probe_response_seconds", help, times)?;
        let part = |of: &Measured| f64::from(of.errors_permille) / 1_000.0;
        let errors = measured.iter().map(|(target, of)| (labels(target), part(of)));
        out.gauges("probe_error_ratio", "Failures among the last 64 probes", errors)?;
        let flaps = measured.iter().map(|(target, of)| (labels(target), f64::from(of.flaps)));
        let help = "How often this node's verdict went down again before it was stable";
        out.gauges("probe_flaps", help, flaps)?;
        let warned = measured.iter().filter(|(_, of)| of.warning.is_some());
        let warned = warned.map(|(target, _)| (labels(target), 1.0));
        let help = "1 if a probe passed with a warning, such as a certificate that expires soon";
        out.gauges("probe_warning", help, warned)?;
        let state = self.api.parts.cluster.state();
        let pools = state.config.pools.values().filter(|pool| pool.monitor.is_some());
        let frozen =
            pools.map(|pool| (&pool.id, f64::from(state.brakes.since(&pool.id).is_some())));
        let help = "1 while the mass-failure brake freezes the health of a pool";
        out.gauges("health_frozen", help, by("pool", frozen))
    }

    fn raft(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let cluster = &self.api.parts.cluster;
        let status = cluster.status();
        let voters = status.members.iter().filter(|member| member.voter).count();
        let (has_leader, is_halted) = (status.leader.is_some(), status.halted.is_some());
        for (name, help, value) in [
            ("raft_leader", "1 on the leader", f64::from(status.role == Role::Leader)),
            ("raft_leader_known", "1 while a leader is known", has_leader.into()),
            ("raft_term", "The current term", status.term as f64),
            ("raft_voters", "Voting members of the cluster", voters as f64),
            ("raft_members", "Members of the cluster", status.members.len() as f64),
            ("raft_halted", "1 if this node no longer receives updates", is_halted.into()),
        ] {
            out.gauge(name, help, value)?;
        }
        let free = status.space.free_bytes.map(|bytes| bytes as f64);
        out.gauge("data_free_bytes", "Free bytes on the disk of the data folder", free)?;
        let help = "0 enough space; 1 low: refuses configurations; 2 short: gives up leadership; 3 full: Raft stopped";
        out.gauge("data_space_level", help, f64::from(status.space.level as u8))?;
        let disk = status.disk;
        out.counter("log_commits", "Log writes that were synced to disk", disk.commits)?;
        let seconds = disk.total_us as f64 / 1e6;
        out.counter("log_commit_seconds", "Total time of all log writes", seconds)?;
        let help = "The old name of gslb_log_commit_seconds";
        out.gauge("log_commit_seconds_sum", help, seconds)?;
        let help = "Slowest log write of the last minute, including one in progress";
        out.gauge("log_commit_seconds_max", help, disk.slowest_ms as f64 / 1_000.0)?;
        let help = "1 while the log's disk is too slow for the timers of the cluster";
        out.gauge("log_slow", help, f64::from(disk.is_slow()))?;
        let state = cluster.state();
        let name = |id: &u64| {
            state.nodes.get(id).map_or_else(|| id.to_string(), |record| record.name.clone())
        };
        let apart = status.clocks_apart_s.iter().map(|(id, by_s)| (name(id), *by_s as f64));
        let help = "On the leader: how far ahead a node's clock is, if more than 2 s from the voters' median";
        out.gauges("clock_apart_seconds", help, by("node", apart))?;
        let help = "Observers that follow this node";
        out.gauge("feed_followers", help, cluster.followers() as f64)?;
        if let Some(feed) = cluster.feed_status() {
            let is_fed = f64::from(feed.upstream.is_some());
            out.gauge("feed_connected", "1 while this observer follows a node", is_fed)?;
            let help = "How often this observer had to fetch the whole state again";
            out.counter("feed_resyncs", help, feed.resyncs)?;
        }
        let age = status.quorum_age_ms.map(|ms| ms as f64 / 1_000.0);
        out.gauge("raft_quorum_age_seconds", "Time since this node last saw a quorum", age)
    }

    fn generation(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let at = self.api.parts.cluster.state().generation.number();
        out.gauge("generation", "Format generation that the cluster writes", f64::from(at))?;
        let newest = f64::from(Generation::NEWEST.number());
        out.gauge("generation_read", "Newest format generation that this node reads", newest)
    }

    fn backups(&self, out: &mut Exposition<'_>) -> fmt::Result {
        if !self.makes_backups {
            return Ok(());
        }
        let report = self.local.backups.borrow().clone();
        let age_ms = clock::unix_ms().saturating_sub(report.made_ms);
        let known = (report.made_ms > 0).then_some(age_ms as f64 / 1_000.0);
        out.gauge("backup_age_seconds", "Time since the last backup of this node", known)?;
        let failed = f64::from(report.failed.is_some());
        out.gauge("backup_failed", "1 if the last scheduled backup failed", failed)
    }

    fn certificates(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let report = self.local.certificates.borrow().clone();
        let left_s = |ends_s: i64| ends_s as f64 - (clock::unix_ms() / 1_000) as f64;
        let ends =
            [("node", left_s(report.ends_s)), ("authority", left_s(report.authority_ends_s))];
        let ends = ends.into_iter().chain(report.dns.as_ref().map(|of| ("dns", left_s(of.ends_s))));
        let help =
            "Time until the certificates of the node, of the authority and for DNS over TLS expire";
        out.gauges("certificate_left_seconds", help, by("of", ends))?;
        let help = "1 while new certificate files are rejected and the old ones are used";
        let refused = report.refused.or(report.dns.and_then(|of| of.refused));
        out.gauge("certificate_stuck", help, f64::from(refused.is_some()))
    }

    fn signing(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let left = self.local.compiling.keys.report().map(|of| of.ends_in_s as f64);
        let help =
            "Time until the first signatures of signed zones end; they are renewed every 3 days";
        out.gauge("dnssec_signatures_left_seconds", help, left)
    }

    fn transfers(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let state = self.api.parts.cluster.state();
        let (mut current, mut stale, mut empty) = (0.0, 0.0, 0.0);
        for zone in state.secondary_zones.values() {
            *match (&zone.zone, &zone.failure) {
                (Some(_), None) => &mut current,
                (Some(_), Some(_)) => &mut stale,
                (None, _) => &mut empty,
            } += 1.0;
        }
        let zones = by("state", [("current", current), ("stale", stale), ("empty", empty)]);
        let help = "Secondary zones: current, stale (refreshes fail) or empty (not transferred, or expired)";
        out.gauges("secondary_zones", help, zones)?;
        let help = "Addresses of secondary servers that do not answer the NOTIFY of this node";
        out.gauge("secondaries_silent", help, self.api.transfers.silent().len() as f64)
    }

    fn places(&self, out: &mut Exposition<'_>) -> fmt::Result {
        let report = self.local.places.borrow().clone();
        let age_s = (clock::unix_ms() / 1_000).saturating_sub(report.built_s);
        let known = (report.built_s > 0).then_some(age_s as f64);
        out.gauge("place_data_age_seconds", "Time since the place data was built", known)?;
        let labels = vec![("edition", report.edition), ("label", report.label)];
        out.gauges("place_data", "Place data in use", [(labels, 1.0)])?;
        let help = "1 while a new place file is rejected and the old data is used";
        out.gauge("place_data_stuck", help, f64::from(report.refused.is_some()))
    }
}

fn write_capacities(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    let declared = || state.config.regions.values().filter(|region| region.capacity.is_some());
    let most = declared().map(|region| (&region.id, region.answers_max().unwrap_or_default()));
    let help = "Declared capacity of a region, in answers a second";
    out.gauges("region_capacity_answers", help, by("region", most))?;
    let kept = |region: &RegionId| f64::from(state.load_kept(region)) / 1_000.0;
    let kept = declared().map(|region| (&region.id, kept(&region.id)));
    let help = "Part of its traffic that a region keeps under load shedding; 1: all";
    out.gauges("region_kept_ratio", help, by("region", kept))
}

fn write_health(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    let checks = Checks::agreed(state);
    let checked = state.config.pools.values().filter(|pool| pool.monitor.is_some());
    let regions = checked.flat_map(|pool| {
        let checks = &checks;
        pool.endpoints_by_region().into_iter().map(move |(region, here)| {
            let labels = vec![("pool", pool.id.to_string()), ("region", region.to_string())];
            let needs = pool.needs(here.len());
            let works =
                |endpoint: &&Endpoint| checks.result(pool, &endpoint.id) != CheckResult::Failing;
            (labels, f64::from(here.into_iter().filter(works).count() >= needs))
        })
    });
    let help = "1 while enough endpoints of a pool pass their health checks in a region, as the nodes agreed, whatever operators set";
    out.gauges("region_up", help, regions)?;
    let endpoints = state.config.endpoints().filter(|(pool, _)| pool.monitor.is_some());
    let endpoints = endpoints.map(|(pool, endpoint)| {
        let (id, region) = (endpoint.id.to_string(), endpoint.region.to_string());
        let labels = vec![("endpoint", id), ("pool", pool.id.to_string()), ("region", region)];
        (labels, f64::from(state.health.is_up(&endpoint.id)))
    });
    out.gauges("endpoint_up", "Agreed health of an endpoint: 1 up, 0 down", endpoints)
}
