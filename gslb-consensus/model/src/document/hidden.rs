//! Secrets that probes send. They are hidden in exports and restored when an export is applied.

use crate::MonitorId;
use crate::config::Config;
use crate::error::Faults;
use crate::monitor::{Check, Monitor};
use std::sync::Arc;

pub const HIDDEN: &str = "(hidden)";

/// Substrings that mark an HTTP header name as secret.
const SECRET_MARKERS: [&str; 9] =
    ["auth", "token", "secret", "key", "cookie", "password", "credential", "session", "signature"];

fn is_secret(name: &str) -> bool {
    SECRET_MARKERS.iter().any(|marker| name.contains(marker))
}

pub fn has_secrets(monitor: &Monitor) -> bool {
    headers(monitor).iter().any(|(name, _)| is_secret(name))
}

pub fn without_secrets(monitor: &Monitor) -> Monitor {
    let mut monitor = monitor.clone();
    if let Check::Http(http) = &mut monitor.check {
        http.headers.retain(|(name, _)| !is_secret(name));
    }
    monitor
}

/// Replaces the value of each secret header with `(hidden)`.
pub fn hide(config: &mut Config) {
    for monitor in config.monitors.values_mut() {
        if has_secrets(monitor)
            && let Check::Http(http) = &mut Arc::make_mut(monitor).check
        {
            let secrets = http.headers.iter_mut().filter(|(name, _)| is_secret(name));
            secrets.for_each(|(_, value)| HIDDEN.clone_into(value));
        }
    }
}

/// Replaces each `(hidden)` header value with the secret from the `committed` configuration.
pub fn reveal(config: &mut Config, committed: &Config) -> Result<(), Faults> {
    let mut errors = Faults::default();
    for (id, monitor) in &mut config.monitors {
        if !headers(monitor).iter().any(|(_, value)| value == HIDDEN) {
            continue;
        }
        let known = committed.monitors.get(id).map_or(&[][..], |monitor| headers(monitor));
        let Check::Http(http) = &mut Arc::make_mut(monitor).check else { continue };
        for (name, value) in http.headers.iter_mut().filter(|(_, value)| value == HIDDEN) {
            match known.iter().find(|(other, _)| other == name) {
                Some((_, secret)) => value.clone_from(secret),
                None => {
                    let message = format!(
                        "the value of {name} is hidden in exports and unknown here: write the real value"
                    );
                    errors.add(format!("monitors[{id}].headers"), message);
                }
            }
        }
    }
    errors.or(())
}

/// Removes the headers whose value is hidden. Returns the IDs of the affected monitors.
pub fn remove_hidden(config: &mut Config) -> Vec<MonitorId> {
    let mut affected = Vec::new();
    for (id, monitor) in &mut config.monitors {
        if headers(monitor).iter().any(|(_, value)| value == HIDDEN)
            && let Check::Http(http) = &mut Arc::make_mut(monitor).check
        {
            http.headers.retain(|(_, value)| value != HIDDEN);
            affected.push(id.clone());
        }
    }
    affected
}

fn headers(monitor: &Monitor) -> &[(String, String)] {
    match &monitor.check {
        Check::Http(http) => &http.headers,
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::document::{read, write};

    fn config(headers: &str) -> Config {
        let text = format!(
            "[[monitors]]\nid = \"m\"\nkind = \"http\"\nhost = \"x\"\nheaders = [{headers}]\n"
        );
        read(&text, None, &|_| Err(String::new())).unwrap()
    }

    #[test]
    fn secrets_are_hidden_on_export_and_restored() {
        let committed = config(r#""authorization: Basic YTpi", "x-api-key: 7", "x-probe: yes""#);
        let mut exported = committed.clone();
        hide(&mut exported);
        let text = write(&exported);
        assert!(!text.contains("YTpi") && text.contains("x-api-key: (hidden)"), "{text}");
        assert!(text.contains("x-probe: yes"), "{text}");
        let mut again = read(&text, None, &|_| Err(String::new())).unwrap();
        reveal(&mut again, &committed).unwrap();
        assert_eq!(again, committed);
        let errors = reveal(&mut exported, &config(r#""x-api-key: 8""#)).unwrap_err();
        assert!(errors.0.len() == 1 && errors.to_string().contains("authorization"), "{errors}");
    }
}
