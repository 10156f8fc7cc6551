//! Converts blackbox_exporter modules to monitors. The converter removes each field that it supports from the module,
//! and reports the remaining fields as not carried over.

use gslb_model::document;
use serde::Serialize;
use serde_json::{Map, Value};
use std::fmt::Display;

/// The result of converting one module.
#[derive(Debug, Serialize)]
pub(super) struct Module {
    pub(super) id: String,
    /// The `[[monitors]]` table for the traffic file, as TOML.
    pub(super) monitor: String,
    /// Notes about settings that were not carried over or need review.
    pub(super) notes: Vec<String>,
}

type Fields = Map<String, Value>;

pub(super) fn read(text: &str) -> Result<Vec<Module>, String> {
    let file: Value = serde_saphyr::from_str(text).map_err(|error| error.to_string())?;
    let modules = file.get("modules").and_then(Value::as_object).filter(|all| !all.is_empty());
    let modules =
        modules.ok_or("this is not a blackbox_exporter configuration: it has no `modules`")?;
    Ok(modules.iter().map(|(name, config)| module(name, config)).collect())
}

/// A monitor under construction.
#[derive(Default)]
struct Draft {
    lines: Vec<String>,
    notes: Vec<String>,
}

impl Draft {
    fn put(&mut self, key: &str, value: impl Into<toml::Value>) {
        self.lines.push(format!("{key} = {}", toml_text(&value.into())));
    }

    fn note(&mut self, text: impl Display) {
        self.notes.push(text.to_string());
    }
}

/// Formats a TOML value with the string escapes of an export.
fn toml_text(value: &toml::Value) -> String {
    match value {
        toml::Value::String(text) => document::write::quoted(text),
        toml::Value::Array(all) => {
            format!("[{}]", all.iter().map(toml_text).collect::<Vec<_>>().join(", "))
        }
        toml::Value::Table(table) => {
            let fields = table.iter().map(|(key, value)| format!("{key} = {}", toml_text(value)));
            format!("{{ {} }}", fields.collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

fn module(name: &str, config: &Value) -> Module {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
    let id = name.to_lowercase().replace(|letter| !is_plain(letter), "-");
    let (mut draft, mut fields) =
        (Draft::default(), config.as_object().cloned().unwrap_or_default());
    let prober = text(&mut fields, "prober").unwrap_or_default();
    let mut probe = match fields.remove(&prober) {
        Some(Value::Object(probe)) => probe,
        _ => Fields::new(),
    };
    draft.put("id", id.clone());
    match prober.as_str() {
        "http" => http(&mut draft, &mut probe),
        "tcp" => tcp(&mut draft, &mut probe),
        "icmp" => draft.put("kind", "icmp"),
        "dns" => dns(&mut draft, &mut probe),
        "grpc" => grpc(&mut draft, &mut probe),
        _ => draft.note(format!("the prober {prober:?} is not known")),
    }
    if let Some(timeout) = text(&mut fields, "timeout") {
        draft.put("timeout", timeout);
    }
    // Drop the IP protocol settings without a note, because the nodes probe each endpoint at its own address.
    for key in ["preferred_ip_protocol", "ip_protocol_fallback"] {
        probe.remove(key);
    }
    let left = fields.keys().chain(probe.keys()).map(String::as_str).collect::<Vec<_>>().join(", ");
    if !left.is_empty() {
        draft.note(format!("not carried over: {left}"));
    }
    let monitor = format!("[[monitors]]\n{}\n", draft.lines.join("\n"));
    if let Err(errors) = document::read(&monitor, None, &|_| Ok(Vec::new())) {
        draft.notes.extend(errors.0.iter().map(|error| format!("needs fixing: {}", error.message)));
    }
    Module { id, monitor, notes: draft.notes }
}

fn text(fields: &mut Fields, key: &str) -> Option<String> {
    match fields.remove(key)? {
        Value::String(text) => Some(text),
        other => Some(other.to_string()),
    }
}

fn flag(fields: &mut Fields, key: &str) -> bool {
    fields.remove(key).and_then(|value| value.as_bool()).unwrap_or(false)
}

fn list(fields: &mut Fields, key: &str) -> Vec<String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match fields.remove(key) {
        Some(Value::Array(all)) => all.iter().map(text).collect(),
        Some(one) => vec![text(&one)],
        None => Vec::new(),
    }
}

fn tls(draft: &mut Draft, probe: &mut Fields) -> bool {
    let Some(Value::Object(mut tls)) = probe.remove("tls_config") else { return false };
    if flag(&mut tls, "insecure_skip_verify") {
        draft.put("verify", false);
    }
    for (theirs, ours) in [("server_name", "server_name"), ("ca_file", "ca_file")] {
        if let Some(value) = text(&mut tls, theirs) {
            draft.put(ours, value);
        }
    }
    tls.keys().for_each(|key| draft.note(format!("not carried over: tls_config.{key}")));
    true
}

fn http(draft: &mut Draft, probe: &mut Fields) {
    let has_tls = probe.contains_key("tls_config");
    let is_https = flag(probe, "fail_if_not_ssl") || has_tls;
    draft.put("kind", if is_https { "https" } else { "http" });
    if !is_https {
        draft.note("kind is http: write https where the targets begin with https://");
    }
    tls(draft, probe);
    let method = text(probe, "method").unwrap_or_default();
    let body = text(probe, "body").filter(|body| !body.is_empty());
    if ["POST", "HEAD"].contains(&method.as_str()) {
        draft.put("method", method);
    } else if !["", "GET"].contains(&method.as_str()) {
        draft.note(format!("method {method}: only GET, HEAD and POST are possible"));
    }
    if let Some(body) = body {
        draft.put("send", body);
    }
    let mut headers = Vec::new();
    if let Some(Value::Object(all)) = probe.remove("headers") {
        for (name, value) in &all {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            match name.eq_ignore_ascii_case("host") {
                true => draft.put("host", value),
                false => headers.push(format!("{name}: {value}")),
            }
        }
    }
    if let Some(token) = text(probe, "bearer_token") {
        headers.push(format!("authorization: Bearer {token}"));
    }
    if !headers.is_empty() {
        draft.put("headers", headers);
    }
    let status = list(probe, "valid_status_codes");
    if !status.is_empty() {
        draft.put("status", status);
    }
    let follows =
        probe.remove("follow_redirects").and_then(|value| value.as_bool()).unwrap_or(true);
    if follows && !flag(probe, "no_follow_redirects") {
        draft.put("redirects", 5);
    }
    let mut patterns = list(probe, "fail_if_body_not_matches_regexp").into_iter();
    if let Some(first) = patterns.next() {
        draft.put("body_regex", first);
    }
    patterns.for_each(|more| draft.note(format!("only one body_regex is possible: {more}")));
}

fn tcp(draft: &mut Draft, probe: &mut Fields) {
    let (is_tls, mut steps) = (flag(probe, "tls"), Vec::new());
    let mut uses_starttls = false;
    if let Some(Value::Array(all)) = probe.remove("query_response") {
        for step in all {
            let Value::Object(mut step) = step else { continue };
            uses_starttls |= flag(&mut step, "starttls");
            let mut table = toml::Table::new();
            if let Some(send) = text(&mut step, "send") {
                table.insert("send".to_owned(), format!("{send}\r\n").into());
            }
            if let Some(expect) = text(&mut step, "expect").filter(|_| !uses_starttls) {
                let plain = expect.trim_start_matches('^');
                if plain.contains(['*', '+', '[', '(', '\\', '$', '|', '?']) {
                    draft.note(format!("expect {expect:?} is an expression: write a text"));
                }
                table.insert("expect".to_owned(), plain.into());
            }
            if !table.is_empty() {
                steps.push(toml::Value::Table(table));
            }
        }
    }
    draft.put("kind", if is_tls || uses_starttls { "tls" } else { "tcp" });
    let has_tls = tls(draft, probe);
    if uses_starttls {
        draft.put("starttls", "smtp");
        draft.note("starttls is smtp: write imap, pop3 or ftp if it is one of these");
    } else if is_tls || has_tls {
        if !steps.is_empty() {
            draft.note("the send and expect steps over TLS are not carried over");
        }
    } else if !steps.is_empty() {
        draft.put("steps", steps);
    }
}

fn dns(draft: &mut Draft, probe: &mut Fields) {
    draft.put("kind", "dns");
    for (theirs, ours) in [("query_name", "query"), ("query_type", "type")] {
        if let Some(value) = text(probe, theirs) {
            draft.put(ours, value);
        }
    }
    if text(probe, "transport_protocol").is_some_and(|protocol| protocol == "tcp") {
        draft.put("transport", "tcp");
    }
    let mut codes = list(probe, "valid_rcodes").into_iter();
    if let Some(code) = codes.next() {
        draft.put("rcode", code);
    }
    codes.for_each(|more| draft.note(format!("only one rcode is possible: {more}")));
}

fn grpc(draft: &mut Draft, probe: &mut Fields) {
    let is_tls = flag(probe, "tls") | probe.contains_key("tls_config");
    draft.put("kind", if is_tls { "grpcs" } else { "grpc" });
    tls(draft, probe);
    if let Some(service) = text(probe, "service") {
        draft.put("service", service);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Modules modelled on the exporter's sample configuration.
    const FILE: &str = r#"
modules:
  http_2xx:
    prober: http
    timeout: 5s
    http:
      valid_http_versions: ["HTTP/1.1", "HTTP/2.0"]
      valid_status_codes: [200, 204]
      headers: { Host: vhost.example.com, Accept-Language: en-US }
      fail_if_not_ssl: true
      fail_if_body_not_matches_regexp: ["ok|well"]
      tls_config: { insecure_skip_verify: true }
      preferred_ip_protocol: "ip4"
  http_post:
    prober: http
    http: { method: POST, body: '{"a": 1}', no_follow_redirects: true }
  ssh_banner:
    prober: tcp
    tcp:
      query_response:
        - expect: "^SSH-2.0-"
        - send: "SSH-2.0-blackbox-ssh-check"
  smtp_starttls:
    prober: tcp
    tcp:
      query_response:
        - expect: "^220 "
        - send: "EHLO prober"
        - starttls: true
  icmp: { prober: icmp }
  dns_soa: { prober: dns, dns: { query_name: example.com, query_type: SOA, valid_rcodes: [NOERROR] } }
"#;

    #[test]
    fn modules_convert_to_monitors_with_notes() {
        let modules = read(FILE).unwrap();
        let find = |id: &str| modules.iter().find(|module| module.id == id).unwrap();
        let web = find("http_2xx");
        for line in [
            "kind = \"https\"",
            "verify = false",
            "host = \"vhost.example.com\"",
            "headers = [\"Accept-Language: en-US\"]",
            "status = [\"200\", \"204\"]",
            "body_regex = \"ok|well\"",
            "timeout = \"5s\"",
            "redirects = 5",
        ] {
            assert!(web.monitor.lines().any(|actual| actual == line), "{line} in {}", web.monitor);
        }
        assert_eq!(web.notes, ["not carried over: valid_http_versions"]);
        let post = &find("http_post").monitor;
        assert!(post.contains("method = \"POST\"") && !post.contains("redirects"), "{post}");
        let ssh = find("ssh_banner");
        assert!(ssh.monitor.contains("expect = \"SSH-2.0-\""), "{}", ssh.monitor);
        assert!(ssh.notes[0].contains("needs a port"));
        assert!(find("smtp_starttls").monitor.contains("starttls = \"smtp\""));
        assert_eq!(find("icmp").monitor, "[[monitors]]\nid = \"icmp\"\nkind = \"icmp\"\n");
        for id in ["http_2xx", "http_post", "smtp_starttls", "icmp", "dns_soa"] {
            let module = find(id);
            let read = document::read(&module.monitor, None, &|_| Err(String::new()));
            assert!(read.is_ok(), "{id}: {read:?}\n{}", module.monitor);
        }
        assert!(read("a: 1").unwrap_err().contains("no `modules`"));
        assert!(read("a: [").is_err());
    }
}
