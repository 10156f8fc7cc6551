//! Formats the commands that messages suggest.

use crate::GrantShape;

/// Quotes a word for a POSIX shell, unless it is safe without quotes.
pub fn quoted(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.:/=,%".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.to_owned();
    }
    format!("'{}'", text.replace('\'', "'\\''"))
}

/// Returns the command that adds a token with the rights of `grant`.
pub fn add_token(name: &str, grant: &GrantShape) -> String {
    // The pattern has no `..`, so that a new limit cannot be forgotten.
    let GrantShape { role, zones, regions, apps, names } = grant;
    let mut line = format!("gslbctl token add {name} --role {role}");
    for (option, values) in
        [("--zone", zones), ("--region", regions), ("--app", apps), ("--name", names)]
    {
        values.iter().for_each(|value| line.extend([" ", option, " ", &quoted(value)]));
    }
    line
}
