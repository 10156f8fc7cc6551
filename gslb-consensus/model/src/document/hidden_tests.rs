//! Tests of hiding and restoring what monitors send.

use super::{
    Secrecy, differ_in_hidden_value, has_secrets, hide, read, reveal, shows_request, write,
};
use crate::Config;

const MONITORS: &str = r#"
[[monitors]]
id = "web"
kind = "http"
path = "/up?token=secret-query"
send = "secret-body"
headers = ["cookie: secret-header-1", "cookie: secret-header-2", "x-probe: yes"]
[[monitors]]
id = "redis"
kind = "tcp"
port = 6379
send = "secret-first"
steps = [{ send = "secret-step-1", expect = "+OK" }, { send = "secret-step-2", expect = "+PONG" }]
[[monitors]]
id = "agent"
kind = "agent"
port = 9
send = "secret-agent"
[[monitors]]
id = "stats"
kind = "haproxy"
path = "/stats;csv?secret-scope"
headers = ["authorization: secret-stats"]
"#;

fn parse(text: &str) -> Config {
    read(text, None, &|_| Err(String::new())).unwrap()
}

fn export(secrecy: Secrecy) -> String {
    let mut config = parse(MONITORS);
    hide(&mut config, |_| secrecy);
    write(&config)
}

fn apply(text: &str) -> Result<Config, String> {
    let mut config = parse(text);
    reveal(&mut config, &parse(MONITORS)).map_err(|errors| errors.to_string())?;
    Ok(config)
}

#[test]
fn values_are_hidden_on_export_and_restored() {
    for (secrecy, shown) in [(Secrecy::Requests, 0), (Secrecy::Headers, 8)] {
        let text = export(secrecy);
        assert_eq!(text.matches("secret-").count(), shown, "{text}");
        assert!(!text.contains("secret-header") && text.contains("x-probe: yes"), "{text}");
        assert_eq!(apply(&text), Ok(parse(MONITORS)));
    }
}

#[test]
fn only_headers_of_http_checks_need_approved_endpoints() {
    for (id, monitor) in &parse(MONITORS).monitors {
        assert_eq!(has_secrets(monitor), id.as_str() == "web");
        assert_eq!(Secrecy::Headers.applies_to(monitor), has_secrets(monitor));
        assert!(Secrecy::Requests.applies_to(monitor));
    }
}

#[test]
fn settings_beside_a_hidden_value_can_change() {
    for (from, to) in [("/up?", "/ready?"), ("+PONG", "PONG"), ("+PONG", "+OK"), ("6379", "6380")] {
        let edited = export(Secrecy::Requests).replace(from, to);
        assert_eq!(apply(&edited), Ok(parse(&MONITORS.replace(from, to))), "{to}");
    }
}

#[test]
fn placeholder_without_a_certain_value_is_refused() {
    let text = export(Secrecy::Requests);
    let swapped = text.replace("+OK", "FIRST").replace("+PONG", "+OK").replace("FIRST", "+PONG");
    for (edited, expected) in [
        (text.replace("id = \"agent\"", "id = \"renamed\""), "monitors[renamed].send"),
        (text.replace("cookie", "x-api-key"), "the value of x-api-key is hidden"),
        (text.replace("/up?(hidden)", "/up?(hidden)&full=1"), "only for a whole value"),
        (text.replace("steps = [", "steps = [{ expect = \"220\" },"), "in step 2 is hidden"),
        (swapped, "in step 1 is hidden"),
    ] {
        let error = apply(&edited).unwrap_err();
        assert!(error.contains(expected) && !error.contains("secret-"), "{error}");
    }
}

#[test]
fn change_of_a_hidden_value_is_detected() {
    let old = parse(MONITORS);
    for (from, to, expected) in [("secret-query", "other", true), ("yes", "no", false)] {
        let new = parse(&MONITORS.replace(from, to));
        assert_eq!(differ_in_hidden_value(&old.monitors["web"], &new.monitors["web"]), expected);
    }
}

#[test]
fn export_shows_a_request_only_if_a_value_is_not_hidden() {
    assert!(shows_request(&export(Secrecy::Headers)));
    assert!(!shows_request(&export(Secrecy::Requests)));

    for (settings, is_shown) in [
        (r#"path = "/up""#, false),
        (r#"headers = ["x-probe: yes"]"#, false),
        (r#"path = "/up?token=x""#, true),
        (r#"send = "x""#, true),
    ] {
        let config = parse(&format!("[[monitors]]\nid = \"web\"\nkind = \"http\"\n{settings}\n"));
        assert_eq!(shows_request(&format!("# a note\n{}", write(&config))), is_shown, "{settings}");
    }
}
