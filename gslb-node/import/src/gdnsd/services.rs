//! Converts gdnsd `service_types` to monitors.

use super::syntax::Node;
use crate::Draft;
use crate::draft::Monitor;
use gslb_model::limits::RISE_FALL_MAX;
use std::collections::HashMap;

#[derive(Clone, Debug, Default)]
pub(super) struct Service {
    pub(super) monitor: Option<Monitor>,
    /// Minimum time for a healthy address to be marked down, in seconds. gdnsd uses this time as the TTL.
    pub(super) seconds_to_fail: Option<u32>,
    pub(super) is_always_down: bool,
}

pub(super) struct Services<'c>(HashMap<&'c str, Service>);

impl<'c> Services<'c> {
    pub(super) fn read(config: &'c Node, draft: &mut Draft) -> Self {
        let down = Service { is_always_down: true, ..Service::default() };
        let mut all = HashMap::from([("up", Service::default()), ("down", down)]);
        for (name, node) in config.get("service_types").into_iter().flat_map(Node::entries) {
            let service = service(name, node, draft).unwrap_or_else(|reason| {
                let origin = node.at.origin(format!("service type {name}"));
                draft.left_out(&origin, format!("endpoints count as up without it: {reason}"));
                Service::default()
            });
            all.insert(name, service);
        }
        Self(all)
    }

    /// Combines the named service types into one. An address is up only while all of the service types report it up.
    pub(super) fn combined(&self, names: Option<&Node>) -> Result<Service, String> {
        let known = |name: &str| {
            self.0.get(name).ok_or_else(|| format!("there is no service type {name:?}"))
        };
        let all: Vec<&Service> =
            names.into_iter().flat_map(Node::texts).map(known).collect::<Result<_, _>>()?;
        let mut monitors: Vec<Monitor> =
            all.iter().filter_map(|service| service.monitor.clone()).collect();
        Ok(Service {
            monitor: match monitors.len() {
                0 | 1 => monitors.pop(),
                _ => Some(Monitor::calculated(monitors, "all")),
            },
            seconds_to_fail: all.iter().filter_map(|service| service.seconds_to_fail).min(),
            is_always_down: all.iter().any(|service| service.is_always_down),
        })
    }
}

fn service(name: &str, node: &Node, draft: &mut Draft) -> Result<Service, String> {
    let text = |key| node.get(key).and_then(Node::text);
    let number = |key, default_value: u16| {
        node.get(key).map_or(Ok(default_value), Node::number).map(u32::from)
    };
    let monitor = match text("plugin").unwrap_or_default() {
        "http_status" => {
            let codes: Vec<&str> =
                node.get("ok_codes").map_or(vec!["200"], |list| list.texts().collect());
            let monitor =
                Monitor::new("http").with("port", number("port", 80)?).with("status", codes);
            monitor.with_some("path", text("url_path")).with_some("host", text("vhost"))
        }
        "tcp_connect" => Monitor::new("tcp").with("port", number("port", 0)?),
        plugin @ ("static" | "null") => {
            let is_down = text("state").is_some_and(|state| state.eq_ignore_ascii_case("down"));
            return Ok(Service {
                is_always_down: is_down || plugin == "null",
                ..Service::default()
            });
        }
        "extmon" => {
            return Err("nodes do not run external commands. Use an equivalent kind of monitor, or have the command report \
                 to a `push` monitor".to_owned());
        }
        "extfile" => {
            return Err("nodes do not read health states from files. Have the writer of the file call `gslbctl drain` or \
                 report to a `push` monitor".to_owned());
        }
        other => return Err(format!("unknown plugin {other:?}")),
    };
    let (interval, fall, rise) =
        (number("interval", 10)?, number("down_thresh", 10)?, number("up_thresh", 20)?);
    let (max_threshold, origin) =
        (u32::from(RISE_FALL_MAX), node.at.origin(format!("service type {name}")));
    if rise > fall.max(max_threshold) {
        draft.guess(&origin, format!("its up_thresh is capped at {max_threshold} probes in a row"));
    }
    if node.get("ok_thresh").is_some() {
        draft.guess(
            &origin,
            "ok_thresh does not apply: one successful probe resets the count of failures",
        );
    }
    let interval_ms = u64::from(interval) * 1000;
    let timeout = node.get("timeout").map(Node::number::<u16>).transpose()?;
    let monitor = monitor
        .named(name)
        .with_timing(interval_ms, fall.into(), rise.into())
        .with_ms("timeout", timeout.map_or(interval_ms / 2, |seconds| u64::from(seconds) * 1000))
        .with_ms("cooldown", 0);
    Ok(Service {
        monitor: Some(monitor),
        seconds_to_fail: Some(interval * fall),
        is_always_down: false,
    })
}
