//! Converts the health checks of LUA records to monitors, and their `backupSelector` to the `all_down` setting.

use super::lua::{Backup, Check, Picked, Selector};
use crate::draft::{AllDown, Monitor, Steered};
use crate::{Draft, Origin};
use gslb_model::limits::REDIRECTS_MAX;

/// Health check options that are either imported or have no effect on the nodes.
const KNOWN_OPTIONS: [&str; 8] = [
    "timeout",
    "interval",
    "minimumFailures",
    "stringmatch",
    "httpcode",
    "useragent",
    "byteslimit",
    "failOnIncompleteCheck",
];

const REDIRECTS_NOTE: &str = "its probes follow five redirects on the same host. Unlike in PowerDNS, any other redirect \
     fails the check: make sure that they pass with gslbctl apply --plan --probe";

const SOURCE_ADVICE: &str = "probes come from the nodes' addresses. If a firewall blocks those, working servers count \
     as down and clients can get failed ones";

/// Converts a health check. `default_interval` is in seconds.
pub(super) fn monitor(
    check: &Check,
    default_interval: u32,
    origin: &Origin,
    draft: &mut Draft,
) -> Result<Monitor, String> {
    let option = |key: &str| check.options.get(key).map(String::as_str);
    let number = |key: &str, default_value: u32| match option(key) {
        Some(text) => text.parse().map_err(|_| format!("{key} = {text:?} is not a whole number")),
        None => Ok(default_value),
    };
    for key in check.options.keys().filter(|key| !KNOWN_OPTIONS.contains(&key.as_str())) {
        let message = format!("the option {key} of its health check has no equivalent");
        match key.as_str() {
            "source" => draft.left_out(origin, format!("{message}: {SOURCE_ADVICE}")),
            // PowerDNS ignores the option too.
            _ => draft.harmless_left_out(origin, message),
        }
    }
    let monitor = match check.kind.as_str() {
        "tcp" => Monitor::new("tcp"),
        kind => {
            draft.harmless_guess(origin, REDIRECTS_NOTE);
            let agent = option("useragent").map(|agent| format!("user-agent: {agent}"));
            let headers: Vec<String> = check.headers.iter().cloned().chain(agent).collect();
            // Turn certificate verification off, because PowerDNS accepts any certificate.
            if kind == "https" {
                Monitor::new("https").with("verify", false)
            } else {
                Monitor::new("http")
            }
            .with("path", check.path.as_str())
            .with("status", vec![option("httpcode").unwrap_or("200")])
            .with("redirects", i64::from(REDIRECTS_MAX))
            .with_authority(check.host.as_deref(), check.port)
            .with_some("body", option("stringmatch"))
            .with_some("headers", Some(headers).filter(|all| !all.is_empty()))
        }
    };
    let interval_ms = u64::from(number("interval", default_interval)?) * 1000;
    Ok(monitor
        .with_some("port", check.port.map(u32::from))
        .with_timing(interval_ms, number("minimumFailures", 1)?.into(), 1)
        .with_ms("timeout", interval_ms.min(u64::from(number("timeout", 2)?) * 1000))
        .with_ms("cooldown", 0))
}

/// Sets the answer for the case that all addresses are down. PowerDNS then applies `backupSelector` to the addresses of
/// all sets, whereas the nodes return the first set.
pub(super) fn set_all_down(picked: &Picked, steered: &mut Steered, draft: &mut Draft) {
    let first = picked.sets.iter().map(Vec::len).find(|count| *count > 0).unwrap_or(0);
    let is_only_set = first == picked.items().count();
    let reason = match picked.backup {
        None => return,
        Some(Backup::Empty) => {
            steered.all_down = AllDown::Nodata;
            return;
        }
        Some(Backup::First(count)) if first == count || (is_only_set && first < count) => return,
        Some(Backup::Among(backup)) if is_only_set && (first <= 1 || backup == picked.selector) => {
            return;
        }
        Some(Backup::Among(Selector::Random(_))) => {
            "while all addresses are down, clients get their first set by `selector`; PowerDNS returned any one \
             address at random"
        }
        Some(_) => {
            "backupSelector does not apply: while all addresses are down, clients get their first set"
        }
    };
    draft.guess(&steered.origin, reason);
}
