//! Converts a BIG-IP pool: its members, and the order that its load balancing modes give them.

use super::Reader;
use super::gtm::{Declared, Destination, address, base_name, short_name};
use super::probers;
use super::rankings::Ranking;
use super::tmsh::Block;
use super::topology::Candidate;
use crate::draft::{Endpoint, Label};
use gslb_model::Target;
use std::net::IpAddr;
use std::rc::Rc;

/// Region name for endpoints that belong to no data centre.
const FIXED_REGION: &str = "fixed";

/// Load balancing modes that need no measurements.
const STATIC_MODES: [&str; 5] =
    ["round-robin", "ratio", "global-availability", "topology", "static-persistence"];
/// Load balancing modes that select no pool member.
const NO_MEMBER_MODES: [&str; 4] = ["none", "return-to-dns", "drop-packet", "fallback-ip"];

pub(super) struct Pool<'g> {
    pub(super) declared: Declared<'g>,
    /// The pool members. Their ratios become weights if the load balancing mode uses ratios.
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) ranking: Rc<Ranking>,
    pub(super) is_sticky: bool,
    /// Whether all members of the pool were left out, so that only its fallback IP remains.
    pub(super) is_emptied: bool,
}

pub(super) fn max_answers(pool: &Block) -> u32 {
    pool.number("max-answers-returned").or(pool.number("max-address-returned")).unwrap_or(1)
}

/// Returns the preferred, alternate and fallback load balancing modes of a pool.
pub(super) fn modes(pool: &Block) -> [&str; 3] {
    [
        pool.word("load-balancing-mode").unwrap_or("round-robin"),
        pool.word("alternate-mode").unwrap_or("round-robin"),
        pool.word("fallback-mode").unwrap_or("return-to-dns"),
    ]
}

/// Returns the fallback addresses of a pool, or an empty list if the pool does not use the `fallback-ip` mode.
pub(super) fn fallback_ips(pool: &Block) -> Vec<Endpoint> {
    let keys = ["fallback-ip", "fallback-ipv4", "fallback-ipv6"];
    let addresses = keys.into_iter().filter_map(|key| address(pool.word(key)?));
    let addresses = addresses.filter(|_| modes(pool).contains(&"fallback-ip"));
    addresses.map(|address| Endpoint::new(FIXED_REGION, Target::Address(address))).collect()
}

/// Returns the entries of a list, sorted by the number in the field that `key` names. If an entry lacks that field, its
/// `order` field is used. A missing number counts as 0, because tmsh listings omit zeros.
pub(super) fn in_order<'b>(list: &'b Block, key: &str) -> Vec<(&'b str, &'b Block)> {
    let mut entries: Vec<_> = list.entries().collect();
    entries.sort_by_cached_key(|(_, body)| body.number(key).or(body.number("order")).unwrap_or(0));
    entries
}

impl<'r> Reader<'r> {
    /// Converts a pool. Returns `None` if the pool has no endpoint to answer with.
    pub(super) fn pool(&mut self, declared: Declared<'r>) -> Option<Pool<'r>> {
        let (body, name) = (declared.body, declared.name);
        let [preferred, alternate, fallback] = modes(body);
        let (mut endpoints, mut candidates, mut ratios) = (Vec::new(), Vec::new(), Vec::new());
        if let Some(host) = body.text("canonical-name") {
            endpoints.extend(self.host(host));
        } else if !NO_MEMBER_MODES.contains(&preferred) || preferred == "none" {
            for (member, settings) in in_order(body.block("members"), "member-order") {
                let Some((endpoint, candidate)) = self.member(declared, member, settings) else {
                    continue;
                };
                ratios.push(u64::from(settings.number("ratio").unwrap_or(1)));
                endpoints.push(endpoint);
                candidates.push(candidate);
            }
        }
        let is_emptied = endpoints.is_empty()
            && preferred != "fallback-ip"
            && body.block("members").entries().next().is_some();
        if endpoints.is_empty() {
            endpoints = fallback_ips(body);
        }
        if endpoints.is_empty() {
            let text = format!("pool {name}: it has no member to answer with in mode {preferred}");
            // BIG-IP also skips a pool without members. The other modes send an answer of their own.
            match NO_MEMBER_MODES.contains(&preferred) {
                true => self.left_out(text),
                false => self.harmless_left_out(text),
            }
            return None;
        }
        self.report_limits(body, &format!("pool {name}"));
        let mut usable =
            [preferred, alternate].into_iter().filter(|mode| STATIC_MODES.contains(mode));
        let (mode, second) = (usable.next().unwrap_or("round-robin"), usable.next());
        if mode != preferred && !NO_MEMBER_MODES.contains(&preferred) && endpoints.len() > 1 {
            self.guess(format!(
                "mode {preferred} depends on BIG-IP measurements, so {mode} is used: see the `latency` filter and \
                 `limits` of regions"
            ));
        }
        // In topology mode, the alternate mode orders the members that have no score.
        let base_mode = if mode == "topology" { second.unwrap_or("round-robin") } else { mode };
        // In `global-availability` mode, order the members only if they do not all fit into one answer. If they fit,
        // BIG-IP returns all members.
        let is_ordered =
            base_mode == "global-availability" && (max_answers(body) as usize) < endpoints.len();
        let rank = |at: usize| match (is_ordered, base_mode, ratios.get(at)) {
            (true, ..) => at as u64,
            (_, "ratio" | "static-persistence", Some(0)) => 1,
            _ => 0,
        };
        let order: Vec<u64> = (0..endpoints.len()).map(rank).collect();
        let ranking = if mode == "topology" && candidates.len() > 1 {
            let scored = self.ranked_by_topology(&candidates);
            if scored.has_unscored && second.is_none() && !STATIC_MODES.contains(&fallback) {
                self.guess("members without a topology score for a client are now its last choice; BIG-IP never returned them");
            }
            self.rankings.with_unscored_in(&scored, &order)
        } else {
            self.rankings.fixed(order)
        };
        if matches!(base_mode, "ratio" | "static-persistence") {
            endpoints
                .iter_mut()
                .zip(ratios)
                .for_each(|(endpoint, ratio)| endpoint.weight = Some(ratio.max(1)));
        }
        let is_sticky = mode == "static-persistence";
        Some(Pool { declared, endpoints, ranking, is_sticky, is_emptied })
    }

    /// Converts a member. Returns `None` if it is disabled or has no address.
    pub(super) fn member(
        &mut self,
        pool: Declared<'r>,
        name: &'r str,
        settings: &'r Block,
    ) -> Option<(Endpoint, Candidate<'r>)> {
        let found = self.gtm.virtual_server(name);
        let datacenter = found.and_then(|entry| entry.server.text("datacenter")).map(short_name);
        let site = datacenter.and_then(|name| self.gtm.datacenters.get(name).copied());
        let layers = [
            ("it", Some(settings)),
            ("its pool", Some(pool.body)),
            ("its virtual server", found.map(|entry| entry.body)),
            ("its server", found.map(|entry| entry.server)),
            ("its data centre", site),
        ];
        let label = format!("member {}", short_name(name));
        let is_disabled = |layer: Option<&Block>| layer.is_some_and(|block| block.has("disabled"));
        let Some((layer_name, _)) = layers.iter().find(|(_, layer)| is_disabled(*layer)) else {
            return self.endpoint(pool, name, settings);
        };
        // The settings of a disabled member change no answer, so they need no notes.
        let noted = self.draft.notes.len();
        let endpoint = self.endpoint(pool, name, settings).map(|(endpoint, _)| endpoint);
        self.draft.drop_notes_from(noted);
        self.draft.disable(&self.origin, endpoint, &format!("{label}: {layer_name} is disabled"));
        None
    }

    fn endpoint(
        &mut self,
        pool: Declared<'r>,
        name: &'r str,
        settings: &'r Block,
    ) -> Option<(Endpoint, Candidate<'r>)> {
        let mut candidate = Candidate { pool: Some(pool.name), ..Candidate::default() };
        let (found, label) =
            (self.gtm.virtual_server(name), format!("member {}", short_name(name)));
        let datacenter = found.and_then(|entry| entry.server.text("datacenter")).map(short_name);
        if pool.kind == "cname" {
            let is_target = |it: &Declared<'_>| {
                base_name(it.name).eq_ignore_ascii_case(base_name(name).trim_end_matches('.'))
            };
            if settings.is_on("static-target") && self.gtm.wide_ips.iter().any(is_target) {
                self.guess("a static CNAME target is a wide IP: clients now leave it while that wide IP is down");
            }
            return Some((self.host(base_name(name))?, candidate));
        }
        let destination =
            found.and_then(|entry| entry.body.word("destination")).map(Destination::parse);
        let (Some(found), Some(destination @ Destination { address: Some(address), .. })) =
            (found, destination)
        else {
            self.left_out(format!("{label}: no `gtm server` in these files has its address"));
            return None;
        };
        for body in [settings, found.body, found.server] {
            self.report_limits(body, &label);
        }
        let mut endpoint =
            Endpoint::new(datacenter.map_or(FIXED_REGION, base_name), Target::Address(address));
        endpoint.label = datacenter.map_or(Label::Role, |name| Label::Site(base_name(name).into()));
        self.set_monitor(
            &mut endpoint,
            destination,
            [settings, pool.body, found.body, found.server],
        );
        if endpoint.monitor.is_some() && translation(found.body).is_some() {
            self.guess(
                "probes go to the public address: if the nodes can reach only the translation address, the member \
                 counts as down and clients can get a failed one, so set `probe`",
            );
        }
        if endpoint.monitor.is_some()
            && let Some(reason) = probers::restriction(self.gtm, found.server)
        {
            self.left_out(format!("probers of {label}: {reason}"));
        }
        (candidate.datacenter, candidate.address) = (datacenter, Some(address));
        Some((endpoint, candidate))
    }

    /// Returns an endpoint for a host name. Each host name gets its own region, so that its ratio becomes a weight that
    /// can be changed at run time.
    fn host(&mut self, name: &str) -> Option<Endpoint> {
        let target = Endpoint::parse_target(name).map_err(|reason| self.left_out(reason)).ok()?;
        Some(Endpoint::new(name.trim_end_matches('.'), target))
    }

    fn report_limits(&mut self, body: &Block, label: &str) {
        for key in body.keys() {
            let reason = match key {
                "depends-on" if !body.words(key).is_empty() => {
                    "the health of an endpoint cannot depend on other endpoints"
                }
                "manual-resume" if body.is_on(key) => {
                    "set resume = \"manual\" in a `failover` filter"
                }
                "min-members-up-mode" if body.word(key) != Some("off") => {
                    "set `min_healthy` of the pool"
                }
                "dynamic-ratio" if body.is_on(key) => "weights are not adjusted by measurements",
                "verify-member-availability" if !body.is_on(key) && body.has("members") => {
                    "members that fail their health check are not included in answers"
                }
                _ if key.starts_with("limit-") && body.is_on(key) => "set `limits` of the region",
                _ => continue,
            };
            self.left_out(format!("{key} of {label}: {reason}"));
        }
    }
}

/// Returns the translation address of a virtual server, which is the private address behind NAT. Clients get the
/// `destination` address.
fn translation(virtual_server: &Block) -> Option<IpAddr> {
    address(virtual_server.word("translation-address")?)
}
