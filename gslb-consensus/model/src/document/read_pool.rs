//! Reads pools and their endpoints.

use super::input::{Address, Fields};
use crate::Expect;
use crate::id::RegionId;
use crate::limits;
use crate::traffic::endpoint::{Endpoint, EndpointMonitor, Target};
use crate::traffic::pool::Pool;
use crate::traffic::share::Share;

pub(crate) fn pool(fields: &Fields<'_, '_>) -> Option<Pool> {
    let id = fields.required("id");
    let monitor = fields.parsed("monitor");
    let (min_healthy, min_share) = min_healthy(fields, 1);
    let weights = fields.numbers("weights", 0, i64::from(limits::WEIGHT_MAX));
    let partial_weight = fields.flag("partial_weight", false);
    let expect =
        fields.choice("expect", &[("any", Expect::Any), ("one", Expect::One)], Expect::Any);
    let brake = match fields.text("brake") {
        Some(text) if text.trim().eq_ignore_ascii_case("off") => Share::WHOLE,
        Some(_) => fields.parsed("brake").unwrap_or(Share::HALF),
        None if expect == Expect::One => Share::WHOLE,
        None => Pool::brake(),
    };
    let slow_start_ms = fields.duration_ms("slow_start", 0, limits::SLOW_START_MS_MAX, 0);
    let flatten = fields.flag("flatten", false);
    let (mut endpoints, mut disabled) = (Vec::<Endpoint>::new(), Vec::new());
    for endpoint in fields.tables("endpoints", "id") {
        let read = self::endpoint(&endpoint);
        if endpoint.flag("enabled", true) { &mut endpoints } else { &mut disabled }.extend(read);
        endpoint.finish();
    }
    for list in [&mut endpoints, &mut disabled] {
        list.sort_by(|a, b| a.id.cmp(&b.id));
    }
    Some(Pool {
        id: id?,
        monitor,
        min_healthy,
        min_share,
        weights: weights.into_iter().map(|(region, weight)| (region, weight as u16)).collect(),
        partial_weight,
        brake,
        slow_start_ms,
        flatten,
        expect,
        endpoints,
        disabled,
    })
}

/// Reads `min_healthy` of a pool or a failover tier, which is either a count or a share of endpoints. Returns the count
/// and the share. The count is `default` if the field is missing or holds a share.
pub(crate) fn min_healthy(fields: &Fields<'_, '_>, default: u16) -> (u16, Share) {
    let max = limits::ENDPOINTS_PER_REGION_MAX as i64;
    match fields.count_or_share("min_healthy", max) {
        Some(Ok(count)) => (count as u16, Share::default()),
        Some(Err(share)) => (default, share),
        None => (default, Share::default()),
    }
}

fn endpoint(fields: &Fields<'_, '_>) -> Option<Endpoint> {
    let id = fields.required("id");
    let region: Option<RegionId> = fields.required("region");
    let target = match (fields.has("address"), fields.has("alias")) {
        (true, false) if fields.text("address").is_some_and(is_host_name) => {
            fields.error(
                "address",
                "this is a host name: write it as `alias`, without a scheme or path",
            );
            None
        }
        (true, false) => fields.parsed("address").map(|Address(ip)| Target::Address(ip)),
        (false, true) => fields.parsed("alias").map(Target::Alias),
        (true, true) => {
            fields.error("", "an endpoint has either an `address` or an `alias`, not both");
            None
        }
        (false, false) => {
            fields.error("", "an endpoint needs an `address`, or an `alias` for a host name");
            None
        }
    };
    let weight = fields.number("weight", 0, i64::from(limits::WEIGHT_MAX), 100) as u16;
    let probe = fields.parsed("probe");
    let monitor = match fields.is_false("monitor") {
        true => EndpointMonitor::Off,
        false => fields.parsed("monitor").map_or(EndpointMonitor::Inherited, EndpointMonitor::Own),
    };
    // A site that repeats the region changes nothing, so it does not require a newer format generation.
    let site = fields.parsed::<RegionId>("site").filter(|site| Some(site) != region.as_ref());
    Some(Endpoint { id: id?, region: region?, target: target?, weight, probe, monitor, site })
}

/// Returns whether `text` is a host name, possibly inside a URL.
fn is_host_name(text: &str) -> bool {
    if text.parse::<Address>().is_ok() {
        return false;
    }
    let host = text.split_once("://").map_or(text, |(_, rest)| rest);
    let last =
        host.split(['/', ':']).next().unwrap_or_default().trim_end_matches('.').rsplit('.').next();
    last.is_some_and(|label| label.len() > 1 && label.chars().all(|c| c.is_ascii_alphabetic()))
}
