//! Simulates clients all over the world, so that the console has traffic to show.

use super::dns_query::addresses;
use hickory_proto::rr::Name;
use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

/// Interval between two queries.
const QUERY_INTERVAL: Duration = Duration::from_millis(50);

/// Client networks from the built-in GeoIP table, each with its number of queries per round.
const VISITORS: [([u8; 3], usize); 18] = [
    ([194, 25, 0], 5),  // Germany
    ([81, 2, 69], 4),   // United Kingdom
    ([212, 27, 32], 3), // France
    ([151, 5, 0], 2),   // Italy
    ([80, 58, 0], 2),   // Spain
    ([185, 6, 0], 1),   // Poland
    ([41, 0, 0], 1),    // South Africa
    ([8, 8, 8], 9),     // United States
    ([24, 48, 0], 2),   // Canada
    ([187, 141, 0], 2), // Mexico
    ([200, 160, 2], 3), // Brazil
    ([190, 0, 0], 1),   // Colombia
    ([133, 11, 0], 5),  // Japan
    ([211, 32, 0], 2),  // South Korea
    ([14, 139, 0], 4),  // India
    ([203, 116, 0], 1), // Singapore
    ([202, 134, 0], 2), // Indonesia
    ([1, 128, 0], 2),   // Australia
];

/// Sends queries to the nodes in turn, until the future is dropped.
pub(super) async fn visit(nodes: &[SocketAddr], name: &Name) -> Infallible {
    let mut ticks = gslb_clock::ticks(QUERY_INTERVAL);
    let round = VISITORS.iter().flat_map(|(net, times)| std::iter::repeat_n(*net, *times));
    let mut visits = round.cycle().zip(nodes.iter().cycle());
    loop {
        ticks.tick().await;
        if let Some(([a, b, c], node)) = visits.next() {
            // Ignore errors: a node that the user killed is expected not to answer.
            let _ = addresses(*node, name, Ipv4Addr::new(a, b, c, 0)).await;
        }
    }
}
