//! Searches text for the values of a monitor that can be passwords: `send`, a query string and secret headers.
//!
//! The text is an exported traffic file, or an audit record from before format generation 21. Such a record cannot be
//! edited without breaking the hash chain, so it is shortened when it is shown. It has the lines of the traffic file
//! joined into one, and may be truncated anywhere, so it cannot be parsed as TOML.

use super::hidden::{HIDDEN, is_secret};

/// Returns the start of an audit text up to the first value that can be a password. Returns `None` if there is none.
pub fn text_before_request(text: &str) -> Option<&str> {
    let (_, monitors) = text.split_once("monitors[")?;
    text.strip_suffix(text_from_request(monitors)?)
}

/// Returns whether a traffic file in the canonical form shows a value that can be a password.
pub fn shows_request(file: &str) -> bool {
    let mut monitors = file.split("\n\n").filter_map(|table| table.split_once("[[monitors]]\n"));
    monitors.any(|(_, settings)| text_from_request(settings).is_some())
}

/// Returns the settings of monitors from the first value that can be a password.
fn text_from_request(monitors: &str) -> Option<&str> {
    // Each candidate is the rest of the text, from the start of a value.
    let mut candidates = Vec::new();
    for (_, rest) in split_at_each(monitors, "send = ") {
        candidates.push(rest.strip_prefix('"').unwrap_or(rest));
    }
    for (_, rest) in split_at_each(monitors, "path = ") {
        // A path has no spaces.
        if let Some((page, query)) = rest.split_once('?')
            && !page.contains(' ')
        {
            candidates.push(query);
        }
    }
    for (before, rest) in split_at_each(monitors, ": ") {
        if let Some((_, name)) = before.rsplit_once(['"', '\''])
            && !name.contains(' ')
            && is_secret(name)
        {
            candidates.push(rest);
        }
    }

    let exposed = candidates.into_iter().filter(|rest| !starts_with_placeholder(rest));
    exposed.max_by_key(|rest| rest.len())
}

/// Returns the text before and after each occurrence of `separator`.
fn split_at_each<'t>(text: &'t str, separator: &str) -> Vec<(&'t str, &'t str)> {
    let parts = text
        .match_indices(separator)
        .filter_map(|(start, _)| Some((text.get(..start)?, text.get(start + separator.len()..)?)));
    parts.collect()
}

fn starts_with_placeholder(rest: &str) -> bool {
    let is_cut = rest.strip_suffix("...").is_some_and(|start| HIDDEN.starts_with(start));
    is_cut || rest.starts_with(HIDDEN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_ends_before_the_first_exposed_value() {
        for (settings, expected) in [
            (r#"send = "AUTH x"; expect = "+OK""#, Some(r#"send = ""#)),
            (r#"send = '{"password": 1}'"#, Some("send = ")),
            (r#"path = "/up?token=x"; send = "y""#, Some(r#"path = "/up?"#)),
            (r#"headers = ["authorization: Basic x"]"#, Some(r#"headers = ["authorization: "#)),
            (r#"send = "(hidden)"; path = "/?tok..."#, Some(r#"send = "(hidden)"; path = "/?"#)),
            (r#"path = "/up?(hidden)"; headers = ["x-key: (hidden)", "x-probe: yes"]"#, None),
            (r#"path = "/up"; body_regex = "ok?" | pools[auth]: id = "auth""#, None),
            (r#"send = "(hid..."#, None),
        ] {
            let text = format!("monitors[m]: {settings}");
            let expected = expected.map(|start| format!("monitors[m]: {start}"));
            assert_eq!(text_before_request(&text), expected.as_deref(), "{text}");
        }
        assert_eq!(text_before_request(r#"a.example. TXT "send = x""#), None);
    }
}
