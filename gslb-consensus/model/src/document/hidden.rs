//! Secrets that probes send. They are hidden in exports and restored when an export is applied.
//!
//! | value | who can export it | endpoints that receive it |
//! |---|---|---|
//! | a secret header of an `http` or `https` check | nobody | only approved ones |
//! | `send`, a query string, a secret header of a load balancer check | whoever may change the monitor | all |

use crate::MonitorId;
use crate::config::Config;
use crate::error::Faults;
use crate::monitor::{BalancerCheck, Check, HttpCheck, Monitor};
use std::fmt;
use std::sync::Arc;

pub const HIDDEN: &str = "(hidden)";

/// Substrings that mark an HTTP header name as secret.
const SECRET_MARKERS: [&str; 9] =
    ["auth", "token", "secret", "key", "cookie", "password", "credential", "session", "signature"];

pub(super) fn is_secret(name: &str) -> bool {
    SECRET_MARKERS.iter().any(|marker| name.contains(marker))
}

/// The values that are hidden from a reader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Secrecy {
    /// The secret headers of `http` and `https` checks.
    Headers,
    /// Every value that can be a password.
    Requests,
}

impl Secrecy {
    /// Returns whether a monitor has a value to hide.
    pub fn applies_to(self, monitor: &Monitor) -> bool {
        sent_values(&monitor.check).iter().any(|(field, _)| self.covers(&monitor.check, *field))
    }

    fn covers(self, check: &Check, field: Field<'_>) -> bool {
        match field {
            Field::Header { name, .. } if !is_secret(name) => false,
            Field::Header { .. } if matches!(check, Check::Http(_)) => true,
            _ => self == Self::Requests,
        }
    }
}

/// The position of a value that a check sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field<'c> {
    Send,
    Step(usize),
    Query,
    /// `repetition` counts the earlier headers with the same name.
    Header {
        name: &'c str,
        repetition: usize,
    },
}

impl Field<'_> {
    /// Returns the key in a traffic file.
    fn key(self) -> &'static str {
        match self {
            Self::Send => "send",
            Self::Step(_) => "steps",
            Self::Query => "path",
            Self::Header { .. } => "headers",
        }
    }
}

impl fmt::Display for Field<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Send => f.write_str("the value of `send`"),
            Self::Step(index) => write!(f, "the value of `send` in step {}", index + 1),
            Self::Query => f.write_str("the query string"),
            Self::Header { name, .. } => write!(f, "the value of {name}"),
        }
    }
}

/// Returns the values that a check sends, including those of ordinary headers.
fn sent_values(check: &Check) -> Vec<(Field<'_>, &str)> {
    let mut values = Vec::new();
    match check {
        Check::Http(http) | Check::Balancer(BalancerCheck { http, .. }) => {
            values.extend(http.send.as_deref().map(|body| (Field::Send, body)));
            values.extend(http.path.split_once('?').map(|(_, query)| (Field::Query, query)));
            for (index, (name, value)) in http.headers.iter().enumerate() {
                let earlier = http.headers.iter().take(index);
                let repetition = earlier.filter(|(other, _)| other == name).count();
                values.push((Field::Header { name, repetition }, value.as_str()));
            }
        }
        Check::Tcp(tcp) => {
            values.extend(tcp.send.as_deref().map(|text| (Field::Send, text)));
            for (index, step) in tcp.steps.iter().enumerate() {
                values.extend(step.send.as_deref().map(|text| (Field::Step(index), text)));
            }
        }
        Check::Agent(agent) => values.extend(agent.send.as_deref().map(|text| (Field::Send, text))),
        Check::Tls(_)
        | Check::Dns(_)
        | Check::Grpc(_)
        | Check::Icmp
        | Check::Push
        | Check::Calculated(_) => {}
    }
    values
}

/// Replaces one of the [`sent_values`].
fn set_value(check: &mut Check, field: Field<'_>, value: &str) {
    match (check, field) {
        (Check::Http(http), _) => set_http_value(http, field, value),
        (Check::Balancer(balancer), _) => set_http_value(&mut balancer.http, field, value),
        (Check::Tcp(tcp), Field::Step(index)) => {
            if let Some(step) = tcp.steps.get_mut(index) {
                step.send = Some(value.to_owned());
            }
        }
        (Check::Tcp(tcp), Field::Send) => tcp.send = Some(value.to_owned()),
        (Check::Agent(agent), Field::Send) => agent.send = Some(value.to_owned()),
        _ => {}
    }
}

fn set_http_value(http: &mut HttpCheck, field: Field<'_>, value: &str) {
    match field {
        Field::Send => http.send = Some(value.to_owned()),
        Field::Query => {
            if let Some((page, _)) = http.path.split_once('?') {
                http.path = format!("{page}?{value}");
            }
        }
        Field::Header { name, repetition } => {
            let mut headers = http.headers.iter_mut().filter(|(other, _)| other == name);
            if let Some((_, old)) = headers.nth(repetition) {
                value.clone_into(old);
            }
        }
        Field::Step(_) => {}
    }
}

/// Returns whether a monitor has secret headers, which only approved endpoints receive.
pub fn has_secrets(monitor: &Monitor) -> bool {
    matches!(&monitor.check, Check::Http(http) if http.headers.iter().any(|(name, _)| is_secret(name)))
}

pub fn without_secrets(monitor: &Monitor) -> Monitor {
    let mut monitor = monitor.clone();
    if let Check::Http(http) = &mut monitor.check {
        http.headers.retain(|(name, _)| !is_secret(name));
    }
    monitor
}

/// Replaces values with `(hidden)`. `secrecy_of` selects the values of each monitor.
pub fn hide(config: &mut Config, secrecy_of: impl Fn(&MonitorId) -> Secrecy) {
    for (id, monitor) in &mut config.monitors {
        let secrecy = secrecy_of(id);
        let original = Arc::clone(monitor);
        for (field, _) in sent_values(&original.check) {
            if secrecy.covers(&original.check, field) {
                set_value(&mut Arc::make_mut(monitor).check, field, HIDDEN);
            }
        }
    }
}

/// Returns whether two versions of a monitor differ in a value that both hide.
pub fn differ_in_hidden_value(old: &Monitor, new: &Monitor) -> bool {
    let old_values = sent_values(&old.check);
    sent_values(&new.check).into_iter().any(|(field, value)| {
        Secrecy::Requests.covers(&new.check, field)
            && old_values.iter().any(|(other, old_value)| *other == field && *old_value != value)
    })
}

/// Replaces each `(hidden)` with the value from the `committed` configuration.
///
/// # Errors
/// Fails if a placeholder would remain, because probes would then send it instead of the value.
pub fn reveal(config: &mut Config, committed: &Config) -> Result<(), Faults> {
    let mut errors = Faults::default();
    for (id, monitor) in &mut config.monitors {
        let written = Arc::clone(monitor);
        for (field, value) in sent_values(&written.check) {
            if !value.contains(HIDDEN) {
                continue;
            }

            let stored = committed.monitors.get(id);
            let problem =
                match stored.and_then(|old| stored_value(&old.check, &written.check, field)) {
                    Some(secret) if value == HIDDEN || value == secret => {
                        set_value(&mut Arc::make_mut(monitor).check, field, secret);
                        continue;
                    }
                    _ if value == HIDDEN => "is hidden in exports and unknown here",
                    _ => "has other text beside (hidden), which stands only for a whole value",
                };
            let path = format!("monitors[{id}].{}", field.key());
            errors.add(path, format!("{field} {problem}: write the real value"));
        }
    }
    errors.or(())
}

/// Returns the value in the `stored` check that a placeholder in the `written` check stands for.
fn stored_value<'c>(stored: &'c Check, written: &Check, field: Field<'_>) -> Option<&'c str> {
    // A step has no name, so its position identifies it only while no step is added, removed or moved.
    if let (Check::Tcp(old), Check::Tcp(new), Field::Step(index)) = (stored, written, field) {
        let expected = &new.steps.get(index)?.expect;
        let has_moved = old.steps.get(index)?.expect != *expected
            && old.steps.iter().zip(&new.steps).any(|(old_step, new_step)| {
                old_step.expect == *expected && new_step.expect != *expected
            });
        if has_moved || old.steps.len() != new.steps.len() {
            return None;
        }
    }
    sent_values(stored).into_iter().find(|(other, _)| *other == field).map(|(_, value)| value)
}

/// Returns whether a stored monitor has a placeholder instead of a value, as after a restore without the cluster key.
pub fn has_lost_request(monitor: &Monitor) -> bool {
    sent_values(&monitor.check).iter().any(|(_, value)| *value == HIDDEN)
}

/// Removes the hidden headers of `http` and `https` checks. Returns the IDs of all monitors with a hidden value.
pub fn remove_hidden(config: &mut Config) -> Vec<MonitorId> {
    let mut affected = Vec::new();
    for (id, monitor) in &mut config.monitors {
        if !has_lost_request(monitor) {
            continue;
        }
        affected.push(id.clone());
        if let Check::Http(http) = &mut Arc::make_mut(monitor).check {
            http.headers.retain(|(_, value)| value != HIDDEN);
        }
    }
    affected
}
