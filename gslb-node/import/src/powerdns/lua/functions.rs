//! The PowerDNS Lua functions that select answers.

use super::value::{Check, Item, Picked, Selector, Value};

pub(super) fn pick(function: &str, arguments: &[Value]) -> Result<Picked, String> {
    let argument = |at: usize| arguments.get(at).unwrap_or(&Value::Nil);
    let (first, second) = (argument(0), argument(1));
    let (items, selector) = match function {
        "all" => (items(first)?, Selector::All),
        "pickrandom" => (items(first)?, Selector::Random(1)),
        "pickrandomsample" => (items(second)?, Selector::Random(first.number()?)),
        "pickhashed" => (items(first)?, Selector::Hashed),
        "pickclosest" => (items(first)?, Selector::Closest),
        "pickwrandom" => (weighted(first)?, Selector::Random(1)),
        "pickwhashed" | "pickchashed" => (weighted(first)?, Selector::Hashed),
        "ifportup" => {
            let port = Some(first.number()?);
            let check = Check { kind: "tcp".to_owned(), port, ..Check::default() };
            return checked(check, sets(second)?, argument(2));
        }
        "ifurlup" => return checked(url(first.text()?)?, sets(second)?, argument(2)),
        "ifurlextup" => return checked_by_external_urls(first, second),
        _ => return Err(format!("{function}() has no equivalent")),
    };
    Ok(Picked { sets: vec![items], selector, check: None })
}

pub(super) fn items(list: &Value) -> Result<Vec<Item>, String> {
    list.list().iter().map(|value| item(value.text()?, 1)).collect()
}

fn item(data: &str, weight: u32) -> Result<Item, String> {
    Ok(Item { data: data.to_owned(), weight, probe: None })
}

fn weighted(list: &Value) -> Result<Vec<Item>, String> {
    let pair = |pair: &Value| match pair.list() {
        [weight, data] => item(data.text()?, weight.number()?),
        _ => Err("expected pairs such as {10, '192.0.2.1'}".to_owned()),
    };
    list.list().iter().map(pair).collect()
}

/// Parses a list of addresses, or a list of address lists, into address sets.
fn sets(value: &Value) -> Result<Vec<Vec<Item>>, String> {
    match value.list() {
        sets @ [Value::Table(_), ..] => sets.iter().map(items).collect(),
        _ => Ok(vec![items(value)?]),
    }
}

fn checked(mut check: Check, sets: Vec<Vec<Item>>, options: &Value) -> Result<Picked, String> {
    for (option, value) in options.fields() {
        if option == "headers" {
            for (name, value) in value.fields() {
                check.headers.push(format!("{name}: {}", value.text()?));
            }
        } else {
            let value =
                if let Value::Flag(flag) = value { &flag.to_string() } else { value.text()? };
            check.options.insert(option.to_owned(), value.to_owned());
        }
    }
    let selector = match check.options.remove("selector").as_deref() {
        None | Some("random") => Selector::Random(1),
        Some("all") => Selector::All,
        Some("hashed") => Selector::Hashed,
        Some("pickclosest") => Selector::Closest,
        Some(other) => return Err(format!("the selector {other:?} has no equivalent")),
    };
    Ok(Picked { sets, selector, check: Some(check) })
}

/// Converts `ifurlextup()`, whose argument is a list of address sets with a health check URL for each address.
fn checked_by_external_urls(groups: &Value, options: &Value) -> Result<Picked, String> {
    let (mut sets, mut common) = (Vec::new(), None);
    for group in groups.list() {
        let mut set = Vec::new();
        for (address, check_url) in group.fields() {
            let mut check = url(check_url.text()?)?;
            let host = check.host.take().unwrap_or_default();
            let probe = check.port.take().map_or(host.clone(), |port| format!("{host}:{port}"));
            if *common.get_or_insert_with(|| check.clone()) != check {
                return Err("the URLs of ifurlextup() differ in more than host and port, and a pool has one monitor".to_owned());
            }
            set.push(Item { probe: Some(probe), ..item(address, 1)? });
        }
        sets.push(set);
    }
    checked(common.ok_or("ifurlextup() has no addresses")?, sets, options)
}

fn url(text: &str) -> Result<Check, String> {
    let invalid_url = || format!("{text:?} is not a URL such as https://www.example.com/health");
    let (scheme, rest) = text.split_once("://").unwrap_or(("http", text));
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let (host, port) = match authority.rsplit_once(':').filter(|_| !authority.ends_with(']')) {
        Some((host, port)) => (host, Some(port.parse().map_err(|_| invalid_url())?)),
        None => (authority, None),
    };
    let kind = scheme.to_ascii_lowercase();
    if host.is_empty() || host.contains('@') || !["http", "https"].contains(&kind.as_str()) {
        return Err(invalid_url());
    }
    let path = format!("/{}", path.strip_prefix('/').unwrap_or(path));
    Ok(Check { kind, host: Some(host.to_owned()), port, path, ..Check::default() })
}
