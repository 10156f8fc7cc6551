//! Explains why a client gets a particular DNS answer.

use super::explain_reasons;
use super::explain_response::add_rcode;
use crate::anycast::arrivals::sites_reached;
use crate::capacity::loads::DEMAND_TIMEOUT;
use crate::context::budget::run_low_priority;
use crate::context::{ApiError, Params, Result};
use crate::features::Features;
use axum::Json;
use geo::Country;
use gslb_api::{
    AllDownAction, AnswerKind, DecidedBy, DecisionBasis, ExplainParams, ExplainReply,
    ExplainedRegion, Explanation,
};
use gslb_data_path::compile::explain::{Asker, client_in, explain as decide};
use gslb_data_path::compile::pool_view::Kind;
use gslb_data_path::compile::subtract::without;
use gslb_data_path::wire::code::{rcode, rtype};
use gslb_model::document::input::Address;
use gslb_model::zone::write::presentation;
use gslb_model::{Config, DnsName, Filter, Pool, RecordRef, RegionId, Target, Zone};
use gslb_state::{Override, OverrideKind, OverrideTarget, State};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use tokio::time::timeout;

const FAILED: &str = "cannot explain the answer: see the node's log";
const IN_FALLBACK: &str = "; this node serves the last state that worked, so other nodes may answer \
                           differently (see gslbctl status)";

/// `GET /v1/explain`: explains which answer a client gets for a name, and why.
pub(crate) async fn explain(
    features: Arc<Features>,
    Params(params): Params<ExplainParams>,
) -> Result<Json<ExplainReply>> {
    let name = params.name.trim().parse::<DnsName>();
    let name =
        name.map_err(|error| ApiError::bad_request(format!("`name`: {}: {error}", params.name)))?;
    let client = parse_client(&features, &params.client).await?;
    let resolver =
        params.resolver.as_deref().map(|text| parse_address("resolver", text)).transpose()?;
    let rtype = match params.rtype {
        Some(rtype) => rtype.trim().to_ascii_uppercase(),
        None => if client.is_ipv4() { "A" } else { "AAAA" }.to_owned(),
    };
    let without =
        params.without.as_deref().map(|text| parse_region(&features, text)).transpose()?;
    let source = resolver.unwrap_or(client);
    let country = features.geoip.table().place_of(source).0.country;
    let sites = sites_reached(&features.capacity, &features.context.cluster.state(), country).await;
    let is_in_fallback = !features.context.pending.borrow().failed.is_empty();
    let demand = timeout(DEMAND_TIMEOUT, features.capacity.demand()).await.ok();
    let work = move || {
        let mut reply = build_reply(&features, name.clone(), client, resolver, rtype, without);
        let is_address = ["A", "AAAA"].contains(&reply.rtype.as_str());
        let state = served_state(&features);
        let has_answer = |decision| is_address && has_type(&state, decision, &reply.rtype);
        let is_decided = reply.decision.as_ref().is_some_and(has_answer);
        add_rcode(&mut reply, &name, is_decided, &mut features.dns.dry_run(Some(source)));
        let recent = demand.into_iter().flat_map(|all| all.tally.query_rates().by_rcode(&name));
        reply.recent_rcodes = recent.map(|(code, rate)| (rcode::name(code), rate)).collect();
        reply
    };
    let mut reply = ExplainReply { sites, ..run_low_priority(FAILED, work).await? };
    if is_in_fallback {
        reply.summary.push_str(IN_FALLBACK);
    }
    Ok(Json(reply))
}

fn served_state(features: &Features) -> Arc<State> {
    features.serving.fallback.filter(&features.context.cluster.state())
}

/// Returns a copy of the state in which a region is forced down, regardless of its probes and its region override.
fn with_down(state: &State, region: &RegionId) -> Arc<State> {
    let assumed = Override {
        kind: OverrideKind::ForceDown,
        reason: "assumed".to_owned(),
        owner: String::new(),
        since_ms: state.time_ms,
        expires_ms: None,
        changed: state.revision(),
    };
    let mut state = state.clone();
    Arc::make_mut(&mut state.overrides).insert(OverrideTarget::Region(region.clone()), assumed);
    Arc::new(state)
}

fn parse_region(features: &Features, text: &str) -> Result<RegionId> {
    let state = served_state(features);
    let found = state.config.regions.keys().find(|id| id.as_str() == text.trim());
    found.cloned().ok_or_else(|| ApiError::not_found(format!("there is no region {text}")))
}

/// Parses the `client` parameter. Returns the given address, the first address of a prefix, or an address in a country.
async fn parse_client(features: &Features, text: &str) -> Result<IpAddr> {
    let text = text.trim();
    let Some(country) = Country::named(text) else {
        return parse_address("client", text);
    };
    let table = features.geoip.table();
    run_low_priority(FAILED, move || client_in(&table, country)).await?.ok_or_else(|| {
        ApiError::not_found(format!("the GeoIP data has no address in {text}: specify an address"))
    })
}

/// Parses an IP address, or the address part of a prefix.
fn parse_address(parameter: &str, text: &str) -> Result<IpAddr> {
    let text = text.trim();
    let address = text.split_once('/').map_or(text, |(address, _)| address);
    address.parse().map(|Address(ip)| ip).map_err(|_| {
        let expected = "expected an address or prefix, such as 203.0.113.7";
        ApiError::bad_request(format!("`{parameter}` is {text:?}; {expected}"))
    })
}

fn build_reply(
    features: &Features,
    mut name: DnsName,
    client: IpAddr,
    resolver: Option<IpAddr>,
    rtype: String,
    assumed_down: Option<RegionId>,
) -> ExplainReply {
    let (served, table) = (served_state(features), features.geoip.table());
    let served = Arc::new(State { config: served.served_config(), ..(*served).clone() });
    let state = without(&served, &features.serving.subtracted());
    let state = assumed_down
        .as_ref()
        .map_or_else(|| Arc::clone(&state), |region| with_down(&state, region));
    // A CNAME that points to a steered name is explained as that steered name.
    let end = steered_target(&state.config, &name);
    let alias = std::mem::replace(&mut name, end);
    let zone = state.config.zone_of(&name).cloned();
    // Model the client as an ECS subnet, as a resolver would send it. The subnet may span several locations.
    let subnet = Asker::Subnet { client, resolver: resolver.unwrap_or(client) };
    let asker = resolver.map_or(subnet, Asker::Source);
    let kind = if rtype == "AAAA" { Kind::V6 } else { Kind::V4 };
    let lookup = features.serving.publication.current().lookup(&name);
    let decision = decide(&state, &table, &name, asker, kind, lookup);
    let decided_by = match (&decision, resolver) {
        (Some(decision), Some(_)) if uses_location(&state, decision) => DecidedBy::Resolver,
        (Some(decision), None) if uses_location(&state, decision) => DecidedBy::Client,
        _ => DecidedBy::Nobody,
    };
    let with_subnet =
        resolver.filter(|address| decided_by == DecidedBy::Resolver && *address != client);
    let would_be = |asker| {
        let decision = decide(&state, &table, &name, asker, kind, lookup)?;
        Some(summary(&state, &decision, &rtype))
    };
    let with_subnet = with_subnet.and_then(|_| would_be(subnet));
    let is_by_client = decided_by == DecidedBy::Client;
    let from_own_address = is_by_client.then(|| would_be(Asker::Source(client))).flatten();
    let (kind, records) = match (&decision, &zone) {
        (Some(_), _) => (AnswerKind::Steered, Vec::new()),
        (None, Some(zone)) => (AnswerKind::Static, records(zone, &name)),
        (None, None) => (AnswerKind::Outside, Vec::new()),
    };
    let mut summary = match (&decision, &zone) {
        (Some(decision), _) => summary(&state, decision, &rtype),
        (None, Some(zone)) => static_summary(zone, &name, &records),
        (None, None) => format!("{name} is in no zone of this cluster: the nodes answer REFUSED"),
    };
    if alias != name {
        summary = format!("{alias} is an alias (CNAME) of {name}; {summary}");
    }
    if let Some(region) = assumed_down.filter(|_| decision.is_some()) {
        summary = format!("if {region} was down, {summary}");
    }
    ExplainReply {
        with_subnet: with_subnet.filter(|with| *with != summary),
        from_own_address: from_own_address.filter(|own| *own != summary),
        summary,
        resolver: resolver.map(|address| address.to_string()),
        decided_by,
        name: alias.to_string(),
        rtype,
        client: client.to_string(),
        node: features.context.identity.name.clone(),
        revision: state.revision(),
        zone: zone.map(|z| z.name.to_string()),
        kind,
        places: features.geoip.edition(),
        reasons: decision
            .as_ref()
            .map(|d| explain_reasons::step_reasons(&state, d))
            .unwrap_or_default(),
        decision,
        records,
        sites: Vec::new(),
        rcode: None,
        recent_rcodes: BTreeMap::new(),
    }
}

fn uses_location(state: &State, decision: &Explanation) -> bool {
    let policy = decision.policy.as_ref().and_then(|id| state.config.policies.get(id.as_str()));
    policy.is_some_and(|policy| policy.filters.iter().any(Filter::depends_on_location))
}

/// Follows the CNAME chain of a name. Returns the steered name at its end, or the original name if the chain ends
/// elsewhere.
fn steered_target(config: &Config, name: &DnsName) -> DnsName {
    let next = |owner: &DnsName| {
        let zone = config.zone_of(owner).filter(|_| !config.names.contains_key(owner))?;
        let alias = zone.rrset(owner, rtype::CNAME).next()?;
        DnsName::from_wire(alias.rdata).ok().filter(|next| next.is_in(&zone.name))
    };
    // Follow as many CNAMEs as the query path does.
    let chain = std::iter::successors(Some(name.clone()), next).take(10);
    chain.last().filter(|end| config.names.contains_key(end)).unwrap_or_else(|| name.clone())
}

fn records(zone: &Zone, name: &DnsName) -> Vec<String> {
    let line = |record: RecordRef<'_>| {
        let (rtype, data) = presentation(record);
        format!("{name} {} {rtype} {data}", record.ttl)
    };
    zone.records_of(name).map(line).collect()
}

fn static_summary(zone: &Zone, name: &DnsName, records: &[String]) -> String {
    if records.is_empty() {
        format!(
            "{name} is not a steered name, and zone {} has no records for it: every client gets the \
             same wildcard, referral or NODATA answer",
            zone.name
        )
    } else {
        format!("{name} is a static name of zone {}: every client gets the same records", zone.name)
    }
}

/// Returns whether the pool of a decision has endpoints for a query type.
fn has_type(state: &State, decision: &Explanation, rtype: &str) -> bool {
    let pool = state.config.pools.get(decision.pool.as_str());
    let families = pool.map(|pool| state.config.families_of(&decision.name, pool));
    families.is_none_or(|f| match rtype {
        "A" => f.v4 || f.alias,
        "AAAA" => f.v6 || f.alias,
        "CNAME" => f.alias,
        _ => false,
    })
}

fn summary(state: &State, decision: &Explanation, rtype: &str) -> String {
    let pool = state.config.pools.get(decision.pool.as_str());
    if !has_type(state, decision, rtype) {
        let pool = &decision.pool;
        return format!("NODATA: pool {pool} has no such endpoint, so there is no {rtype}");
    }
    let regions = shares(&decision.regions);
    let host = pool.and_then(|pool| unresolved_host(state, &decision.name, pool));
    let reason = match host {
        Some(host) => format!("no address of {host} is known"),
        None => format!("no region of pool {} is up", decision.pool),
    };
    if let Some(text) = fallback_summary(decision, &reason) {
        return text;
    }
    match decision.basis {
        _ if decision.all_down == Some(AllDownAction::LastGood) => {
            format!(
                "all endpoints are down: this client gets the endpoints of {regions} that were up last"
            )
        }
        DecisionBasis::Up => format!("this client is sent to {regions}"),
        DecisionBasis::AllSick => format!(
            "all endpoints are down: this client gets those of {regions} that no operator has drained or forced down"
        ),
        _ => format!(
            "operators have taken out all endpoints: this client gets all endpoints of {regions}"
        ),
    }
}

fn shares(regions: &[ExplainedRegion]) -> String {
    let mut shares: Vec<_> = regions.iter().filter(|r| r.share > 0.0).collect();
    shares.sort_by(|a, b| b.share.total_cmp(&a.share));
    let share = |r: &&ExplainedRegion| match r.share {
        whole if whole >= 1.0 => r.id.clone(),
        part => format!("{} ({:.1} %)", r.id, part * 100.0),
    };
    shares.iter().map(share).collect::<Vec<_>>().join(", ")
}

/// Returns the first host name of a pool whose endpoints are all unresolved host names. Returns `None` if any endpoint
/// has an address, or if the answers for `name` do not use resolved addresses.
fn unresolved_host(state: &State, name: &DnsName, pool: &Pool) -> Option<DnsName> {
    if !state.config.resolves_aliases(name, pool) {
        return None;
    }
    let hosts: Option<Vec<DnsName>> = state
        .with_addresses(pool)
        .endpoints
        .iter()
        .map(|endpoint| match &endpoint.target {
            Target::Alias(host) => Some(host.clone()),
            Target::Address(_) => None,
        })
        .collect();
    hosts?.into_iter().next()
}

/// Describes the answer for a client that is not routed to any region of the pool. Returns `None` if the client does
/// get a region.
fn fallback_summary(decision: &Explanation, reason: &str) -> Option<String> {
    let answer = match (decision.all_down.as_ref()?, &decision.fallback) {
        (AllDownAction::Nodata, _) => "NODATA".to_owned(),
        (AllDownAction::Servfail, _) => "SERVFAIL".to_owned(),
        (_, Some(fallback)) => match &fallback.pool {
            Some(pool) => {
                format!("the fallback pool {pool}, regions {}", shares(&fallback.regions))
            }
            None => format!("the fallback {}", fallback.addresses.join(", ")),
        },
        _ => return None,
    };
    Some(format!("{reason}: this client gets {answer}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::tests::test_node::declared;
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn cname_chain_resolves_to_steered_name() {
        let mut file = TrafficFile::default();
        file.zone("a.example").records(
            "@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n\
             far 60 CNAME near\nnear 60 CNAME WWW\nplain 60 CNAME ns1\nloop 60 CNAME loop\n",
        );
        file.region("fra");
        file.pool("web");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.name("www.a.example", "web");
        let config = declared(&file.finish()).config;
        let end = |name: &str| {
            let name: DnsName = format!("{name}.a.example").parse().unwrap();
            steered_target(&config, &name).to_string()
        };
        assert_eq!(["far", "near", "www"].map(end), ["www.a.example."; 3]);
        assert_eq!(
            ["plain", "loop", "x"].map(end),
            ["plain.a.example.", "loop.a.example.", "x.a.example."]
        );
    }
}
