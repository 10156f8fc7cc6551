//! Compares the previewed share of each final address with the answers after the change.

use super::judge::Promise;
use super::run::{Run, Violation, require};
use super::servers::Client;
use crate::wire::{Family, Query};
use gslb_data_path::answer::Worker;
use gslb_data_path::compare::{Destination, final_shares};
use gslb_data_path::compile::Published;
use gslb_data_path::compile::pool_view::Kind;
use gslb_model::{DnsName, Filter, Target};
use gslb_state::{ServedState, State};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

const TOLERANCE: f64 = 0.02;
/// The numbers of queries after which the shares are compared. Sampling ends as soon as they agree, and a difference
/// that remains at the end is five standard deviations or more.
const DRAWS: [usize; 12] = [8, 16, 32, 64, 128, 256, 512, 1_024, 2_048, 4_096, 8_192, 16_384];

type Shares = BTreeMap<IpAddr, f64>;

impl Run {
    /// Checks the preview of a change that has just been made, for one client and address family of each name. The
    /// clients and families take turns.
    pub(super) fn check_preview(&mut self, preview: &State) -> Result<(), Violation> {
        let preview = &ServedState::without_additions(preview.clone());
        let (published, places) = (self.publish(), self.places(preview));
        let has_ipv6 = preview.config.pools.values().any(|it| it.families(None).v6);
        for (turn, name) in (preview.index as usize..).zip(self.names()) {
            let (client, network) = [(Client::European, 20), (Client::American, 22)][turn % 2];
            let is_ipv6 = has_ipv6 && turn % 3 == 0;
            let (family, kind) =
                if is_ipv6 { (Family::V6, Kind::V6) } else { (Family::V4, Kind::V4) };
            let address: IpAddr = [network, 0, 0, 1].into();
            let filters = preview.config.policies.values().flat_map(|it| &it.filters);
            let listed = filters.flat_map(Filter::networks).find(|it| it.contains(address));
            let located = gslb_model::Client {
                network: listed,
                ..gslb_model::Client::from(places.place_of(address).0)
            };
            let mut previewed = Shares::new();
            for (end, share) in final_shares(preview, &name.name, located, kind) {
                if let Destination::Working(Target::Address(it))
                | Destination::Failing(Target::Address(it)) = end
                {
                    *previewed.entry(it).or_default() += share;
                }
            }
            let differing = differing_shares(&previewed, &published, &name.name, network, family);
            require(differing.is_none(), Promise::Truthful, || {
                format!(
                    "{} gives {client:?} clients {differing:?}, but the preview has {previewed:?}",
                    name.name
                )
            })?;
        }
        Ok(())
    }
}

/// Returns the shares that the clients in the /8 `network` get, unless they agree with `previewed`.
fn differing_shares(
    previewed: &Shares,
    published: &Published,
    name: &DnsName,
    network: u8,
    family: Family,
) -> Option<Shares> {
    let (mut sums, mut drawn, worker) = (Shares::new(), 0, &mut Worker::new(Arc::default()));
    for draws in DRAWS {
        for draw in drawn..draws {
            let client = [network, (draw >> 8) as u8, draw as u8, 1].into();
            let query = Query { name, family, client, has_ecs: true };
            let mut response = query.send(worker, published);
            while let Some(name) = &response.cname.take() {
                response = Query { name, ..query }.send(worker, published);
            }
            let each = 1.0 / response.addresses.len() as f64;
            response.addresses.into_iter().for_each(|it| *sums.entry(it).or_default() += each);
        }
        drawn = draws;
        let error =
            |it| sums.get(it).unwrap_or(&0.0) / drawn as f64 - previewed.get(it).unwrap_or(&0.0);
        if sums.keys().chain(previewed.keys()).all(|it| error(it).abs() <= TOLERANCE) {
            return None;
        }
    }
    Some(sums.into_iter().map(|(address, sum)| (address, sum / drawn as f64)).collect())
}
