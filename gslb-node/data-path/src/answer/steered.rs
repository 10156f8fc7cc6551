//! Chooses the answer of a steered name.

use super::draws::Draw;
use super::engine::Meta;
use super::reply::{Denial, Reply};
use super::worker::Worker;
use crate::compile::client_hash::{self, StickyClient, sticky_network};
use crate::compile::names::Denied;
use crate::compile::pool_choice::{PoolChoice, PoolQuery};
use crate::compile::ranked::{RankedAnswer, RankedQuery};
use crate::compile::sticky::StickyRow;
use crate::compile::{
    AnswerId, Answers, Destination, Drawn, Published, Steered, SteeredId, WeightedAnswer,
};
use crate::demand::{ClientPrefix, SampledQuery};
use crate::wire::code::{rcode, rtype};
use crate::wire::edns::Edns;
use geo::Prefix;
use std::net::IpAddr;

/// Separates the draws that choose a pool from those that choose a region.
const POOL_SALT: u64 = 0x706f_6f6c_7370_6c69;

/// Looks up the client class, and draws one of the weighted answers for that class. Returns the reply and the ID of the
/// answer.
#[inline(always)]
pub(super) fn steer<'a>(
    worker: &mut Worker,
    published: &'a Published,
    id: SteeredId,
    steered: &'a Steered,
    qtype: u16,
    edns: Option<&Edns>,
    meta: &Meta,
) -> (Reply<'a>, Option<AnswerId>) {
    let subnet = edns.and_then(Edns::client_prefix);
    // Names with several pools, and clients that are ranked at query time, have no row or an empty one. Detecting them
    // only after the failed draw adds no cost to other queries.
    let (drawn, scope, steered) = match draw(worker, published, steered, qtype, subnet, meta) {
        (Some(drawn), scope) => (drawn, scope, steered),
        (None, _) => match decide_now(worker, published, steered, qtype, edns, meta) {
            Some(decided) => decided,
            None => return (Reply::error(rcode::SERVFAIL), None),
        },
    };
    let answer = match (drawn.answers, qtype) {
        (Answers::Alias(alias), _) => Some(alias),
        (Answers::Addresses { aaaa, .. }, rtype::AAAA) => aaaa,
        (Answers::Addresses { a, .. }, rtype::A) => a,
        (Answers::Addresses { a, aaaa }, _) => a.or(aaaa),
        (Answers::Nodata { .. } | Answers::Servfail, _) => None,
    };
    let mut region = if qtype == rtype::AAAA { drawn.aaaa_region } else { drawn.region };
    if steered.bodies.has_destinations() {
        region = count_at_destination(worker, steered, answer, region);
    } else {
        worker.counters.count_region(region);
    }
    if worker.is_sample_due() {
        sample(worker, steered, qtype, region, edns, meta);
    }
    let mut reply = match answer {
        Some(id) => Reply::body(steered.bodies.get(id), scope),
        None => match denial(steered, drawn.answers) {
            Some(it) => Reply::no_records(published.names.nodata(id, it.denied), it, scope),
            None => Reply::error(rcode::SERVFAIL),
        },
    };
    reply.ede = steered.table.ede();
    (reply, answer)
}

/// Counts an answer of a name that has aliases to steered names. Returns the region for the query's sample.
#[cold]
#[inline(never)]
fn count_at_destination(
    worker: &mut Worker,
    steered: &Steered,
    answer: Option<AnswerId>,
    mut region: u16,
) -> u16 {
    match answer.and_then(|id| steered.bodies.destination(id)) {
        None => worker.counters.count_region(region),
        // The sample keeps the region of the alias, because a drill of only this pool does not see the next query.
        Some(Destination::NestedName) => worker.counters.count_region(WeightedAnswer::NO_REGION),
        Some(Destination::Addresses(regions)) => {
            region = region_of_any_address(worker, regions).unwrap_or(region);
            worker.counters.count_region(region);
        }
    }
    region
}

/// Samples a query. It reads the client's address again, so that other queries need not keep that address in registers.
#[cold]
#[inline(never)]
fn sample(
    worker: &mut Worker,
    steered: &Steered,
    qtype: u16,
    region: u16,
    edns: Option<&Edns>,
    meta: &Meta,
) {
    let client = edns.and_then(Edns::client_prefix).map_or(meta.source, |(address, _)| address);
    worker.push_sample(&SampledQuery {
        name: steered.key,
        client: ClientPrefix::from_address(client),
        source: ClientPrefix::from_address(meta.source),
        qtype,
        region,
    });
}

/// Returns the region of a random address in an answer, because clients spread over all of its addresses.
fn region_of_any_address(worker: &mut Worker, regions: &[Option<u16>]) -> Option<u16> {
    let position = (worker.next_turn() as usize).checked_rem(regions.len())?;
    *regions.get(position)?
}

/// Returns the denial for answers that lack the queried type, or `None` if the query fails.
#[cold]
fn denial(steered: &Steered, answers: Answers) -> Option<Denial> {
    match answers {
        Answers::Nodata { ttl_s } => Some(Denial { denied: Denied::Steered, ttl_s }),
        Answers::Addresses { a: Some(a), .. } => {
            Some(Denial { denied: Denied::Aaaa, ttl_s: steered.bodies.ttl_s(a)? })
        }
        Answers::Addresses { a: None, .. } | Answers::Alias(_) | Answers::Servfail => None,
    }
}

/// Draws an answer from the client's row, and returns it with its ECS scope.
#[inline(always)]
fn draw(
    worker: &mut Worker,
    published: &Published,
    steered: &Steered,
    qtype: u16,
    subnet: Option<(IpAddr, u8)>,
    meta: &Meta,
) -> (Option<Drawn>, u8) {
    let (class, scope) = published.classify(steered.map, subnet, meta.source);
    let Some(row) = steered.table.row(class) else { return (None, scope) };
    if !row.is_weighted() {
        (steered.table.only(row), scope)
    } else if let Some(sticky) = steered.table.sticky(class) {
        let (drawn, length) = draw_sticky(sticky, published, steered, subnet, meta.source, qtype);
        // Make the ECS scope at least as long as the prefix that identifies the sticky client. Otherwise resolvers
        // would serve the answer to other clients.
        (drawn, length.max(scope))
    } else {
        let number = next_draw(worker, published.draw_key ^ steered.key, subnet, qtype, meta);
        (steered.table.draw_from(row, number), scope)
    }
}

#[inline(always)]
fn next_draw(
    worker: &mut Worker,
    key: u64,
    subnet: Option<(IpAddr, u8)>,
    qtype: u16,
    meta: &Meta,
) -> u64 {
    let (address, length) = subnet.unwrap_or((meta.source, u8::MAX));
    let client = client_hash::client(address, length);
    worker.draws.next(Draw { key, client, qtype, now_s: meta.now_s })
}

/// Returns the hashes of a sticky client, and the prefix length of its network.
#[inline(never)]
fn sticky_client(
    published: &Published,
    steered: &Steered,
    subnet: Option<(IpAddr, u8)>,
    source: IpAddr,
) -> (StickyClient, u8) {
    let (address, length) = sticky_network(subnet, source);
    let salt = published.sticky_salts.get(steered.key);
    (StickyClient::new(published.draw_key, salt, (address, length)), length)
}

/// Returns the answer that a sticky client is pinned to, and the ECS scope prefix length of that answer.
#[inline(never)]
fn draw_sticky(
    row: &StickyRow,
    published: &Published,
    steered: &Steered,
    subnet: Option<(IpAddr, u8)>,
    source: IpAddr,
    qtype: u16,
) -> (Option<Drawn>, u8) {
    let (client, length) = sticky_client(published, steered, subnet, source);
    (row.draw(client, qtype), if subnet.is_some() { length } else { 0 })
}

/// Decides a query that has no precomputed row. Returns the answer, its ECS scope, and the data of the chosen pool.
#[cold]
#[inline(never)]
fn decide_now<'a>(
    worker: &mut Worker,
    published: &Published,
    steered: &'a Steered,
    qtype: u16,
    edns: Option<&Edns>,
    meta: &Meta,
) -> Option<(Drawn, u8, &'a Steered)> {
    let subnet = edns.and_then(Edns::client_prefix);
    let Some(pools) = steered.table.pools() else {
        let (drawn, scope) = rank(worker, published, steered, qtype, subnet, meta)?;
        return Some((drawn, scope, steered));
    };
    let (hash, sticky_length) = pool_hash(worker, published, (steered, pools), qtype, subnet, meta);
    let query = PoolQuery { source: meta.source, subnet, qtype, hash };
    let Some((member, pool_scope)) =
        pools.choose(published, &query).or_else(|| pools.choose_by_continent(published, &query))
    else {
        let (region, answers) = (WeightedAnswer::NO_REGION, Answers::Nodata { ttl_s: pools.ttl_s });
        return Some((Drawn { region, aaaa_region: region, answers }, 0, steered));
    };
    let (drawn, scope) = match draw(worker, published, &member.steered, qtype, subnet, meta) {
        (Some(drawn), scope) => (drawn, scope),
        (None, _) => rank(worker, published, &member.steered, qtype, subnet, meta)?,
    };
    let sticky_scope = if member.has_peers && subnet.is_some() { sticky_length } else { 0 };
    Some((member.in_name(drawn), scope.max(pool_scope).max(sticky_scope), &member.steered))
}

/// Returns the number that chooses the pool, and the prefix length of a sticky client's network.
fn pool_hash(
    worker: &mut Worker,
    published: &Published,
    (steered, pools): (&Steered, &PoolChoice),
    qtype: u16,
    subnet: Option<(IpAddr, u8)>,
    meta: &Meta,
) -> (u64, u8) {
    if pools.is_sticky {
        let (client, length) = sticky_client(published, steered, subnet, meta.source);
        return (client.pool(), length);
    }
    (next_draw(worker, published.draw_key ^ steered.key ^ POOL_SALT, subnet, qtype, meta), 0)
}

/// Ranks the regions at query time, and returns the answer and its ECS scope.
fn rank(
    worker: &mut Worker,
    published: &Published,
    steered: &Steered,
    qtype: u16,
    subnet: Option<(IpAddr, u8)>,
    meta: &Meta,
) -> Option<(Drawn, u8)> {
    let (sticky_client, site_length) = sticky_client(published, steered, subnet, meta.source);
    let draw = next_draw(worker, published.draw_key ^ steered.key, subnet, qtype, meta);
    let subnet = subnet.and_then(|(address, length)| Prefix::containing(address, length));
    let query = RankedQuery { subnet, source: meta.source, qtype, draw, sticky_client };
    let RankedAnswer { drawn, scope, is_sticky } = steered.table.ranked()?.answer(&query)?;
    Some((drawn, if is_sticky && subnet.is_some() { scope.max(site_length) } else { scope }))
}
